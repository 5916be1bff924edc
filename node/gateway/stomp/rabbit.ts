/** RabbitMQ's destinations for one connection. See docs/protocols/stomp.md, "RabbitMQ's dialect". */
import { createHash } from 'node:crypto'
import { limits } from '../../base/limits.ts'
import type { StreamStart } from '../../broker/consumer.ts'
import type { BrokerQueue } from '../../broker/queue.ts'
import type { Scope } from '../../broker/scope.ts'
import type { QueueSettings } from '../amqp091/arguments.ts'
import { bindOptionsOf, existingExchange } from '../amqp091/exchanges.ts'
import { queueArguments } from '../amqp091/options.ts'
import { declareQueue } from '../amqp091/queues.ts'
import { streamStartOf } from '../amqp091/streams.ts'
import type { Destination } from '../jms/destination.ts'
import { JmsError } from '../jms/errors.ts'
import type { JmsDelivery, JmsMessage, SubscribeOptions } from '../jms/types.ts'
import { type Address, declareNamed, destinationFor, olderAddressIn, rethrow } from '../rabbitmq/addresses.ts'
import type { Frame } from './frames.ts'
import { integerHeader } from './message.ts'
import { rabbitContentOf, rabbitMessageOf, replyPrefix } from './rabbit-message.ts'

const subscriptionPrefix = 'stomp-subscription-'
const temporaryPrefix = '/temp-queue/'
const privateQueue: QueueSettings = { durable: false, exclusive: true, autoDelete: true, arguments: {} }
const textArguments = ['x-dead-letter-exchange', 'x-dead-letter-routing-key']

export class RabbitDialect {
  readonly #scope: Scope
  readonly #mayClaim: (user: string) => boolean
  /** The names of the queues behind the connection's `/temp-queue/` destinations. */
  readonly #replyQueues = new Map<string, string>()

  /** `mayClaim` says whether the client may send with a `user-id`. */
  constructor(scope: Scope, mayClaim: (user: string) => boolean) {
    this.#scope = scope
    this.#mayClaim = mayClaim
  }

  /** Returns the `reply-to` of a SEND if it names a temporary queue for the first time. */
  newReplyTo({ headers }: Frame): string | undefined {
    const text = headers.get('reply-to')
    return text?.startsWith(temporaryPrefix) && !this.#replyQueues.has(text) ? text : undefined
  }

  /** Creates the queue behind a `/temp-queue/` destination, and returns the options for reading it. */
  async openReplies(text: string): Promise<SubscribeOptions> {
    if (text.length > limits.stompIdCharsMax) throw new JmsError('invalid-destination', 'the name is too long')
    const { queue } = await declareQueue(this.#scope, '', privateQueue).catch(rethrow)
    this.#replyQueues.set(text, queue.name)
    const destination = destinationFor(this.#scope, { queue: queue.name, declares: false })
    return { destination, credit: Number.POSITIVE_INFINITY }
  }

  /** Throws `JmsError`. */
  sendOf(frame: Frame, text: string): [Destination, JmsMessage] {
    const { headers } = frame
    const [replyTo, user] = [headers.get('reply-to'), headers.get('user-id')]
    if (user !== undefined && !this.#mayClaim(user))
      throw new JmsError('forbidden', 'the header user-id must be the name of the authenticated user')
    const isReply = text.startsWith(replyPrefix)
    const address = isReply ? { queue: text.slice(replyPrefix.length), declares: false } : addressIn(text)
    const message = rabbitMessageOf(frame, this.#replyQueues.get(replyTo ?? '') ?? replyTo, this.#scope.clock.now())
    return [destinationFor(this.#scope, address, { settings: settingsIn(frame, true) }), message]
  }

  contentOf(delivery: JmsDelivery): ReturnType<typeof rabbitContentOf> {
    return rabbitContentOf(this.#scope, delivery)
  }

  /** Declares and binds the queue of a SUBSCRIBE, and returns the options for reading it. */
  async subscriptionOf(frame: Frame, text: string): Promise<SubscribeOptions> {
    const address = addressIn(text)
    const from = this.#startIn(frame)
    const credit = integerHeader(frame, 'prefetch-count') || Number.POSITIVE_INFINITY
    const more = { priority: integerHeader(frame, 'x-priority') }
    if ('queue' in address)
      return {
        destination: destinationFor(this.#scope, address, { settings: settingsIn(frame, true) }),
        credit,
        from,
        more,
      }
    const queue = await this.#bound(frame, text, address).catch(rethrow)
    const destination = destinationFor(this.#scope, { queue: queue.name, declares: false }, { open: async () => queue })
    return { destination, credit, from, more }
  }

  /** An UNSUBSCRIBE with `durable:true` deletes the queue of its subscription to an exchange. */
  async unsubscribe(frame: Frame, text: string): Promise<void> {
    if (!isDurable(frame) || 'queue' in addressIn(text)) return
    await (await this.#scope.queues.find(durableNameOf(frame, text)))?.delete()
  }

  async #bound(
    frame: Frame,
    text: string,
    { exchange, key = '' }: Extract<Address, { exchange: string }>,
  ): Promise<BrokerQueue> {
    const scope = this.#scope
    const settings = settingsIn(frame, false)
    if (settings.durable && !frame.headers.has('id'))
      throw new JmsError('illegal-state', 'a durable subscription needs the header id')
    await existingExchange(scope, exchange)
    const isNamed = settings.durable || frame.headers.has('x-queue-name')
    const queue = isNamed
      ? await declareNamed(scope, durableNameOf(frame, text), settings)
      : (await declareQueue(scope, '', { ...settings, exclusive: true }, subscriptionPrefix)).queue
    try {
      await queue.bind(
        'bind',
        exchange,
        await bindOptionsOf(scope, { source: exchange, routingKey: key, arguments: {} }),
      )
      return queue
    } catch (error) {
      if (!isNamed) await queue.delete()
      throw error
    }
  }

  #startIn({ headers }: Frame): StreamStart {
    const text = headers.get('x-stream-offset')
    const [, kind, number] = /^(offset|timestamp)=(\d{1,12})$/.exec(text ?? '') ?? []
    if (kind !== undefined) return kind === 'offset' ? Number(number) : new Date(1_000 * Number(number))
    try {
      return streamStartOf(text, this.#scope.clock.now())
    } catch (error) {
      return rethrow(error)
    }
  }
}

/** As in RabbitMQ, a text without a leading slash is the name of a queue. */
function addressIn(text: string): Address {
  const address = text.startsWith('/') ? olderAddressIn(text) : { queue: text, declares: true }
  if (address !== undefined) return address
  const sentence = text.startsWith(temporaryPrefix)
    ? 'a /temp-queue destination can only be used in reply-to'
    : `'${text}' is not a valid destination. Use /exchange, /topic, /queue, /amq/queue or /reply-queue`
  throw new JmsError('invalid-destination', sentence)
}

function isDurable({ headers, command }: Frame): boolean | undefined {
  const text = headers.get('durable') ?? (command === 'SEND' ? undefined : headers.get('persistent'))
  return text === undefined ? undefined : text === 'true'
}

function durableNameOf({ headers }: Frame, destination: string): string {
  const print = createHash('sha256').update(JSON.stringify([destination, headers.get('id')]))
  return headers.get('x-queue-name') ?? subscriptionPrefix + print.digest('base64url').slice(0, 22)
}

/** A shared queue lasts by default, and the queue of a subscription does not. */
function settingsIn(frame: Frame, isShared: boolean): QueueSettings {
  const { headers } = frame
  const given = [...headers].filter(([name]) => queueArguments.find(name) !== undefined)
  const typed = (name: string, text: string) => {
    if (textArguments.includes(name)) return text
    return /^-?\d{1,15}$/.test(text) ? Number(text) : text === 'true' || (text !== 'false' && text)
  }
  return {
    durable: isDurable(frame) ?? isShared,
    exclusive: headers.get('exclusive') === 'true',
    autoDelete: (headers.get('auto-delete') ?? String(!isShared)) === 'true',
    arguments: Object.fromEntries(given.map(([name, text]) => [name, typed(name, text)])),
  }
}
