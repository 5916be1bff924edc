/** Notices that a read has no further records. Time in which this process was too busy to read does not count. */
import { limits } from '../../base/limits.ts'

const ticks = 5
/** Ends a read even on a peer that is always too busy. */
const lateTicksMax = 100

export class Silence {
  readonly #timer: NodeJS.Timeout
  #tickedAt = performance.now()
  #ticks = 0
  #lateTicks = 0

  constructor(onSilent: () => void) {
    const tickMs = limits.apiIdleMs / ticks
    this.#timer = setInterval(() => {
      const now = performance.now()
      if (now - this.#tickedAt > 2 * tickMs) this.#lateTicks++
      else this.#ticks++
      this.#tickedAt = now
      if (this.#ticks >= ticks || this.#lateTicks >= lateTicksMax) onSilent()
    }, tickMs)
  }

  onRecord(): void {
    this.#ticks = 0
    this.#lateTicks = 0
  }

  close(): void {
    clearInterval(this.#timer)
  }
}
