/** A connection: the greeting, its channels, heartbeats, and the end. */
import type { Socket } from 'node:net'
import { limits } from '../../limits.ts'
import { version } from '../../version.ts'
import type { Access } from '../access.ts'
import type { Connection as ServedConnection } from '../served.ts'
import { ByteReader } from './bytes.ts'
import { Channel } from './channel.ts'
import { type Method, readMethod } from './codec.ts'
import type { Core, Session } from './core.ts'
import { AmqpError, amqpErrorOf } from './errors.ts'
import { FrameReader, frameTypes } from './frames.ts'
import { certifiedNameOf, login, mechanismsFor } from './login.ts'
import { type Fields, type MethodName, methods } from './methods.ts'
import { Outbox } from './outbox.ts'

const greeting = Buffer.from('AMQP\0\0\x09\x01', 'latin1')

/**
 * Libraries look for RabbitMQ and its version. Kombu limits what a whole channel prefetches on versions 3.3 to 3.13
 * only, and workers of Celery need that: otherwise tasks for later hold up all others.
 */
const product = { product: 'RabbitMQ', version: '3.13.7', platform: 'Node.js', information: `Grapevine ${version}` }

const capabilities = {
  publisher_confirms: true,
  exchange_exchange_bindings: true,
  'basic.nack': true,
  consumer_cancel_notify: true,
  'connection.blocked': true,
  authentication_failure_close: true,
  per_consumer_qos: true,
  direct_reply_to: true,
}

export interface ConnectionParts {
  socket: Socket
  core: Core
  access: Access
  served: ServedConnection
}

export class Connection implements Session {
  readonly #parts: ConnectionParts
  readonly core: Core
  readonly outbox: Outbox
  readonly #frames: FrameReader
  readonly #channels = new Map<number, Channel>()
  vhost = '/'
  user = ''
  takesCancels = false
  #takesBlocked = false
  #isBlocked = false
  #state: 'greeting' | 'login' | 'tuning' | 'opening' | 'open' | 'closing' | 'closed' = 'greeting'
  #held = 0
  #heartbeatMs = 0
  #heardAt = Date.now()
  #timer: NodeJS.Timeout

  constructor(parts: ConnectionParts) {
    const { socket, core, served } = parts
    this.#parts = parts
    this.core = core
    this.outbox = new Outbox(socket, () => this.#onRoom())
    this.#frames = new FrameReader(limits.amqpFrameBytesMax, (...frame) => this.#onFrame(...frame))
    this.#timer = setTimeout(() => socket.destroy(), limits.amqpLoginMs)
    socket.setNoDelay(true)
    socket.on('data', (chunk: Buffer) => this.#onData(chunk))
    socket.on('error', () => undefined)
    socket.once('close', () => void this.#onClosed())
    served.holds(() => this.#sum(({ deliveries }) => deliveries.heldCount))
  }

  /** Messages stay with the client while it works on them. */
  renew(now: number): void {
    for (const { deliveries } of this.#channels.values()) deliveries.renew(now)
  }

  did(action: string): void {
    this.#parts.served.did(action)
  }

  wait(change: 1 | -1): void {
    this.#parts.served.wait(change)
  }

  hold(bytes: number): void {
    this.#held += bytes
    this.core.publishing.bytes += bytes
    const { socket } = this.#parts
    if (bytes > 0 && this.core.publishing.isBlocked) this.#block()
    // With nothing of its own on the way, a connection would not hear that there is room.
    const isCrowded = this.core.publishing.bytes > limits.amqpAllPublishingBytesMax && this.#held > 0
    if (this.#held > limits.amqpPublishingBytesMax || isCrowded) socket.pause()
    else if (socket.isPaused() && !this.#isBlocked && this.#held <= limits.amqpPublishingBytesMax / 2) {
      this.#heardAt = Date.now()
      socket.resume()
    }
  }

  /** Reads no more from a client that has published to a full disk. */
  #block(): void {
    if (this.#isBlocked) return
    this.#isBlocked = true
    this.#parts.socket.pause()
    if (this.#takesBlocked) this.outbox.method(0, 'connection.blocked', { reason: 'low on disk' })
  }

  unblock(): void {
    if (!this.#isBlocked) return
    this.#isBlocked = false
    if (this.#takesBlocked) this.outbox.method(0, 'connection.unblocked')
    this.hold(0)
  }

  fail(reason: unknown, method?: MethodName): void {
    if (this.#state === 'closing' || this.#state === 'closed') return
    const { replyCode, replyText } = amqpErrorOf(reason)
    const [classId, methodId] = method === undefined ? [0, 0] : methods[method]
    this.#state = 'closing'
    this.outbox.method(0, 'connection.close', { replyCode, replyText, classId, methodId })
    void this.#release()
    clearTimeout(this.#timer)
    this.#timer = setTimeout(() => this.#parts.socket.destroy(), limits.amqpLoginMs)
  }

  /** Tells the client that the server ends. */
  close(): void {
    this.fail(new AmqpError('CONNECTION_FORCED', 'the peer is closing'))
    this.outbox.end()
  }

  #onData(chunk: Buffer): void {
    this.#heardAt = Date.now()
    try {
      if (this.#state === 'greeting') this.#greet(chunk)
      else this.#frames.read(chunk)
    } catch (error) {
      this.fail(error)
    }
    for (const channel of this.#channels.values()) channel.flush()
  }

  #greet(chunk: Buffer): void {
    // Clients send it in one piece, since they wait for the answer.
    if (!chunk.equals(greeting)) {
      this.#parts.socket.end(greeting)
      this.#state = 'closed'
      return
    }
    this.#state = 'login'
    this.outbox.method(0, 'connection.start', {
      versionMinor: 9,
      serverProperties: { ...product, capabilities },
      mechanisms: Buffer.from(mechanismsFor(certifiedNameOf(this.#parts.socket)).join(' ')),
      locales: Buffer.from('en_US'),
    })
  }

  #onFrame(type: number, number: number, bytes: Buffer, start: number, end: number): number | undefined {
    if (type === frameTypes.heartbeat || this.#state === 'closed') return undefined
    if (number > 0) return this.#onChannelFrame(type, number, bytes, start, end)
    if (type !== frameTypes.method) throw new AmqpError('UNEXPECTED_FRAME', 'channel 0 has no messages')
    const method = readMethod(new ByteReader(bytes, start, end))
    try {
      this.#onMethod(method)
    } catch (error) {
      this.fail(error, method.name)
    }
    return undefined
  }

  #onChannelFrame(type: number, number: number, bytes: Buffer, start: number, end: number): number | undefined {
    if (this.#state === 'closing') return undefined
    if (this.#state !== 'open') throw new AmqpError('CHANNEL_ERROR', 'the connection is not open yet')
    const channel = this.#channels.get(number)
    if (channel !== undefined && !channel.isClosed) return channel.onFrame(type, bytes, start, end)
    const { name } = type === frameTypes.method ? readMethod(new ByteReader(bytes, start, end)) : { name: undefined }
    // Both sides have closed the channel at once.
    if (name === 'channel.close-ok') return undefined
    if (name !== 'channel.open') throw new AmqpError('CHANNEL_ERROR', `expected 'channel.open' on channel ${number}`)
    if (number > limits.amqpChannelsMax)
      throw new AmqpError('NOT_ALLOWED', `channel ${number} is above the limit of ${limits.amqpChannelsMax}`)
    this.#channels.set(number, new Channel(number, this))
    this.outbox.method(number, 'channel.open-ok')
    return undefined
  }

  #onMethod({ name, fields }: Method): void {
    if (name === 'connection.close') {
      this.#state = 'closed'
      void this.#release().then(() => {
        this.outbox.method(0, 'connection.close-ok')
        this.outbox.end()
      })
    } else if (name === 'connection.close-ok') this.outbox.end()
    else if (this.#state === 'closing') return
    else if (name === 'connection.start-ok' && this.#state === 'login') this.#onLogin(fields)
    else if (name === 'connection.tune-ok' && this.#state === 'tuning') this.#onTuned(fields)
    else if (name === 'connection.open' && this.#state === 'opening') {
      this.vhost = fields.virtualHost
      this.#state = 'open'
      this.outbox.method(0, 'connection.open-ok')
    } else if (name === 'connection.update-secret' && this.#state === 'open')
      this.outbox.method(0, 'connection.update-secret-ok')
    else throw new AmqpError('COMMAND_INVALID', `${name} is not expected now`)
  }

  #onLogin({ clientProperties, mechanism, response }: Fields<'connection.start-ok'>): void {
    const { access, served, socket } = this.#parts
    this.user = login(access, mechanism, response, certifiedNameOf(socket))
    const { product, version: release, connection_name: name, capabilities: known } = clientProperties
    const agent = typeof name === 'string' ? name.replaceAll(' ', '_') : `${product ?? 'amqp'}/${release ?? ''}`
    served.identify(agent, access.isOpen ? undefined : this.user)
    const { consumer_cancel_notify: cancel, 'connection.blocked': blocked } = (known ?? {}) as Record<string, unknown>
    this.takesCancels = cancel === true
    this.#takesBlocked = blocked === true
    this.#state = 'tuning'
    const proposed = { channelMax: limits.amqpChannelsMax, frameMax: limits.amqpFrameBytesMax }
    this.outbox.method(0, 'connection.tune', { ...proposed, heartbeat: limits.amqpHeartbeatMs / 1_000 })
  }

  #onTuned({ frameMax, heartbeat }: Fields<'connection.tune-ok'>): void {
    if (frameMax > 0) this.outbox.frameMax = Math.min(Math.max(frameMax, frameBytesMin), limits.amqpFrameBytesMax)
    clearTimeout(this.#timer)
    this.#heartbeatMs = heartbeat * 1_000
    if (heartbeat > 0) this.#timer = setInterval(() => this.#beat(), this.#heartbeatMs / 2)
    this.#state = 'opening'
  }

  /** Ends a connection whose client has been silent for two heartbeats. */
  #beat(): void {
    const { socket } = this.#parts
    // A client that we do not read cannot be heard.
    if (!socket.isPaused() && Date.now() - this.#heardAt > 2 * this.#heartbeatMs) socket.destroy()
    else this.outbox.heartbeat()
  }

  #onRoom(): void {
    for (const channel of this.#channels.values()) channel.onRoom()
  }

  async #onClosed(): Promise<void> {
    this.#state = 'closed'
    clearTimeout(this.#timer)
    this.#parts.served.close()
    await this.#release()
  }

  async #release(): Promise<void> {
    const channels = [...this.#channels.values()]
    this.#channels.clear()
    await Promise.allSettled(channels.map((channel) => channel.close()))
    await this.core.queues.deleteThoseOf(this)
    this.core.exchanges.onQueuesGone()
  }

  #sum(of: (channel: Channel) => number): number {
    let sum = 0
    for (const channel of this.#channels.values()) sum += of(channel)
    return sum
  }
}

/** The standard allows no smaller limit. */
const frameBytesMin = 4_096
