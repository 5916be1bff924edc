/**
 * Speeds up the parsing of published messages. Most applications publish messages that differ only in their bodies. A
 * `PublishPattern` stores the bytes that precede the body of one such message. If a later message starts with the same
 * bytes, apart from the body size, its frames need not be parsed. Comparing bytes is much faster than parsing.
 */
import { limits } from '../../base/limits.ts'
import { endMark, frameHeadSize, frameOverhead, frameTypes } from './frames.ts'

/**
 * The offset of the low 32 bits of the body size in a content header. Before them come the class id (2 bytes), the
 * weight field (2 bytes) and the high 32 bits of the size (4 bytes).
 */
const sizeAt = 2 + 2 + 4
const sizeBytes = 4

export class PublishPattern {
  readonly #bytes: Uint8Array
  readonly #sizeAt: number

  private constructor(bytes: Uint8Array, sizeAt: number) {
    this.#bytes = bytes
    this.#sizeAt = sizeAt
  }

  /**
   * Creates a pattern from a message whose method frame begins at `start` and whose body begins at `body`. Returns
   * undefined if unrelated frames lie between these two offsets.
   */
  static of(bytes: Buffer, start: number, body: number): PublishPattern | undefined {
    const header = start + bytes.readUInt32BE(start + 3) + frameOverhead
    if (header + frameHeadSize > body || bytes[header] !== frameTypes.header) return undefined
    if (header + bytes.readUInt32BE(header + 3) + frameOverhead + frameHeadSize !== body) return undefined
    return new PublishPattern(new Uint8Array(bytes.subarray(start, body)), header - start + frameHeadSize + sizeAt)
  }

  /** The number of bytes before the body. */
  get length(): number {
    return this.#bytes.length
  }

  /**
   * Returns the body size of the message at offset `at`. Returns 0 unless that message matches the pattern, is
   * completely contained in `bytes`, and has exactly one body frame.
   */
  bodySizeAt(bytes: Buffer, at: number): number {
    const { length } = this.#bytes
    const body = at + length
    if (body >= bytes.length) return 0
    const bodySizeAt = length - sizeBytes
    if (!this.#isEqual(bytes, at, 0, this.#sizeAt)) return 0
    if (!this.#isEqual(bytes, at, this.#sizeAt + sizeBytes, bodySizeAt)) return 0
    const size = bytes.readUInt32BE(at + bodySizeAt)
    if (size !== bytes.readUInt32BE(at + this.#sizeAt) || size > limits.amqpFrameBytesMax - frameOverhead) return 0
    return bytes[body + size] === endMark ? size : 0
  }

  #isEqual(bytes: Buffer, at: number, from: number, to: number): boolean {
    for (let i = from; i < to; i++) if (bytes[at + i] !== this.#bytes[i]) return false
    return true
  }
}
