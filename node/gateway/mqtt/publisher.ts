/**
 * Handles the messages that a client publishes, and acknowledges them in order once they are stored and replicated.
 * See docs/internals/topics.md, "Exactly once", for QoS 2.
 */
import { crc32 } from 'node:zlib'
import type { IPublishPacket } from 'mqtt-packet'
import { limits } from '../../base/limits.ts'
import { packContent } from '../../base/message/overflow.ts'
import type { Envelope, Producer, SendOutcomes } from '../../broker/producer.ts'
import type { SubjectAddress } from '../../broker/subjects.ts'
import { TopicAliases } from './aliases.ts'
import { MqttError, reasonOf, reasons } from './errors.ts'
import { headersOf, noHeaders } from './properties.ts'
import type { Link, StoredState } from './state.ts'

/** A QoS 2 packet id that the client has not released. */
interface Received {
  /** Set only in a durable session, which may have to publish the message again on another peer. */
  readonly dedupId: string | undefined
  /** Set while the id is known only from the stored session, which can be outdated after a network partition. */
  isRestored?: boolean
  readonly checksum: number
  /** `unknown` means that a previous connection may have published the message. */
  state: 'new' | 'unknown' | 'sending' | 'stored'
}

/** An acknowledgement that waits for its message, or for earlier acknowledgements. */
interface Owed {
  readonly id: number
  readonly received: Received | undefined
  /** The number of places that have yet to store the message. */
  left: number
  reason: number
  /** Says which field of a refused message does not fit its schema. */
  problem?: string
}

const noRoutes: readonly string[] = []

export class Publisher implements SendOutcomes {
  /** Whether the client has a subscription that must not receive the client's own messages. */
  marksOrigin = false
  readonly #link: Link
  readonly #producer: Producer
  /** The acknowledgements that are owed, by their tags and in the order of the messages. */
  readonly #owed = new Map<number, Owed>()
  readonly #received: Map<number, Received>
  /** The ids that count towards the receive maximum. Ids of earlier connections would lock the client out. */
  #unreleased: Set<number> | undefined
  readonly #aliases = new TopicAliases()
  #lastTag = 0
  /** The tag of the message that is being sent, or 0 if it needs no acknowledgement. */
  #sendingTag = 0
  #lastEnvelope: Envelope | undefined

  constructor(link: Link, stored: StoredState['received']) {
    this.#link = link
    this.#producer = link.scope.producer({ outcomes: this, hold: (bytes) => link.client.hold(bytes) })
    this.#received = new Map(
      stored.map(({ id, dedupId, checksum, isStored }) => [
        id,
        { dedupId, checksum, isRestored: true, state: isStored ? 'stored' : 'unknown' },
      ]),
    )
  }

  get isConfirmed(): boolean {
    return this.#owed.size > 0
  }

  stored(): StoredState['received'] {
    return Array.from(this.#received, ([id, { dedupId, checksum, state }]) => ({
      id,
      dedupId,
      checksum,
      isStored: state === 'stored',
    }))
  }

  /** Whether the packet's id must be saved with the session before its message is published. */
  needsSaving(packet: IPublishPacket): boolean {
    return packet.qos === 2 && this.#link.session.expiresMs > 0 && !this.#isKnown(packet, this.#aliases.peek(packet))
  }

  /** Saves the ids of QoS 2 packets that are about to be published. One write covers all packets that have arrived. */
  async saveIds(packets: readonly IPublishPacket[]): Promise<void> {
    const { session, reading } = this.#link
    const names = this.#aliases.peekAll(packets)
    for (const [at, packet] of packets.entries()) {
      const name = names[at] as string
      if (packet.qos !== 2 || this.#isKnown(packet, name)) continue
      const dedupId = session.nextDedupId()
      this.#received.set(packet.messageId as number, { dedupId, checksum: checksumOf(packet, name), state: 'new' })
      reading.beginPublish(dedupId)
    }
    await session.save()
  }

  /** If this returns a promise, await it before the next packet. Throws or rejects with `MqttError`. */
  onPublish(packet: IPublishPacket, bytes: Buffer): void | Promise<void> {
    const { qos, messageId: id = 0 } = packet
    if (qos > 0 && id === 0) throw new MqttError('protocolError', 'a packet id cannot be 0')
    const name = this.#aliases.take(packet)
    const received = qos === 2 ? this.#receive(packet, name) : undefined
    const owed = qos === 0 ? undefined : { id, received, left: 1, reason: 0 }
    if (owed !== undefined) this.#owed.set(++this.#lastTag, owed)
    this.#sendingTag = owed === undefined ? 0 : this.#lastTag
    if (received === undefined) return this.#send(packet, bytes, name)
    const { state, dedupId } = received
    if (state === 'sending' || state === 'stored') return this.onStored(this.#lastTag)
    received.state = 'sending'
    if (state === 'new' || dedupId === undefined) return this.#send(packet, bytes, name, { dedupId })
    return this.#link.reading
      .originalOf(dedupId)
      .then((original) => this.#send(packet, bytes, name, { dedupId, retry: { original } }))
  }

  /** The client may reuse the id after `PUBCOMP`, so the next owner of the session must know that the id is free. */
  onRelease(id: number): void {
    const { session, writer, fail } = this.#link
    this.#forget(id)
    const complete = () => writer.send(writer.ackOf('pubcomp', id))
    const saving = session.saveIfDurable()
    if (saving === undefined) complete()
    else saving.then(complete, fail)
  }

  flush(): void {
    this.#producer.flush()
  }

  /** Resolves when all messages are stored. Returns undefined if none is pending. */
  idle(): Promise<void> | undefined {
    return this.#producer.stored()
  }

  onRouted(places: number): number {
    const tag = this.#sendingTag
    const owed = this.#owed.get(tag)
    if (owed !== undefined) owed.left = places
    if (places === 0) this.#acknowledge()
    return tag
  }

  onStored(tag: number): void {
    const owed = this.#owed.get(tag)
    if (owed !== undefined && --owed.left === 0) this.#acknowledge()
  }

  /** Only a full queue causes a refusal. After other failures, the client reconnects and repeats the message. */
  onFailed(tag: number, isFull = false): void {
    const owed = this.#owed.get(tag)
    if (isFull && owed !== undefined && this.#link.writer.version === 5) {
      if (owed.received !== undefined) this.#forget(owed.id)
      owed.reason = reasons.quota
      this.onStored(tag)
    } else if (tag !== 0) this.#link.fail(new MqttError('unspecified', 'a message could not be stored and replicated'))
  }

  #send(
    packet: IPublishPacket,
    bytes: Buffer,
    name: string,
    once: { dedupId?: string; retry?: SubjectAddress['retry'] } = {},
  ): void | Promise<void> {
    const { qos, retain, properties } = packet
    const given = { value: packet.payload as Buffer, headers: headersOf(properties, bytes) }
    const { value, headers } = given.headers === noHeaders ? given : packContent(given)
    const expiresMs = properties?.messageExpiryInterval ? properties.messageExpiryInterval * 1_000 : undefined
    const origin = this.marksOrigin ? this.#link.clientId : undefined
    const isPlain = headers === noHeaders && !retain && (expiresMs ?? origin ?? once.dedupId) === undefined
    const last = this.#lastEnvelope
    const envelope =
      isPlain && last?.subject?.name === name && last.subject.qos === qos
        ? last
        : {
            exchange: undefined,
            routes: noRoutes,
            rank: 0,
            headers,
            expiresMs,
            dedupId: once.dedupId,
            subject: { name, qos, retain, origin, retry: once.retry, isRouted: this.#link.exchange && true },
          }
    this.#lastEnvelope = isPlain ? envelope : undefined
    const send = () => this.#producer.send(envelope, value)
    try {
      const admitted = this.#link.client.admit(qos > 0 && this.#link.writer.version === 5)
      return (admitted?.then(send) ?? send())?.catch((error) => this.#refuse(error))
    } catch (error) {
      return this.#refuse(error)
    }
  }

  /** MQTT 3 cannot refuse a message, and acknowledging it would hide its loss, so the connection is closed. */
  #refuse(error: unknown): void {
    const reason = reasonOf(error)
    const owed = this.#owed.get(this.#sendingTag)
    if (reason !== reasons.notAuthorized && reason !== reasons.quota && reason !== reasons.invalidPayload) throw error
    if (owed === undefined) return
    if (this.#link.writer.version < 5) throw error
    if (owed.received !== undefined) this.#forget(owed.id)
    owed.reason = reason
    if (reason === reasons.invalidPayload) owed.problem = (error as Error).message
    this.onStored(this.#sendingTag)
  }

  #acknowledge(): void {
    const { writer, reading } = this.#link
    for (const [tag, { id, received, left, reason, problem }] of this.#owed) {
      if (left > 0) return
      this.#owed.delete(tag)
      if (received !== undefined) received.state = 'stored'
      if (received?.dedupId !== undefined) reading.endPublish(received.dedupId)
      const kind = received === undefined ? 'puback' : 'pubrec'
      writer.send(problem === undefined ? writer.ackOf(kind, id, reason) : writer.refusalOf(kind, id, reason, problem))
    }
  }

  /**
   * Forgets an outdated id, because taking a new message for a repeat would lose the message. The `DUP` flag cannot
   * decide this, because MQTT.js repeats packets without it.
   */
  #isKnown(packet: IPublishPacket, name: string): boolean {
    const id = packet.messageId as number
    const known = this.#received.get(id)
    if (known?.isRestored && known.checksum !== checksumOf(packet, name)) this.#forget(id)
    return this.#received.has(id)
  }

  #receive(packet: IPublishPacket, name: string): Received {
    const id = packet.messageId as number
    const known = this.#isKnown(packet, name) ? this.#received.get(id) : undefined
    this.#unreleased ??= new Set()
    if (this.#unreleased.add(id).size > limits.mqttReceiveMax && this.#link.writer.version === 5)
      throw new MqttError('receiveMaximum', `more than ${limits.mqttReceiveMax} messages wait for their release`)
    const received = known ?? { dedupId: undefined, checksum: 0, state: 'new' }
    received.isRestored = false
    this.#received.set(id, received)
    return received
  }

  #forget(id: number): void {
    const dedupId = this.#received.get(id)?.dedupId
    if (dedupId !== undefined) this.#link.reading.endPublish(dedupId)
    this.#received.delete(id)
    this.#unreleased?.delete(id)
  }
}

/** Leaves out the alias and the expiry interval, which a client may change when it repeats a packet. */
function checksumOf({ payload, retain, properties = {} }: IPublishPacket, topic: string): number {
  const { responseTopic, correlationData, userProperties } = properties
  const fields = [topic, retain, responseTopic, correlationData?.toString('base64'), userProperties]
  return crc32(JSON.stringify(fields), crc32(payload))
}
