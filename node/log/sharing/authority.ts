/**
 * Decides whether a leader may act without committing a batch first. A leader that was paused reads the old messages of
 * the other voters when it resumes. It then seems to hear a majority, although another leader may have been elected.
 */
import { limits } from '../../limits.ts'
import type { Logs } from '../logs.ts'
import type { Partition } from '../partition.ts'

/** The numbers of the last pause after which a commit was requested, and after which that commit has succeeded. */
interface Proof {
  requested: number
  committed: number
}

export class Authority {
  readonly #logs: Logs
  /** The key is the partition's current period of leadership. */
  readonly #proofs = new WeakMap<object, Proof>()
  #pauses = 0
  #lookedAt = Number.POSITIVE_INFINITY

  constructor(logs: Logs) {
    this.#logs = logs
  }

  /** Call this every `limits.logTickMs`. */
  look(): void {
    const now = this.#logs.steady.now()
    if (now - this.#lookedAt > limits.logGroupReportMs) this.#pauses++
    this.#lookedAt = now
  }

  /** After a pause, this requests a commit, and returns false until that commit has succeeded. */
  holds(partition: Partition): boolean {
    this.look()
    const [period, pause] = [partition.leadership, this.#pauses]
    if (period === undefined) return false
    const proof = this.#proofs.get(period) ?? { requested: 0, committed: 0 }
    if (proof.requested < pause) {
      proof.requested = pause
      this.#proofs.set(period, proof)
      partition.confirm(() => {
        proof.committed = pause
      })
    }
    return proof.committed === pause && this.#logs.hearsMajority(partition)
  }
}
