/** A single timer for many deadlines. It fires at the earliest deadline that was requested. */
import { limits } from '../../../base/limits.ts'
import type { Clock, Timer } from '../../../base/ports.ts'

export class WakeTimer {
  readonly #clock: Clock
  readonly #onTime: () => void
  #next: { at: number; timer: Timer } | undefined
  #closed = false

  constructor(clock: Clock, onTime: () => void) {
    this.#clock = clock
    this.#onTime = () => {
      this.#next = undefined
      onTime()
    }
  }

  wakeAt(at: number): void {
    if (this.#closed || (this.#next !== undefined && this.#next.at <= at)) return
    this.#next?.timer.cancel()
    const ms = Math.max(limits.groupWakeMs, at - this.#clock.now())
    this.#next = { at, timer: this.#clock.after(ms, this.#onTime) }
  }

  close(): void {
    this.#closed = true
    this.#next?.timer.cancel()
  }
}
