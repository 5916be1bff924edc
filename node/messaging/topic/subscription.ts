/**
 * A subscription to one topic. It consists of a read position in the local log, and a cursor that lists the records to
 * skip. See docs/internals/topics.md, "Subscriptions".
 */
import { GrapevineError } from '../../base/errors.ts'
import { limits } from '../../base/limits.ts'
import type { Selector } from '../../base/message/selector/selector.ts'
import { awaitedElsewhere, operatingErrors, type Tasks } from '../../base/tasks.ts'
import type { FeedId, Message, PeerId, Subscription } from '../../base/types.ts'
import type { Batch, SignedHead } from '../../base/wire/head.ts'
import { setBounded } from '../../base/wire/maps.ts'
import type { RecordBatch } from '../../base/wire/record.ts'
import { isOwn } from '../../base/wire/topic.ts'
import type { ListenOptions, StoredBatch, TopicLog } from '../../storage/store/topic-log.ts'
import { BatchSubscription } from './batch-subscription.ts'
import type { Codec } from './codec.ts'
import { asOriginal, type Original, originalOf } from './compaction-copy.ts'
import { Cursor } from './cursor.ts'
import { DeliveredMessage, type Delivery, OpenedRecord, openBatch } from './message.ts'
import { isForOthers } from './recipient.ts'
import { UnackedWindow } from './unacked-window.ts'

/** The log, cursor and offset that a subscription reads from. They are available once its start has been found. */
export interface ReadSource {
  log: TopicLog
  cursor: Cursor
  offset: number
  /** Whether the subscription reads batches that are still being written. */
  isEarly: boolean
  /** If set, `batches()` yields one empty batch when it reaches this offset. */
  end?: number
  /** Acknowledges a record durably. Undefined for an unnamed subscription. */
  ack: ((feed: FeedId, index: number) => Promise<void>) | undefined
  latestBy(author: PeerId, since: number): number
  /** Needed for compacted topics, in which compaction republishes old records as copies. */
  copies?: {
    areMade(): boolean
    /** Returns the topic's deletion time in ms. A copy is skipped if its original is no later than this time. */
    deletedAt(): number
  }
  /** Reports records that were removed before the subscription read them. */
  onMissed?: () => void
  /** Whether records may be missing from the middle of a feed, as acknowledged ones are in a queue. */
  mayHaveGaps?: () => boolean
  selector?: Selector | undefined
  /** Registers a callback for when the cursor has merged acknowledgements from other peers. */
  onMerged?: (act: () => void) => void
}

export class TopicSubscription<T> extends BatchSubscription<T> implements Subscription<T> {
  readonly #opening: Promise<ReadSource>
  readonly #codec: Codec
  readonly #onClose: () => Promise<void>
  #offset = 0
  #hasDelivered = false
  /** The timestamp of the latest batch that was read. */
  #readTime = 0
  /** For each feed of which records were delivered, the index after the latest batch that was read. */
  #feedEnds: Map<FeedId, { end: number; time: number }> | undefined
  /** The end of the log at the first read. Gaps before it are no news, and would fail every new subscription. */
  #firstEnd: number | undefined
  #hasMarkedEnd = false
  /**
   * The batch that is partly delivered. It bypasses the shared cache, which delays the reuse of its memory and makes a
   * fan-out a quarter slower.
   */
  #partial: { batch: Batch; records: RecordBatch } | undefined
  /**
   * Records that must not be delivered again: those that were read early and whose write then failed. If the topic may
   * contain compaction copies, it holds all delivered records.
   */
  #delivered: Cursor | undefined
  #hasChanged = false
  #hasCopies = false
  /** The value of `cursor.starts` when reading last began. If the starts change, the log is read again. */
  #starts: Cursor['starts'] | undefined
  #off: (() => void) | undefined
  /** Resolves on close. It is released once the start is found, to save memory in thousands of idle subscriptions. */
  #ended: PromiseWithResolvers<undefined> | undefined = Promise.withResolvers()
  #source: ReadSource | undefined
  #unacked: UnackedWindow | undefined
  #onChange: (() => void) | undefined

  /** `open` finds the start position. Its argument `ended` resolves if the subscription is closed in the meantime. */
  constructor(
    open: (ended: Promise<void>) => Promise<ReadSource>,
    codec: Codec,
    signal: AbortSignal | undefined,
    onClose: () => Promise<void>,
    tasks: Tasks,
  ) {
    super(tasks)
    this.#codec = codec
    this.#onClose = onClose
    this.#opening = open(this.#ended?.promise as Promise<undefined>).then((source) => {
      this.#offset = source.offset
      this.#starts = source.cursor.starts
      if (source.ack !== undefined) this.#unacked = new UnackedWindow(source.cursor)
      source.onMerged?.(() => {
        this.#unacked?.onMerged()
        this.notify()
      })
      const early: ListenOptions = { isPatient: true, onRollback: (batches) => this.#goBack(batches) }
      this.#off = source.log.onChange(() => this.notify(), source.isEarly ? early : {})
      if (this.isStopped) this.#off()
      this.#source = source
      this.#ended = undefined
      return source
    })
    this.#opening.catch(this.abort)
    this.closeOn(signal)
  }

  /** The offset of the next record to read. */
  get offset(): number {
    return this.#offset
  }

  get ready(): Promise<void> {
    return this.#opening.then(() => undefined)
  }

  /** Calls `onChange` when `poll` may have more records, and when a record is acknowledged while the peer drains. */
  watch(onChange: () => void): void {
    this.#onChange = onChange
    this.ready.then(onChange, onChange)
  }

  /** Reads the next records. Returns an empty array if all were skipped, or undefined if none are available yet. */
  async poll(): Promise<Message<T>[] | undefined> {
    if (this.#source === undefined || this.isStopped || this.#unacked?.hasRoom() === false) return undefined
    return this.#read(this.#source)
  }

  /** Whether the current batch is only partly delivered. It stays in memory until `poll` has returned the rest. */
  get isInBatch(): boolean {
    return this.#partial !== undefined
  }

  isUnacked({ feed, index }: Message<T>): boolean {
    return this.#source?.cursor.isDone(feed, index) !== true
  }

  get ackedWhenFull(): number | undefined {
    return this.#unacked?.hasRoom() === false ? this.#unacked.acked : undefined
  }

  override async finish(late: Promise<void>): Promise<void> {
    if (this.#source === undefined) this.#opening.then(() => this.finish(late), awaitedElsewhere)
    else if (this.#unacked !== undefined) await super.finish(late)
  }

  /** Closes the subscription, and makes its iterators throw this error. */
  fail(error: unknown): void {
    this.failure ??= error
    this.abort()
  }

  protected async release(): Promise<void> {
    this.#ended?.resolve(undefined)
    this.#off?.()
    await this.#opening.catch(awaitedElsewhere)
    await this.#onClose()
  }

  protected async nextBatch(): Promise<Message<T>[] | undefined> {
    const source = this.#source ?? (await Promise.race([this.#opening, this.#ended?.promise]))
    while (source !== undefined && !this.isStopped) {
      this.#hasChanged = false
      if (!this.#hasMarkedEnd && source.end !== undefined && this.#offset >= source.end) {
        this.#hasMarkedEnd = true
        return []
      }
      const messages = await this.poll()
      if (messages?.length) return messages
      if (messages === undefined && !this.#hasChanged) await this.changes.next()
    }
    if (this.failure !== undefined) throw this.failure
    return undefined
  }

  async #read(source: ReadSource): Promise<Message<T>[] | undefined> {
    const { log, cursor, isEarly } = source
    if (!this.#hasCopies && source.copies?.areMade()) await this.#expectCopies(source)
    if (cursor.starts !== this.#starts) this.#startAgain(source)
    if (this.#offset < log.startOffset) {
      this.#offset = log.startOffset
      // Report only after a first delivery. Before that, the removed records may all have been acknowledged already.
      if (this.#hasDelivered) this.#onOvertaken(source)
    }
    const at = (await log.at(this.#offset)) ?? (isEarly ? log.pendingAt(this.#offset) : undefined)
    if (at === undefined || 'damaged' in at) return undefined
    const { head } = at.batch
    const { seq, firstIndex, count } = head.fields
    // `from` is above 0 if the subscription starts in the middle of the batch, or has delivered part of it.
    const from = Math.max(0, this.#offset - at.offset)
    this.#offset = at.nextOffset
    this.#checkGap(source, head)
    if (this.#unacked?.isFirstOf(head.feed) && cursor.endsBefore(head.feed, firstIndex)) this.#onMissed(source)
    if (cursor.coversBatch(head.feed, seq, firstIndex, count)) return []
    const records = this.#partial?.batch === at.batch ? this.#partial.records : openBatch(at.batch)
    this.#partial = undefined
    if (records === undefined) return []
    const to = Math.min(count, from + limits.deliveredMax)
    this.#offset = at.offset + to
    if (to < count) this.#partial = { batch: at.batch, records }
    const delivery: Delivery = {
      head,
      records,
      offset: at.offset,
      codec: this.#codec,
      ack: (feed, index) => this.#ack(source, feed, index),
    }
    const messages: Message<T>[] = []
    let first = to
    const isWanted = this.#wanted(source, head, records)
    for (let i = from; i < to; i++) {
      if (!isWanted(i)) continue
      const original = originalOf(records, i)
      const isUnwanted = isForOthers(records, i) || source.selector?.matches(new OpenedRecord(delivery, i)) === false
      if (isUnwanted || (original !== undefined && !this.#wantsCopyOf(source, original))) {
        source.ack?.(head.feed, firstIndex + i).catch(this.tasks.reporting('skip a record', operatingErrors))
        continue
      }
      messages.push(original ? this.#copied(source, delivery, i, original) : new DeliveredMessage<T>(delivery, i))
      first = Math.min(first, i)
    }
    this.#hasDelivered ||= first < to
    if (first < to) {
      this.#feedEnds ??= new Map()
      // A repaired batch comes after later batches of its feed.
      const end = Math.max(firstIndex + count, this.#feedEnds.get(head.feed)?.end ?? 0)
      setBounded(this.#feedEnds, head.feed, { end, time: head.fields.time }, limits.feedsPerTopicMax)
    }
    if (first < to) this.#unacked?.onDelivered(head.feed, [firstIndex + first, firstIndex + to], messages.length)
    if (this.#hasCopies && this.#unacked === undefined)
      this.#delivered?.done(head.feed, firstIndex + from, firstIndex + to)
    return messages
  }

  /** Reports missed records. On a compacted topic nothing was missed, because newer records replace removed records. */
  #onMissed({ onMissed }: ReadSource): void {
    if (!this.#hasCopies) onMissed?.()
  }

  /** Throws `RecordsMissed`, unless compaction or a deletion has removed the records. */
  #onOvertaken(source: ReadSource, readTime = this.#readTime): void {
    const { log, copies } = source
    this.#onMissed(source)
    if (this.#hasCopies || isOwn(log.topic) || readTime <= (copies?.deletedAt() ?? 0)) return
    const message = `records of ${log.topic} were removed before this subscription had read them: subscribe again to go on, and read faster or raise the retention`
    const error = new GrapevineError('RecordsMissed', message, { topic: log.topic })
    this.fail(error)
    throw error
  }

  /** A replica skips the batches that its friends have removed before it could fetch them. */
  #checkGap(source: ReadSource, { feed, fields }: SignedHead): void {
    const { end, time } = this.#feedEnds?.get(feed) ?? {}
    this.#firstEnd ??= source.log.endOffset
    if (end !== undefined) {
      this.#feedEnds?.set(feed, { end: Math.max(end, fields.firstIndex + fields.count), time: fields.time })
      const isNewGap = end < fields.firstIndex && this.#offset > this.#firstEnd
      // A deletion may have made this gap, even if we have read later records of other feeds.
      if (isNewGap && source.log.isWhole && source.mayHaveGaps?.() === false) this.#onOvertaken(source, time)
    }
    this.#readTime = fields.time
  }

  /**
   * Starts tracking delivered records, so that their copies can be skipped. A named subscription already tracks them.
   */
  async #expectCopies({ log, offset, isEarly }: ReadSource): Promise<void> {
    this.#hasCopies = true
    this.#delivered ??= this.#unacked?.delivered ?? new Cursor()
    // A reader that starts at an offset is assumed to have read all earlier records in a previous run.
    if (this.#unacked !== undefined || (isEarly && this.#offset === offset)) return
    for (const [feed, { base, last }] of log.feeds) {
      let read = last
      while (read >= base && (log.offsetOf(feed, read) ?? 0) >= this.#offset) read--
      // Mark only the last contiguous run of batches, because the batches in a gap of the feed were never delivered.
      let from = read
      while (from > base && log.firstFrom(feed, from - 1) < from) from--
      const [first, end] = [await log.head(feed, from), await log.head(feed, read)]
      if (first !== undefined && end !== undefined)
        this.#delivered.done(feed, first.fields.firstIndex, end.fields.firstIndex + end.fields.count)
    }
  }

  /**
   * Whether to deliver a copy. It is skipped if the original or another copy was delivered, or if the original was
   * deleted or precedes the subscription's start.
   */
  #wantsCopyOf({ cursor, copies, latestBy }: ReadSource, { feed, index, seq, time, publisher }: Original): boolean {
    if (cursor.isDone(feed, index) || this.#delivered?.isDone(feed, index) || time <= (copies?.deletedAt() ?? 0))
      return false
    return time >= cursor.wantedSince(feed, seq, (since) => latestBy(publisher, since))
  }

  #copied(source: ReadSource, delivery: Delivery, at: number, original: Original): Message<T> {
    this.#delivered?.done(original.feed, original.index, original.index + 1)
    const { feed, fields: head } = delivery.head
    const ack = (...acked: [FeedId, number]) => {
      source.ack?.(feed, head.firstIndex + at).catch(this.tasks.reporting('skip a record', operatingErrors))
      return this.#ack(source, ...acked)
    }
    return new DeliveredMessage<T>(asOriginal({ ...delivery, ack }, at, original), at)
  }

  /**
   * Rereads the log, because the subscription was also started on another peer. That start may include records that we
   * skipped, and the other peer may no longer be there to deliver them.
   */
  #startAgain({ log, cursor }: ReadSource): void {
    this.#starts = cursor.starts
    this.#delivered = this.#unacked?.delivered
    this.#offset = log.startOffset
    this.#partial = undefined
  }

  /**
   * Rewinds after the write of these batches failed. Their offsets will be reused, and the batches will arrive again,
   * so the records that were already delivered are remembered.
   */
  #goBack(batches: readonly StoredBatch[]): void {
    for (const { offset, batch } of batches) {
      const { feed, fields: head } = batch.head
      const count = Math.min(head.count, this.#offset - offset)
      if (count <= 0) continue
      this.#delivered ??= new Cursor()
      this.#delivered.done(feed, head.firstIndex, head.firstIndex + count)
    }
    this.#offset = Math.min(this.#offset, batches[0]?.offset ?? this.#offset)
    this.#partial = undefined
  }

  /** Returns a filter for the records of a batch. In the usual case all are wanted, and no per-record check is made. */
  #wanted(
    { cursor, latestBy }: ReadSource,
    { feed, author, fields: head }: SignedHead,
    records: RecordBatch,
  ): (i: number) => boolean {
    const wantedSince = cursor.wantedSince(feed, head.seq, (since) => latestBy(author, since))
    // No record is older than its head, so if the head is recent enough, every record is.
    const since = head.time >= wantedSince ? 0 : wantedSince
    const delivered = this.#delivered
    const isNew = delivered === undefined || delivered.isOpen(feed, head.firstIndex, head.count)
    if (since === 0 && isNew && cursor.isOpen(feed, head.firstIndex, head.count)) return () => true
    return (i) =>
      !cursor.isDone(feed, head.firstIndex + i) &&
      !delivered?.isDone(feed, head.firstIndex + i) &&
      (since === 0 || head.time + records.timeDelta(i) >= since)
  }

  #ack({ cursor, ack }: ReadSource, feed: FeedId, index: number): Promise<void> {
    if (ack === undefined) return Promise.resolve()
    if (cursor.isDone(feed, index)) return ack(feed, index)
    const saved = ack(feed, index)
    // If the cursor has too many gaps, the acknowledgement is deferred, and the record counts as unacknowledged
    // meanwhile.
    if (cursor.isDone(feed, index)) this.#onAcked()
    else saved.then(() => this.#onAcked(), awaitedElsewhere)
    return saved
  }

  #onAcked(): void {
    if (this.#unacked?.onAcked() || this.isStopped) this.notify()
  }

  override notify(): void {
    this.#hasChanged = true
    super.notify()
    this.#onChange?.()
  }
}
