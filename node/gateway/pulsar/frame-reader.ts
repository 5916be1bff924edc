/** Splits the input of a connection into frames. */
import { entryBlockHeaderBytes } from '../../base/wire/block.ts'
import { WireError } from '../../base/wire/error.ts'
import type { Budget } from '../kit/budget.ts'
import { PartialBytes } from '../kit/partial.ts'
import { decodeFrame, type Frame } from './frames.ts'

export interface FrameReceiver {
  /** The limit for the next frame, or undefined if the connection has ended. */
  sizeMax(): number | undefined
  onFrame(frame: Frame, size: number): void
}

/** Reserves space before a frame that spans chunks, so that a block header can be added without copying the entry. */
const room = new Uint8Array(entryBlockHeaderBytes)
const sizeBytes = 4
const frameAt = room.length + sizeBytes

export class FrameReader {
  readonly #receiver: FrameReceiver
  readonly #partial: PartialBytes

  constructor(budget: Budget, receiver: FrameReceiver) {
    this.#receiver = receiver
    this.#partial = new PartialBytes(budget, () => new WireError('the connection has used up its memory'))
  }

  /** Throws `WireError`. */
  onData(chunk: Buffer): void {
    for (let at = 0; at < chunk.length && this.#receiver.sizeMax() !== undefined; ) {
      const hasSize = this.#partial.size === 0 && at + sizeBytes <= chunk.length
      const end = hasSize ? at + sizeBytes + this.#sizeAt(chunk, at) : Number.POSITIVE_INFINITY
      if (end > chunk.length) at = this.#collect(chunk, at)
      else {
        this.#receiver.onFrame(decodeFrame(chunk.subarray(at + sizeBytes, end)), end - at - sizeBytes)
        at = end
      }
    }
  }

  close(): void {
    this.#partial.clear()
  }

  /** Collects the bytes of one frame. Returns the position of the first byte of `chunk` that is left. */
  #collect(chunk: Buffer, from: number): number {
    let bytes = this.#partial.add(this.#partial.size === 0 ? room : room.subarray(0, 0))
    for (let at = from; ; ) {
      const wanted = frameAt + (bytes.length < frameAt ? 0 : this.#sizeAt(bytes, room.length))
      if (bytes.length === wanted) {
        this.#partial.clear()
        this.#receiver.onFrame(decodeFrame(bytes.subarray(frameAt), true), wanted - frameAt)
        return at
      }
      if (at === chunk.length) return at
      const piece = chunk.subarray(at, at + wanted - bytes.length)
      bytes = this.#partial.add(piece, wanted)
      at += piece.length
    }
  }

  #sizeAt(bytes: Buffer, at: number): number {
    const size = bytes.readUInt32BE(at)
    const sizeMax = this.#receiver.sizeMax() ?? 0
    if (size > sizeMax)
      throw new WireError(`it has ${size} bytes, and the limit is ${sizeMax}. Does the client expect TLS?`)
    return size
  }
}
