/**
 * Reads the records in a batch body. Each record can be read without decoding the rest. `body.ts` builds the bodies.
 * See docs/internals/store.md, "Heads and batches", for the format.
 */

import assert from 'node:assert/strict'
import { isUtf8 } from 'node:buffer'
import { limits } from '../limits.ts'
import type { Headers } from '../types.ts'
import { buffer, plain } from './bytes.ts'
import { WireError } from './error.ts'
import { unpackHeaders } from './pack.ts'

export const bodyVersion = 1
export const hasKey = 1
export const hasHeaders = 2
/** The largest offset that fits into a 2-byte table entry. */
export const narrowMax = 0xffff
const noHeaders: Headers = Object.freeze({})

/**
 * Opens a body that has `count` records according to its head. Validates the offset table, but not the records. `body`
 * is not copied and must not change afterwards. Throws `WireError`.
 */
export function openRecords(body: Uint8Array, count: number): RecordBatch {
  return new RecordBatch(body, count)
}

/** Caches the decoded headers in one byte range of the body, keyed by the requested name prefix. */
interface ReadHeaders {
  readonly start: number
  readonly end: number
  readonly byPrefix: Map<string, Headers>
}
const noneRead: ReadHeaders = { start: 0, end: 0, byPrefix: new Map() }

/** The methods take `index`, a record's position in the batch from 0, and throw `WireError` if it is malformed. */
export class RecordBatch {
  readonly count: number
  readonly #bytes: Uint8Array
  readonly #text: Buffer
  /**
   * Cached, because reading a typed array's `buffer` property costs as much as creating a view. A view from
   * `new Uint8Array(memory, …)` takes half the time of `subarray`.
   */
  readonly #memory: ArrayBufferLike
  /** Where the records start: `#area` is relative to the body, and `#areaInMemory` to `#memory`. */
  readonly #area: number
  readonly #areaInMemory: number
  /** The end of each record, relative to `#area`. */
  readonly #ends: Uint32Array

  /** Set by `check` if every record is just a two-byte prefix and a value: no key, no headers, a one-byte time. */
  #isBare = false
  // The layout of the most recently located record. Callers usually read its value, key and headers together.
  #index = -1
  #timeDelta = 0
  #key = -1
  #keyEnd = 0
  #headers = -1
  /** Cached, because most records in a batch have the same headers, and several callers read them. */
  #lastHeaders: ReadHeaders = noneRead
  #value = 0
  #end = 0
  #at = 0

  constructor(body: Uint8Array, count: number) {
    this.#bytes = plain(body)
    this.#text = buffer(body)
    this.#memory = body.buffer
    if (body.length < 3 || body[0] !== bodyVersion) throw new WireError('a record batch has a version we do not know')
    this.#at = 1
    this.count = this.#varint(body.length)
    if (this.count !== count) throw new WireError('a record batch has another count than its head')
    const width = body[this.#at] ?? 0
    if (width !== 2 && width !== 4) throw new WireError('a record batch has offsets of an unknown width')
    const table = this.#at + 1
    this.#area = table + count * width
    this.#areaInMemory = body.byteOffset + this.#area
    if (this.#area > body.length) throw new WireError('a record batch ends inside its table')
    this.#ends = readTable(this.#text, { table, width, count })
    if (this.#area + (this.#ends[count - 1] ?? 0) !== body.length)
      throw new WireError('a record batch has another size than its table')
  }

  /** Validates all records, so that no other method throws `WireError` afterwards. */
  check(): void {
    let isBare = true
    for (let i = 0, at = this.#area; i < this.count; i++) {
      if (this.#bytes[at] !== 0 || (this.#bytes[at + 1] as number) >= 128) {
        isBare = false
        this.#locate(i)
        this.#checkTexts()
      }
      at = this.#area + (this.#ends[i] as number)
    }
    this.#isBare = isBare
  }

  /** Validates the UTF-8 of the located record's key and headers. */
  #checkTexts(): void {
    if (this.#key >= 0) readUtf8(this.#text, this.#key, this.#keyEnd)
    if (this.#headers < 0) return
    this.#at = this.#headers
    for (let left = 2 * this.#varint(this.#value); left > 0; left--) {
      const length = this.#varint(this.#value)
      readUtf8(this.#text, this.#at, this.#at + length)
      this.#at += length
    }
  }

  value(index: number): Uint8Array {
    if (this.#isBareAt(index)) {
      const start = this.#startOf(index) + 2
      return this.#part(start, (this.#ends[index] as number) - start)
    }
    this.#locate(index)
    return this.#part(this.#value - this.#area, this.#end - this.#value)
  }

  /** Returns the whole encoded record, which another body can contain unchanged. */
  encoded(index: number): Uint8Array {
    const start = this.#startOf(index)
    return this.#part(start, (this.#ends[index] as number) - start)
  }

  key(index: number): string | undefined {
    if (this.#isBareAt(index)) return undefined
    this.#locate(index)
    return this.#key < 0 ? undefined : readUtf8(this.#text, this.#key, this.#keyEnd)
  }

  /** Returns the record's headers. With `prefix`, which must be ASCII, returns only headers that begin with it. */
  headers(index: number, prefix = ''): Headers {
    if (this.#isBareAt(index)) return noHeaders
    this.#locate(index)
    if (this.#headers < 0 || (prefix !== '' && !this.hasHeader(index, [prefix]))) return noHeaders
    if (!this.#hasLastHeaders()) this.#lastHeaders = { start: this.#headers, end: this.#value, byPrefix: new Map() }
    const { byPrefix } = this.#lastHeaders
    let headers = byPrefix.get(prefix)
    if (headers === undefined) {
      headers = this.#readHeaders(prefix)
      byPrefix.set(prefix, headers)
    }
    // Return a copy of the full set, because applications may modify a record's headers.
    return prefix === '' ? { ...headers } : headers
  }

  /** Whether the name of a header begins with one of these ASCII prefixes. Decodes nothing. */
  hasHeader(index: number, prefixes: readonly string[]): boolean {
    if (this.#isBareAt(index)) return false
    this.#locate(index)
    if (this.#headers < 0) return false
    this.#at = this.#headers
    for (let left = this.#varint(this.#value); left > 0; left--) {
      const length = this.#varint(this.#value)
      for (const prefix of prefixes) if (this.#startsWith(prefix, length)) return true
      this.#at += length
      this.#skipString()
    }
    return false
  }

  /** Whether the current record's encoded headers equal the bytes that `#lastHeaders` was decoded from. */
  #hasLastHeaders(): boolean {
    const { start, end } = this.#lastHeaders
    if (end - start !== this.#value - this.#headers) return false
    for (let at = start, other = this.#headers; at < end; at++, other++)
      if (this.#bytes[at] !== this.#bytes[other]) return false
    return true
  }

  #readHeaders(prefix: string): Headers {
    const headers: Record<string, string> = {}
    this.#at = this.#headers
    for (let left = this.#varint(this.#value); left > 0; left--) {
      const length = this.#varint(this.#value)
      if (!this.#startsWith(prefix, length)) {
        this.#at += length
        this.#skipString()
        continue
      }
      const name = this.#string(length)
      const value = this.#string(this.#varint(this.#value))
      // A plain assignment to `__proto__` would set the object's prototype.
      if (name !== '__proto__') headers[name] = value
      else Object.defineProperty(headers, name, { value, enumerable: true, configurable: true, writable: true })
    }
    return prefix === '' ? unpackHeaders(headers) : headers
  }

  timeDelta(index: number): number {
    if (this.#isBareAt(index)) return this.#bytes[this.#area + this.#startOf(index) + 1] as number
    this.#locate(index)
    return this.#timeDelta
  }

  #isBareAt(index: number): boolean {
    return this.#isBare && index >= 0 && index < this.count
  }

  /** Returns a view at `start`, relative to `#area`. Constructing the view is twice as fast as `subarray`. */
  #part(start: number, length: number): Uint8Array {
    return new Uint8Array(this.#memory, this.#areaInMemory + start, length)
  }

  #startOf(index: number): number {
    return index === 0 ? 0 : (this.#ends[index - 1] as number)
  }

  #locate(index: number): void {
    if (index === this.#index) return
    if (!(index >= 0 && index < this.count)) assert.fail(`no record ${index} in a batch of ${this.count}`)
    const isNext = this.#index >= 0 && index === this.#index + 1
    this.#at = isNext ? this.#end : this.#area + this.#startOf(index)
    const end = this.#area + (this.#ends[index] as number)
    this.#index = -1
    const flags = this.#bytes[this.#at++] as number
    if (flags > (hasKey | hasHeaders)) throw new WireError('a record has flags we do not know')
    this.#timeDelta = this.#varint(end)
    if (this.#timeDelta > limits.timeMsMax) throw new WireError("a record's time is out of bounds")
    this.#key = flags & hasKey ? this.#skipKey(end) : -1
    this.#headers = flags & hasHeaders ? this.#skipHeaders(end) : -1
    this.#value = this.#at
    this.#end = end
    this.#index = index
  }

  #skipKey(end: number): number {
    const length = this.#varint(end)
    if (length > limits.keyBytesMax || this.#at + length > end) throw new WireError("a record's key is too long")
    const start = this.#at
    this.#at = this.#keyEnd = start + length
    return start
  }

  /** Skips the headers and enforces their size limit. Without it, a large body could decode to millions of strings. */
  #skipHeaders(end: number): number {
    const start = this.#at
    const limit = Math.min(end, start + limits.headerBytesMax)
    const count = this.#varint(limit)
    if (count > (limit - this.#at) / 2) throw new WireError('a record has too many headers')
    for (let left = count * 2; left > 0; left--) {
      const length = this.#varint(limit)
      this.#at += length
      if (this.#at > limit) throw new WireError("a record's headers are too long")
    }
    return start
  }

  /** Tests the next `length` bytes. Compares from the end, because most names share their beginning. */
  #startsWith(prefix: string, length: number): boolean {
    if (length < prefix.length) return false
    for (let i = prefix.length - 1; i >= 0; i--) if (this.#bytes[this.#at + i] !== prefix.charCodeAt(i)) return false
    return true
  }

  #skipString(): void {
    const length = this.#varint(this.#value)
    this.#at += length
  }

  #string(length: number): string {
    const start = this.#at
    this.#at = start + length
    return readUtf8(this.#text, start, this.#at)
  }

  /** Reads a varint of up to 7 bytes (49 bits). */
  #varint(end: number): number {
    if (this.#at < end && (this.#bytes[this.#at] as number) < 128) return this.#bytes[this.#at++] as number
    let value = 0
    for (let scale = 1; scale < 2 ** 49; scale *= 128) {
      if (this.#at >= end) throw new WireError('a record batch ends inside a number')
      const byte = this.#bytes[this.#at++] as number
      value += (byte & 127) * scale
      if (byte < 128) return value
    }
    throw new WireError('a number in a record batch is too long')
  }
}

function readTable(
  body: Buffer,
  { table, width, count }: { table: number; width: number; count: number },
): Uint32Array {
  const ends = new Uint32Array(count)
  for (let i = 0, last = 0; i < count; i++) {
    const end = width === 4 ? body.readUInt32LE(table + i * 4) : body.readUInt16LE(table + i * 2)
    if (end < last + 2) throw new WireError('a record batch has overlapping records')
    ends[i] = last = end
  }
  return ends
}

/** Throws `WireError` for invalid UTF-8, so that two different keys never decode to the same string. */
function readUtf8(from: Buffer, start: number, end: number): string {
  const text = from.toString('utf8', start, end)
  if (text.includes('\ufffd') && !isUtf8(from.subarray(start, end))) throw new WireError('a string is not UTF-8')
  return text
}
