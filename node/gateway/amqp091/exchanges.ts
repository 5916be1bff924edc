/** Declares and binds exchanges as RabbitMQ does. */

import { isError } from '../../base/errors.ts'
import type { ExchangeType } from '../../base/types.ts'
import { nameOf } from '../../base/wire/namespace.ts'
import type { ExchangeDescription, TypedBindOptions } from '../../broker/exchanges.ts'
import type { Scope } from '../../broker/scope.ts'
import { AmqpError } from './errors.ts'
import type { Table } from './field-table.ts'
import { propertyOf } from './message.ts'

export const predeclared: ReadonlyMap<string, ExchangeType> = new Map([
  ['amq.direct', 'direct'],
  ['amq.fanout', 'fanout'],
  ['amq.topic', 'topic'],
  ['amq.headers', 'headers'],
  ['amq.match', 'headers'],
])

export const types: ReadonlyMap<string, ExchangeType> = new Map([
  ['direct', 'direct'],
  ['fanout', 'fanout'],
  ['topic', 'topic'],
  ['headers', 'headers'],
  ['x-consistent-hash', 'consistent-hash'],
])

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
  const type = types.get(asked.type)
  if (type === undefined) throw new AmqpError('COMMAND_INVALID', `unknown exchange type '${asked.type}'`)
  const refusal = (argument: string, received: unknown, current: unknown) => {
    const sentence = `inequivalent arg '${argument}' for exchange '${name}' in vhost '${scope.namespace}': received '${received}' but current is '${current}'`
    return new AmqpError('PRECONDITION_FAILED', sentence)
  }
  if (predeclared.has(name)) {
    const has = await existingExchange(scope, name)
    if (has.type !== type) throw refusal('type', asked.type, has.type)
    return
  }
  if (name.startsWith('amq.'))
    throw new AmqpError('ACCESS_REFUSED', `exchange name '${name}' contains reserved prefix 'amq.*'`)
  const given = asked.arguments['alternate-exchange']
  const alternate = typeof given === 'string' ? given : undefined
  const flags = { isDurable: asked.durable, isAutoDelete: asked.autoDelete, isInternal: asked.internal }
  const has = await scope.exchanges.declare(name, { type, alternate }, flags).catch((error) => {
    if (!isError(error, 'ExchangeConflict')) throw error
    const { has } = error.data
    throw has.type === type
      ? refusal('alternate-exchange', alternate, has.alternate && nameOf(has.alternate))
      : refusal('type', asked.type, has.type)
  })
  if (has.isDurable !== asked.durable) throw refusal('durable', asked.durable, has.isDurable)
  if (has.isAutoDelete !== asked.autoDelete) throw refusal('auto_delete', asked.autoDelete, has.isAutoDelete)
  if (has.isInternal !== asked.internal) throw refusal('internal', asked.internal, has.isInternal)
}

export async function deleteExchange(scope: Scope, name: string, ifUnused: boolean): Promise<void> {
  if (name === '' || predeclared.has(name))
    throw new AmqpError('ACCESS_REFUSED', `operation not permitted on the exchange '${name}'`)
  await scope.exchanges.delete(name, { ifUnused })
}

/** Translates a binding into the core's options. Rejects with `AmqpError` if the source exchange does not exist. */
export async function bindOptionsOf(scope: Scope, binding: AmqpBinding): Promise<TypedBindOptions> {
  const { type } = await existingExchange(scope, binding.source)
  return { route: binding.routingKey, ...(type === 'headers' && headersIn(binding.arguments)) }
}

/** Binds an exchange to another exchange, or removes that binding. */
export async function linkExchange(
  scope: Scope,
  change: 'bind' | 'unbind',
  destination: string,
  binding: AmqpBinding,
): Promise<void> {
  await existingExchange(scope, destination)
  await scope.exchanges.link(change, destination, binding.source, await bindOptionsOf(scope, binding))
}

export function headersIn(given: Table): Pick<TypedBindOptions, 'headers' | 'match' | 'types'> {
  const { 'x-match': match, ...wanted } = given
  const kinds = ['all', 'any', 'all-with-x', 'any-with-x'] as const
  const kind = match === undefined ? 'all' : kinds.find((each) => each === match)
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
