/** Reads and writes the basic types of Kafka's protocol, and splits a byte stream into requests. */
import { limits } from '../../base/limits.ts'
import { readInt64, writeInt64 } from '../../base/wire/block.ts'
import { ByteReader, ByteWriter } from '../kit/bytes.ts'

/** A request that cannot be parsed. Like Kafka, the peer closes the connection, because no response fits. */
export class MalformedRequest extends Error {}

export class Reader extends ByteReader {
  #items = 0

  int64(): number {
    return readInt64(this.raw(8), 0)
  }

  varint(): number {
    let value = 0
    for (let scale = 1; scale < 2 ** 35; scale *= 128) {
      const byte = this.octet()
      value += (byte & 127) * scale
      if (byte < 128) return value
    }
    throw new MalformedRequest('a number is too long')
  }

  /** Checks the length of an array before any memory is allocated for it. */
  expectItems(count: number): void {
    this.#items += count
    if (count > this.end - this.at) throw this.overrun()
    if (this.#items > limits.kafkaItemsMax)
      throw new MalformedRequest(`a request has more than ${limits.kafkaItemsMax} items`)
  }

  protected overrun(): Error {
    return new MalformedRequest('a field extends beyond its request')
  }
}

/** A byte string up to this size is copied. A larger one becomes a part of its own. */
const copiedMax = 4_096

export class Writer extends ByteWriter {
  readonly #parts: Uint8Array[] = []
  readonly #scratch = Buffer.alloc(8)

  int64(value: number): void {
    writeInt64(this.#scratch, 0, value)
    this.raw(this.#scratch)
  }

  float64(value: number): void {
    this.#scratch.writeDoubleBE(value)
    this.raw(this.#scratch)
  }

  varint(value: number): void {
    let rest = value
    for (; rest >= 128; rest = Math.floor(rest / 128)) this.octet((rest % 128) | 128)
    this.octet(rest)
  }

  part(bytes: Uint8Array): void {
    if (bytes.length <= copiedMax) this.raw(bytes)
    else this.#parts.push(this.take(), bytes)
  }

  /** Returns everything that was written, with its length in front. */
  frame(): Uint8Array[] {
    const parts = [...this.#parts, this.take()]
    const length = Buffer.alloc(4)
    length.writeUInt32BE(parts.reduce((sum, part) => sum + part.length, 0))
    return [length, ...parts]
  }
}

export interface FrameEvents {
  /** Called with the size of a frame, before the frame is received. Throws `MalformedRequest` to refuse the frame. */
  onSize(bytes: number): void
  onFrame(frame: Buffer): void
}

/** Splits a stream into frames that each begin with a 32-bit length. */
export class FrameReader {
  readonly #events: FrameEvents
  #chunks: Buffer[] = []
  #received = 0
  /** The size of the current frame. Undefined while its length is still incomplete. */
  #size: number | undefined

  constructor(events: FrameEvents) {
    this.#events = events
  }

  push(chunk: Buffer): void {
    for (let rest = chunk; rest.length > 0; ) {
      const wanted = this.#size ?? 4
      const taken = rest.subarray(0, wanted - this.#received)
      rest = rest.subarray(taken.length)
      this.#chunks.push(taken)
      this.#received += taken.length
      // A client that sends a few bytes at a time must not fill the memory with chunks.
      if (this.#chunks.length > 1_024 + this.#received / 256) this.#chunks = [Buffer.concat(this.#chunks)]
      if (this.#received === wanted) this.#onComplete()
    }
  }

  #onComplete(): void {
    const bytes = this.#chunks.length === 1 ? (this.#chunks[0] as Buffer) : Buffer.concat(this.#chunks, this.#received)
    const isLength = this.#size === undefined
    this.#chunks = []
    this.#received = 0
    this.#size = isLength ? bytes.readUInt32BE() : undefined
    if (this.#size === 0) throw new MalformedRequest('a request is empty')
    if (this.#size === undefined) this.#events.onFrame(bytes)
    else this.#events.onSize(this.#size)
  }
}
