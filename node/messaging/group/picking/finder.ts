/**
 * Scans this peer's log for unacknowledged records, and files each record under a key. For a selector such as
 * `JMSCorrelationID = '…'` the key is the property's value, so one scan serves any number of such selectors.
 */
import { limits } from '../../../base/limits.ts'
import type { Selectable } from '../../../base/message/selector/selector.ts'
import { diskErrors } from '../../../base/tasks.ts'
import type { FeedId } from '../../../base/types.ts'
import type { Batch } from '../../../base/wire/head.ts'
import type { RecordBatch } from '../../../base/wire/record.ts'
import { OpenedRecord, recordsOf } from '../../topic/message.ts'
import type { FeedMerge } from '../delivery/feed-merge.ts'
import type { OpenRecords, OpenRecordsOptions } from '../delivery/open-records.ts'
import { expiryOf } from '../delivery/queued-record.ts'
import { correctedAttributes, type SenderClockOptions } from '../delivery/send-attributes.ts'
import type { Candidate } from './candidate.ts'

export interface FinderParts extends OpenRecordsOptions, SenderClockOptions {
  open: OpenRecords
  merge?: FeedMerge | undefined
}

/** Returns the key to file a record under, or undefined to skip the record. */
export type KeyOf = (message: Selectable, group: string | undefined) => string | undefined

export class Finder {
  readonly #parts: FinderParts
  readonly #keyOf: KeyOf
  /** The candidates of each key, by priority and then in the order of the scan. */
  readonly #lists = new Map<string, Candidate[]>()
  /** The keys that need more candidates. The scan pauses when there are none. */
  readonly #wanted = new Map<string, { count: number; onFound(): void }>()
  /** For each feed, the next index to scan, and for each slot the index after the slot's last scanned record. */
  readonly #feeds = new Map<FeedId, { next: number; ends: Float64Array }>()
  readonly #merge: FeedMerge | undefined
  readonly #off: () => void
  #offset: number | undefined
  #rewinds: number
  #size = 0
  #scanning: Promise<void> | undefined
  #isClosed = false

  constructor(parts: FinderParts, keyOf: KeyOf) {
    this.#parts = parts
    this.#keyOf = keyOf
    this.#merge = parts.merge?.another()
    this.#rewinds = parts.open.rewinds
    this.#off = parts.log.onChange(() => this.#scan())
  }

  get isFull(): boolean {
    return this.#size >= limits.groupCandidatesMax
  }

  /** Resolves when the current scan has paused. Undefined if no scan is running. */
  get scanning(): Promise<void> | undefined {
    return this.#scanning
  }

  listOf(key: string): readonly Candidate[] {
    this.#restartAfterSeek()
    return this.#lists.get(key) ?? []
  }

  /** Continues the scan, and calls `onFound` for each new candidate of the key, or when the finder is full. */
  want(key: string, onFound: () => void): void {
    this.#wanted.set(key, { count: limits.groupCandidatesAhead, onFound })
    this.#scan()
  }

  unwant(key: string): void {
    this.#wanted.delete(key)
  }

  /** Removes the acknowledged and expired records from the first `end` candidates of a key. */
  prune(key: string, end: number, onRemoved?: (candidate: Candidate) => void): void {
    const list = this.#lists.get(key) ?? []
    const now = this.#parts.wallTime()
    const last = Math.min(end, list.length)
    let kept = 0
    for (let i = 0; i < last; i++) {
      const candidate = list[i] as Candidate
      if (this.isGone(candidate, now)) onRemoved?.(candidate)
      else list[kept++] = candidate
    }
    list.splice(kept, last - kept)
    this.#size -= last - kept
    if (list.length === 0) this.#lists.delete(key)
  }

  pruneAll(onRemoved: (key: string, candidate: Candidate) => void): void {
    for (const [key, { length }] of this.#lists) this.prune(key, length, (candidate) => onRemoved(key, candidate))
    for (const feed of this.#feeds.keys()) if (!this.#parts.log.feeds.has(feed)) this.#feeds.delete(feed)
    this.#scan()
  }

  /** Whether the record was acknowledged, has expired, or was removed by retention. `now` is the wall-clock time. */
  isGone(candidate: Candidate, now: number): boolean {
    const { slot, feed, seq, index, refusals } = candidate
    const { progress, log } = this.#parts
    if (progress.isDone(slot, feed, index) || expiryOf(candidate) <= now) return true
    return refusals > 0 && log.offsetOf(feed, seq) === undefined
  }

  close(): void {
    this.#isClosed = true
    this.#off()
  }

  #restartAfterSeek(): void {
    if (this.#rewinds === this.#parts.open.rewinds) return
    this.#rewinds = this.#parts.open.rewinds
    this.#lists.clear()
    this.#feeds.clear()
    this.#merge?.restart()
    this.#size = 0
    this.#offset = undefined
  }

  get #hasWork(): boolean {
    this.#restartAfterSeek()
    const hasUnread = this.#offset === undefined || this.#offset < this.#parts.log.endOffset
    return hasUnread && this.#wanted.size > 0 && !this.isFull && !this.#isClosed
  }

  #scan(): void {
    if (this.#scanning !== undefined || !this.#hasWork) return
    // After a disk error, the next change of the log or the next sweep starts another scan.
    this.#scanning = this.#readAll()
      .catch(this.#parts.clock.tasks.reporting('search a queue', diskErrors))
      .then((isComplete) => {
        this.#scanning = undefined
        if (isComplete) this.#scan()
        if (this.isFull) for (const { onFound } of this.#wanted.values()) onFound()
      })
  }

  /** Resolves with false if the log could not be read up to its end. */
  async #readAll(): Promise<boolean> {
    const { log, clock, open } = this.#parts
    while (this.#hasWork) {
      const { rewinds } = open
      await clock.breathe()
      const offset = this.#offset ?? (await open.firstOffset())
      const end = log.endOffset
      const at = await log.at(offset)
      if (open.rewinds !== rewinds) continue
      // Wait at a damaged batch, because its repair puts it back at the same offset.
      if (at !== undefined && 'damaged' in at) return false
      this.#offset = offset
      if (at === undefined) return log.endOffset > end
      const older = await this.#merge?.older(at, !this.#feeds.has(at.batch.head.feed))
      if (open.rewinds !== rewinds) continue
      if (older === undefined) this.#offset = at.nextOffset
      if (older !== undefined) this.#file(older.batch, older.offset)
      else if (!this.#merge?.wasEarly(at)) this.#file(at.batch, at.offset)
    }
    return true
  }

  #file(batch: Batch, offset: number): void {
    const open = this.#parts.open.of(batch)
    const records = open.length === 0 ? undefined : recordsOf(batch)
    if (records === undefined) return
    const { feed, fields: head } = batch.head
    const starts = this.#rangeStarts(batch, records)
    const opened = { head: batch.head, records, offset }
    for (const { slot, i, key: orderedKey } of open) {
      const attributes = correctedAttributes(this.#parts, records, i, batch.head) ?? {}
      const key = this.#keyOf(new OpenedRecord(opened, i), attributes.group)
      if (key === undefined) continue
      const group = orderedKey ?? attributes.group
      this.#add(key, {
        slot,
        feed,
        seq: head.seq,
        index: head.firstIndex + i,
        from: starts[i] as number,
        // Priorities must not reorder the records of a group.
        priority: (group === undefined ? attributes.priority : undefined) ?? limits.queuePriority,
        expires: attributes.expires,
        expiresNow: attributes.expiresNow,
        bytes: records.value(i).length,
        group,
        retryAt: attributes.notBefore ?? 0,
        refusals: 0,
        blocksUntil: undefined,
        firstSince: undefined,
        taken: undefined,
      })
    }
  }

  /**
   * Returns, for each record of the batch, the index at which its acknowledgement may start. The range never covers
   * another record of the same slot, or a record that this scan has not seen.
   */
  #rangeStarts({ head: { feed, fields: head } }: Batch, records: RecordBatch): number[] {
    const { slots, byKey, attributesOf } = this.#parts
    const scan = this.#feeds.get(feed) ?? { next: -1, ends: new Float64Array(slots.count) }
    this.#feeds.set(feed, scan)
    if (scan.next !== head.firstIndex) scan.ends.fill(head.firstIndex)
    scan.next = head.firstIndex + head.count
    return Array.from({ length: records.count }, (_, i) => {
      const index = head.firstIndex + i
      const slot = slots.of(feed, index, byKey ? records.key(i) : undefined, attributesOf?.(records, i).dedupId)
      const from = scan.ends[slot] as number
      scan.ends[slot] = index + 1
      return from
    })
  }

  #add(key: string, candidate: Candidate): void {
    const list = this.#lists.get(key) ?? []
    this.#lists.set(key, list)
    list.splice(1 + list.findLastIndex(({ priority }) => priority >= candidate.priority), 0, candidate)
    this.#size++
    const wanted = this.#wanted.get(key)
    if (wanted === undefined) return
    if (--wanted.count === 0) this.#wanted.delete(key)
    wanted.onFound()
  }
}
