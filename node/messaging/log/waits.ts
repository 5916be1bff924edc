/** Polls a condition until it is true. All polling stops when the peer closes. */

import { sleep } from '../../base/async.ts'
import type { Clock } from '../../base/ports.ts'

const lookMs = 10
const lookMsMax = 100

export class Waits {
  /** A monotonic clock. */
  readonly #clock: Clock
  isClosed = false

  constructor(clock: Clock) {
    this.#clock = clock
  }

  /**
   * Resolves with true as soon as `isDone` returns true. Resolves with false after `timeoutMs`, or when the peer
   * closes. The intervals begin at `firstMs`, and grow.
   */
  async until(isDone: () => boolean, timeoutMs: number, firstMs = lookMs): Promise<boolean> {
    // Measure the elapsed time by adding up the sleep intervals. If we read the clock instead, a pause of the process
    // or a jump of the clock could use up the whole timeout.
    for (let waitedMs = 0; !isDone(); ) {
      if (waitedMs >= timeoutMs || this.isClosed) return false
      const ms = Math.min(lookMsMax, firstMs + waitedMs / 10)
      await sleep(this.#clock, ms)
      waitedMs += ms
    }
    return true
  }
}
