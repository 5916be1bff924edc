/** The messages that a channel delivers: numbers each, and remembers it until its client acknowledges it. */
import type { BrokerRecord, Clock } from '../contract.ts'
import { type Renewal, type Tagged, Unsettled } from '../kit/unsettled.ts'
import { changeProperties } from './change.ts'
import type { Consumer } from './consumer.ts'
import { AmqpError } from './errors.ts'
import { PropertiesWriter } from './message.ts'
import { amqpNameOf, exchangeHeader, routeHeader } from './names.ts'
import { deliveryTemplateOf, type Outbox } from './outbox.ts'
import type { AmqpQueue, Delivered } from './queue.ts'

export interface Held extends Tagged {
  readonly record: Delivered
  /** Undefined for a message that the client asked for. */
  readonly consumer: Consumer | undefined
}

export type Settle = (record: Delivered) => Promise<void> | void

interface Answer {
  queue: AmqpQueue
  noAck: boolean
  messageCount: number
}

const nameOf = (exchange: string | undefined) => (exchange === undefined ? '' : amqpNameOf(exchange))

/** AMQP has no answer to an acknowledgement. */
export function ackPatiently(record: Delivered): Promise<void> | void {
  return 'ackPatiently' in record && record.ackPatiently !== undefined ? record.ackPatiently() : record.ack()
}

const renewal: Renewal<Held> = {
  visibilityMsOf: ({ record }) => (record as Partial<BrokerRecord>).visibilityMs,
  extend: ({ record }, ms) => (record as BrokerRecord).extend(ms),
}

export class Deliveries {
  readonly #channel: number
  readonly #outbox: Outbox
  readonly #properties = new PropertiesWriter()
  readonly #clock: Clock
  readonly unsettled = new Unsettled<Held>()
  #prefetched = 0

  constructor(channel: number, outbox: Outbox, clock: Clock) {
    this.#channel = channel
    this.#outbox = outbox
    this.#clock = clock
  }

  get heldCount(): number {
    return this.unsettled.size
  }

  /** Without those that the client asked for one by one, which no prefetch limits. */
  get prefetchedCount(): number {
    return this.#prefetched
  }

  /** Sends a message to a consumer. */
  deliver(record: Delivered, consumer: Consumer): void {
    const { headers, value, attempt } = record
    const properties = this.#propertiesOf(record, consumer.queue)
    const exchange = headers[exchangeHeader]
    const routingKey = exchange === undefined ? consumer.queue.name : (headers[routeHeader] ?? '')
    let last = consumer.lastDelivery
    if (
      last === undefined ||
      last.properties !== properties ||
      last.from !== exchange ||
      last.routingKey !== routingKey
    ) {
      const fields = { consumerTag: consumer.tag, exchange: nameOf(exchange), routingKey }
      const template = deliveryTemplateOf(this.#channel, fields, properties)
      last = { properties, from: exchange, routingKey, template }
      consumer.lastDelivery = last
    }
    this.#outbox.delivery(last.template, this.#hold(record, consumer, consumer.noAck), attempt > 1, value)
  }

  /** Sends the answer to `basic.get`. */
  answer(record: Delivered, { queue, noAck, messageCount }: Answer): void {
    const { headers, value, attempt } = record
    const exchange = headers[exchangeHeader]
    const routingKey = exchange === undefined ? queue.name : (headers[routeHeader] ?? '')
    this.#outbox.method(this.#channel, 'basic.get-ok', {
      deliveryTag: this.#hold(record, undefined, noAck),
      redelivered: attempt > 1,
      exchange: nameOf(exchange),
      routingKey,
      messageCount,
    })
    this.#outbox.content(this.#channel, { properties: this.#propertiesOf(record, queue), body: value })
  }

  /** Consumers of quorum queues are told how often a message came back. */
  #propertiesOf({ headers, attempt }: Delivered, { settings }: AmqpQueue): Buffer {
    const properties = this.#properties.of(headers)
    if (attempt === 1 || settings?.arguments['x-queue-type'] !== 'quorum') return properties
    return changeProperties(properties, { headers: { 'x-delivery-count': attempt - 1 } })
  }

  /** Returns the tag with which the client settles the message. */
  #hold(record: Delivered, consumer: Consumer | undefined, noAck: boolean): number {
    const deliveryTag = this.unsettled.nextTag()
    if (noAck) {
      this.unsettled.track(ackPatiently(record))
      return deliveryTag
    }
    if (consumer !== undefined) {
      consumer.held++
      this.#prefetched++
    }
    this.unsettled.add({ tag: deliveryTag, record, consumer, since: this.#clock.now() })
    return deliveryTag
  }

  /** Takes out one message, or all up to it; with 0 all. Throws `AmqpError` for an unknown tag. */
  take(tag: number, multiple: boolean): Held[] {
    const taken = this.unsettled.take(tag, multiple)
    if (taken === undefined) throw new AmqpError('PRECONDITION_FAILED', `unknown delivery tag ${tag}`)
    return taken
  }

  settle(taken: readonly Held[], act: Settle): void {
    for (const { record, consumer } of taken) {
      // First, because a queue in memory delivers the next one at once.
      if (consumer !== undefined) {
        consumer.held--
        this.#prefetched--
      }
      this.unsettled.track(act(record))
      consumer?.onSettled()
    }
  }

  /** `settled` resolves when the messages are back in their queues. */
  returnAll(): void {
    this.settle(this.take(0, true), (record) => record.nack())
  }

  renew(now: number): void {
    this.unsettled.renew(now, renewal)
  }

  /** Resolves when the peer would remember, after a crash, what the client has settled until now. */
  settled(): Promise<void> | undefined {
    return this.unsettled.settled()
  }
}
