/** The requests that list, describe and change the configs of topics, brokers and groups. */

import { limits } from '../../base/limits.ts'
import { type LogStoredSettings, retentionTime } from '../../broker/logs.ts'
import type { Request } from './codec.ts'
import {
  type Configs,
  type ConfigTable,
  checked,
  configOf,
  configsOf,
  consistent,
  keepingUnlimited,
  settingsOf,
} from './configs.ts'
import { attempt, fail, failInvalid, ofAdministration } from './errors.ts'
import { brokerConfigs, configTypes, groupConfigs, listIn, throttleRates, topicConfigs } from './options.ts'
import { each, type Handlers, isTopicName, mayOnCluster, requireCluster, type Session, topicOf } from './session.ts'
import { alterBrokerConfigs, alterGroupConfigs, brokerConfigsOf, groupConfigsOf } from './shared-configs.ts'

interface Resource {
  readonly resourceType: number
  readonly resourceName: string
}

interface Described {
  readonly name: string
  readonly value: string
  readonly readOnly: boolean
  readonly configSource: number
  readonly configType: number
}

type Change = Request<'incrementalAlterConfigs'>['resources'][number]['configs'][number]

interface Alteration {
  readonly changes: readonly Change[]
  /** If true, the configs that `changes` omits get their defaults. */
  readonly isWhole: boolean
  readonly isOnlyChecked: boolean
}

const resourceTypes = { topic: 2, broker: 4, loggers: 8, clientMetrics: 16, group: 32 } as const
const sources = { topic: 1, brokerDefault: 3, staticBroker: 4, default: 5, group: 8 } as const
const operations = { set: 0, delete: 1, append: 2, subtract: 3 } as const

export const configAdminHandlers: Handlers<
  'describeConfigs' | 'alterConfigs' | 'incrementalAlterConfigs' | 'listConfigResources'
> = {
  describeConfigs: async ({ resources, includeSynonyms }, { session }) => ({
    results: await eachResource(distinct(resources), (resource) => {
      const keys = new Set(resource.configurationKeys)
      const configs = describe(session, resource)
        .filter(({ name }) => keys.size === 0 || keys.has(name))
        .map((config) => {
          const synonyms = includeSynonyms ? [{ ...config, source: config.configSource }] : []
          return { ...config, documentation: null, synonyms }
        })
      return { configs }
    }),
  }),

  alterConfigs: async ({ resources, validateOnly: isOnlyChecked }, { session }) => ({
    responses: await eachChanged(resources, (resource) => {
      const changes = resource.configs.map((config) => ({ ...config, configOperation: operations.set }))
      return alter(session, resource, { changes, isWhole: true, isOnlyChecked })
    }),
  }),

  incrementalAlterConfigs: async ({ resources, validateOnly: isOnlyChecked }, { session }) => ({
    responses: await eachChanged(resources, (resource) =>
      alter(session, resource, { changes: resource.configs, isWhole: false, isOnlyChecked }),
    ),
  }),

  /** Version 0 lists only subscriptions to client metrics, which do not exist. */
  listConfigResources: ({ resourceTypes: asked }, { session, version }) =>
    attempt(() => {
      requireCluster(session, 'describeConfigs')
      if (asked.some((type) => !Object.values<number>(resourceTypes).includes(type)))
        failInvalid('UNSUPPORTED_VERSION', 'listing the configs of an unknown type of resource')
      const { scope, cluster, client, broker } = session
      const names = {
        topic: scope.logs.list().flatMap(({ name }) => (isTopicName(name) ? name : [])),
        broker: cluster.nodes(client.ends).map(({ nodeId }) => String(nodeId)),
        group: broker.parameters.list('kafkaGroup', scope.namespace).map(({ names: [, group = ''] }) => group),
      }
      const configResources = (['topic', 'broker', 'group'] as const)
        .filter((type) => version > 0 && (asked.length === 0 || asked.includes(resourceTypes[type])))
        .flatMap((type) =>
          [...new Set(names[type])].map((resourceName) => ({ resourceName, resourceType: resourceTypes[type] })),
        )
      return { configResources }
    }),
}

function describe(session: Session, resource: Resource): Described[] {
  const { resourceType, resourceName: name } = resource
  if (resourceType === resourceTypes.broker) return describeBroker(session, name)
  if (name === '' && resourceType !== resourceTypes.topic) fail('INVALID_REQUEST', 'The name of the resource is empty.')
  // No subscription to client metrics exists, so none has configs.
  if (resourceType === resourceTypes.clientMetrics) return []
  if (resourceType !== resourceTypes.group) return describeTopic(logOf(session, resource, 'describeConfigs').settings)
  session.scope.coordinator.require('group', name, 'describeConfigs')
  const given = groupConfigsOf(session, name)
  return described(groupConfigs, [[sources.group, given]])
}

async function alter(session: Session, resource: Resource, alteration: Alteration): Promise<object> {
  const { resourceType, resourceName: name } = resource
  const { changes, isWhole, isOnlyChecked } = alteration
  const changed = (table: ConfigTable, current: Configs) =>
    applied(session, table, isWhole ? new Map() : current, changes)
  if (resourceType === resourceTypes.broker) {
    requireCluster(session, 'alterConfigs')
    if (!/^\d*$/.test(name)) failInvalid('INVALID_REQUEST', 'a broker id that is not a number')
    // A single broker has no configs. Kafka's tool for reassignments sets throttles on each, and deletes them later.
    const isIdle = changes.every(
      (each) => each.configOperation === operations.delete || throttleRates.includes(each.name),
    )
    if (name !== '' && isIdle) return {}
    if (name !== '') fail('INVALID_REQUEST', 'All brokers have the same configs: change them with --entity-default.')
    await alterBrokerConfigs(session, changed(brokerConfigs, brokerConfigsOf(session)), isOnlyChecked)
  } else if (name === '') fail('INVALID_REQUEST', 'Only brokers have default configs.')
  else if (resourceType === resourceTypes.group) {
    session.scope.coordinator.require('group', name, 'alterConfigs')
    const configs = changed(groupConfigs, groupConfigsOf(session, name))
    if (!isOnlyChecked) await alterGroupConfigs(session, name, configs)
  } else {
    // Like Kafka, report an invalid config even if the topic does not exist.
    if (resourceType === resourceTypes.topic && isTopicName(name) && !session.scope.logs.find(name, 'alterConfigs'))
      consistent(settingsOf(changed(topicConfigs, new Map()), {}))
    const log = logOf(session, resource, 'alterConfigs')
    const settings = consistent(settingsOf(changed(topicConfigs, configsOf(log.settings)), log.settings))
    const namesRetention = changes.some((change) => change.name === 'retention.ms')
    if (!isOnlyChecked) await log.configure(namesRetention ? settings : keepingUnlimited(settings, log.settings))
  }
  return {}
}

/** Grapevine's own config is shown only if it is set, so that tools can copy a topic's configs to Kafka. */
export function describeTopic(settings: LogStoredSettings): Described[] {
  return described(topicConfigs, [
    [sources.topic, configsOf(settings)],
    [sources.brokerDefault, new Map(Object.entries(settings.defaults ?? {}))],
  ]).filter(({ name, configSource }) => name !== retentionTime || configSource !== sources.default)
}

/** Each config gets its value from the first source that has one. Configs that are always refused are left out. */
function described(table: ConfigTable, layers: readonly (readonly [source: number, Configs])[]): Described[] {
  const rows = Object.entries(table.rows).filter(([, row]) => row.treatment !== 'refused' || row.initial !== '')
  return rows.map(([name, { initial, type }]) => {
    const [configSource = sources.default, configs] = layers.find(([, its]) => its.has(name)) ?? []
    return { name, value: configs?.get(name) ?? initial, readOnly: false, configSource, configType: configTypes[type] }
  })
}

function describeBroker(session: Session, id: string): Described[] {
  const { cluster, client } = session
  if (mayOnCluster(session, 'describeConfigs') === false) fail('CLUSTER_AUTHORIZATION_FAILED')
  const given = brokerConfigsOf(session)
  const options = new Map([
    ['auto.create.topics.enable', String(cluster.options.autoCreate)],
    ['num.partitions', String(cluster.options.defaultPartitions)],
  ])
  const settable = described(brokerConfigs, [
    [sources.brokerDefault, given],
    [sources.staticBroker, options],
  ])
  // The empty name stands for the changed defaults of all brokers.
  if (id === '') return settable.filter(({ name }) => given.has(name))
  const node =
    cluster.nodes(client.ends).find(({ nodeId }) => String(nodeId) === id) ??
    fail('INVALID_REQUEST', `There is no broker with the id ${id}.`)
  const values = {
    'node.id': id,
    'broker.id': id,
    'broker.rack': node.rack ?? '',
    'advertised.listeners': `CLIENT://${node.host}:${node.port}`,
    'delete.topic.enable': true,
    'socket.request.max.bytes': limits.kafkaRequestBytesMax,
    'offsets.retention.minutes': limits.coordinatorKeepMs / 60_000,
  }
  const fixed = { readOnly: true, configSource: sources.staticBroker, configType: configTypes.string }
  return [
    ...Object.entries(values).map(([name, value]) => ({ name, value: String(value), ...fixed })),
    ...settable.filter(({ value }) => value !== ''),
  ]
}

/** Keeps one entry for each resource, so that a small request cannot ask for a huge response. */
function distinct<T extends Resource>(resources: readonly T[]): T[] {
  return [...new Map(resources.map((each) => [keyOf(each), each])).values()]
}

function eachResource<T extends Resource, R extends object>(
  resources: readonly T[],
  act: (resource: T) => Promise<R> | R,
) {
  return each(resources, async (resource) => {
    const { resourceType, resourceName } = resource
    return { resourceType, resourceName, errorMessage: null, ...(await attempt(() => act(resource), ofAdministration)) }
  })
}

function eachChanged<T extends Resource>(resources: readonly T[], act: (resource: T) => Promise<object>) {
  const mentions = Map.groupBy(resources, keyOf)
  return eachResource(resources, (resource) => {
    if (mentions.get(keyOf(resource))?.length !== 1)
      failInvalid('INVALID_REQUEST', 'changing the configs of a resource twice in one request')
    return act(resource)
  })
}

function keyOf({ resourceType, resourceName }: Resource): string {
  return `${resourceType} ${resourceName}`
}

function logOf(
  session: Session,
  { resourceType, resourceName: name }: Resource,
  wanted: 'describeConfigs' | 'alterConfigs',
) {
  if (resourceType !== resourceTypes.topic) fail('INVALID_REQUEST', 'Only topics, brokers and groups have configs.')
  return isTopicName(name) ? topicOf(session, { name }, wanted) : fail('INVALID_TOPIC_EXCEPTION')
}

/** Validates only the changed configs, so that a config that was once accepted does not block other changes. */
function applied({ scope }: Session, table: ConfigTable, current: Configs, changes: readonly Change[]): Configs {
  if (new Set(changes.map(({ name }) => name)).size < changes.length)
    fail('INVALID_REQUEST', 'Error due to duplicate config keys')
  const [kept, given] = [new Map(current), new Map<string, string>()]
  for (const { name, configOperation: operation, value } of changes) {
    if (operation === operations.delete) kept.delete(name)
    else if (value === null) fail('INVALID_REQUEST', `Null value not supported for : ${name}`)
    else if (operation === operations.set) given.set(name, value)
    else {
      const { type, initial } = configOf(table, name)
      if (type !== 'list' || operation > operations.subtract || operation < 0)
        fail('INVALID_CONFIG', `The config ${name} is not a list.`)
      const [had, items] = [listIn(current.get(name) ?? initial), listIn(value)]
      const list =
        operation === operations.append ? [...new Set([...had, ...items])] : had.filter((item) => !items.includes(item))
      given.set(name, list.join(','))
    }
  }
  return new Map([...kept, ...checked(table, given, scope.unmet)])
}
