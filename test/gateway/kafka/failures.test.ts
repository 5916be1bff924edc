/** What Kafka's clients see when requests are delayed or overtake each other, and when a partition is offline. */
import * as assert from 'uvu/assert'
import { recordsOfBlock } from '../../../node/base/wire/block.ts'
import { codes } from '../../../node/gateway/kafka/errors.ts'
import { serveKafka } from '../../../node/kafka.ts'
import { acquainted, meshOf, peerOf } from '../../helper/mesh.ts'
import { suite, type TestTools } from '../../helper/suite.ts'
import { until } from '../../helper/until.ts'
import { refusalOf, scopeOf } from '../../messaging/log/block-tools.ts'
import { batchesIn, batchOf, KafkaClient } from './client.ts'

const test = suite('kafka failures')
const slow = { deadlineMs: 120_000 }
const [name, groupId, transactionalId] = ['orders', 'billing', 'shop']

async function clientOf(use: TestTools['use'], peer, topic = {}) {
  const { address } = use(await serveKafka({ peer, listen: '127.0.0.1:0' }))
  const client = use(await KafkaClient.connect(address))
  await client.send('createTopics', { topics: [{ name, numPartitions: 1, replicationFactor: 1, ...topic }] })
  return { client, address }
}

/** A producer from before KIP-890, which keeps its epoch. */
async function producerOf(client: KafkaClient) {
  const start = { transactionalId, transactionTimeoutMs: 100_000, producerId: -1, producerEpoch: -1 }
  const { producerId, producerEpoch } = await client.send('initProducerId', start, 4)
  const ref = { transactionalId, producerId, producerEpoch }
  return { ref, begin: () => client.send('addOffsetsToTxn', { ...ref, groupId }, 3) }
}

test('a commit request whose client has given up does not commit the next transaction', async ({ use }) => {
  const peer = await peerOf(use)
  const { client, address } = await clientOf(use, peer)
  const { ref, begin } = await producerOf(client)
  await begin()
  await client.send('endTxn', { ...ref, committed: true }, 3)
  await begin()
  // The fetch delays the request behind it, as a network failure would.
  const delayed = use(await KafkaClient.connect(address))
  const topics = [{ topic: name, partitions: [{ partition: 0, partitionMaxBytes: 1 }] }]
  delayed.post('fetch', { topics, minBytes: 1, maxWaitMs: 2_500 }, 12)
  assert.is((await delayed.send('endTxn', { ...ref, committed: true }, 3)).errorCode, codes.COORDINATOR_NOT_AVAILABLE)

  const late = { producer: ref.producerId, epoch: ref.producerEpoch, transaction: 1, raisesEpoch: false }
  const ending = scopeOf(peer).coordinator.forTransaction(transactionalId, 'endTransaction', {
    ...late,
    outcome: 'commit',
  })
  assert.is(await refusalOf(ending), 'other-transaction')
  assert.is((await client.send('endTxn', { ...ref, committed: false }, 3)).errorCode, 0)
})

test('the offset of a transaction does not overwrite a later commit', async ({ use }) => {
  const { client } = await clientOf(use, await peerOf(use))
  const { ref, begin } = await producerOf(client)
  const topicsAt = (committedOffset: number) => [
    { name, partitions: [{ partitionIndex: 0, committedOffset, committedLeaderEpoch: 7 }] },
  ]
  await begin()
  const staged = await client.send('txnOffsetCommit', { ...ref, groupId, topics: topicsAt(1) }, 3)
  assert.is(staged.topics[0].partitions[0].errorCode, 0)
  await client.send('offsetCommit', { groupId, topics: topicsAt(2) }, 8)
  assert.is((await client.send('endTxn', { ...ref, committed: true }, 3)).errorCode, 0)
  const { topics } = await client.send('offsetFetch', { groupId, topics: [{ name, partitionIndexes: [0] }] }, 7)
  assert.is(topics[0].partitions[0].committedOffset, 2)
  assert.is(topics[0].partitions[0].committedLeaderEpoch, 7)
})

test("an application's null is a tombstone in a compacted topic", async ({ use }) => {
  const peer = await peerOf(use)
  const { client } = await clientOf(use, peer, { configs: [{ name: 'cleanup.policy', value: 'compact' }] })
  await peer.log(name).append(null, { key: 'gone' })
  const topics = [{ topic: name, partitions: [{ partition: 0, partitionMaxBytes: 1_000 }] }]
  const [batch] = batchesIn((await client.send('fetch', { topics }, 12)).responses[0].partitions[0].records)
  assert.is(recordsOfBlock(batch)[0].value, null)
})

test(
  'with acks=all, min.insync.replicas can require more than a majority',
  async ({ use }) => {
    const peers = await meshOf(use, 3)
    await acquainted(peers)
    const configs = [{ name: 'min.insync.replicas', value: '3' }]
    const { client } = await clientOf(use, peers[0], { replicationFactor: 3, configs })
    const produce = async (acks) => {
      const topicData = [{ name, partitionData: [{ index: 0, records: batchOf([{}]) }] }]
      const { responses } = await client.send('produce', { acks, timeoutMs: 30_000, topicData }, 12)
      return responses[0].partitionResponses[0].errorCode
    }
    await until(async () => (await peers[0].log(name).status()).state[0].voters.length === 3, 60_000)
    await until(async () => (await produce(-1)) === 0, 60_000, 'three replicas to confirm')
    await peers[2].close()
    assert.is.not(await produce(-1), 0)
    await until(async () => (await produce(-1)) === codes.NOT_ENOUGH_REPLICAS, 60_000, 'a refusal')
    await until(async () => (await produce(1)) === 0, 60_000, 'a majority to confirm')
  },
  slow,
)

test.run()
