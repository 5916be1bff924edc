/**
 * Chooses the voters to which the leader sends a batch immediately. During a rapid stream of small batches, the leader
 * chooses only enough voters for a quorum. It prefers the voters that acknowledged an earlier batch fastest.
 *
 * The other replicas receive the batches later, several at a time. That is much cheaper for both the leader and those
 * replicas. This file does no I/O. If a chosen voter fails, the others get the batch within `gatherMs`.
 */
import { limits } from '../../../base/limits.ts'
import type { Opening } from './opening.ts'
import type { ReplicaId } from './replica-id.ts'

export class QuickVoters {
  /** The voters other than the leader. */
  readonly #voters: readonly ReplicaId[]
  readonly #needed: number
  /**
   * `#last` is the number of the latest batch that was sent to all replicas immediately. `#before` is the previous
   * value of `#last`.
   */
  #last = 0
  #before = 0
  #sentAt = Number.NEGATIVE_INFINITY
  /** The voters that have acknowledged batch `#last`, fastest first. */
  #quick: ReplicaId[] = []

  constructor({ leader, voters }: Pick<Opening, 'leader' | 'voters'>) {
    this.#voters = voters.filter((voter) => voter !== leader)
    this.#needed = Math.floor(voters.length / 2) + 1 - (voters.length - this.#voters.length)
  }

  /** Returns the voters that receive this batch immediately, or undefined if all replicas do. */
  choose(
    seq: number,
    isUrgent: boolean,
    now: number,
    gatherMs: number = limits.pushGatherMs,
  ): readonly ReplicaId[] | undefined {
    // Once in each `gatherMs`, all replicas get a batch at once, which shows the fastest voters.
    const isClose = Math.abs(now - this.#sentAt) < gatherMs
    if (isClose && !isUrgent && this.#quick.length >= this.#needed) return this.#quick.slice(0, this.#needed)
    this.#before = this.#last
    this.#last = seq
    this.#sentAt = now
    this.#quick = []
    return undefined
  }

  onHeld(replica: ReplicaId, seq: number): void {
    if (seq >= this.#last && this.#voters.includes(replica) && !this.#quick.includes(replica)) this.#quick.push(replica)
  }

  /** A replica is considered caught up if it has acknowledged the batch with this number. */
  get caughtUpSeq(): number {
    return this.#before
  }
}
