/** Reads and writes the basic types of binary protocols. Numbers are big endian. */

const wordSize = 2 ** 32

export abstract class ByteReader {
  readonly bytes: Buffer
  readonly end: number
  at: number

  constructor(bytes: Buffer, at = 0, end = bytes.length) {
    this.bytes = bytes
    this.at = at
    this.end = end
  }

  octet(): number {
    return this.bytes[this.#skip(1)] as number
  }

  short(): number {
    return this.bytes.readUInt16BE(this.#skip(2))
  }

  long(): number {
    return this.bytes.readUInt32BE(this.#skip(4))
  }

  /** Reads a 64-bit integer. The result is exact up to 2^53, and delivery tags and sizes are never larger. */
  longlong(): number {
    return this.long() * wordSize + this.long()
  }

  shortstr(): string {
    const length = this.octet()
    const start = this.#skip(length)
    return this.bytes.toString('utf8', start, this.at)
  }

  /** Reads `length` bytes of text. `decode` is called only if the bytes are not valid UTF-8. */
  text(length: number, decode: (bytes: Buffer) => string): string {
    const start = this.#skip(length)
    const text = this.bytes.toString('utf8', start, this.at)
    return text.includes('\ufffd') ? decode(this.bytes.subarray(start, this.at)) : text
  }

  /** Reads bytes with a 32-bit length prefix. The result is a view, not a copy. */
  longstr(): Buffer {
    return this.raw(this.long())
  }

  /** Returns a view of the next `length` bytes. */
  raw(length: number): Buffer {
    const start = this.#skip(length)
    return this.bytes.subarray(start, this.at)
  }

  /** Returns the protocol's error for a field that extends past `end`. */
  protected abstract overrun(): Error

  #skip(length: number): number {
    const start = this.at
    if (start + length > this.end) throw this.overrun()
    this.at = start + length
    return start
  }
}

const sizeMin = 256
const none = Buffer.alloc(0)

/** A buffer that grows as needed. `take` returns the bytes written so far and empties the writer. */
export class ByteWriter {
  #bytes = none
  #at = 0
  /** The minimum size of the next buffer, estimated from the size of the previous output. */
  #expected = sizeMin

  get size(): number {
    return this.#at
  }

  /** Returns the written bytes. The writer gives up its buffer, so that an idle connection holds no memory. */
  take(): Buffer {
    const taken = this.#bytes.subarray(0, this.#at)
    this.#expected = Math.max(sizeMin, this.#at)
    this.#bytes = none
    this.#at = 0
    return taken
  }

  octet(value: number): void {
    const at = this.#reserve(1)
    this.#bytes[at] = value
  }

  short(value: number): void {
    const at = this.#reserve(2)
    this.#bytes.writeUInt16BE(value, at)
  }

  long(value: number): void {
    const at = this.#reserve(4)
    this.#bytes.writeUInt32BE(value, at)
  }

  longlong(value: number): void {
    this.long(Math.floor(value / wordSize))
    this.long(value % wordSize)
  }

  /** Writes text with a one-byte length. Longer text is truncated to 255 bytes, at a character boundary. */
  shortstr(text: string): void {
    const start = this.#reserve(256)
    const length = this.#bytes.write(text, start + 1, 255)
    this.#bytes[start] = length
    this.#at = start + 1 + length
  }

  /** Writes text that is known to be ASCII. A loop is faster than a native call for short text. */
  ascii(text: string): void {
    const at = this.#reserve(text.length)
    for (let i = 0; i < text.length; i++) this.#bytes[at + i] = text.charCodeAt(i)
  }

  longstr(value: Uint8Array): void {
    this.long(value.length)
    this.raw(value)
  }

  raw(value: Uint8Array): void {
    const at = this.#reserve(value.length)
    this.#bytes.set(value, at)
  }

  /** Calls `write`, and prefixes its output with the output's length as a 32-bit number. */
  sized(write: () => void): void {
    const start = this.#reserve(4)
    write()
    this.longAt(start, this.#at - start - 4)
  }

  /** `octetAt`, `longAt` and `longlongAt` overwrite bytes that were already written, at the offset `at`. */
  octetAt(at: number, value: number): void {
    this.#bytes[at] = value
  }

  longAt(at: number, value: number): void {
    this.#bytes.writeUInt32BE(value, at)
  }

  longlongAt(at: number, value: number): void {
    this.longAt(at, Math.floor(value / wordSize))
    this.longAt(at + 4, value % wordSize)
  }

  /**
   * Reserves `length` bytes and returns their offset. This method may replace `#bytes` with a larger buffer, so read
   * `#bytes` only after the call.
   */
  #reserve(length: number): number {
    const start = this.#at
    if (start + length > this.#bytes.length) {
      const larger = Buffer.allocUnsafe(Math.max(this.#expected, 2 * (start + length)))
      this.#bytes.copy(larger, 0, 0, start)
      this.#bytes = larger
    }
    this.#at = start + length
    return start
  }
}
