/** Sends the deliveries of a channel. Gives each message a delivery tag, and tracks the message until it is settled. */

import { limits } from '../../base/limits.ts'
import { routingHeaders, sendHeaders } from '../../base/message/headers.ts'
import { unpackContent } from '../../base/message/overflow.ts'
import type { Headers } from '../../base/types.ts'
import { getOrAdd } from '../../base/wire/maps.ts'
import type { Delivery, Settleable } from '../../broker/consumer.ts'
import type { BrokerQueue } from '../../broker/queue.ts'
import type { Scope } from '../../broker/scope.ts'
import type { Budget } from '../kit/budget.ts'
import { type Renewal, type Tagged, Unsettled } from '../kit/unsettled.ts'
import { changeProperties } from './change.ts'
import type { Consumer } from './consumer.ts'
import type { Session } from './core.ts'
import { AmqpError } from './errors.ts'
import { PropertiesWriter } from './message.ts'
import { lifeHeader, moverTag } from './moved.ts'
import { policyKeys, queueArguments } from './options.ts'
import { deliveryTemplateOf, type Outbox } from './outbox.ts'
import { settingsOf } from './queues.ts'

export interface Held extends Tagged {
  readonly record: Settleable
  readonly source: Source
  readonly deliveredAt: number
  /** Undefined for a message that the client fetched with `basic.get`. */
  readonly consumer: Consumer | undefined
}

export type Settle = (record: Settleable) => Promise<void> | void

/** The queue that a message is delivered from. */
export interface Source {
  readonly name: string
  /** Whether the queue is a quorum queue, whose redeliveries get the header `x-delivery-count`. */
  readonly isQuorum: boolean
  /** How long the client may take to acknowledge a message, unless a policy allows less. */
  readonly timeoutMs: number | undefined
  readonly flow: BrokerQueue['flow']
}

export function sourceOf(queue: BrokerQueue, ownTimeoutMs?: number): Source {
  const given = settingsOf(queue)?.arguments ?? {}
  const timeoutMs = ownTimeoutMs ?? queueArguments.read(given, 'x-consumer-timeout')
  return { name: queue.name, isQuorum: given['x-queue-type'] === 'quorum', timeoutMs, flow: queue.flow }
}

interface Answer {
  source: Source
  noAck: boolean
  messageCount: number
}

/** Returns a message's routing key. For a message that did not pass through an exchange, that is the queue name. */
export function routingKeyOf(headers: Headers, queue: string): string {
  return headers[routingHeaders.exchange] === undefined ? queue : (headers[routingHeaders.route] ?? '')
}

/**
 * Acknowledges a message, and allows the core to delay the acknowledgement in order to batch it. The client does not
 * notice the delay, because AMQP has no reply to `basic.ack`.
 */
export const ackPatiently: Settle = (record) => record.ackPatiently()

const renewal: Renewal<Held> = {
  visibilityMsOf: ({ record }) => record.visibilityMs,
  extend: ({ record }, ms) => record.extend(ms),
}

export class Deliveries {
  readonly #channel: number
  readonly #outbox: Outbox
  readonly #properties = new PropertiesWriter()
  readonly #scope: Scope
  readonly #budget: Budget
  readonly unsettled: Unsettled<Held>
  #prefetched = 0

  constructor(channel: number, { outbox, scope, budget }: Pick<Session, 'outbox' | 'scope' | 'budget'>) {
    this.#budget = budget
    this.#channel = channel
    this.#outbox = outbox
    this.#scope = scope
    this.unsettled = new Unsettled(scope.clock)
  }

  get heldCount(): number {
    return this.unsettled.size
  }

  /** The number of unacknowledged messages that count towards prefetch limits. `basic.get` messages do not count. */
  get prefetchedCount(): number {
    return this.#prefetched
  }

  /** Sends a message to a consumer. */
  deliver(record: Delivery, consumer: Consumer): void {
    const { headers, value } = unpackContent(record)
    const usual = this.#propertiesOf(headers, record, consumer.source)
    const properties = consumer.tag === moverTag ? this.#withLife(usual, headers) : usual
    const exchange = headers[routingHeaders.exchange]
    const routingKey = routingKeyOf(headers, consumer.source.name)
    let last = consumer.lastDelivery
    if (
      last === undefined ||
      last.properties !== properties ||
      last.from !== exchange ||
      last.routingKey !== routingKey
    ) {
      const fields = { consumerTag: consumer.tag, exchange: this.#scope.exchanges.nameOf(exchange ?? ''), routingKey }
      const template = deliveryTemplateOf(this.#channel, fields, properties)
      last = { properties, from: exchange, routingKey, template }
      consumer.lastDelivery = properties.length <= limits.amqpCachedBytesMax ? last : undefined
    }
    if (consumer.noAck) consumer.source.flow.add('autoPushed')
    this.#outbox.delivery(last.template, this.#hold(record, consumer, consumer), isRedelivered(record), value)
  }

  /** Sends the reply to `basic.get`. */
  answer(record: Delivery, { source, noAck, messageCount }: Answer): void {
    const { headers, value } = unpackContent(record)
    const exchange = headers[routingHeaders.exchange]
    const routingKey = routingKeyOf(headers, source.name)
    source.flow.add(noAck ? 'autoPolled' : 'polled')
    this.#outbox.method(this.#channel, 'basic.get-ok', {
      deliveryTag: this.#hold(record, undefined, { source, noAck }),
      redelivered: isRedelivered(record),
      exchange: this.#scope.exchanges.nameOf(exchange ?? ''),
      routingKey,
      messageCount,
    })
    this.#outbox.content(this.#channel, { properties: this.#propertiesOf(headers, record, source), body: value })
  }

  #withLife(properties: Buffer, headers: Headers): Buffer {
    const lifeMs = Number(headers[sendHeaders.expires]) - this.#scope.clock.now()
    if (Number.isNaN(lifeMs)) return properties
    return changeProperties(properties, { headers: { [lifeHeader]: Math.max(1, Math.ceil(lifeMs)) } })
  }

  #propertiesOf(headers: Headers, { attempt, streamOffset }: Delivery, { isQuorum }: Source): Buffer {
    const properties = this.#properties.of(headers)
    if (streamOffset !== undefined)
      return changeProperties(properties, { headers: { 'x-stream-offset': BigInt(streamOffset) } })
    if (attempt === 1 || !isQuorum) return properties
    return changeProperties(properties, { headers: { 'x-delivery-count': attempt - 1 } })
  }

  /**
   * Assigns a delivery tag to a message, and returns the tag. With `noAck`, the message is acknowledged immediately.
   * Otherwise the message is tracked until the client settles it.
   */
  #hold(record: Delivery, consumer: Consumer | undefined, { source, noAck }: Omit<Answer, 'messageCount'>): number {
    const deliveryTag = this.unsettled.nextTag()
    if (noAck) {
      this.unsettled.settling.add(ackPatiently(record))
      return deliveryTag
    }
    if (consumer !== undefined) {
      consumer.held++
      this.#prefetched++
    }
    this.#budget.addUnsettled(1)
    const now = this.#scope.clock.now()
    this.unsettled.add({ tag: deliveryTag, record: record.settlement, consumer, source, since: now, deliveredAt: now })
    return deliveryTag
  }

  /**
   * Removes and returns the message with this tag. With `multiple`, also removes all earlier messages, and tag 0 means
   * all messages. Throws `AmqpError` for an unknown tag.
   */
  take(tag: number, multiple: boolean): Held[] {
    const taken = this.unsettled.take(tag, multiple)
    if (taken === undefined) throw new AmqpError('PRECONDITION_FAILED', `unknown delivery tag ${tag}`)
    return taken
  }

  settle(taken: readonly Held[], act: Settle): void {
    this.#budget.addUnsettled(-taken.length)
    for (const { record, consumer } of taken) {
      // Update the counts before settling the message, because a temporary queue may deliver its next message from
      // within the call to `act`.
      if (consumer !== undefined) {
        consumer.held--
        this.#prefetched--
      }
      this.unsettled.settling.add(act(record))
      consumer?.onSettled()
    }
  }

  /** Requeues all unacknowledged messages. `settled()` resolves when they are back in their queues. */
  returnAll(): void {
    this.settle(this.take(0, true), (record) => record.nack())
  }

  /** Keeps the messages with the client. Returns an error instead if one of them has passed its consumer timeout. */
  renew(now: number): AmqpError | undefined {
    const timeouts = new Map<Source, number>()
    for (const { source, deliveredAt } of this.unsettled.values()) {
      const ms = getOrAdd(timeouts, source, () => this.timeoutMsOf(source))
      if (now - deliveredAt <= ms) continue
      const sentence = `delivery acknowledgement on channel ${this.#channel} timed out. Timeout value used: ${ms} ms`
      return new AmqpError('PRECONDITION_FAILED', sentence)
    }
    this.unsettled.renew(now, renewal)
    return undefined
  }

  timeoutMsOf({ name, isQuorum, timeoutMs = Number.POSITIVE_INFINITY }: Source): number {
    const policy = this.#scope.policyOf(name, isQuorum ? 'quorum_queues' : 'classic_queues')
    return Math.min(timeoutMs, policyKeys.read(Object(policy?.source.definition), 'consumer-timeout') ?? timeoutMs)
  }

  /**
   * Resolves when all of the client's settlements so far are durable, so that they would survive a crash of the peer.
   */
  settled(): Promise<void> | undefined {
    return this.unsettled.settling.done()
  }
}

function isRedelivered({ attempt, isOvertaken }: Delivery): boolean {
  return attempt > 1 || isOvertaken === true
}
