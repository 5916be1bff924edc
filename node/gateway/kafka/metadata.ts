/** The requests with which clients discover brokers, topics and coordinators. */

import { limits } from '../../base/limits.ts'
import type { BrokerLog } from '../../broker/logs.ts'
import { type Node, nodeIdOf } from './cluster.ts'
import { noUuid } from './codec.ts'
import { attempt, codes, fail, isFailure, ofCoordinator } from './errors.ts'
import {
  bitsOf,
  each,
  type Handlers,
  isTopicName,
  mayOnCluster,
  type Session,
  type TopicRef,
  topicOf,
  uuidOf,
} from './session.ts'
import { brokerConfigOf, newTopicOf } from './shared-configs.ts'

const [groupKeys, transactionKeys] = [0, 1]
const [brokerEndpoints, controllerEndpoints] = [1, 2]

export const metadataHandlers: Handlers<
  'metadata' | 'describeCluster' | 'describeTopicPartitions' | 'findCoordinator'
> = {
  async metadata(request, { session, version }) {
    const { cluster, scope, client } = session
    const isAll = request.topics === null || (version === 0 && request.topics.length === 0)
    const refs = new Map((request.topics ?? []).map((ref) => [`${ref.name} ${ref.topicId}`, ref]))
    const asked = isAll ? visibleTopics(session).map(({ name }) => ({ name, topicId: noUuid })) : [...refs.values()]
    const finding = each(asked, (ref) => attempt(() => findOrCreate(session, ref, request.allowAutoTopicCreation)))
    const [clusterId, found] = await Promise.all([cluster.id(scope), finding])
    const nodes = cluster.nodes(client.ends)
    const brokers = [...nodes, ...cluster.departed()]
    const topics = found.map((log, at) =>
      isFailure(log)
        ? { ...asked[at], errorCode: log.errorCode }
        : {
            ...describe(log, nodes, 0, log.partitions),
            ...(request.includeTopicAuthorizedOperations && { topicAuthorizedOperations: operationsOn(log) }),
          },
    )
    const operations = request.includeClusterAuthorizedOperations ? clusterOperationsOf(session) : undefined
    return { brokers, clusterId, controllerId: cluster.nodeId, topics, clusterAuthorizedOperations: operations }
  },

  async describeCluster({ endpointType, includeClusterAuthorizedOperations }, { session }) {
    const { cluster, scope, client } = session
    if (endpointType === controllerEndpoints)
      return { errorCode: codes.MISMATCHED_ENDPOINT_TYPE, errorMessage: 'there are no controllers' }
    if (endpointType !== brokerEndpoints) return { errorCode: codes.UNSUPPORTED_ENDPOINT_TYPE }
    return {
      clusterId: (await cluster.id(scope)) ?? '',
      controllerId: cluster.nodeId,
      brokers: cluster.nodes(client.ends).map(({ nodeId, ...address }) => ({ brokerId: nodeId, ...address })),
      clusterAuthorizedOperations: includeClusterAuthorizedOperations ? clusterOperationsOf(session) : undefined,
    }
  },

  async describeTopicPartitions({ topics: asked, responsePartitionLimit, cursor }, { session }) {
    const names = new Set((asked.length === 0 ? visibleTopics(session) : asked).map(({ name }) => name))
    if (cursor !== null && (cursor.partitionIndex < 0 || (asked.length > 0 && !names.has(cursor.topicName)))) {
      return { topics: asked.map(({ name }) => ({ name, errorCode: codes.INVALID_REQUEST })) }
    }
    const nodes = session.cluster.nodes(session.client.ends)
    const topics = []
    let room = Math.max(1, Math.min(responsePartitionLimit, limits.kafkaDescribedMax))
    for (const name of [...names].filter((each) => each >= (cursor?.topicName ?? '')).sort()) {
      const from = name === cursor?.topicName ? Math.max(0, cursor.partitionIndex) : 0
      if (room === 0) return { topics, nextCursor: { topicName: name, partitionIndex: from } }
      const log = await attempt(() => findOrCreate(session, { name }, false))
      if (isFailure(log)) {
        topics.push({ name, errorCode: log.errorCode })
        continue
      }
      const to = Math.max(from, Math.min(log.partitions, from + room))
      const { partitions, ...topic } = describe(log, nodes, from, to)
      const shown = partitions.map((partition) => ({ ...partition, eligibleLeaderReplicas: [], lastKnownElr: [] }))
      topics.push({ ...topic, partitions: shown, topicAuthorizedOperations: operationsOn(log) })
      if (to < log.partitions) return { topics, nextCursor: { topicName: name, partitionIndex: to } }
      room -= to - from
    }
    return { topics }
  },

  async findCoordinator({ key, keyType, coordinatorKeys }, { session, version }) {
    const { scope, cluster, client } = session
    const find = async (name: string) => {
      const found = await attempt(async () => {
        if (keyType !== groupKeys && keyType !== transactionKeys)
          fail('INVALID_REQUEST', 'only groups and transactions have a coordinator')
        scope.coordinator.require(keyType === groupKeys ? 'group' : 'transaction', name, 'describe', {
          mayBeEmpty: true,
        })
        return cluster.coordinator(scope, client.ends)
      }, ofCoordinator)
      return { key: name, nodeId: -1, port: -1, errorMessage: null, ...found }
    }
    return version < 4 ? find(key) : { coordinators: await each(coordinatorKeys, find) }
  },
}

function visibleTopics({ scope }: Session): BrokerLog[] {
  return scope.logs.list().filter(({ name }) => isTopicName(name))
}

async function findOrCreate(session: Session, ref: TopicRef, mayCreate: boolean): Promise<BrokerLog> {
  const { scope, cluster } = session
  const { name, topicId = noUuid } = ref
  if (topicId !== noUuid || typeof name !== 'string') return topicOf(session, ref, 'see')
  if (!isTopicName(name)) fail('INVALID_TOPIC_EXCEPTION')
  const autoCreate = brokerConfigOf(session, 'auto.create.topics.enable') ?? String(cluster.options.autoCreate)
  const isCreated = mayCreate && autoCreate === 'true' && scope.logs.find(name, 'see') === undefined
  if (!isCreated) return topicOf(session, ref, 'see')
  scope.logs.find(name, 'create')
  return cluster.createOnFirstUse(scope, name, newTopicOf(session, new Map()))
}

/** Describes the partitions from `from` up to `to`. The leader is the real leader, a voter, or else this peer. */
function describe(log: BrokerLog, nodes: readonly [Node, ...Node[]], from: number, to: number) {
  const listed = new Set(nodes.map(({ nodeId }) => nodeId))
  const partitions = Array.from({ length: to - from }, (_, at) => {
    const partition = log.partition(from + at)
    const { leader, voters = [] } = partition?.placement() ?? {}
    const running = voters.filter(({ isThere }) => isThere).map(({ peer }) => nodeIdOf(peer))
    const leaderId =
      [...(leader === undefined ? [] : [nodeIdOf(leader)]), ...running].find((id) => listed.has(id)) ?? nodes[0].nodeId
    const offlineReplicas = voters.filter(({ isThere }) => !isThere).map(({ peer }) => nodeIdOf(peer))
    if (partition?.isOffline) {
      const replicas = { replicaNodes: [...running, ...offlineReplicas], isrNodes: running, offlineReplicas }
      return { partitionIndex: from + at, errorCode: codes.LEADER_NOT_AVAILABLE, leaderId: -1, ...replicas }
    }
    const isrNodes = [...new Set([leaderId, ...running])].slice(0, Math.max(1, running.length))
    const replicas = [...isrNodes, ...offlineReplicas]
    const wanted = (partition?.moves.wanted ?? []).map(nodeIdOf).filter((id) => replicas.includes(id))
    return {
      partitionIndex: from + at,
      leaderId,
      replicaNodes: [...new Set([...wanted, ...replicas])],
      isrNodes,
      offlineReplicas,
    }
  })
  return { name: log.name, topicId: uuidOf(log.id), partitions }
}

function operationsOn(log: BrokerLog): number {
  const all = ['read', 'write', 'create', 'delete', 'alter', 'describeConfigs', 'alterConfigs'] as const
  return bitsOf('describe', ...all.filter((operation) => log.may(operation)))
}

function clusterOperationsOf(session: Session): number {
  const restricted = ['describe', 'alter', 'alterConfigs', 'create'] as const
  const mayDescribeConfigs = mayOnCluster(session, 'describeConfigs') !== false && 'describeConfigs'
  return bitsOf('idempotentWrite', mayDescribeConfigs, ...restricted.filter((each) => mayOnCluster(session, each)))
}
