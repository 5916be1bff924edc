/**
 * Reads the unacknowledged records of this member's slots from the log into the backlog. See
 * docs/internals/queues.md, "Delivery to consumers".
 */
import { limits } from '../../../base/limits.ts'
import { diskErrors } from '../../../base/tasks.ts'
import type { FeedId, PeerId } from '../../../base/types.ts'
import type { Batch } from '../../../base/wire/head.ts'
import type { RecordBatch } from '../../../base/wire/record.ts'
import type { StoredBatch } from '../../../storage/store/topic-log.ts'
import { awaitBatch } from '../../topic/find.ts'
import { recordsOf } from '../../topic/message.ts'
import type { NamedRecord } from '../picking/candidate.ts'
import type { Backlog } from './backlog.ts'
import { type Duplicates, rememberedMs, type Sent, scopedId } from './duplicates.ts'
import type { FeedMerge } from './feed-merge.ts'
import { Lag, type LagOptions, type Tally } from './lag.ts'
import type { WaitingRecord } from './length-limit.ts'
import { LookAhead, type Pass } from './look-ahead.ts'
import { LowWatermark, type LowWatermarkOptions } from './low-watermark.ts'
import { MissedRecords } from './missed-records.ts'
import { OpenRecords } from './open-records.ts'
import { laneOf } from './queued-record.ts'
import { ReadLimit, type StoppedAt } from './read-limit.ts'
import { correctedAttributes, type SendAttributes, type SenderClockOptions } from './send-attributes.ts'

export interface ReaderOptions extends LowWatermarkOptions, SenderClockOptions, LagOptions {
  backlog: Backlog
  duplicates: Duplicates
  /** Set for a queue. Other groups deliver in the order of arrival. */
  merge?: FeedMerge | undefined
  /**
   * Returns the time before which the record must not be delivered. A record has such a time if it is lent to another
   * member, or was nacked with a delay.
   */
  heldUntil(feed: FeedId, index: number): number | undefined
  isOurs(slot: number): boolean
  /** Called after each batch is read. `hasOurs` is true if the batch added records to the backlog. */
  onRead(hasOurs: boolean): void
  onCaughtUp?(): void
  /** Called for each record that belongs to a message group, in any slot. */
  onGrouped?(): void
  /** Called for each record that has an expiry, in any slot. */
  onExpiring?(author: PeerId): void
}

/**
 * The maximum number of records that one call of `firstOfKeys` examines. The limit keeps a `receive()` call cheap when
 * no record is available.
 */
const keySearchMax = 5_000

export interface SlotRecord {
  slot: number
  feed: FeedId
  index: number
}

export interface FeedScan {
  next: number
  /** For each slot, the index just after the slot's last record that we have read from this feed. */
  ends: Float64Array
}

/** A run of batches ends at this share of a full backlog, or at this size. */
const runShare = 1 / 20
const runBytes = 256 * 1024

export class Reader {
  /** The approximate size of the largest record read so far, in any slot. */
  recordBytesMax = 0
  readonly #options: ReaderOptions
  readonly #open: OpenRecords
  readonly #low: LowWatermark
  readonly #lag: Lag
  readonly #limit: ReadLimit
  readonly #missed: MissedRecords
  readonly #off: () => void
  readonly #scans = new Map<FeedId, FeedScan>()
  #ahead: LookAhead | undefined
  /** The sort key of the batch that is being added to the backlog. */
  #stamp = 0
  #restarts = 0
  #hasBegun = false
  #offset: number
  #isReading = false
  #isFull = false
  #isCatchingUp = false
  #again = false
  #closed = false

  constructor(options: ReaderOptions, open: OpenRecords = new OpenRecords(options)) {
    this.#options = options
    this.#open = open
    this.#low = new LowWatermark(options, this.#open, (feed, next) => this.#onFeedDone(feed, next))
    this.#lag = new Lag(options, this.#open)
    this.#limit = new ReadLimit(options, this.#open)
    this.#missed = new MissedRecords(options)
    this.#offset = this.#low.offset
    this.#off = options.log.onChange(() => this.read())
  }

  /** Marks all records as acknowledged, except those in `kept`. Returns the affected feeds. */
  markAllDone(kept: readonly SlotRecord[] = []): FeedId[] {
    const { log, progress, slots } = this.#options
    const keptByFeed = Map.groupBy(kept, ({ feed }) => feed)
    for (const [feed, { nextIndex }] of log.feeds) {
      const left = keptByFeed.get(feed)?.sort((a, b) => a.index - b.index)
      if (left === undefined) progress.purgeBefore(feed, nextIndex)
      const ends = new Array<number>(left === undefined ? 0 : slots.count).fill(0)
      for (const { slot, index } of left ?? []) {
        if (index > (ends[slot] ?? 0)) progress.done(slot, feed, ends[slot] ?? 0, index)
        ends[slot] = index + 1
      }
      for (const [slot, end] of ends.entries()) if (end < nextIndex) progress.done(slot, feed, end, nextIndex)
    }
    return [...log.feeds.keys()]
  }

  get isReading(): boolean {
    return this.#isReading
  }

  /** Whether the records of newly acquired slots are still being read. */
  get isCatchingUp(): boolean {
    return this.#isCatchingUp
  }

  /** Whether all records in the log are acknowledged, as of the last call of `advanceLowWatermark`. */
  get isAllDone(): boolean {
    return this.#low.offset >= this.#options.log.endOffset || this.#options.log.isEmpty
  }

  hasMissed(): boolean {
    return this.#missed.hasMissed()
  }

  stoppedAt(): Promise<StoppedAt | undefined> {
    return this.#ahead?.hasRoom ? Promise.resolve(undefined) : this.#limit.stoppedAt(this.#offset)
  }

  /**
   * Reads the log again from the first unacknowledged batch, to find the records of newly acquired slots. A queue never
   * skips ahead, because it needs the deduplication ids of acknowledged records. A full backlog is halved first.
   */
  restart(): void {
    if (!this.#limit.hasRoom) this.#options.backlog.shrink(limits.groupBacklogMax / 2)
    this.#options.duplicates.onTakeover(this.#options.clock.now())
    if (this.#options.attributesOf === undefined || this.#low.offset < this.#offset) this.#offset = this.#low.offset
    this.#restarts++
    this.#scans.clear()
    this.#options.merge?.restart()
    this.#ahead?.restart()
    this.#isCatchingUp = true
    this.read()
  }

  /** Reads the whole log again. Call this when the group's start position has changed. */
  rewind(): void {
    this.#low.rewind()
    this.#lag.rewind()
    this.#open.rewind()
    this.#hasBegun = false
    this.restart()
  }

  read(): void {
    this.#again = true
    if (this.#isReading || this.#closed) return
    this.#isReading = true
    // Ignore a disk error, because the next change of the log triggers another read.
    this.#readAll().catch(this.#options.clock.tasks.reporting('read for a group', diskErrors))
  }

  /**
   * Adds these records to the backlog, even if the backlog is full. A consumer with a selector may need records that
   * lie far behind the records that nobody wants. Waits briefly for records that have not reached this peer yet.
   */
  async readNamed(named: readonly NamedRecord[]): Promise<void> {
    const { log, backlog, clock, slots } = this.#options
    const until = clock.now() + limits.groupPickWaitMs
    const missing = named.filter(({ feed, index }) => !backlog.has(feed, index))
    const ends = new Float64Array(slots.count)
    for (const some of Map.groupBy(missing, ({ feed, seq }) => `${feed}/${seq}`).values()) {
      const { feed, seq } = some[0] as NamedRecord
      const batch = await awaitBatch(log, clock, { feed, seq, until })
      const [records, offset] = [batch && recordsOf(batch), log.offsetOf(feed, seq)]
      if (batch === undefined || records === undefined || offset === undefined || this.#closed) continue
      const at = { batch, offset, nextOffset: offset + records.count }
      const since = this.#open.wantedSince(batch.head)
      this.#stamp = this.#options.merge?.stampOf(batch.head) ?? 0
      for (const { index, from } of some) {
        const i = index - batch.head.fields.firstIndex
        if (i >= 0 && i < records.count && from <= index) this.#takeOne(at, records, i, ends.fill(from), since, [])
      }
      this.#options.onRead(true)
    }
  }

  onRoom(): void {
    if (this.#isFull && (this.#limit.hasRoom || this.#ahead?.isNeeded(this.#offset))) this.read()
  }

  close(): void {
    this.#closed = true
    this.#low.close()
    this.#ahead?.close()
    this.#off()
  }

  advanceLowWatermark(): Promise<void> {
    return this.#low.advance()
  }

  async *openBatches(from: number): AsyncGenerator<{ at: StoredBatch; open: number[] }> {
    for await (const { at, open } of this.#open.batches(from, this.#low.offset))
      yield { at, open: open.map(({ i }) => i) }
  }

  /**
   * Yields the records that are waiting for a consumer, one batch at a time. Omits delayed and expired records. The
   * caller supplies `isWaiting` to exclude the records that are in flight.
   */
  async *waiting(isWaiting: (record: SlotRecord) => boolean): AsyncGenerator<WaitingRecord[]> {
    await this.#low.advance()
    for await (const { at, open } of this.#open.batches(0, this.#low.offset)) {
      const { feed, fields: head } = at.batch.head
      const records = recordsOf(at.batch)
      yield open.flatMap(({ slot, i, isDelayed }) => {
        const index = head.firstIndex + i
        if (isDelayed || records === undefined || !isWaiting({ slot, feed, index })) return []
        return { feed, index, bytes: records.value(i).length }
      })
    }
  }

  async *openRecords(from: number): AsyncGenerator<SlotRecord> {
    for await (const { at, open } of this.#open.batches(from, this.#low.offset)) {
      const { feed, fields: head } = at.batch.head
      for (const { slot, i, isDelayed } of open) if (!isDelayed) yield { slot, feed, index: head.firstIndex + i }
    }
  }

  /** Yields the earliest unacknowledged record of each key, unless that record is delayed. */
  async *firstOfKeys(): AsyncGenerator<SlotRecord> {
    await this.#low.advance()
    const low = this.#low.offset
    const keys = new Set<string>()
    for await (const { at, open } of this.#open.batches(0, low, low + keySearchMax)) {
      const { feed, fields: head } = at.batch.head
      for (const { slot, i, isDelayed, key } of open) {
        if (key === undefined || keys.has(key)) continue
        keys.add(key)
        if (!isDelayed) yield { slot, feed, index: head.firstIndex + i }
      }
    }
  }

  /**
   * Checks whether a record with these attributes would be a duplicate if it were sent now. If so, returns the earlier
   * record that has the same deduplication id. Only records that this member has read are considered.
   */
  firstSent(key: string | undefined, sent: SendAttributes): Sent | undefined {
    const { byKey, duplicates, progress, wallTime } = this.#options
    const id = byKey && key !== undefined ? scopedId(key, sent) : sent.dedupId
    const first = id === undefined ? undefined : duplicates.firstAt(id, wallTime())
    return first !== undefined && !progress.isPurged(first.feed, first.index) ? first : undefined
  }

  lag(): Promise<number[]> {
    return this.#lag.bySlot(this.#low.offset)
  }

  /** The numbers of delayed and in-flight records that the last call of `lag()` found. */
  get tally(): Tally {
    return this.#lag.tally
  }

  async #readAll(): Promise<void> {
    try {
      while (this.#again && !this.#closed) {
        this.#again = false
        this.#isFull = false
        await this.#begin()
        while (this.#limit.hasRoom) if (!(await this.#readRun())) break
        if (!this.#limit.hasRoom && this.#options.attributesOf !== undefined && !this.#options.byKey) {
          const isBusy = await this.#lookAhead()
          this.#again ||= isBusy || this.#limit.hasRoom || this.#ahead?.isNeeded(this.#offset) === true
        }
        this.#isFull = !this.#limit.hasRoom
      }
    } finally {
      // Do not add an `await` between the loop and this line. During that wait, `read()` would do nothing because
      // `#isReading` is still true. Records that arrived in the meantime would stay unread.
      this.#isReading = false
      const hasCaughtUp = this.#isCatchingUp
      this.#isCatchingUp = false
      if (hasCaughtUp) this.#options.onCaughtUp?.()
    }
  }

  /**
   * Reads several small batches as if they were one, because a dispatcher that shared out each of them would send its
   * consumers single records. Resolves with false if there is nothing more to read.
   */
  async #readRun(): Promise<boolean> {
    const pause = this.#options.clock.breathe()
    if (pause !== undefined) await pause
    const { backlog } = this.#options
    // Consumers that hold the whole backlog will take this run too.
    const isStarved = backlog.ready === 0 && backlog.size >= limits.groupBacklogMax
    let [records, bytes, hasOurs] = [0, 0, false]
    try {
      while (records < runShare * limits.groupBacklogMax && bytes < runBytes) {
        const [from, restarts] = [this.#offset, this.#restarts]
        this.#missed.beforeRead(from, this.#low.offset)
        const at = await this.#options.log.at(from)
        if (at === undefined || 'damaged' in at || this.#closed) return false
        const merge = this.#restarts === restarts ? this.#options.merge : undefined
        const older = merge && (await merge.older(at, !this.#scans.has(at.batch.head.feed)))
        if (this.#closed) return false
        // `restart` may have moved the offset back during the read.
        if (this.#restarts !== restarts) break
        if (older === undefined && !this.#pass(at)) break
        const next = older ?? at
        if (this.#take(next, { scans: this.#scans })) hasOurs = true
        records += next.batch.head.fields.count
        bytes += next.batch.head.fields.rawBytes
        if (this.#offset >= this.#options.log.endOffset || !this.#limit.hasRoomWith(isStarved ? 0 : backlog.ready))
          break
      }
      return true
    } finally {
      if (records > 0 && !this.#closed) this.#options.onRead(hasOurs)
    }
  }

  /** Moves past a batch. Returns false if its records were taken earlier. */
  #pass(at: StoredBatch): boolean {
    this.#offset = at.nextOffset
    this.#missed.onRead(at.nextOffset)
    return !this.#options.merge?.wasEarly(at)
  }

  /** In a FIFO queue, no record may overtake the unread records of its key, so only other queues look ahead. */
  async #lookAhead(): Promise<boolean> {
    const take = (at: StoredBatch, pass: Pass) => void (this.#closed || this.#options.onRead(this.#take(at, pass)))
    this.#ahead ??= new LookAhead(this.#options, take, () => this.read())
    await this.#options.clock.breathe()
    return !this.#closed && this.#ahead.step(this.#offset)
  }

  /**
   * Finds the offset at which reading starts. This avoids reading the acknowledged records at the start of the log,
   * which may amount to gigabytes.
   */
  async #begin(): Promise<void> {
    while (!this.#hasBegun) {
      const { rewinds } = this.#open
      // If `#firstNeeded` fails, for example on an unreadable batch, start at offset 0 so that no record is missed.
      const first = await this.#firstNeeded().catch(() => 0)
      if (this.#open.rewinds !== rewinds) continue
      this.#hasBegun = true
      this.#low.skipTo(first)
      this.#offset = Math.max(this.#offset, first)
    }
  }

  /**
   * Returns the offset at which reading must start. This is normally the offset of the first unacknowledged record. For
   * a queue the offset is earlier, because detecting duplicates requires the deduplication ids of earlier records.
   */
  async #firstNeeded(): Promise<number> {
    const { log, attributesOf, clock } = this.#options
    const first = await this.#open.firstOffset()
    if (attributesOf === undefined) return first
    const now = clock.now()
    const at = await log.at(first)
    // To detect duplicates, we need the deduplication ids from the last `rememberedMs` milliseconds. If the first
    // unacknowledged batch has deduplication ids, measure that period back from the batch's time instead of from now.
    const hasIds = at !== undefined && !('damaged' in at) && this.#open.hasIds(at.batch)
    return Math.min(first, log.offsetAt((hasIds ? Math.min(now, at.batch.head.fields.time) : now) - rememberedMs))
  }

  #take(at: StoredBatch, { scans, wants }: Pass): boolean {
    const { backlog } = this.#options
    const { fields: head } = at.batch.head
    const scan = this.#scanOf(at.batch, scans)
    scan.next = head.firstIndex + head.count
    const since = this.#open.wantedSince(at.batch.head)
    if (since === Number.POSITIVE_INFINITY) {
      scan.ends.fill(scan.next)
      return false
    }
    this.recordBytesMax = Math.max(this.recordBytesMax, head.rawBytes / head.count)
    this.#stamp = this.#options.merge?.stampOf(at.batch.head) ?? 0
    const before = backlog.size + backlog.delayed
    const records = recordsOf(at.batch)
    if (records !== undefined) this.#takeAll(at, records, scan.ends, since, wants)
    return backlog.size + backlog.delayed > before
  }

  /**
   * Adds the records of a batch to the backlog. The loop must remain the last statement of this method. Otherwise V8
   * discards the optimised code of the method.
   */
  #takeAll(at: StoredBatch, records: RecordBatch, ends: Float64Array, since: number, wants: Pass['wants']): void {
    const ours = new Array<boolean | undefined>(this.#options.slots.count).fill(undefined)
    for (let i = 0; i < records.count; i++) this.#takeOne(at, records, i, ends, since, ours, wants)
  }

  #takeOne(
    { batch, offset }: StoredBatch,
    records: RecordBatch,
    i: number,
    ends: Float64Array,
    since: number,
    ours: (boolean | undefined)[],
    wants?: Pass['wants'],
  ): void {
    const { backlog, progress, slots, isOurs, byKey } = this.#options
    const { feed, fields: head } = batch.head
    const index = head.firstIndex + i
    const key = byKey ? records.key(i) : undefined
    const attributes = correctedAttributes(this.#options, records, i, batch.head)
    if (attributes?.group !== undefined) this.#options.onGrouped?.()
    if (attributes?.expires !== undefined) this.#options.onExpiring?.(batch.head.author)
    const inKey = byKey && key !== undefined && attributes?.dedupId !== undefined
    const dedupId = inKey ? scopedId(key, attributes) : attributes?.dedupId
    const slot = slots.of(feed, index, key, dedupId)
    // A skipped record needs no acknowledgement, because the acknowledgement of the slot's next record covers it.
    if (this.#open.isSkipped(batch.head, records, i, key)) return
    const from = ends[slot] as number
    ends[slot] = index + 1
    if (wants?.(attributes ?? {}) === false) return
    const window =
      dedupId === undefined ? 0 : this.#windowOf(dedupId, { feed, index, slot, time: head.time + records.timeDelta(i) })
    ours[slot] ??= isOurs(slot)
    if (!ours[slot] || progress.isDone(slot, feed, index)) return
    const lane = byKey && key !== undefined ? laneOf(key) : dedupId === undefined ? undefined : `d${window}/${dedupId}`
    const time = head.time + records.timeDelta(i)
    if (time < since) return
    const wasDelivered = progress.attempts(slot, feed, index) > 0
    const stamp = this.#stamp
    const entry = { slot, feed, index, from, stamp, offset: offset + i, lane, seq: head.seq, time, wasDelivered }
    const heldBack = this.#heldBack(feed, index, attributes)
    const large = head.rawBytes < limits.groupLargeRecordBytes * head.count ? undefined : largeOf(records, i)
    if (attributes !== undefined || heldBack !== undefined || large !== undefined)
      Object.assign(entry, attributes, heldBack, large, inKey && { dedupId })
    backlog.add(entry)
  }

  /**
   * Registers a record's deduplication id, and returns a number that identifies the record's deduplication window.
   * Records with the same id in the same window are delivered one after another.
   *
   * This is a separate method so that its two closures are allocated only for records that have a deduplication id.
   */
  #windowOf(dedupId: string, sent: Sent): number {
    const { duplicates, progress } = this.#options
    const isDone = (feed: FeedId, index: number, slot: number) => progress.isDone(slot, feed, index)
    return duplicates.add(dedupId, sent, isDone, (feed, index) => progress.isPurged(feed, index))
  }

  #heldBack(feed: FeedId, index: number, attributes: SendAttributes | undefined): SendAttributes | undefined {
    const until = this.#options.heldUntil(feed, index)
    return until === undefined ? undefined : { notBefore: Math.max(until, attributes?.notBefore ?? 0) }
  }

  /**
   * Returns our read position in the batch's feed.
   *
   * For each slot, the position's field `ends` holds the index at which the slot's next acknowledgement starts. An
   * acknowledgement covers the slot's records from that index up to the acknowledged record. If records are missing
   * before this batch, the method moves `ends` past them. They may still arrive, so no acknowledgement may cover them.
   */
  #scanOf(batch: Batch, scans: Pass['scans']): FeedScan {
    const { feed, fields: head } = batch.head
    const known = scans.get(feed)
    if (known !== undefined) {
      if (known.next !== head.firstIndex) known.ends.fill(head.firstIndex)
      return known
    }
    const scan = { next: 0, ends: new Float64Array(this.#options.slots.count).fill(this.#low.doneFrom(batch)) }
    scans.set(feed, scan)
    return scan
  }

  /**
   * Called when all records of a feed are acknowledged. Most such feeds get no more records, so the method saves memory
   * by deleting our read position in the feed. If more records do arrive, `#scanOf` restores the position from the
   * group's progress.
   */
  #onFeedDone(feed: FeedId, next: number): void {
    if (this.#scans.get(feed)?.next === next) this.#scans.delete(feed)
  }
}

function largeOf(records: RecordBatch, i: number): { largeBytes: number } {
  return { largeBytes: records.value(i).length }
}
