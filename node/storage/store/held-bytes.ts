/** The end of a segment that is synced in the journal, and waits in memory so that many appends share one write. */

import { limits } from '../../base/limits.ts'
import { awaitedElsewhere } from '../../base/tasks.ts'
import { bytesOf, viewOf } from '../../base/wire/bytes.ts'

type Write = (pieces: readonly Uint8Array[], position: number) => Promise<void>

/** Consecutive bytes of the segment. */
interface Run {
  readonly position: number
  /** The bytes are copied, because thousands of small arrays would burden the garbage collector. */
  memory: Uint8Array
  length: number
}

const noBytes = new Uint8Array(0)

export class HeldBytes {
  readonly #total: { heldBytes: number }
  readonly #write: Write
  readonly #runs: Run[] = []
  #bytes = 0
  #writing: Promise<void> | undefined

  /** `total` counts the held bytes of all segments. */
  constructor(total: { heldBytes: number }, write: Write) {
    this.#total = total
    this.#write = write
  }

  startsBefore(position: number): boolean {
    return this.#runs.some((run) => run.position < position)
  }

  add(pieces: readonly Uint8Array[], position: number): void {
    const bytes = bytesOf(pieces)
    const run = this.#runAt(position)
    if (run.length + bytes > run.memory.length) {
      const larger = Buffer.allocUnsafeSlow(2 * (run.length + bytes))
      larger.set(viewOf(run.memory, 0, run.length))
      run.memory = larger
    }
    for (const piece of pieces) {
      run.memory.set(piece, run.length)
      run.length += piece.length
    }
    this.#count(bytes)
    const isDue = this.#bytes >= limits.journalHeldBytesMax || this.#total.heldBytes >= limits.journalHeldTotalBytesMax
    // After a failure, the bytes stay, and the next use of the file reports the error.
    if (isDue) this.written()?.catch(awaitedElsewhere)
  }

  /** Resolves when the file has the bytes that are held now. Returns undefined if there are none. */
  written(): Promise<void> | undefined {
    if (this.#runs.length > 0) this.#writing ??= this.#writeAll()
    return this.#writing
  }

  discard(): void {
    this.#runs.length = 0
    this.#count(-this.#bytes)
  }

  #runAt(position: number): Run {
    const last = this.#runs.at(-1)
    const isBeingWritten = this.#writing !== undefined && last === this.#runs[0]
    if (last !== undefined && last.position + last.length === position && !isBeingWritten) return last
    const run = { position, memory: noBytes, length: 0 }
    this.#runs.push(run)
    return run
  }

  async #writeAll(): Promise<void> {
    try {
      for (let run = this.#runs[0]; run !== undefined; run = this.#runs[0]) {
        await this.#write([viewOf(run.memory, 0, run.length)], run.position)
        this.#runs.shift()
        this.#count(-run.length)
      }
    } finally {
      this.#writing = undefined
    }
  }

  #count(bytes: number): void {
    this.#bytes += bytes
    this.#total.heldBytes += bytes
  }
}
