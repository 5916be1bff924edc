/**
 * The small batches of a queue that its leader is about to deliver. In the store's cache, each would outlive several
 * garbage collections, which cost a busy peer a fifth of its time.
 */
import { limits } from '../../../base/limits.ts'
import type { FeedId } from '../../../base/types.ts'
import type { Batch } from '../../../base/wire/head.ts'

export class RecentBatches {
  #batches: Batch[] = []
  #wasUsed = false

  add(batch: Batch): void {
    this.#wasUsed = true
    if (this.#batches.push(batch) > limits.queueRecentBatchesMax) this.#batches.shift()
  }

  /** Also drops the earlier batches, because messages are mostly delivered in order. */
  take(feed: FeedId, seq: number): Batch | undefined {
    const at = this.#batches.findIndex(({ head }) => head.fields.seq === seq && head.feed === feed)
    if (at > 0) this.#batches = this.#batches.slice(at)
    return at < 0 ? undefined : this.#batches[0]
  }

  /** Drops all batches, unless one was added since the last call. */
  tidy(): void {
    if (!this.#wasUsed) this.#batches = []
    this.#wasUsed = false
  }
}
