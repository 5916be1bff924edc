/** One connection of a link, on either side. It reads and writes frames, and ends when the other side is silent. */
import { limits } from '../../base/limits.ts'
import type { Clock, Timer } from '../../base/ports.ts'
import { WireError } from '../../base/wire/error.ts'
import { flowErrors } from '../../messaging/forward/forwarder.ts'
import type { LinkSocket } from '../../network/host/link-host.ts'
import { decodeFrame, encodeFrame, type Frame, FrameReader } from './frames.ts'

export interface ConnectionHandler {
  /** Reading pauses until a returned promise settles. A `WireError` counts as the other side's fault. */
  onFrame(frame: Frame, payload: Buffer): Promise<unknown> | undefined
  /** Whether this side waits for a confirmation. */
  isExpecting(): boolean
}

export interface Ending {
  readonly reason: string
  readonly isMisbehaviour: boolean
}

/** Times are counted in ticks, so that a pause of this process does not count as the other side's silence. */
const tickMs = 1_000
const expectingTicks = 3
const slowFrameTicks = 60

export class LinkConnection {
  readonly socket: LinkSocket
  readonly ended: Promise<Ending>
  readonly openedAt: number
  heardAt: number
  readonly #clock: Clock
  readonly #handler: ConnectionHandler
  readonly #reader: FrameReader
  readonly #ending = Promise.withResolvers<Ending>()
  readonly #timer: Timer
  /** The site pings an idle link, and the hub pings only if the site has not. */
  readonly #idleTicks: number
  #silentTicks = 0
  #pingTicks: number | undefined
  #frameTicks = 0
  #chatter = 0
  #isPaused = false
  #isEnded = false

  constructor(socket: LinkSocket, clock: Clock, role: 'hub' | 'site', handler: ConnectionHandler) {
    this.socket = socket
    this.#clock = clock
    this.#handler = handler
    this.#reader = new FrameReader(role === 'hub' ? limits.meshLinkHelloBytesMax : limits.meshLinkFrameBytesMax)
    this.#idleTicks = (limits.meshLinkPingMs + (role === 'hub' ? limits.meshLinkPongMs : 0)) / tickMs
    this.ended = this.#ending.promise
    this.openedAt = this.heardAt = clock.now()
    this.#timer = clock.every(tickMs, () => this.#tick())
    this.#read().catch(clock.tasks.reporting('read a link'))
  }

  get isEnded(): boolean {
    return this.#isEnded
  }

  /** Call this when the other side has logged in. */
  admit(): void {
    this.#reader.bytesMax = limits.meshLinkFrameBytesMax
    this.socket.admit()
  }

  send(frame: Frame, payload?: Uint8Array): void {
    if (this.#isEnded) return
    try {
      this.socket.send(encodeFrame(frame, payload))
      if (this.socket.unsentBytes > 2 * limits.meshLinkPendingBytesMax) this.end('the other side does not read')
    } catch (error) {
      this.end(Object(error).message)
    }
  }

  /** Ends the connection unless the other side answers in time. */
  ping(): void {
    if (this.#pingTicks !== undefined) return
    this.#pingTicks = 0
    this.send({ type: 'ping' })
  }

  /** Counts a frame that was not asked for. Throws `WireError` if there are too many. */
  countChatter(): void {
    // A paused peer finds the frames of a long time in its socket.
    if (++this.#chatter > 10 * limits.meshLinkChatterMax) throw new WireError('it sends frames without end')
  }

  end(reason: string, isMisbehaviour = false): void {
    if (this.#isEnded) return
    this.#isEnded = true
    this.#timer.cancel()
    this.socket.close()
    this.#ending.resolve({ reason, isMisbehaviour })
  }

  async #read(): Promise<void> {
    // The owner of the handler may still be under construction.
    await null
    try {
      for await (const chunk of this.socket.chunks) {
        ;[this.#silentTicks, this.#pingTicks, this.heardAt] = [0, undefined, this.#clock.now()]
        for (const piece of chunk instanceof Uint8Array ? [chunk] : chunk)
          for (const bytes of this.#reader.push(piece)) {
            if (this.#isEnded) return
            const handling = this.#onFrame(...decodeFrame(bytes)) ?? this.#clock.breathe()
            this.#isPaused = handling !== undefined
            if (handling !== undefined) await handling
            this.#isPaused = false
          }
      }
      this.end('the other side has closed the connection')
    } catch (error) {
      if (!(error instanceof WireError) && !this.#isEnded) this.#clock.tasks.report('read a link', error, flowErrors)
      this.end(Object(error).message, error instanceof WireError)
    }
  }

  #onFrame(frame: Frame, payload: Buffer): Promise<unknown> | undefined {
    this.#frameTicks = 0
    if (frame.type !== 'batch' && frame.type !== 'stored') this.countChatter()
    if (frame.type === 'ping') this.send({ type: 'pong' })
    const isOwn = frame.type === 'ping' || frame.type === 'pong' || frame.type === 'unknown'
    return isOwn ? undefined : this.#handler.onFrame(frame, payload)
  }

  #tick(): void {
    const { partialBytes } = this.#reader
    this.#chatter = Math.max(0, this.#chatter - limits.meshLinkChatterMax)
    // The other side's ping waits behind its batch, so this side shows by itself that it lives.
    if (this.#isPaused || (partialBytes > 0 && this.#silentTicks === 0 && this.#frameTicks > 0))
      this.send({ type: 'pong' })
    if (this.#isPaused) return
    this.#silentTicks++
    if (partialBytes > 0) this.#frameTicks++
    if (this.#pingTicks !== undefined) this.#pingTicks++
    const isSlow =
      partialBytes < ((this.#frameTicks - slowFrameTicks) * tickMs * limits.meshLinkBytesPerSecondMin) / 1_000
    if (isSlow) this.end('a frame arrives too slowly')
    else if ((this.#pingTicks ?? 0) * tickMs >= limits.meshLinkPongMs) this.end('the other side does not answer')
    else if (this.#silentTicks >= (this.#handler.isExpecting() ? expectingTicks : this.#idleTicks)) this.ping()
  }
}
