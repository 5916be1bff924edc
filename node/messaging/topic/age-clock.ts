/**
 * The clock by which records expire. It distrusts forward jumps of the wall clock for a while, so that a wrong clock
 * does not remove records. See docs/internals/topics.md, "Retention".
 */
import type { StateDb } from '../../base/ports.ts'
import { diskErrors, expecting } from '../../base/tasks.ts'

/** How long a forward jump is distrusted. The value is a guess: most machines sync their clock within an hour. */
const doubtMsMax = 3_600_000
/** A longer interval between two calls of `look` means that the clock jumped or the machine slept. */
const stepMsMax = 60_000
const stateKey = 'age-clock'

export class AgeClock {
  readonly #doubtMs: number
  #lookedAt: number
  #trusted: number
  #doubtedMs = 0
  #saved = 0

  /** A jump is distrusted for at most `maxAgeMs`, so that records are kept at most twice as long as configured. */
  constructor(now: number, maxAgeMs = doubtMsMax) {
    this.#doubtMs = Math.min(doubtMsMax, maxAgeMs)
    this.#lookedAt = now
    this.#trusted = now
  }

  async resume(state: StateDb): Promise<void> {
    const saved = await state.get(stateKey)
    const time = saved === undefined ? Number.NaN : Number(Buffer.from(saved).toString())
    if (time > 0) this.#trusted = Math.min(this.#trusted, time)
  }

  /**
   * Returns the time against which the age of records is measured. Call it every few seconds, or else pass the time
   * that a monotonic clock has measured since the previous call.
   */
  look(now: number, elapsedMs = 0): number {
    const stepMs = Math.min(Math.max(0, now - this.#lookedAt), Math.max(stepMsMax, elapsedMs))
    this.#lookedAt = now
    this.#trusted += stepMs
    this.#doubtedMs += stepMs
    if (now - this.#trusted > stepMsMax && this.#doubtedMs < this.#doubtMs) return this.#trusted
    this.#trusted = now
    this.#doubtedMs = 0
    return now
  }

  async save(state: StateDb): Promise<void> {
    if (Math.abs(this.#trusted - this.#saved) < stepMsMax) return
    this.#saved = this.#trusted
    await state.put(stateKey, Buffer.from(String(this.#trusted))).catch(expecting(...diskErrors))
  }
}
