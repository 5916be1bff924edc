/**
 * Checks G7: a record goes to another consumer when its lease has ended, and within seconds if its process has died. A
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

/** Why a record is free again, and by when another consumer must have it. */
interface Release {
  how: 'died' | 'hung'
  at: number
  until: number
}

export function lateTakeovers(evidence: Evidence, group: GroupPlan, deliveries: readonly GroupDelivery[]): Finding[] {
  const { history } = evidence
  const disturbances = new Disturbances(evidence)
  const exemptions = new Exemptions(evidence, group)
  const sessions = history.groups.sessions.filter((session) => session.group === groupOf(group))
  return deliveries.flatMap((held) => {
    const release = deathOf(evidence, group, held) ?? lapseOf(group, held)
    if (release === undefined || release.until > history.now || !mustReturn(evidence, group, held)) return []
    const { how, at, until } = release
    const { peer } = held.session
    if (!disturbances.isCalm(held.at, until, how === 'died' ? peer : undefined)) return []
    if (exemptions.between(held.at, until) !== undefined) return []
    if (deliveries.some((next) => next.unit === held.unit && next.token > held.token && next.at <= until)) return []
    const idle = sessions.find((session) => isIdle(session, deliveries, at, until))
    if (idle === undefined) return []
    const cause = `${peer} ${how} with ${recordOf(held)} of ${groupOf(group)} at ${Math.round(at)} ms`
    return { at: until, text: `${cause}, and ${idle.peer} waited for it until ${Math.round(until)} ms` }
  })
}

/** The other consumers of an exclusive group are turned away, and two members are no majority without each other. */
function deathOf({ history, plan }: Evidence, { type }: GroupPlan, held: GroupDelivery): Release | undefined {
  if (held.settled !== undefined || type === 'exclusive' || plan.peers.filter(isServer).length < 3) return undefined
  const death = history.peerNotes.find(
    ({ peer, at, what }) => peer === held.session.peer && at >= held.at && (what === 'killed' || what === 'power'),
  )
  return death && { how: 'died', at: death.at, until: death.at + takeoverMs }
}

/** In an exclusive or failover group, the record returns to the same peer. */
function lapseOf({ type }: GroupPlan, { until: at, settled }: GroupDelivery): Release | undefined {
  const until = at + workMs
  if (type === 'exclusive' || type === 'failover' || settled === undefined || settled.at <= until) return undefined
  return { how: 'hung', at, until }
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
