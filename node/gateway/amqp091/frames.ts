/** Reads and writes frames. A frame consists of a type, a channel number, a size, the payload and an end marker. */
import type { ByteWriter } from './bytes.ts'
import { AmqpError } from './errors.ts'

export const frameTypes = { method: 1, header: 2, body: 3, heartbeat: 8 } as const
export const frameHeadSize = 7
export const endMark = 0xce
/** The number of bytes that a frame has in addition to its payload. */
export const frameOverhead = frameHeadSize + 1

/**
 * Handles one frame, whose payload is in `bytes` from `start` to `end`. If the handler also consumes the frames that
 * follow, it returns the offset at which reading continues. Otherwise it returns undefined.
 */
export type OnFrame = (type: number, channel: number, bytes: Buffer, start: number, end: number) => number | undefined

export class FrameReader {
  readonly #onFrame: OnFrame
  /** The chunks of a frame that is not complete yet. */
  #parts: Buffer[] = []
  #size = 0
  /** The number of bytes needed before parsing can continue. */
  #wanted = frameHeadSize
  /** The maximum frame size. */
  sizeMax: number

  constructor(sizeMax: number, onFrame: OnFrame) {
    this.sizeMax = sizeMax
    this.#onFrame = onFrame
  }

  /**
   * Reads the frames in `chunk`. The caller must not modify `chunk` afterwards, because the payloads share its memory.
   * Throws `AmqpError` if a frame is malformed or too large.
   */
  read(chunk: Buffer): void {
    let bytes = chunk
    if (this.#size > 0) {
      this.#parts.push(chunk)
      this.#size += chunk.length
      if (this.#size < this.#wanted) return
      bytes = Buffer.concat(this.#parts, this.#size)
      this.#parts = []
      this.#size = 0
    }
    let at = 0
    this.#wanted = frameHeadSize
    while (bytes.length - at >= frameHeadSize) {
      const size = bytes.readUInt32BE(at + 3) + frameOverhead
      if (size > this.sizeMax)
        throw new AmqpError('FRAME_ERROR', `a frame of ${size} bytes is larger than ${this.sizeMax}`)
      this.#wanted = size
      if (bytes.length - at < size) break
      const end = at + size - 1
      if (bytes[end] !== endMark) throw new AmqpError('FRAME_ERROR', 'a frame does not end where its size says')
      at = this.#onFrame(bytes[at] as number, bytes.readUInt16BE(at + 1), bytes, at + frameHeadSize, end) ?? end + 1
      this.#wanted = frameHeadSize
    }
    if (at === bytes.length) return
    this.#parts = [bytes.subarray(at)]
    this.#size = bytes.length - at
  }
}

/** Writes a complete frame. The callback `write` writes the payload. */
export function writeFrame(to: ByteWriter, type: number, channel: number, write: () => void): void {
  to.octet(type)
  to.short(channel)
  to.sized(write)
  to.octet(endMark)
}

/** Writes only the frame header. The caller appends the payload and the end marker. */
export function writeFrameHead(to: ByteWriter, type: number, channel: number, size: number): void {
  to.octet(type)
  to.short(channel)
  to.long(size)
}
