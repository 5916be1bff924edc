/** Holds the newest value of each key. Also remembers removed keys, because an older record may arrive late. */
import { limits } from '../../base/limits.ts'
import type { CodecName, Message } from '../../base/types.ts'
import { isNewer, type RecordPlace } from './table-order.ts'

/** A copy of a record's decoded value. Unlike the record, it does not keep the batch in memory. */
export class TableValue<T> {
  readonly #value: T | undefined
  readonly #error: unknown

  constructor(message: Message<T>) {
    try {
      const { value } = message
      // Avoids `slice`, which for a Buffer returns a view instead of a copy.
      this.#value = value instanceof Uint8Array ? (new Uint8Array(value) as T) : value
    } catch (error) {
      this.#error = error
    }
  }

  /**
   * Returns the value, or throws `CodecFailed`. The error is deferred, so that one bad record does not fail the table.
   */
  read(): T {
    if (this.#error !== undefined) throw this.#error
    return this.#value as T
  }

  /** Whether the value is a tombstone, which removes its key. */
  isNone(codec: CodecName): boolean {
    if (this.#error !== undefined) return false
    if (codec === 'json') return this.#value === null
    return (this.#value as string | Uint8Array).length === 0
  }
}

interface Row<T> extends RecordPlace {
  value: TableValue<T>
}

export class TableRows<T> {
  readonly #codec: CodecName
  readonly #rows = new Map<string, Row<T>>()
  readonly #removed = new Map<string, RecordPlace>()
  readonly #removedMax: number

  constructor(codec: CodecName, removedMax: number = limits.tableRemovedMax) {
    this.#codec = codec
    this.#removedMax = removedMax
  }

  get size(): number {
    return this.#rows.size
  }

  has(key: string): boolean {
    return this.#rows.has(key)
  }

  get(key: string): T | undefined {
    return this.#rows.get(key)?.value.read()
  }

  keys(): MapIterator<string> {
    return this.#rows.keys()
  }

  /** Applies a record. Returns false if the table already has this record or a newer record for the key. */
  take(key: string, message: Message<T>): boolean {
    const { time, feed, index } = message
    const place = { time, feed, index }
    const known = this.#rows.get(key) ?? this.#removed.get(key)
    if (known !== undefined && !isNewer(place, known)) return false
    const value = new TableValue(message)
    if (value.isNone(this.#codec)) this.#remove(key, place)
    else {
      this.#removed.delete(key)
      this.#rows.set(key, { ...place, value })
    }
    return true
  }

  #remove(key: string, place: RecordPlace): void {
    this.#rows.delete(key)
    // Delete first, so that the map stays ordered by removal, with the oldest removal first.
    this.#removed.delete(key)
    this.#removed.set(key, place)
    if (this.#removed.size <= this.#removedMax) return
    const [oldest] = this.#removed.keys()
    if (oldest !== undefined) this.#removed.delete(oldest)
  }
}
