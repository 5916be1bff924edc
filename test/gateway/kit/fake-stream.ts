/** A byte stream without a socket, whose client reads only when the test says so. */
import type { ByteStream, StreamEvents } from '../../../node/gateway/kit/stream.ts'

export class FakeStream implements ByteStream {
  readonly ends = {
    remoteHost: '127.0.0.1',
    remotePort: 40_000,
    localHost: '127.0.0.1',
    localPort: 5_672,
    isSecure: false,
    certifiedName: undefined,
  }
  #events: StreamEvents | undefined
  readonly #unread: Uint8Array[] = []
  isPaused = false
  isEnded = false
  isDestroyed = false

  start(events: StreamEvents): void {
    this.#events = events
  }

  write(chunks: readonly Uint8Array[]): void {
    this.#unread.push(...chunks)
  }

  setPaused(isPaused: boolean): void {
    this.isPaused = isPaused
  }

  end(): void {
    this.isEnded = true
  }

  destroy(): void {
    if (!this.isDestroyed) queueMicrotask(() => this.#events?.onClosed())
    this.isDestroyed = true
  }

  /** The client sends bytes. */
  send(chunk: Buffer): void {
    this.#events?.onData(chunk)
  }

  /** The client reads all output. */
  read(): Uint8Array[] {
    const chunks: Uint8Array[] = []
    while (this.#unread.length > 0) {
      chunks.push(...this.#unread.splice(0))
      this.#events?.onSent()
    }
    return chunks
  }
}
