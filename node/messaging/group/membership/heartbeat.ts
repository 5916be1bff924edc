/**
 * The heartbeat timer of a member. Calls `beat` at a fixed interval, and additionally at times that the caller
 * requests.
 */
import type { Clock, Timer } from '../../../base/ports.ts'

export class Heartbeat {
  readonly #clock: Clock
  readonly #intervalMs: number
  readonly #beat: () => void
  #interval: Timer | undefined
  #extra: Timer | undefined
  #extraAt: number | undefined
  #isResting = false
  #waiters: (() => void)[] = []

  constructor(clock: Clock, intervalMs: number, beat: () => void) {
    this.#clock = clock
    this.#intervalMs = intervalMs
    this.#beat = beat
  }

  get isRunning(): boolean {
    return this.#interval !== undefined || this.#isResting
  }

  get isResting(): boolean {
    return this.#isResting
  }

  /** Suspends heartbeats until the next call of `start`. */
  rest(): void {
    this.#isResting = true
    this.#end()
  }

  start(): void {
    this.#isResting = false
    this.#interval = this.#clock.every(this.#intervalMs, this.#beat)
    this.#beat()
  }

  /** Schedules an extra heartbeat at time `at`, and cancels any extra heartbeat that was scheduled before. */
  scheduleExtra(at: number | undefined): void {
    this.#extra?.cancel()
    this.#extraAt = at
    this.#extra = at === undefined ? undefined : this.#clock.after(Math.max(0, at - this.#clock.now()), this.#beat)
  }

  /** Schedules an extra heartbeat at time `at`, unless an extra heartbeat is already due by then. */
  beatBy(at: number | undefined): void {
    if (this.#interval !== undefined && at !== undefined && at < (this.#extraAt ?? Number.POSITIVE_INFINITY))
      this.scheduleExtra(at)
  }

  stop(): void {
    this.#isResting = false
    this.#end()
    for (const wake of this.#waiters.splice(0)) wake()
  }

  #end(): void {
    this.#interval?.cancel()
    this.scheduleExtra(undefined)
    this.#interval = undefined
  }

  async stopped(): Promise<void> {
    if (this.isRunning) await new Promise<void>((resolve) => this.#waiters.push(resolve))
  }
}
