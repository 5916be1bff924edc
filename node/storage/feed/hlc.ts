/**
 * A hybrid logical clock (Kulkarni et al., "Logical Physical Clocks", 2014). Timestamps follow the wall clock, never
 * repeat or go back, and come after every observed timestamp. A reply is therefore later than its request on any peer.
 *
 * There are two exceptions. Timestamps that are too far ahead are ignored, so that one broken clock cannot pull the
 * whole cluster forward. And if our wall clock is set back, `follow` restarts the timestamps from the new time. Each of
 * our feeds then ends, because timestamps within a feed never go back.
 */
import assert from 'node:assert/strict'
import { limits } from '../../base/limits.ts'

/** `time` is in ms since 1970. `tick` orders timestamps that have the same `time`. */
export interface Stamp {
  readonly time: number
  readonly tick: number
}

const tickMax = 0xffff_ffff

export class HybridClock {
  readonly #now: () => number
  #time = 0
  #tick = 0
  #newest = 0

  constructor(now: () => number) {
    this.#now = now
  }

  stamp(): Stamp {
    const now = Math.floor(this.#now())
    this.#newest = Math.max(this.#newest, now)
    if (now > this.#time) {
      this.#time = now
      this.#tick = 0
    } else if (this.#tick < tickMax) {
      this.#tick++
    } else {
      this.#time++
      this.#tick = 0
    }
    assert(this.#time <= limits.timeMsMax, 'the clock is beyond any date')
    return { time: this.#time, tick: this.#tick }
  }

  /** Ensures that our later timestamps come after `stamp`, unless `stamp` is too far ahead of the wall clock. */
  observe(stamp: Stamp): void {
    if (stamp.time > this.#now() + limits.clockAheadMsMax) return
    if (stamp.time < this.#time || (stamp.time === this.#time && stamp.tick <= this.#tick)) return
    this.#time = stamp.time
    this.#tick = stamp.tick
  }

  /**
   * Restarts from the wall clock if that was set back. Call it only after other peers have learned of the change, or
   * they will mistake new records for old records.
   */
  follow(): void {
    if (this.#now() >= this.#newest - limits.clockAheadMsMax) return
    this.#time = 0
    this.#newest = 0
  }
}
