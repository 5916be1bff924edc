/** A monotonic clock for timeouts and leases. It never goes back, so leases expire even if the wall clock does. */
import type { Clock, Timer } from '../../base/ports.ts'

export class SteadyClock implements Clock {
  readonly #clock: Clock
  #last = Number.NEGATIVE_INFINITY
  #aheadMs = 0

  constructor(clock: Clock) {
    this.#clock = clock
  }

  now(): number {
    const now = this.#clock.now()
    if (now < this.#last) this.#aheadMs += this.#last - now
    this.#last = now
    return now + this.#aheadMs
  }

  /** Converts a time on the peer's wall clock to a time on this clock. */
  of(time: number): number {
    return this.now() - this.#last + time
  }

  after(ms: number, act: () => void): Timer {
    return this.#clock.after(ms, act)
  }

  get tasks(): Clock['tasks'] {
    return this.#clock.tasks
  }

  every(ms: number, act: () => void): Timer {
    return this.#clock.every(ms, act)
  }

  breathe(): Promise<void> | undefined {
    return this.#clock.breathe()
  }

  isReceiving(): boolean {
    return this.#clock.isReceiving?.() === true
  }

  isOverloaded(): boolean {
    return this.#clock.isOverloaded?.() === true
  }

  isSaturated(): boolean {
    return this.#clock.isSaturated?.() === true
  }
}
