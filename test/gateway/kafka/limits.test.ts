/** Each limit of Kafka clients, at the limit and just above it. The coordinator's counts are made small. */
import * as assert from 'uvu/assert'
import { blockHeaderBytes } from '../../../node/base/wire/block.ts'
import { apis } from '../../../node/gateway/kafka/apis.ts'
import { requestFrame } from '../../../node/gateway/kafka/codec.ts'
import { Connection } from '../../../node/gateway/kafka/connection.ts'
import { peerOf } from '../../helper/mesh.ts'
import { suite } from '../../helper/suite.ts'
import { batchesIn, batchOf } from './client.ts'
import { addressOf, changeLimits, connect, create, fetchFrom, nameOfCode, produce } from './tools.ts'

const test = suite('kafka limits')
const MiB = 2 ** 20
const codeOf = ({ errorCode }) => nameOfCode(errorCode)
const around = async (limit, act) => [await act(limit), await act(limit + 1)]
const zeros = (bytes) => ({ value: Buffer.alloc(bytes), time: 1 })

async function start(use) {
  const address = await addressOf(use, await peerOf(use))
  const client = await connect(use, address)
  await create(client, 't', { 'max.message.bytes': 2 ** 30 })
  return { address, client }
}

/** Returns the records with a last one that makes their uncompressed batch as long as `bytes`. */
function filling(bytes, records = []) {
  const excess = batchOf([...records, zeros(2 * MiB)]).length - bytes
  return [...records, zeros(2 * MiB - excess)]
}

test('a fetch of a backlog of small batches does a limited amount of work, and does not wait', async ({ use }) => {
  const { client } = await start(use)
  changeLimits(use, { logFetchBatchesMax: 5, kafkaFetchPartsMax: 5 })
  for (let n = 0; n < 12; n++) await produce(client, 't', [{}])
  const patient = { minBytes: MiB, maxWaitMs: 600_000 }
  for (const offset of [0, 5]) {
    const { records, highWatermark } = await fetchFrom(client, 't', offset, patient)
    assert.equal([batchesIn(records).length, highWatermark], [5, 12])
  }
  const topics = [{ topic: 't', partitions: Array(30).fill({ partitionMaxBytes: MiB }) }]
  const [{ partitions }] = (await client.send('fetch', { topics }, 12)).responses
  assert.is(partitions.filter(({ records }) => records.length > 0).length, 8, 'only the reads that had begun')
})

test('the sizes of batches, records and fetches', async ({ use }) => {
  const { client } = await start(use)
  const send = (records, compression = 'zstd') => produce(client, 't', records, { compression })
  const refused = ['OK', 'MESSAGE_TOO_LARGE']
  assert.equal(await around(15 * MiB, (bytes) => send(filling(bytes), 'none')), refused)
  // A record's size does not include the four bytes that state it.
  assert.equal(await around(15 * MiB, (bytes) => send(filling(bytes + blockHeaderBytes + 4))), refused)
  const large = Array(4).fill(zeros(14 * MiB))
  assert.equal(await around(64 * MiB, (bytes) => send(filling(bytes + blockHeaderBytes, large))), refused)
  const withHeaders = (items) => send([{ headers: Array(items - 2).fill(['', null]) }, {}])
  changeLimits(use, { blockItemsMax: 1_000 })
  assert.equal(await around(1_000, withHeaders), ['OK', 'INVALID_RECORD'])

  assert.is(batchesIn((await fetchFrom(client, 't', 0)).records).length, 1)
  for (const [name, last] of Object.entries({ a: 4 * MiB, b: 4 * MiB, c: 4 * MiB + 1, d: 0 })) {
    await create(client, name, { 'max.message.bytes': 2 ** 30 })
    for (const records of last ? [filling(4 * MiB), filling(last)] : [[{}]]) await produce(client, name, records)
  }
  const batchesFrom = async (...names) => {
    const topics = names.map((topic) => ({ topic, partitions: [{ partitionMaxBytes: 2 ** 30 }] }))
    const { responses } = await client.send('fetch', { topics }, 12)
    return responses.map(({ partitions }) => batchesIn(partitions[0].records).length)
  }
  assert.equal(await batchesFrom('a', 'b', 'd'), [2, 2, 0])
  assert.equal(await batchesFrom('c', 'd'), [1, 1])
})

test('the sizes of requests, names and topics', async ({ use }) => {
  const { address, client } = await start(use)
  const isAnswered = async (...request) => (await connect(use, address)).send(...request).then(Boolean, () => false)
  const produceOf = (bytes) => ({ acks: 1, topicData: [{ partitionData: [{ records: Buffer.alloc(bytes) }] }] })
  const rest = Buffer.concat(requestFrame('produce', apis.produce.min, 1, produceOf(0))).length - 4
  const ofSize = (bytes) => isAnswered('produce', produceOf(bytes - rest), apis.produce.min)
  assert.equal(await around(64 * MiB, ofSize), [true, false])
  const ofItems = (count) => isAnswered('listGroups', { statesFilter: Array(count).fill('') })
  assert.equal(await around(100_000, ofItems), [true, false])

  const commit = async (groupId, committedMetadata) => {
    const topics = [{ name: 't', partitions: [{ committedMetadata }] }]
    return codeOf((await client.send('offsetCommit', { groupId, topics })).topics[0].partitions[0])
  }
  assert.equal(await around(4_096, (length) => commit('g', 'm'.repeat(length))), ['OK', 'OFFSET_METADATA_TOO_LARGE'])
  assert.equal(await around(1_000, (length) => commit('g'.repeat(length), '')), ['OK', 'INVALID_GROUP_ID'])
  const begin = async (length) => {
    const producer = { transactionalId: 'p'.repeat(length), transactionTimeoutMs: 9_000 }
    return codeOf(await client.send('initProducerId', producer))
  }
  assert.equal(await around(1_000, begin), ['OK', 'INVALID_REQUEST'])

  const check = async (numPartitions) => {
    const topics = [{ name: 'wide', numPartitions, replicationFactor: -1 }]
    return codeOf((await client.send('createTopics', { topics, validateOnly: true })).topics[0])
  }
  assert.equal(await around(1_000, check), ['OK', 'INVALID_PARTITIONS'])
})

test('the numbers of groups, members, offsets and producers', async ({ use }) => {
  changeLimits(use, {
    coordinatorGroupsMax: 3,
    coordinatorMembersMax: 2,
    coordinatorOffsetsMax: 4,
    coordinatorCommitMax: 2,
    logProducersMax: 2,
  })
  const { client } = await start(use)
  await create(client, 'four', {}, { numPartitions: 4 })
  const offsetsOf = (count) => [
    { name: 'four', partitions: Array.from({ length: count }, (_, partitionIndex) => ({ partitionIndex })) },
  ]
  const isStored = async (...request) => (await client.send(...request)).topics[0].partitions[0].errorCode === 0
  const commit = (groupId, count) => isStored('offsetCommit', { groupId, topics: offsetsOf(count) })
  const beat = async (groupId, memberId) => {
    const member = { groupId, memberId, rebalanceTimeoutMs: 9_000, subscribedTopicNames: ['t'], topicPartitions: [] }
    return codeOf(await client.send('consumerGroupHeartbeat', member))
  }
  const join = async (groupId) => {
    const member = { groupId, sessionTimeoutMs: 9_000, protocolType: 'other', protocols: [{ name: 'p' }] }
    return codeOf(await client.send('joinGroup', member))
  }
  const full = 'GROUP_MAX_SIZE_REACHED'
  assert.equal([await beat('new', 'a'), await beat('new', 'b'), await beat('new', 'c')], ['OK', 'OK', full])
  assert.equal(
    [await join('old'), await join('old'), await join('old')],
    [...Array(2).fill('MEMBER_ID_REQUIRED'), full],
  )

  const producer = { transactionalId: 'p', transactionTimeoutMs: 9_000 }
  const { producerId, producerEpoch } = await client.send('initProducerId', producer)
  const stage = (count) =>
    isStored('txnOffsetCommit', { ...producer, producerId, producerEpoch, groupId: 'g', topics: offsetsOf(count) })
  assert.equal(await around(2, stage), [true, false])
  assert.is(await beat('fourth', 'a'), full)
  await client.send('endTxn', { ...producer, producerId, producerEpoch, committed: true })
  assert.equal(await around(2, (count) => commit('old', count)), [true, false])

  const endAfter = async (...producers) => {
    for (const producer of producers) await produce(client, 't', [{}], { producer, epoch: 0, sequence: 0 })
    return (await fetchFrom(client, 't', 0)).highWatermark
  }
  assert.equal([await endAfter(1, 2, 1), await endAfter(3, 2), await endAfter(1)], [2, 3, 4])
})

test('the idle time of a connection', () => {
  let ends = 0
  const client = { clock: { now: () => 0 }, end: () => ends++ }
  const connection = new Connection({ client, broker: {} })
  const endsAt = (ms) => connection.renew(ms) ?? ends
  assert.equal([endsAt(600_000), endsAt(600_001)], [0, 1])
})

test.run()
