/**
 * Tracks the peer's address, and lets streams wait while the peer is unreachable. A single request fails instead of
 * waiting, because only the caller knows whether a retry is safe. With several addresses, a request that is safe to
 * repeat goes to the next peer.
 */

import { setMaxListeners } from 'node:events'
import type { Readable } from 'node:stream'
import { setTimeout as sleep } from 'node:timers/promises'
import { GrapevineError, isError } from '../base/errors.ts'
import type { Answer, Route, RouteOf, SocketPath } from '../gateway/http/api/api.ts'
import type { Channel, ChannelHandler } from '../gateway/http/channel.ts'
import { type ApiEndpoint, endpointOf } from './endpoint.ts'
import { Failover } from './failover.ts'
import type { ConnectionState, LinkOptions } from './link-options.ts'
import {
  type Ask,
  type Asked,
  askFrame,
  askJson,
  askStream,
  askText,
  connectionClosed,
  isClosedHere,
  openChannel,
  wasNotSent,
} from './socket.ts'
import { runTask } from './tasks.ts'

/** Whether the error means that the peer is unreachable or is shutting down, in which case it may be back soon. */
export function isPeerGone(error: unknown): error is GrapevineError {
  return isError(error, 'PeerClosed') || (isError(error, 'ApiFailed') && error.data.status === 0)
}

/**
 * The back-off between connection attempts (guess). It starts short, because a peer's API starts within a second. It
 * grows, because hundreds of streams may be retrying.
 */
const pauseMs = { first: 100, last: 2_000 }

/** Besides the reads, these requests have the same effect if they are made twice. */
const repeatable = /^GET |^POST \/v1\/queue\/(mark|room|receive|browse|stats|configure|job|job\/children)$/

export class Link {
  /** Set if the client has several addresses. */
  readonly failover: Failover | undefined
  readonly #options: LinkOptions
  readonly #waiting = new Set<object>()
  readonly #abandoned = new AbortController()
  #endpoint: ApiEndpoint
  #since = 0
  #isReconnected = false

  constructor(endpoint: ApiEndpoint, options: LinkOptions, all: readonly ApiEndpoint[], onMoved: () => void) {
    this.failover = all.length > 1 ? new Failover(all, endpoint, onMoved) : undefined
    this.#endpoint = endpoint
    this.#options = options
    setMaxListeners(0, this.#abandoned.signal)
  }

  get endpoint(): ApiEndpoint {
    return this.failover?.endpoint ?? this.#endpoint
  }

  readonly ask: Ask = (route, ...[input, signal]) => {
    // A read has a timeout of its own.
    const stop = signal ?? (route.startsWith('GET') ? undefined : this.#abandoned.signal)
    return this.#send(route, (to) => askJson(to, route, ...([input, stop] as Asked<typeof route>)))
  }

  /** Ends the writes that still await their responses, and refuses further ones. */
  abandon(): void {
    this.#abandoned.abort(connectionClosed())
  }

  askFrame<R extends Route>(route: R, ...asked: Asked<R>): Promise<Answer<R> | Buffer> {
    return this.#send(route, (to) => askFrame(to, route, ...asked))
  }

  askStream(route: RouteOf<Readable>): Promise<Readable> {
    return this.#send(route, (to) => askStream(to, route))
  }

  askText(route: RouteOf<string>): Promise<string> {
    return this.#send(route, (to) => askText(to, route))
  }

  open(path: SocketPath, handler: ChannelHandler): Promise<Channel> {
    return this.#send(`GET ${path}`, (to) => openChannel(to, path, handler))
  }

  /** Resolves when `stream` may try to reconnect. Rejects when `patienceMs` has passed or `stop` is aborted. */
  async wait(stream: object, reason: GrapevineError, tries: number, stop: AbortSignal): Promise<void> {
    const { patienceMs = Number.POSITIVE_INFINITY } = this.#options
    const now = performance.now()
    const isFirst = this.#waiting.size === 0
    if (isFirst) this.#since = now
    const leftMs = this.#since + patienceMs - now
    if (leftMs <= 0) {
      this.leave(stream)
      if (patienceMs === 0) throw reason
      const sentence = `the peer has not come back within ${patienceMs / 1_000} s: start the peer, and then try again`
      throw new GrapevineError('ApiFailed', sentence, { status: 0 }, reason)
    }
    this.#waiting.add(stream)
    if (isFirst) this.#notify('waiting', reason)
    const usualMs = Math.min(pauseMs.last, pauseMs.first * 2 ** tries)
    const ms = Math.min(leftMs, usualMs * (0.5 + Math.random() / 2))
    // Only the signal fails the sleep, and its reason says more than `AbortError`.
    await sleep(ms, undefined, { signal: stop }).catch(() => stop.throwIfAborted())
    await this.#locatePeer()
  }

  found(stream: object): void {
    if (!this.#waiting.has(stream)) return
    this.#isReconnected = true
    this.leave(stream)
  }

  leave(stream: object): void {
    if (!this.#waiting.delete(stream) || this.#waiting.size > 0 || !this.#isReconnected) return
    this.#isReconnected = false
    this.#notify('connected')
  }

  #notify(state: ConnectionState, reason?: GrapevineError): void {
    const { onConnection } = this.#options
    // Call it in a microtask, so that an error in the application's callback cannot end a stream.
    if (onConnection !== undefined) queueMicrotask(() => onConnection(state, reason))
  }

  /** If the request cannot reach the peer, looks for the peer, or for another, for the benefit of later requests. */
  async #send<T>(route: string, ask: (to: ApiEndpoint) => Promise<T>): Promise<T> {
    for (let triesLeft = this.failover?.size ?? 0; ; triesLeft--) {
      const { endpoint, failover } = this
      try {
        return await ask(endpoint)
      } catch (error) {
        if (isError(error, 'ApiFailed') && error.data.status === 0) runTask('find the peer', this.#locatePeer())
        if (!isPeerGone(error) || isClosedHere(error) || triesLeft === 0) throw error
        const hasPeer = await failover?.onFailed(endpoint)
        if (!hasPeer || !(wasNotSent(error) || repeatable.test(route))) throw error
      }
    }
  }

  async #locatePeer(): Promise<void> {
    // If the application's search fails, the last address stays, and requests report that it does not answer.
    const found = await this.#options.find?.().catch(() => undefined)
    if (found !== undefined) this.#endpoint = endpointOf({ ca: this.#endpoint.ca, ...found })
  }
}
