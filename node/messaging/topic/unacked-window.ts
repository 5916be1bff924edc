/** Limits how many records a named subscription has delivered that are not yet acknowledged on any peer. */
import { limits } from '../../base/limits.ts'
import type { FeedId } from '../../base/types.ts'
import { Cursor } from './cursor.ts'

export class UnackedWindow {
  readonly delivered = new Cursor()
  readonly #cursor: Cursor
  readonly #feeds = new Set<FeedId>()
  /**
   * The number of unacknowledged records. It may be too high after other peers have acknowledged some (`#isOutdated`),
   * and is recounted only when the window is full.
   */
  #open = 0
  #isOutdated = false
  acked = 0

  constructor(cursor: Cursor) {
    this.#cursor = cursor
  }

  isFirstOf(feed: FeedId): boolean {
    if (this.#feeds.has(feed)) return false
    this.#feeds.add(feed)
    return true
  }

  hasRoom(): boolean {
    if (this.#open >= limits.unackedMax && this.#isOutdated) {
      this.#isOutdated = false
      this.#open = this.delivered.ahead(this.#cursor)
    }
    return this.#open < limits.unackedMax
  }

  onDelivered(feed: FeedId, [from, to]: readonly [number, number], count: number): void {
    this.#open += count
    if (this.delivered.done(feed, from, to)) return
    // Too many gaps. Other peers have acknowledged the records in between, so merge those in to close the gaps.
    this.delivered.ahead(this.#cursor)
    this.delivered.done(feed, from, to)
  }

  onAcked(): boolean {
    this.acked++
    this.#open--
    return this.#open === limits.unackedMax - 1
  }

  onMerged(): void {
    this.#isOutdated = true
  }
}
