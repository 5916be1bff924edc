/**
 * Reads and writes WebSocket frames (RFC 6455, section 5). The reader passes data on as it arrives and never collects a
 * message, so the limits of the protocol inside also bound the memory that a WebSocket takes.
 */

export const opcodes = { continuation: 0, text: 1, binary: 2, close: 8, ping: 9, pong: 10 } as const

const known = new Set<number>(Object.values(opcodes))
const finalBit = 0x80
const maskBit = 0x80
const controlBytesMax = 125
const nothing: Buffer = Buffer.alloc(0)

export interface Received {
  /** The payload of all data frames. */
  data: Buffer
  /** The offsets in `data` at which a message ends. */
  readonly ends: number[]
  /** The payload of the last ping. Earlier pings need no answer. */
  ping?: Buffer
  /** The status code with which the server must close the WebSocket. */
  closeCode?: number
}

export function frameHeaderOf(opcode: number, length: number): Buffer {
  if (length <= controlBytesMax) return Buffer.of(finalBit | opcode, length)
  if (length <= 0xffff) return Buffer.of(finalBit | opcode, 126, length >> 8, length & 0xff)
  const header = Buffer.of(finalBit | opcode, 127, 0, 0, 0, 0, 0, 0, 0, 0)
  header.writeUInt32BE(length, 6)
  return header
}

export class FrameReader {
  /** The beginning of a frame header, or of a control frame. */
  #partial = nothing
  /** The bytes of the current data frame that have not arrived yet. */
  #left = 0
  readonly #mask = Buffer.alloc(4)
  #maskAt = 0
  #isInMessage = false

  /** Do not call this again after a result with a `closeCode`. */
  read(chunk: Buffer): Received {
    const bytes = this.#partial.length === 0 ? chunk : Buffer.concat([this.#partial, chunk])
    const data = Buffer.allocUnsafe(bytes.length)
    const received: Received = { data, ends: [] }
    let at = 0
    let size = 0
    while (at < bytes.length && received.closeCode === undefined) {
      const count = Math.min(this.#left, bytes.length - at)
      this.#unmask(bytes.subarray(at, at + count), data, size)
      this.#left -= count
      size += count
      const next = count > 0 ? at + count : this.#begin(bytes, at, received)
      if (next === at) break
      const isData = count > 0 || ((bytes[at] as number) & ~finalBit) < opcodes.close
      if (isData && this.#left === 0 && !this.#isInMessage) received.ends.push(size)
      at = next
    }
    this.#partial = at === bytes.length ? nothing : Buffer.from(bytes.subarray(at))
    received.data = data.subarray(0, size)
    return received
  }

  /** Reads a frame header, or a whole control frame. Returns the offset after it, or `at` if it is incomplete. */
  #begin(bytes: Buffer, at: number, received: Received): number {
    if (bytes.length - at < 2) return at
    const [first, second] = [bytes[at] as number, bytes[at + 1] as number]
    const [opcode, isFinal, short] = [first & ~finalBit, first >= finalBit, second & ~maskBit]
    const isControl = opcode >= opcodes.close
    const isInOrder = isControl
      ? isFinal && short <= controlBytesMax
      : this.#isInMessage === (opcode === opcodes.continuation)
    if (!known.has(opcode) || second < maskBit || !isInOrder) {
      received.closeCode = 1002
      return at
    }
    const start = at + (short === 127 ? 14 : short === 126 ? 8 : 6)
    if (start + (isControl ? short : 0) > bytes.length) return at
    bytes.copy(this.#mask, 0, start - 4, start)
    this.#maskAt = 0
    if (!isControl) {
      this.#left =
        short < 126 ? short : short === 126 ? bytes.readUInt16BE(at + 2) : Number(bytes.readBigUInt64BE(at + 2))
      this.#isInMessage = !isFinal
      return start
    }
    if (opcode === opcodes.close) received.closeCode = 1000
    if (opcode === opcodes.ping) {
      received.ping = Buffer.alloc(short)
      this.#unmask(bytes.subarray(start, start + short), received.ping, 0)
    }
    return start + short
  }

  #unmask(from: Buffer, to: Buffer, offset: number): void {
    const mask = this.#mask
    const maskAt = this.#maskAt
    for (let at = 0; at < from.length; at++)
      to[offset + at] = (from[at] as number) ^ (mask[(maskAt + at) & 3] as number)
    this.#maskAt = (maskAt + from.length) & 3
  }
}
