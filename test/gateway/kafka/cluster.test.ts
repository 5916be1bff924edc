/** What administrators and monitors see through three peers. */
import { isDeepStrictEqual } from 'node:util'
import * as assert from 'uvu/assert'
import { brokerOf } from '../../../node/gateway/contract.ts'
import { acquainted, addressesOf, peerOf } from '../../helper/mesh.ts'
import { suite } from '../../helper/suite.ts'
import { until } from '../../helper/until.ts'
import { addressOf, alter, configsOf, connect, create, nameOfCode, produce } from './tools.ts'

const test = suite('kafka cluster')

test(
  'brokers have racks and sizes, list each group once, and keep concurrent changes of configs',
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
  },
  { deadlineMs: 120_000 },
)

test.run()
