/** Splits a client's bytes into frames, each of which begins with its length. */
import { limits } from '../../base/limits.ts'
import type { Budget } from '../kit/budget.ts'
import { ProtocolError } from './errors.ts'

const lengthBytes = 4
const none = Buffer.alloc(0)

export class FrameReader {
  readonly #budget: Pick<Budget, 'keep' | 'release' | 'onProgress'>
  readonly #onFrame: (frame: Buffer) => void
  /** The bytes of a length that is not complete yet. */
  #head: Buffer = none
  #partial: { frame: Buffer; filled: number } | undefined
  sizeMax: number = limits.openWireGreetingBytesMax

  constructor(budget: Pick<Budget, 'keep' | 'release' | 'onProgress'>, onFrame: (frame: Buffer) => void) {
    this.#budget = budget
    this.#onFrame = onFrame
  }

  /** The frames may be views of `chunk`. Throws `ProtocolError`. */
  read(chunk: Buffer): void {
    const bytes = this.#head.length === 0 ? chunk : Buffer.concat([this.#head, chunk])
    let at = this.#fill(bytes, 0)
    while (bytes.length - at >= lengthBytes) {
      const size = bytes.readUInt32BE(at)
      if (size > this.sizeMax) throw new ProtocolError(`a frame of ${size} bytes is larger than ${this.sizeMax}`)
      at += lengthBytes
      if (bytes.length - at >= size) {
        this.#onFrame(bytes.subarray(at, at + size))
        at += size
        continue
      }
      if (!this.#budget.keep(size)) throw new ProtocolError('the open transactions leave no room for another frame')
      this.#partial = { frame: Buffer.allocUnsafe(size), filled: 0 }
      at = this.#fill(bytes, at)
    }
    this.#head = at === bytes.length ? none : Buffer.from(bytes.subarray(at))
  }

  /** Continues the partial frame, if there is one. Returns the offset of the first byte that was not used. */
  #fill(bytes: Buffer, at: number): number {
    const partial = this.#partial
    if (partial === undefined) return at
    const copied = bytes.copy(partial.frame, partial.filled, at)
    partial.filled += copied
    this.#budget.onProgress()
    if (partial.filled === partial.frame.length) {
      this.#partial = undefined
      this.#budget.release(partial.frame.length)
      this.#onFrame(partial.frame)
    }
    return at + copied
  }
}
