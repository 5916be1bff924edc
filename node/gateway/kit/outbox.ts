/** Buffers the output for one client, so that the bytes from one turn of the event loop are sent in one write. */
import { limits } from '../../base/limits.ts'
import type { Broker, Clock } from '../contract.ts'
import type { Budget } from './budget.ts'
import { ByteWriter } from './bytes.ts'
import type { ByteStream } from './stream.ts'

export interface OutboxParts {
  stream: ByteStream
  clock: Clock
  budget: Budget
  view: Pick<Broker['view'], 'isFresh'>
  /** Called when `isFull` may have become false. */
  onRoom(): void
}

/** Parts up to this size are copied into the buffer. For a larger part, a separate write is cheaper than a copy. */
const copiedMax = 8_192
/**
 * The approximate maximum size of one socket write. Smaller writes complete more often, which lets us see that a slow
 * client is still reading. They also give TLS less data to encrypt at once.
 */
const writeBytes = limits.clientUnsentBytesMax

export class Outbox {
  readonly #parts: OutboxParts
  /** Call `schedule` after writing to this writer. */
  readonly writer = new ByteWriter()
  sentBytes = 0
  #chunks: Uint8Array[] = []
  /** The size of the write that is in progress, in bytes. */
  #writing = 0
  #willSend = false
  #isEnded = false
  #isStreamLeftOpen = false
  /** True if `isFull` has returned true since the last call of `onRoom`, which means that a consumer may be waiting. */
  #isRoomAwaited = false

  constructor(parts: OutboxParts) {
    this.#parts = parts
  }

  /** Whether deliveries must pause, also while the view is not fresh. `onRoom` is called when they can resume. */
  get isFull(): boolean {
    const isFull = !this.#parts.budget.hasRoomToSend(this.writer.size) || !this.#parts.view.isFresh
    this.#isRoomAwaited ||= isFull
    return isFull
  }

  get isEmpty(): boolean {
    return this.#writing === 0 && this.#chunks.length === 0 && this.writer.size === 0
  }

  /**
   * Appends `part` to the output. The caller must not modify `part` afterwards. A large part is not copied, so that the
   * outboxes of many clients can share it.
   */
  add(part: Uint8Array): void {
    if (part.length <= copiedMax) {
      this.writer.raw(part)
      return
    }
    this.#endChunk()
    this.#push(part)
  }

  /** Appends the parts. On a WebSocket, they form one message, because some clients expect a frame in each message. */
  addMessage(parts: readonly Uint8Array[]): void {
    if (this.#parts.stream.hasMessages) {
      this.#endChunk()
      this.#push(Buffer.concat(parts))
    } else for (const part of parts) this.add(part)
  }

  schedule(): void {
    if (this.#willSend) return
    this.#willSend = true
    // `nextTick` lets the remaining promise callbacks of this turn add their output first.
    process.nextTick(() => this.flush())
  }

  flush(): void {
    this.#willSend = false
    // While a write is in progress, keep collecting small frames in one buffer.
    if (this.#writing === 0 || this.writer.size > limits.clientSmallBytes) this.#endChunk()
    if (this.#writing > 0 || this.#chunks.length === 0) return
    let count = 0
    while (count < this.#chunks.length && this.#writing <= writeBytes)
      this.#writing += (this.#chunks[count++] as Uint8Array).length
    this.#parts.stream.write(this.#chunks.splice(0, count))
  }

  onSent(): void {
    const sent = this.#writing
    this.#writing = 0
    this.sentBytes += sent
    this.#parts.budget.addUnsent(-sent)
    this.flush()
    // Resume in the next turn of the event loop, so that other connections are served first.
    if (this.#isRoomAwaited) this.#parts.clock.after(0, () => this.announceRoom())
  }

  announceRoom(): void {
    if (!this.#isRoomAwaited || this.#isEnded || this.isFull) return
    this.#isRoomAwaited = false
    this.#parts.onRoom()
  }

  /** Sends all output, and ends the stream. Later output is dropped. */
  end(): void {
    if (this.#isEnded && !this.#isStreamLeftOpen) return
    this.finish()
    this.#isStreamLeftOpen = false
    this.#parts.stream.end()
  }

  /** Like `end`, but leaves the stream open. */
  finish(): void {
    if (this.#isEnded) return
    this.#endChunk()
    if (this.#chunks.length > 0) this.#parts.stream.write(this.#chunks)
    this.discard()
    this.#isStreamLeftOpen = true
  }

  /** Drops all pending and future output. */
  discard(): void {
    this.#isEnded = true
    this.#chunks = []
  }

  #endChunk(): void {
    if (this.writer.size > 0) this.#push(this.writer.take())
  }

  #push(chunk: Uint8Array): void {
    if (this.#isEnded) return
    this.#chunks.push(chunk)
    this.#parts.budget.addUnsent(chunk.length)
  }
}
