/**
 * RabbitMQ 4's addresses for one connection. `message.ts` converts its messages, and `management.ts` answers the
 * requests on its management links. See docs/protocols/amqp10.md, "RabbitMQ's dialect".
 */
import type { StreamStart } from '../../../broker/consumer.ts'
import type { BrokerQueue } from '../../../broker/queue.ts'
import type { Scope } from '../../../broker/scope.ts'
import { existingExchange } from '../../amqp091/exchanges.ts'
import { createReplies, declareQueue } from '../../amqp091/queues.ts'
import { streamStartOf } from '../../amqp091/streams.ts'
import type { Broker } from '../../contract.ts'
import type { Destination } from '../../jms/destination.ts'
import type { JmsMessage } from '../../jms/types.ts'
import type { Login } from '../../kit/login.ts'
import { type Address, decoded, destinationFor, mayClaim, olderAddressIn, rethrow } from '../../rabbitmq/addresses.ts'
import type { Fields } from '../composites.ts'
import { AmqpError } from '../errors.ts'
import { entriesIn, isTyped, symbolMap, type Value } from '../values.ts'
import { fieldValueOf } from './fields.ts'
import { queueAddressOf, rabbitMessageIn } from './message.ts'

export const managementAddress = '/management'
const offsetFilter = 'rabbitmq:stream-offset-spec'
const looseFilters: readonly unknown[] = ['rabbitmq:stream-filter', 'rabbitmq:stream-match-unfiltered']

/** A link's address. `dynamic` is the queue that ends with the link. */
export interface Terminus {
  readonly text: string | undefined
  readonly address: Address | undefined
  readonly dynamic?: BrokerQueue
}

export class RabbitDialect {
  readonly broker: Broker
  readonly scope: Scope
  readonly #login: Login
  /** Resolves with false if the token is refused. */
  readonly renewToken: (token: string) => Promise<boolean>

  constructor(broker: Broker, scope: Scope, login: Login, renewToken: RabbitDialect['renewToken']) {
    this.renewToken = renewToken
    this.broker = broker
    this.scope = scope
    this.#login = login
  }

  /** Checks that the address exists, and creates the queue of a dynamic terminus. */
  async open({ address: text, dynamic, capabilities }: Fields<'target'>): Promise<Terminus> {
    const { scope } = this
    if (dynamic) {
      const settings = { durable: false, exclusive: true, autoDelete: false, arguments: {} }
      const queue = capabilities?.includes('rabbitmq:volatile-queue')
        ? await createReplies(scope, '.g-')
        : (await declareQueue(scope, '', settings, 'amq.dyn-').catch(rethrow)).queue
      return { text: queueAddressOf(queue.name), address: { queue: queue.name, declares: false }, dynamic: queue }
    }
    const address = text === undefined ? undefined : addressIn(text)
    if (address === undefined) return { text, address }
    if ('exchange' in address) await existingExchange(scope, address.exchange).catch(rethrow)
    else if (!address.declares || !scope.queues.knows(address.queue)) await destinationFor(scope, address).route?.open()
    return { text, address: 'queue' in address ? { ...address, declares: false } : address }
  }

  /** Throws `AmqpError` or `JmsError`. */
  sendOf(bytes: Buffer, { address }: Terminus): [Destination, JmsMessage] {
    const { message, standard, copies } = rabbitMessageIn(bytes, this.scope.clock.now())
    const { to, subject, userId } = standard
    if (userId?.length && !mayClaim(this.broker, this.#login, Buffer.from(userId).toString()))
      throw new AmqpError('amqp:unauthorized-access', 'the field user-id must be the name of the authenticated user')
    if (address === undefined && to === undefined)
      throw new AmqpError('amqp:precondition-failed', 'a message on a link without an address needs the field to')
    const target = address ?? addressIn(to as string)
    const keyed = 'exchange' in target ? { ...target, key: target.key ?? subject } : target
    return [destinationFor(this.scope, keyed, { isMandatory: true, copies }), message]
  }

  /** Also returns the filters that take effect. Throws `AmqpError` or `JmsError`. */
  sourceOf(
    { address, dynamic }: Terminus,
    filters: Value | undefined,
  ): { destination: Destination; from: StreamStart; filter: Value } {
    if (address === undefined || !('queue' in address))
      throw new AmqpError('amqp:invalid-field', 'the address of a source must be /queues/NAME')
    let [from, filter]: [unknown, Value] = [undefined, null]
    for (const [name, each] of entriesIn(filters)) {
      const isDescribed = isTyped(each) && each.type === 'described'
      const kind = isDescribed ? each.descriptor : undefined
      // RabbitMQ also lets other messages pass these two filters, so clients must check each message.
      if (looseFilters.includes(kind)) continue
      if (!isDescribed || kind !== offsetFilter)
        throw new AmqpError('amqp:not-implemented', `the filter ${name} is not supported, only ${offsetFilter}`)
      from = fieldValueOf(each.value)
      filter = symbolMap({ [name]: each })
    }
    const destination = destinationFor(this.scope, address, dynamic && { open: async () => dynamic })
    try {
      return { destination, from: streamStartOf(from, this.scope.clock.now()), filter }
    } catch (error) {
      return rethrow(error)
    }
  }
}

/** Also reads the addresses of RabbitMQ 3, in which a text without a slash is a queue that is created on first use. */
function addressIn(text: string): Address {
  const [, kind, name = '', key] = /^\/(queues|exchanges)\/([^/]+)(?:\/([^/]*))?$/s.exec(text) ?? []
  if (kind === 'queues' && key === undefined) return { queue: decoded(name), declares: false }
  if (kind === 'exchanges' && name !== 'amq.default') return { exchange: decoded(name), key: decoded(key ?? '') }
  const older = text.startsWith('/') || text === '' ? olderAddressIn(text) : { queue: text, declares: true }
  if (older !== undefined) return older
  throw new AmqpError('amqp:invalid-field', `${text} is not an address. Use /queues/NAME or /exchanges/NAME/KEY`)
}
