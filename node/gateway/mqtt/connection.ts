/** An MQTT connection. It executes the client's packets one at a time and in order, and ends the client's session. */
import type { IConnectPacket, IDisconnectPacket, IPublishPacket, ISubscribePacket, Packet } from 'mqtt-packet'
import { Wakeup } from '../../base/async.ts'
import { limits } from '../../base/limits.ts'
import { defaultNamespace } from '../../base/wire/namespace.ts'
import type { Broker } from '../../broker/broker.ts'
import { BrokerError } from '../../broker/errors.ts'
import type { SessionOptions, SubjectSink } from '../../broker/subjects.ts'
import { feedSubjects, topicExchange, withExchangeRights } from '../../broker/topic-exchange.ts'
import type { Timer } from '../contract.ts'
import { type ClientConnection, type Conversation, type ConversationStatus, closingReason } from '../kit/connection.ts'
import type { Dialect } from '../kit/dialect.ts'
import type { Logins } from '../kit/login.ts'
import { MqttClient } from './client.ts'
import { MqttError, reasonOf, reasons, returnCodeOf } from './errors.ts'
import {
  checkConnect,
  clientIdOf,
  clientLimitsOf,
  connackOf,
  expiresMsOf,
  logIn,
  type SessionLimits,
  sessionOptionsOf,
} from './handshake.ts'
import { PacketReader } from './reader.ts'
import { PacketWriter } from './writer.ts'

export interface ServerParts {
  broker: Broker
  logins: Logins
  sessions: SessionLimits
  dialect: Dialect
}

/** A packet that waits for its turn, or the error that follows the last valid packet. */
type Input = { packet: Packet; bytes: Buffer } | { error: unknown }

const versionNames: Readonly<Record<number, string>> = { 3: '3.1', 4: '3.1.1', 5: '5' }
/** The approximate memory that a decoded packet takes in addition to its bytes. */
const packetBytes = 400
/** `CONNACK` cannot carry these reason codes. */
const forcedReasons: readonly number[] = [reasons.administrative, reasons.takenOver, reasons.shuttingDown]

export class Connection implements Conversation {
  readonly #client: ClientConnection
  readonly #parts: ServerParts
  readonly #reader: PacketReader
  readonly #writer: PacketWriter
  #inputs: Input[] = []
  #inputBytes = 0
  #mqtt: MqttClient | undefined
  #namespace = defaultNamespace
  #clientId = ''
  /** Resolves when the packet that has to wait is executed. Undefined while no packet has to wait. */
  #working: Promise<void> | undefined
  #isReading = true
  #keepAliveMs = 0
  #pingTimer: Timer | undefined
  /** True once further packets are ignored. A client that only closes its socket still has its packets executed. */
  #isFailed = false
  readonly #ends = new Wakeup()
  /** Defined once the connection has begun to end. */
  #released: Promise<void> | undefined

  constructor(client: ClientConnection, parts: ServerParts) {
    this.#client = client
    this.#parts = parts
    this.#reader = new PacketReader(client.budget)
    this.#writer = new PacketWriter(client.outbox)
  }

  get #isEnding(): boolean {
    return this.#released !== undefined
  }

  describe(): ConversationStatus {
    const protocol = `MQTT ${versionNames[this.#writer.version]}`
    const client = { client_id: this.#clientId.slice(0, limits.servedNameCharsMax) }
    return { protocol, namespace: this.#namespace, channels: 0, client }
  }

  onData(chunk: Buffer): void {
    if (!this.#isReading) return
    const waiting = this.#inputs.length
    try {
      this.#reader.read(chunk, (packet, bytes) => this.#inputs.push({ packet, bytes }))
    } catch (error) {
      this.#isReading = false
      this.#inputs.push({ error })
    }
    this.#writer.version = this.#reader.version || this.#writer.version
    if (this.#working === undefined) this.#work()
    else this.#hold(chunk.length + packetBytes * (this.#inputs.length - waiting))
    this.#watchPings()
  }

  /** Clients use a ping to learn that their earlier packets are done, so it overtakes them only after a while. */
  #watchPings(): void {
    if (this.#inputs.length === 0 || this.#keepAliveMs === 0 || this.#isEnding) return
    this.#pingTimer ??= this.#client.clock.after(Math.min(this.#keepAliveMs / 4, limits.mqttPingWaitMs), () => {
      this.#pingTimer = undefined
      if (this.#mqtt === undefined) return this.#watchPings()
      const others = this.#inputs.filter((input) => !('packet' in input) || input.packet.cmd !== 'pingreq')
      for (let pings = this.#inputs.length - others.length; pings > 0; pings--) this.#writer.packet({ cmd: 'pingresp' })
      this.#inputs = others
    })
  }

  onRoom(): void {
    this.#mqtt?.deliveries.resume()
  }

  onForced(reason: string): void {
    this.#fail(new MqttError(reason === closingReason ? 'shuttingDown' : 'administrative', reason))
  }

  onClosed(): void {
    this.#isReading = false
    this.#end()
  }

  renew(now: number): void {
    this.#mqtt?.deliveries.renew(now)
  }

  /** Executes packets until none is left, or until a packet has to wait. */
  #work(): void {
    const inputs = this.#inputs
    let done = 0
    let waiting: Promise<void> | undefined
    const following = () =>
      inputs.slice(done).flatMap((each) => ('packet' in each && each.packet.cmd === 'publish' ? [each.packet] : []))
    try {
      while (done < inputs.length && waiting === undefined && !this.#isFailed) {
        const requests = this.#mqtt && subscribesAt(inputs, done)
        done += requests?.length ?? 1
        for (const { cmd } of requests ?? []) this.#client.served.did(cmd)
        waiting =
          (requests ? this.#mqtt?.subscribe(requests) : this.#execute(inputs[done - 1] as Input, following)) ??
          undefined
      }
    } catch (error) {
      this.#fail(error)
    }
    this.#inputs = this.#isFailed ? [] : inputs.slice(done)
    this.#mqtt?.publisher.flush()
    this.#working = waiting?.catch(this.#fail).then(() => this.#work())
    const left = this.#inputs.reduce((sum, each) => sum + packetBytes + ('bytes' in each ? each.bytes.length : 0), 0)
    this.#hold(left - this.#inputBytes)
  }

  #hold(bytes: number): void {
    if (bytes === 0) return
    this.#inputBytes += bytes
    this.#client.budget.hold(bytes)
  }

  #execute(input: Input, following: () => IPublishPacket[]): void | Promise<void> {
    if ('error' in input) throw input.error
    const { packet, bytes } = input
    if (this.#mqtt === undefined) return this.#connect(packet as IConnectPacket)
    this.#client.served.did(packet.cmd)
    if (packet.cmd === 'disconnect') return this.#disconnect(this.#mqtt, packet)
    // The client sends these again on its next connection, where later messages may have followed them.
    if (this.#client.isAbandoned && packet.cmd === 'publish' && packet.qos > 0) return
    return this.#mqtt.onPacket(packet, bytes, following)
  }

  async #connect(packet: IConnectPacket): Promise<void> {
    const { broker, logins } = this.#parts
    const client = this.#client
    checkConnect(packet)
    this.#keepAliveMs = 1_000 * (packet.keepalive ?? 0)
    const { requestProblemInformation = true, maximumPacketSize = Number.POSITIVE_INFINITY } = packet.properties ?? {}
    this.#writer.problemBytesMax = requestProblemInformation ? maximumPacketSize : 0
    const clientId = clientIdOf(packet, broker)
    const isRouted = this.#parts.dialect === 'rabbitmq'
    const options = sessionOptionsOf(packet, clientId, this.#parts.sessions, isRouted)
    const { login, namespace } = await logIn(packet, client, logins)
    this.#namespace = namespace
    this.#clientId = clientId
    const scope = broker.enter(isRouted ? withExchangeRights(login.user, broker.parameters) : login.user, namespace)
    client.served.identify(`mqtt/${versionNames[this.#writer.version]}`, logins.isOpen ? undefined : login.user.name)
    // The kit closes a connection that is silent for two intervals, and MQTT allows one and a half keep-alive periods.
    client.open(login, packet.keepalive ? { ms: packet.keepalive * 750, send: sendNothing } : undefined)
    await broker.checkConnectionQuota(namespace)
    if (isRouted && scope.exchanges.known(topicExchange) === undefined)
      await scope.exchanges.provide(topicExchange, 'topic')
    if (!isRouted && scope.exchanges.known(topicExchange) !== undefined)
      scope.unmet.report(
        'MQTT',
        topicExchange,
        'MQTT does not reach this exchange. For that, start with `--dialect rabbitmq`.',
      )
    const exchange = isRouted ? { feedSubjects: () => feedSubjects(broker.parameters, namespace) } : undefined
    // A client that has given up waiting may be connected to another peer by now, and must not lose its session there.
    const isWanted = () => !client.hasGivenUp && (!this.#isEnding || this.#inputs.length > 0)
    const { sink, ...callbacks } = this.#callbacks()
    const claim = (id: string, asked: Partial<SessionOptions>) =>
      scope.subjects.session(`mqtt/${id}`, sink, { ...asked, ...callbacks, takesOver: true }).catch(unavailable)
    let claimed = isWanted() ? await claim(clientId, { ...options, isWanted }) : undefined
    // The rest of a departed client's input may still be on its way here.
    if (claimed === undefined && !isWanted() && !this.#isEnding) await this.#ends.next()
    if (claimed === undefined && !isWanted() && this.#inputs.length === 0) return
    // The messages that the client sent without waiting still count, so they get a session of their own.
    if (claimed === undefined && !isWanted()) claimed = await claim(`auto-${broker.randomId()}`, {})
    if (claimed === undefined) throw new MqttError('unavailable', 'the client id is in use')
    const mqtt = new MqttClient(
      {
        ...claimed,
        client,
        writer: this.#writer,
        scope,
        clientId,
        exchange,
        fail: this.#fail,
        hasFailed: () => this.#isFailed,
      },
      clientLimitsOf(packet),
    )
    this.#mqtt = mqtt
    if (this.#isEnding) mqtt.stop()
    if (this.#isFailed) return
    client.served.holds(() => this.#mqtt?.deliveries.count ?? 0)
    client.served.did('connect')
    this.#writer.packet(connackOf(packet, clientId, claimed.session))
    if (!this.#isEnding) await mqtt.start()
  }

  #callbacks(): { sink: SubjectSink } & Required<Pick<SessionOptions, 'onLost' | 'onDrain'>> {
    return {
      sink: {
        hasRoom: () => this.#mqtt?.deliveries.hasRoom() ?? false,
        onMessage: (message, matched) => this.#mqtt?.deliveries.onMessage(message, matched),
        onMissed: () => this.#fail(new MqttError('quota', 'the client is too slow, and has missed messages')),
      },
      onLost: (reason) =>
        reason === 'taken'
          ? this.#fail(new MqttError('takenOver', 'another connection has taken over the client id'))
          : this.onForced('the will was published during a network partition: connect again'),
      onDrain: async () => {
        this.onForced(closingReason)
        await this.#released
      },
    }
  }

  #disconnect({ link: { session } }: MqttClient, { reasonCode = 0, properties }: IDisconnectPacket): void {
    const seconds = properties?.sessionExpiryInterval
    if (seconds !== undefined && (Array.isArray(seconds) || (seconds > 0 && session.expiresMs === 0)))
      throw new MqttError('protocolError', 'a session that ends with its connection cannot get an expiry interval')
    if (seconds !== undefined) session.expiresMs = expiresMsOf(seconds, this.#parts.sessions)
    if (reasonCode === reasons.success) session.will = undefined
    this.#isFailed = true
    this.#isReading = false
    this.#client.end()
    this.#end()
  }

  readonly #fail = (error: unknown): void => {
    if (this.#isFailed) return
    this.#isFailed = true
    this.#isReading = false
    const reasonCode = reasonOf(error)
    const returnCode = returnCodeOf(reasonCode)
    if (this.#mqtt !== undefined) {
      if (this.#writer.version === 5) this.#writer.packet({ cmd: 'disconnect', reasonCode })
    } else if (this.#writer.version === 5) {
      const isForced = forcedReasons.includes(reasonCode)
      this.#writer.packet({
        cmd: 'connack',
        sessionPresent: false,
        reasonCode: isForced ? reasons.unavailable : reasonCode,
      })
    } else if (returnCode !== undefined) this.#writer.packet({ cmd: 'connack', sessionPresent: false, returnCode })
    this.#client.end()
    this.#end()
  }

  #end(): void {
    if (this.#isEnding) return
    this.#pingTimer?.cancel()
    this.#ends.wake()
    this.#released = this.#release()
    this.#client.leaving.add(this.#released)
    this.#mqtt?.stop()
  }

  /** Releases the session after the client's last packets, so that its will follows its messages. */
  async #release(): Promise<void> {
    // `#work` may be running right now, and sets `#working` only when it returns.
    await Promise.resolve()
    while (this.#working !== undefined) await this.#working
    if (this.#mqtt?.link.session.will !== undefined) await this.#mqtt.publisher.idle()
    await this.#mqtt?.link.session.release()
  }
}

/** Returns the `SUBSCRIBE` packets from `at` on, up to one that repeats a filter. Undefined if there is none. */
function subscribesAt(inputs: readonly Input[], at: number): ISubscribePacket[] | undefined {
  const packetAt = (index: number, input = inputs[index]) =>
    input && 'packet' in input && input.packet.cmd === 'subscribe' ? input.packet : undefined
  if (packetAt(at) === undefined) return undefined
  const [packets, filters] = [[] as ISubscribePacket[], new Set<string>()]
  for (
    let next = packetAt(at);
    next?.subscriptions.every(({ topic }) => !filters.has(topic));
    next = packetAt(at + packets.length)
  ) {
    packets.push(next)
    for (const { topic } of next.subscriptions) filters.add(topic)
  }
  return packets
}

function sendNothing(): void {}

function unavailable(error: unknown): never {
  if (error instanceof BrokerError || reasonOf(error) === reasons.quota) throw error
  throw new MqttError('unavailable', 'the session could not be read or stored')
}
