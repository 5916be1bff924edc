/** Collects bytes that arrive in pieces, such as a frame that spans several chunks. They count towards the budget. */
import type { Budget } from './budget.ts'

const none: Buffer = Buffer.alloc(0)
/** How much memory a client gets merely by announcing a size. */
const trustedBytesMax = 256 * 1024

export class PartialBytes {
  readonly #budget: Pick<Budget, 'keep' | 'release' | 'onProgress'>
  readonly #refusal: () => Error
  #buffer = none
  size = 0

  /** `refusal` returns the protocol's error for a connection that is over its budget. */
  constructor(budget: Pick<Budget, 'keep' | 'release' | 'onProgress'>, refusal: () => Error) {
    this.#budget = budget
    this.#refusal = refusal
  }

  /**
   * Appends a copy of `piece`, and returns all bytes so far. The result stays valid, even after `clear`. `expected` is
   * the final size, if it is known.
   */
  add(piece: Uint8Array, expected?: number): Buffer {
    const size = this.size + piece.length
    if (size > this.#buffer.length) {
      // Doubling keeps the copying linear, however small the pieces are.
      const doubled = 2 * this.size
      const ahead = expected === undefined ? doubled : Math.min(expected, Math.max(doubled, trustedBytesMax))
      const capacity = Math.max(size, ahead)
      if (!this.#budget.keep(capacity - this.#buffer.length)) throw this.#refusal()
      const larger = Buffer.allocUnsafeSlow(capacity)
      this.#buffer.copy(larger, 0, 0, this.size)
      this.#buffer = larger
    }
    this.#buffer.set(piece, this.size)
    this.size = size
    this.#budget.onProgress()
    return this.#buffer.subarray(0, size)
  }

  /** Returns the collected bytes followed by `chunk`. If there are none, returns `chunk` itself. */
  join(chunk: Buffer): Buffer {
    return this.size === 0 ? chunk : this.add(chunk)
  }

  /** Keeps the unread end of a result of `join`, from the offset `from` on. */
  keepRest(bytes: Buffer, from: number): void {
    if (from === 0 && this.size > 0) return
    this.clear()
    if (from < bytes.length) this.add(bytes.subarray(from))
  }

  clear(): void {
    this.#budget.release(this.#buffer.length)
    this.#buffer = none
    this.size = 0
  }
}
