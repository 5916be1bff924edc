/**
 * Maintains the low watermark: the offset in the topic's log before which every record is acknowledged. See
 * docs/internals/queues.md, "Progress".
 */
import type { FeedId } from '../../../base/types.ts'
import type { Batch } from '../../../base/wire/head.ts'
import type { OpenRecords, OpenRecordsOptions } from './open-records.ts'

export interface LowWatermarkOptions extends OpenRecordsOptions {
  /**
   * Whether the group's start position can no longer change. It changes if we learn that another member opened the
   * group earlier, with a different start.
   */
  isStartFinal(): boolean
}

export class LowWatermark {
  readonly #options: LowWatermarkOptions
  readonly #open: OpenRecords
  readonly #onFeedDone: (feed: FeedId, next: number) => void
  /**
   * For each feed, a range [from, next) of record indexes that are acknowledged, where `from` is above 0. We do not
   * know whether the records before `from` are acknowledged. Either our log lacks those records, or they precede the
   * group's start position.
   */
  readonly #doneBehindGap = new Map<FeedId, { from: number; next: number }>()
  #offset: number
  #isStartFinal = false
  #isMoving = false
  #closed = false

  constructor(options: LowWatermarkOptions, open: OpenRecords, onFeedDone: (feed: FeedId, next: number) => void) {
    this.#options = options
    this.#open = open
    this.#onFeedDone = onFeedDone
    this.#offset = options.log.startOffset
  }

  get offset(): number {
    return this.#offset
  }

  skipTo(offset: number): void {
    this.#offset = Math.max(this.#offset, offset)
  }

  rewind(): void {
    this.#offset = this.#options.log.startOffset
    this.#doneBehindGap.clear()
  }

  close(): void {
    this.#closed = true
  }

  async advance(): Promise<void> {
    if (this.#isMoving) return
    this.#isMoving = true
    this.#checkStart()
    const { rewinds } = this.#open
    try {
      for (;;) {
        const pause = this.#options.clock.breathe()
        if (pause !== undefined) await pause
        const offset = this.#offset
        const at = await this.#options.log.at(offset)
        if (this.#open.rewinds !== rewinds) return
        if (this.#offset !== offset) continue
        if (this.#closed || at === undefined || 'damaged' in at || this.#open.of(at.batch).length > 0) return
        this.#pass(at.batch)
        this.#offset = at.nextOffset
      }
    } finally {
      this.#isMoving = false
    }
  }

  /**
   * Returns the lowest index such that all of the feed's records from that index up to this batch are acknowledged. The
   * range never includes records that are missing from our log. Other members may still have those records, so they
   * must not count as acknowledged.
   */
  doneFrom({ head: { feed, fields: head } }: Batch): number {
    if (head.firstIndex <= this.#options.progress.doneBeforeOf(feed)) return 0
    const done = this.#doneBehindGap.get(feed)
    return done?.next === head.firstIndex ? done.from : head.firstIndex
  }

  /**
   * Restarts the scan of the log when the group's start position becomes final. From then on, the records before that
   * position count as acknowledged. The new scan can therefore extend a feed's acknowledged range back to index 0. A
   * range that begins at 0 is stored as a single number for all slots.
   */
  #checkStart(): void {
    if (this.#isStartFinal || !this.#options.isStartFinal()) return
    this.#isStartFinal = true
    if (this.#doneBehindGap.size === 0) return
    this.#doneBehindGap.clear()
    this.#offset = this.#options.log.startOffset
  }

  #pass(batch: Batch): void {
    const { feed, fields: head } = batch.head
    const next = head.firstIndex + head.count
    // The records before the group's start position count as acknowledged only if both of these are true:
    // - The start position is final. Until then, it could still move to an earlier record.
    // - The start position for this feed is a batch number (`skip`), and not a time. Members may disagree on which
    //   records precede a time, because each member estimates the author's clock skew by itself.
    const skipped = this.#isStartFinal ? this.#options.start().skip[feed] : undefined
    const isLeftOut = skipped === undefined && head.time < this.#open.wantedSince(batch.head)
    const isFirst = skipped !== undefined && head.seq === skipped + 1
    const from = isLeftOut ? next : isFirst ? 0 : this.doneFrom(batch)
    if (from > 0) {
      this.#doneBehindGap.set(feed, { from, next })
      // If the feed's first batches have been removed from the log, mark the range [from, next) as acknowledged. Mark
      // it in every slot, even in a slot that has no record in the range. Members that join later can then skip the
      // whole range.
      const { log, progress, slots } = this.#options
      const isStartRemoved = from < next && (log.feeds.get(feed)?.base ?? 1) > 1
      for (let slot = 0; slot < slots.count && isStartRemoved; slot++) progress.done(slot, feed, from, next)
      return
    }
    this.#options.progress.doneBefore(feed, next)
    this.#onFeedDone(feed, next)
  }
}
