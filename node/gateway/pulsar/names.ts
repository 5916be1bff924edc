/** Translates between Pulsar's names and the names of the core. See docs/protocols/pulsar.md, "Names". */
import { defaultNamespace } from '../../base/wire/namespace.ts'
import { fail } from './errors.ts'

export interface TopicName {
  /** The complete name, such as `persistent://public/default/orders-partition-2`. */
  readonly full: string
  readonly isPersistent: boolean
  /** The namespace in the core. */
  readonly namespace: string
  /** The name of the log, in which a suffix such as `-partition-2` is still included. */
  readonly log: string
}

/** Clients find the transaction coordinators by looking up the partitions of this topic. Every peer is partition 0. */
export const coordinatorTopic = 'persistent://pulsar/system/transaction_coordinator_assign'
const publicTenant = 'public'
/** A non-persistent topic is a different topic from the persistent topic of the same name. */
const nonPersistentPrefix = 'non-persistent:'
const namespacePattern = /^[-=:.\w]+\/[-=:.\w]+$/

/** Converts `TENANT/NAMESPACE`. The namespaces of the tenant `public` have no prefix in the core. */
export function coreNamespaceOf(name: string): string {
  if (!namespacePattern.test(name)) fail('InvalidTopicName', `'${name.slice(0, 200)}' is not TENANT/NAMESPACE`)
  const [tenant, local] = name.split('/') as [string, string]
  if (tenant !== publicTenant) return name
  return local === 'default' ? defaultNamespace : local
}

export function pulsarNamespaceOf(namespace: string): string {
  if (namespace === defaultNamespace) return `${publicTenant}/default`
  return namespace.includes('/') ? namespace : `${publicTenant}/${namespace}`
}

/** Accepts `TOPIC`, `TENANT/NAMESPACE/TOPIC` and complete names. Throws `PulsarError`. */
export function parseTopicName(name: string): TopicName {
  const inDefault = name.includes('/') ? name : `${publicTenant}/default/${name}`
  const full = name.includes('://') ? name : `persistent://${inDefault}`
  const [, domain, namespace = '', local = ''] = /^((?:non-)?persistent):\/\/([^/]+\/[^/]+)\/(.+)$/s.exec(full) ?? []
  if (domain === undefined || local.startsWith(nonPersistentPrefix))
    fail('InvalidTopicName', `'${name.slice(0, 200)}' is not a valid topic name`)
  const isPersistent = domain === 'persistent'
  const log = isPersistent ? local : nonPersistentPrefix + local
  return { full, isPersistent, namespace: coreNamespaceOf(namespace), log }
}

/** Returns the name of the topic that a log stores. */
export function topicNameOf(namespace: string, log: string): TopicName {
  const isPersistent = !log.startsWith(nonPersistentPrefix)
  const [domain, local] = isPersistent ? ['persistent', log] : ['non-persistent', log.slice(nonPersistentPrefix.length)]
  return { full: `${domain}://${pulsarNamespaceOf(namespace)}/${local}`, isPersistent, namespace, log }
}

export function withPartition(name: string, partition: number): string {
  return `${name}-partition-${partition}`
}

/** Splits a name such as `orders-partition-2`. Returns undefined if the name has no such suffix. */
export function splitPartition(name: string): { base: string; partition: number } | undefined {
  const [, base, digits] = /^(.+)-partition-(0|[1-9]\d{0,8})$/s.exec(name) ?? []
  return base === undefined ? undefined : { base, partition: Number(digits) }
}
