/**
 * Detects feeds whose lent records never reach this peer, for example because they follow a batch that the lender has
 * lost to disk damage. The lender would offer the same record again and again, and its other records would wait.
 */
import { limits } from '../../../base/limits.ts'
import type { FeedId } from '../../../base/types.ts'

export class StalledFeeds {
  readonly #lastOf: (feed: FeedId) => number
  /** For each feed, when a lent record first failed to arrive, and the last batch that this peer held at that time. */
  readonly #misses = new Map<FeedId, { at: number; last: number }>()

  /** `lastOf` returns the number of the last batch that this peer holds of a feed. */
  constructor(lastOf: (feed: FeedId) => number) {
    this.#lastOf = lastOf
  }

  onMissed(feed: FeedId, seq: number, now: number): void {
    const last = this.#lastOf(feed)
    if (seq > last && this.#misses.get(feed)?.last !== last) this.#misses.set(feed, { at: now, last })
    if (this.#misses.size > limits.feedsPerTopicMax) this.#misses.delete(this.#misses.keys().next().value as FeedId)
  }

  /** Returns how long the lender should hold back a record of batch `seq`. Only a stalled feed has a delay. */
  delayMsOf(feed: FeedId, seq: number, now: number): number {
    const miss = this.#misses.get(feed)
    if (miss === undefined || miss.last !== this.#lastOf(feed) || seq <= miss.last) return 0
    return now - miss.at < limits.groupLoanStalledMs ? 0 : limits.groupLoanStalledMs
  }
}
