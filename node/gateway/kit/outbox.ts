/** The output for one client. Collects the bytes of one turn of the event loop, and writes them together. */
import { limits } from '../../limits.ts'
import type { Clock } from '../contract.ts'
import type { Budget } from './budget.ts'
import { ByteWriter } from './bytes.ts'
import type { ByteStream } from './stream.ts'

export interface OutboxParts {
  stream: ByteStream
  clock: Clock
  budget: Budget
  /** Called when `isFull` may no longer be true. */
  onRoom(): void
}

/** Copying a larger part costs more than writing it by itself. */
const copiedMax = 8_192
/** One write takes about this much, so that the progress of a slow client shows, and TLS encrypts no more at once. */
const writeBytes = limits.clientUnsentBytesMax

export class Outbox {
  readonly #parts: OutboxParts
  /** Call `schedule` after writing here. */
  readonly writer = new ByteWriter()
  #chunks: Uint8Array[] = []
  /** The size of the write that is in progress, in bytes. */
  #writing = 0
  #willSend = false
  #isEnded = false
  /** `isFull` was true since the last call of `onRoom`, so a consumer may be waiting. */
  #isRoomAwaited = false

  constructor(parts: OutboxParts) {
    this.#parts = parts
  }

  /** Whether the client must get no more messages now. `onRoom` is called when that is over. */
  get isFull(): boolean {
    const isFull = !this.#parts.budget.hasRoomToSend(this.writer.size)
    this.#isRoomAwaited ||= isFull
    return isFull
  }

  get isEmpty(): boolean {
    return this.#writing === 0 && this.#chunks.length === 0 && this.writer.size === 0
  }

  /** Adds bytes that never change. Large ones are not copied, so many clients can share them. */
  add(part: Uint8Array): void {
    if (part.length <= copiedMax) {
      this.writer.raw(part)
      return
    }
    this.#cut()
    this.#push(part)
  }

  schedule(): void {
    if (this.#willSend) return
    this.#willSend = true
    // Runs after all promises of this turn.
    process.nextTick(() => this.flush())
  }

  flush(): void {
    this.#willSend = false
    // While the stream is busy, small frames gather in one buffer.
    if (this.#writing === 0 || this.writer.size > limits.clientSmallBytes) this.#cut()
    if (this.#writing > 0 || this.#chunks.length === 0) return
    let count = 0
    while (count < this.#chunks.length && this.#writing <= writeBytes)
      this.#writing += (this.#chunks[count++] as Uint8Array).length
    this.#parts.stream.write(this.#chunks.splice(0, count))
  }

  onSent(): void {
    const sent = this.#writing
    this.#writing = 0
    this.#parts.budget.addUnsent(-sent)
    this.flush()
    // The next turn lets other connections go first.
    if (this.#isRoomAwaited) this.#parts.clock.after(0, () => this.announceRoom())
  }

  announceRoom(): void {
    if (!this.#isRoomAwaited || this.#isEnded || this.isFull) return
    this.#isRoomAwaited = false
    this.#parts.onRoom()
  }

  /** Sends all output, and ends the stream. Later output is dropped. */
  end(): void {
    if (this.#isEnded) return
    this.#cut()
    if (this.#chunks.length > 0) this.#parts.stream.write(this.#chunks)
    this.discard()
    this.#parts.stream.end()
  }

  /** Drops all output, now and later. */
  discard(): void {
    this.#isEnded = true
    this.#chunks = []
  }

  #cut(): void {
    if (this.writer.size > 0) this.#push(this.writer.take())
  }

  #push(chunk: Uint8Array): void {
    if (this.#isEnded) return
    this.#chunks.push(chunk)
    this.#parts.budget.addUnsent(chunk.length)
  }
}
