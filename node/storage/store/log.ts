/**
 * The log of one topic on this peer, which stores batches in the order of their arrival. `LogRepair` repairs damage,
 * and `segment-removal.ts` removes old segments.
 */

import assert from 'node:assert/strict'
import { Serial } from '../../base/async.ts'
import { GrapevineError } from '../../base/errors.ts'
import { limits } from '../../base/limits.ts'
import { diskErrors, expecting } from '../../base/tasks.ts'
import type { FeedId, PeerId, TopicName } from '../../base/types.ts'
import type { Batch, SignedHead } from '../../base/wire/head.ts'
import { isLogTopic, isOwn } from '../../base/wire/topic.ts'
import type { ForkProof } from '../feed/chain.ts'
import { GroupCommit, type GroupWriter } from './commit.ts'
import { type FeedStart, FeedState } from './feed-state.ts'
import { fileHeaderBytes, frameBytes, frameHeaderBytes, frameOf } from './frame.ts'
import { LogIndex } from './log-index.ts'
import type { LogParts } from './log-parts.ts'
import { LogRepair, type LogRepairEffects } from './log-repair.ts'
import { LogTail, storageError } from './log-tail.ts'
import { PendingBatches } from './pending-batches.ts'
import { BatchReader } from './reader.ts'
import { recover } from './recover.ts'
import { scrub } from './scrub.ts'
import type { Segment } from './segment.ts'
import { cutFirstSegment, removeUnfinishedCut } from './segment-cut.ts'
import { writeIndex } from './segment-index.ts'
import { correctFutureTimes, countRemovable, dropSegments, isLastSegmentExpired } from './segment-removal.ts'
import { thinSegment } from './segment-thinning.ts'
import type {
  AppendOptions,
  Damage,
  DamageFound,
  Hole,
  ListenOptions,
  RetentionRule,
  SegmentRange,
  StoredBatch,
  TopicLog,
} from './topic-log.ts'

interface Listener extends ListenOptions {
  act: (appended?: readonly Batch[]) => void
}

/** Shared by all logs without listeners to save memory, because a peer may have thousands of idle logs. */
const noListeners: readonly never[] = []
/**
 * The most idle time that one call of `retain` counts. The calls are a few seconds apart, so a longer interval means
 * that the clock was changed or the machine slept.
 */
const retainStepMsMax = 60_000

export class SegmentLog implements TopicLog, GroupWriter, LogRepairEffects {
  readonly topic: TopicName
  cachedBytesMin = 0
  readonly #parts: LogParts
  readonly #isOrdered: boolean
  readonly #logIndex: LogIndex
  readonly #feedState: FeedState
  readonly #tail: LogTail
  readonly #commit: GroupCommit
  readonly #syncs = new Serial()
  readonly #repairs: LogRepair
  readonly #reader: BatchReader
  #listeners: readonly Listener[] = noListeners
  readonly #newestPending = new PendingBatches()
  #pending: StoredBatch[] | undefined
  #hasFailed = false
  /** The time since the last write. `retain` accumulates it in steps, so that a clock change cannot distort it. */
  #idleMs = 0
  #retainedAt = 0
  #hiddenUpTo = 0
  /** No batch at or after this offset is hidden by `hideUpTo`. */
  #hiddenEnd = 0
  /** Resolves when all appends that contain hidden batches have queued their remaining batches for writing. */
  #skipped: Promise<void> | undefined
  changes = 0
  #closed = false

  private constructor(parts: LogParts) {
    const { topic, clock } = parts
    this.topic = topic
    this.#parts = parts
    this.#isOrdered = isLogTopic(topic)
    this.#logIndex = new LogIndex(clock, !isOwn(topic))
    this.#feedState = new FeedState(parts.state, topic)
    this.#tail = new LogTail(parts, this.#logIndex)
    this.#commit = new GroupCommit(this, clock, this.#isOrdered)
    this.#repairs = new LogRepair(parts, this.#logIndex, this)
    this.#reader = new BatchReader(parts, this.#logIndex, this.#repairs)
  }

  /** Opens and recovers the log, and returns any damage found. Rejects with `StorageFull` or `StorageFailed`. */
  static async open(parts: LogParts): Promise<{ log: SegmentLog; found: DamageFound[] }> {
    const log = new SegmentLog(parts)
    try {
      await removeUnfinishedCut(parts)
      const starts = await log.#feedState.starts()
      const found = await recover({ ...parts, logIndex: log.#logIndex, starts })
      for (const { feed } of await log.#feedState.forks()) log.#logIndex.fork(feed)
      for (const segment of log.#logIndex.segments.slice(0, -1)) log.#writeIndex(segment)
      // Count the idle time from the last record, not from this start. Otherwise a peer whose runs are all shorter than
      // the retention time would never remove its last records.
      log.#retainedAt = parts.clock.now()
      log.#idleMs = log.#retainedAt - (log.#logIndex.segments.at(-1)?.newest ?? 0)
      return { log, found }
    } catch (error) {
      // Close the topic's files, so that the user can move a misplaced directory.
      await parts.files.close(`${parts.folder}/`)
      throw storageError(error, parts.folder)
    }
  }

  get feeds(): TopicLog['feeds'] {
    return this.#logIndex.feeds
  }

  get startOffset(): number {
    return this.#logIndex.startOffset
  }

  get endOffset(): number {
    return this.#logIndex.endOffset
  }

  get batches(): number {
    return this.#logIndex.rows.length
  }

  get records(): number {
    const { rows, records } = this.#logIndex
    let hidden = 0
    for (let row = rows.first; row < rows.end && rows.firstOffset(row) < this.#hiddenEnd; row++)
      if (rows.time(row) <= this.#hiddenUpTo) hidden += rows.get(row).count
    return records - hidden
  }

  get bytes(): number {
    return this.#logIndex.bytes
  }

  get segments(): readonly Readonly<Segment>[] {
    return this.#logIndex.segments
  }

  get newestTime(): number {
    const { rows } = this.#logIndex
    let newest = 0
    for (let row = rows.first; row < rows.end; row++) newest = Math.max(newest, rows.time(row))
    for (const { batch } of this.#pending ?? []) newest = Math.max(newest, batch.head.fields.time)
    return newest
  }

  async append(batches: readonly Batch[], { isPatient = false, isSynced, after }: AppendOptions = {}): Promise<void> {
    this.#refuseClosed()
    this.#checkOrder(batches)
    if (batches.length === 0) return
    for (const batch of batches) this.#newestPending.add(batch)
    if (after !== undefined) await after.then(() => this.#refuseClosed())
    const hasHidden = batches.some((batch) => this.#isHidden(batch))
    const shown = hasHidden ? await this.#skipHidden(batches) : batches
    if (shown.length > 0)
      await this.appendUnordered(shown, {
        isPatient: isPatient && this.#listeners.every((listener) => listener.isPatient),
        isSynced,
      })
  }

  #checkOrder(batches: readonly Batch[]): void {
    const newest = batches.length > 1 ? new Map<FeedId, number>() : undefined
    for (const { head } of batches) {
      const { topic, seq } = head.fields
      assert(topic === this.topic, 'a batch is stored in the log of its topic')
      const last =
        newest?.get(head.feed) ?? this.newestPending(head.feed)?.head.fields.seq ?? this.feeds.get(head.feed)?.last
      if (last !== undefined && seq <= last) assert.fail(`batch ${seq} of feed ${head.feed} does not follow ${last}`)
      newest?.set(head.feed, seq)
    }
  }

  /** Resolves with the batches that are not hidden. */
  async #skipHidden(batches: readonly Batch[]): Promise<readonly Batch[]> {
    const hidden = batches.filter((batch) => this.#isHidden(batch))
    const skipping = this.#skip(hidden)
    this.#skipped = Promise.allSettled([this.#skipped, skipping]).then(() => undefined)
    await skipping.catch((error) => {
      for (const batch of batches) this.#newestPending.end(batch.head)
      throw storageError(error, 'state')
    })
    return batches.filter((batch) => !hidden.includes(batch))
  }

  #isHidden({ head }: Batch): boolean {
    return head.fields.time <= this.#hiddenUpTo
  }

  /** Records how far the feeds of these hidden batches reach, without storing them, so they are not fetched again. */
  async #skip(batches: readonly Batch[]): Promise<void> {
    const tips = new Map(batches.map(({ head }) => [head.feed, head]))
    await this.#feedState.setStarts([...tips].map(([feed, head]) => [feed, startAfter(head)]))
    for (const head of tips.values()) {
      this.#logIndex.skip(head)
      this.#newestPending.end(head)
    }
    this.changed()
  }

  sync(): Promise<void> {
    // A closed log's files may have been removed, and opening one to sync it would create it again.
    return this.#syncs.share(async () => (this.#closed ? undefined : this.#tail.sync()))
  }

  idle(): Promise<void> {
    return this.#commit.idle()
  }

  flush(): void {
    this.#commit.flush()
  }

  async read(feed: FeedId, seq: number): Promise<Batch | undefined> {
    const row = this.#logIndex.feeds.get(feed)?.row(seq)
    return row === undefined ? undefined : this.#reader.batch(row)
  }

  recent(feed: FeedId, seq: number): Batch | undefined {
    const row = this.#logIndex.feeds.get(feed)?.row(seq)
    return row === undefined ? undefined : this.#reader.recent(row)
  }

  async head(feed: FeedId, seq: number): Promise<SignedHead | undefined> {
    const row = this.#logIndex.feeds.get(feed)?.row(seq)
    return row === undefined ? this.#repairs.buffered(feed, seq)?.head : this.#reader.head(row, feed, seq)
  }

  firstFrom(feed: FeedId, seq: number): number {
    return this.#logIndex.feeds.get(feed)?.firstFrom(seq) ?? seq
  }

  addRepairWait(ms: number): void {
    for (const feed of this.#logIndex.feeds.values()) feed.addRepairWait(ms)
  }

  get isWriting(): boolean {
    return this.#commit.isBusy || !this.#newestPending.isEmpty
  }

  newestPending(feed: FeedId): Batch | undefined {
    return this.#newestPending.get(feed)
  }

  release(batch: Batch): void {
    const row = this.#logIndex.feeds.get(batch.head.feed)?.row(batch.head.fields.seq)
    if (row !== undefined) this.#reader.release(row, batch)
  }

  offsetOf(feed: FeedId, seq: number): number | undefined {
    const row = this.#logIndex.feeds.get(feed)?.row(seq)
    return row === undefined ? undefined : this.#logIndex.rows.firstOffset(row)
  }

  async at(offset: number): Promise<StoredBatch | Damage | undefined> {
    for (;;) {
      const { rows, regions } = this.#logIndex
      const row = this.#firstShown(rows.find(offset))
      const region = regions.find(({ nextOffset }) => nextOffset > offset)
      if (region !== undefined && (row === rows.end || region.offset < rows.firstOffset(row))) {
        return { damaged: true, nextOffset: region.nextOffset }
      }
      if (row === rows.end) return undefined
      const found = rows.firstOffset(row)
      const batch = await this.#reader.batch(row)
      if (batch !== undefined) return storedAt(batch, found)
    }
  }

  hideUpTo(time: number): void {
    if (time <= this.#hiddenUpTo) return
    this.#hiddenUpTo = time
    this.#hiddenEnd = this.endOffset
    this.#reader.forgetRecent()
    this.changed()
  }

  get hasHidden(): boolean {
    const { rows } = this.#logIndex
    return rows.length > 0 && rows.time(rows.first) <= this.#hiddenUpTo
  }

  get isEmpty(): boolean {
    const { rows } = this.#logIndex
    return this.#firstShown(rows.first) === rows.end
  }

  #firstShown(row: number): number {
    const { rows } = this.#logIndex
    let shown = row
    while (shown < rows.end && rows.time(shown) <= this.#hiddenUpTo) shown++
    return shown
  }

  recordsOf(author: PeerId, from = this.startOffset, to = this.endOffset): number {
    if (from >= to) return 0
    const { rows, feeds } = this.#logIndex
    const own = new Set([...feeds.values()].filter((feed) => feed.author === author).map(({ number }) => number))
    let records = 0
    const isInRange = (row: number) => row < rows.end && rows.firstOffset(row) < to
    for (let row = this.#firstShown(rows.find(from)); isInRange(row); row = this.#firstShown(row + 1)) {
      const { feed, count } = rows.get(row)
      if (own.has(feed)) records += count
    }
    return records
  }

  offsetAt(time: number): number {
    const { rows, regions, endOffset } = this.#logIndex
    let row = rows.first
    while (row < rows.end && rows.time(row) + limits.batchSpanMsMax < time) row++
    const offset = row < rows.end ? rows.firstOffset(row) : endOffset
    // A damaged region directly before that offset may also hold records from that time.
    return regions.find(({ nextOffset }) => nextOffset === offset)?.offset ?? offset
  }

  bytesFrom(offset: number): number {
    const { rows, segments } = this.#logIndex
    const row = rows.find(offset)
    if (row >= rows.end) return 0
    const { segment: first, position } = rows.get(row)
    return segments.reduce((sum, { id, bytes }) => (id >= first ? sum + bytes : sum), -position)
  }

  get isWhole(): boolean {
    return this.#repairs.isWhole
  }

  holes(): Hole[] {
    return this.#repairs.holes()
  }

  repair(batches: readonly Batch[]): Promise<boolean> {
    this.#refuseClosed()
    return this.#repairs.repair(batches)
  }

  giveUp(now: number): Promise<number> {
    return this.#repairs.giveUp(now)
  }

  async markForked(proof: ForkProof): Promise<void> {
    await this.#feedState.addFork(proof).catch((error) => {
      throw storageError(error, 'state')
    })
    this.#logIndex.fork(proof.feed)
    this.changed()
  }

  fork(feed: FeedId): Promise<ForkProof | undefined> {
    return this.#feedState.fork(feed)
  }

  removable(rule: RetentionRule, now: number): number {
    return this.#logIndex.segments[countRemovable(this.#logIndex, rule, now)]?.firstOffset ?? this.startOffset
  }

  retain(rule: RetentionRule, now: number): Promise<number> {
    return this.#repairs.inTurn(async () => {
      // The topic may have been removed, and a new log may now own the directory.
      if (this.#closed) return 0
      this.#tail.fit(rule)
      const { maxAgeMs = Number.POSITIVE_INFINITY } = rule
      this.#idleMs += Math.min(Math.max(0, now - this.#retainedAt), retainStepMsMax)
      this.#retainedAt = now
      correctFutureTimes(this.#logIndex, now)
      // Idleness counts from the last arrival, not from the author's timestamps, because a friend may just have sent
      // old records again.
      const isIdle = this.#idleMs > maxAgeMs
      // An empty write starts a new segment. If the disk is too full for that, older segments are still removed below.
      if (isIdle && isLastSegmentExpired(this.#logIndex, maxAgeMs, now))
        await this.#commit.add([]).catch(expecting(...diskErrors))
      const before = this.batches
      const count = countRemovable(this.#logIndex, await this.#withHidden(rule), now)
      if (count > 0) {
        rule.onRemove?.(this.#logIndex.segments[count]?.firstOffset ?? this.endOffset)
        const dropping = dropSegments(this.#parts, this.#logIndex, this.#feedState, count)
        this.changed()
        await dropping
      }
      if (this.hasHidden) await this.#cutHidden()
      return before - this.batches
    })
  }

  get segmentCount(): number {
    return this.#logIndex.segments.length
  }

  segmentRanges(): SegmentRange[] {
    const { segments, endOffset } = this.#logIndex
    return segments.map(({ firstOffset: offset, bytes }, i) => {
      return { offset, nextOffset: segments[i + 1]?.firstOffset ?? endOffset, bytes }
    })
  }

  async endSegment(): Promise<void> {
    this.#refuseClosed()
    await this.#commit.add([])
  }

  thin(offset: number, isRemovable: (batchOffset: number) => boolean): Promise<void> {
    return this.#repairs.inTurn(async () => {
      const logIndex = this.#logIndex
      const segment = logIndex.segments.slice(0, -1).find(({ firstOffset }) => firstOffset === offset)
      if (this.#closed || segment === undefined) return
      const { batches } = this
      try {
        await thinSegment({ ...this.#parts, logIndex, feedState: this.#feedState }, segment, isRemovable)
      } catch (error) {
        throw storageError(error, segment.path)
      } finally {
        if (this.batches !== batches) this.changed()
      }
      // If the segment was removed, the previous segment gained an end frame and needs a new index.
      for (const each of logIndex.segments.filter(({ firstOffset }) => firstOffset <= offset).slice(-1))
        this.#writeIndex(each)
    })
  }

  /** Removes hidden batches from the start of the first segment, if that segment also contains visible batches. */
  async #cutHidden(): Promise<void> {
    const { rows } = this.#logIndex
    // The segment that is being written cannot be replaced, so start a new segment first.
    if (this.#logIndex.segments.length === 1) await this.#commit.add([]).catch(expecting(...diskErrors))
    const shown = this.#firstShown(rows.first)
    if (shown === rows.end || rows.segment(shown) !== rows.segment(rows.first)) return
    if (this.#logIndex.segments.length === 1) return
    await cutFirstSegment(this.#parts, this.#logIndex, this.#feedState, rows.firstOffset(shown))
    this.changed()
  }

  /** Extends the rule so that it also removes the hidden batches before the first visible batch. */
  async #withHidden(rule: RetentionRule): Promise<RetentionRule> {
    if (!this.hasHidden) return rule
    const { rows } = this.#logIndex
    // If all batches are hidden, start a new segment, because the last segment is never removed.
    if (this.#firstShown(rows.first) === rows.end) await this.#commit.add([]).catch(expecting(...diskErrors))
    const shown = this.#firstShown(rows.first)
    const end = shown < rows.end ? rows.firstOffset(shown) : this.endOffset
    // Stop at the first damaged region: it may have held visible batches, and may still be repaired.
    const damaged = this.#logIndex.regions[0]?.offset ?? end
    const hiddenEnd = Math.min(end, damaged)
    const { beforeOffset = 0, keepFrom = this.endOffset } = rule
    return { ...rule, beforeOffset: Math.max(beforeOffset, hiddenEnd), keepFrom: Math.max(keepFrom, hiddenEnd) }
  }

  scrub(): Promise<void> {
    const markDamaged = (offset: number) => this.#repairs.markDamaged(offset)
    return scrub({ ...this.#parts, logIndex: this.#logIndex, markDamaged, isClosed: () => this.#closed })
  }

  pendingAt(offset: number): StoredBatch | undefined {
    // After a failed write, the offsets of pending batches are unreliable until a write succeeds.
    if (this.#hasFailed || offset < this.endOffset) return undefined
    return this.#pending?.find(({ batch, nextOffset }) => offset < nextOffset && !this.#isHidden(batch))
  }

  onChange(act: Listener['act'], options?: ListenOptions): () => void {
    const listener = { act, ...options }
    // `concat` allocates the exact size, whereas a spread reserves space for 16 more elements.
    this.#listeners = this.#listeners.concat(listener)
    return () => {
      this.#listeners = this.#listeners.filter((other) => other !== listener)
    }
  }

  async close(): Promise<void> {
    this.#closed = true
    // Wait for all pending writes. A later write would recreate the directory of a removed topic.
    await this.#skipped
    await this.#repairs.idle()
    await this.#commit.idle()
    await this.#repairs.idle()
    await this.#syncs.idle
    await this.#tail.close().catch(this.#parts.clock.tasks.reporting('close a log', diskErrors))
    this.#reader.forgetRecent()
    this.#reader.close()
    await this.#parts.files.close(`${this.#parts.folder}/`)
  }

  appendUnordered(batches: readonly Batch[], options?: AppendOptions): Promise<void> {
    for (const batch of batches) {
      const stored = storedAt(batch, this.#pending?.at(-1)?.nextOffset ?? this.endOffset)
      if (this.#pending === undefined) this.#pending = [stored]
      else this.#pending.push(stored)
    }
    const written = this.#commit.add(batches, options)
    for (const { act, onRollback } of this.#listeners) if (onRollback !== undefined) act()
    return written
  }

  onFailed(): void {
    this.#hasFailed = true
    const lost = this.#pending?.splice(0) ?? []
    for (const { batch } of lost) this.#newestPending.end(batch.head)
    for (const { onRollback } of this.#listeners) onRollback?.(lost)
  }

  async write(batches: readonly Batch[], isSynced: boolean): Promise<void> {
    const starts = this.#newStarts(batches)
    if (starts !== undefined)
      await this.#feedState.setStarts(starts).catch((error) => {
        throw storageError(error, 'state')
      })
    const checksum = this.#parts.disk.isMemory !== true
    const pieces: Uint8Array[] = []
    let [offset, bytes] = [this.endOffset, 0]
    for (const batch of batches) {
      // A disk in memory keeps the pieces, and would keep Node's whole buffer pool with them.
      const into = checksum ? Buffer.allocUnsafe(frameHeaderBytes) : Buffer.alloc(frameHeaderBytes)
      pieces.push(...frameOf(batch, offset, { into, checksum }))
      offset += batch.head.fields.count
      bytes += frameBytes(batch)
    }
    const write = () => this.#tail.write(pieces, bytes, isSynced)
    const journaling = this.#isOrdered ? this.#tail.writeToJournal(pieces, bytes) : undefined
    let { segment, position } =
      journaling !== undefined && (await journaling)
        ? this.#tail.onJournaled(bytes)
        : await this.#parts.space.write(this.topic, batches, bytes, write)
    const finished = this.#logIndex.segments.at(-2)
    if (position === fileHeaderBytes && finished !== undefined) this.#writeIndex(finished)
    for (const batch of batches) {
      const { head } = batch
      const length = frameBytes(batch)
      if (batch.body.length >= this.cachedBytesMin) this.#reader.keep(this.endOffset, batch)
      this.#logIndex.add({ segment, position, length, offset: this.endOffset, head }, starts?.get(head.feed)?.floor)
      this.#newestPending.end(head)
      // The batch was being written when the topic was deleted, or a repair restored it.
      if (this.#isHidden(batch)) this.#hiddenEnd = this.endOffset
      position += length
    }
    this.#tail.markSynced()
    if (this.#pending?.length === batches.length) this.#pending = undefined
    else this.#pending?.splice(0, batches.length)
    this.#hasFailed = false
    this.#idleMs = 0
    this.changed(batches)
  }

  #writeIndex(segment: Segment): void {
    if (segment.hasIndex) return
    const writing = this.#repairs.inTurn(async () => {
      if (segment.hasIndex || !this.#logIndex.segments.includes(segment)) return
      segment.hasIndex = await writeIndex(this.#parts, this.#logIndex, segment)
    })
    this.#parts.clock.tasks.run('write an index', writing)
  }

  /**
   * Returns the new start of each feed that these batches begin after batch 1, or continue after a gap. Storing the
   * start prevents the skipped batches from counting as missing.
   */
  #newStarts(batches: readonly Batch[]): Map<FeedId, FeedStart> | undefined {
    let starts: Map<FeedId, FeedStart> | undefined
    const newest = batches.length > 1 ? new Map<FeedId, number>() : undefined
    for (const { head: signed } of batches) {
      const { fields: head, feed, author } = signed
      const last = newest?.get(feed) ?? this.feeds.get(feed)?.last ?? 0
      newest?.set(feed, Math.max(last, head.seq))
      if (head.seq <= last + 1) continue
      starts ??= new Map()
      const hash = Buffer.from(head.prev).toString('hex')
      starts.set(feed, { floor: head.seq, hash, nextIndex: head.firstIndex, author, started: head.started })
    }
    return starts
  }

  changed(appended?: readonly Batch[]): void {
    this.changes++
    for (const { act } of this.#listeners) {
      try {
        act(appended)
      } catch (error) {
        // Rethrow outside this call, so that a listener's error is reported but does not fail the write.
        queueMicrotask(() => {
          throw error
        })
      }
    }
  }

  #refuseClosed(): void {
    if (this.#closed) throw new GrapevineError('PeerClosed', 'This log is closed.', {})
  }
}

function startAfter({ fields: head, hash, author }: SignedHead): FeedStart {
  const nextIndex = head.firstIndex + head.count
  return { floor: head.seq + 1, hash: Buffer.from(hash).toString('hex'), nextIndex, author, started: head.started }
}

function storedAt(batch: Batch, offset: number): StoredBatch {
  return { offset, nextOffset: offset + batch.head.fields.count, batch }
}
