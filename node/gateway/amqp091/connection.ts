/** Implements an AMQP connection. It performs the handshake, owns the channels, and handles heartbeats and closing. */

import assert from 'node:assert/strict'
import { waitAtMost } from '../../base/async.ts'
import { limits } from '../../base/limits.ts'
import { version } from '../../base/version.ts'
import type { Broker } from '../../broker/broker.ts'
import type { ChannelInfo, ConsumerInfo } from '../../broker/connections.ts'
import { brokerErrors } from '../../broker/errors.ts'
import type { Shortage } from '../../broker/pressure.ts'
import type { Scope } from '../../broker/scope.ts'
import type { Budget } from '../kit/budget.ts'
import { Confirms } from '../kit/confirms.ts'
import type { ClientConnection, Conversation, ConversationStatus } from '../kit/connection.ts'
import type { ConversationParts } from '../kit/listener.ts'
import type { Login, Logins } from '../kit/login.ts'
import { ByteReader } from './bytes.ts'
import { Channel } from './channel.ts'
import { type Method, readMethod } from './codec.ts'
import type { Session } from './core.ts'
import { AmqpError, amqpErrorOf } from './errors.ts'
import { FrameReader, frameTypes } from './frames.ts'
import { Gets } from './gets.ts'
import { credentialsIn, loginRefusal, mechanismsFor } from './login.ts'
import { type Fields, type MethodName, methods } from './methods.ts'
import { Outbox } from './outbox.ts'

const greeting = Buffer.from('AMQP\0\0\x09\x01', 'latin1')

/**
 * The server presents itself as RabbitMQ 3.13, because client libraries check the product and its version. For example,
 * Celery uses a channel-wide prefetch limit only with RabbitMQ 3.3 to 3.13. With other versions, Celery uses a
 * per-consumer limit, and tasks that are scheduled for later then block a worker's other tasks.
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

export class Connection implements Session, Conversation {
  readonly #client: ClientConnection
  readonly #logins: Logins
  readonly #broker: Broker
  readonly outbox: Outbox
  readonly budget: Budget
  readonly gets: Gets
  readonly #frames: FrameReader
  readonly #channels = new Map<number, Channel>()
  #scope: Scope | undefined
  user = ''
  takesCancels = false
  consumerCount = 0
  #takesBlocked = false
  /** In the state `checking`, the password or the connection quota is being checked. */
  #state: 'greeting' | 'login' | 'checking' | 'tuning' | 'opening' | 'open' | 'closing' | 'closed' = 'greeting'
  /** The number of bytes of the protocol header (`greeting`) received so far. */
  #greeted = 0
  #login: Login | undefined
  #about: ConversationStatus['client'] = {}
  #heartbeatMs = 0
  /** Set once the client has sent `connection.close`. Resolves when the reply has been sent. */
  #leaving: Promise<void> | undefined

  constructor({ client, broker, logins }: ConversationParts) {
    this.#client = client
    this.#logins = logins
    this.#broker = broker
    this.budget = client.budget
    this.outbox = new Outbox(client.outbox)
    this.gets = new Gets(this.outbox)
    this.#frames = new FrameReader(limits.amqpFrameBytesMax, (...frame) => this.#onFrame(...frame))
    client.served.holds(() => this.#sum(({ deliveries }) => deliveries.heldCount))
  }

  /** The client's access to its vhost. Read this only after `connection.open`, which sets the scope. */
  get scope(): Scope {
    assert(this.#scope !== undefined)
    return this.#scope
  }

  get mayImpersonate(): boolean {
    const tags = this.#login?.user.tags ?? this.#broker.parameters.get('userTags', this.user)
    return tags?.includes('impersonator') === true
  }

  renew(now: number): void {
    for (const channel of this.#channels.values()) {
      const timeout = channel.deliveries.renew(now)
      if (timeout !== undefined) channel.fail(timeout)
    }
  }

  *channels(): Generator<ChannelInfo> {
    const { name: connection, namespace, user } = this.#client.describe()
    for (const [channel, { isClosed, prefetch, sharedPrefetch, transaction, consumers, deliveries, publisher }] of this
      .#channels) {
      const { outcomes } = publisher.producer
      const confirms = outcomes instanceof Confirms ? outcomes : undefined
      const mode = transaction ? 'transaction' : confirms ? 'confirm' : 'plain'
      const counts = {
        consumers: consumers.size,
        unacknowledged: deliveries.heldCount,
        unconfirmed: confirms?.unconfirmed ?? 0,
      }
      if (!isClosed) yield { connection, namespace, user, channel, mode, prefetch, sharedPrefetch, ...counts }
    }
  }

  get client(): ClientConnection {
    return this.#client
  }

  *consumers(): Generator<ConsumerInfo> {
    const { name: connection, namespace, user } = this.#client.describe()
    for (const [channel, { consumers, deliveries }] of this.#channels)
      for (const consumer of consumers.values()) {
        const ms = deliveries.timeoutMsOf(consumer.source)
        yield { connection, namespace, user, channel, ...consumer.describe(), timeoutMs: Number.isFinite(ms) ? ms : 0 }
      }
  }

  describe(): ConversationStatus {
    const channels = this.#sum(({ isClosed }) => (isClosed ? 0 : 1))
    return { protocol: 'AMQP 0-9-1', namespace: this.#scope?.namespace ?? '/', channels, client: this.#about }
  }

  did(action: string): void {
    this.#client.served.did(action)
  }

  wait(change: 1 | -1): void {
    this.consumerCount += change
    this.#client.served.wait(change)
  }

  admit(): Promise<void> | undefined {
    return this.#client.admit()
  }

  hold(bytes: number): void {
    this.#client.hold(bytes)
  }

  fail(reason: unknown, method?: MethodName): void {
    if (this.#state === 'closing' || this.#state === 'closed') return
    const { replyCode, replyText } = amqpErrorOf(reason)
    const [classId, methodId] = method === undefined ? [0, 0] : methods[method]
    this.#state = 'closing'
    this.outbox.method(0, 'connection.close', { replyCode, replyText, classId, methodId })
    this.#release().catch(this.#reporting)
    this.#client.linger()
  }

  onData(chunk: Buffer): void {
    try {
      const frames = this.#state === 'greeting' ? this.#greet(chunk) : chunk
      if (this.#state !== 'closed') this.#frames.read(frames)
    } catch (error) {
      this.fail(error)
    }
    for (const channel of this.#channels.values()) channel.flush()
  }

  onRoom(): void {
    this.gets.onRoom()
    for (const channel of this.#channels.values()) channel.onRoom()
  }

  onAlone(isAlone: boolean): void {
    this.#tellBlocked(isAlone ? 'no other member can store a second copy' : undefined)
  }

  onBlocked(shortage: Shortage | undefined): void {
    this.#tellBlocked(shortage && `low on ${shortage}`)
  }

  #tellBlocked(reason: string | undefined): void {
    if (!this.#takesBlocked) return
    if (reason === undefined) this.outbox.method(0, 'connection.unblocked')
    else this.outbox.method(0, 'connection.blocked', { reason })
  }

  onForced(reason: string): void {
    this.fail(new AmqpError('CONNECTION_FORCED', reason))
  }

  onClosed(): void {
    this.#state = 'closed'
    if (this.#leaving === undefined) this.#release().catch(this.#reporting)
  }

  /** Reads the protocol header, which may arrive in pieces. Returns the bytes that follow it. */
  #greet(chunk: Buffer): Buffer {
    const piece = chunk.subarray(0, greeting.length - this.#greeted)
    const expected = greeting.subarray(this.#greeted, this.#greeted + piece.length)
    this.#greeted += piece.length
    if (!piece.equals(expected)) {
      this.#state = 'closed'
      this.#client.outbox.add(greeting)
      this.#client.end()
    } else if (this.#greeted === greeting.length) {
      this.#state = 'login'
      this.outbox.method(0, 'connection.start', {
        versionMinor: 9,
        serverProperties: { ...product, capabilities },
        mechanisms: Buffer.from(mechanismsFor(this.#client.ends.certifiedName).join(' ')),
        locales: Buffer.from('en_US'),
      })
    }
    return chunk.subarray(piece.length)
  }

  #onFrame(type: number, number: number, bytes: Buffer, start: number, end: number): number | undefined {
    if (type === frameTypes.heartbeat || this.#state === 'closed') return undefined
    if (type < frameTypes.method || type > frameTypes.body)
      throw new AmqpError('FRAME_ERROR', `unknown frame type ${type}`)
    // Enforce the negotiated frame size only for body frames, because client libraries cannot split other frames. As in
    // RabbitMQ, the limit applies to the payload, without the frame's header and end marker.
    if (type === frameTypes.body && end - start > this.outbox.frameMax)
      throw new AmqpError('FRAME_ERROR', `a frame of ${end - start} bytes is larger than ${this.outbox.frameMax}`)
    if (number > 0) return this.#onChannelFrame(type, number, bytes, start, end)
    if (type !== frameTypes.method)
      throw new AmqpError('UNEXPECTED_FRAME', 'content frames are not allowed on channel 0')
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
    // `channel.close-ok` arrives for a closed channel if both sides closed the channel at the same time.
    if (name === 'channel.close-ok') return undefined
    if (name !== 'channel.open') throw new AmqpError('CHANNEL_ERROR', `expected 'channel.open' on channel ${number}`)
    if (number > limits.amqpChannelsMax)
      throw new AmqpError('NOT_ALLOWED', `channel ${number} is above the limit of ${limits.amqpChannelsMax}`)
    const opened = new Channel(number, this)
    this.#channels.set(number, opened)
    const counting = this.#checkUserLimit('channels')
    if (counting === undefined) opened.send('channel.open-ok')
    else
      counting.then(
        () => opened.send('channel.open-ok'),
        (error) => this.fail(error, name),
      )
    return undefined
  }

  /** Rejects with `AmqpError` if the user now exceeds a limit. Returns undefined if the user has no such limit. */
  #checkUserLimit(what: 'connections' | 'channels'): Promise<void> | undefined {
    const max = this.#broker.parameters.get('userLimit', this.user, `max-${what}`)
    if (max === undefined) return undefined
    return this.#broker.connections.countOf(this.user, what).then((count) => {
      if (count > max) throw new AmqpError('NOT_ALLOWED', `user '${this.user}' has reached the limit of ${max} ${what}`)
    })
  }

  #onMethod({ name, fields }: Method): void {
    if (name === 'connection.close') this.#leaving = this.#answerClose()
    else if (name === 'connection.close-ok') this.#client.end()
    else if (this.#state === 'closing') return
    else if (name === 'connection.start-ok' && this.#state === 'login')
      this.#onLogin(fields).catch((error) => this.fail(error, name))
    else if (name === 'connection.tune-ok' && this.#state === 'tuning') this.#onTuned(fields)
    else if (name === 'connection.open' && this.#state === 'opening') this.#onOpen(fields, this.#login as Login)
    else if (name === 'connection.update-secret' && this.#state === 'open')
      this.#updateSecret(fields, this.#login as Login).catch((error) => this.fail(error, name))
    else throw new AmqpError('COMMAND_INVALID', `${name} is not expected now`)
  }

  async #onLogin({ clientProperties, mechanism, response }: Fields<'connection.start-ok'>): Promise<void> {
    const { served, ends } = this.#client
    this.#state = 'checking'
    const login = await this.#logins.logIn(credentialsIn(mechanism, response, ends.certifiedName), ends.remoteHost)
    if (this.#state !== 'checking') return
    const known = (clientProperties.capabilities ?? {}) as Record<string, unknown>
    if (login === undefined) {
      if (known.authentication_failure_close === true) throw loginRefusal(mechanism)
      // This client lacks the capability `authentication_failure_close`, so it does not expect `connection.close` after
      // a failed login. Just disconnect.
      this.#state = 'closed'
      this.#client.end()
      return
    }
    this.#login = login
    this.user = login.user.name
    this.#about = textsIn(clientProperties)
    const { product = 'amqp', version: release = '', connection_name: name } = this.#about
    served.identify(name?.replaceAll(' ', '_') ?? `${product}/${release}`, this.#logins.isOpen ? undefined : this.user)
    this.takesCancels = known.consumer_cancel_notify === true
    this.#takesBlocked = known['connection.blocked'] === true
    this.#state = 'tuning'
    const proposed = { channelMax: limits.amqpChannelsMax, frameMax: limits.amqpFrameBytesMax }
    this.outbox.method(0, 'connection.tune', { ...proposed, heartbeat: limits.amqpHeartbeatMs / 1_000 })
  }

  /** As in RabbitMQ, a login with a password has no secret to update. */
  async #updateSecret({ newSecret }: Fields<'connection.update-secret'>, login: Login): Promise<void> {
    const [token, { remoteHost }] = [Buffer.from(newSecret).toString(), this.#client.ends]
    if (login.token !== undefined && !(await this.#logins.renewWithToken(login, token, remoteHost)))
      throw new AmqpError('NOT_ALLOWED', 'New secret was refused by one of the backends')
    if (this.#state === 'open') this.outbox.method(0, 'connection.update-secret-ok')
  }

  #onTuned({ frameMax, heartbeat }: Fields<'connection.tune-ok'>): void {
    if (frameMax > 0) this.outbox.frameMax = Math.min(Math.max(frameMax, frameBytesMin), limits.amqpFrameBytesMax)
    this.#heartbeatMs = heartbeat * 1_000
    this.#state = 'opening'
  }

  #onOpen({ virtualHost }: Fields<'connection.open'>, login: Login): void {
    if (!this.#logins.mayEnter(login.user, virtualHost, this.#client.ends.remoteHost))
      throw new AmqpError('NOT_ALLOWED', `access to vhost '${virtualHost}' refused for user '${this.user}'`)
    this.#scope = this.#broker.enter(login.user, virtualHost)
    this.#state = 'checking'
    const ms = this.#heartbeatMs
    this.#client.open(login, ms === 0 ? undefined : { ms, send: () => this.outbox.heartbeat() })
    const admit = () => {
      if (this.#state !== 'checking') return
      this.#state = 'open'
      this.outbox.method(0, 'connection.open-ok')
    }
    const counting = [this.#broker.checkConnectionQuota(virtualHost), this.#checkUserLimit('connections')]
    if (counting.every((each) => each === undefined)) admit()
    else Promise.all(counting).then(admit, (error) => this.fail(error, 'connection.open'))
  }

  /** Finishes the pending commands, requeues the unacknowledged messages, and then replies to `connection.close`. */
  async #answerClose(): Promise<void> {
    const { clock } = this.#broker
    this.#state = 'closed'
    // As in RabbitMQ, a blocked client cannot close. It would take the answer to mean that its messages have arrived.
    if ([...this.#channels.values()].some((channel) => channel.isBusy)) await this.#client.unblocked
    const busy = [...this.#channels.values()].flatMap((channel) => channel.idle() ?? [])
    if (busy.length > 0) await waitAtMost(clock, limits.amqpCloseMs, Promise.all(busy))
    await waitAtMost(clock, limits.amqpCloseMs, this.#release().catch(this.#reporting))
    this.outbox.method(0, 'connection.close-ok')
    this.#client.endAfterClient()
  }

  async #release(): Promise<void> {
    const closed = [...this.#channels.values()].map((channel) => channel.close())
    this.#channels.clear()
    this.gets.close()
    // Requeuing is slow while other peers are down, so limit the wait. The next step, which deletes the connection's
    // exclusive queues, does not depend on the requeuing.
    await waitAtMost(this.#broker.clock, limits.amqpCloseMs, Promise.all(closed).catch(this.#reporting))
    await this.#scope?.[Symbol.asyncDispose]()
  }

  get #reporting(): (error: unknown) => undefined {
    return this.#broker.clock.tasks.reporting('close a connection', brokerErrors)
  }

  #sum(of: (channel: Channel) => number): number {
    let sum = 0
    for (const channel of this.#channels.values()) sum += of(channel)
    return sum
  }
}

/** Returns the client properties that identify the application, truncated for display. */
function textsIn(properties: Fields<'connection.start-ok'>['clientProperties']): Record<string, string> {
  const texts: Record<string, string> = {}
  for (const name of ['product', 'version', 'platform', 'connection_name']) {
    const value = properties[name]
    if (typeof value === 'string') texts[name] = value.slice(0, limits.servedNameCharsMax)
  }
  return texts
}

/** The lowest value of `frame_max` that the AMQP specification allows. */
const frameBytesMin = 4_096
