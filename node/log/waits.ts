/** Waits for conditions of logs, and ends all waits when the peer closes. */
import type { Clock } from '../ports.ts'

const lookMs = 10
const lookMsMax = 100

export class Waits {
  /** Never goes back. */
  readonly #clock: Clock
  isClosed = false

  constructor(clock: Clock) {
    this.#clock = clock
  }

  /** Resolves with true once `isDone` holds, and with false after `timeoutMs` or when the peer has closed. */
  async until(isDone: () => boolean, timeoutMs: number): Promise<boolean> {
    // Time is counted in steps, so that neither a pause of this process nor a change of its clock ends the wait.
    for (let waitedMs = 0; !isDone(); ) {
      if (waitedMs >= timeoutMs || this.isClosed) return false
      const ms = Math.min(lookMsMax, lookMs + waitedMs / 10)
      await new Promise<void>((resolve) => void this.#clock.after(ms, resolve))
      waitedMs += ms
    }
    return true
  }
}
