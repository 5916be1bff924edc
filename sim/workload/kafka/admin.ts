/** The administrator of the `kafka` workload. It creates, grows and trims the topics, and inspects the final state. */
import { byTopic, type Client, ofPartitions, own } from './client.ts'
import type { KafkaTopicPlan } from './draw.ts'
import { readOffsets } from './offsets.ts'

export async function administer(client: Client): Promise<void> {
  const { history } = client
  const { topics } = client.site.kafka
  for (const topic of topics) history.topicIds.set(topic.name, await create(client, topic))
  for (const { name, partitions, isCompacted } of topics)
    for (let index = 0; index < partitions; index++) history.addPartition(name, index, isCompacted)
  const changes = topics.flatMap((topic) => [
    ...(topic.growsAtMs === undefined ? [] : [{ at: topic.growsAtMs, change: () => grow(client, topic) }]),
    ...topic.trimsAtMs.map((at) => ({ at, change: () => trim(client, topic) })),
  ])
  for (const { at, change } of changes.sort((a, b) => a.at - b.at)) {
    await client.site.world.sleep(Math.max(0, at - client.now))
    await change()
  }
  await client.repeat(500, async () => true)
}

/** Resolves with true if no transaction is open or ending, and the offsets of all groups have been read. */
export async function inspect(client: Client, groups: readonly string[]): Promise<boolean> {
  const stateFilters = ['Ongoing', 'PrepareCommit', 'PrepareAbort']
  const { code, response } = await client.insist(['listTransactions', 1], { stateFilters }, own)
  const [hanging] = response.transactionStates
  if (hanging !== undefined)
    client.waitFor(`the transaction of ${hanging.transactionalId} is ${hanging.transactionState}`)
  if (!client.isOk('listTransactions', code) || hanging !== undefined) return false
  for (const group of groups) if (!(await readOffsets(client, group))) return false
  return true
}

/** Resolves with the id of the topic. */
async function create(client: Client, { name, partitions, isCompacted }: KafkaTopicPlan): Promise<string> {
  const configs = [
    { name: 'cleanup.policy', value: isCompacted ? 'compact' : 'delete' },
    { name: 'retention.ms', value: '-1' },
  ]
  const topic = { name, numPartitions: partitions, replicationFactor: 3, configs }
  const { code, response } = await client.insist(['createTopics', 7], { topics: [topic] }, ({ topics }) => topics)
  if (client.isOk('createTopics', code, ['TOPIC_ALREADY_EXISTS'])) return response.topics[0]?.topicId ?? ''
  const request = { topics: [{ name }], allowAutoTopicCreation: false }
  return (await client.insist(['metadata', 12], request, ({ topics }) => topics)).response.topics[0]?.topicId ?? ''
}

async function grow(client: Client, { name, partitions, isCompacted }: KafkaTopicPlan): Promise<void> {
  const topics = [{ name, count: partitions + 1, assignments: null }]
  const { code } = await client.insist(['createPartitions', 3], { topics }, ({ results }) => results)
  // An earlier attempt may have added the partition.
  client.isOk('createPartitions', code, ['INVALID_PARTITIONS'])
  client.history.addPartition(name, partitions, isCompacted)
}

async function trim(client: Client, { name }: KafkaTopicPlan): Promise<void> {
  const partition = client.random.pick(client.history.partitions.filter(({ topic }) => topic === name))
  const offset = client.random.int(partition.trimAsked, partition.end)
  partition.trimAsked = offset
  const topics = byTopic([partition], ({ index }) => ({ partitionIndex: index, offset }))
  const { code } = await client.insist(['deleteRecords', 2], { topics }, ofPartitions)
  if (client.isOk('deleteRecords', code)) partition.trimmed = offset
}
