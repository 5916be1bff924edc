/**
 * Validates the messages that are published on a channel, and passes them to the core. Consecutive messages with the
 * same `basic.publish` fields and properties share one envelope (their routing keys and headers).
 */

import { limits } from '../../base/limits.ts'
import { packContent } from '../../base/message/overflow.ts'
import type { Envelope, Producer, SendOutcomes } from '../../broker/producer.ts'
import type { Scope } from '../../broker/scope.ts'
import type { TransactionSend } from '../../broker/transaction.ts'
import { changeProperties } from './change.ts'
import { AmqpError } from './errors.ts'
import { provideExchange } from './exchanges.ts'
import type { FieldValue } from './field-table.ts'
import { lifeMsMax, refuseInvalid } from './invalid.ts'
import { PropertiesReader, type ReadProperties } from './message.ts'
import type { Fields, Properties } from './methods.ts'
import { type Moved, movedIn } from './moved.ts'
import type { Content } from './outbox.ts'
import { replyTo } from './queues.ts'

export type Publish = Fields<'basic.publish'>

export interface PublisherParts {
  scope: Scope
  /** The name of the authenticated user. If this field is set, a message with a different `user_id` is rejected. */
  user?: string | undefined
  /**
   * Adds `bytes`, which may be negative, to the number of published bytes that are waiting to be stored. The connection
   * uses that total to throttle the client.
   */
  hold(bytes: number): void
  /** Returns the name of the channel's direct reply-to queue, if it has one. */
  replyQueue?(): string | undefined
  /** Called for a mandatory message that could not be routed to any queue, to send the message back to the client. */
  onUnroutable(publish: Publish, content: Content): void
}

/** The data shared by messages that have the same `basic.publish` fields and properties. */
export interface Alike {
  readonly publish: Publish
  readonly read: ReadProperties
  readonly envelope: Envelope
}

export class Publisher {
  readonly producer: Producer
  readonly #parts: PublisherParts
  readonly #properties = new PropertiesReader()
  /**
   * A second reader, for properties that the gateway has rewritten, for example to remove the `BCC` header. A reader
   * caches only its last result. With a single reader, the original and the rewritten properties would evict each
   * other.
   */
  readonly #changed = new PropertiesReader()
  #last: Alike | undefined
  #isRepeated = false

  constructor(parts: PublisherParts, outcomes: SendOutcomes) {
    this.#parts = parts
    this.producer = parts.scope.producer({ outcomes, hold: parts.hold })
  }

  /**
   * Publishes a message. If this method returns a promise, the caller must await it before publishing the next message.
   * Throws `AmqpError` or `BrokerError`.
   */
  publish(publish: Publish, content: Content): void | Promise<void> {
    const { envelope, body, onUnroutable } = this.sendOf(publish, content)
    const provided = provideExchange(this.#parts.scope, envelope.exchange ?? '')
    if (provided === undefined) return this.producer.send(envelope, body, onUnroutable)
    return provided.then(() => this.producer.send(envelope, body, onUnroutable))
  }

  /** Translates a message for the core. Throws `AmqpError`. */
  sendOf(publish: Publish, content: Content): TransactionSend {
    if (publish.immediate) throw new AmqpError('NOT_IMPLEMENTED', 'immediate=true')
    const read = this.#properties.read(content.properties as Buffer)
    const last = this.#last
    this.#isRepeated = last?.publish === publish && last.read === read
    const envelope = last !== undefined && this.#isRepeated ? last.envelope : this.#envelopeOf(publish, read)
    if (!this.#isRepeated) this.#last = { publish, read, envelope }
    const onUnroutable = publish.mandatory ? () => this.#parts.onUnroutable(publish, content) : undefined
    if (read.exact.length <= limits.amqpPropertiesBytesMax) return { envelope, body: content.body, onUnroutable }
    const { value, headers } = packContent({ value: content.body, headers: envelope.headers })
    return { envelope: { ...envelope, headers }, body: value, onUnroutable }
  }

  /**
   * The parsed fields, properties and envelope of the last message. Undefined unless the last two messages had the same
   * `basic.publish` fields and properties.
   */
  get repeated(): Alike | undefined {
    return this.#isRepeated ? this.#last : undefined
  }

  /** Passes the collected messages on to the core. Call this after reading all frames of an input chunk. */
  flush(): void {
    this.#isRepeated = false
    this.#properties.forgetLarge()
    this.#changed.forgetLarge()
    if (this.#last !== undefined && this.#last.read.exact.length > limits.amqpCachedBytesMax) this.#last = undefined
    this.producer.flush()
  }

  /** Resolves when all published messages are stored or have failed. Returns undefined if none is pending. */
  stored(): Promise<void> | undefined {
    return this.producer.stored()
  }

  #envelopeOf({ exchange, routingKey }: Publish, given: ReadProperties): Envelope {
    const { properties } = given
    const moved = exchange === '' ? movedIn(properties) : undefined
    if (moved !== undefined) return this.#movedEnvelope(routingKey, moved)
    this.#checkUser(properties)
    const { CC, BCC } = properties.headers ?? {}
    const isChanged = BCC !== undefined || properties.replyTo === replyTo
    const read = isChanged ? this.#changedProperties(given) : given
    return {
      exchange: exchange === '' ? undefined : exchange,
      routes: (CC ?? BCC) === undefined ? [routingKey] : [...new Set([routingKey, ...keysIn(CC), ...keysIn(BCC)])],
      headers: read.headers,
      expiresMs: lifeOf(properties),
      rank: properties.priority ?? 0,
    }
  }

  #movedEnvelope(queue: string, { exchange, routingKey, properties: exact, lifeMs }: Moved): Envelope {
    const { properties, headers } = this.#changed.read(Buffer.from(exact))
    this.#checkUser(properties)
    const routes = [...new Set([routingKey, ...keysIn(properties.headers?.CC)])]
    return {
      exchange: undefined,
      routes: [queue],
      headers: { ...headers, ...this.#parts.scope.headersOfMoved(queue, exchange, routes) },
      expiresMs: lifeMs === undefined ? lifeOf(properties) : Math.min(lifeMs, lifeMsMax),
      rank: properties.priority ?? 0,
    }
  }

  #checkUser({ userId }: Properties): void {
    const { user } = this.#parts
    if (user === undefined || (userId ?? user) === user) return
    const sentence = `user_id property set to '${userId}' but authenticated user was '${user}'`
    throw new AmqpError('PRECONDITION_FAILED', sentence)
  }

  /**
   * Returns the properties without the `BCC` header. If `replyTo` is `amq.rabbitmq.reply-to` (direct reply-to), it is
   * replaced with the name of the channel's reply queue.
   */
  #changedProperties({ exact, properties }: ReadProperties): ReadProperties {
    const changes = {
      ...(properties.headers?.BCC !== undefined && { headers: { BCC: undefined } }),
      ...(properties.replyTo === replyTo && { replyTo: this.#replyQueue() }),
    }
    return this.#changed.read(changeProperties(exact, changes))
  }

  #replyQueue(): string {
    const queue = this.#parts.replyQueue?.()
    if (queue === undefined) throw new AmqpError('PRECONDITION_FAILED', 'fast reply consumer does not exist')
    return queue
  }
}

function keysIn(value: FieldValue | undefined): string[] {
  if (value === undefined) return []
  if (Array.isArray(value)) return value.filter((key) => typeof key === 'string')
  throw new AmqpError('PRECONDITION_FAILED', `invalid type of 'CC' or 'BCC': it takes an array`)
}

/** Returns the time to live from the message's `expiration` property, in ms. */
function lifeOf({ expiration }: Properties): number | undefined {
  if (expiration === undefined) return undefined
  if (!/^\d{1,15}$/.test(expiration))
    throw new AmqpError('PRECONDITION_FAILED', `invalid expiration '${expiration}': it takes milliseconds`)
  if (Number(expiration) > lifeMsMax) refuseInvalid('an expiration above ten years')
  return Number(expiration)
}
