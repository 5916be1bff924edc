/** Reads and writes protobuf field by field. Only requested fields are validated, so later versions can add fields. */
import assert from 'node:assert/strict'
import { reader } from 'protons-runtime'
import { pooled, viewOf } from './bytes.ts'
import { WireError } from './error.ts'
import { writeVarint } from './varint.ts'

const varint = 0
const delimited = 2

export const varintTag = (field: number) => (field << 3) | varint
export const delimitedTag = (field: number) => (field << 3) | delimited

/** The most bytes of a tag and a varint. */
const fieldHeadBytesMax = 15
/** Writers reuse their memory, so a message costs one allocation. With protons-runtime, each field costs one. */
const spares: Buffer[] = []
const sparesMax = 8
const spareBytes = 16 * 1024

/** Writes one message. Unlike proto3, it also writes zero and empty values. */
export class MessageWriter {
  #out = spares.pop() ?? Buffer.allocUnsafeSlow(spareBytes)
  #at = 0

  int(field: number, value: number): this {
    this.#head(varintTag(field), value, 0)
    return this
  }

  bool(field: number, value: boolean): this {
    return this.int(field, value ? 1 : 0)
  }

  bytes(field: number, value: Uint8Array): this {
    this.#head(delimitedTag(field), value.length, value.length)
    this.#out.set(value, this.#at)
    this.#at += value.length
    return this
  }

  /** Writes only the tag and length of a bytes field. The caller appends the `length` bytes after the message. */
  startBytes(field: number, length: number): this {
    this.#head(delimitedTag(field), length, 0)
    return this
  }

  text(field: number, value: string): this {
    const length = Buffer.byteLength(value)
    this.#head(delimitedTag(field), length, length)
    this.#at += this.#out.write(value, this.#at)
    return this
  }

  /** Writes another message as a field, and finishes that message. */
  message(field: number, inner: MessageWriter): this {
    this.bytes(field, viewOf(inner.#out, 0, inner.#at))
    inner.#free()
    return this
  }

  /** The writer cannot be used afterwards. */
  finish(): Uint8Array {
    if (this.#out.length > spareBytes) return viewOf(this.#out, 0, this.#at)
    const copy = pooled(this.#at)
    this.#out.copy(copy, 0, 0, this.#at)
    this.#free()
    return copy
  }

  #head(tag: number, value: number, moreBytes: number): void {
    assert(value >= 0 && value <= Number.MAX_SAFE_INTEGER, 'a field is a whole number')
    const needed = this.#at + fieldHeadBytesMax + moreBytes
    if (needed > this.#out.length) this.#grow(needed)
    this.#at = writeVarint(this.#out, writeVarint(this.#out, this.#at, tag), value)
  }

  #grow(needed: number): void {
    const larger = Buffer.allocUnsafeSlow(Math.max(needed + spareBytes, 2 * this.#out.length))
    larger.set(viewOf(this.#out, 0, this.#at))
    this.#free()
    this.#out = larger
  }

  #free(): void {
    if (this.#out.length === spareBytes && spares.length < sparesMax) spares.push(this.#out)
    this.#out = finished
  }
}

const finished = Buffer.alloc(0)

/** The number of entries for each field in a reader's table. */
const step = 3
/** In place of the end of a field's bytes. */
const isNumber = -1

/** One parsed message. Byte fields are views of the input. The constructor and the methods throw `WireError`. */
export class MessageReader {
  readonly #bytes: Uint8Array
  /** For each field: its number, and its value or the range of its bytes. A map would cost more than a search. */
  readonly #fields: number[] = []
  #at: number

  constructor(bytes: Uint8Array, from = 0, to = bytes.length) {
    this.#bytes = bytes
    this.#at = from
    while (this.#at < to) {
      const tag = this.#varint(to)
      const wireType = tag & 7
      if (wireType === varint) this.#fields.push(tag >>> 3, this.#varint(to), isNumber)
      else if (wireType === delimited) {
        const length = this.#varint(to)
        this.#fields.push(tag >>> 3, this.#at, this.#at + length)
        this.#at += length
      } else this.#skip(wireType, to)
    }
    if (this.#at > to) throw new WireError('message does not parse')
  }

  /** The lowest field number in the message. It identifies a oneof's case, as later versions add only higher fields. */
  get first(): number | undefined {
    let first: number | undefined
    for (let at = 0; at < this.#fields.length; at += step) {
      const field = this.#fields[at] as number
      if (first === undefined || field < first) first = field
    }
    return first
  }

  /** The number of the message's last field, or 0 if it has none. */
  get last(): number {
    return this.#fields[this.#fields.length - step] ?? 0
  }

  int(field: number): number {
    const at = this.#find(field)
    if (at < 0) return 0
    const value = this.#fields[at + 1] as number
    if (this.#fields[at + 2] !== isNumber || !Number.isSafeInteger(value))
      throw new WireError(`field ${field} is not a whole number`)
    return value
  }

  bool(field: number): boolean {
    return this.int(field) !== 0
  }

  has(field: number): boolean {
    return this.#find(field) >= 0
  }

  bytes(field: number, length?: number): Uint8Array {
    const at = this.#find(field)
    const value = at < 0 ? empty : this.#bytesAt(at)
    if (length !== undefined && value.length !== length) throw new WireError(`field ${field} is not ${length} bytes`)
    return value
  }

  text(field: number): string {
    try {
      return utf8.decode(this.bytes(field))
    } catch (cause) {
      throw new WireError(`field ${field} is not text`, { cause })
    }
  }

  /** Parses a field that is a message. */
  message(field: number): MessageReader {
    const at = this.#find(field)
    return at < 0 ? new MessageReader(empty) : this.#messageAt(at)
  }

  all(field: number): Uint8Array[] {
    const values: Uint8Array[] = []
    for (let at = this.#find(field); at >= 0; at = this.#find(field, at + step)) values.push(this.#bytesAt(at))
    return values
  }

  /** Parses a repeated field of messages. */
  map<T>(field: number, read: (message: MessageReader) => T): T[] {
    const values: T[] = []
    for (let at = this.#find(field); at >= 0; at = this.#find(field, at + step)) values.push(read(this.#messageAt(at)))
    return values
  }

  #find(field: number, from = 0): number {
    const fields = this.#fields
    for (let at = from; at < fields.length; at += step) if (fields[at] === field) return at
    return -1
  }

  #bytesAt(at: number): Uint8Array {
    return viewOf(this.#bytes, this.#fields[at + 1] as number, this.#endAt(at))
  }

  #messageAt(at: number): MessageReader {
    return new MessageReader(this.#bytes, this.#fields[at + 1] as number, this.#endAt(at))
  }

  #endAt(at: number): number {
    const end = this.#fields[at + 2] as number
    if (end === isNumber) throw new WireError(`field ${this.#fields[at]} is not bytes`)
    return end
  }

  /** Unlike the library's `uint64Number`, this accepts 2^53 and more, which an unknown field may have. */
  #varint(end: number): number {
    const last = Math.min(end, this.#at + varintBytesMax)
    for (let value = 0, scale = 1; this.#at < last; scale *= 128) {
      const byte = this.#bytes[this.#at++] as number
      value += (byte & 127) * scale
      if (byte < 128) return value
    }
    throw new WireError('message does not parse')
  }

  #skip(wireType: number, end: number): void {
    try {
      const input = reader(viewOf(this.#bytes, this.#at, end))
      input.skipType(wireType)
      this.#at += input.pos
    } catch (cause) {
      throw new WireError('message does not parse', { cause })
    }
  }
}

const varintBytesMax = 10

/** Returns the byte range of a repeated field, or its insertion point if it is absent. Fields must be in order. */
export function spanOf(message: Uint8Array, field: number): [from: number, to: number] {
  let [from, to] = [message.length, message.length]
  try {
    const input = reader(message)
    while (input.pos < input.len) {
      const at = input.pos
      const tag = input.uint32()
      if (tag >>> 3 >= field) from = Math.min(from, at)
      if (tag >>> 3 > field) return [from, at]
      input.skipType(tag & 7)
    }
  } catch (cause) {
    throw new WireError('message does not parse', { cause })
  }
  return [from, to]
}

const empty = new Uint8Array(0)
const utf8 = new TextDecoder('utf-8', { fatal: true })
