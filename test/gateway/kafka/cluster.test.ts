/** What administrators and monitors see through three peers. */
import { isDeepStrictEqual } from 'node:util'
import * as assert from 'uvu/assert'
import { brokerOf } from '../../../node/gateway/contract.ts'
import { nodeIdOf } from '../../../node/gateway/kafka/cluster.ts'
import { acquainted, addressesOf, peerOf } from '../../helper/mesh.ts'
import { suite } from '../../helper/suite.ts'
import { until } from '../../helper/until.ts'
import { addressOf, alter, configsOf, connect, contentsOf, create, nameOfCode, produce } from './tools.ts'

const test = suite('kafka cluster')

/** Moves a partition with one replica, gives it three replicas and another leader, and then stops that leader. */
async function reassign(peers, clients) {
  const [admin] = clients
  const replicasOf = async (client) =>
    (await client.send('metadata', { topics: [{ name: 'r' }] })).topics[0].partitions.map((each) => each.replicaNodes)
  const assign = async (replicas, { partitionIndex = 0, allowReplicationFactorChange = true } = {}) => {
    const topics = [{ name: 'r', partitions: [{ partitionIndex, replicas }] }]
    const { responses } = await admin.send('alterPartitionReassignments', { topics, allowReplicationFactorChange })
    return nameOfCode(responses[0].partitions[0].errorCode)
  }
  const pending = async () => (await admin.send('listPartitionReassignments', { topics: null })).topics
  await create(admin, 'r', {}, { numPartitions: 2, replicationFactor: 1 })
  await produce(admin, 'r', [{ key: 'a', value: '1' }])
  const ids = peers.map(({ id }) => nodeIdOf(id))
  const first = nodeIdOf((await peers[0].log('r').status()).state[0].voters[0].peer)
  const others = ids.filter((id) => id !== first)
  for (const wrong of [[], [first], [first, first, others[0]], [first, others[0], 7], [first, others[0]]])
    assert.is(await assign(wrong), 'INVALID_REPLICA_ASSIGNMENT', `${wrong}`)
  assert.is(await assign([first], { allowReplicationFactorChange: false }), 'INVALID_REPLICATION_FACTOR')
  assert.is(await assign(ids, { partitionIndex: 2 }), 'UNKNOWN_TOPIC_OR_PARTITION')
  assert.equal([await assign(ids), await assign(null), await pending()], ['OK', 'NO_REASSIGNMENT_IN_PROGRESS', []])

  const isListed = (replicas) => async () =>
    (await pending()).length === 0 &&
    (await Promise.all(clients.map(replicasOf))).every(([each]) => isDeepStrictEqual(each, replicas))
  assert.is(await assign([...others, first]), 'OK')
  await until(isListed([...others, first]), 30_000, 'the order to change')
  assert.is(await assign([first, ...others]), 'OK')
  await until(isListed([first, ...others]), 30_000, 'the reassignment to end')
  const topicPartitions = [{ topic: 'r', partitions: [0] }]
  const [{ partitionResult }] = (await admin.send('electLeaders', { topicPartitions })).replicaElectionResults
  assert.ok(['OK', 'ELECTION_NOT_NEEDED'].includes(nameOfCode(partitionResult[0].errorCode)))
  assert.is(nodeIdOf((await peers[0].log('r').status()).state[0].leader), first)
  assert.is(await assign([first]), 'INVALID_REPLICA_ASSIGNMENT')
  assert.is(await alter(admin, 'broker', String(first), { 'leader.replication.throttled.rate': null }), 'OK')
  const counts = async () => (await replicasOf(admin)).map(({ length }) => length).join()
  await until(async () => (await counts()) === '3,3', 30_000, 'three replicas, although one was asked for')
  await peers[ids.indexOf(first)].close()
  const survivor = clients[ids.indexOf(others[0])]
  await until(async () => (await produce(survivor, 'r', [{ key: 'b', value: '2' }])) === 'OK', 30_000, 'a new leader')
  assert.ok((await contentsOf(survivor, 'r')).startsWith('a=1 b=2'))
}

test(
  'brokers have racks and sizes, list each group once, keep concurrent changes of configs, and reorder replicas',
  async ({ use }) => {
    const first = await peerOf(use, { zone: 'a' })
    const join = await addressesOf(first)
    const peers = [first, ...(await Promise.all(['b', 'c'].map((zone) => peerOf(use, { zone, join }))))]
    await acquainted(peers)
    const clients = await Promise.all(
      peers.map(async (peer) => connect(use, await addressOf(use, peer, { advertise: '127.0.0.1' }))),
    )
    const fromAll = (ask) => Promise.all(clients.map(ask))
    const allSee = (expected, ask) =>
      until(async () => (await fromAll(ask)).every((seen) => isDeepStrictEqual(seen, expected)), 30_000, String(ask))
    await allSee(['a', 'b', 'c'], async (client) =>
      (await client.send('metadata', { topics: [] })).brokers.map(({ rack }) => rack).sort(),
    )
    await create(clients[0], 't', { 'segment.ms': 5_000 })
    await produce(clients[0], 't', [{ value: Buffer.alloc(50_000) }])
    await allSee(true, async (client) => {
      const [{ topics }] = (await client.send('describeLogDirs', { topics: null })).results
      return topics[0]?.name === 't' && topics[0].partitions[0].partitionSize > 50_000
    })
    const topicPartitions = [{ topic: 't', partitions: [0] }]
    const [elected] = (await clients[1].send('electLeaders', { topicPartitions })).replicaElectionResults
    assert.is(nameOfCode(elected.partitionResult[0].errorCode), 'ELECTION_NOT_NEEDED')
    await allSee(
      3,
      async (client) => (await client.send('describeQuorum', {})).topics[0]?.partitions[0].currentVoters.length,
    )

    await clients[0].send('offsetCommit', {
      groupId: 'g',
      topics: [{ name: 't', partitions: [{ committedOffset: 1 }] }],
    })
    await clients[1].send('initProducerId', {
      transactionalId: 'p',
      transactionTimeoutMs: 9_000,
      producerId: -1,
      producerEpoch: -1,
    })
    assert.is((await fromAll(async (client) => (await client.send('listGroups', {})).groups)).flat().length, 1)
    const transactions = await fromAll(async (client) => (await client.send('listTransactions', {})).transactionStates)
    assert.is(transactions.flat().length, 1)

    const changes = [{ 'retention.ms': '60000' }, { 'compression.type': 'zstd' }, { 'segment.ms': null }]
    await fromAll((client, at) => alter(client, 'topic', 't', changes[at]))
    await allSee({ ...changes[0], ...changes[1] }, (client) => configsOf(client, 'topic', 't'))
    // These calls all read the settings before any of them has reached another peer.
    const logs = peers.map((peer) => brokerOf(peer, 'test').enter({ mayEnter: () => true, may: () => true }, '/').logs)
    const settings = [{ maxBytes: 2 ** 30 }, { maxAgeMs: undefined }, { pulsar: { note: 1 } }]
    await Promise.all(
      logs.map((each, at) => each.find('t', 'see').configure({ ...each.find('t', 'see').settings, ...settings[at] })),
    )
    await allSee([2 ** 30, undefined, { note: 1 }], (_, at) => {
      const { maxBytes, maxAgeMs, pulsar } = logs[at].find('t', 'see').settings
      return [maxBytes, maxAgeMs, pulsar]
    })
    await reassign(peers, clients)
  },
  { deadlineMs: 120_000 },
)

test.run()
