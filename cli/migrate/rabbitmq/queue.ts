/** One queue at both ends of a migration between RabbitMQ and Grapevine. */
import { hash } from 'node:crypto'
import type { ConsumeMessage, Replies } from 'amqplib'
import { storedNameOf } from '../../../node/base/namespace.ts'
import { changeProperties, decodeProperties, lifeHeader, wrapped } from '../../../node/gateway/amqp091/moved.ts'
import { countOf } from '../../output.ts'
import type { Setting } from '../migration.ts'
import type { Arrivals, Backlog, Failure, MovedQueue } from '../queues/system.ts'
import type { Channels, OpenChannel } from './channels.ts'
import { Consumer, type Delivery } from './consumer.ts'
import { labelOf, returnPrefix } from './definitions.ts'
import { encodedPropertiesOf, type Publication, publishEncoded } from './exact.ts'
import { lifeMsOf } from './life.ts'

export interface QueueParts {
  readonly setting: Setting
  readonly vhost: string
  readonly queue: string
  readonly rules: Record<string, unknown>
  readonly prefetch: number
  readonly consumers: Channels
  readonly publishers: Channels
  count(end: 'source' | 'destination'): Promise<Replies.AssertQueue>
}

/** The headers that a queue adds to a delivery. They are not the message's. */
const deliveryHeaders = ['x-delivery-count', 'x-acquired-count', 'x-stream-offset', lifeHeader]
const limitRules = ['message-ttl', 'max-length', 'max-length-bytes', 'max-age']
/** RabbitMQ's count of unacknowledged messages is up to five seconds old. */
const statisticsMs = 6_000

export class AmqpQueue implements MovedQueue<Delivery> {
  readonly name: string
  readonly isStream: boolean
  readonly hasLimits: boolean
  readonly storedName: string | undefined
  readonly #parts: QueueParts
  readonly #publisher: () => Promise<OpenChannel>
  /** The fanout exchange in RabbitMQ that leads only to this queue. */
  readonly #wayIn: string
  #hasWayIn = false
  #consumer: Consumer | undefined
  #othersSeenAt = 0

  constructor(parts: QueueParts) {
    const { setting, vhost, queue, rules } = parts
    this.#parts = parts
    this.name = labelOf({ vhost, name: queue })
    this.isStream = rules['queue-type'] === 'stream'
    const refusesWhenFull = String(rules.overflow).startsWith('reject-publish')
    this.hasLimits = limitRules.some((rule) => rule in rules && !(refusesWhenFull && rule.startsWith('max-length')))
    this.storedName = setting.destination.isGrapevine ? storedNameOf(vhost, queue) : undefined
    this.#wayIn = returnPrefix + (Buffer.byteLength(queue) < 200 ? queue : hash('sha256', queue))
    this.#publisher = parts.publishers.kept(vhost)
  }

  async backlog(): Promise<Backlog> {
    const { messageCount, consumerCount } = await this.#parts.count('source')
    const consumer = this.#consumer?.isOpen ? this.#consumer : undefined
    const held = consumer?.held ?? 0
    // A stream keeps its messages. An open consumer that holds none has reached the end.
    if (this.isStream) return { messages: consumer === undefined ? messageCount : held }
    const others = consumerCount - Number(consumer !== undefined)
    if (others > 0) this.#othersSeenAt = Date.now()
    const { name } = this.#parts.setting.source
    const isUsed = Date.now() - this.#othersSeenAt < statisticsMs
    const obstacle = others > 0 ? `${name} still has ${countOf(others, 'consumer')}` : 'its consumers have just left'
    return { messages: messageCount + held, obstacle: isUsed ? obstacle : undefined }
  }

  async arrivals(): Promise<Arrivals> {
    const { messageCount, consumerCount } = await this.#parts.count('destination')
    return { messages: messageCount, isConsumed: consumerCount > 0 }
  }

  async open(run: AbortController, lastId: string | undefined): Promise<Consumer> {
    const { consumers, vhost, queue, prefetch } = this.#parts
    const offset = lastId === undefined ? 'first' : { '!': 'long', value: Number(lastId) + 1 }
    const given = this.isStream ? { 'x-stream-offset': offset } : {}
    const consumer = new Consumer(await consumers.open(vhost))
    await consumer.start({ queue, prefetch, arguments: given, deliveryOf: (each) => this.#deliveryOf(each) }, run)
    this.#consumer = consumer
    return consumer
  }

  async store(deliveries: readonly Delivery[]): Promise<Failure<Delivery> | undefined> {
    const { channel, closed } = await this.#publisher()
    const { destination } = this.#parts.setting
    const publications = deliveries.map((each) => (destination.isGrapevine ? this.#wrap(each) : this.#route(each)))
    if (!this.#hasWayIn && publications.some(({ exchange }) => exchange === this.#wayIn)) {
      await channel.assertExchange(this.#wayIn, 'fanout', { durable: true })
      await channel.bindQueue(this.#parts.queue, this.#wayIn, '')
      this.#hasWayIn = true
    }
    const returns: unknown[] = []
    const onReturn = (message: unknown) => returns.push(message)
    channel.on('return', onReturn)
    const confirmed = await Promise.all(publications.map((each) => publishEncoded(channel, each)))
    channel.off('return', onReturn)
    // A message that reaches no queue is confirmed too, after its return.
    const messages = returns.length > 0 ? deliveries : deliveries.filter((_, at) => !confirmed[at])
    if (messages.length === 0) return undefined
    this.#hasWayIn = false
    const refusal = returns.length > 0 ? 'has no such queue' : 'refuses a message, as it does when the queue is full'
    return { messages, problem: closed.aborted ? withAdvice(closed.reason.message) : `${destination.name} ${refusal}` }
  }

  #deliveryOf(message: ConsumeMessage): Delivery {
    const delivered = encodedPropertiesOf(message)
    const decoded = decodeProperties(delivered)
    const added = deliveryHeaders.filter((name) => decoded.headers?.[name] !== undefined)
    const removals = Object.fromEntries(added.map((name) => [name, undefined]))
    const now = Date.now()
    const lifeMs = this.isStream ? undefined : lifeMsOf(decoded, this.#parts.rules, now)
    return {
      message,
      value: message.content,
      headers: {},
      origin: this.name,
      position: message.fields.deliveryTag,
      id: this.isStream ? String(decoded.headers?.['x-stream-offset']) : undefined,
      properties: added.length === 0 ? delivered : changeProperties(delivered, { headers: removals }),
      mayExpire: lifeMs !== undefined || decoded.expiration !== undefined,
      expiresAt: lifeMs === undefined ? undefined : now + lifeMs,
    }
  }

  #wrap(delivery: Delivery): Publication {
    const { fields, content } = delivery.message
    const { exchange, routingKey } = fields
    const properties = wrapped({ exchange, routingKey, properties: delivery.properties, lifeMs: leftMsOf(delivery) })
    return { exchange: '', routingKey: this.#parts.queue, properties, body: content }
  }

  /** The routing key must stay, because it routes the message when it becomes a dead letter. */
  #route(delivery: Delivery): Publication {
    const { fields, content, properties: decoded } = delivery.message
    const isDirect = fields.routingKey === this.#parts.queue && decoded.headers?.CC === undefined
    const leftMs = leftMsOf(delivery)
    return {
      exchange: isDirect ? '' : this.#wayIn,
      routingKey: fields.routingKey,
      properties: leftMs ? changeProperties(delivery.properties, { expiration: String(leftMs) }) : delivery.properties,
      body: content,
    }
  }
}

function leftMsOf({ expiresAt }: Delivery): number | undefined {
  return expiresAt === undefined ? undefined : Math.max(1, expiresAt - Date.now())
}

function withAdvice(problem: string): string {
  return problem.includes('user_id') ? `${problem}: give the migration's user the tag impersonator` : problem
}
