/** A WebSocket that reconnects until its owner closes it, the peer refuses it for good, or patience ends. */
import { type GrapevineError, isError } from '../errors.ts'
import type { Channel } from '../gateway/http/channel.ts'
import { isPeerGone, type Link } from './link.ts'
import { connectionLost } from './socket.ts'

export interface StreamParts {
  /** The path, and the first message of each connection. */
  opening(): Opening | Promise<Opening>
  onText(text: string): void
  onFrame?(bytes: Buffer): void
  /** All state of the connection is lost. Another follows, unless `close()` is called. */
  onLost?(reason: GrapevineError): void
  /** The stream has ended by itself. */
  onFailed(error: unknown): void
}

export interface Opening {
  path: string
  first?: object
}

/** An API that is about to close refuses within this time (guess). */
const steadyMs = 300
/** The old connection may hold its subscription's name this long, while the peer shares its last acknowledgements. */
const heldMs = 10_000

export class Stream {
  readonly #link: Link
  readonly #parts: StreamParts
  readonly #stop = new AbortController()
  #channel: Channel | undefined
  #end: (reason: unknown) => void = () => undefined
  #connections = 0
  #isAgain = false
  #refusedAt: number | undefined

  constructor(link: Link, parts: StreamParts) {
    this.#link = link
    this.#parts = parts
    void this.#run()
  }

  get isOpen(): boolean {
    return this.#channel?.open === true && !this.#stop.signal.aborted
  }

  /** The number of connections so far. Record numbers belong to one of them. */
  get connection(): number {
    return this.#connections
  }

  send(message: object): void {
    this.#channel?.send(message)
  }

  sendValue(message: object): void {
    this.#channel?.sendValue(message)
  }

  fail(error: unknown): void {
    this.#end(error)
  }

  close(): void {
    this.#stop.abort()
    this.#end(undefined)
    this.#link.leave(this)
  }

  async #run(): Promise<void> {
    const { signal } = this.#stop
    for (let tries = 0; ; tries++) {
      const began = performance.now()
      const reason = await this.#connect().catch((error) => error)
      if (signal.aborted) return
      if (performance.now() - began >= steadyMs) tries = 0
      try {
        if (!this.#isTemporary(reason)) throw reason
        this.#parts.onLost?.(reason)
        if (signal.aborted) return
        await this.#link.wait(this, reason, tries, signal)
      } catch (error) {
        if (signal.aborted) return
        this.close()
        this.#parts.onFailed(error)
        return
      }
    }
  }

  async #connect(): Promise<unknown> {
    const ended = Promise.withResolvers<unknown>()
    let isOver = false
    this.#end = (reason) => {
      isOver = true
      ended.resolve(reason)
    }
    const { path, first } = await this.#parts.opening()
    if (this.#stop.signal.aborted) return
    const heard = (act: () => void) => {
      try {
        act()
      } catch (error) {
        this.#end(error)
      }
    }
    const channel = await this.#link.open(path, {
      onText: (text) => heard(() => this.#parts.onText(text)),
      onFrame: (bytes) =>
        heard(() => {
          this.#parts.onFrame?.(bytes)
          if (!isOver) this.#link.found(this)
        }),
      onClose: () => this.#end(connectionLost()),
    })
    if (isOver) {
      channel.close()
      return ended.promise
    }
    this.#channel = channel
    this.#connections++
    if (first !== undefined) channel.send(first)
    // A peer that is stopping still greets new connections, and refuses them soon after.
    const steady = setTimeout(() => this.#link.found(this), steadyMs)
    const reason = await ended.promise
    clearTimeout(steady)
    this.#channel = undefined
    channel.close()
    return reason
  }

  #isTemporary(reason: unknown): reason is GrapevineError {
    if (isPeerGone(reason)) {
      this.#isAgain = this.#connections > 0
      this.#refusedAt = undefined
      return true
    }
    // A new stream must open once before refusals count as temporary.
    if (!this.#isAgain) return false
    if (isError(reason, 'ApiFailed')) return reason.data.status === 503
    // A peer in memory has to learn of logs again.
    const codes = ['SubscriptionInUse', 'GroupInUse', 'NoLog'] as const
    if (!codes.some((code) => isError(reason, code))) return false
    this.#refusedAt ??= performance.now()
    return performance.now() - this.#refusedAt < heldMs
  }
}
