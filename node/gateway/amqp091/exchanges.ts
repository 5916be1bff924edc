/** Declares and binds exchanges as RabbitMQ does. */

import { createHash } from 'node:crypto'
import { isError } from '../../base/errors.ts'
import { limits } from '../../base/limits.ts'
import type { ExchangeType } from '../../base/types.ts'
import { predeclared } from '../../base/wire/exchange.ts'
import { nameOf } from '../../base/wire/namespace.ts'
import type { ExchangeDescription, ExchangeFlags, TypedBindOptions } from '../../broker/exchanges.ts'
import type { BrokerQueue } from '../../broker/queue.ts'
import type { Scope } from '../../broker/scope.ts'
import { withBigInts } from './arguments.ts'
import { AmqpError } from './errors.ts'
import type { Table } from './field-table.ts'
import { refuseInvalid } from './invalid.ts'
import { propertyOf } from './message.ts'
import { bindingArguments, exchangeArguments } from './options.ts'
import { settingsOf, typeOf } from './queues.ts'

export const types: ReadonlyMap<string, ExchangeType> = new Map([
  ['direct', 'direct'],
  ['fanout', 'fanout'],
  ['topic', 'topic'],
  ['headers', 'headers'],
  ['x-consistent-hash', 'consistent-hash'],
  ['x-local-random', 'local-random'],
])

export const delayedType = 'x-delayed-message'
const hashedProperties = new Map([
  ['correlation_id', 'correlation-id'],
  ['message_id', 'message-id'],
])

/** Returns the type by which an exchange routes, or undefined if there is no such type. */
export function routingTypeOf({
  type,
  arguments: given,
}: Pick<ExchangeDeclaration, 'type' | 'arguments'>): ExchangeType | undefined {
  return types.get(type === delayedType ? (exchangeArguments.read(given, 'x-delayed-type') ?? '') : type)
}

export interface ExchangeDeclaration {
  readonly type: string
  readonly durable: boolean
  readonly autoDelete: boolean
  readonly internal: boolean
  readonly arguments: Table
}

export interface AmqpBinding {
  readonly source: string
  readonly routingKey: string
  readonly arguments: Table
}

/** Creates a predeclared exchange, such as `amq.topic`, on first use. Returns undefined if no creation is needed. */
export function provideExchange({ exchanges }: Scope, name: string): Promise<void> | undefined {
  const type = predeclared.get(name)
  return type === undefined || exchanges.known(name) !== undefined ? undefined : exchanges.provide(name, type)
}

/** Finds an exchange. Rejects with `AmqpError` if it does not exist. */
export async function existingExchange(scope: Scope, name: string): Promise<ExchangeDescription> {
  if (name === '') throw defaultExchangeError()
  await provideExchange(scope, name)
  const exchange = await scope.exchanges.find(name)
  if (exchange === undefined) throw new AmqpError('NOT_FOUND', `no exchange '${name}' in vhost '${scope.namespace}'`)
  return exchange
}

export async function declareExchange(scope: Scope, name: string, asked: ExchangeDeclaration): Promise<void> {
  if (name === '') throw defaultExchangeError()
  const type = routingTypeOf(asked)
  if (type === undefined && asked.type === delayedType)
    throw new AmqpError('PRECONDITION_FAILED', "Invalid argument, 'x-delayed-type' must be an existing exchange type")
  if (type === undefined) throw new AmqpError('PRECONDITION_FAILED', `unknown exchange type '${asked.type}'`)
  const refusal = (argument: string, received: unknown, current: unknown) => {
    const sentence = `inequivalent arg '${argument}' for exchange '${name}' in vhost '${scope.namespace}': received '${received}' but current is '${current}'`
    return new AmqpError('PRECONDITION_FAILED', sentence)
  }
  if (predeclared.has(name)) {
    const has = await existingExchange(scope, name)
    if (has.type !== type) throw refusal('type', asked.type, has.type)
    if (!asked.durable || asked.autoDelete || asked.internal) refuseInvalid('a predeclared exchange with other flags')
    return
  }
  if (name.startsWith('amq.'))
    throw new AmqpError('ACCESS_REFUSED', `exchange name '${name}' contains reserved prefix 'amq.*'`)
  const alternate = exchangeArguments.read(asked.arguments, 'alternate-exchange')
  if (alternate === undefined && asked.arguments['alternate-exchange'] !== undefined)
    refuseInvalid('an alternate-exchange that is not a string')
  const flags: ExchangeFlags = {
    isDurable: asked.durable,
    isAutoDelete: asked.autoDelete,
    isInternal: asked.internal,
    ...(asked.type === delayedType && { isDelayed: true }),
    ...(type === 'consistent-hash' && hashedIn(asked.arguments, scope)),
    about: textOf(asked.arguments),
  }
  const has = await scope.exchanges.declare(name, { type, alternate }, flags).catch((error) => {
    if (!isError(error, 'ExchangeConflict')) throw error
    const { has } = error.data
    throw has.type === type
      ? refusal('alternate-exchange', alternate, has.alternate && nameOf(has.alternate))
      : refusal('type', asked.type, has.type)
  })
  if (has.isDelayed !== flags.isDelayed) throw refusal('type', asked.type, has.isDelayed ? delayedType : type)
  if (has.isDurable !== asked.durable) throw refusal('durable', asked.durable, has.isDurable)
  if (has.isAutoDelete !== asked.autoDelete) throw refusal('auto_delete', asked.autoDelete, has.isAutoDelete)
  if (has.isInternal !== asked.internal) throw refusal('internal', asked.internal, has.isInternal)
}

function hashedIn(given: Table, { unmet }: Scope): Pick<ExchangeFlags, 'hashHeader' | 'hashProperty'> {
  const property = exchangeArguments.read(given, 'hash-property')
  const hashProperty = hashedProperties.get(property ?? '')
  const reason = 'Only correlation_id and message_id can be hashed.'
  if (property !== undefined && hashProperty === undefined && !unmet.tolerate('RabbitMQ', 'hash-property', reason))
    throw new AmqpError('PRECONDITION_FAILED', `invalid arg 'hash-property'. ${reason}`)
  return { hashHeader: exchangeArguments.read(given, 'hash-header'), hashProperty }
}

/** Returns a text that is the same for equal arguments: their JSON, or its hash if the JSON is too long to store. */
function textOf(given: Table): string {
  const sorted = Object.entries(given).sort(([a], [b]) => (a < b ? -1 : 1))
  const text = sorted.length === 0 ? '' : JSON.stringify(Object.fromEntries(sorted), withBigInts)
  return Buffer.byteLength(text) <= limits.amqpArgumentsBytesMax
    ? text
    : createHash('sha256').update(text).digest('base64')
}

export async function deleteExchange(scope: Scope, name: string, ifUnused: boolean): Promise<void> {
  if (name === '' || predeclared.has(name))
    throw new AmqpError('ACCESS_REFUSED', `operation not permitted on the exchange '${name}'`)
  if (name.startsWith('amq.')) refuseInvalid('deleting an exchange with the prefix amq.', 'ACCESS_REFUSED')
  await scope.exchanges.delete(name, { ifUnused })
}

/**
 * Translates a binding into the core's options. `to` is the destination of a new binding. Rejects with `AmqpError` if
 * the source exchange does not exist.
 */
export async function bindOptionsOf(
  scope: Scope,
  binding: AmqpBinding,
  to?: BrokerQueue | 'exchange',
): Promise<TypedBindOptions> {
  const { type } = await existingExchange(scope, binding.source)
  if (type === 'local-random' && to !== undefined && (to === 'exchange' || typeOf(settingsOf(to)) !== 'classic'))
    throw new AmqpError('PRECONDITION_FAILED', 'only classic queues can be bound to an exchange of type x-local-random')
  return {
    route: binding.routingKey,
    ...(type === 'headers' ? headersIn(binding.arguments) : { label: textOf(binding.arguments) }),
  }
}

/** Binds an exchange to another exchange, or removes that binding. */
export async function linkExchange(
  scope: Scope,
  change: 'bind' | 'unbind',
  destination: string,
  binding: AmqpBinding,
): Promise<void> {
  await existingExchange(scope, destination)
  const options = await bindOptionsOf(scope, binding, change === 'bind' ? 'exchange' : undefined)
  await scope.exchanges.link(change, destination, binding.source, options)
}

export function headersIn(given: Table): Pick<TypedBindOptions, 'headers' | 'match' | 'types'> {
  const { 'x-match': match, ...wanted } = given
  const kind = match === undefined ? 'all' : bindingArguments.read(given, 'x-match')
  if (kind === undefined)
    throw new AmqpError('PRECONDITION_FAILED', `Invalid x-match field value ${match}; expected all or any`)
  const properties = Object.entries(wanted).map(([name, value]) => ({ name, ...propertyOf(value) }))
  const typed = properties.filter(({ type }) => type !== 'string' && type !== 'null')
  return {
    headers: Object.fromEntries(properties.map(({ name, text, type }) => [name, type === 'null' || text])),
    types: Object.fromEntries(typed.map(({ name, type }) => [name, type])),
    match: kind,
  }
}

function defaultExchangeError(): AmqpError {
  return new AmqpError('ACCESS_REFUSED', 'operation not permitted on the default exchange')
}
