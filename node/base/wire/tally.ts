/** A counter that also knows its recent rate. It needs no timer, so an idle counter costs nothing. */

/** RabbitMQ samples its statistics at this interval. A rate covers between one and two intervals. */
const intervalMs = 5_000

export class Tally {
  total = 0
  /** When the counter last grew. */
  lastAt = 0
  #since = Number.NEGATIVE_INFINITY
  #current = 0
  #previous = 0

  add(amount: number, now: number): void {
    this.#advance(now)
    this.total += amount
    this.lastAt = now
    this.#current += amount
  }

  perSecond(now: number): number {
    this.#advance(now)
    return (1_000 * (this.#previous + this.#current)) / (intervalMs + now - this.#since)
  }

  #advance(now: number): void {
    const passed = Math.floor((now - this.#since) / intervalMs)
    if (passed === 0) return
    this.#previous = passed === 1 ? this.#current : 0
    this.#current = 0
    // All tallies share their intervals, so that their rates can be subtracted from each other.
    this.#since = now - (now % intervalMs)
  }
}
