/**
 * Measures the periods of a rate. The steady clock follows a wall clock that is set forward, which would end a period
 * early. Timers do not, so a timer reads the clock often, and a long step between two readings counts as no time.
 */
import { limits } from '../../../base/limits.ts'
import type { Timers } from '../../../base/ports.ts'

/** A stalled process looks like a clock that was set. Its period then lasts longer, which exceeds no limit. */
const stepMsMax = 2 * limits.logTickMs

export class Stopwatch {
  readonly #clock: Pick<Timers, 'now' | 'after'>
  readonly #isNeeded: () => boolean
  #time = 0
  #readAt: number
  #watchedUntil = 0
  #isWatching = false

  constructor(clock: Pick<Timers, 'now' | 'after'>, isNeeded: () => boolean) {
    this.#clock = clock
    this.#isNeeded = isNeeded
    this.#readAt = clock.now()
  }

  read(): number {
    const now = this.#clock.now()
    const stepMs = now - this.#readAt
    this.#readAt = now
    if (!this.#isWatching || stepMs <= stepMsMax) this.#time += stepMs
    return this.#time
  }

  /** Ignores the clock's jumps until the stopwatch shows `time`. */
  watchUntil(time: number): void {
    this.#watchedUntil = Math.max(this.#watchedUntil, time)
    if (!this.#isWatching) this.#watch()
  }

  #watch(): void {
    this.#isWatching = this.read() < this.#watchedUntil && this.#isNeeded()
    if (this.#isWatching) this.#clock.after(limits.logTickMs, () => this.#watch())
  }
}
