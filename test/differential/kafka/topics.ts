/** The steps that create, change, describe and delete topics. */
import { noUuid } from '../../../node/gateway/kafka/codec.ts'
import { codesIn, type Run } from './run.ts'

export interface Topic {
  readonly name: string
  id: string
  /** 0 while the topic does not exist. */
  partitions: number
  /** Whether the topic has records whose time came from a broker's clock. */
  hasBrokerTimes?: boolean
}

const longMax = '9223372036854775807'
const unknownId = 'f'.repeat(32)
const topicResource = 2
const sources = { topic: 1, default: 5 }

/** Old records must stay, and must not start a new segment, because Kafka ends a fetch at the end of a segment. */
const keepsAll = { 'retention.ms': '-1', 'segment.ms': longMax }
const recordConfigs = [
  ...[{}, {}, {}, { 'max.message.bytes': '3000' }, { 'message.timestamp.type': 'LogAppendTime' }],
  ...[{ 'message.timestamp.after.max.ms': longMax }, { 'message.timestamp.before.max.ms': '86400000' }],
  { 'cleanup.policy': 'compact', 'min.compaction.lag.ms': '9000000000000' },
]

/** Valid and invalid values. */
const configValues = {
  'cleanup.policy': ['compact', 'delete', 'compact,delete', 'delete, compact', 'shred'],
  'retention.ms': ['-1', '0', '60000', ' 60000', '+7', longMax, '9223372036854775808', '-2', '1.5', 'long', ''],
  'retention.bytes': ['-1', '-5', '1', '1000000000', 'many'],
  'max.message.bytes': ['0', '1000', '2147483647', '2147483648', '-1'],
  'message.timestamp.type': ['CreateTime', 'LogAppendTime', 'createtime'],
  'compression.type': ['producer', 'zstd', 'uncompressed', 'none'],
  'compression.gzip.level': ['-1', '0', '9', '10'],
  'compression.lz4.level': ['1', '17', '18'],
  'compression.zstd.level': ['-5', '22', '23'],
  'min.cleanable.dirty.ratio': ['0.1', '0.50', '1', '1e-2', '1.5'],
  'min.compaction.lag.ms': ['0', '5000', '-1'],
  'max.compaction.lag.ms': ['1000', '0'],
  'min.insync.replicas': ['1', '2', '0'],
  'delete.retention.ms': ['0', '100', '-1'],
  'segment.bytes': ['1048576', '100'],
  'unclean.leader.election.enable': ['false', 'TRUE', 'no'],
  'leader.replication.throttled.replicas': ['', '*', '0:1,1:1', 'all'],
  'remote.storage.enable': ['false'],
  'local.retention.ms': ['-2', '-3'],
  'no.such.config': ['1'],
}

/** Creates a topic for the steps that write and read records. */
export async function createForRecords(run: Run, name: string, mayBeSpecial: boolean): Promise<Topic> {
  const { rng } = run
  const topic = { name: run.prefix + name, id: unknownId, partitions: 0 }
  const given = { ...keepsAll, ...(mayBeSpecial && rng.pick(recordConfigs)) }
  const configs = Object.entries(given).map(([name, value]) => ({ name, value }))
  // With one replica, two of the three peers must read from another peer.
  await create(run, topic, { numPartitions: rng.int(1, 3), replicationFactor: rng.pick([-1, -1, 1]), configs })
  return { ...topic, hasBrokerTimes: 'message.timestamp.type' in given }
}

/** Picks a partition, which now and then does not exist. */
export function placeIn(run: Run, topics: readonly Topic[], wrong = 0.04): { topic: Topic; index: number } {
  const topic = run.rng.pick(topics)
  if (run.rng.chance(wrong)) return { topic: { name: `${run.prefix}absent`, id: unknownId, partitions: 0 }, index: 0 }
  return { topic, index: run.rng.chance(wrong) ? topic.partitions : run.rng.int(0, Math.max(0, topic.partitions - 1)) }
}

export const topicSteps = {
  async createTopic(run: Run, { topics }) {
    const { rng } = run
    const topic = rng.pick(topics)
    const configs = drawConfigs(run, rng.int(0, 2))
    const usual = { numPartitions: rng.pick([1, 2, 3, -1]), replicationFactor: rng.pick([1, -1]), configs }
    const mistakes = [
      ...[{ numPartitions: 0 }, { numPartitions: -2 }, { replicationFactor: 0 }, { replicationFactor: 9 }],
      ...['', '.', '..', 'a b', 'ä', 'x'.repeat(250)].map((name) => ({ name })),
      { numPartitions: 1, assignments: [{ partitionIndex: 0, brokerIds: [1] }] },
      { numPartitions: -1, replicationFactor: -1, assignments: [{ partitionIndex: 1, brokerIds: [1] }] },
    ]
    const wanted = rng.chance(0.25) ? { ...usual, configs: [], ...rng.pick(mistakes) } : usual
    await create(run, topic, wanted, { validateOnly: rng.chance(0.1), times: rng.chance(0.05) ? 2 : 1 })
  },

  async deleteTopic(run: Run, { topics, group }) {
    const topic = run.rng.pick(topics)
    const { name, id: topicId } = topic
    const refs = run.rng.pick([[{ name }], [{ name }], [{ topicId }], [{ topicId }], [{ name, topicId }], [{}]])
    const times = run.rng.chance(0.1) ? 2 : 1
    const request = { topicNames: Array(times).fill(name), topics: Array(times).fill(refs[0]), timeoutMs: 30_000 }
    if (codesIn(await run.ask('deleteTopics', request)).length > 0) return
    await settle(run, topic, 0)
    // Kafka removes the topic's offsets in the background.
    const groups = [group, `${run.prefix}other`].map((groupId) => ({ groupId, topics: null }))
    const isCurrent = ({ groups }) => groups.every(({ topics }) => topics.every((each) => each.name !== name))
    await run.send('offsetFetch', { groups }, { isCurrent })
  },

  async addPartitions(run: Run, { topics }) {
    const { rng } = run
    const topic = rng.pick(topics)
    const count = topic.partitions + rng.pick([1, 1, 2, 0, -1])
    const assignments = rng.chance(0.1) ? Array(3).fill({ brokerIds: [1] }) : null
    const validateOnly = rng.chance(0.15)
    const asked = Array(rng.chance(0.05) ? 2 : 1).fill({ name: topic.name, count, assignments })
    const response = await run.ask('createPartitions', { topics: asked, validateOnly, timeoutMs: 30_000 })
    if (codesIn(response).length === 0 && !validateOnly) await settle(run, topic, count)
  },

  async metadata(run: Run, { topics }) {
    const { rng } = run
    const asked = topics.filter(() => rng.chance(0.7))
    const isMine = ({ name }) => asked.length > 0 || name.startsWith(`${run.prefix}t`)
    const view = ({ topics, nextCursor }) => ({
      topics: topics.filter(isMine).map((topic) => ({ ...topic, topicAuthorizedOperations: null })),
      nextCursor,
    })
    if (asked.length > 0 && rng.chance(0.3))
      return run.ask(
        'describeTopicPartitions',
        { topics: asked, responsePartitionLimit: rng.pick([1, 2, 100]) },
        { view },
      )
    const isById = rng.chance(0.3)
    const refs = asked.map(({ name, id }) => (isById ? { name: null, topicId: id } : { name }))
    // Before version 4, asking for a topic creates it.
    const min = isById ? 12 : asked.some(({ partitions }) => partitions === 0) ? 4 : 0
    const request = (version) => ({
      topics: refs.length > 0 || version === 0 ? refs : null,
      allowAutoTopicCreation: false,
    })
    await run.ask('metadata', request, { min, view })
  },

  async describeConfigs(run: Run, { topics }) {
    const configurationKeys = run.rng.chance(0.6) ? run.rng.sample(Object.keys(configValues), 3) : null
    const resources = [{ ...resourceOf(run.rng.pick(topics)), configurationKeys }]
    const view = ({ results }) => results.map(configurationKeys ? withOneDefault : withoutDefaults)
    await run.ask('describeConfigs', { resources, includeSynonyms: run.rng.chance(0.5) }, { view })
  },

  async alterConfigs(run: Run, { topics }) {
    const { rng } = run
    const topic = rng.pick(topics)
    const configs = drawConfigs(run, rng.int(1, 2)).map((config) => {
      const isList = config.name === 'cleanup.policy'
      // Subtracting the last policy is left out, because Kafka's versions disagree on an empty list.
      if (isList && rng.chance(0.3)) return { ...config, value: 'shred', configOperation: 3 }
      return { ...config, configOperation: rng.pick(isList ? [0, 1, 2, 2] : [0, 0, 0, 0, 0, 0, 1, 1, 2]) }
    })
    if (rng.chance(0.05)) configs.push(configs[0])
    const request = { resources: [{ ...resourceOf(topic), configs }], validateOnly: rng.chance(0.1) }
    await run.ask(rng.chance(0.3) ? 'alterConfigs' : 'incrementalAlterConfigs', request)
    await awaitMetadata(run)
    await run.ask(
      'describeConfigs',
      { resources: [resourceOf(topic)] },
      { view: ({ results }) => results.map(withoutDefaults) },
    )
  },
}

async function create(run: Run, topic: Topic, wanted, { validateOnly = false, times = 1 } = {}): Promise<void> {
  const request = { topics: Array(times).fill({ name: topic.name, ...wanted }), validateOnly }
  const view = ({ topics }) =>
    topics.map((each) => ({ ...withoutDefaults(each), topicId: !validateOnly && each.topicId !== noUuid }))
  const response = await run.ask('createTopics', request, { view })
  if (codesIn(response).length === 0 && !validateOnly) await settle(run, topic, Math.abs(wanted.numPartitions))
}

/** Waits until all nodes know the number of partitions, and each partition has a leader. */
async function settle(run: Run, topic: Topic, partitions: number): Promise<void> {
  const request = { topics: [{ name: topic.name }], allowAutoTopicCreation: false }
  await run.everywhere('metadata', request, ({ topics }) => topics[0].partitions.length === partitions)
  topic.partitions = partitions
  if (partitions === 0) return
  topic.id = (await run.send('metadata', request)).topics[0].topicId
  run.alias('id', topic.id, `id of ${run.plain(topic.name)}`)
  const all = Array.from({ length: partitions }, (_, partitionIndex) => ({ partitionIndex, timestamp: -1 }))
  const isCurrent = (response) => codesIn(response).length === 0
  await run.send('listOffsets', { replicaId: -1, topics: [{ name: topic.name, partitions: all }] }, { isCurrent })
}

/** Kafka applies changes in order, so it has applied all earlier changes when it shows a later change. */
async function awaitMetadata(run: Run): Promise<void> {
  const name = `${run.prefix}clock`
  const value = String(1_000_000 + run.trace.length)
  const resource = resourceOf({ name })
  await run.send('createTopics', { topics: [{ name, numPartitions: 1, replicationFactor: 1 }] })
  await run.send('alterConfigs', { resources: [{ ...resource, configs: [{ name: 'flush.ms', value }] }] })
  const resources = [{ ...resource, configurationKeys: ['flush.ms'] }]
  await run.everywhere('describeConfigs', { resources }, ({ results }) => results[0].configs[0]?.value === value)
}

function drawConfigs({ rng }: Run, count: number): { name: string; value: string | null }[] {
  const names = rng.sample([...Object.keys(configValues), 'cleanup.policy', 'retention.ms'], count)
  return [...new Set(names)].map((name) => ({ name, value: rng.chance(0.03) ? null : rng.pick(configValues[name]) }))
}

function resourceOf({ name }: Pick<Topic, 'name'>) {
  return { resourceType: topicResource, resourceName: name, configurationKeys: null }
}

/** A value that the topic does not set can come from several levels of a broker's configuration. */
function withOneDefault({ configs, ...rest }) {
  const sourceOf = ({ configSource }) => (configSource === sources.topic ? sources.topic : sources.default)
  return { ...rest, configs: configs.map((config) => ({ ...config, configSource: sourceOf(config) })) }
}

function withoutDefaults({ configs, ...rest }) {
  const own = configs
    ?.filter(({ configSource }) => configSource === sources.topic)
    .map(({ name, value }) => `${name}=${value}`)
  return { ...rest, own, count: configs?.length || null }
}
