/** Polls a condition until it is true. All polling stops when the peer closes. */

import { sleep, type Wakeup, waitAtMost } from '../../base/async.ts'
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
   * closes. The intervals grow. `changes` ends an interval early.
   */
  async until(isDone: () => boolean, timeoutMs: number, changes?: Wakeup): Promise<boolean> {
    // Measure the elapsed time by adding up the sleep intervals. If we read the clock instead, a pause of the process
    // or a jump of the clock could use up the whole timeout.
    for (let waitedMs = 0; !isDone(); ) {
      if (waitedMs >= timeoutMs || this.isClosed) return false
      const ms = Math.min(lookMsMax, lookMs + waitedMs / 10)
      const isWoken = await (changes
        ? waitAtMost(
            this.#clock,
            ms,
            changes.next().then(() => true),
          )
        : sleep(this.#clock, ms))
      // A stream of changes must not postpone the timeout for ever.
      waitedMs += isWoken ? 1 : ms
    }
    return true
  }
}
