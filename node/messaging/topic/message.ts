/** The record objects that subscribers receive. Fields are decoded on access, so unused fields cost nothing. */
import { inspect } from 'node:util'
import { limits } from '../../base/limits.ts'
import type { FeedId, Headers, Message, PeerId, PlainMessage, TopicName } from '../../base/types.ts'
import { expandBody } from '../../base/wire/compress.ts'
import { unlessMalformed } from '../../base/wire/error.ts'
import type { Batch, SignedHead } from '../../base/wire/head.ts'
import { keptShare } from '../../base/wire/maps.ts'
import { openRecords, type RecordBatch } from '../../base/wire/record.ts'
import type { Codec } from './codec.ts'
import { withoutCopyHeader } from './compaction-copy.ts'
import { jsonOf, shownOf } from './plain.ts'

/** The facts about a batch that its records show. */
export interface OpenedHead extends Pick<SignedHead, 'feed' | 'author'> {
  readonly fields: Pick<SignedHead['fields'], 'topic' | 'time' | 'seq' | 'firstIndex'>
}

export interface Opened {
  readonly head: OpenedHead
  readonly records: RecordBatch
  readonly offset: number
}

export interface Delivery extends Opened {
  codec: Codec
  ack(feed: FeedId, index: number): Promise<void>
}

export class OpenedRecord<From extends Opened = Opened> {
  readonly #opened: From
  readonly #at: number
  #headers: Headers | undefined

  constructor(opened: From, at: number) {
    this.#opened = opened
    this.#at = at
  }

  protected get opened(): From {
    return this.#opened
  }

  protected get at(): number {
    return this.#at
  }

  get topic(): TopicName {
    return this.#opened.head.fields.topic
  }

  get key(): string | undefined {
    return this.#opened.records.key(this.#at)
  }

  get headers(): Headers {
    this.#headers ??= withoutCopyHeader(this.#opened.records.headers(this.#at))
    return this.#headers
  }

  get time(): number {
    return this.#opened.head.fields.time + this.#opened.records.timeDelta(this.#at)
  }

  get publisher(): PeerId {
    return this.#opened.head.author
  }

  get feed(): FeedId {
    return this.#opened.head.feed
  }

  get seq(): number {
    return this.#opened.head.fields.seq
  }

  get index(): number {
    return this.#opened.head.fields.firstIndex + this.#at
  }

  get id(): string {
    return `${this.feed}/${this.index}`
  }

  get offset(): number {
    return this.#opened.offset + this.#at
  }

  toJSON(): PlainMessage<unknown> {
    return jsonOf(this)
  }

  [inspect.custom](): object {
    return shownOf(this)
  }
}

const unread = Symbol('unread')

export class DeliveredMessage<T> extends OpenedRecord<Delivery> implements Message<T> {
  #value: T | typeof unread = unread

  get value(): T {
    if (this.#value === unread) this.#value = this.opened.codec.decode(this.opened.records.value(this.at)) as T
    return this.#value
  }

  set value(value: T) {
    this.#value = value
  }

  /** Returns a closure that does not capture `this`, so that holding on to `ack` does not keep the batch in memory. */
  get ack(): () => Promise<void> {
    const { feed, index } = this
    const { ack } = this.opened
    return () => ack(feed, index)
  }
}

/** Caches decoded batches, oldest first, because several readers usually read the same batch in quick succession. */
const opened = new Map<Batch, RecordBatch>()
/** The measured memory overhead of a cache entry: its head, hashes and buffers. */
const openedEntryBytes = 4_000
let openedBytes = 0
/**
 * An uncompressed batch is decoded into views of its body. Holding a large batch in `opened` would keep its body in
 * memory after the store's cache has evicted the batch.
 */
const views = new WeakMap<Batch, RecordBatch>()
const viewedBytesMin = 64 * 1024
const uncachedRecordsMax = 2

export function recordsOf(batch: Batch): RecordBatch | undefined {
  const isPlain = batch.head.fields.compression === 'none'
  // Decoding such a batch again costs less than keeping it.
  if (isPlain && batch.head.fields.count <= uncachedRecordsMax) return openBatch(batch)
  const isView = isPlain && batch.body.length >= viewedBytesMin
  const known = (isView ? views : opened).get(batch)
  if (known !== undefined) return known
  const records = openBatch(batch)
  if (records !== undefined && isView) views.set(batch, records)
  else if (records !== undefined) remember(batch, records)
  return records
}

/** Decompresses and validates a body. Returns undefined if it is malformed, and readers then skip the batch. */
export function openBatch({ head, body }: Batch): RecordBatch | undefined {
  return unlessMalformed(() => {
    const records = openRecords(expandBody(head.fields, body), head.fields.count)
    records.check()
    return records
  })
}

/** Evicts the decoded batches of a topic that this peer no longer holds. */
export function forgetOpened(topic: TopicName): void {
  for (const batch of opened.keys()) {
    if (batch.head.fields.topic !== topic) continue
    opened.delete(batch)
    openedBytes -= openedSize(batch)
  }
}

function remember(batch: Batch, records: RecordBatch): void {
  opened.set(batch, records)
  openedBytes += openedSize(batch)
  if (openedBytes <= limits.openedBytesMax) return
  for (const oldest of opened.keys()) {
    if (openedBytes <= keptShare * limits.openedBytesMax) return
    opened.delete(oldest)
    openedBytes -= openedSize(oldest)
  }
}

function openedSize({ head }: Batch): number {
  return head.fields.rawBytes + openedEntryBytes
}
