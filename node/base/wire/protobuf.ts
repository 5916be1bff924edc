/** Reads and writes protobuf field by field. Only requested fields are validated, so later versions can add fields. */
import { type Reader, reader, writer } from 'protons-runtime'
import { WireError } from './error.ts'

const varint = 0
const delimited = 2

export const varintTag = (field: number) => (field << 3) | varint
export const delimitedTag = (field: number) => (field << 3) | delimited

/** Writes one message. Unlike proto3, it also writes zero and empty values. */
export class MessageWriter {
  readonly #out = writer()

  int(field: number, value: number): this {
    this.#out.uint32(varintTag(field)).uint64Number(value)
    return this
  }

  bool(field: number, value: boolean): this {
    return this.int(field, value ? 1 : 0)
  }

  bytes(field: number, value: Uint8Array): this {
    this.#out.uint32(delimitedTag(field)).bytes(value)
    return this
  }

  /** Writes only the tag and length of a bytes field. The caller appends the `length` bytes after the message. */
  startBytes(field: number, length: number): this {
    this.#out.uint32(delimitedTag(field)).uint32(length)
    return this
  }

  text(field: number, value: string): this {
    this.#out.uint32(delimitedTag(field)).string(value)
    return this
  }

  finish(): Uint8Array {
    return this.#out.finish()
  }
}

/** One parsed message. Byte fields are views of the input. The constructor and the methods throw `WireError`. */
export class MessageReader {
  /** Each field's number, followed by its value. For most messages, a map would cost more than a search. */
  readonly #fields: (number | Uint8Array)[] = []

  constructor(bytes: Uint8Array) {
    try {
      const input = reader(bytes)
      while (input.pos < input.len) {
        const tag = input.uint32()
        const wireType = tag & 7
        if (wireType === varint) this.#fields.push(tag >>> 3, readVarint(input))
        else if (wireType === delimited) this.#fields.push(tag >>> 3, input.bytes())
        else input.skipType(wireType)
      }
    } catch (cause) {
      throw new WireError('message does not parse', { cause })
    }
  }

  /** The lowest field number in the message. It identifies a oneof's case, as later versions add only higher fields. */
  get first(): number | undefined {
    let first: number | undefined
    for (let at = 0; at < this.#fields.length; at += 2) {
      const field = this.#fields[at] as number
      if (first === undefined || field < first) first = field
    }
    return first
  }

  int(field: number): number {
    const value = this.#valueOf(field) ?? 0
    if (typeof value !== 'number' || !Number.isSafeInteger(value) || value < 0)
      throw new WireError(`field ${field} is not a whole number`)
    return value
  }

  bool(field: number): boolean {
    return this.int(field) !== 0
  }

  has(field: number): boolean {
    return this.#valueOf(field) !== undefined
  }

  bytes(field: number, length?: number): Uint8Array {
    const value = this.#valueOf(field) ?? empty
    if (typeof value === 'number') throw new WireError(`field ${field} is not bytes`)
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

  all(field: number): Uint8Array[] {
    const [fields, values] = [this.#fields, [] as Uint8Array[]]
    for (let at = 0; at < fields.length; at += 2) {
      if (fields[at] !== field) continue
      const value = fields[at + 1] as number | Uint8Array
      if (typeof value === 'number') throw new WireError(`field ${field} is not bytes`)
      values.push(value)
    }
    return values
  }

  #valueOf(field: number): number | Uint8Array | undefined {
    const fields = this.#fields
    for (let at = 0; at < fields.length; at += 2) if (fields[at] === field) return fields[at + 1]
    return undefined
  }
}

const varintBytesMax = 10

/** Replaces the library's `uint64Number`, which throws from 2^53 on and loses its position after an overlong varint. */
function readVarint(input: Reader): number {
  const from = input.pos
  input.skip()
  if (input.pos - from > varintBytesMax) throw new Error('a varint is too long')
  let value = 0
  for (let at = input.pos - 1; at >= from; at--) value = value * 128 + ((input.buf[at] as number) & 127)
  return value
}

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
