/** The requests that describe and change configs. The configs of a broker are read-only. */

import { limits } from '../../base/limits.ts'
import type { LogStoredSettings } from '../../broker/logs.ts'
import type { Request } from './codec.ts'
import { configOf, configsOf, configTypes, listIn, settingsOf, topicConfigs } from './configs.ts'
import { attempt, fail, ofAdministration } from './errors.ts'
import { each, type Handlers, isTopicName, type Session, topicOf } from './session.ts'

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

const resourceTypes = { topic: 2, broker: 4 } as const
const sources = { topic: 1, staticBroker: 4, default: 5 } as const
const changes = { set: 0, delete: 1, append: 2, subtract: 3 } as const

export const configAdminHandlers: Handlers<'describeConfigs' | 'alterConfigs' | 'incrementalAlterConfigs'> = {
  describeConfigs: async ({ resources, includeSynonyms }, { session }) => ({
    results: await eachResource(distinct(resources), (resource) => {
      const keys = new Set(resource.configurationKeys)
      const all =
        resource.resourceType === resourceTypes.broker
          ? brokerConfigs(session, resource)
          : describeConfigs(logOf(session, resource, 'see').settings)
      const configs = all
        .filter(({ name }) => keys.size === 0 || keys.has(name))
        .map((config) => {
          return {
            ...config,
            documentation: null,
            synonyms: includeSynonyms ? [{ ...config, source: config.configSource }] : [],
          }
        })
      return { configs }
    }),
  }),

  alterConfigs: async ({ resources, validateOnly }, { session }) => ({
    responses: await eachResource(resources, (resource) => {
      const all = resource.configs.map((config) => ({ ...config, configOperation: changes.set }))
      return alter(session, resource, () => changed(new Map(), all), validateOnly)
    }),
  }),

  incrementalAlterConfigs: async ({ resources, validateOnly }, { session }) => ({
    responses: await eachResource(resources, (resource) =>
      alter(session, resource, (current) => changed(current, resource.configs), validateOnly),
    ),
  }),
}

async function alter(
  session: Session,
  resource: Resource,
  change: (current: Map<string, string>) => Map<string, string>,
  isOnlyChecked: boolean,
): Promise<object> {
  const { resourceType, resourceName: name } = resource
  // Like Kafka, report an invalid config even if the topic does not exist.
  if (resourceType === resourceTypes.topic && isTopicName(name) && !session.scope.logs.find(name, 'configure'))
    settingsOf(change(new Map()))
  const log = logOf(session, resource, 'configure')
  const settings = settingsOf(change(configsOf(log.settings)), log.settings)
  if (!isOnlyChecked) await log.configure(settings)
  return {}
}

export function describeConfigs(settings: LogStoredSettings): Described[] {
  const given = configsOf(settings)
  return Object.entries(topicConfigs).map(([name, { initial, type }]) => {
    const configSource = given.has(name) ? sources.topic : sources.default
    return { name, value: given.get(name) ?? initial, readOnly: false, configSource, configType: configTypes[type] }
  })
}

/** Keeps one entry for each resource, so that a small request cannot ask for a huge response. */
function distinct<T extends Resource>(resources: readonly T[]): T[] {
  return [...new Map(resources.map((each) => [`${each.resourceType} ${each.resourceName}`, each])).values()]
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

function logOf(session: Session, { resourceType, resourceName: name }: Resource, right: 'see' | 'configure') {
  if (resourceType !== resourceTypes.topic) fail('INVALID_REQUEST', 'Only topics have configs that can be changed.')
  return isTopicName(name) ? topicOf(session, { name }, right) : fail('INVALID_TOPIC_EXCEPTION')
}

function changed(configs: Map<string, string>, all: readonly Change[]): Map<string, string> {
  if (new Set(all.map(({ name }) => name)).size < all.length)
    fail('INVALID_REQUEST', 'Error due to duplicate config keys')
  for (const { name, configOperation: change, value } of all) {
    if (change === changes.delete) configs.delete(name)
    else if (value === null) fail('INVALID_REQUEST', `Null value not supported for : ${name}`)
    else if (change === changes.set) configs.set(name, value)
    else {
      const { type, initial } = configOf(name)
      if (type !== 'list' || change > changes.subtract || change < 0)
        fail('INVALID_CONFIG', `The config ${name} is not a list.`)
      const [had, given] = [listIn(configs.get(name) ?? initial), listIn(value)]
      const list =
        change === changes.append ? [...new Set([...had, ...given])] : had.filter((item) => !given.includes(item))
      configs.set(name, list.join(','))
    }
  }
  return configs
}

/** The broker configs that clients and tools look for. */
function brokerConfigs({ cluster, client }: Session, { resourceName }: Resource): Described[] {
  // The empty name stands for the changed defaults of all brokers.
  if (resourceName === '') return []
  if (!cluster.nodes(client.ends).some(({ nodeId }) => String(nodeId) === resourceName))
    fail('INVALID_REQUEST', `There is no broker with the id ${resourceName}.`)
  const ofTopic = (name: string) => configOf(name).initial
  const values = {
    'node.id': cluster.nodeId,
    'broker.id': cluster.nodeId,
    'auto.create.topics.enable': cluster.options.autoCreate,
    'delete.topic.enable': true,
    'num.partitions': cluster.options.defaultPartitions,
    'default.replication.factor': 3,
    'log.cleanup.policy': ofTopic('cleanup.policy'),
    'log.retention.ms': ofTopic('retention.ms'),
    'log.retention.bytes': ofTopic('retention.bytes'),
    'log.message.timestamp.type': ofTopic('message.timestamp.type'),
    'message.max.bytes': ofTopic('max.message.bytes'),
    'socket.request.max.bytes': limits.kafkaRequestBytesMax,
    'group.min.session.timeout.ms': limits.kafkaSessionMsMin,
    'group.max.session.timeout.ms': limits.kafkaSessionMsMax,
    'offsets.retention.minutes': limits.coordinatorKeepMs / 60_000,
    'transaction.max.timeout.ms': limits.kafkaTransactionMsMax,
  }
  return Object.entries(values).map(([name, value]) => {
    return {
      name,
      value: String(value),
      readOnly: true,
      configSource: sources.staticBroker,
      configType: configTypes.string,
    }
  })
}
