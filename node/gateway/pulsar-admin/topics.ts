/** The routes for topics, and for the lookup over HTTP. */
import { z } from 'zod'
import { limits } from '../../base/limits.ts'
import type { Position } from '../../broker/log-groups.ts'
import type { BrokerLog } from '../../broker/logs.ts'
import { anybody, type Right } from '../../broker/permissions.ts'
import type { Scope } from '../../broker/scope.ts'
import { lastIdIn, ledgerOf } from '../pulsar/ids.ts'
import { coordinatorTopic, parseTopicName, splitPartition, type TopicName, topicNameOf } from '../pulsar/names.ts'
import { pulsarSettingsOf, withPulsarSettings } from '../pulsar/policies.ts'
import { isPartitioned, type Topic, Topics, topicsIn } from '../pulsar/topics.ts'
import { administeredNamespace, type Call, namespaceIn, type Routes, refuse, unlessGone } from './call.ts'
import { endpointOf } from './cluster.ts'
import { revokeGrants } from './grants.ts'
import { storedPropertiesOf } from './policy-stores.ts'
import { deleteSchemasOf } from './schemas.ts'

const partitionCount = z.int().min(1).max(limits.logPartitionsMax)
const properties = z.record(z.string(), z.string()).nullish()
/** Clients send an object if the topic has properties, and Go's client always does. */
const partitioned = z.union([
  partitionCount.transform((partitions) => ({ partitions, properties: undefined })),
  z.object({ partitions: partitionCount, properties }),
])

export function topicRoutes(domain: string): Routes {
  const listed = async (call: Call) => {
    const scope = call.broker.enter(anybody, await administeredNamespace(call))
    const logs = scope.logs.list().filter(({ name }) => topicNameOf(scope.namespace, name).full.startsWith(domain))
    return { scope, logs }
  }
  const create = async (call: Call, partitions: number, given: z.infer<typeof properties>) => {
    await administeredNamespace(call)
    const name = nameIn(call, domain)
    if (splitPartition(name.log) !== undefined) refuse(412, "A topic's name must not end with -partition-N")
    const topics = new Topics(call.broker, anybody)
    if (!(await topics.create(name, partitions, 'see', storedPropertiesOf(given ?? {}))))
      refuse(409, 'This topic already exists')
  }
  const remove = async (call: Call, hasPartitions: boolean) => {
    const namespace = await administeredNamespace(call)
    if (splitPartition(nameIn(call, domain).log) !== undefined && (await singleIn(call, domain, 'see')).index >= 0)
      refuse(405, 'A single partition cannot be deleted: delete the partitioned topic')
    const { scope, log } = await logIn(call, domain)
    if (isPartitioned(log) !== hasPartitions) refuse(409, `The topic is ${hasPartitions ? 'not ' : ''}partitioned`)
    if (!call.options.force) await Promise.all(topicsIn(scope, log).map(requireUnused))
    // The grants go first, because a repeated request would not find the deleted topic.
    await revokeGrants(call, { namespace, log })
    await log.delete()
    await deleteSchemasOf(scope, log.name)
  }
  const terminate = async (call: Call, hasPartitions: boolean) => {
    const { scope, log } = await logIn(call, domain)
    if (domain !== 'persistent') refuse(405, 'Termination of a non-persistent topic is not allowed')
    if (isPartitioned(log) !== hasPartitions) refuse(405, `The topic is ${hasPartitions ? 'not ' : ''}partitioned`)
    await log.terminate()
    return Promise.all(topicsIn(scope, log).map(lastIdOf))
  }
  return {
    [`GET ${domain}/*/*`]: async (call) => {
      const { scope, logs } = await listed(call)
      return logs.flatMap((log) => topicsIn(scope, log).map(({ name }) => name.full))
    },
    [`GET ${domain}/*/*/partitioned`]: async (call) => {
      const { scope, logs } = await listed(call)
      return logs.filter(isPartitioned).map(({ name }) => topicNameOf(scope.namespace, name).full)
    },
    [`PUT ${domain}/*/*/*`]: (call) => create(call, 0, properties.parse(call.body)),
    [`DELETE ${domain}/*/*/*`]: (call) => remove(call, false),
    [`PUT ${domain}/*/*/*/partitions`]: (call) => {
      const given = partitioned.parse(call.body)
      return create(call, given.partitions, given.properties)
    },
    [`DELETE ${domain}/*/*/*/partitions`]: (call) => remove(call, true),
    [`GET ${domain}/*/*/*/partitions`]: async (call) => {
      if (nameIn(call, domain).full === coordinatorTopic) return { partitions: 1 }
      const mayCreate = call.options.checkAllowAutoCreation === true
      return { partitions: await topicsFor(call).partitionsOf(nameIn(call, domain).full, { mayCreate }) }
    },
    [`POST ${domain}/*/*/*/partitions`]: async (call) => {
      const [{ log }, partitions] = [await logIn(call, domain), partitionCount.parse(call.body)]
      if (!isPartitioned(log)) refuse(409, 'The topic is not partitioned')
      if (partitions < log.partitions) refuse(422, 'The number of partitions cannot be reduced')
      await log.grow(partitions)
    },
    [`POST ${domain}/*/*/*/terminate`]: async (call) => (await terminate(call, false))[0],
    [`POST ${domain}/*/*/*/terminate/partitions`]: async (call) => ({ ...(await terminate(call, true)) }),
    [`DELETE ${domain}/*/*/*/truncate`]: async (call) => {
      const topics = await administeredPartitionsIn(call, domain)
      if (domain !== 'persistent') refuse(412, 'A non-persistent topic has nothing to truncate')
      await skipAll(topics, 'latest')
      await Promise.all(topics.map(({ partition }) => partition.removeBefore('end')))
    },
    // A topic always has all of its partitions.
    [`POST ${domain}/*/*/*/createMissedPartitions`]: async (call) =>
      void (await administeredPartitionsIn(call, domain)),
    // Retention runs by itself, several times a minute.
    [`POST ${domain}/*/*/*/trim`]: async (call) => void (await administeredPartitionsIn(call, domain)),
    [`GET ${domain}/*/*/*/lastMessageId`]: async (call) => lastIdOf(await singleIn(call, domain, 'read', 404)),
    // Unloading moves a topic to another broker. Here every peer serves every topic, so nothing has to move.
    [`PUT ${domain}/*/*/*/unload`]: async (call) => {
      await administeredNamespace(call)
      await partitionsIn(call, domain, 'see')
    },
    [`PUT ${domain}/*/*/*/compaction`]: async (call) => {
      const topics = await administeredPartitionsIn(call, domain)
      const bounds = await Promise.all(topics.map(({ partition }) => partition.bounds()))
      const ends = new Map(topics.map(({ index }, at) => [Math.max(0, index), bounds[at]?.stable]))
      const { log } = topics[0] as Topic
      const before = pulsarSettingsOf(log.settings).compactedTo
      const compactedTo = Array.from({ length: log.partitions }, (_, at) => ends.get(at) ?? before?.[at] ?? 0)
      // With `compact`, the core keeps the newest record of each key when it removes acknowledged records.
      const settings = { ...log.settings, compact: log.settings.compact || ('bytes' as const) }
      await log.configure(withPulsarSettings(settings, { compactedTo }))
    },
    [`GET ${domain}/*/*/*/compaction`]: async (call) => {
      const [{ log }] = (await administeredPartitionsIn(call, domain)) as [Topic]
      return { status: pulsarSettingsOf(log.settings).compactedTo ? 'SUCCESS' : 'NOT_RUN', lastError: '' }
    },
    [`GET lookup/topic/${domain}/*/*/*`]: async (call) => {
      const { full } = nameIn(call, domain)
      if (!full.startsWith(coordinatorTopic)) await topicsFor(call).partitionsOf(full)
      const { host } = new URL(endpointOf(call, 'pulsar') ?? refuse(503, 'This peer needs --serve pulsar'))
      // The C++ client and its wrappers need both fields, and use the one that fits their service URL.
      return { brokerUrl: `pulsar://${host}`, brokerUrlTls: `pulsar+ssl://${host}` }
    },
  }
}

export const namespaceTopicRoutes: Routes = {
  'PUT namespaces/*/*/unload': async (call) => void (await administeredNamespace(call)),
  'GET namespaces/*/*/topics': async (call) => {
    const prefix = { ALL: '', NON_PERSISTENT: 'non-persistent', PERSISTENT: 'persistent' }[
      call.options.mode ?? 'PERSISTENT'
    ]
    return (await topicsFor(call).list(namespaceIn(call))).filter((name) => name.startsWith(prefix))
  },
}

/** Returns the log of the whole topic in the path, which must belong to the caller's tenant. */
export async function logIn(call: Call, domain: string): Promise<{ scope: Scope; log: BrokerLog }> {
  const scope = call.broker.enter(anybody, await administeredNamespace(call))
  const name = nameIn(call, domain)
  if (scope.logs.idOf(name.log) === undefined) await call.broker.view.lookUp()
  return { scope, log: scope.logs.find(name.log, 'see') ?? refuse(404, `Topic ${name.full} not found`) }
}

/** Returns the partitions of the topic in the path, or the topic itself if it has none or is a partition. */
export async function partitionsIn(call: Call, domain: string, right: Right | 'see'): Promise<Topic[]> {
  const { full } = nameIn(call, domain)
  const first = await topicsFor(call).openAny(full, right)
  return first.name.full === full ? [first] : topicsIn(first.scope, first.log)
}

async function administeredPartitionsIn(call: Call, domain: string): Promise<Topic[]> {
  await administeredNamespace(call)
  return partitionsIn({ ...call, login: { ...call.login, isAdministrator: true } }, domain, 'see')
}

/** Like `partitionsIn`, but refuses a partitioned topic with `status`. */
export async function singleIn(call: Call, domain: string, right: Right | 'see', status = 405): Promise<Topic> {
  const { full } = nameIn(call, domain)
  const topic = await topicsFor(call).openAny(full, right)
  return topic.name.full === full ? topic : refuse(status, `Topic ${full} is partitioned: use one of its partitions`)
}

export async function skipAll(topics: readonly Topic[], to: Position): Promise<void> {
  for (const { partition } of topics) {
    const { groups } = partition
    await Promise.all((await groups.list()).map((name) => unlessGone(groups.skip(name, to))))
  }
}

async function lastIdOf(topic: Topic): Promise<object> {
  const [last = null] = await topic.partition.groups.locate(['last'])
  const { entryId, batchIndex = -1 } = lastIdIn(topic, last)
  return { ledgerId: ledgerOf(topic), entryId, partitionIndex: topic.index, batchIndex, batchSize: batchIndex + 1 }
}

async function requireUnused({ log, partition: { groups } }: Topic): Promise<void> {
  // Clients give up the producers of a terminated topic without closing them.
  const isTerminated = log.settings.terminatedAt !== undefined
  const [writers, names] = await Promise.all([isTerminated ? [] : groups.writers(), groups.list()])
  const described = await Promise.all(names.map((name) => unlessGone(groups.describe(name))))
  const count = described.reduce((sum, group) => sum + (group?.consumers.length ?? 0), writers.length)
  if (count > 0) refuse(412, `Topic has ${count} connected producers/consumers`)
}

export function topicsFor({ broker, login }: Call): Topics {
  return new Topics(broker, login.isAdministrator ? anybody : login.user)
}

export function nameIn(call: Call, domain: string): TopicName {
  // Validate the namespace on its own, so that an encoded slash cannot name another namespace than the one checked.
  namespaceIn(call)
  return parseTopicName(`${domain}://${call.names.slice(0, 3).join('/')}`)
}
