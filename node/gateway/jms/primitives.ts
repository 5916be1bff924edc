/**
 * ActiveMQ's encoding of typed values: a type byte, and then the value. It is the stored form of the bodies of map and
 * stream messages. OpenWire also uses it for properties.
 */
import { limits } from '../../base/limits.ts'
import { ByteReader, ByteWriter } from '../kit/bytes.ts'
import { JmsError } from './errors.ts'
import { javaBytesOf, javaTextIn } from './java-text.ts'

export type Primitive =
  | { readonly type: 'null' }
  | { readonly type: 'boolean'; readonly value: boolean }
  | { readonly type: 'byte' | 'short' | 'int' | 'float' | 'double'; readonly value: number }
  | { readonly type: 'long'; readonly value: bigint }
  | { readonly type: 'char' | 'string'; readonly value: string }
  | { readonly type: 'bytes'; readonly value: Uint8Array }
  | { readonly type: 'map'; readonly value: ReadonlyMap<string, Primitive> }
  | { readonly type: 'list'; readonly value: readonly Primitive[] }

/** The types in the order of their codes. */
const types = 'null boolean byte char short int long double float string bytes map list'.split(' ')
const longStringCode = 13
const shortStringBytesMax = 0xffff

class Reader extends ByteReader {
  #values = 0

  protected overrun(): Error {
    return new JmsError('invalid-message', 'a typed value is cut short')
  }

  map(depth: number): Map<string, Primitive> {
    const map = new Map<string, Primitive>()
    for (let left = this.long() | 0; left > 0; left--) map.set(javaTextIn(this.raw(this.short())), this.value(depth))
    return map
  }

  value(depth: number): Primitive {
    if (depth > limits.jmsValueDepthMax || ++this.#values > limits.jmsValuesMax)
      throw new JmsError('invalid-message', 'the typed values are too many, or nested too deeply')
    const code = this.octet()
    const type = types[code] as Primitive['type'] | undefined
    switch (type) {
      case 'null':
        return { type }
      case 'boolean':
        return { type, value: this.octet() !== 0 }
      case 'byte':
        return { type, value: (this.octet() << 24) >> 24 }
      case 'char':
        return { type, value: String.fromCharCode(this.short()) }
      case 'short':
        return { type, value: (this.short() << 16) >> 16 }
      case 'int':
        return { type, value: this.long() | 0 }
      case 'long':
        return { type, value: this.raw(8).readBigInt64BE() }
      case 'double':
        return { type, value: this.raw(8).readDoubleBE() }
      case 'float':
        return { type, value: this.raw(4).readFloatBE() }
      case 'string':
        return { type, value: javaTextIn(this.raw(this.short())) }
      case 'bytes':
        return { type, value: this.longstr() }
      case 'map':
        return { type, value: this.map(depth + 1) }
      case 'list':
        return { type, value: this.#list(depth + 1) }
      default:
        if (code === longStringCode) return { type: 'string', value: javaTextIn(this.longstr()) }
        throw new JmsError('invalid-message', `a value has the unknown type ${code}`)
    }
  }

  #list(depth: number): Primitive[] {
    const list: Primitive[] = []
    for (let left = this.long() | 0; left > 0; left--) list.push(this.value(depth))
    return list
  }
}

const readerOf = (bytes: Uint8Array) => new Reader(Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length))

/** Throws `JmsError`. */
export function decodeMap(bytes: Uint8Array): Map<string, Primitive> {
  return bytes.length === 0 ? new Map() : readerOf(bytes).map(0)
}

/** Throws `JmsError`. */
export function decodeStream(bytes: Uint8Array): Primitive[] {
  const from = readerOf(bytes)
  const values: Primitive[] = []
  while (from.at < from.end) values.push(from.value(0))
  return values
}

export function encodeMap(map: ReadonlyMap<string, Primitive>): Buffer {
  const to = new ByteWriter()
  writeMap(to, map)
  return to.take()
}

export function encodeStream(values: readonly Primitive[]): Buffer {
  const to = new ByteWriter()
  for (const value of values) writeValue(to, value)
  return to.take()
}

function writeMap(to: ByteWriter, map: ReadonlyMap<string, Primitive>): void {
  to.long(map.size)
  for (const [name, value] of map) {
    const bytes = javaBytesOf(name).subarray(0, shortStringBytesMax)
    to.short(bytes.length)
    to.raw(bytes)
    writeValue(to, value)
  }
}

const scratch = Buffer.alloc(8)

function writeValue(to: ByteWriter, each: Primitive): void {
  const text = each.type === 'string' ? javaBytesOf(each.value) : undefined
  const isLong = text !== undefined && text.length > shortStringBytesMax
  to.octet(isLong ? longStringCode : types.indexOf(each.type))
  if (text !== undefined) {
    to[isLong ? 'long' : 'short'](text.length)
    to.raw(text)
  } else if (each.type === 'boolean' || each.type === 'byte') to.octet(Number(each.value) & 0xff)
  else if (each.type === 'char') to.short(each.value.charCodeAt(0) || 0)
  else if (each.type === 'short') to.short(each.value & 0xffff)
  else if (each.type === 'int') to.long(each.value >>> 0)
  else if (each.type === 'long') to.raw(scratch.subarray(0, scratch.writeBigInt64BE(BigInt.asIntN(64, each.value))))
  else if (each.type === 'double') to.raw(scratch.subarray(0, scratch.writeDoubleBE(each.value)))
  else if (each.type === 'float') to.raw(scratch.subarray(0, scratch.writeFloatBE(each.value)))
  else if (each.type === 'bytes') to.longstr(each.value)
  else if (each.type === 'map') writeMap(to, each.value)
  else if (each.type === 'list') {
    to.long(each.value.length)
    for (const value of each.value) writeValue(to, value)
  }
}
