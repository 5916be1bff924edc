/**
 * Caches the number of ready records in a queue. A client that fetches records one at a time gets this number with each
 * record. Counting scans the whole backlog, which is too slow to repeat so often. So we reuse the result for a while,
 * and subtract one for each received record.
 */
import type { Clock } from '../../base/ports.ts'

/** If counting took 1 ms, the result is reused for 9 ms. Counting therefore takes about a tenth of the total time. */
const reuseFactor = 9
const reuseMsMax = 1_000
/** A queue with fewer ready records than this is always counted exactly. */
const readyMin = 100

export class ReadyCount {
  readonly #clock: Clock
  #ready = 0
  #reusedUntil = Number.NEGATIVE_INFINITY

  constructor(clock: Clock) {
    this.#clock = clock
  }

  onReceived(): void {
    this.#ready--
  }

  async get(count: () => Promise<number>): Promise<number> {
    const began = this.#clock.now()
    if (began < this.#reusedUntil && this.#ready >= readyMin) return this.#ready
    this.#ready = await count()
    const now = this.#clock.now()
    this.#reusedUntil = now + Math.min(reuseMsMax, reuseFactor * (now - began))
    return this.#ready
  }
}
