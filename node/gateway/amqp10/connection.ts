/**
 * An AMQP 1.0 connection that behaves like ActiveMQ's, or with `rabbit/` like RabbitMQ's. This file has the
 * protocol headers, `open` and `close`.
 *
 * `frames.ts`, `composites.ts`, `decode.ts` and `encode.ts` are the codec. `container.ts` owns the sessions, and each
 * session owns its links, which call a `JmsClient`. The port is that of `../amqp091`. See docs/protocols/amqp10.md.
 */
import { limits } from '../../base/limits.ts'
import { version } from '../../base/version.ts'
import { defaultNamespace } from '../../base/wire/namespace.ts'
import { openJmsClient } from '../jms/client.ts'
import { JmsError } from '../jms/errors.ts'
import type { Conversation, ConversationStatus } from '../kit/connection.ts'
import { namespaceOfHost } from '../kit/host.ts'
import type { ConversationParts } from '../kit/listener.ts'
import type { Login } from '../kit/login.ts'
import { Steps } from '../kit/steps.ts'
import { requireVhost } from '../rabbitmq/addresses.ts'
import { rabbitVersion } from '../rabbitmq/objects.ts'
import { errorValueOf, type Fields } from './composites.ts'
import { Container } from './container.ts'
import { AmqpError, amqpErrorOf } from './errors.ts'
import { type Frame, FrameReader, FrameWriter, frameIn, protocolHeaders } from './frames.ts'
import { RabbitDialect } from './rabbit/dialect.ts'
import { Sasl } from './sasl.ts'
import { entriesIn, symbol, symbolMap, textIn } from './values.ts'

const soleConnection = 'sole-connection-for-container'
const offered = ['ANONYMOUS-RELAY', 'DELAYED_DELIVERY', 'SHARED-SUBS', soleConnection]
const properties = { product: 'Grapevine', version, 'queue-prefix': 'queue://', 'topic-prefix': 'topic://' }
/** RabbitMQ's clients refuse any other product. */
const rabbitProperties = { product: 'RabbitMQ', version: rabbitVersion, information: `Grapevine ${version}` }

export class Connection implements Conversation {
  readonly #parts: ConversationParts
  readonly #reader: FrameReader
  readonly #writer: FrameWriter
  readonly #steps: Steps
  readonly #sasl: Sasl
  /** Each state but the last two is named after what the client must send next. */
  #state: 'header' | 'sasl' | 'open' | 'opened' | 'closed' = 'header'
  #isReading = true
  #login: Login | undefined
  #container: Container | undefined
  #about: Pick<ConversationStatus, 'namespace' | 'client'> = { namespace: defaultNamespace, client: {} }

  constructor(parts: ConversationParts) {
    const { client, logins } = parts
    this.#parts = parts
    this.#writer = new FrameWriter(client.outbox)
    this.#sasl = new Sasl(client, logins, this.#writer)
    this.#steps = new Steps(client.budget, (error) => this.#fail(error))
    this.#reader = new FrameReader(client.budget, {
      onHeader: (header) => this.#steps.run(header.length, () => this.#onHeader(header)),
      onFrame: (bytes) => this.#steps.run(bytes.length, () => this.#onFrame(bytes)),
    })
  }

  onData(chunk: Buffer): void {
    if (!this.#isReading || this.#state === 'closed') return
    try {
      this.#reader.read(chunk)
    } catch (error) {
      this.#isReading = false
      this.#steps.run(0, () => this.#fail(error))
    }
  }

  onRoom(): void {
    this.#container?.resume()
  }

  onForced(reason: string): void {
    this.#fail(new AmqpError('amqp:connection:forced', reason))
  }

  /** The frames that have arrived still run, so that the client's last acknowledgements take effect. */
  onClosed(): void {
    this.#isReading = false
    if (this.#container === undefined) this.#state = 'closed'
    else this.#container.isOpen = false
    this.#steps.run(0, () => this.#container?.close('failed'))
  }

  renew(now: number): void {
    this.#container?.jms.renew(now)
  }

  describe(): ConversationStatus {
    return { protocol: 'AMQP 1.0', channels: this.#container?.sessions.size ?? 0, ...this.#about }
  }

  async #onHeader(header: Buffer): Promise<void> {
    if (this.#state !== 'header') throw new AmqpError('amqp:connection:framing-error', 'expected a frame')
    if (this.#login === undefined && header.equals(protocolHeaders.sasl)) {
      this.#state = 'sasl'
      this.#writer.header('sasl')
      this.#sasl.offer()
      return
    }
    const isAmqp = header.equals(protocolHeaders.amqp)
    if (isAmqp) this.#login ??= await this.#sasl.skip()
    if (this.#state !== 'header') return
    this.#writer.header(this.#login === undefined ? 'sasl' : 'amqp')
    if (this.#login === undefined || !isAmqp) throw new AmqpError('amqp:not-allowed', 'expected another header')
    this.#reader.frameBytesMax = limits.amqp10FrameBytesMax
    this.#state = 'open'
  }

  #onFrame(bytes: Buffer): Promise<void> | undefined {
    const frame = this.#state === 'closed' ? undefined : frameIn(bytes)
    if (frame === undefined) return undefined
    const { name, fields } = frame.performative
    if (this.#state === 'sasl') return this.#onSasl(frame)
    if (this.#state === 'open' && name === 'open') return this.#open(fields, this.#login as Login)
    if (this.#state !== 'opened') throw new AmqpError('amqp:illegal-state', `${name} is not expected now`)
    this.#parts.client.served.did(name)
    return name === 'close' ? this.#close() : this.#container?.onFrame(frame)
  }

  async #onSasl({ performative }: Frame): Promise<void> {
    const outcome = await this.#sasl.onFrame(performative)
    if (outcome === 'refused') throw new AmqpError('amqp:unauthorized-access', 'the login was refused')
    if (outcome === 'challenged' || this.#state === 'closed') return
    this.#login = outcome
    this.#state = 'header'
  }

  async #open(fields: Fields<'open'>, login: Login): Promise<void> {
    const { client, broker, logins, dialect } = this.#parts
    const { containerId = '', hostname, maxFrameSize, idleTimeOut, desired = [] } = fields
    const writer = this.#writer
    writer.frameBytesMax = Math.max(512, Math.min(maxFrameSize || Number.POSITIVE_INFINITY, limits.amqp10FrameBytesMax))
    const namespace = namespaceOfHost(hostname)
    this.#about = { namespace, client: textsIn(fields) }
    client.served.identify(nameOf(this.#about.client), logins.isOpen ? undefined : login.user.name)
    const jms = openJmsClient({ broker, connection: client, logins, login, namespace, dialect })
    const renew = (token: string) => logins.renewWithToken(login, token, client.ends.remoteHost)
    const rabbit = dialect === 'rabbitmq' ? new RabbitDialect(broker, jms.scope, login, renew) : undefined
    const container = new Container({ client, jms, rabbit, writer, containerId, fail: (error) => this.#fail(error) })
    this.#container = container
    const ms = Math.min(Math.max(idleTimeOut || limits.amqp10IdleMs, limits.amqp10HeartbeatMinMs), limits.amqp10IdleMs)
    const send = () => idleTimeOut && this.#state === 'opened' && writer.heartbeat()
    client.open(login, { ms, silenceMs: 2 * limits.amqp10IdleMs, send })
    await broker.checkConnectionQuota(namespace)
    if (rabbit !== undefined) await requireVhost(broker, namespace)
    // Other clients may use one container id for several connections, until they make a durable subscription.
    if (desired.includes(soleConnection)) await container.claim()
    if (this.#state !== 'open') return
    this.#state = 'opened'
    this.#sendOpen(false)
  }

  #sendOpen(isRefused: boolean): void {
    const isRabbit = this.#parts.dialect === 'rabbitmq'
    const about = isRabbit ? { ...rabbitProperties, node: this.#parts.broker.endpoints.me } : properties
    this.#writer.frame(0, 'open', {
      containerId: 'grapevine',
      maxFrameSize: limits.amqp10FrameBytesMax,
      channelMax: limits.amqp10SessionsMax - 1,
      idleTimeOut: limits.amqp10IdleMs,
      offered: isRabbit ? ['LINK_PAIR_V1_0', 'ANONYMOUS-RELAY'] : offered,
      properties: symbolMap({ ...about, 'amqp:connection-establishment-failed': isRefused || undefined }),
    })
  }

  async #close(): Promise<void> {
    this.#state = 'closed'
    await this.#container?.close('abandoned')
    this.#writer.frame(0, 'close', {})
    this.#parts.client.endAfterClient()
  }

  #fail(error: unknown): void {
    const state = this.#state
    if (state === 'closed') return
    this.#state = 'closed'
    // A `close` must follow an `open`, even if the peer refuses the connection.
    // RabbitMQ sends neither, and its client for Python would take them for a reason to reconnect without end.
    const isAnswered = state === 'opened' || (state === 'open' && this.#parts.dialect !== 'rabbitmq')
    const isReported = error instanceof JmsError && error.reason === 'forbidden'
    if (isAnswered && state === 'open') this.#sendOpen(true)
    else if (state === 'open' && !isReported) {
      const { logins, client } = this.#parts
      logins.reportRefusal(this.#login?.user.name ?? '', client.ends.remoteHost, amqpErrorOf(error).message)
    }
    const isTaken = error instanceof JmsError && error.reason === 'client-id-in-use'
    const value = isTaken
      ? errorValueOf(
          new AmqpError('amqp:invalid-field', error.message),
          symbolMap({ 'invalid-field': symbol('container-id') }),
        )
      : errorValueOf(error)
    this.#container?.close('failed').catch(this.#parts.client.clock.tasks.reporting('close a connection'))
    if (isAnswered) this.#writer.frame(0, 'close', { error: value })
    this.#parts.client.end()
  }
}

/** Most libraries generate a container id by default. Such an id would list each connection as a client of its own. */
function nameOf({ connection_name: id, product = 'amqp', version = '1.0' }: ConversationStatus['client']): string {
  const isChosen = id && !/[\da-f]{8}|[\w-]{40}/i.test(id)
  return (isChosen ? id : `${product}/${version}`).replaceAll(' ', '_')
}

/** Returns the properties that identify the application, truncated for display. */
function textsIn({ containerId, properties }: Fields<'open'>): Record<string, string> {
  const given = entriesIn(properties).set('connection_name', containerId ?? null)
  const texts: Record<string, string> = {}
  for (const name of ['product', 'version', 'platform', 'connection_name']) {
    const text = textIn(given.get(name))
    if (text !== undefined) texts[name] = text.slice(0, limits.servedNameCharsMax)
  }
  return texts
}
