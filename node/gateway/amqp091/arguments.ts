/** Validates the `x-` arguments of a queue declaration, and translates them into queue rules. */
import { z } from 'zod'
import { storedNameOf } from '../../base/wire/namespace.ts'
import type { Rules } from '../../broker/queue-catalog.ts'
import { AmqpError } from './errors.ts'
import type { Table } from './field-table.ts'

/** The settings with which a client declared a queue. */
export interface QueueSettings {
  readonly durable: boolean
  readonly exclusive: boolean
  readonly autoDelete: boolean
  readonly arguments: Table
}

export const storedSettings = z.looseObject({
  durable: z.boolean(),
  exclusive: z.boolean(),
  autoDelete: z.boolean(),
  arguments: z.record(z.string(), z.unknown()).transform((given) => given as Table),
})

/** RabbitMQ's default delivery limit for quorum queues. */
const deliveryLimit = 20

const count = z.int().min(0)
const known = {
  'x-message-ttl': count,
  'x-expires': count.positive(),
  'x-max-length': count,
  'x-max-length-bytes': count,
  'x-overflow': z.enum(['drop-head', 'reject-publish', 'reject-publish-dlx']),
  'x-dead-letter-exchange': z.string(),
  'x-dead-letter-routing-key': z.string(),
  'x-dead-letter-strategy': z.enum(['at-most-once', 'at-least-once']),
  'x-max-priority': count.max(255),
  'x-delivery-limit': z.int(),
  'x-single-active-consumer': z.boolean(),
  'x-queue-type': z.enum(['classic', 'quorum']),
}
type Known = typeof known

/** Whether the gateway implements this argument. As in RabbitMQ, unknown arguments are accepted and ignored. */
export const isKnownArgument = (name: string): boolean => Object.hasOwn(known, name)

/** Throws `AmqpError` if an argument is invalid. */
export function checkArguments(given: Table, queue: string, vhost: string): void {
  const refuse = (what: string) =>
    new AmqpError('PRECONDITION_FAILED', `${what} for queue '${queue}' in vhost '${vhost}'`)
  for (const [name, shape] of Object.entries(known))
    if (given[name] !== undefined && !shape.safeParse(given[name]).success)
      throw refuse(`invalid arg '${name}': ${JSON.stringify(given[name], withBigInts)?.replace(/^"|"$/g, '')}`)
  if (given['x-dead-letter-routing-key'] !== undefined && given['x-dead-letter-exchange'] === undefined)
    throw refuse("routing key given with 'x-dead-letter-routing-key', but no 'x-dead-letter-exchange'")
}

export function rulesOf(vhost: string, { autoDelete, arguments: given }: QueueSettings): Rules {
  const read = <N extends keyof Known>(name: N) =>
    known[name].safeParse(given[name]).data as z.infer<Known[N]> | undefined
  const isQuorum = read('x-queue-type') === 'quorum'
  const deliveries = read('x-delivery-limit') ?? (isQuorum ? deliveryLimit : -1)
  return {
    expiresMs: read('x-message-ttl'),
    maxLength: read('x-max-length'),
    maxBytes: read('x-max-length-bytes'),
    overflow: read('x-overflow'),
    maxPriority: read('x-max-priority'),
    // `maxReceives: 0` means unlimited. RabbitMQ's limit counts only redeliveries, so add 1 for the first delivery.
    maxReceives: deliveries < 0 ? 0 : Math.min(deliveries + 1, 1_000),
    // Without a limit, a message that always fails would block a quorum queue.
    keepPlace: !isQuorum || deliveries >= 0,
    ...(isQuorum && { hasTwoPriorities: true }),
    deadLetter: deadLetterOf(vhost, read('x-dead-letter-exchange'), read('x-dead-letter-routing-key')),
    ...(read('x-dead-letter-strategy') === 'at-least-once' && { keepsDeadLetters: true }),
    unusedMs: read('x-expires'),
    autoDelete,
    singleActive: read('x-single-active-consumer'),
  }
}

/** Returns only the rules that the client requested through arguments, without the AMQP defaults. */
export function givenRulesOf(vhost: string, settings: QueueSettings): Rules {
  const defaults: Record<string, unknown> = rulesOf(vhost, { ...settings, arguments: {} })
  return Object.fromEntries(Object.entries(rulesOf(vhost, settings)).filter(([name, rule]) => rule !== defaults[name]))
}

function deadLetterOf(vhost: string, name: string | undefined, route: string | undefined): Rules['deadLetter'] {
  if (name === '') return { route }
  const exchange = name === undefined ? undefined : storedNameOf(vhost, name)
  return exchange === undefined ? 'drop' : { exchange, route }
}

/** A replacer for `JSON.stringify` that writes a `bigint` as a string. */
export function withBigInts(_name: string, value: unknown): unknown {
  return typeof value === 'bigint' ? String(value) : value
}
