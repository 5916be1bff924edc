/** Decodes the values of AMQP 1.0. Bytes in the result are views of the input. Every method throws `AmqpError`. */
import { limits } from '../../base/limits.ts'
import { ByteReader } from '../kit/bytes.ts'
import { decodeError } from './errors.ts'
import { type Descriptor, type Entry, isTyped, type Value } from './values.ts'

const describedCode = 0x00
/** The high four bits of a format code give the width of a fixed-size value. */
const fixedWidths: Readonly<Record<number, number>> = { 4: 0, 5: 1, 6: 2, 7: 4, 8: 8, 9: 16 }

export class Decoder extends ByteReader {
  #values = 0

  protected overrun(): Error {
    return decodeError('a value is longer than its frame or message')
  }

  value(depth = 0): Value {
    const code = this.octet()
    if (code !== describedCode) return this.#valueOf(code, depth)
    this.#count(depth)
    return { type: 'described', descriptor: this.#descriptor(depth), value: this.value(depth + 1) }
  }

  /** Reads the beginning of a described value, such as a section of a message. */
  descriptor(): Descriptor {
    if (this.octet() !== describedCode) throw decodeError('expected a described value')
    return this.#descriptor(0)
  }

  /** Moves past a value without decoding its contents. */
  skip(): void {
    let code = this.octet()
    for (; code === describedCode; code = this.octet()) this.#descriptor(0)
    if (code < 0x40) throw decodeError(`0x${code.toString(16)} is not a format code`)
    this.raw(fixedWidths[code >> 4] ?? this.#size(code))
  }

  #descriptor(depth: number): Descriptor {
    const value = this.#valueOf(this.octet(), depth + 1)
    if (isTyped(value) && value.type === 'ulong') return Number(value.value)
    if (isTyped(value) && value.type === 'symbol') return value.value
    throw decodeError('a descriptor must be a ulong or a symbol')
  }

  #count(depth: number): void {
    if (depth > limits.amqp10DepthMax) throw decodeError('the values are nested too deeply')
    if (++this.#values > limits.amqp10ValuesMax) throw decodeError('there are too many values')
  }

  /** A variable-size value has a size of one byte or of four, depending on a bit of its code. */
  #size(code: number): number {
    return code & 0x10 ? this.long() : this.octet()
  }

  #valueOf(code: number, depth: number): Value {
    this.#count(depth)
    switch (code) {
      case 0x40:
        return null
      case 0x41:
      case 0x42:
        return code === 0x41
      case 0x56:
        return this.octet() !== 0
      case 0x45:
        return { type: 'list', value: [] }
      case 0x98:
        return { type: 'uuid', value: this.raw(16) }
      case 0x74:
      case 0x84:
      case 0x94:
        return { type: 'decimal', value: this.raw(fixedWidths[code >> 4] as number) }
      case 0xa0:
      case 0xb0:
        return { type: 'binary', value: this.raw(this.#size(code)) }
      case 0xa1:
      case 0xb1:
        return this.raw(this.#size(code)).toString()
      case 0xa3:
      case 0xb3:
        return { type: 'symbol', value: this.raw(this.#size(code)).toString() }
      default:
        return code >= 0xc0 ? this.#compound(code, depth) : this.#number(code)
    }
  }

  #number(code: number): Value {
    switch (code) {
      case 0x43:
        return { type: 'uint', value: 0 }
      case 0x44:
        return { type: 'ulong', value: 0n }
      case 0x50:
        return { type: 'ubyte', value: this.octet() }
      case 0x51:
        return { type: 'byte', value: this.raw(1).readInt8() }
      case 0x52:
        return { type: 'uint', value: this.octet() }
      case 0x53:
        return { type: 'ulong', value: BigInt(this.octet()) }
      case 0x54:
        return { type: 'int', value: this.raw(1).readInt8() }
      case 0x55:
        return { type: 'long', value: BigInt(this.raw(1).readInt8()) }
      case 0x60:
        return { type: 'ushort', value: this.short() }
      case 0x61:
        return { type: 'short', value: this.raw(2).readInt16BE() }
      case 0x70:
        return { type: 'uint', value: this.long() }
      case 0x71:
        return { type: 'int', value: this.long() | 0 }
      case 0x72:
        return { type: 'float', value: this.raw(4).readFloatBE() }
      case 0x73:
        return { type: 'char', value: this.long() }
      case 0x80:
        return { type: 'ulong', value: this.raw(8).readBigUInt64BE() }
      case 0x81:
      case 0x83:
        return { type: code === 0x81 ? 'long' : 'timestamp', value: this.raw(8).readBigInt64BE() }
      case 0x82:
        return { type: 'double', value: this.raw(8).readDoubleBE() }
      default:
        throw decodeError(`0x${code.toString(16)} is not a format code`)
    }
  }

  #compound(code: number, depth: number): Value {
    const start = this.at
    const kind = code & ~0x10
    if (kind !== 0xc0 && kind !== 0xc1 && kind !== 0xe0)
      throw decodeError(`0x${code.toString(16)} is not a format code`)
    const size = this.#size(code)
    const end = this.at + size
    const count = this.#size(code)
    const values = kind === 0xe0 ? this.#elements(count, depth + 1, end) : this.#items(count, depth + 1)
    if (this.at !== end) throw decodeError('the size of a list, map or array does not match its contents')
    if (kind === 0xc0) return { type: 'list', value: values }
    if (kind === 0xe0) return { type: 'array', value: values, encoded: this.bytes.subarray(start - 1, end) }
    if (count % 2 !== 0) throw decodeError('a map has a key without a value')
    const entries: Entry[] = []
    for (let at = 0; at < count; at += 2) entries.push([values[at] as Value, values[at + 1] as Value])
    return { type: 'map', value: entries }
  }

  #items(count: number, depth: number): Value[] {
    const values: Value[] = []
    while (values.length < count) values.push(this.value(depth))
    return values
  }

  #elements(count: number, depth: number, end: number): Value[] {
    // Some encoders leave the format code out of an empty array.
    if (count === 0 && this.at === end) return []
    let code = this.octet()
    for (; code === describedCode; code = this.octet()) this.#descriptor(depth)
    // Elements without a width take no bytes, so a tiny frame could otherwise make the peer build a huge array.
    if (code >> 4 === 4 && count > this.end) throw decodeError('there are too many values')
    const values: Value[] = []
    while (values.length < count) values.push(this.#valueOf(code, depth))
    return values
  }
}
