/** Validates the `x-` arguments of a queue declaration, and translates them into queue rules. */
import { z } from 'zod'
import { storedNameOf } from '../../base/wire/namespace.ts'
import type { Rules } from '../../broker/queue-catalog.ts'
import type { Scope } from '../../broker/scope.ts'
import type { OptionTable } from '../kit/option-table.ts'
import { AmqpError } from './errors.ts'
import type { Table } from './field-table.ts'
import { queueArguments } from './options.ts'
import { ageMsOf } from './streams.ts'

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

/** A stored queue can lack these arguments although its program declares them. */
const uncompared = ['x-dead-letter-strategy', 'x-consumer-timeout', 'x-max-age']

/** Whether two declarations of a queue must agree on this argument. */
export function isCompared(name: string, isStream = false): boolean {
  if (isStream && name === 'x-max-age') return true
  return queueArguments.find(name)?.treatment === 'honoured' && !uncompared.includes(name)
}

/** Throws `AmqpError` if an option is invalid or refused. `what` names the object that has the options. */
export function checkOptions(
  table: OptionTable,
  given: Readonly<Record<string, unknown>>,
  what: string,
  scope: Scope,
): void {
  const problem = table.problemIn(given, scope.unmet)
  if (problem === undefined) return
  const shown = JSON.stringify(problem.value, withBigInts)?.replace(/^"|"$/g, '')
  const sentence = `invalid arg '${problem.name}': ${shown} for ${what} in vhost '${scope.namespace}'`
  throw new AmqpError('PRECONDITION_FAILED', problem.reason ? `${sentence}. ${problem.reason}` : sentence)
}

/** Throws `AmqpError` if an argument is invalid. */
export function checkArguments(given: Table, queue: string, scope: Scope): void {
  checkOptions(queueArguments, given, `queue '${queue}'`, scope)
  if (given['x-dead-letter-routing-key'] === undefined || given['x-dead-letter-exchange'] !== undefined) return
  const sentence = `routing key given with 'x-dead-letter-routing-key', but no 'x-dead-letter-exchange' for queue '${queue}' in vhost '${scope.namespace}'`
  throw new AmqpError('PRECONDITION_FAILED', sentence)
}

export function rulesOf(vhost: string, { autoDelete, arguments: given }: QueueSettings): Rules {
  const read = <Name extends keyof typeof queueArguments.rows>(name: Name) => queueArguments.read(given, name)
  if (read('x-queue-type') === 'stream') {
    const retention = { expiresMs: ageMsOf(given['x-max-age']), maxBytes: read('x-max-length-bytes') || undefined }
    return { ...retention, isStream: true, maxReceives: 0, deadLetter: 'drop' }
  }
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
    ...(isQuorum && read('x-delivery-limit') === undefined && { hasDefaultReceives: true }),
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
