/** The consumer or reader behind a WebSocket. It has one inlet for each partition of its topic. */

import { z } from 'zod'
import { limits } from '../../../base/limits.ts'
import { parseCounted } from '../../../base/wire/json.ts'
import type { MessageId } from '../../pulsar/ids.ts'
import { withPartition } from '../../pulsar/names.ts'
import { reporting } from '../../pulsar/session.ts'
import { refuse } from '../call.ts'
import { type ConsumerOptions, consumerOptionsOf } from './consumer-options.ts'
import { type Endpoint, type Line, partitionNamesOf } from './endpoint.ts'
import { acknowledging, decodeId, encodeId, type WebId } from './ids.ts'
import { type Arrival, Inlet } from './inlet.ts'
import { javaHashOf } from './producing.ts'
import { Sender } from './sender.ts'
import { type Receipt, Unacked } from './unacked.ts'

const command = z.object({
  type: z.string().nullish(),
  messageId: z.string().nullish(),
  permitMessages: z.int().min(0).nullish(),
})
/** How long a message waits after its dead letter could not be stored. */
const deadLetterRetryMs = 1_000

export class Consuming implements Endpoint {
  readonly #line: Line
  readonly #options: ConsumerOptions
  readonly #inlets = new Set<Inlet>()
  /** The inlets that have joined the subscription, by partition. */
  readonly #ready = new Map<number, Inlet>()
  readonly #unacked: Unacked
  readonly #deadLetters: Sender | undefined
  /** The messages for which the client is not ready yet. While there are any, the inlets fetch no more. */
  #waiting: Arrival[] = []
  #partitions = 0
  /** The messages that a pulling client has asked for, or that a reader may still receive. */
  #permits: number
  #isStarted = false
  #isClosed = false

  constructor(line: Line, subscription: string | undefined) {
    const options = consumerOptionsOf(line, subscription)
    const route = (key = '') => javaHashOf(key) & 0x7fff_ffff
    this.#line = line
    this.#options = options
    this.#permits = options.isReader ? options.window : 0
    this.#unacked = new Unacked(line.session.client.clock, (receipt) => this.#redeliver(receipt))
    this.#deadLetters = options.deadLetters && new Sender(line, { topic: options.deadLetters.topic, route })
  }

  async open(): Promise<void> {
    const names = await partitionNamesOf(this.#line, this.#line.topic)
    if (this.#options.after !== undefined && names[0] !== this.#line.topic)
      refuse(400, 'A reader of a partitioned topic starts at the earliest or the latest message')
    await this.#subscribeNew(names, this.#options.request.initialPosition)
  }

  onRoom(): void {
    this.#isStarted = true
    this.#pump()
  }

  /** Throws if the text is no command, which closes the WebSocket. */
  onText(text: string): void {
    const { isReader, nackDelayMs, window } = this.#options
    const { type, messageId, permitMessages } = command.parse(parseCounted(text))
    if (type === 'isEndOfTopic')
      this.#line.reply({ endOfTopic: [...this.#inlets].every(({ hasReachedEnd }) => hasReachedEnd) })
    else if (isReader) this.#permits = Math.min(this.#permits + 1, window)
    else if (type === 'permit') this.#permits += permitMessages ?? refuse(400, 'The field permitMessages is missing')
    else if (type === 'unsubscribe') this.#unsubscribe().catch(this.#line.fail)
    else if (typeof messageId !== 'string') refuse(400, 'The field messageId is missing')
    else if (type === 'negativeAcknowledge') this.#unacked.refuse(messageId, nackDelayMs)
    else this.#acknowledge(messageId)
    this.#pump()
  }

  renew(): void {
    if (this.#ready.has(-1)) return
    // A new partition is read from its beginning, because producers may have found it first.
    partitionNamesOf(this.#line, this.#line.topic, false)
      .catch((error) => reporting(this.#line.session, 'look for new partitions')(error) ?? [])
      .then((names) => this.#subscribeNew(names, 1))
      .catch(this.#line.fail)
  }

  async close(): Promise<void> {
    this.#isClosed = true
    this.#unacked.clear()
    await this.#deadLetters?.close()
    await Promise.all([...this.#inlets].map((inlet) => inlet.close()))
  }

  async #subscribeNew(names: readonly string[], initialPosition: number | undefined): Promise<void> {
    const known = this.#partitions
    this.#partitions = Math.max(known, names.length)
    const subscribe = (topic: string, at: number) =>
      this.#subscribe(topic, topic === this.#line.topic ? -1 : known + at, initialPosition)
    await Promise.all(names.slice(known).map(subscribe))
  }

  async #subscribe(topic: string, partition: number, initialPosition: number | undefined): Promise<void> {
    if (this.#isClosed) return
    const { request } = this.#options
    const onEnded = () => {
      this.#inlets.delete(inlet)
      this.#ready.delete(partition)
      this.#forget(inlet)
      // A subscription that is not durable has lost its position, which only the client can know.
      if (!request.isDurable) return this.#line.fail(new Error('the subscription has ended: connect again'))
      inlet
        .close()
        .then(() => this.#subscribe(topic, partition, initialPosition))
        .catch(this.#line.fail)
    }
    const inlet: Inlet = new Inlet(
      this.#line,
      { ...request, topic, initialPosition },
      {
        hasRoom: () => this.#waiting.length === 0,
        onArrival: (arrival) => this.#waiting.push(arrival),
        onEntry: () => this.#pump(),
        onEnded,
      },
    )
    this.#inlets.add(inlet)
    await inlet.open()
    this.#ready.set(partition, inlet)
    this.#pump()
  }

  /** The number of messages that the client can take now. */
  get #room(): number {
    const { isPulling, isReader, window } = this.#options
    const wanted = isPulling || isReader ? this.#permits : window - this.#unacked.inProgress
    return Math.min(wanted, limits.logUnackedMax - this.#unacked.size)
  }

  #pump(): void {
    const { outbox } = this.#line.session.client
    if (!this.#isStarted || this.#isClosed) return
    // Messages can wait here for long, so the core's check at their arrival is not enough.
    const forbidden = this.#waiting[0]?.inlet.mayRead === false
    if (forbidden) this.#line.fail(new Error('the user may no longer read the topic'))
    if (forbidden) return
    let sent = 0
    while (sent < this.#waiting.length && this.#room > 0 && !outbox.isFull)
      this.#deliver(this.#waiting[sent++] as Arrival)
    this.#waiting.splice(0, sent)
    if (this.#waiting.length > 0) return
    const share = Math.ceil(Math.min(this.#room, this.#options.window) / this.#ready.size)
    for (const inlet of this.#ready.values()) inlet.allow(share)
  }

  #deliver(arrival: Arrival): void {
    const { inlet, id, redeliveries, metadata } = arrival
    const { isReader, after, deadLetters, ackTimeoutMs, onEncrypted } = this.#options
    const messageId = encodeId(id)
    const action = metadata.encryptionKeys === undefined ? 'CONSUME' : onEncrypted
    if (isReader || action === 'DISCARD') inlet.acknowledge(idsOf(arrival))
    if (action !== 'CONSUME') return
    if (after !== undefined && !isLater(id, after)) return
    const isDead = deadLetters !== undefined && redeliveries > deadLetters.redeliveriesMax
    if (!isReader) this.#unacked.add(messageId, arrival, isDead ? 0 : ackTimeoutMs)
    if (isDead) this.#bury(messageId, arrival)
    else this.#send(messageId, arrival)
  }

  #send(messageId: string, { message, metadata, redeliveries }: Arrival): void {
    this.#permits = Math.max(0, this.#permits - 1)
    this.#line.reply({
      messageId,
      payload: message.value.toString('base64'),
      properties: Object.fromEntries((message.properties ?? []).map(({ key, value }) => [key, value])),
      publishTime: new Date(metadata.publishTime).toJSON(),
      redeliveryCount: redeliveries,
      eventTime: message.eventTime ? new Date(message.eventTime).toJSON() : undefined,
      key: message.key,
    })
  }

  /** Stores a copy in the topic of dead letters, and only then acknowledges the message. */
  #bury(messageId: string, { inlet, id, message }: Arrival): void {
    const { key, isKeyBase64, orderingKey, eventTime, isNull, value } = message
    const { ledgerId, entryId, partition = -1, batchIndex } = id
    const origin = {
      REAL_TOPIC: inlet.topic,
      REAL_SUBSCRIPTION: this.#options.request.subscription,
      ORIGIN_MESSAGE_ID: [ledgerId, entryId, partition, batchIndex ?? []].flat().join(':'),
    }
    const own = (message.properties ?? []).filter((property) => !Object.hasOwn(origin, property.key))
    const properties = [...own, ...Object.entries(origin).map(([key, value]) => ({ key, value }))]
    this.#deadLetters
      ?.send({ key, isKeyBase64, orderingKey, eventTime, isNull, properties }, value)
      .then(
        () => this.#acknowledge(messageId),
        (error) => {
          reporting(this.#line.session, 'send a dead letter')(error)
          this.#unacked.refuse(messageId, deadLetterRetryMs)
        },
      )
      .then(() => this.#pump())
      .catch(this.#line.fail)
  }

  /** The client may have received the message over an earlier connection. */
  #acknowledge(messageId: string): void {
    const { id, chunks } = this.#unacked.take(messageId) ?? { id: decodeId(messageId), chunks: [] }
    const { partition = -1 } = id
    // If the WebSocket names one partition, its inlet has the number -1, while its ids have the partition's number.
    const isOwn = partition < 0 || this.#line.topic.endsWith(withPartition('', partition))
    this.#ready.get(isOwn ? -1 : partition)?.acknowledge(idsOf({ id, chunks }))
  }

  /** As in Pulsar, the whole batch comes again. Unless the subscription is shared, all unacknowledged messages do. */
  #redeliver(receipt: Receipt): void {
    this.#forget(receipt.inlet, this.#options.isShared ? receipt.id.entryId : undefined)
    receipt.inlet.onRedeliver({ consumerId: 0, ids: idsOf(receipt) })
    this.#pump()
  }

  #forget(inlet: Inlet, entryId?: number): void {
    this.#unacked.forget(inlet, entryId)
    this.#waiting = this.#waiting.filter(
      (each) => each.inlet !== inlet || (entryId !== undefined && each.id.entryId !== entryId),
    )
  }

  async #unsubscribe(): Promise<void> {
    await Promise.all([...this.#ready.values()].map((inlet) => inlet.unsubscribe(false)))
    this.#isClosed = true
    this.#unacked.clear()
  }
}

function idsOf({ id, chunks }: Pick<Receipt, 'id' | 'chunks'>): MessageId[] {
  return [...chunks, acknowledging(id)]
}

function isLater(id: WebId, { ledgerId, entryId, batchIndex = -1 }: WebId): boolean {
  if (id.ledgerId !== ledgerId || id.entryId !== entryId) return true
  return batchIndex >= 0 && (id.batchIndex ?? 0) > batchIndex
}
