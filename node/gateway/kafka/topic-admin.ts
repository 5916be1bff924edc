/** The requests that create, grow, trim and delete topics. */
import { limits } from '../../base/limits.ts'
import { nodeIdOf } from './cluster.ts'
import { noUuid, type Request } from './codec.ts'
import { describeTopic } from './config-admin.ts'
import { checked, consistent } from './configs.ts'
import { attempt, fail, failInvalid, isFailure, ofAdministration } from './errors.ts'
import { topicConfigs } from './options.ts'
import { each, type Handlers, isTopicName, partitionOf, type Session, topicOf, uuidOf } from './session.ts'
import { newTopicOf } from './shared-configs.ts'

type NewTopic = Request<'createTopics'>['topics'][number]
type Deleted = Request<'deleteTopics'>['topics'][number]

const noMessage = { errorMessage: null }

export const topicAdminHandlers: Handlers<'createTopics' | 'deleteTopics' | 'createPartitions' | 'deleteRecords'> = {
  createTopics: async ({ topics, validateOnly }, { session }) => ({
    topics: await eachOnce(topics, async (topic) => ({
      ...noMessage,
      ...(await create(session, topic, validateOnly)),
    })),
  }),

  async deleteTopics({ topics, topicNames }, { session }) {
    const refs = [...topics, ...topicNames.map((name) => ({ name, topicId: noUuid }))]
    const isClear = ({ name, topicId }: Deleted) => (name === null) !== (topicId === noUuid)
    const remove = async (ref: Deleted, isRepeated: boolean) => {
      if (isRepeated) fail('INVALID_REQUEST', 'The request names the topic twice.')
      if (!isClear(ref)) fail('INVALID_REQUEST', 'Give either a name or an id.')
      const log = topicOf(session, ref, 'delete')
      await log.delete()
      return { name: log.name, topicId: uuidOf(log.id) }
    }
    const same = [...Map.groupBy(refs, (ref, at) => (isClear(ref) ? `${ref.name} ${ref.topicId}` : at)).values()]
    const responses = await each(same, async ([ref, twin]) => ({
      ...ref,
      ...(await attempt(() => remove(ref as Deleted, twin !== undefined), ofAdministration)),
    }))
    return { responses }
  },

  createPartitions: async ({ topics, validateOnly }, { session }) => ({
    results: await eachOnce(topics, async ({ name, count, assignments }) => {
      const log = topicOf(session, { name }, 'alter')
      if (count <= log.partitions)
        fail('INVALID_PARTITIONS', `The topic ${name} currently has ${log.partitions} partition(s), and can only grow.`)
      checkPartitions(count)
      if (assignments !== null && assignments.length !== count - log.partitions)
        fail('INVALID_REPLICA_ASSIGNMENT', 'Each new partition needs one assignment.')
      checkBrokers(session, assignments ?? [])
      if (!validateOnly) await log.grow(count)
      return {}
    }),
  }),

  deleteRecords: async ({ topics }, { session }) => ({
    topics: await each(topics, async ({ name, partitions }) => ({
      name,
      partitions: await each(partitions, async ({ partitionIndex, offset }) => {
        const removed = await attempt(async () => {
          const log = topicOf(session, { name }, 'delete')
          const partition = partitionOf(log, partitionIndex)
          if (log.settings.compact && !log.settings.expiresKeys) fail('POLICY_VIOLATION')
          if (offset < -1) fail('OFFSET_OUT_OF_RANGE')
          // A request that waits for a leader must not delete the records that arrive meanwhile.
          const end = offset === -1 ? (await partition.bounds()).end : offset
          if (session.client.hasGivenUp) fail('REQUEST_TIMED_OUT')
          const { start } = await partition.removeBefore(end)
          return start < offset ? fail('OFFSET_OUT_OF_RANGE') : { lowWatermark: start }
        }, ofAdministration)
        return { partitionIndex, lowWatermark: -1, ...removed }
      }),
    })),
  }),
}

/** Changes a few topics at a time, and refuses a topic that the request names twice. */
async function eachOnce<T extends { name: string }, R extends object>(
  topics: readonly T[],
  change: (topic: T) => Promise<R>,
) {
  const byName = [...Map.groupBy(topics, ({ name }) => name)]
  const results = []
  for (let at = 0; at < byName.length; at += limits.kafkaCreatingMax) {
    const some = await each(byName.slice(at, at + limits.kafkaCreatingMax), async ([name, [topic, twin]]) => {
      const changed = await attempt(
        () => (twin === undefined ? change(topic as T) : fail('INVALID_REQUEST', 'Duplicate topic name.')),
        ofAdministration,
      )
      return isFailure(changed) ? { name, ...changed, configs: null } : { name, ...changed }
    })
    results.push(...some)
  }
  return results
}

async function create(session: Session, topic: NewTopic, isOnlyChecked: boolean) {
  const { scope } = session
  const { name, configs } = topic
  const exists = () => fail('TOPIC_ALREADY_EXISTS', `Topic '${name}' already exists.`)
  if (!isTopicName(name)) fail('INVALID_TOPIC_EXCEPTION', 'A topic name has 1 to 249 characters from A-Z a-z 0-9 . _ -')
  if (scope.logs.find(name, 'create') !== undefined) exists()
  checkName(session, name)
  const given = new Map(
    configs.map(({ name, value }) => [
      name,
      value ?? fail('INVALID_CONFIG', `Null value not supported for topic configs: ${name}`),
    ]),
  )
  const valid = checked(topicConfigs, given, scope.unmet)
  const { partitions, replicas, settings } = newTopicOf(session, valid, shapeOf(session, topic))
  consistent(settings)
  const log = isOnlyChecked
    ? undefined
    : ((await scope.logs.create(name, { partitions, replicas, settings })) ?? exists())
  return {
    topicId: log && uuidOf(log.id),
    numPartitions: partitions,
    replicationFactor: replicas,
    // Kafka repeats the values as they were given.
    configs: describeTopic(settings).map((config) => ({ ...config, value: given.get(config.name) ?? config.value })),
  }
}

function checkName(session: Session, name: string): void {
  const { logs } = session.scope
  if (name === '__cluster_metadata') failInvalid('INVALID_REQUEST', "a topic with the name of Kafka's metadata log")
  const plain = name.replaceAll('.', '_')
  // Searching all topics slows down creating many of them, so it is avoided for the names with few spellings.
  const others = /[._].*[._]/.test(name)
    ? logs.list().map((log) => log.name)
    : [plain, name.replaceAll('_', '.')].filter((other) => logs.idOf(other) !== undefined)
  if (others.some((other) => other.replaceAll('.', '_') === plain))
    failInvalid('INVALID_TOPIC_EXCEPTION', 'a topic name that differs from another only in "." and "_"')
}

/** Returns the numbers of partitions and replicas that a client asks for. -1 stands for the default. */
function shapeOf(session: Session, topic: NewTopic): { partitions: number; factor: number } {
  const { assignments, numPartitions, replicationFactor } = topic
  if (assignments.length > 0 && (numPartitions !== -1 || replicationFactor !== -1))
    fail('INVALID_REQUEST', 'A topic cannot have both an assignment and a number of partitions or replicas.')
  const numbers = assignments.map(({ partitionIndex }) => partitionIndex).sort((a, b) => a - b)
  if (numbers.some((number, at) => number !== at))
    fail('INVALID_REPLICA_ASSIGNMENT', 'The partitions of an assignment must be numbered consecutively from 0.')
  if (assignments[0]?.brokerIds.length === 0) fail('INVALID_REPLICA_ASSIGNMENT', 'An assignment has no broker.')
  checkBrokers(session, assignments)
  const [partitions, factor] = [
    assignments.length || numPartitions,
    assignments[0]?.brokerIds.length ?? replicationFactor,
  ]
  if (factor === 0 || factor < -1 || factor > 5)
    fail('INVALID_REPLICATION_FACTOR', 'The replication factor must be from 1 to 5.')
  if (partitions !== -1) checkPartitions(partitions)
  const { logs, unmet } = session.scope
  const reason = 'The topic has fewer replicas until more peers join.'
  if (factor > logs.memberCount && !unmet.tolerate('Kafka', 'a replication factor above the number of brokers', reason))
    failInvalid('INVALID_REPLICATION_FACTOR', 'a topic with more replicas than there are brokers')
  return { partitions, factor }
}

function checkBrokers(session: Session, assignments: readonly { brokerIds: readonly number[] }[]): void {
  const known = session.scope.logs.members.map(nodeIdOf)
  const isValid = ({ brokerIds }: { brokerIds: readonly number[] }) =>
    brokerIds.length === assignments[0]?.brokerIds.length &&
    known.filter((id) => brokerIds.includes(id)).length === Math.max(1, brokerIds.length)
  if (!assignments.every(isValid))
    failInvalid('INVALID_REPLICA_ASSIGNMENT', 'an assignment with unknown, repeated or unequally many brokers')
}

function checkPartitions(count: number): void {
  if (count < 1 || count > limits.logPartitionsMax)
    fail('INVALID_PARTITIONS', `The number of partitions must be from 1 to ${limits.logPartitionsMax}.`)
}
