/**
 * Exponential back-off with an upper limit. The second half of each delay is random, so that peers that failed together
 * do not retry together, and no delay is close to zero ("equal jitter": M. Brooker, "Exponential Backoff and Jitter",
 * AWS 2015).
 */
import { limits } from '../../base/limits.ts'
import { setRecent } from '../../base/wire/maps.ts'

interface Wait {
  since: number
  until: number
  times: number
  /** `surplus` means that one of the two peers had enough friends. */
  cause: 'failure' | 'hold' | 'surplus'
}

export class Backoff<K> {
  readonly #waits = new Map<K, Wait>()
  readonly #chance: () => number

  constructor(chance: () => number) {
    this.#chance = chance
  }

  /**
   * Whether the delay for `key` is over. Also true if the clock was set back, because the elapsed time is then unknown.
   */
  ready(key: K, now: number): boolean {
    const wait = this.#waits.get(key)
    return wait === undefined || wait.until <= now || now < wait.since
  }

  isSurplus(key: K): boolean {
    return this.#waits.get(key)?.cause === 'surplus'
  }

  hasFailed(key: K): boolean {
    return (this.#waits.get(key)?.times ?? 0) > 0
  }

  failed(key: K, now: number): void {
    const times = (this.#waits.get(key)?.times ?? 0) + 1
    const full = Math.min(limits.backoffMsMax, limits.backoffMsMin * 2 ** (times - 1))
    this.#set(key, { since: now, until: now + (full / 2 + (full / 2) * this.#chance()), times, cause: 'failure' })
  }

  hold(key: K, now: number, ms: number, cause: 'hold' | 'surplus' = 'hold'): void {
    this.#set(key, { since: now, until: now + ms, times: this.#waits.get(key)?.times ?? 0, cause })
  }

  /** Ends the delay after a failure, because its cause may be gone. A delay from `hold` continues. */
  retrySoon(key: K): void {
    const wait = this.#waits.get(key)
    if (wait?.cause === 'failure') this.#waits.set(key, { ...wait, until: wait.since, times: 1 })
  }

  succeeded(key: K): void {
    this.#waits.delete(key)
  }

  #set(key: K, wait: Wait): void {
    setRecent(this.#waits, key, wait, limits.backoffsMax)
  }
}
