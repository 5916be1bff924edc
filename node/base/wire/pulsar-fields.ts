/**
 * Encodes and decodes the protobuf messages of Pulsar from tables of fields. Unlike `protobuf.ts`, it has signed
 * 64-bit integers, which Pulsar's clients use for request ids and sequence ids. Unknown fields are skipped.
 */
import { WireError } from './error.ts'
import { varintSize } from './varint.ts'

/** A signed 64-bit integer. It is a `bigint` only if a number cannot represent it exactly. */
export type Long = number | bigint

interface Scalars {
  /** A signed integer that is exact up to 2^53. */
  int: number
  long: Long
  bool: boolean
  double: number
  text: string
  bytes: Buffer
}

type Kind = keyof Scalars | Fields
type Rule = 'required' | 'repeated'
type Field = readonly [number: number, kind: Kind, rule?: Rule]
export interface Fields {
  readonly [name: string]: Field
}

type ValueOf<K> = K extends keyof Scalars ? Scalars[K] : K extends Fields ? Message<K> : never
type NamesWith<F extends Fields, R> = { [N in keyof F]: F[N][2] extends R ? N : never }[keyof F]

/** An empty repeated field is undefined. */
export type Message<F extends Fields> = { [N in NamesWith<F, 'required'>]: ValueOf<F[N][1]> } & {
  [N in NamesWith<F, 'repeated'>]?: ValueOf<F[N][1]>[] | undefined
} & { [N in NamesWith<F, undefined>]?: ValueOf<F[N][1]> | undefined }

interface Named {
  readonly name: string
  readonly number: number
  readonly kind: Kind
  readonly rule: Rule | undefined
  readonly wireType: number
}

interface Layout {
  readonly byName: ReadonlyMap<string, Named>
  readonly byNumber: readonly (Named | undefined)[]
  readonly required: readonly string[]
}

const [varint, fixed64, delimited, fixed32] = [0, 1, 2, 5]
/** Bounds the objects that one frame can make a peer allocate. */
const valuesMax = 1_000_000
const layouts = new WeakMap<Fields, Layout>()

function layoutOf(fields: Fields): Layout {
  const known = layouts.get(fields)
  if (known !== undefined) return known
  const all = Object.entries(fields).map(([name, [number, kind, rule]]) => ({
    name,
    number,
    kind,
    rule,
    wireType: wireTypeOf(kind),
  }))
  const byNumber: Named[] = []
  for (const field of all) byNumber[field.number] = field
  const required = all.filter(({ rule }) => rule === 'required').map(({ name }) => name)
  const layout = { byName: new Map(all.map((field) => [field.name, field])), byNumber, required }
  layouts.set(fields, layout)
  return layout
}

/** Byte fields are views of the input. Throws `WireError`. */
export function decodeMessage<F extends Fields>(fields: F, bytes: Buffer, from = 0, to = bytes.length): Message<F> {
  if (to > bytes.length) throw new WireError('a message is longer than its frame')
  return new Decoder(bytes, from).message(fields, to) as Message<F>
}

class Decoder {
  readonly #bytes: Buffer
  #at: number
  #values = 0

  constructor(bytes: Buffer, at: number) {
    this.#bytes = bytes
    this.#at = at
  }

  message(fields: Fields, end: number): object {
    const { byNumber, required } = layoutOf(fields)
    const message: Record<string, unknown> = {}
    while (this.#at < end) {
      const tag = Number(this.#long())
      const field = tag > 0 && tag < 2 ** 16 ? byNumber[tag >>> 3] : undefined
      if (field === undefined) this.#skip(tag & 7, end)
      else if (field.rule !== 'repeated') message[field.name] = this.#value(field, tag & 7, end)
      else {
        message[field.name] ??= []
        this.#addRepeated(message[field.name] as unknown[], field, tag & 7, end)
      }
    }
    if (this.#at > end) throw new WireError('a field is longer than its message')
    for (const name of required) if (message[name] === undefined) throw new WireError(`the field ${name} is missing`)
    return message
  }

  #addRepeated(values: unknown[], field: Named, wireType: number, end: number): void {
    if (wireType !== delimited || field.wireType !== varint) values.push(this.#value(field, wireType, end))
    else
      for (const packedEnd = this.#endOfField(end); this.#at < packedEnd; ) values.push(this.#value(field, varint, end))
  }

  #value({ name, kind, wireType: expected }: Named, wireType: number, end: number): unknown {
    if (wireType !== expected) throw new WireError(`the field ${name} has the wrong type`)
    if (++this.#values > valuesMax) throw new WireError(`a message may have ${valuesMax} values`)
    if (kind === 'long') return this.#long()
    if (kind === 'int') return Number(this.#long())
    if (kind === 'bool') return this.#long() !== 0
    const to = kind === 'double' ? this.#at + 8 : this.#endOfField(end)
    if (typeof kind === 'object') return this.message(kind, to)
    if (to > end) throw new WireError('a field is longer than its message')
    const from = this.#at
    this.#at = to
    if (kind === 'double') return this.#bytes.readDoubleLE(from)
    return kind === 'text' ? this.#bytes.toString('utf8', from, to) : this.#bytes.subarray(from, to)
  }

  #skip(wireType: number, end: number): void {
    if (wireType === varint) this.#long()
    else if (wireType === delimited) this.#at = this.#endOfField(end)
    else if (wireType === fixed64 || wireType === fixed32) this.#at += wireType === fixed64 ? 8 : 4
    else throw new WireError('a field has an unknown type')
  }

  #endOfField(end: number): number {
    const length = Number(this.#long())
    if (length < 0 || this.#at + length > end) throw new WireError('a field is longer than its message')
    return this.#at + length
  }

  #long(): Long {
    let value = 0
    for (let scale = 1; scale < 2 ** 49; scale *= 128) {
      const byte = this.#byte()
      value += (byte & 127) * scale
      if (byte < 128) return value
    }
    let large = BigInt(value)
    for (let shift = 49n; shift < 70n; shift += 7n) {
      const byte = this.#byte()
      large |= BigInt(byte & 127) << shift
      if (byte < 128) return longOf(BigInt.asIntN(64, large))
    }
    throw new WireError('a number is too long')
  }

  #byte(): number {
    const byte = this.#bytes[this.#at++]
    if (byte === undefined) throw new WireError('a number is incomplete')
    return byte
  }
}

export function longOf(value: bigint): Long {
  return Number.isSafeInteger(Number(value)) ? Number(value) : value
}

function wireTypeOf(kind: Kind): number {
  if (kind === 'int' || kind === 'long' || kind === 'bool') return varint
  return kind === 'double' ? fixed64 : delimited
}

/** Encodes a message after `before` free bytes, and leaves `after` free bytes behind the message. */
export function encodeMessage<F extends Fields>(fields: F, message: Message<F>, before = 0, after = 0): Buffer {
  const size = writeMessage(0, fields, message)
  const out = Buffer.allocUnsafe(before + size + after)
  if (size > loopBytesMax) scratch.copy(out, before, 0, size)
  else for (let at = 0; at < size; at++) out[before + at] = scratch[at] as number
  scratch = smallScratch
  return out
}

/** Messages are written here first, because their size is not known in advance. */
const smallScratch = Buffer.allocUnsafeSlow(16 * 1024)
let scratch = smallScratch
/** Up to this size, a loop copies faster than a native call. */
const loopBytesMax = 64
/** The largest size of a tag together with a number. */
const scalarBytesMax = 12

function reserve(end: number): void {
  if (end <= scratch.length) return
  const larger = Buffer.allocUnsafeSlow(2 * end)
  scratch.copy(larger)
  scratch = larger
}

function writeMessage(from: number, fields: Fields, message: object): number {
  const { byName } = layoutOf(fields)
  let at = from
  for (const name in message) {
    const value = (message as Record<string, unknown>)[name]
    const field = value === undefined ? undefined : byName.get(name)
    if (field === undefined) continue
    if (field.rule !== 'repeated') at = writeField(at, field, value)
    else for (const each of value as unknown[]) at = writeField(at, field, each)
  }
  return at
}

function writeField(from: number, { number, kind, wireType }: Named, value: unknown): number {
  reserve(from + scalarBytesMax)
  const at = writeLong(scratch, from, number * 8 + wireType)
  if (wireType === varint) return writeLong(scratch, at, kind === 'bool' ? Number(value) : (value as Long))
  if (wireType === fixed64) return scratch.writeDoubleLE(value as number, at)
  if (typeof kind === 'object') return writeNested(at, kind, value as object)
  const length = Buffer.byteLength(value as string | Buffer)
  const start = writeLong(scratch, at, length)
  reserve(start + length)
  if (kind === 'text') scratch.write(value as string, start)
  else scratch.set(value as Buffer, start)
  return start + length
}

/** Leaves one byte for the length, and moves the message if its length needs more. */
function writeNested(at: number, fields: Fields, message: object): number {
  const length = writeMessage(at + 1, fields, message) - at - 1
  if (length >= 128) {
    reserve(at + scalarBytesMax + length)
    scratch.copyWithin(at + varintSize(length), at + 1, at + 1 + length)
  }
  return writeLong(scratch, at, length) + length
}

function writeLong(out: Buffer, from: number, value: Long): number {
  let at = from
  if (typeof value === 'bigint' || value < 0) {
    let rest = BigInt.asUintN(64, BigInt(value))
    for (; rest >= 128n; rest >>= 7n) out[at++] = Number(rest & 127n) | 128
    out[at] = Number(rest)
  } else {
    let rest = value
    for (; rest >= 128; rest = Math.floor(rest / 128)) out[at++] = (rest % 128) | 128
    out[at] = rest
  }
  return at + 1
}
