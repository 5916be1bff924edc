/**
 * Checks G7: the records of a process that has died go to another consumer within seconds, however long the lease is. A
 * takeover is judged only if no other fault overlaps it, a majority remains, and another consumer has nothing to do.
 */
import { limits } from '../../node/index.ts'
import { never } from '../disks/history.ts'
import type { GroupPlan } from '../plan.ts'
import { isServer } from '../shape.ts'
import { type GroupDelivery, type GroupSession, groupOf, recordOf } from '../workload/group/history.ts'
import { Disturbances } from './disturbances.ts'
import { Exemptions } from './exemptions.ts'
import type { Evidence } from './judge.ts'
import type { Finding } from './queue-delivery.ts'

/** The time for network trips and commits (a guess). */
const workMs = 2_000
/** The dead peer may have been the leader too, and a power cut ends no connection. */
const takeoverMs = limits.silentMs + limits.logLeaseMs + workMs

export function lateTakeovers(evidence: Evidence, group: GroupPlan, deliveries: readonly GroupDelivery[]): Finding[] {
  const { plan, history } = evidence
  if (group.type === 'exclusive' || plan.peers.filter(isServer).length < 3) return []
  const disturbances = new Disturbances(evidence)
  const exemptions = new Exemptions(evidence, group)
  const sessions = history.groups.sessions.filter((session) => session.group === groupOf(group))
  return deliveries.flatMap((held) => {
    const { peer } = held.session
    const diedAt = diedWith(evidence, held)
    const until = diedAt + takeoverMs
    if (until > history.now || !mustReturn(evidence, group, held)) return []
    if (!disturbances.isCalm(held.at, until, peer) || exemptions.between(held.at, until) !== undefined) return []
    if (deliveries.some((next) => next.unit === held.unit && next.at > diedAt && next.at <= until)) return []
    const idle = sessions.find((session) => isIdle(session, deliveries, diedAt, until))
    if (idle === undefined) return []
    const death = `${peer} died with ${recordOf(held)} of ${groupOf(group)} at ${Math.round(diedAt)} ms`
    return { at: until, text: `${death}, and ${idle.peer} waited for it until ${Math.round(until)} ms` }
  })
}

/** Returns when the consumer's process died while it held the record. */
function diedWith({ history }: Evidence, { session, at, settled }: GroupDelivery): number {
  const death = history.peerNotes.find(
    (note) => note.peer === session.peer && note.at >= at && (note.what === 'killed' || note.what === 'power'),
  )
  return settled === undefined ? (death?.at ?? never) : never
}

function mustReturn({ history, plan }: Evidence, group: GroupPlan, { id = -1, attempt }: GroupDelivery): boolean {
  const mayExpire = history.publications[id]?.attributes?.expiresMs !== undefined
  return attempt < group.maxReceives && !mayExpire && plan.workload.deleters === undefined
}

/** Whether the consumer was there all the time, and had no record at the end. */
function isIdle(session: GroupSession, deliveries: readonly GroupDelivery[], from: number, to: number): boolean {
  const isThere = session.openedAt < from - workMs && (session.drainAt ?? session.endedAt ?? never) > to
  const isBusy = deliveries.some(
    (each) => each.session === session && each.at <= to && (each.settled?.endedAt ?? never) > to - workMs,
  )
  return isThere && !isBusy
}
