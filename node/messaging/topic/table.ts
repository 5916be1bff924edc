/**
 * A table is a live map with the newest value of each key in a topic. It is built from a subscription that starts at
 * the earliest record, and that may belong to a peer in another process.
 * See docs/internals/topics.md, "Tables and patterns".
 */
import { closedError } from '../../base/errors.ts'
import type { CodecName, Message, Subscription, Table, TableChange } from '../../base/types.ts'
import { TableChanges } from './table-changes.ts'
import { TableRows, TableValue } from './table-rows.ts'

export interface TableParts<T> {
  /** The subscription must be opened with `marksEnd`. */
  subscription: Subscription<T>
  codec: CodecName
  /** See `Clock.breathe`. */
  breathe?: () => Promise<void> | undefined
  /** Whether the subscription has lost its connection, and has not caught up yet. */
  isInterrupted?: () => boolean
}

/** Resolves when the table has caught up with the topic. Rejects with any error that the subscription throws. */
export async function openTable<T>(parts: TableParts<T>): Promise<Table<T>> {
  const table = new TopicTable(parts)
  await table.filled
  return table
}

class TopicTable<T> implements Table<T> {
  readonly #parts: TableParts<T>
  readonly #rows: TableRows<T>
  readonly #readers = new Set<TableChanges<T>>()
  readonly #filled = Promise.withResolvers<void>()
  readonly filled = this.#filled.promise
  readonly #over = Promise.withResolvers<Error | undefined>()
  readonly ended = this.#over.promise
  #ended: { error?: unknown } | undefined
  #isClosed = false

  constructor(parts: TableParts<T>) {
    this.#parts = parts
    this.#rows = new TableRows(parts.codec)
    this.#read().then(
      () => this.#end(),
      (error) => this.#end(error),
    )
  }

  get isLive(): boolean {
    return this.#ended === undefined && !this.#isClosed && this.#parts.isInterrupted?.() !== true
  }

  /** Returns the rows, or throws if the table has failed, because its rows are then stale. */
  get #readable(): TableRows<T> {
    if (this.#ended?.error !== undefined) throw this.#ended.error
    return this.#rows
  }

  get size(): number {
    return this.#readable.size
  }

  has(key: string): boolean {
    return this.#readable.has(key)
  }

  get(key: string): T | undefined {
    return this.#readable.get(key)
  }

  keys(): MapIterator<string> {
    return this.#readable.keys()
  }

  *values(): Generator<T, undefined> {
    for (const key of this.keys()) yield this.get(key) as T
  }

  *entries(): Generator<[string, T], undefined> {
    for (const key of this.keys()) yield [key, this.get(key) as T]
  }

  [Symbol.iterator](): Generator<[string, T], undefined> {
    return this.entries()
  }

  forEach(act: (value: T, key: string, table: ReadonlyMap<string, T>) => void): void {
    for (const [key, value] of this) act(value, key, this)
  }

  changes(): AsyncIterable<TableChange<T>> {
    const changes = new TableChanges<T>()
    if (this.#ended === undefined) this.#readers.add(changes)
    else changes.end(this.#ended.error)
    return changes.read(() => this.#readers.delete(changes))
  }

  close(): Promise<void> {
    this.#isClosed = true
    return this.#parts.subscription.close()
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  async #read(): Promise<void> {
    const { subscription, breathe } = this.#parts
    for await (const messages of subscription.batches()) {
      if (messages.length === 0) this.#filled.resolve()
      for (const message of messages) this.#take(message)
      await breathe?.()
    }
  }

  #take(message: Message<T>): void {
    const { key } = message
    if (key === undefined || !this.#rows.take(key, message) || this.#readers.size === 0) return
    const change = changeOf(key, message, this.#rows.has(key))
    for (const reader of this.#readers) reader.push(change)
  }

  #end(error?: unknown): void {
    this.#ended = { error }
    this.#filled.reject(error ?? closedError())
    this.#over.resolve((error as Error | undefined) ?? (this.#isClosed ? undefined : closedError()))
    for (const reader of this.#readers) reader.end(error)
    this.#readers.clear()
  }
}

function changeOf<T>(key: string, message: Message<T>, isSet: boolean): TableChange<T> {
  const { topic, headers, time, publisher, feed, seq, index, id, offset } = message
  const value = new TableValue(message)
  return {
    key,
    get value() {
      return isSet ? value.read() : undefined
    },
    message: { topic, key, headers, time, publisher, feed, seq, index, id, offset },
  }
}
