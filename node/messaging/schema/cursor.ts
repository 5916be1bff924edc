/** Reads the numbers and byte strings of Avro's and Protobuf's binary encodings. The methods throw `Misfit`. */
import { Misfit } from './compiled.ts'

export class Cursor {
  readonly #bytes: Buffer
  #at = 0

  constructor(bytes: Buffer) {
    this.#bytes = bytes
  }

  get left(): number {
    return this.#bytes.length - this.#at
  }

  take(count: number): Buffer {
    if (count < 0 || count > this.left) throw new Misfit('is cut off')
    this.#at += count
    return this.#bytes.subarray(this.#at - count, this.#at)
  }

  /** Reads an unsigned varint. The result is a `bigint` only if a number could not hold it. */
  varint(): number | bigint {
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
      if (byte < 128) return BigInt.asUintN(64, large)
    }
    throw new Misfit('has a number of more than ten bytes')
  }

  zigzag(): number | bigint {
    const value = this.varint()
    if (typeof value === 'bigint') return (value >> 1n) ^ -(value & 1n)
    return value % 2 === 0 ? value / 2 : -(value + 1) / 2
  }

  #byte(): number {
    const byte = this.#bytes[this.#at]
    if (byte === undefined) throw new Misfit('is cut off')
    this.#at++
    return byte
  }
}
