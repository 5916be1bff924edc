/**
 * Holds a client's input while the peer must not act on it, and passes it on in order afterwards. The end of the
 * connection waits behind the input, so that sends without an answer still count.
 */
import { limits } from '../../base/limits.ts'

export interface HeldInputParts {
  onData(chunk: Buffer): void
  onClosed(): void
  /** Called when `isFull` may have changed. */
  onChange(): void
  /** Called if a wait fails. The held input is dropped. */
  onFailed(error: unknown): void
}

export class HeldInput {
  /** Whether the client has closed the connection. This is set before the held input is passed on. */
  hasEnded = false
  readonly #parts: HeldInputParts
  #last: Promise<void> | undefined
  #bytes = 0
  #hasFailed = false

  constructor(parts: HeldInputParts) {
    this.#parts = parts
  }

  /** Reading goes on for a while, so that the peer sees whether the client has given up. */
  get isFull(): boolean {
    return this.#bytes > limits.clientHeldBytesMax
  }

  /** Passes the chunk on when `ready` has resolved, and all earlier chunks have passed. */
  add(chunk: Buffer, ready: Promise<void> | undefined): void {
    if (this.#hasFailed) return
    if (ready === undefined && this.#last === undefined) return void this.#parts.onData(chunk)
    const bytes = chunk.length + limits.clientEntryBytes
    this.#count(bytes)
    const pass = () => {
      if (!this.#hasFailed) this.#parts.onData(chunk)
    }
    const fail = (error: unknown) => {
      if (!this.#hasFailed) this.#parts.onFailed(error)
      this.#hasFailed = true
    }
    const last: Promise<void> = Promise.all([this.#last, ready])
      .then(pass)
      .catch(fail)
      .then(() => {
        this.#count(-bytes)
        if (this.#last !== last) return
        this.#last = undefined
        if (this.hasEnded) this.#parts.onClosed()
      })
    this.#last = last
  }

  onClosed(): void {
    this.hasEnded = true
    if (this.#last === undefined) this.#parts.onClosed()
  }

  #count(bytes: number): void {
    const wasFull = this.isFull
    this.#bytes += bytes
    if (wasFull !== this.isFull) this.#parts.onChange()
  }
}
