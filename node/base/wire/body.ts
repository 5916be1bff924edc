/** Builds batch bodies. Avoids allocating an object per record, because that garbage costs a third of throughput. */
import assert from 'node:assert/strict'
import { GrapevineError } from '../errors.ts'
import { limits } from '../limits.ts'
import type { Headers } from '../types.ts'
import { givenHeaders, packHeaders } from './pack.ts'
import { bodyVersion, hasHeaders, hasKey, narrowMax } from './record.ts'
import { varintSize, writeVarint } from './varint.ts'

export interface RecordInput {
  value: Uint8Array
  key?: string | undefined
  headers?: Headers | undefined
  /** The record's timestamp in ms. The head's time is both the default and the minimum. */
  time?: number
}

/** Returns the encoded size of the record and its table entry, or up to 2 bytes more. Throws `RecordTooLarge`. */
export function recordSize(record: Omit<RecordInput, 'time'>, timeDelta = 0): number {
  const keyBytes = record.key === undefined ? 0 : Buffer.byteLength(record.key)
  if (keyBytes > limits.keyBytesMax) throw tooLarge("a record's key", keyBytes, limits.keyBytesMax)
  const headerBytes = headersSize(writtenHeaders(record.headers))
  const bytes = record.value.length + keyBytes + headerBytes
  if (bytes > limits.recordBytesMax) {
    // Headers that Grapevine adds do not count towards the limit. The body size limit leaves space for them.
    const given = record.value.length + keyBytes + headersSize(givenHeaders(record.headers ?? {}))
    if (given > limits.recordBytesMax) throw tooLarge('a record', given, limits.recordBytesMax)
  }
  return 5 + varintSize(timeDelta) + (record.key === undefined ? 0 : varintSize(keyBytes)) + bytes
}

/**
 * Returns the headers to encode. If Grapevine's own headers push the total over the limit, the application's headers
 * are packed into a single compressed header. Throws `RecordTooLarge`.
 */
function writtenHeaders(headers: Headers | undefined): Headers | undefined {
  if (headers === undefined || isShort(headers) || headersSize(headers) <= limits.headerBytesMax) return headers
  const given = headersSize(givenHeaders(headers))
  if (given > limits.headerBytesMax) throw tooLarge("a record's headers", given, limits.headerBytesMax)
  const packed = packHeaders(headers)
  const bytes = headersSize(packed)
  if (bytes > limits.headerBytesMax) throw tooLarge("a record's headers", bytes, limits.headerBytesMax)
  return packed
}

/** Encodes a body of 1 to `limits.batchRecordsMax` records. Throws `RecordTooLarge`. */
export function encodeRecords(records: readonly RecordInput[], headTime: number): Uint8Array {
  const builder = new BodyBuilder()
  for (const record of records) {
    const timeDelta = deltaOf(record, headTime)
    builder.add(record, recordSize(record, timeDelta), timeDelta)
  }
  return builder.use((body) => body.slice())
}

/** Returns the encoded bytes that precede the value in a record with these headers, no key and the head's time. */
export function recordPrefix(headers: Headers): Uint8Array {
  const record = { value: new Uint8Array(), headers }
  const bytes = Buffer.alloc(recordSize(record))
  return bytes.subarray(0, writeRecord(bytes, 0, record, 0))
}

/** Returns the `recordSize` of a record that consists of this prefix and this value. */
export function sizeBehind(prefix: Uint8Array, value: Uint8Array): number {
  return prefix.length + value.length + 4
}

interface Size {
  readonly records: number
  readonly bytes: number
  readonly spares: Memory[]
  readonly sparesMax: number
}

/** Each busy queue or partition has an open batch. The spares of all sizes take at most 15 MiB. */
const sizes: readonly Size[] = [
  { records: 250, bytes: 16 * 1024, spares: [], sparesMax: 128 },
  { records: 1_000, bytes: 128 * 1024, spares: [], sparesMax: 32 },
  { records: limits.batchRecordsMax, bytes: limits.batchBytesMax, spares: [], sparesMax: 4 },
]

class Memory {
  /** The position in `bytes` where the records start. The space before it fits the largest possible offset table. */
  readonly area: number
  readonly bytes: Buffer
  readonly ends: Uint32Array
  readonly #size: Size | undefined

  constructor(records: number, bytes: number, size?: Size) {
    this.area = 2 + varintSize(records) + 4 * records
    this.bytes = Buffer.allocUnsafeSlow(this.area + bytes)
    this.ends = new Uint32Array(records)
    this.#size = size
  }

  static for(records: number, bytes: number): Memory {
    for (const size of sizes)
      if (records <= size.records && bytes <= size.bytes)
        return size.spares.pop() ?? new Memory(size.records, size.bytes, size)
    return new Memory(limits.batchRecordsMax, bytes)
  }

  free(): void {
    if (this.#size !== undefined && this.#size.spares.length < this.#size.sparesMax) this.#size.spares.push(this)
  }
}

export class BodyBuilder {
  #memory = Memory.for(1, 0)
  #bytes = 0
  #count = 0

  get count(): number {
    return this.#count
  }

  /** Adds a record. `bytes` is its `recordSize`. */
  add(record: Omit<RecordInput, 'time'>, bytes: number, timeDelta = 0): void {
    const { area, ends } = this.#memory
    if (this.#count === ends.length || area + this.#bytes + bytes > this.#memory.bytes.length) this.#grow(bytes)
    const memory = this.#memory
    const end = writeRecord(memory.bytes, memory.area + this.#bytes, record, timeDelta)
    this.#bytes = memory.ends[this.#count++] = end - memory.area
  }

  /** Adds a record from a `recordPrefix` and a value. `bytes` is the result of `sizeBehind`. */
  addValue(prefix: Uint8Array, value: Uint8Array, bytes: number): void {
    const { area, ends } = this.#memory
    if (this.#count === ends.length || area + this.#bytes + bytes > this.#memory.bytes.length) this.#grow(bytes)
    const memory = this.#memory
    const start = memory.area + this.#bytes
    for (let i = 0; i < prefix.length; i++) memory.bytes[start + i] = prefix[i] as number
    memory.bytes.set(value, start + prefix.length)
    this.#bytes += prefix.length + value.length
    memory.ends[this.#count++] = this.#bytes
  }

  /**
   * Finishes the body and passes it to `act`, which must not keep it because the memory is reused. The builder cannot
   * be used afterwards.
   */
  use<T>(act: (body: Uint8Array) => T): T {
    const { area, bytes, ends } = this.#memory
    const count = this.#count
    assert(count > 0, 'a batch has a record')
    const width = this.#bytes <= narrowMax ? 2 : 4
    const table = area - count * width
    for (let i = 0; i < count; i++) writeEnd(bytes, table + i * width, width, ends[i] as number)
    const start = table - 2 - varintSize(count)
    bytes[start] = bodyVersion
    bytes[writeVarint(bytes, start + 1, count)] = width
    const result = act(new Uint8Array(bytes.buffer, start, area + this.#bytes - start))
    this.#memory.free()
    return result
  }

  #grow(bytes: number): void {
    assert(this.#count < limits.batchRecordsMax, 'a batch has at most limits.batchRecordsMax records')
    const old = this.#memory
    this.#memory = Memory.for(this.#count + 1, Math.max(this.#bytes + bytes, 2 * this.#bytes))
    this.#memory.bytes.set(old.bytes.subarray(old.area, old.area + this.#bytes), this.#memory.area)
    this.#memory.ends.set(old.ends.subarray(0, this.#count))
    old.free()
  }
}

function deltaOf({ time = 0 }: RecordInput, headTime: number): number {
  return Math.max(0, Math.floor(time) - headTime)
}

function writeRecord(body: Buffer, start: number, record: Omit<RecordInput, 'time'>, timeDelta: number): number {
  const { key, value } = record
  const headers = writtenHeaders(record.headers)
  const names = headers === undefined ? 0 : Object.keys(headers).length
  body[start] = (key === undefined ? 0 : hasKey) | (names === 0 ? 0 : hasHeaders)
  let at = writeVarint(body, start + 1, timeDelta)
  if (key !== undefined) at = writeString(body, at, key)
  if (headers !== undefined && names > 0) {
    at = writeVarint(body, at, names)
    for (const name of Object.keys(headers)) {
      at = writeString(body, writeString(body, at, name), headers[name] as string)
    }
  }
  body.set(value, at)
  return at + value.length
}

function writeString(body: Buffer, at: number, text: string): number {
  const length = Buffer.byteLength(text)
  const start = writeVarint(body, at, length)
  return start + body.write(text, start, length)
}

function writeEnd(body: Buffer, at: number, width: number, end: number): void {
  if (width === 2) body.writeUInt16LE(end, at)
  else body.writeUInt32LE(end, at)
}

/** A fast, conservative check of the size limit. A character takes at most three bytes, and so does a length. */
function isShort(headers: Headers): boolean {
  let bytesMax = 3
  for (const name in headers) bytesMax += 6 + 3 * (name.length + (headers[name] as string).length)
  return bytesMax <= limits.headerBytesMax
}

function headersSize(headers: Headers | undefined): number {
  if (headers === undefined) return 0
  const names = Object.keys(headers)
  if (names.length === 0) return 0
  let size = varintSize(names.length)
  for (const name of names) size += stringSize(name) + stringSize(headers[name] as string)
  return size
}

function stringSize(text: string): number {
  const length = Buffer.byteLength(text)
  return varintSize(length) + length
}

function tooLarge(what: string, bytes: number, limitBytes: number): GrapevineError<'RecordTooLarge'> {
  return new GrapevineError('RecordTooLarge', `${what} may have ${limitBytes} bytes, this one has ${bytes}`, {
    bytes,
    limitBytes,
  })
}
