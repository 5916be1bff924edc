/** Blocks, producers and transactions in the core, as a gateway uses them, and what other readers see of them. */
import { setTimeout as sleep } from 'node:timers/promises'
import * as assert from 'uvu/assert'
import { limits } from '../../../node/base/limits.ts'
import type { Log, LogRecord, Peer } from '../../../node/base/types.ts'
import { setBlockTransaction } from '../../../node/base/wire/block.ts'
import type { BlockRecord } from '../../../node/base/wire/block-record.ts'
import type { BrokerPartition } from '../../../node/broker/logs.ts'
import { connectPeer, startGateway } from '../../../node/index.ts'
import { partitionOfKey } from '../../../node/messaging/log/access/key-hash.ts'
import { LeaderCalls } from '../../../node/messaging/log/transport/leader-calls.ts'
import { acquainted, addressesOf, codeOf, meshOf, peerOf } from '../../helper/mesh.ts'
import { suite } from '../../helper/suite.ts'
import { until } from '../../helper/until.ts'
import { blockOf, fetchAll, keyed, partitionOf, refusalOf, scopeOf } from './block-tools.ts'

const test = suite('log blocks')
const slow = { deadlineMs: 120_000 }

async function readSome<T>(log: Log<T>, count: number): Promise<LogRecord<T>[]> {
  const records: LogRecord<T>[] = []
  for await (const record of log.read({ from: 'earliest' })) if (records.push(record) === count) break
  return records
}

/** Starts a transactional producer, and returns functions that write to one partition and end the transaction. */
async function producerOf(peer: Peer, id: string, partition: BrokerPartition) {
  const { coordinator } = scopeOf(peer)
  const ref = await coordinator.forTransaction(id, 'startProducer', { timeoutMs: 100_000, producer: -1, epoch: -1 })
  let sequence = 0
  const blockFor = async (records: Partial<BlockRecord>[]) => {
    const request = { ...ref, partitions: [partition.key], adds: true }
    const { transaction } = await coordinator.forTransaction(id, 'addPartitions', request)
    const block = blockOf(records, { ...ref, sequence, isTransactional: true })
    setBlockTransaction(block, transaction)
    sequence += records.length
    return block
  }
  return {
    blockFor,
    write: async (...records: Partial<BlockRecord>[]) => partition.append(await blockFor(records), 30_000),
    end: (outcome: 'commit' | 'abort') =>
      coordinator.forTransaction(id, 'endTransaction', { ...ref, outcome, raisesEpoch: false }),
  }
}

test(
  'a block that is sent again through another peer, after its leader has stopped, is stored once',
  async ({ use }) => {
    const peers = await meshOf(use, 3)
    await acquainted(peers)
    await peers[0].log('orders').create()
    const block = blockOf([keyed('a', '1'), keyed('b', '2')], { producer: 7, epoch: 1, sequence: 0 })
    assert.is(await (await partitionOf(peers[1], 'orders')).append(block, 30_000), 0)
    const { leader } = (await peers[0].log('orders').status()).state[0] ?? {}
    await peers.find(({ id }) => id === leader)?.close()
    const partition = await partitionOf(peers.findLast(({ id }) => id !== leader) as Peer, 'orders')
    // As a producer does, try once more if a change of leader has left the outcome unknown.
    const append = async (epoch: number, sequence: number) => {
      const send = () =>
        refusalOf(partition.append(blockOf([keyed('c', '3')], { producer: 7, epoch, sequence }), 30_000))
      return (await send()) ?? send()
    }
    await until(async () => (await partition.append(block, 30_000).catch(() => -1)) === 0, 60_000, 'the first offset')
    assert.equal([await append(1, 3), await append(0, 2), await append(1, 2)], ['out-of-order', 'fenced', '2'])
  },
  slow,
)

test(
  'a request to start a producer that reaches the coordinator twice does not fence that producer',
  async ({ use }) => {
    const peer = await peerOf(use)
    await peer.log('orders').create()
    const partition = await partitionOf(peer, 'orders')
    const { ask } = LeaderCalls.prototype
    // A call is sent again when its link reopens, and the caller takes the first answer.
    LeaderCalls.prototype.ask = async function (...call) {
      const answer = await ask.apply(this, call)
      await ask.apply(this, call)
      return answer
    }
    const producer = await producerOf(peer, 'copier', partition).finally(() => {
      LeaderCalls.prototype.ask = ask
    })
    assert.is(await producer.write(keyed('a', '1')), 0)
    await producerOf(peer, 'copier', partition)
    assert.is(await refusalOf(producer.end('commit')), 'fenced-producer')
  },
  slow,
)

test(
  'a peer reads a partition without getting a replica of it, and converts appended records',
  async ({ use }) => {
    const peers = [await peerOf(use)]
    peers.push(await peerOf(use, { role: 'guest', join: await addressesOf(peers[0]) }))
    const log = peers[0].log('orders', { replicas: 1, codec: 'text' })
    await log.create()
    await log.append('tea', { key: 'k', headers: { a: 'b' } })
    const [record] = await fetchAll(await partitionOf(peers[1], 'orders'))
    assert.equal(
      [record?.key, record?.value, ...(record?.headers[0] ?? [])].map((bytes) => Buffer.from(bytes ?? []).toString()),
      ['k', 'tea', 'a', 'b'],
    )
    assert.is((await log.status()).state[0]?.copies.length, 1)
  },
  slow,
)

test(
  'readers and the key index see a transaction only when it has committed',
  async ({ use }) => {
    const peer = await peerOf(use)
    const log = peer.log('orders', { codec: 'text' })
    await log.create()
    const partition = await partitionOf(peer, 'orders')
    const producer = await producerOf(peer, 'shop', partition)
    await producer.write(keyed('a', 'aborted'))
    const late = await producer.blockFor([keyed('a', 'late')])
    await producer.end('abort')
    assert.is(await refusalOf(partition.append(late, 30_000)), 'transaction-state')
    const successor = await producerOf(peer, 'shop', partition)
    assert.is(await refusalOf(producer.write(keyed('a', 'zombie'))), 'fenced-producer')
    await successor.write(keyed('a', 'committed'))
    await log.append('plain', { key: 'b' })
    assert.equal([await log.latest('a'), (await log.latest('b'))?.value], [undefined, 'plain'])
    assert.equal(await partition.bounds(), { start: 0, end: 4, stable: 2 })
    const reading = readSome(log, 2)
    await successor.end('commit')
    assert.equal(
      (await reading).map(({ offset, value }) => [offset, value]),
      [
        [2, 'committed'],
        [3, 'plain'],
      ],
    )
    assert.is((await log.latest('a'))?.offset, 2)
  },
  slow,
)

test(
  'a tombstone with an old timestamp survives several compactions',
  async ({ use, dir }) => {
    const peer = await peerOf(use, { data: dir() })
    await scopeOf(peer).logs.create('table', { partitions: 1, replicas: 1, settings: { compact: 'bytes' } })
    const partition = await partitionOf(peer, 'table')
    await partition.append(blockOf([{ key: Buffer.from('gone'), value: null, time: 1 }]), 30_000)
    const fill = () => partition.append(blockOf([keyed('filler', 'x'.repeat(300_000))]), 30_000)
    for (let round = 0; round < 2; round++) {
      const filled = await fill()
      const isCompacted = async () => {
        await fill()
        return (await fetchAll(partition)).every(({ offset }) => offset !== filled)
      }
      await until(isCompacted, 60_000, 'compaction')
    }
    assert.is((await fetchAll(partition))[0]?.offset, 0)
  },
  slow,
)

test(
  'compaction drops aborted records and changes no other record, and producers survive it and a restart',
  async ({ use, dir }) => {
    const data = dir()
    const first = await peerOf(use, { data })
    await scopeOf(first).logs.create('table', { partitions: 1, replicas: 3, settings: { compact: 'bytes' } })
    const partition = await partitionOf(first, 'table')
    const name = new Uint8Array([104])
    const odd: Omit<BlockRecord, 'offset'>[] = [
      {
        time: 9,
        key: new Uint8Array(5_000).fill(255),
        value: new Uint8Array(0),
        headers: [
          [name, null],
          [name, new Uint8Array([200])],
        ],
      },
      { time: 2, key: new Uint8Array(5_000).fill(254), value: new Uint8Array([1]), headers: [] },
    ]
    const block = blockOf(odd, { producer: 7, epoch: 0, sequence: 0 })
    await partition.append(block, 30_000)
    const producer = await producerOf(first, 'shop', partition)
    await producer.write({ key: odd[1]?.key ?? null, value: Buffer.from('aborted') })
    await producer.end('abort')
    const isCompacted = async () => {
      await partition.append(blockOf([keyed('filler', 'x'.repeat(300_000))]), 30_000)
      return (await fetchAll(partition)).every(({ offset }) => offset !== 2)
    }
    await until(isCompacted, 60_000, 'compaction')
    await first.close()

    const again = await partitionOf(await peerOf(use, { data }), 'table')
    const kept = (await fetchAll(again)).filter(({ offset }) => offset < 4)
    assert.equal(
      kept,
      odd.map((record, offset) => ({ offset, ...record })),
    )
    assert.is(await again.append(block, 30_000), 0)
    assert.equal(
      [(await again.findByTime(3)).found, (await again.findByTime(10)).found],
      [{ offset: 0, time: 9 }, null],
    )
  },
  slow,
)

test(
  'readers and groups follow a log that grows on two peers at once, and a partition can be trimmed',
  async ({ use }) => {
    const peers = await meshOf(use, 3)
    await acquainted(peers)
    const [log, other, third] = peers.map((peer) => peer.log<number>('orders')) as [
      Log<number>,
      Log<number>,
      Log<number>,
    ]
    await log.create()
    await log.append(0)
    const reading = readSome(third, 4)
    const records = third.group('workers', { from: 'earliest' }).consume()[Symbol.asyncIterator]()
    await (await records.next()).value.ack()
    await Promise.all([log.grow(4), other.grow(4)])
    for (const partition of [1, 2, 3]) await other.append(partition, { partition })
    assert.equal((await reading).map(({ value }) => value).sort(), [0, 1, 2, 3])
    for (const _ of [1, 2, 3]) await (await records.next()).value.ack()
    await records.return?.()

    await other.append(4, { partition: 3 })
    await other.trim({ partition: 3, before: 1 })
    assert.equal(
      (await fetchAll(await partitionOf(peers[0], 'orders', 3))).map(({ offset }) => offset),
      [1],
    )
    const refused = [log.grow(2), log.trim({ partition: 3, before: 3 }), log.trim({ before: 0 })]
    assert.equal(await Promise.all(refused.map(codeOf)), ['InvalidOption', 'InvalidOption', 'InvalidOption'])
  },
  slow,
)

test(
  "the coordinator's groups appear on their logs and in the metrics, and its log cannot be written",
  async ({ use }) => {
    const peer = await peerOf(use)
    const log = peer.log('orders', { keyIndex: false })
    await log.create()
    await log.appendMany([{ value: 1 }, { value: 2 }, { value: 3 }])
    const group = log.group('kafka:my.group')
    await group.seek(1)
    assert.equal([(await log.status()).groups, (await group.status()).lag], [['kafka:my.group'], 2])
    assert.match(await peer.metrics(), 'grapevine_log_group_lag_records{log="orders",group="kafka:my.group"} 2')
    await log.trim({ before: 2 })
    const { lag, missed } = (await group.status()).partitions[0] ?? {}
    assert.equal([lag, missed], [1, 1])
    await group.delete()
    assert.equal([(await log.status()).groups, (await peer.logs()).length], [[], 1])
    const coordinator = peer.log('$coordinator')
    assert.equal(await coordinator.recover(), [])
    const refused = [coordinator.append(1), coordinator.delete(), log.latest('a')]
    assert.equal(await Promise.all(refused.map(codeOf)), ['InvalidTopic', 'InvalidTopic', 'InvalidOption'])
  },
  slow,
)

test("murmur2 chooses the partitions that Kafka's clients choose", async () => {
  const { Partitioners } = (await import('kafkajs')).default
  const partitionMetadata = Array.from({ length: 97 }, (_, partitionId) => ({ partitionId, leader: 0 }))
  const theirs = Partitioners.DefaultPartitioner()
  for (const key of ['a', 'ab', 'abc', 'abcd', 'orders-17', 'größe', 'x'.repeat(103)]) {
    const expected = theirs({ topic: 't', partitionMetadata, message: { key: Buffer.from(key) } } as never)
    assert.is(partitionOfKey(key, { partitions: 97, replicas: 3, keyHash: 'murmur2' }), expected)
  }
})

test(
  'the first log of a cluster gets a leader, although idle peers send no heartbeats for logs',
  async ({ use }) => {
    const peers = await meshOf(use, 3)
    await acquainted(peers)
    await sleep(2 * limits.logLeaseMs)
    const log = peers[0].log('first')
    await log.create()
    assert.is((await log.append('tea', { timeoutMs: 60_000 })).offset, 0)
  },
  slow,
)

test(
  'a client in another process reads, consumes and rejects a record with a large binary key and large headers',
  async ({ use }) => {
    const peer = await peerOf(use)
    await peer.log('orders').create()
    const headers = [[Buffer.from('large'), Buffer.alloc(100_000, 'x')] as const]
    const block = blockOf([{ key: Buffer.alloc(5_000, 255), value: Buffer.from('tea'), headers }])
    await (await partitionOf(peer, 'orders')).append(block, 30_000)
    const { address, token } = use(await startGateway({ peer, port: 0 }))
    const log = use(await connectPeer({ api: address, token })).log('orders', { codec: 'text' })
    const group = log.group('workers', { from: 'earliest' })
    const records: Pick<LogRecord<string>, 'key' | 'headers'>[] = await readSome(log, 1)
    for await (const record of group.consume()) {
      records.push(record)
      await record.reject()
      break
    }
    for (const { key, headers } of records)
      assert.equal([key, headers.large?.length], ['\udcff'.repeat(5_000), 100_000])
    await until(async () => (await group.deadLetters())[0]?.value === 'tea', 30_000, 'the dead letter')
  },
  slow,
)

test.run()
