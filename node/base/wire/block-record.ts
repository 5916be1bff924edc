/**
 * Reads and writes the records inside a block. All numbers are zigzag varints, and a length of -1 means null:
 *
 *   record = length | attributes u8 | timeDelta | offsetDelta | key | value | headerCount | (name | value) …
 */
import { limits } from '../limits.ts'
import { WireError } from './error.ts'

/** A record exactly as a producer sent it. Headers keep their order, and a name may occur more than once. */
export interface BlockRecord {
  readonly offset: number
  readonly time: number
  readonly key: Uint8Array | null
  readonly value: Uint8Array | null
  readonly headers: readonly (readonly [name: Uint8Array, value: Uint8Array | null])[]
}

/** Consumers refuse a varint of more than five bytes, or of more than ten bytes for a time. */
const [intScaleMax, longScaleMax] = [128 ** 4, 128 ** 9]

/** Steps through the records of a block without allocating memory. The methods throw `WireError`. */
export class RecordCursor {
  readonly #bytes: Buffer
  readonly #firstTime: number
  #at = 0
  /** The position of the current record's key. */
  #keyAt = 0
  #count = 0
  offsetDelta = 0
  time = 0
  hasKey = false
  bytes = 0

  constructor(bytes: Buffer, firstTime: number) {
    this.#bytes = bytes
    this.#firstTime = firstTime
  }

  /** The size of all records. */
  get size(): number {
    return this.#bytes.length
  }

  get isAtEnd(): boolean {
    return this.#at === this.#bytes.length
  }

  /** Moves to the next record and validates it. */
  next(): void {
    const length = this.#number()
    const end = this.#at + length
    if (length < 0 || end > this.#bytes.length) throw new WireError('a record is longer than its batch')
    this.bytes = length
    this.#at++
    this.time = this.#firstTime + this.#number(longScaleMax)
    this.offsetDelta = this.#number()
    this.#keyAt = this.#at
    this.hasKey = this.#skip(end) >= 0
    this.#skip(end)
    const headers = this.#number()
    this.#count += 1 + headers
    if (headers < 0 || this.#count > limits.blockItemsMax)
      throw new WireError(`a batch may have ${limits.blockItemsMax} records and headers`)
    for (let left = headers; left > 0; left--) {
      if (this.#skip(end) < 0) throw new WireError('a header has no name')
      this.#skip(end)
    }
    if (this.#at !== end) throw new WireError('a record has another length than its fields')
  }

  /** Returns the current record. `first` is the first offset of the block. */
  record(first: number, time = this.time): BlockRecord {
    this.#at = this.#keyAt
    const [key, value] = [this.#field(), this.#field()]
    const headers: [Uint8Array, Uint8Array | null][] = []
    for (let left = this.#number(); left > 0; left--) headers.push([this.#field() as Uint8Array, this.#field()])
    return { offset: first + this.offsetDelta, time, key, value, headers }
  }

  #field(): Uint8Array | null {
    const length = this.#skip(this.#bytes.length)
    return length < 0 ? null : new Uint8Array(this.#bytes.buffer, this.#bytes.byteOffset + this.#at - length, length)
  }

  #skip(end: number): number {
    const length = this.#number()
    if (length > 0) this.#at += length
    if (length < -1 || this.#at > end) throw new WireError('a field is longer than its record')
    return length
  }

  #number(scaleMax = intScaleMax): number {
    let value = 0
    for (let scale = 1; scale <= scaleMax; scale *= 128) {
      const byte = this.#bytes[this.#at++]
      if (byte === undefined) break
      value += (byte & 127) * scale
      if (byte < 128) return value % 2 === 0 ? value / 2 : -(value + 1) / 2
    }
    throw new WireError('a number in a record is incomplete or too long')
  }
}

interface Origin {
  readonly first: number
  readonly firstTime: number
  /** The number of bytes to leave free at the start of the result. */
  readonly skipped: number
}

export function encodeBlockRecords(records: readonly BlockRecord[], { first, firstTime, skipped }: Origin): Buffer {
  const lengths = records.map(({ offset, time, key, value, headers }) => {
    let length = 1 + sizeOf(time - firstTime) + sizeOf(offset - first) + sizeOf(headers.length)
    for (const [name, its] of headers) length += fieldSize(name) + fieldSize(its)
    return length + fieldSize(key) + fieldSize(value)
  })
  const out = Buffer.alloc(lengths.reduce((sum, length) => sum + sizeOf(length) + length, skipped))
  let at = skipped
  const writeNumber = (number: number) => {
    let rest = zigzag(number)
    for (; rest >= 128; rest = Math.floor(rest / 128)) out[at++] = (rest % 128) | 128
    out[at++] = rest
  }
  const writeField = (bytes: Uint8Array | null) => {
    writeNumber(bytes?.length ?? -1)
    if (bytes !== null) out.set(bytes, at)
    at += bytes?.length ?? 0
  }
  for (const [index, { offset, time, key, value, headers }] of records.entries()) {
    writeNumber(lengths[index] as number)
    at++
    writeNumber(time - firstTime)
    writeNumber(offset - first)
    writeField(key)
    writeField(value)
    writeNumber(headers.length)
    for (const header of headers) for (const field of header) writeField(field)
  }
  return out
}

function zigzag(number: number): number {
  return number < 0 ? -2 * number - 1 : 2 * number
}

function sizeOf(number: number): number {
  let size = 1
  for (let rest = zigzag(number); rest >= 128; rest = Math.floor(rest / 128)) size++
  return size
}

function fieldSize(bytes: Uint8Array | null): number {
  return bytes === null ? 1 : sizeOf(bytes.length) + bytes.length
}
