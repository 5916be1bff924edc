/** Validates and encodes records, and passes them to a topic's publisher or to a queue's writer. */

import { Wakeup } from '../../base/async.ts'
import { GrapevineError } from '../../base/errors.ts'
import { limits } from '../../base/limits.ts'
import type {
  Headers,
  Outgoing,
  PublishManyOptions,
  PublishManyResult,
  PublishOptions,
  Receipt,
  TopicName,
  TopicSettings,
} from '../../base/types.ts'
import { checkNames, checkTexts, checkValues, confirmOptionsOf } from '../../base/validate.ts'
import { type RecordInput, recordPrefix } from '../../base/wire/body.ts'
import { shown } from '../../base/wire/given.ts'
import { getOrAdd } from '../../base/wire/maps.ts'
import type { Codec } from './codec.ts'
import { isRemoval } from './compaction-scan.ts'
import type { Confirm, ConfirmOptions } from './confirm.ts'
import type { RecordWriter, Sink } from './publisher.ts'
import type { SchemaGate } from './schema-gate.ts'

/** Receives the results of records that were published together. Consecutive records in a batch share one call. */
export interface Outcomes {
  /** Reports `count` confirmed records, starting at position `first`. `receipt` belongs to the first of them. */
  onDone(first: number, count: number, receipt: Receipt): void
  onFailed(first: number, count: number, error: unknown): void
}

/** The length limit of a queue that refuses messages, if the sender must check it. */
export interface LengthLimit {
  hasRoom(bytes: number, count: number): Promise<boolean>
  /** Rejects with `QueueTooLong`. */
  requireRoom(record: RecordInput): Promise<void>
}

export interface SenderParts {
  name: TopicName
  codec: Codec
  writer(): RecordWriter
  /** Undefined for Grapevine's own records, which no schema may refuse. */
  gate?: SchemaGate | undefined
  limit?(): LengthLimit | undefined
  confirmTimeoutMs: number
  /** See `Clock.breathe`. */
  breathe(): Promise<void> | undefined
  assertOpen(): void
  settings(): TopicSettings
}

/** How many bytes `publishMany` queues before it waits: several batches, but well below the queue's limit. */
const bulkBytes = 4 * limits.batchBytesMax
const turnRecords = 1_000

const none: PublishOptions = {}

export class Sender<T> {
  readonly name: TopicName
  readonly #parts: SenderParts

  constructor(parts: SenderParts) {
    this.name = parts.name
    this.#parts = parts
  }

  publish(value: T, options: PublishOptions = none): Promise<Receipt> {
    return new Promise((resolve, reject) => {
      if (options !== none) checkNames('publish', options)
      const { key, headers } = options
      const sink = new Single(confirmOptionsOf(options, this.#parts.confirmTimeoutMs), resolve, reject)
      const record = this.#recordOf(value, key, headers)
      if (this.#isGuarded) this.#enqueueIfFits(record, sink).catch(reject)
      else this.#enqueue(record, sink)
    })
  }

  /** Publishes the records as one batch, which is atomic. Returns undefined if they do not fit into one batch. */
  publishTogether(records: readonly Outgoing<T>[]): Promise<Receipt> | undefined {
    this.#parts.assertOpen()
    const { promise, resolve, reject } = Promise.withResolvers<Receipt>()
    const sink = new Single(confirmOptionsOf(none, this.#parts.confirmTimeoutMs), resolve, reject)
    const encoded = records.map((record) => this.#outgoing(record))
    return this.#parts.writer().enqueueTogether(encoded, sink) ? promise : undefined
  }

  /** Like calling `publish` for each record, but reports to `outcomes` instead of creating a promise per record. */
  publishEach(records: readonly Outgoing<T>[], options: PublishOptions, outcomes: Outcomes): void {
    let sink = new Each(confirmOptionsOf(options, this.#parts.confirmTimeoutMs), outcomes, 0)
    for (const [at, record] of records.entries()) {
      try {
        if (this.#isGuarded) {
          const own = new Each(sink, outcomes, at)
          this.#enqueueIfFits(this.#outgoing(record), own).catch((error) => outcomes.onFailed(at, 1, error))
          sink = new Each(sink, outcomes, at + 1)
          continue
        }
        this.#enqueue(this.#outgoing(record), sink)
        sink.next++
      } catch (error) {
        outcomes.onFailed(at, 1, error)
        // Start a new sink after the failed record, because a sink's records must be consecutive.
        sink = new Each(sink, outcomes, at + 1)
      }
    }
  }

  /**
   * Like `publishEach`, for byte values that share the same headers. Skips the per-record objects and checks. Each
   * value must be smaller than a batch.
   */
  publishAlike(values: readonly Uint8Array[], headers: Headers, options: PublishOptions, outcomes: Outcomes): void {
    checkTexts({ key: undefined, headers })
    const prefix = getOrAdd(prefixes, headers, recordPrefix)
    const writer = this.#parts.writer()
    let sink = new Each(confirmOptionsOf(options, this.#parts.confirmTimeoutMs), outcomes, 0)
    for (let at = 0; at < values.length; at++) {
      try {
        this.#parts.assertOpen()
        writer.enqueueValue(prefix, values[at] as Uint8Array, sink, headers)
        sink.next++
      } catch (error) {
        outcomes.onFailed(at, 1, error)
        sink = new Each(sink, outcomes, at + 1)
      }
    }
  }

  async publishMany(
    values: Iterable<Outgoing<T>> | AsyncIterable<Outgoing<T>>,
    options: PublishManyOptions = {},
  ): Promise<PublishManyResult> {
    checkNames('publishMany', options)
    checkValues(values)
    const bulk = new Bulk(confirmOptionsOf(options, this.#parts.confirmTimeoutMs), options.onProgress)
    // Nothing may refuse Grapevine's own records, such as the writes of a commit.
    bulk.isForced = this.#parts.gate === undefined
    bulk.limit = bulk.isForced ? undefined : this.#parts.limit?.()
    try {
      if (Symbol.asyncIterator in values) {
        await this.#addAsTheyCome(bulk, values)
      } else {
        // Use a synchronous loop, because `for await` would create a promise for each value.
        let queued = 0
        for (const each of values) {
          let record = this.#outgoing(each)
          if (this.#isGuarded || bulk.limit !== undefined) record = await this.#admitted(record, bulk)
          if (!this.#offer(bulk, record)) await this.#addLater(bulk, copyOf(record))
          if (bulk.error !== undefined) break
          if (++queued % turnRecords > 0) continue
          const pause = this.#parts.breathe()
          if (queued > turnRecords && pause === undefined) continue
          await pause
          bulk.isFilling = true
        }
      }
    } catch (error) {
      bulk.error ??= error
    }
    bulk.isFilling = false
    while (bulk.queued > 0) await bulk.changes.next()
    if (bulk.error !== undefined) throw bulk.error
    return bulk.result()
  }

  /**
   * Publishes the values of an async source. Ends at the first failure, even while the source is waiting for a value.
   */
  async #addAsTheyCome(bulk: Bulk, values: AsyncIterable<Outgoing<T>>): Promise<void> {
    const iterator = values[Symbol.asyncIterator]()
    const adding = (async () => {
      for await (const each of { [Symbol.asyncIterator]: () => iterator }) {
        let record = this.#outgoing(each)
        if (this.#isGuarded || bulk.limit !== undefined) record = await this.#admitted(record, bulk)
        if (!this.#offer(bulk, record)) await this.#addLater(bulk, copyOf(record))
        if (bulk.error !== undefined) break
      }
    })()
    await Promise.race([adding, bulk.failed])
    if (bulk.error === undefined) return
    // As in `for await`, the error that ends the loop takes precedence over an error of the source's cleanup.
    iterator.return?.().catch(() => undefined)
  }

  get #isGuarded(): boolean {
    return this.#parts.gate?.guards(this.name) === true
  }

  /** A tombstone of a compacted topic needs no schema. */
  #check({ value, key, headers }: RecordInput): Promise<void> | undefined {
    const { gate, codec, settings } = this.#parts
    if (key !== undefined && isRemoval(value, codec.name) && settings().compact) return undefined
    return gate?.check([this.name], value, headers)
  }

  async #admitted(record: RecordInput, bulk: Bulk): Promise<RecordInput> {
    const copy = copyOf(record)
    if (this.#isGuarded) await this.#check(copy)
    const { limit } = bulk
    if (limit === undefined || (await limit.hasRoom(bulk.queuedBytes + copy.value.length, bulk.queued + 1))) return copy
    // The queue's length may already include some of the queued records.
    bulk.isFilling = false
    while (bulk.queued > 0) await bulk.changes.next()
    await limit.requireRoom(copy)
    return copy
  }

  async #enqueueIfFits(record: RecordInput, sink: Sink): Promise<void> {
    const copy = copyOf(record)
    await this.#parts.gate?.pass(
      this.name,
      copy.value.length,
      () => this.#check(copy),
      async () => this.#enqueue(copy, sink),
    )
  }

  /** Waits for space in a loop, because other publishers compete for it. */
  async #addLater(bulk: Bulk, record: RecordInput): Promise<void> {
    do {
      bulk.isFilling = false
      await (bulk.queuedBytes >= bulkBytes ? bulk.changes.next() : this.#parts.writer().room())
    } while (!this.#offer(bulk, record))
  }

  /** Adds the record, unless the bulk has failed. Returns false if the caller must wait for room and offer it again. */
  #offer(bulk: Bulk, record: RecordInput): boolean {
    if (bulk.error !== undefined) return true
    const writer = this.#parts.writer()
    if (bulk.queuedBytes >= bulkBytes || !writer.hasRoom) return false
    this.#parts.assertOpen()
    bulk.queuedBytes += writer.enqueue(record, bulk)
    bulk.queued++
    return true
  }

  #enqueue(record: RecordInput, sink: Sink): number {
    this.#parts.assertOpen()
    return this.#parts.writer().enqueue(record, sink)
  }

  #outgoing(each: Outgoing<T>): RecordInput {
    if (typeof each === 'object' && each !== null && 'value' in each)
      return this.#recordOf(each.value, each.key, each.headers)
    const sentence = `one of the values is ${shown(each)}: publishMany takes objects such as { value, key, headers }`
    throw new GrapevineError('InvalidOption', sentence, { option: 'values' })
  }

  #recordOf(value: T, key: string | undefined, headers: Headers | undefined): RecordInput {
    checkTexts({ key, headers })
    return { value: this.#parts.codec.encode(value), key, headers }
  }
}

/** Caches the `recordPrefix` of a headers object. The object must not be modified afterwards. */
const prefixes = new WeakMap<Headers, Uint8Array>()

/** Copies a record that cannot be queued yet, because its source may reuse the memory. */
export function copyOf({ value, key, headers }: RecordInput): RecordInput {
  return { value: Buffer.from(value), key, headers: headers && { ...headers } }
}

class Single implements Sink {
  readonly confirm: Confirm
  readonly timeoutMs: number
  readonly onDone: (receipt: Receipt) => void
  readonly #reject: (error: unknown) => void

  constructor(confirmOptions: ConfirmOptions, resolve: (receipt: Receipt) => void, reject: (error: unknown) => void) {
    this.confirm = confirmOptions.confirm
    this.timeoutMs = confirmOptions.timeoutMs
    this.onDone = resolve
    this.#reject = reject
  }

  onFailed(_count: number, _bytes: number, error: unknown): void {
    this.#reject(error)
  }
}

class Each implements Sink {
  readonly confirm: Confirm
  readonly timeoutMs: number
  readonly #outcomes: Outcomes
  next: number

  constructor({ confirm, timeoutMs }: ConfirmOptions, outcomes: Outcomes, next: number) {
    this.confirm = confirm
    this.timeoutMs = timeoutMs
    this.#outcomes = outcomes
    this.next = next
  }

  onDone(receipt: Receipt, count: number, _bytes: number, from: number): void {
    this.#outcomes.onDone(from, count, receipt)
  }

  onFailed(count: number, _bytes: number, error: unknown, from: number): void {
    this.#outcomes.onFailed(from, count, error)
  }
}

/** The sink of `publishMany`. It keeps counters instead of a promise per record. */
class Bulk implements Sink {
  isForced = false
  limit: LengthLimit | undefined
  readonly confirm: Confirm
  readonly timeoutMs: number
  readonly #onProgress: ((progress: PublishManyResult) => void) | undefined
  #published = 0
  #confirmed = 0
  #copies = Number.POSITIVE_INFINITY
  readonly changes = new Wakeup()
  readonly #failed = Promise.withResolvers<void>()
  readonly failed = this.#failed.promise
  queued = 0
  queuedBytes = 0
  isFilling = false
  error: unknown

  constructor(confirmOptions: ConfirmOptions, onProgress: PublishManyOptions['onProgress']) {
    this.confirm = confirmOptions.confirm
    this.timeoutMs = confirmOptions.timeoutMs
    this.#onProgress = onProgress
  }

  result(): PublishManyResult {
    return { published: this.#published, confirmed: this.#confirmed, copies: this.#confirmed === 0 ? 0 : this.#copies }
  }

  onDone({ copies }: Receipt, count: number, bytes: number): void {
    this.#published += count
    this.#confirmed += count
    this.#copies = Math.min(this.#copies, copies)
    this.#settle(count, bytes)
  }

  onFailed(count: number, bytes: number, error: unknown): void {
    if (error instanceof GrapevineError && error.code === 'ConfirmTimeout') this.#published += count
    this.error ??= error
    this.#settle(count, bytes)
  }

  #settle(count: number, bytes: number): void {
    this.queued -= count
    this.queuedBytes -= bytes
    try {
      this.#onProgress?.(this.result())
    } catch (error) {
      // An error in `onProgress` rejects this `publishMany`, and does not affect other publishers in the same batch.
      this.error ??= error
    }
    if (this.error !== undefined) this.#failed.resolve()
    this.changes.wake()
  }
}
