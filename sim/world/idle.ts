/**
 * Lets idle time pass quickly. Most of an idle peer's work is polling, several times a second. While a test waits for
 * long, nothing is written and no fault is active, the peers poll less often. All other timers stay exact.
 * See docs/internals/simulator.md, "The simulated world".
 */

/** A world is idle after this long without activity. */
const idleAfterMs = 5_000
/** Below `limits.logHeardMs`, so that no replica falls silent. */
const idlePollMs = 2_000
/** A leader would take a longer gap between its ticks for a pause of its process, and commit a batch. */
const slowdownMax = 5

export interface IdleOptions {
  now(): number
  hasFault(): boolean
  /** Called when an idle world becomes active. */
  onWake(): void
}

export class Idleness {
  readonly #options: IdleOptions
  #activeAt: number
  #isIdle = false

  constructor(options: IdleOptions) {
    this.#options = options
    this.#activeAt = options.now()
  }

  onActivity(): void {
    this.#activeAt = this.#options.now()
    if (!this.#isIdle) return
    this.#isIdle = false
    this.#options.onWake()
  }

  /** Returns the time until the next call of a timer that polls every `everyMs`. */
  pauseMsOf(everyMs: number): number {
    if (!this.#isIdle && this.#options.now() - this.#activeAt >= idleAfterMs) this.#look()
    return this.#isIdle ? Math.max(everyMs, Math.min(idlePollMs, slowdownMax * everyMs)) : everyMs
  }

  #look(): void {
    if (this.#options.hasFault()) this.#activeAt = this.#options.now()
    else this.#isIdle = true
  }
}
