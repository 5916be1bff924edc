/**
 * Checks that a confirmation had the copies of the table in docs/concepts/guarantees.md, "What a confirmation means".
 * Only the servers count, or in a cluster without disks, the members.
 */
import { limits } from '../../node/index.ts'
import type { ReportedEvent } from '../history.ts'
import type { PeerPlan } from '../plan.ts'
import { holdersOf } from '../shape.ts'
import type { Recorded } from './judge.ts'

/** The time that a member's news needs to reach the other peers. */
const newsMs = 2_000

export type Verdict =
  | 'kept'
  | 'early'
  | 'one member of a pair was known to be down'
  | 'the other members in memory were gone'
  | 'no second member had joined yet'
  | 'the operator had removed all other members'

/** `synced` names the peers that had the message when it was confirmed. It was sent at `at`. */
export function verdictOf(evidence: Recorded, synced: readonly string[], at: number, confirmedAt: number): Verdict {
  const holders = holdersOf(evidence.plan.peers)
  const [first, ...more] = holders.filter(({ name }) => synced.includes(name))
  if (first === undefined) return 'early'
  if (more.length > 0 || holders.length === 1) return 'kept'
  const others = holders.filter((other) => other !== first)
  const period = { from: at - newsMs, to: confirmedAt }
  if (first.join.length === 0 && others.every((other) => lastMetAt(evidence, first, other, period.from) === undefined))
    return 'no second member had joined yet'
  if (others.every((other) => wasRemoved(evidence, first, other, confirmedAt)))
    return 'the operator had removed all other members'
  if (first.ephemeral)
    return others.every((other) => isGone(evidence, first, other, period))
      ? 'the other members in memory were gone'
      : 'early'
  const [partner] = others
  return others.length === 1 && partner !== undefined && wasKnownDown(evidence, first, partner, period)
    ? 'one member of a pair was known to be down'
    : 'early'
}

interface Period {
  readonly from: number
  readonly to: number
}

/** Whether the other peer had stopped on the same machine, and the two peers had not met again before the period. */
function wasKnownDown(evidence: Recorded, peer: PeerPlan, other: PeerPlan, { from, to }: Period): boolean {
  if (peer.machine === undefined || peer.machine !== other.machine) return false
  const stoppedAt = evidence.history.peerNotes.findLast(
    (note) => note.peer === other.name && note.at <= to && ['killed', 'power'].includes(note.what),
  )?.at
  const metAt = lastMetAt(evidence, peer, other, from)
  return stoppedAt !== undefined && (metAt === undefined || metAt <= stoppedAt || isDisturbed(evidence, metAt, to))
}

/** Whether the other peer's identity was removed, and its next identity had not met this peer yet. */
function wasRemoved(evidence: Recorded, peer: PeerPlan, other: PeerPlan, confirmedAt: number): boolean {
  const { event } = lastMeeting(evidence, peer, other, confirmedAt - newsMs) ?? {}
  const removedAt = event?.type === 'friend-joined' ? evidence.history.removals.get(event.peer) : undefined
  return removedAt !== undefined && removedAt <= confirmedAt
}

function isGone(evidence: Recorded, peer: PeerPlan, other: PeerPlan, period: Period): boolean {
  const metAt = lastMetAt(evidence, peer, other, period.from)
  if (metAt === undefined || wasKnownDown(evidence, peer, other, period)) return true
  const { names, reported } = evidence.history
  const leftAt = reported.findLast(
    ({ peer: by, at, event }) =>
      by === peer.name && at <= period.to && event.type === 'friend-left' && names.get(event.peer) === other.name,
  )?.at
  return leftAt !== undefined && leftAt >= metAt && period.to - leftAt > limits.memberAbsentMs / 2
}

function lastMetAt(evidence: Recorded, peer: PeerPlan, other: PeerPlan, before: number): number | undefined {
  return lastMeeting(evidence, peer, other, before)?.at
}

function lastMeeting(
  { history }: Recorded,
  peer: PeerPlan,
  other: PeerPlan,
  before: number,
): ReportedEvent | undefined {
  return history.reported.findLast(
    ({ peer: by, at, event }) =>
      by === peer.name &&
      at <= before &&
      event.type === 'friend-joined' &&
      history.names.get(event.peer) === other.name,
  )
}

/** A fault can end a meeting before the peers have exchanged a word. */
function isDisturbed({ history }: Recorded, metAt: number, to: number): boolean {
  return history.faults.some(
    ({ event, at, endedAt = to }) => event.kind !== 'skew' && at <= metAt + newsMs && endedAt >= metAt,
  )
}
