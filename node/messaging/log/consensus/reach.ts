/**
 * Finds the voters that hear the most other voters. Appends go straight to the leader, so a voter that is cut off from
 * the leader can serve no client. It cannot win an election either, while the other voters follow that leader. The
 * leader must therefore hand over to a voter that reaches both sides.
 */
import { limits } from '../../../base/limits.ts'
import type { PartitionOptions } from '../replica/options.ts'
import type { ReplicaId } from './replica-id.ts'

type ReachOptions = Pick<PartitionOptions, 'me' | 'isAlive' | 'hears'>

export class Reach {
  readonly #options: ReachOptions
  #outreached: { since: number; seenAt: number } | undefined

  constructor(options: ReachOptions) {
    this.#options = options
  }

  /** Returns the candidates that may lead. Call it at each tick of the leader. */
  widest(candidates: readonly ReplicaId[], voters: readonly ReplicaId[], now: number): readonly ReplicaId[] {
    const { me, isAlive, hears } = this.#options
    const isHeard = (by: ReplicaId, voter: ReplicaId) =>
      voter === by || ((by === me ? undefined : hears?.(by, voter)) ?? (voter === me || isAlive(voter)))
    const counts = candidates.map((candidate) => voters.filter((voter) => isHeard(candidate, voter)).length)
    const most = Math.max(...counts)
    const widest = candidates.filter((_, at) => counts[at] === most)
    if (!candidates.includes(me) || widest.includes(me)) {
      this.#outreached = undefined
      return widest
    }
    const isLasting = this.#outreached !== undefined && now - this.#outreached.seenAt < limits.logOutreachedMs
    const since = isLasting ? (this.#outreached?.since ?? now) : now
    this.#outreached = { since, seenAt: now }
    return now - since < limits.logOutreachedMs ? [me] : widest
  }
}
