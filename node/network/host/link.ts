/**
 * A link is a long-lived stream of length-prefixed frames. There is one link for each connected peer and protocol. See
 * docs/internals/mesh.md, "Connections and encryption".
 */

import type { Connection, Stream } from '@libp2p/interface'
import { pipe } from 'it-pipe'
import type { Uint8ArrayList } from 'uint8arraylist'
import { within } from '../../base/async.ts'
import { limits } from '../../base/limits.ts'
import type { Clock, Timer } from '../../base/ports.ts'
import { atEndOfTurn, stages } from '../../base/turn.ts'
import type { PeerId } from '../../base/types.ts'
import { interned } from '../../base/wire/maps.ts'
import { readWithBackpressure } from './backpressure.ts'
import { FrameQueue } from './frame-queue.ts'
import { type FrameBytes, OversizeFrame, splitFrames } from './frame-splitting.ts'
import type { Host } from './host.ts'

export type { FrameBytes }

export interface Link {
  readonly peer: PeerId
  readonly open: boolean
  readonly hasRoom: boolean
  /**
   * Queues a frame. If the result is false, wait for `writable()` before sending more. A closed link drops the frame.
   */
  send(frame: FrameBytes): boolean
  sendMany(frames: readonly FrameBytes[]): boolean
  /** Resolves when fewer than `bytes` are waiting to be sent, or when the link closes. */
  writable(bytes?: number): Promise<void>
  /**
   * Sends the queued frames and then closes the link. If the connection is still open, a new link replaces this link.
   */
  close(reason: string): void
}

export interface LinkHandler {
  onOpen(link: Link): void
  /**
   * Handles a frame. If it returns a promise, the next frame waits for that promise. The handler may keep the bytes.
   */
  onFrame(link: Link, frame: FrameBytes): void | Promise<void>
  /** `fault` is `oversize` if the peer announced an invalid frame length, or a length above `limits.frameBytesMax`. */
  onClose(link: Link, reason: string, fault?: 'oversize'): void
}

export interface Links {
  get(peer: PeerId): Link | undefined
  all(): Link[]
  close(): Promise<void>
}

/**
 * Maintains a link for `protocol` to every connected peer. `retryMsMax` is the longest pause between attempts to open a
 * link, for example to a peer that does not support the protocol.
 */
export function links(
  host: Host,
  protocol: string,
  handler: LinkHandler,
  retryMsMax: number = limits.linkRetryMsMax,
): Links {
  return new LinkKeeper(host, protocol, handler, retryMsMax)
}

class LinkKeeper implements Links {
  readonly #host: Host
  readonly #protocol: string
  readonly #retryMsMax: number
  readonly #handler: LinkHandler
  readonly #links = new Map<PeerId, StreamLink>()
  readonly #opening = new Map<PeerId, { timer?: Timer; tries: number }>()
  readonly #offs: (() => void)[]
  readonly #handling: Promise<void>
  #closed = false

  constructor(host: Host, protocol: string, handler: LinkHandler, retryMsMax: number) {
    this.#host = host
    this.#retryMsMax = retryMsMax
    this.#protocol = protocol
    this.#handler = handler
    this.#handling = host.libp2p.handle(protocol, (stream, connection) => this.#onStream(stream, connection), {
      maxInboundStreams: limits.linkStreamsMax,
      maxOutboundStreams: limits.linkStreamsMax,
    })
    this.#offs = [
      host.onConnect((peer) => this.#open(peer)),
      // Do not close the link here. A link closes when its stream ends, after it has read the frames already received.
      host.onDisconnect((peer) => this.#forgetOpening(peer)),
    ]
    for (const peer of host.connected()) this.#open(peer)
  }

  get(peer: PeerId): Link | undefined {
    return this.#links.get(peer)
  }

  all(): Link[] {
    return [...this.#links.values()]
  }

  async close(): Promise<void> {
    this.#closed = true
    for (const off of this.#offs) off()
    for (const peer of [...this.#opening.keys()]) this.#forgetOpening(peer)
    await this.#handling
    await this.#host.libp2p.unhandle(this.#protocol)
    await Promise.all([...this.#links.values()].map((link) => link.finish('closed here')))
  }

  #open(peer: PeerId): void {
    if (this.#closed || this.#host.id > peer || this.#links.has(peer) || this.#opening.has(peer)) return
    this.#opening.set(peer, { tries: 0 })
    this.#tryOpen(peer)
  }

  #tryOpen(peer: PeerId): void {
    this.#openStream(peer).catch(this.#host.clock.tasks.reporting('open a link'))
  }

  async #openStream(peer: PeerId): Promise<void> {
    const opening = this.#opening.get(peer)
    const connection = this.#host.connectionOf(peer)
    if (opening === undefined) return
    if (connection === undefined) {
      this.#opening.delete(peer)
      return
    }
    try {
      const stream = await within(this.#host.clock, limits.dialTimeoutMs, (signal) =>
        connection.newStream(this.#protocol, { signal, maxOutboundStreams: limits.linkStreamsMax }),
      )
      if (this.#opening.get(peer) !== opening) {
        stream.abort(new Error('no longer wanted'))
        return
      }
      this.#opening.delete(peer)
      this.#onStream(stream, connection)
    } catch {
      // The remote peer may not have registered this protocol yet, or may be shutting down. Retry with back-off.
      if (this.#opening.get(peer) !== opening) return
      const wait = Math.min(this.#retryMsMax, limits.linkRetryMsMin * 2 ** opening.tries)
      opening.tries++
      opening.timer = this.#host.clock.after(wait, () => this.#tryOpen(peer))
    }
  }

  #forgetOpening(peer: PeerId): void {
    this.#opening.get(peer)?.timer?.cancel()
    this.#opening.delete(peer)
  }

  #onStream(stream: Stream, connection: Connection): void {
    const peer = interned(connection.remotePeer.toString() as PeerId)
    if (this.#closed || connection.status !== 'open') {
      stream.abort(new Error('closed'))
      return
    }
    this.#links.get(peer)?.end('replaced by a newer stream')
    const link = new StreamLink(peer, stream, this.#host.clock, this.#handler, (ended) => this.#onEnd(ended))
    this.#links.set(peer, link)
    link.start()
  }

  #onEnd(link: StreamLink): void {
    if (this.#links.get(link.peer) !== link) return
    this.#links.delete(link.peer)
    if (this.#closed || this.#host.id > link.peer || this.#opening.has(link.peer)) return
    const timer = this.#host.clock.after(limits.linkRetryMsMin, () => this.#tryOpen(link.peer))
    this.#opening.set(link.peer, { timer, tries: 1 })
  }
}

export class StreamLink implements Link {
  readonly peer: PeerId
  readonly #stream: Stream
  readonly #clock: Clock
  readonly #handler: LinkHandler
  readonly #onEnd: (link: StreamLink) => void
  /** The frames of this turn of the event loop. */
  readonly #waiting = new FrameQueue()
  #ending: Timer | undefined
  #state: 'new' | 'open' | 'closing' | 'closed' = 'new'

  constructor(peer: PeerId, stream: Stream, clock: Clock, handler: LinkHandler, onEnd: (link: StreamLink) => void) {
    this.peer = peer
    this.#stream = stream
    this.#clock = clock
    this.#handler = handler
    this.#onEnd = onEnd
  }

  get open(): boolean {
    return this.#state === 'open'
  }

  get hasRoom(): boolean {
    return this.#stream.writeBufferLength + this.#waiting.length < limits.linkBufferBytesMax
  }

  start(): void {
    this.#state = 'open'
    // After the stream closes, the handler gets a short time to read the remaining frames, such as a `bye`. The time is
    // limited, so that a slow handler cannot prevent the next link from opening.
    this.#stream.addEventListener('close', () => {
      if (this.#state === 'open') this.#state = 'closing'
      if (this.#state === 'closing') this.#ending = this.#clock.after(limits.lastWordsMs, () => this.end('closed'))
    })
    this.#handler.onOpen(this)
    this.#read(readWithBackpressure(this.#stream)).catch(this.#clock.tasks.reporting('end a link'))
  }

  async #read(source: AsyncIterable<Uint8Array | Uint8ArrayList>): Promise<void> {
    try {
      await pipe(source, splitFrames, async (chunks) => {
        for await (const frames of chunks)
          for (const frame of frames) {
            if (this.#state === 'closed') return
            const working = this.#handler.onFrame(this, frame)
            if (working !== undefined) await working
          }
      })
      this.end('closed by the other side')
    } catch (error) {
      this.end(
        error instanceof Error ? error.message : String(error),
        error instanceof OversizeFrame ? 'oversize' : undefined,
      )
    }
  }

  send(frame: FrameBytes): boolean {
    if (this.#state !== 'open') return false
    const isFirst = this.#waiting.length === 0
    this.#waiting.add(frame)
    if (this.#waiting.length >= limits.joinedBytesMax) this.#flush()
    else if (isFirst) atEndOfTurn(this.#clock, stages.link, this.#flush)
    return this.open && this.hasRoom
  }

  sendMany(frames: readonly FrameBytes[]): boolean {
    for (const frame of frames) this.send(frame)
    return this.open && this.hasRoom
  }

  readonly #flush = (): void => {
    if (this.#waiting.length === 0) return
    const frames = this.#waiting.take()
    if (this.#state !== 'open') return
    try {
      this.#stream.send(frames)
    } catch (error) {
      this.end(error instanceof Error ? error.message : String(error))
    }
    if (this.#stream.writeBufferLength > limits.linkBufferBytesMax * 10) this.end('does not read what it is sent')
  }

  async writable(bytes: number = limits.linkBufferBytesMax): Promise<void> {
    if (this.#stream.writeBufferLength + this.#waiting.length >= bytes) this.#flush()
    while (this.#state === 'open' && this.#stream.writeBufferLength >= bytes) await this.#drained()
  }

  #drained(): Promise<void> {
    const stream = this.#stream
    return new Promise((resolve) => {
      // On 'drain', libp2p sends its buffered data in a microtask. Resolve in a later microtask, after that send.
      const done = () => {
        for (const name of ['drain', 'idle', 'close'] as const) stream.removeEventListener(name, done)
        queueMicrotask(resolve)
      }
      for (const name of ['drain', 'idle', 'close'] as const) stream.addEventListener(name, done)
    })
  }

  close(reason: string): void {
    this.finish(reason).catch(this.#clock.tasks.reporting('end a link'))
  }

  async finish(reason: string): Promise<void> {
    this.#flush()
    if (this.#state !== 'open') return
    this.#state = 'closing'
    // However an orderly close fails, `end` aborts the stream.
    await within(this.#clock, limits.hangUpMs, (signal) => this.#stream.close({ signal })).catch(() => undefined)
    this.end(reason)
  }

  end(reason: string, fault?: 'oversize'): void {
    if (this.#state === 'closed') return
    this.#state = 'closed'
    this.#ending?.cancel()
    this.#stream.abort(new Error(reason))
    this.#onEnd(this)
    this.#handler.onClose(this, reason, fault)
  }
}
