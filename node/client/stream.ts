/**
 * A WebSocket that reconnects automatically. It stops when its owner closes it, when the peer reports a permanent
 * error, or when the peer has been unreachable for `patienceMs`.
 */
import { type GrapevineError, isError } from '../base/errors.ts'
import type { SocketPath } from '../gateway/http/api/api.ts'
import type { Channel } from '../gateway/http/channel.ts'
import { isPeerGone, type Link } from './link.ts'
import { connectionLost } from './socket.ts'
import { runTask } from './tasks.ts'

export interface StreamParts {
  /** Returns the path to connect to and the first message to send. Called for each connection. */
  opening(isAgain: boolean): Opening | Promise<Opening>
  onText(text: string): void
  onFrame?(bytes: Buffer): void
  /** Called before each message, for each ping, and when a connection has opened. */
  onHeard?(): void
  /** Called when a connection is lost, together with its state. The stream then reconnects, unless it is closed. */
  onLost?(reason: GrapevineError): void
  /** Called when the stream has failed permanently. Not called after `close()`. */
  onFailed(error: unknown): void
}

export interface Opening {
  path: SocketPath
  first?: object
}

/** A connection counts as stable after this time, because a peer that is shutting down ends it sooner (guess). */
const steadyMs = 300
/**
 * How long to retry after a reconnect is refused. For example, the peer can keep a subscription's name reserved for the
 * old connection this long, while it replicates that connection's last acknowledgements.
 */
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
    runTask('keep a stream connected', this.#run())
  }

  get isOpen(): boolean {
    return this.#channel?.open === true && !this.#stop.signal.aborted
  }

  /** The number of the current connection, from 1. The peer's record numbers are valid only within one connection. */
  get connection(): number {
    return this.#connections
  }

  send(message: object): void {
    this.#channel?.send(message)
  }

  sendValue(message: object): void {
    this.#channel?.sendValue(message)
  }

  /** Gives up the present connection, and connects again. */
  reconnect(): void {
    this.#channel?.destroy()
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
    const { endpoint, failover } = this.#link
    const { path, first } = await this.#parts.opening(this.#connections > 0)
    if (this.#stop.signal.aborted) return
    const heard = (act: () => void) => {
      try {
        this.#parts.onHeard?.()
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
      onPing: () => this.#parts.onHeard?.(),
      onClose: () => this.#end(connectionLost()),
    })
    // The first message can hold a position that only the earlier peer understands.
    if (failover !== undefined && endpoint !== this.#link.endpoint) this.#end(connectionLost())
    if (isOver) {
      channel.close()
      return ended.promise
    }
    this.#channel = channel
    this.#connections++
    this.#parts.onHeard?.()
    if (first !== undefined) channel.send(first)
    // Wait before reporting success, because a peer that is shutting down accepts connections and soon ends them.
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
    // The errors below are temporary only during a reconnect. On a stream's first connection, they are final.
    if (!this.#isAgain) return false
    if (isError(reason, 'ApiFailed')) return reason.data.status === 503
    // The peer may still hold our old subscription or group membership. It may also not know the log yet, because an
    // in-memory peer must fetch the list of logs again after a restart.
    const codes = ['SubscriptionInUse', 'GroupInUse', 'NoLog'] as const
    if (!codes.some((code) => isError(reason, code))) return false
    this.#refusedAt ??= performance.now()
    return performance.now() - this.#refusedAt < heldMs
  }
}
