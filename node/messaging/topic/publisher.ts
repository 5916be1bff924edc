/**
 * Publishes to one topic. Queues records, then seals (signs), sends and writes one batch at a time. Several batches can
 * await confirmation at once. See docs/internals/topics.md, "Publishing and confirmation".
 */

import { Wakeup } from '../../base/async.ts'
import { GrapevineError } from '../../base/errors.ts'
import { limits } from '../../base/limits.ts'
import type { Meter } from '../../base/ports.ts'
import { expecting } from '../../base/tasks.ts'
import type { FeedId, Headers, PeerId, Receipt } from '../../base/types.ts'
import { BodyBuilder, type RecordInput, recordSize, sizeBehind } from '../../base/wire/body.ts'
import type { Batch } from '../../base/wire/head.ts'
import type { FeedWriter } from '../../storage/feed/writer.ts'
import type { TopicLog } from '../../storage/store/topic-log.ts'
import type { Confirmations, ConfirmOptions } from './confirm.ts'
import type { Gathering } from './gathering.ts'
import type { BatchLinger } from './linger.ts'

/**
 * Receives the outcome of published records. Consecutive records in a batch are reported in one call, so bulk
 * publishing needs no promise per record.
 */
export interface Sink extends ConfirmOptions {
  readonly isFilling?: boolean
  /** The sink's own number for the next record that it queues. It is reported back as `from`. */
  readonly next?: number
  /**
   * Reports `count` confirmed records. `first` is the receipt of the first record, and `from` is its number. `bytes` is
   * the sum of the sizes that `enqueue` returned for the records.
   */
  onDone(first: Receipt, count: number, bytes: number, from: number): void
  onFailed(count: number, bytes: number, error: unknown, from: number): void
}

/** The one way to store a record, whoever sends it. A queue has a writer of its own. See `Publisher`. */
export interface RecordWriter {
  readonly hasRoom: boolean
  room(): Promise<void>
  enqueue(record: Omit<RecordInput, 'time'>, sink: Sink): number
  enqueueValue(prefix: Uint8Array, value: Uint8Array, sink: Sink, headers: Headers): void
  enqueueTogether(records: readonly RecordInput[], sink: Sink): boolean
}

export interface PublisherOptions {
  linger: BatchLinger | undefined
  gathering?: Gathering | undefined
  /** If true, a friend stores each batch first, so that a crash leaves no batch that appears only after a restart. */
  writesLast?: boolean
  openLog(): TopicLog | Promise<TopicLog>
  isDeleted?(): boolean
  newWriter(log: TopicLog): FeedWriter
  /** Returns a time in ms. If the current feed started at or before this time, the next batch starts a new feed. */
  feedsEndedAt?(): number
  stamp(): { time: number; tick: number }
  /**
   * Sends a batch to friends before our own write, and returns those friends. If `isPatient`, they may delay their
   * confirmation.
   */
  send(batch: Batch, isPatient: boolean): ReadonlySet<PeerId>
  /** Announces a stored batch to all carriers that are not in `sent`. */
  announce(batch: Batch, sent: ReadonlySet<PeerId>): void
  confirmations: Confirmations
  meter: Meter | undefined
  /** Called when `auto` has confirmed records with this number of copies. */
  onCopies?: ((count: number, copies: number) => void) | undefined
  onConfirmed?(count: number): void
  onFailed(error: unknown): void
  seekCarriers(wait: ConfirmOptions): void
}

const deletedError = new Error('the topic was deleted before the record was written')

/**
 * Consecutive records in a batch that share a sink. This is a class rather than an object literal, because V8 allocates
 * a literal directly in the old generation once some instances have survived a collection.
 */
class Run {
  readonly sink: Sink
  readonly from: number
  count = 1
  bytes: number

  constructor(sink: Sink, bytes: number) {
    this.sink = sink
    this.from = sink.next ?? 0
    this.bytes = bytes
  }
}

class OpenBatch {
  readonly runs: Run[] = []
  readonly body = new BodyBuilder()
  bytes = 0

  get isFull(): boolean {
    return this.body.count >= limits.batchRecordsMax || this.bytes >= limits.batchBytesMax
  }

  hasRoom(bytes: number, count: number): boolean {
    return this.body.count + count <= limits.batchRecordsMax && this.bytes + bytes <= limits.batchBytesMax
  }

  add(record: RecordInput, bytes: number, sink: Sink): void {
    this.body.add(record, bytes)
    this.#count(bytes, sink)
  }

  addValue(prefix: Uint8Array, value: Uint8Array, bytes: number, sink: Sink): void {
    this.body.addValue(prefix, value, bytes)
    this.#count(bytes, sink)
  }

  #count(bytes: number, sink: Sink): void {
    this.bytes += bytes
    const last = this.runs.at(-1)
    if (last?.sink === sink) {
      last.count++
      last.bytes += bytes
    } else this.runs.push(new Run(sink, bytes))
  }
}

export class Publisher implements RecordWriter {
  readonly #options: PublisherOptions
  #queue: OpenBatch[] = []
  #queuedBytes = 0
  #running = false
  #writer: FeedWriter | undefined
  #log: TopicLog | undefined
  readonly #room = new Wakeup()
  readonly #idle = new Wakeup()
  #inFlight = 0
  #sealed = 0

  constructor(options: PublisherOptions) {
    this.#options = options
  }

  get tip(): { feed: FeedId; seq: number } | undefined {
    return this.#writer && { feed: this.#writer.feed, seq: this.#sealed }
  }

  get hasRoom(): boolean {
    return this.#queuedBytes < limits.publishQueueBytesMax
  }

  /** Copies the record into the queue, and returns its size in a batch. Throws `QueueFull` or `RecordTooLarge`. */
  enqueue(record: Omit<RecordInput, 'time'>, sink: Sink): number {
    const bytes = recordSize(record)
    this.#batchFor(bytes).add(record, bytes, sink)
    this.#onQueued(bytes)
    return bytes
  }

  /** Like `enqueue`, for records that share a `recordPrefix`. The value must be smaller than a batch. */
  enqueueValue(prefix: Uint8Array, value: Uint8Array, sink: Sink): void {
    const bytes = sizeBehind(prefix, value)
    this.#batchFor(bytes).addValue(prefix, value, bytes, sink)
    this.#onQueued(bytes)
  }

  /** Queues the records in one batch, so that either all or none are stored. Returns false if they need more room. */
  enqueueTogether(records: readonly RecordInput[], sink: Sink): boolean {
    const sizes = records.map((record) => recordSize(record))
    const bytes = sizes.reduce((sum, each) => sum + each, 0)
    if (
      !this.hasRoom ||
      records.length > limits.batchRecordsMax ||
      (records.length > 1 && bytes > limits.batchBytesMax)
    )
      return false
    const batch = this.#batchFor(bytes, records.length)
    for (const [i, record] of records.entries()) batch.add(record, sizes[i] as number, sink)
    this.#onQueued(bytes)
    return true
  }

  /** Returns a queued batch with space for `bytes`, starting a new batch if needed. Throws `QueueFull`. */
  #batchFor(bytes: number, count = 1): OpenBatch {
    if (!this.hasRoom) {
      const message = `${limits.publishQueueBytesMax} bytes are waiting to be written: await earlier publishes, or use publishMany, which waits by itself`
      throw new GrapevineError('QueueFull', message, { limitBytes: limits.publishQueueBytesMax })
    }
    let batch = this.#queue.at(-1)
    if (!batch?.hasRoom(bytes, count)) {
      batch = new OpenBatch()
      this.#queue.push(batch)
    }
    return batch
  }

  #onQueued(bytes: number): void {
    this.#queuedBytes += bytes
    this.#options.linger?.onQueued(this.#queuedBytes)
    if (!this.#running) {
      this.#running = true
      // Defer the start, so that records published in the same synchronous run go into one batch.
      queueMicrotask(() => void this.#run().catch(this.#options.onFailed))
    }
  }

  async room(): Promise<void> {
    while (!this.hasRoom) await this.#room.next()
  }

  get isIdle(): boolean {
    return !this.#running && this.#inFlight === 0
  }

  async idle(): Promise<void> {
    while (!this.isIdle) await this.#idle.next()
  }

  async stop(): Promise<void> {
    const closed = new GrapevineError('PeerClosed', 'the peer was closed before the record was written', {})
    this.#queuedBytes = 0
    this.#room.wake()
    for (const { runs } of this.#queue.splice(0))
      for (const run of runs) run.sink.onFailed(run.count, run.bytes, closed, run.from)
    this.#options.linger?.end()
    await this.idle()
  }

  async #run(): Promise<void> {
    for (let next = this.#queue[0]; next !== undefined; next = this.#queue[0]) {
      if (this.#inFlight >= limits.unconfirmedBatchesMax) {
        await this.#idle.next()
        continue
      }
      const isFull = next.isFull || this.#queue.length > 1
      const isFilling = next.runs.at(-1)?.sink.isFilling === true
      const linger =
        this.#options.linger?.wait({ bytes: this.#queuedBytes, isFull, isFilling }) ??
        this.#options.gathering?.wait(next.runs.length, isFull)
      if (linger !== undefined) {
        await linger
        continue
      }
      this.#queue.shift()
      this.#queuedBytes -= next.bytes
      await this.#publishOne(next)
    }
    this.#running = false
    this.#idle.wake()
  }

  async #publishOne({ body, runs }: OpenBatch): Promise<void> {
    try {
      if (runs.every(({ sink }) => sink.needsTopic) && this.#options.isDeleted?.()) throw deletedError
      const log = await this.#options.openLog()
      // Start a new feed if the log was removed after a handover to its keepers, and then reopened. If the old feed
      // continued, this peer would assume that retention had removed its beginning, and would never fetch it back.
      const isEnded = this.#writer !== undefined && this.#writer.started <= (this.#options.feedsEndedAt?.() ?? 0)
      if (log !== this.#log || isEnded) this.#writer = undefined
      this.#log = log
      if (this.#writer === undefined) this.#options.linger?.onFeed()
      this.#writer ??= this.#options.newWriter(log)
      const writer = this.#writer
      const batch = body.use((raw) => writer.seal(raw, body.count, this.#options.stamp()))
      this.#sealed = batch.head.fields.seq
      const isAwaited = runs.some(({ sink }) => sink.confirm !== 0)
      const isPatient = this.#options.linger?.onSealed(this.#sealed, batch.body.length, isAwaited) ?? false
      const sent = this.#options.send(batch, isPatient)
      const after = this.#options.writesLast && isAwaited && sent.size > 0 ? this.#storedByOne(sent, batch) : undefined
      const isSynced = runs.some(({ sink }) => sink.onWritten === undefined)
      await log.append([batch], { isSynced, after })
      for (const { sink } of runs) sink.onWritten?.()
      this.#options.announce(batch, sent)
      this.#confirm(runs, batch)
    } catch (error) {
      this.#writer = undefined
      if (error !== deletedError) this.#options.onFailed(error)
      for (const { sink, count, bytes, from } of runs) sink.onFailed(count, bytes, error, from)
    }
    this.#room.wake()
  }

  #storedByOne(friends: ReadonlySet<PeerId>, { head: { feed, fields } }: Batch): Promise<unknown> {
    const wait = { confirm: 1, among: [...friends], timeoutMs: limits.commitFriendMs }
    return this.#options.confirmations.wait(feed, fields.seq, wait).catch(expecting('ConfirmTimeout', 'PeerClosed'))
  }

  #confirm(runs: readonly Run[], { head }: Batch): void {
    const { feed } = head
    const { seq, firstIndex } = head.fields
    for (let from = 0, next = firstIndex; from < runs.length; ) {
      const { sink } = runs[from] as Run
      const index = next
      let to = from
      for (; to < runs.length && sameConfirm((runs[to] as Run).sink, sink); to++) next += (runs[to] as Run).count
      const alike = runs.slice(from, to)
      this.#options.seekCarriers(sink)
      this.#inFlight++
      const confirmed = this.#options.meter?.confirming()
      void this.#options.confirmations
        .wait(feed, seq, sink, head.fields.time)
        .then(
          (copies) => {
            confirmed?.()
            this.#options.linger?.onConfirmed()
            let at = 0
            for (const each of alike) {
              each.sink.onDone({ feed, seq, index: index + at, copies }, each.count, each.bytes, each.from)
              at += each.count
            }
            this.#options.onConfirmed?.(at)
            if (sink.confirm === 'auto') this.#options.onCopies?.(at, copies)
          },
          (error) => {
            for (const each of alike) each.sink.onFailed(each.count, each.bytes, error, each.from)
          },
        )
        .finally(() => {
          this.#inFlight--
          this.#idle.wake()
        })
      from = to
    }
  }
}

function sameConfirm(a: Sink, b: Sink): boolean {
  if (a === b) return true
  return (
    a.confirm === b.confirm &&
    a.timeoutMs === b.timeoutMs &&
    a.among === b.among &&
    a.mayStayInZone === b.mayStayInZone &&
    a.isReplicated === b.isReplicated
  )
}
