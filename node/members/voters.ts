/** Chooses the voters of a partition, or the council. Pure. See docs/architecture/members.md, "Who votes". */

/** `stopped`: the peer stops or has stopped in order, and may return. `removed`: the peer is gone for good. */
export type Departure = 'stopped' | 'removed'

export interface VotersView<Id> {
  readonly voters: readonly Id[]
  /** The number of voters that was asked for. */
  readonly replicas: number
  /** The peers that can be reached and are not leaving, this peer included, the best first. */
  readonly candidates: readonly Id[]
  isThere(voter: Id): boolean
  /** Whether a voter has been silent for so long that a candidate takes its place. */
  isGone(voter: Id): boolean
  /** Whether a voter keeps its copy in memory, though there are candidates with a disk. */
  isStopgap(voter: Id): boolean
  departureOf(voter: Id): Departure | undefined
}

/** The voters that there should be. A result of two means one voter and a standby, which only keeps a copy. */
export function chooseVoters<Id>(view: VotersView<Id>): readonly Id[] {
  const { voters, isGone, isStopgap, departureOf } = view
  const staying = voters.filter((voter) => !isGone(voter) && departureOf(voter) === undefined)
  const lasting = staying.filter((voter) => !isStopgap(voter))
  return filled(view, lasting) ?? filled(view, staying) ?? withTooFew(view, staying)
}

/** At least as many voters as now. Undefined if there are too few candidates. */
function filled<Id>({ voters, replicas, candidates }: VotersView<Id>, staying: readonly Id[]): Id[] | undefined {
  const others = candidates.filter((candidate) => !voters.includes(candidate))
  const there = Math.min(replicas, staying.length + others.length)
  const count = Math.max(voters.length, there === 2 ? 2 : oddUpTo(there))
  if (staying.length === voters.length && voters.length >= count) return [...voters]
  const chosen = [...staying, ...others].slice(0, count)
  if (chosen.length < count) return undefined
  // The first of two has to vote before the second is its standby.
  return count === 2 && staying.length === 0 ? chosen.slice(0, 1) : chosen
}

/** Replaces as many voters as there are candidates. The number shrinks only for voters that left in order. */
function withTooFew<Id>(view: VotersView<Id>, staying: readonly Id[]): readonly Id[] {
  const { voters, candidates, isThere, departureOf } = view
  const others = candidates.filter((candidate) => !voters.includes(candidate))
  const failed = voters.filter((voter) => !staying.includes(voter) && departureOf(voter) === undefined)
  const left = voters.filter((voter) => departureOf(voter) !== undefined)
  const remaining = [...staying, ...others, ...failed].toSorted((a, b) => Number(isThere(b)) - Number(isThere(a)))
  const present = remaining.filter(isThere).length
  const stopped = left.filter((voter) => departureOf(voter) === 'stopped')
  const asMany = [...remaining, ...stopped].slice(0, voters.length)
  // Three voters stay three while one of them restarts, because a single voter has the only certain copy.
  const isTolerable = asMany.length === voters.length && 2 * present > voters.length && remaining.length < 3
  if (remaining.length >= voters.length || isTolerable) return asMany
  if (2 * present > remaining.length) return remaining.slice(0, oddUpTo(remaining.length))
  return voters
}

function oddUpTo(count: number): number {
  return count - ((count + 1) % 2)
}
