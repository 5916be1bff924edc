/**
 * Chooses the voters of a log partition, or the members of the council. This file does no I/O and reads no clock. See
 * docs/internals/claims.md, "Who votes".
 */
import { type SpreadView, spread } from './spread.ts'

/**
 * `stopped` means that the peer is shutting down gracefully or has done so, and may return. `removed` means that an
 * operator is removing the peer permanently, or has done so.
 */
export type Departure = 'stopped' | 'removed'

export interface VotersView<Id> extends SpreadView<Id> {
  /** The configured number of voters. */
  readonly replicas: number
  /** If true, voters that have shut down gracefully keep their votes until candidates can replace them. */
  readonly awaitsStopped?: boolean | undefined
  /** Whether a voter has been unreachable for so long that a candidate should replace it. */
  isGone(voter: Id): boolean
  /** Whether a voter should be replaced because it has no disk, and candidates with a disk are available. */
  isStopgap(voter: Id): boolean
  departureOf(voter: Id): Departure | undefined
}

/**
 * Returns the desired list of voters. If the list has two entries, only the first votes. The second is a standby, which
 * stores a replica without voting.
 */
export function chooseVoters<Id>(view: VotersView<Id>): readonly Id[] {
  const { voters, isGone, isStopgap, departureOf } = view
  const staying = voters.filter((voter) => !isGone(voter) && departureOf(voter) === undefined)
  const lasting = staying.filter((voter) => !isStopgap(voter))
  return spread(view, filled(view, lasting) ?? filled(view, staying) ?? withTooFew(view, staying))
}

/**
 * Adds candidates to the `staying` voters, so that there are at least as many voters as now. Returns undefined if there
 * are too few candidates for that.
 */
function filled<Id>({ voters, replicas, candidates }: VotersView<Id>, staying: readonly Id[]): Id[] | undefined {
  const others = candidates.filter((candidate) => !voters.includes(candidate))
  const there = Math.min(replicas, staying.length + others.length)
  const count = Math.max(voters.length, there === 2 ? 2 : oddUpTo(there))
  if (staying.length === voters.length && voters.length >= count) return [...voters]
  const chosen = [...staying, ...others].slice(0, count)
  if (chosen.length < count) return undefined
  // If both peers of a pair are new, add only the first. It must be the voter before the second can be its standby.
  return count === 2 && staying.length === 0 ? chosen.slice(0, 1) : chosen
}

/**
 * Chooses voters when there are too few candidates to replace every missing voter. The number of voters can shrink only
 * if voters shut down gracefully or were removed, and never because of a crash.
 */
function withTooFew<Id>(view: VotersView<Id>, staying: readonly Id[]): readonly Id[] {
  const { voters, candidates, isThere, departureOf } = view
  const others = candidates.filter((candidate) => !voters.includes(candidate))
  const failed = voters.filter((voter) => !staying.includes(voter) && departureOf(voter) === undefined)
  const left = voters.filter((voter) => departureOf(voter) !== undefined)
  const remaining = [...staying, ...others, ...failed].toSorted((a, b) => Number(isThere(b)) - Number(isThere(a)))
  const present = remaining.filter(isThere).length
  const stopped = left.filter((voter) => departureOf(voter) === 'stopped')
  const asMany = [...remaining, ...stopped].slice(0, voters.length)
  // Keep three voters while one of them restarts. Shrinking to one voter would leave only one replica that is certain
  // to be up to date.
  const isTolerable = asMany.length === voters.length && 2 * present > voters.length && remaining.length < 3
  if (remaining.length >= voters.length || isTolerable) return asMany
  if (view.awaitsStopped && stopped.length > 0) return asMany.length === voters.length ? asMany : voters
  if (2 * present > remaining.length) return remaining.slice(0, oddUpTo(remaining.length))
  return voters
}

function oddUpTo(count: number): number {
  return count - ((count + 1) % 2)
}
