/**
 * Requests that are invalid, often in several ways at once, which shows the order of the checks. Only the error codes
 * are compared, and whether the connection ends.
 */
import { apis } from '../../../node/gateway/kafka/apis.ts'
import type { ApiName } from '../../../node/gateway/kafka/codec.ts'
import { batchOf } from '../../gateway/kafka/client.ts'
import { codesIn, nodes, type Run } from './run.ts'
import type { Topic } from './topics.ts'

type Invalid = readonly [api: ApiName, request: object, fromVersion?: number]

/** These log in, get no response, or concern what only Kafka has. ACLs are off in the Kafka broker. */
const neverBlank = /Acls$|^(produce|sasl|apiVersions|unregisterBroker|addRaftVoter|removeRaftVoter)/
/** The coordinator may still be loading. */
const early = [14, 15, 16]

/** Sends every invalid request, each in a random version, through one node. */
export async function sendInvalid(run: Run, topic: Topic): Promise<void> {
  const node = run.rng.int(0, nodes - 1)
  for (const [api, request, min = apis[api].min] of invalidRequests(run.prefix, topic)) {
    const version = run.rng.int(min, apis[api].max)
    run.note(`${api} ${version}`, await outcomeOf(run, node, [api, request, version]), request)
  }
}

async function outcomeOf(run: Run, node: number, [api, request, version]: Invalid): Promise<unknown> {
  for (let left = 5; ; left--) {
    const outcome = await run.withClient(node, (client) =>
      client.send(api, request, version).then(codesIn, (error) => (client.isClosed ? 'closed' : Promise.reject(error))),
    )
    if (outcome === 'closed') return outcome
    if (left === 0 || !outcome.some((code) => early.includes(code))) return [...new Set(outcome)]
    await new Promise((resolve) => setTimeout(resolve, 100))
  }
}

function invalidRequests(prefix: string, topic: Topic): Invalid[] {
  const blank = Object.keys(apis).flatMap((api) => (neverBlank.test(api) ? [] : [[api, {}] as Invalid]))
  const group = `${prefix}absent`
  return [
    ...blank,
    ...ofGroups(group, topic),
    ...ofShares(group, topic),
    ...ofRecords(group, topic),
    ...ofTopics(prefix, topic),
    ...ofAccess(prefix),
  ]
}

function each(api: ApiName, base: object, changes: object[], fromVersion?: number): Invalid[] {
  return changes.map((change) => [api, { ...base, ...change }, fromVersion])
}

function ofGroups(groupId: string, { name }: Topic): Invalid[] {
  const protocols = [{ name: 'range', metadata: Buffer.alloc(0) }]
  const join = { groupId, sessionTimeoutMs: 10_000, rebalanceTimeoutMs: 10_000, protocolType: 'other', protocols }
  const member = { groupId, memberId: 'stranger', generationId: 1, protocolType: 'other', protocolName: 'range' }
  const beat = {
    groupId,
    memberId: 'stranger',
    rebalanceTimeoutMs: 1_000,
    subscribedTopicNames: [name],
    topicPartitions: [],
  }
  const topics = [{ name, partitions: [{ partitionIndex: 0 }] }]
  const missing = [{ name: `${name}-absent`, partitions: [{ partitionIndex: 0 }] }]
  return [
    ...each('joinGroup', join, [
      { groupId: '' },
      { sessionTimeoutMs: 1 },
      { sessionTimeoutMs: 1, memberId: 'stranger' },
      { memberId: 'stranger' },
    ]),
    ...each('joinGroup', { ...join, groupId: `${groupId}-joined` }, [{ protocols: [] }, { protocolType: '' }]),
    ...each('syncGroup', member, [{}, { groupId: '' }, { groupId: '', protocolType: null }]),
    ...each('heartbeat', member, [{}, { groupId: '' }]),
    ...each('leaveGroup', { ...member, members: [{ memberId: 'stranger' }] }, [{}, { groupId: '' }, { members: [] }]),
    ...each('consumerGroupHeartbeat', beat, [
      ...[
        { groupId: '' },
        { groupId: ' ' },
        { instanceId: '' },
        { instanceId: ' ' },
        { rackId: '' },
        { memberEpoch: -3 },
        { memberEpoch: -2 },
      ],
      ...[
        { rebalanceTimeoutMs: -1 },
        { topicPartitions: null },
        { subscribedTopicNames: null },
        { serverAssignor: 'none' },
      ],
      { serverAssignor: 'none', groupId: '' },
    ]),
    ...each('consumerGroupHeartbeat', beat, [{ memberId: '' }, { memberId: ' ' }], 1),
    ...each('offsetCommit', { groupId, topics, generationIdOrMemberEpoch: 1 }, [
      {},
      { groupId: '' },
      { topics: missing },
      { groupId: '', topics: missing },
    ]),
    ['offsetFetch', { groupId: '', topics: [], groups: [{ groupId: '', topics: [] }] }],
    ...each('offsetDelete', { groupId, topics }, [{}, { groupId: '' }, { topics: missing }]),
    ...each('describeGroups', {}, [{ groups: [''] }, { groups: [groupId] }]),
    ...each('consumerGroupDescribe', {}, [{ groupIds: [''] }, { groupIds: [groupId] }]),
    ...each('streamsGroupDescribe', {}, [{ groupIds: [''] }, { groupIds: [groupId] }]),
    ...each('deleteGroups', {}, [{ groupsNames: [''] }, { groupsNames: [groupId] }]),
    ...each(
      'findCoordinator',
      { key: '', coordinatorKeys: [''] },
      [{ keyType: 0 }, { keyType: 1 }, { keyType: 2 }, { keyType: 9 }],
      1,
    ),
    ['listGroups', { statesFilter: ['none'], typesFilter: ['none'] }],
  ]
}

function ofShares(groupId: string, { name, id: topicId }: Topic): Invalid[] {
  const beat = { groupId, memberId: 'stranger', subscribedTopicNames: [name] }
  const acknowledgementBatches = [{ acknowledgeTypes: [1] }]
  const session = { groupId, memberId: 'c3RyYW5nZXJzdHJhbmdlcg', shareSessionEpoch: 1 }
  const changes = [
    {},
    { groupId: null },
    { groupId: '' },
    { memberId: '' },
    { memberId: null },
    { memberId: 'x'.repeat(37) },
    { shareSessionEpoch: -1 },
    { shareSessionEpoch: 0, topics: [{ topicId, partitions: [{ acknowledgementBatches }] }] },
  ]
  const topics = [{ topicName: name, partitions: [0] }]
  return [
    ...each('shareGroupHeartbeat', beat, [
      { groupId: '' },
      { memberId: '' },
      { rackId: '' },
      { memberEpoch: -2 },
      { memberEpoch: -1 },
      { memberEpoch: 1 },
      { subscribedTopicNames: [] },
      { subscribedTopicNames: null },
    ]),
    ...each('shareFetch', session, changes),
    ...each('shareAcknowledge', session, changes),
    ['shareFetch', { ...session, isRenewAck: true, maxRecords: 1 }, 2],
    ...each('shareGroupDescribe', {}, [{ groupIds: [''] }, { groupIds: [groupId] }]),
    ...each('describeShareGroupOffsets', {}, [
      { groups: [{ groupId, topics }] },
      { groups: [{ groupId, topics: null }] },
    ]),
    ...each('deleteShareGroupOffsets', { topics }, [{ groupId: '' }, { groupId }]),
    ...each('alterShareGroupOffsets', { groupId: `${groupId}-moved` }, [
      { topics: [{ topicName: `${name}-absent`, partitions: [{}] }] },
      { topics: [{ topicName: name, partitions: [{ partitionIndex: 99 }] }] },
    ]),
  ]
}

function ofRecords(absent: string, { name, id: topicId }: Topic): Invalid[] {
  const records = batchOf([{ value: 'a' }])
  const dataOf = (index: number, its = records) => [{ name, topicId, partitionData: [{ index, records: its }] }]
  const fetched = (more: object) => [{ topic: name, topicId, partitions: [{ partitionMaxBytes: 1, ...more }] }]
  const producer = { transactionalId: absent, producerId: 7, producerEpoch: 0, groupId: absent, generationId: -1 }
  const init = { transactionalId: absent, transactionTimeoutMs: 1_000 }
  const topics = [{ name, partitions: [{ partitionIndex: 0 }] }]
  const listed = (...partitions: object[]) => ({ replicaId: -1, topics: [{ name, partitions }] })
  return [
    ...each('produce', { acks: 2, timeoutMs: 1_000 }, [
      { topicData: dataOf(0) },
      { topicData: dataOf(99) },
      { topicData: dataOf(-1), acks: 1 },
      { topicData: dataOf(0, Buffer.alloc(0)) },
    ]),
    ...each('fetch', {}, [
      { topics: fetched({ partition: -1 }) },
      { topics: fetched({ fetchOffset: -5 }) },
      { topics: fetched({}), isolationLevel: 7 },
    ]),
    ...each(
      'fetch',
      { topics: fetched({}) },
      [
        { sessionId: 5, sessionEpoch: 1 },
        { sessionId: 0, sessionEpoch: 1 },
      ],
      7,
    ),
    ...each('listOffsets', {}, [
      listed({ partitionIndex: 99 }),
      listed({ timestamp: -1 }, { timestamp: -2 }),
      listed({ timestamp: -9 }),
      listed({ timestamp: -3 }),
    ]),
    ...each('initProducerId', init, [
      { transactionalId: '' },
      { transactionalId: '', transactionTimeoutMs: 0 },
      { transactionTimeoutMs: 0 },
      { transactionTimeoutMs: 2 ** 30 },
    ]),
    ['initProducerId', { ...init, producerId: 7, transactionTimeoutMs: 0 }, 3],
    ...each('addOffsetsToTxn', producer, [{}, { transactionalId: '' }, { groupId: '' }]),
    ...each('endTxn', producer, [{}, { transactionalId: '' }]),
    ...each('addPartitionsToTxn', { v3AndBelowTopics: [{ name, partitions: [0] }] }, [
      { v3AndBelowTransactionalId: absent },
      { v3AndBelowTransactionalId: '' },
    ]),
    ...each('txnOffsetCommit', { ...producer, topics }, [{}, { transactionalId: '' }]),
    ...each('describeTransactions', {}, [{ transactionalIds: [''] }, { transactionalIds: [absent] }]),
    ...each('describeProducers', {}, [
      { topics: [{ name: 'a b', partitionIndexes: [0] }] },
      { topics: [{ name, partitionIndexes: [99] }] },
    ]),
    ...each('deleteRecords', { timeoutMs: 1_000 }, [
      { topics: [{ name, partitions: [{ offset: -2 }] }] },
      { topics: [{ name: 'a b', partitions: [{}] }] },
    ]),
  ]
}

function ofTopics(prefix: string, { name, partitions }: Topic): Invalid[] {
  const fresh = { name: `${prefix}fresh`, numPartitions: 1, replicationFactor: 1 }
  const created = (more: object) => ({ topics: [{ ...fresh, ...more }] })
  const placed = (...all: number[][]) => ({
    numPartitions: -1,
    replicationFactor: -1,
    assignments: all.map((brokerIds, partitionIndex) => ({ partitionIndex, brokerIds })),
  })
  const configs = [{ name: 'no.such.config', value: '1' }]
  const grown = (more: object) => ({ topics: [{ name, count: 50, assignments: null, ...more }] })
  const resource = (resourceType: number, resourceName: string, more = {}) => ({
    resources: [{ resourceType, resourceName, configurationKeys: null, ...more }],
  })
  const retention = (more: object) => ({ configs: [{ name: 'retention.ms', value: '1000', ...more }] })
  const twice = { resources: [0, 1].flatMap(() => resource(2, name, retention({})).resources) }
  const checked = { validateOnly: true, timeoutMs: 30_000 }
  return [
    ['createTopics', { timeoutMs: 30_000, ...created({ name: `${prefix}a.b` }) }],
    ...each('createTopics', checked, [
      ...[
        { name: '' },
        { name: '..' },
        { name: 'a b', numPartitions: 0 },
        { name, numPartitions: 0 },
        { name, configs },
        { name: '__cluster_metadata' },
        { name: `${prefix}a_b` },
      ].map(created),
      ...[
        { numPartitions: 0, replicationFactor: 0 },
        { numPartitions: 0, configs },
        { replicationFactor: 0, configs },
        { replicationFactor: 4 },
      ].map(created),
      ...[placed([]), placed([77]), placed([77, 77]), { ...placed([77]), numPartitions: 1 }].map(created),
    ]),
    ...each(
      'createPartitions',
      checked,
      [
        { name: '' },
        { count: 0 },
        { count: -1, assignments: [] },
        { assignments: [] },
        { count: partitions + 1, assignments: [{ brokerIds: [77] }] },
      ].map(grown),
    ),
    ...each(
      'deleteTopics',
      { timeoutMs: 30_000 },
      ['', 'a b'].map((its) => ({ topicNames: [its], topics: [{ name: its }] })),
    ),
    ...each('metadata', { allowAutoTopicCreation: false }, [{ topics: [{ name: '' }] }, { topics: [{ name: 'a b' }] }]),
    ...each('describeTopicPartitions', {}, [
      { topics: [{ name: 'a b' }] },
      { topics: [{ name }], cursor: { topicName: 'other' } },
      { topics: [{ name }], cursor: { topicName: name, partitionIndex: -1 } },
    ]),
    ...each('describeConfigs', {}, [
      resource(0, name),
      resource(2, ''),
      resource(4, 'x'),
      resource(8, 'x'),
      resource(16, ''),
      resource(16, 'absent'),
      resource(32, ''),
    ]),
    ...(['alterConfigs', 'incrementalAlterConfigs'] as const).flatMap((api) =>
      each(api, checked, [
        resource(0, name),
        resource(2, ''),
        resource(2, 'a b', retention({})),
        resource(4, 'x'),
        resource(32, ''),
        resource(2, name, retention({ value: null })),
      ]),
    ),
    ['incrementalAlterConfigs', { ...checked, ...twice }],
    ['listConfigResources', { resourceTypes: [99] }, 1],
    ['describeCluster', { endpointType: 9 }, 1],
    ['describeCluster', { endpointType: 2 }, 1],
    ['electLeaders', { topicPartitions: [{ topic: `${name}-absent`, partitions: [0] }] }],
    ...each(
      'alterPartitionReassignments',
      {},
      [[], [77], [-1], null].map((replicas) => ({ topics: [{ name, partitions: [{ replicas }] }] })),
    ),
    ...each(
      'updateFeatures',
      checked,
      [
        { featureUpdates: [{ feature: 'none', maxVersionLevel: 1 }] },
        { featureUpdates: [{ feature: 'group.version', maxVersionLevel: 9 }] },
      ],
      1,
    ),
  ]
}

function ofAccess(prefix: string): Invalid[] {
  const filter = (...components: object[]) => ({
    components: components.map((its) => ({ matchType: 2, match: null, ...its })),
  })
  const [user, ip] = [{ entityType: 'user' }, { entityType: 'ip' }]
  const quota = (entity: object[], op: object) => ({
    entries: [{ entity: entity.map((its) => ({ entityName: null, ...its })), ops: [op] }],
  })
  const rate = { key: 'producer_byte_rate', value: 1 }
  const name = `${prefix}user`
  const upsertion = { name, mechanism: 1, iterations: 4_096, salt: Buffer.alloc(8), saltedPassword: Buffer.alloc(32) }
  return [
    ...each('describeClientQuotas', {}, [
      filter(user),
      filter(user, user),
      filter(user, ip),
      filter({}),
      filter({ entityType: 'none' }),
      filter({ ...user, matchType: 0 }),
      filter({ ...user, match: 'a' }),
      filter({ ...user, matchType: 9 }),
    ]),
    ...each('alterClientQuotas', { validateOnly: true }, [
      quota([], rate),
      quota([{ entityType: 'none' }], rate),
      quota([user, ip], rate),
      quota([ip], rate),
      quota([user], { key: 'none' }),
      quota([user], { ...rate, remove: true }),
    ]),
    ...each('describeUserScramCredentials', {}, [
      { users: [{ name }] },
      { users: [{ name }, { name }] },
      { users: [{ name: '' }] },
    ]),
    ...each('alterUserScramCredentials', {}, [
      ...[{ name: '' }, { mechanism: 0 }, { iterations: 1 }, { iterations: 99_999 }, { name: '', mechanism: 0 }].map(
        (more) => ({ upsertions: [{ ...upsertion, ...more }] }),
      ),
      ...[
        { name, mechanism: 1 },
        { name, mechanism: 0 },
        { name: '', mechanism: 1 },
      ].map((its) => ({ deletions: [its] })),
    ]),
  ]
}
