/**
 * Encodes and decodes field tables, which map names to typed values. The type codes are RabbitMQ's, which differ from
 * the published specification. Integers are written as `I` or `l`, and strings as `S`.
 */
import { limits } from '../../base/limits.ts'
import { type ByteReader, ByteWriter } from './bytes.ts'
import { AmqpError } from './errors.ts'

export type FieldValue = string | number | bigint | boolean | null | Date | Uint8Array | FieldValue[] | Table
export interface Table {
  readonly [name: string]: FieldValue
}

export function readTable(from: ByteReader, depth = 0): Table {
  const end = endOf(from)
  const table: Record<string, FieldValue> = Object.create(null)
  while (from.at < end) {
    const name = from.shortstr()
    table[name] = readValue(from, depth)
  }
  checkEnd(from, end)
  return table
}

function readArray(from: ByteReader, depth: number): FieldValue[] {
  const end = endOf(from)
  const values: FieldValue[] = []
  while (from.at < end) values.push(readValue(from, depth))
  checkEnd(from, end)
  return values
}

function endOf(from: ByteReader): number {
  const size = from.long()
  const end = from.at + size
  if (end > from.end) throw new AmqpError('SYNTAX_ERROR', 'a table is longer than its frame')
  return end
}

function checkEnd(from: ByteReader, end: number): void {
  if (from.at !== end) throw new AmqpError('SYNTAX_ERROR', 'the size of a table does not match its fields')
}

function readValue(from: ByteReader, depth: number): FieldValue {
  const type = String.fromCharCode(from.octet())
  switch (type) {
    case 't':
      return from.octet() !== 0
    case 'b':
      return from.raw(1).readInt8()
    case 'B':
      return from.octet()
    case 's':
      return from.raw(2).readInt16BE()
    case 'u':
      return from.short()
    case 'I':
      return from.raw(4).readInt32BE()
    case 'i':
      return from.long()
    case 'l':
    case 'L':
      return whole(from.raw(8).readBigInt64BE())
    case 'f':
      return from.raw(4).readFloatBE()
    case 'd':
      return from.raw(8).readDoubleBE()
    case 'D': {
      const scale = from.octet()
      return from.long() / 10 ** scale
    }
    case 'S':
      return from.longstr().toString()
    case 'x':
      return from.longstr()
    case 'T':
      return dateOf(from.raw(8).readBigUInt64BE())
    case 'V':
      return null
    case 'A':
    case 'F':
      if (depth >= limits.amqpTableDepthMax) throw new AmqpError('SYNTAX_ERROR', 'a table is nested too deeply')
      return type === 'A' ? readArray(from, depth + 1) : readTable(from, depth + 1)
    default:
      throw new AmqpError('SYNTAX_ERROR', `a table has a field of the unknown type ${JSON.stringify(type)}`)
  }
}

/**
 * A timestamp outside the range of `Date`, for example from a client that sends microseconds instead of seconds. It is
 * printed as the number that the client sent.
 */
class FarDate extends Date {
  readonly count: bigint

  constructor(count: bigint) {
    super(Number.NaN)
    this.count = count
  }

  override toISOString(): string {
    return String(this.count)
  }

  override toJSON(): string {
    return this.toISOString()
  }
}

function dateOf(seconds: bigint): Date {
  const date = new Date(Number(seconds) * 1_000)
  return Number.isNaN(date.getTime()) ? new FarDate(seconds) : date
}

const whole = (value: bigint) => (Number.isSafeInteger(Number(value)) ? Number(value) : value)

export function writeTable(to: ByteWriter, table: Table): void {
  to.sized(() => {
    for (const name in table) {
      const value = table[name]
      if (value !== undefined) writeField(to, name, value)
    }
  })
}

function writeField(to: ByteWriter, name: string, value: FieldValue): void {
  to.shortstr(name)
  writeValue(to, value)
}

const type = (letter: string) => letter.charCodeAt(0)
const [boolean, int, long, double] = [type('t'), type('I'), type('l'), type('d')]
const [text, binary, time, none, array, nested] = [type('S'), type('x'), type('T'), type('V'), type('A'), type('F')]
const intMax = 2 ** 31

function writeValue(to: ByteWriter, value: FieldValue): void {
  if (typeof value === 'string') {
    to.octet(text)
    to.longstr(Buffer.from(value))
  } else if (typeof value === 'number') writeNumber(to, value)
  else if (typeof value === 'bigint') {
    to.octet(long)
    to.raw(eight((bytes) => bytes.writeBigInt64BE(BigInt.asIntN(64, value))))
  } else if (typeof value === 'boolean') {
    to.octet(boolean)
    to.octet(value ? 1 : 0)
  } else if (value === null) to.octet(none)
  else if (value instanceof Uint8Array) {
    to.octet(binary)
    to.longstr(value)
  } else if (value instanceof Date) {
    to.octet(time)
    if (value instanceof FarDate) to.raw(eight((bytes) => bytes.writeBigUInt64BE(value.count)))
    else to.longlong(Math.floor(value.getTime() / 1_000))
  } else if (Array.isArray(value)) {
    to.octet(array)
    to.sized(() => {
      for (const each of value) writeValue(to, each)
    })
  } else {
    to.octet(nested)
    writeTable(to, value)
  }
}

function writeNumber(to: ByteWriter, value: number): void {
  if (!Number.isSafeInteger(value) || Object.is(value, -0)) {
    to.octet(double)
    to.raw(eight((bytes) => bytes.writeDoubleBE(value)))
  } else if (value >= -intMax && value < intMax) {
    to.octet(int)
    to.long(value >>> 0)
  } else {
    to.octet(long)
    to.raw(eight((bytes) => bytes.writeBigInt64BE(BigInt(value))))
  }
}

function eight(write: (bytes: Buffer) => void): Buffer {
  const bytes = Buffer.alloc(8)
  write(bytes)
  return bytes
}

/** New values by field name. The value undefined removes a field. */
export type FieldChanges = Readonly<Record<string, FieldValue | undefined>>

/** Applies `changes` to an encoded table. All other fields are preserved byte for byte. */
export function withFields(from: ByteReader, changes: FieldChanges): Buffer {
  const end = endOf(from)
  const to = new ByteWriter()
  to.sized(() => {
    while (from.at < end) {
      const start = from.at
      const name = from.shortstr()
      readValue(from, 0)
      if (!Object.hasOwn(changes, name)) to.raw(from.bytes.subarray(start, from.at))
    }
    for (const [name, value] of Object.entries(changes)) if (value !== undefined) writeField(to, name, value)
  })
  return to.take()
}
