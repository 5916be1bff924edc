/** A client that has its session. This class executes the client's packets. */
import type { IPublishPacket, ISubscribePacket, ISubscription, IUnsubscribePacket, Packet } from 'mqtt-packet'
import type { FilterRequest } from '../../broker/subjects.ts'
import { type ClientLimits, Deliveries } from './deliveries.ts'
import { MqttError, reasonOf, reasons } from './errors.ts'
import { checkProperties, subscribeOptions } from './options.ts'
import { Publisher } from './publisher.ts'
import { RoutedFilters } from './routed-filters.ts'
import { isShared, Shares } from './shares.ts'
import { type Link, stateOf, tagOf } from './state.ts'

export class MqttClient {
  readonly link: Link
  readonly publisher: Publisher
  readonly deliveries: Deliveries
  readonly #shares: Shares
  readonly #filters: RoutedFilters

  constructor(link: Link, clientLimits: ClientLimits) {
    const { session, reading } = link
    const state = stateOf(session)
    this.link = link
    this.publisher = new Publisher(link, state.received)
    this.deliveries = new Deliveries(link, state.sent, clientLimits, () => this.#onRoom())
    this.#shares = new Shares(link, this.deliveries, state.shares)
    this.#filters = new RoutedFilters(link)
    this.publisher.marksOrigin = reading.filters().some((text) => reading.filter(text)?.notFrom !== undefined)
    session.describe = () => ({
      sent: this.deliveries.stored(),
      received: this.publisher.stored(),
      shares: this.#shares.stored(),
    })
  }

  /** Begins the deliveries. Call this after `CONNACK`. */
  start(): Promise<void> {
    this.deliveries.resume()
    this.#onRoom()
    return this.#shares.start()
  }

  /**
   * If this returns a promise, await it before the next packet. `following` returns the messages that the client has
   * sent after this packet. Throws or rejects with `MqttError`.
   */
  onPacket(packet: Packet, bytes: Buffer, following: () => IPublishPacket[]): void | Promise<void> {
    const { publisher, deliveries } = this
    switch (packet.cmd) {
      case 'publish':
        if (!publisher.needsSaving(packet)) return publisher.onPublish(packet, bytes)
        // A client that was sent away meanwhile may have repeated the packet on a peer that did not see the saved id.
        return publisher
          .saveIds([packet, ...following()])
          .then(() => (this.link.hasFailed() ? undefined : publisher.onPublish(packet, bytes)))
      case 'pubrel':
        return publisher.onRelease(packet.messageId as number)
      case 'puback':
      case 'pubrec':
      case 'pubcomp':
        return deliveries.onAck(packet.cmd, packet.messageId as number, packet.reasonCode)
      case 'unsubscribe':
        return this.#unsubscribe(packet)
      case 'pingreq':
        return this.link.writer.packet({ cmd: 'pingresp' })
      default:
        throw new MqttError('protocolError', `${packet.cmd.toUpperCase()} is not expected now`)
    }
  }

  /** Stops the deliveries. */
  stop(): void {
    this.#shares.close()
    this.deliveries.close()
  }

  #onRoom(): void {
    this.link.reading.subscription.resume()
    this.#shares.resume()
  }

  /** Executes consecutive requests with one write of the session. Rejects with `MqttError`. */
  async subscribe(requests: readonly ISubscribePacket[]): Promise<void> {
    const { scope, reading, session, writer } = this.link
    for (const request of requests) checkSubscribe(request, writer.version)
    // The client's earlier messages must not match the new filters, and its retained messages must.
    await this.publisher.idle()
    if (this.link.exchange !== undefined) await this.link.exchange.feedSubjects()
    const add = await scope.subjects.prepareFilters(
      reading,
      requests.some(({ subscriptions }) => subscriptions.some(({ rh }) => rh !== 2)),
    )
    this.deliveries.isPaused = true
    const grant = async (subscription: ISubscription, { properties }: ISubscribePacket) => {
      try {
        await this.#add(subscription, properties?.subscriptionIdentifier ?? 0, add)
        return subscription.qos
      } catch (error) {
        const reason = writer.version < 5 ? reasons.unspecified : reasonOf(error)
        return reason === reasons.invalidTopic ? reasons.invalidFilter : reason
      }
    }
    // Shared subscriptions wait for other peers, so they are added concurrently.
    const granted = await Promise.all(
      requests.map((request) => Promise.all(request.subscriptions.map((each) => grant(each, request)))),
    )
    await session.saveIfDurable()
    for (const [at, { messageId }] of requests.entries())
      writer.packet({ cmd: 'suback', messageId, granted: granted[at] ?? [] })
    this.deliveries.isPaused = false
    this.#onRoom()
  }

  #add(
    { topic, qos, nl, rap, rh = 0 }: ISubscription,
    id: number,
    add: (request: FilterRequest) => void,
  ): void | Promise<void> {
    const { clientId } = this.link
    const tag = tagOf(id, rap === true)
    if (isShared(topic)) return this.#shares.add(topic, qos, tag)
    const isNew = !this.#filters.has(topic)
    const retained = rh === 0 || (rh === 1 && isNew)
    this.publisher.marksOrigin ||= nl === true
    add({ filter: { filter: topic, qos, tag, notFrom: nl ? clientId : undefined }, retained })
    try {
      this.#filters.onAdded(topic)
    } catch (error) {
      if (isNew) this.#filters.delete(topic)
      throw error
    }
  }

  async #unsubscribe({ messageId, unsubscriptions }: IUnsubscribePacket): Promise<void> {
    const { scope, reading, session, writer } = this.link
    checkRequest(messageId, unsubscriptions)
    // Deliver the messages that were confirmed before this request, as far as the client has room for them.
    await this.publisher.idle()
    await scope.subjects.prepareFilters(reading, false)
    await this.deliveries.acknowledged
    const granted: number[] = []
    for (const topic of unsubscriptions) {
      const wasKnown = isShared(topic) ? await this.#shares.delete(topic) : this.#filters.delete(topic)
      granted.push(wasKnown ? reasons.success : reasons.noSubscription)
    }
    if (granted.includes(reasons.success)) await session.saveIfDurable()
    writer.packet({ cmd: 'unsuback', messageId, granted })
  }
}

function checkSubscribe({ messageId, subscriptions, properties }: ISubscribePacket, version: number): void {
  checkProperties(subscribeOptions, properties)
  checkRequest(
    messageId,
    subscriptions.map(({ topic }) => topic),
  )
  if (subscriptions.some(({ topic, nl }) => nl && isShared(topic) && version === 5))
    throw new MqttError('protocolError', 'a shared subscription cannot have the option No Local')
}

/** A wildcard must be a whole level, and `#` must be the last level. */
function checkRequest(id: number | undefined, filters: readonly string[]): void {
  if (id === 0) throw new MqttError('protocolError', 'a packet id cannot be 0')
  for (const filter of filters)
    if (filter === '' || /[^/][+#]|\+[^/]|#./s.test(filter))
      throw new MqttError('malformed', 'a topic filter is invalid')
}
