/**
 * Finds the open records in a topic's log. A record is open if it is at or after the group's start and has not been
 * acknowledged.
 */
import type { Selector } from '../../../base/message/selector/selector.ts'
import { checkWhere } from '../../../base/message/where.ts'
import type { FeedId, PeerId } from '../../../base/types.ts'
import type { Batch, SignedHead } from '../../../base/wire/head.ts'
import type { RecordBatch } from '../../../base/wire/record.ts'
import { isLogFeed } from '../../../base/wire/topic.ts'
import type { StoredBatch, TopicLog } from '../../../storage/store/topic-log.ts'
import { originalOf } from '../../topic/compaction-copy.ts'
import { OpenedRecord, recordsOf } from '../../topic/message.ts'
import { isForOthers } from '../../topic/recipient.ts'
import type { Start } from '../journal/message.ts'
import type { Slots } from '../membership/slots.ts'
import { wantedSince } from '../progress/position.ts'
import type { Progress } from '../progress/progress.ts'
import { queueGroup } from '../settings.ts'
import { DuplicateFilter, type DuplicateFilterOptions } from './duplicate-filter.ts'
import { scopedId } from './duplicates.ts'
import type { SenderClockOptions } from './send-attributes.ts'

export interface OpenRecordsOptions
  extends Pick<DuplicateFilterOptions, 'duplicates'>,
    Pick<SenderClockOptions, 'clock' | 'attributesOf'> {
  group: string
  log: TopicLog
  slots: Slots
  progress: Progress
  byKey: boolean
  /** Returns the wall-clock time. Expiry times are compared with this clock. */
  wallTime(): number
  start(): Start
  /** Returns the group's setting `where`. */
  where(): string | undefined
  latestBy(author: PeerId, since: number): number
}

export interface OpenRecord {
  slot: number
  i: number
  isDelayed: boolean
  /** True if the record has expired, but the holder of its slot has not removed it yet. */
  isExpired: boolean
  /**
   * True if the record is a duplicate, but the holder of its slot has not removed it yet. Always false if the caller
   * passed no `DuplicateFilter`.
   */
  isDuplicate: boolean
  notBefore: number
  expires: number | undefined
  /** The record's key, if the group delivers the records of each key in order. */
  key: string | undefined
}

export class OpenRecords {
  readonly #options: OpenRecordsOptions
  /**
   * For each feed, the time from which the group consumes records, corrected for the clock skew of the feed's author.
   * We cache this time, because the peer eventually forgets the skew. Without the correction, the group could skip
   * records of an author whose clock is behind.
   */
  readonly #latest = new Map<FeedId, number>()
  #rewinds = 0
  #filter: { where: string | undefined; selector: Selector | undefined } = { where: undefined, selector: undefined }

  constructor(options: OpenRecordsOptions) {
    this.#options = options
  }

  /**
   * The number of times that the group's start position has changed. If this number changes during a scan of the log,
   * the scan must start again.
   */
  get rewinds(): number {
    return this.#rewinds
  }

  rewind(): void {
    this.#rewinds++
    this.#latest.clear()
  }

  /**
   * Returns a cut-off time for this batch. The group skips any record of the batch that was sent before that time.
   * Returns `Infinity` if the whole batch is before the group's start position.
   */
  wantedSince({ feed, author, fields: head }: SignedHead): number {
    const { start, latestBy } = this.#options
    return wantedSince(start(), { feed, seq: head.seq }, (since) => {
      const earliest = Math.min(latestBy(author, since), this.#latest.get(feed) ?? since)
      this.#latest.set(feed, earliest)
      return earliest
    })
  }

  /** Creates a duplicate filter for one pass over the log. */
  newFilter(): DuplicateFilter {
    return new DuplicateFilter(this.#options)
  }

  of(batch: Batch, filter?: DuplicateFilter): OpenRecord[] {
    const { slots, progress, attributesOf, byKey, clock, wallTime } = this.#options
    const { feed, fields: head } = batch.head
    const since = this.wantedSince(batch.head)
    const open: OpenRecord[] = []
    if (since === Number.POSITIVE_INFINITY || head.firstIndex + head.count <= progress.doneBeforeOf(feed)) return open
    const records = recordsOf(batch)
    for (let i = 0; records !== undefined && i < records.count; i++) {
      const key = byKey ? records.key(i) : undefined
      const attributes = attributesOf?.(records, i, head.time) ?? {}
      const { dedupId, notBefore = 0, expires } = attributes
      const slot = slots.of(feed, head.firstIndex + i, key, dedupId)
      if (progress.isDone(slot, feed, head.firstIndex + i) || this.isSkipped(batch.head, records, i, key)) continue
      const time = head.time + records.timeDelta(i)
      if (time < since) continue
      const isExpired = expires !== undefined && expires <= wallTime()
      const id = dedupId === undefined || key === undefined ? dedupId : scopedId(key, attributes)
      const isDuplicate = id !== undefined && filter?.isDuplicate(id, feed, head.firstIndex + i, time) === true
      const isDelayed = notBefore > clock.now()
      open.push({ slot, i, isDelayed, isExpired, isDuplicate, notBefore, expires, key })
    }
    return open
  }

  /** Whether any record of the batch has a deduplication id. */
  hasIds(batch: Batch): boolean {
    const records = recordsOf(batch)
    for (let i = 0; records !== undefined && i < records.count; i++)
      if (this.#options.attributesOf?.(records, i).dedupId !== undefined) return true
    return false
  }

  /**
   * Whether the group never delivers the record. Such a record is addressed to another group, does not match the
   * group's selector, or is a needless copy.
   */
  isSkipped(head: SignedHead, records: RecordBatch, i: number, key: string | undefined): boolean {
    if (isForOthers(records, i, this.#options.group) || this.#isRepeated(records, i, key)) return true
    const where = this.#options.where()
    if (where !== this.#filter.where) this.#filter = { where, selector: checkWhere(where) }
    return this.#filter.selector?.matches(new OpenedRecord({ head, records, offset: 0 }, i)) === false
  }

  /**
   * Whether the record is a copy that the group should skip. Topic compaction makes a copy by publishing a record
   * again. The group skips the copy if the original is acknowledged or precedes the group's start.
   */
  #isRepeated(records: RecordBatch, i: number, key: string | undefined): boolean {
    const original = originalOf(records, i)
    if (original === undefined) return false
    const { slots, progress, start, latestBy } = this.#options
    const { feed, index, seq, time, publisher } = original
    // The leader of a queue's log has delivered the message itself, and has copied it only for other readers.
    if (this.#options.group === queueGroup && isLogFeed(feed)) return true
    if (progress.isDone(slots.of(feed, index, key, undefined), feed, index)) return true
    return time < wantedSince(start(), { feed, seq }, (since) => latestBy(publisher, since))
  }

  /**
   * Yields each batch that has unacknowledged records, together with those records. Expired records and duplicates are
   * left out.
   */
  async *batches(
    from: number,
    low: number,
    to = Number.POSITIVE_INFINITY,
  ): AsyncGenerator<{ at: StoredBatch; open: OpenRecord[] }> {
    const { clock, log } = this.#options
    const filter = this.newFilter()
    for (let offset = Math.max(low, from); offset < to; ) {
      const pause = clock.breathe()
      if (pause !== undefined) await pause
      const at = await log.at(offset)
      if (at === undefined) return
      offset = at.nextOffset
      if ('damaged' in at) continue
      const open = this.of(at.batch, filter).filter(
        ({ i, isExpired, isDuplicate }) => at.offset + i >= from && !isExpired && !isDuplicate,
      )
      if (open.length > 0) yield { at, open }
    }
  }

  /**
   * Returns the offset of the first batch that may have unacknowledged records. This uses binary search, because the
   * log may hold gigabytes of acknowledged records.
   */
  async firstOffset(): Promise<number> {
    const { log, progress, slots, start, clock } = this.#options
    const { skip } = start()
    let first = log.endOffset
    for (const [feed, { base, last, nextIndex, isSplit }] of log.feeds) {
      let done = progress.doneInAllSlots(feed, slots.count)
      const wanted = (skip[feed] ?? 0) + 1
      let [from, to] = [Math.max(base, wanted), last]
      if (done >= nextIndex || from > to) continue
      if (wanted < base) {
        const begins = (await log.head(feed, base))?.fields.firstIndex
        if (begins === undefined || (isSplit && done < begins)) return log.startOffset
        done = Math.max(done, progress.doneInAllSlots(feed, slots.count, begins))
      }
      while (done > 0 && from < to) {
        const middle = Math.floor((from + to) / 2)
        const head = (await log.head(feed, middle))?.fields
        if (head === undefined) break
        if (head.firstIndex + head.count <= done) from = middle + 1
        else to = middle
      }
      // Check the offset of every remaining batch of the feed, not only the first. Batches can be out of order in the
      // log, because a lost batch that is fetched again is stored after newer batches.
      for (; from <= last && first > log.startOffset; from++) {
        const pause = clock.breathe()
        if (pause !== undefined) await pause
        first = Math.min(first, log.offsetOf(feed, from) ?? log.startOffset)
      }
    }
    return first
  }
}
