/**
 * The addresses that RabbitMQ's STOMP and AMQP 1.0 share, as destinations of the JMS layer. Queues and exchanges are
 * declared by the code of AMQP 0-9-1, so the same rules and permissions apply.
 */
import { limits } from '../../base/limits.ts'
import { routingHeaders } from '../../base/message/headers.ts'
import type { Headers } from '../../base/types.ts'
import type { BrokerQueue } from '../../broker/queue.ts'
import type { Scope } from '../../broker/scope.ts'
import { topicExchange } from '../../broker/topic-exchange.ts'
import type { QueueSettings } from '../amqp091/arguments.ts'
import { AmqpError } from '../amqp091/errors.ts'
import { provideExchange } from '../amqp091/exchanges.ts'
import { declareQueue, existingQueue } from '../amqp091/queues.ts'
import type { Broker } from '../contract.ts'
import type { Destination, Route } from '../jms/destination.ts'
import { JmsError } from '../jms/errors.ts'
import type { Login } from '../kit/login.ts'

export type Address =
  | { readonly exchange: string; readonly key: string | undefined }
  /** With `declares`, using the address creates the queue. */
  | { readonly queue: string; readonly declares: boolean }

export const durableQueue: QueueSettings = { durable: true, exclusive: false, autoDelete: false, arguments: {} }

/** Throws `JmsError`. */
export function decoded(segment: string): string {
  const isEscaped = /^(?:[^%]|%[\da-f]{2})*$/i.test(segment)
  const bytes = segment
    .split(/(%..)/)
    .map((part) => (part[0] === '%' ? Buffer.from(part.slice(1), 'hex') : Buffer.from(part)))
  if (isEscaped) return Buffer.concat(bytes).toString()
  throw new JmsError('invalid-destination', 'the address has a percent sign without two hex digits')
}

/** Parses `/exchange/X/KEY`, `/topic/KEY`, `/queue/Q` and `/amq/queue/Q`. Returns undefined for any other text. */
export function olderAddressIn(text: string): Address | undefined {
  const [, kind, name = '', key] = /^\/(exchange|topic|queue|amq\/queue)\/([^/]*)(?:\/([^/]*))?$/s.exec(text) ?? []
  const unescaped = (segment: string) => segment.replace(/%2F/gi, '/')
  if (kind === 'exchange') return { exchange: unescaped(name), key: key && unescaped(key) }
  if (kind === undefined || name === '' || key !== undefined) return undefined
  if (kind === 'topic') return { exchange: topicExchange, key: unescaped(name) }
  return { queue: unescaped(name), declares: kind === 'queue' }
}

/** Unlike in AMQP 0-9-1, a vhost must exist, because clients often send a host name in its place. */
export async function requireVhost(broker: Broker, name: string): Promise<void> {
  if (!(await broker.hasNamespace(name))) throw new JmsError('not-found', `the vhost ${name} does not exist`)
}

/** Whether the client may send a message with this user id. */
export function mayClaim({ parameters }: Broker, { user }: Login, name: string): boolean {
  const tags = user.tags ?? parameters.get('userTags', user.name)
  return name === user.name || user.name === '' || tags?.includes('impersonator') === true
}

/** Returns the exchange and the routing key with which a message was sent. */
export function routingIn({ exchanges }: Scope, headers: Headers, queue: string): { exchange: string; key: string } {
  const stored = headers[routingHeaders.exchange]
  if (stored === undefined) return { exchange: '', key: queue }
  return { exchange: exchanges.nameOf(stored), key: headers[routingHeaders.route] ?? '' }
}

/** Gives the errors of AMQP 0-9-1 the reasons of the JMS layer. */
export function rethrow(error: unknown): never {
  if (!(error instanceof AmqpError)) throw error
  const reasons = { NOT_FOUND: 'not-found', ACCESS_REFUSED: 'forbidden', RESOURCE_LOCKED: 'in-use' } as const
  throw new JmsError(reasons[error.code as keyof typeof reasons] ?? 'invalid-message', error.replyText, {
    cause: error,
  })
}

/** Declares a queue with a client's name. Rejects with `AmqpError` or `BrokerError`. */
export async function declareNamed(scope: Scope, name: string, settings: QueueSettings): Promise<BrokerQueue> {
  if (name.startsWith('amq.') && (await scope.queues.find(name)) === undefined)
    throw new AmqpError('ACCESS_REFUSED', `queue name '${name}' contains reserved prefix 'amq.*'`)
  return (await declareQueue(scope, name, settings)).queue
}

/** `settings` apply if the address declares its queue. Throws `JmsError`. */
export function destinationFor(
  scope: Scope,
  address: Address,
  {
    settings = durableQueue,
    ...more
  }: { settings?: QueueSettings } & Partial<Pick<Route, 'isMandatory' | 'open' | 'copies'>> = {},
): Destination {
  const [exchange, key = ''] = 'queue' in address ? ['', address.queue] : [address.exchange, address.key]
  if (Buffer.byteLength(key) > limits.routeBytesMax)
    throw new JmsError('invalid-destination', `a routing key can have at most ${limits.routeBytesMax} bytes`)
  const declares = 'queue' in address && address.declares
  const open = () => (declares ? declareNamed(scope, key, settings) : existingQueue(scope, key)).catch(rethrow)
  const prepare = () => (declares && !scope.queues.knows(key) ? open() : provideExchange(scope, exchange))
  return {
    kind: 'queue',
    name: `${exchange}/${key}`,
    route: { exchange: exchange || undefined, key, prepare, open, ...more },
  }
}
