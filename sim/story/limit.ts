/** Ends a story that waits for something that never comes. */
import type { VirtualTime, VirtualTimer } from '../world/time.ts'

const usualLimitMs = 600_000
/** Shorter sleeps do not move the limit, because a story that polls for ever must still fail. */
const longWaitMs = 60_000

export class TimeLimit {
  readonly #time: VirtualTime
  readonly #fail: (error: Error) => void
  readonly #isFixed: boolean
  #timer: VirtualTimer | undefined
  #limitMs = 0

  constructor(time: VirtualTime, limitMs: number | undefined, fail: (error: Error) => void) {
    this.#time = time
    this.#fail = fail
    this.#isFixed = limitMs !== undefined
    this.#moveTo(limitMs ?? usualLimitMs)
  }

  /** Moves the default limit past a long wait of the story. The waits of programs do not count. */
  allow(waitMs: number): void {
    if (this.#isFixed || !(waitMs >= longWaitMs) || this.#time.current() !== undefined) return
    const limitMs = this.#time.elapsed() + waitMs + usualLimitMs
    if (limitMs > this.#limitMs) this.#moveTo(limitMs)
  }

  #moveTo(limitMs: number): void {
    this.#limitMs = limitMs
    this.#time.clear(this.#timer)
    if (limitMs === Number.POSITIVE_INFINITY) return
    const problem = `the story has not ended within ${Math.round(limitMs) / 1000} virtual seconds`
    const expire = () =>
      this.#fail(new Error(`${problem}: it waits for what does not come, or needs a larger \`limitMs\``))
    this.#timer = this.#time.set(expire, limitMs - this.#time.elapsed())
  }
}
