/** Converts between the core's users and parameters, and RabbitMQ's users, permissions and settings. */
import { isDeepStrictEqual } from 'node:util'
import { type Parameter, type ParameterKind, routePatternOf } from '../../broker/parameters.ts'
import type { Scope } from '../../broker/scope.ts'
import { checkOptions } from '../amqp091/arguments.ts'
import { vhostFields } from '../amqp091/options.ts'
import type { Broker } from '../contract.ts'
import type { DefinedPermission, DefinedTopicPermission } from './definitions.ts'

export const userLimits = ['max-connections', 'max-channels'] as const
const usualMetadata = { description: '', tags: [], default_queue_type: 'classic', protected_from_deletion: false }

export type Setting = { [Kind in ParameterKind]: [kind: Kind, names: string[], value: Parameter<Kind>] }[ParameterKind]

/** The account alone says whether a user is an administrator, because other interfaces change that too. */
export function tagsOf({ parameters, users }: Broker, user: string, isAdministrator: boolean): string[] {
  const others = parameters.get('userTags', user)?.filter((tag) => tag !== 'administrator') ?? []
  if (isAdministrator) return ['administrator', ...others]
  return users.accounts.find(user)?.isReadOnly ? ['monitoring'] : others
}

export function usersOf(broker: Broker) {
  return broker.users.accounts.all().map(({ name, isAdministrator, password }) => {
    const { algorithm = 'sha256', salted = '' } = password?.hash ?? {}
    const limits = userLimits.map((limit) => [limit, broker.parameters.get('userLimit', name, limit)] as const)
    return {
      name,
      password_hash: salted,
      hashing_algorithm: `rabbit_password_hashing_${algorithm}`,
      tags: tagsOf(broker, name, isAdministrator),
      limits: Object.fromEntries(limits.filter(([, max]) => max !== undefined)),
    }
  })
}

export function permissionsOf({ users }: Broker): DefinedPermission[] {
  return users.accounts.all().flatMap((account) =>
    account.summary().rights.map(({ namespace: vhost, configure, write, read }) => ({
      user: account.name,
      vhost,
      configure,
      write,
      read,
    })),
  )
}

export function topicPermissionsOf({ parameters }: Broker): DefinedTopicPermission[] {
  return parameters
    .list('userRoutes')
    .map(({ names: [user = '', vhost = '', exchange = ''], value }) => ({ user, vhost, exchange, ...value }))
}

export function problemOfRoutes({ user, vhost, write, read }: DefinedTopicPermission): string | undefined {
  try {
    for (const text of [write, read]) routePatternOf(text, user, vhost)
    return undefined
  } catch (error) {
    return `a pattern cannot be used: ${(error as Error).message}`
  }
}

export function metadataOf({ parameters }: Broker, vhost: string): Record<string, unknown> {
  return Object.fromEntries(
    Object.entries(usualMetadata).map(([field, usual]) => [field, parameters.get('vhost', vhost, field) ?? usual]),
  )
}

/** Returns the given fields of a vhost. A default has the value undefined. Throws `AmqpError`. */
export function vhostSettingsIn(given: Record<string, unknown>, scope: Scope): [field: string, value: unknown][] {
  checkOptions(vhostFields, given, 'the settings', scope)
  return Object.entries(usualMetadata).flatMap(([field, usual]): [string, unknown][] => {
    const value = vhostFields.read(given, field as keyof typeof usualMetadata)
    const isUsual = !value || value === 'undefined' || isDeepStrictEqual(value, usual)
    return value === undefined ? [] : [[field, isUsual ? undefined : value]]
  })
}

export function clusterNameOf({ parameters }: Broker): string {
  return String(parameters.get('global', 'cluster_name') ?? 'grapevine')
}

export function globalParametersOf(broker: Broker): { name: string; value: unknown }[] {
  const stored = broker.parameters.list('global').map(({ names: [name = ''], value }) => [name, value] as const)
  const all = new Map([['cluster_name', clusterNameOf(broker)], ['cluster_tags', []], ...stored])
  return Array.from(all, ([name, value]) => ({ name, value }))
}

/** RabbitMQ only stores global parameters, except for those that its MQTT plugin reads. */
export function isOfPlugin(name: string): boolean {
  return name.startsWith('mqtt_')
}
