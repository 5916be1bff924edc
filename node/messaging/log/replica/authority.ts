/**
 * Decides whether a leader may act without committing a batch first. Hearing a majority is not enough after a pause or
 * a network partition, because those voters may have elected another leader meanwhile.
 */

import { limits } from '../../../base/limits.ts'
import { isMajority } from '../consensus/majority.ts'
import type { Replica } from '../contract.ts'
import type { ReplicatedLogs } from '../replicated-logs.ts'

/** The commits with which a leader has tried to prove that it still leads. */
interface Proof {
  /** The number of pauses when the last commit was requested. */
  pauses: number
  requested: number
  committed: number
}

export class Authority {
  readonly #logs: ReplicatedLogs
  /** Keyed by `Replica.leadership`, so that a proof does not outlast the leadership for which it was made. */
  readonly #proofs = new WeakMap<object, Proof>()
  #pauses = 0
  #lookedAt = Number.POSITIVE_INFINITY

  constructor(logs: ReplicatedLogs) {
    this.#logs = logs
  }

  /** Call this every `limits.logTickMs`. */
  look(): void {
    const now = this.#logs.steady.now()
    if (now - this.#lookedAt > limits.logGroupReportMs) this.#pauses++
    this.#lookedAt = now
  }

  /** After a pause or a silence, this requests a commit, and returns false until that commit has succeeded. */
  holds(partition: Replica): boolean {
    this.look()
    const period = partition.leadership
    if (period === undefined) return false
    const proof = this.#proofs.get(period) ?? { pauses: 0, requested: 0, committed: 0 }
    // The leader must notice a silence or a lost connection before the other voters replace it.
    const hears =
      this.#logs.hearsMajority(partition, limits.logLeaseMs / 2) &&
      isMajority(partition.voters, (voter) => this.#logs.isThere(voter))
    if (proof.pauses < this.#pauses || (!hears && proof.committed === proof.requested)) {
      const number = ++proof.requested
      proof.pauses = this.#pauses
      this.#proofs.set(period, proof)
      partition.confirm(() => {
        proof.committed = number
      })
    }
    return hears && proof.committed === proof.requested
  }
}
