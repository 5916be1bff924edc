/** Compaction together with compression, transactions, retention, deleted records, lookups and sizes. */
import * as assert from 'uvu/assert'
import { blockHeaderOf, hasAppendTime, recordsOfBlock } from '../../../node/base/wire/block.ts'
import { blockCompressions } from '../../../node/base/wire/block-compression.ts'
import { peerOf } from '../../helper/mesh.ts'
import { suite } from '../../helper/suite.ts'
import { until } from '../../helper/until.ts'
import { batchesIn } from './client.ts'
import {
  addressOf,
  alter,
  batchesOf,
  changeLimits,
  connect,
  contentsOf,
  create,
  fetchFrom,
  offsetAt,
  produce,
} from './tools.ts'

const test = suite('kafka compaction')
const eager = { 'cleanup.policy': 'compact', 'max.compaction.lag.ms': 1 }
const holds = (client, topic, expected) =>
  until(async () => (await contentsOf(client, topic)) === expected, 30_000, `${topic} to have ${expected}`)
const twice = (key) => ['1', '2'].map((value) => ({ key, value }))

async function sizeOf(client, topic) {
  const { results } = await client.send('describeLogDirs', { topics: [{ topic, partitions: [0] }] })
  return results[0].topics[0].partitions[0].partitionSize
}

const stories = {
  async compression(client) {
    for (const compression of blockCompressions) {
      await create(client, compression, eager)
      await produce(client, compression, twice('a'), { compression })
    }
    for (const compression of blockCompressions) {
      await holds(client, compression, 'a=2')
      assert.is(blockHeaderOf((await batchesOf(client, compression))[0]).compression, compression)
    }
  },

  async transactions(client, topic) {
    await create(client, topic, eager)
    const transactionalId = topic
    let ref = await client.send('initProducerId', {
      transactionalId,
      transactionTimeoutMs: 60_000,
      producerId: -1,
      producerEpoch: -1,
    })
    for (const committed of [true, false]) {
      const producer = { producer: ref.producerId, epoch: ref.producerEpoch, sequence: 0, isTransactional: true }
      assert.is(await produce(client, topic, twice(String(committed)), { ...producer, transactionalId }), 'OK')
      ref = await client.send('endTxn', { ...ref, transactionalId, committed })
    }
    await holds(client, topic, 'true=2')
    // Clients advance their position only for a batch that has a record.
    await until(async () => batchesIn((await fetchFrom(client, topic, 2)).records).length === 1, 30_000)
    const last = (await batchesOf(client, topic)).at(-1)
    assert.equal(
      [blockHeaderOf(last).marker, recordsOfBlock(last)[0].offset + 1],
      ['commit', await offsetAt(client, topic, -1)],
    )
  },

  async idempotence(client, topic) {
    await create(client, topic, { ...eager, 'compression.type': 'lz4' })
    const send = () => produce(client, topic, twice('a'), { producer: 7, epoch: 0, sequence: 0 })
    await send()
    await holds(client, topic, 'a=2')
    assert.equal([await send(), await offsetAt(client, topic, -1)], ['OK', 2])
  },

  async retention(client, topic) {
    await create(client, topic, { ...eager, 'cleanup.policy': 'compact,delete' })
    await produce(client, topic, twice('old'))
    await holds(client, topic, 'old=2')
    await alter(client, 'topic', topic, { 'retention.ms': 2_000 })
    // The topic is compacted again and again, so no uncompacted batch ever reaches that age.
    const isExpired = async () =>
      (await produce(client, topic, twice('new'))) && !(await contentsOf(client, topic)).includes('old')
    await until(isExpired, 30_000, 'the old key to expire')
    await until(async () => (await offsetAt(client, topic, -2)) === (await offsetAt(client, topic, -1)), 30_000)
  },

  async lookups(client, topic) {
    await create(client, topic, { ...eager, 'cleanup.policy': 'compact,delete' })
    const records = Array.from({ length: 3_000 }, (_, at) => ({
      key: `${at}`,
      value: 'x'.repeat(1_000),
      time: 1_000 + at,
    }))
    await produce(client, topic, [{ key: '0', time: 9_000 }, ...records], { compression: 'zstd' })
    await until(async () => (await batchesOf(client, topic)).length > 3, 30_000, 'compaction')
    const found = () => Promise.all([0, 3_500, 4_000, -3].map((time) => offsetAt(client, topic, time)))
    assert.equal(await found(), [1, 2_501, -1, 3_000])
    const size = await sizeOf(client, topic)
    assert.ok(size < 100_000, `${size}`)
    await client.send('deleteRecords', { topics: [{ name: topic, partitions: [{ offset: 2_600 }] }] })
    assert.equal(await found(), [2_600, 2_600, -1, 3_000])
    assert.ok((await sizeOf(client, topic)) < size / 2)
  },

  async timestamps(client, topic) {
    await create(client, topic, { 'cleanup.policy': 'compact' })
    const typed = async () =>
      (await batchesOf(client, topic)).flatMap((batch) =>
        recordsOfBlock(batch).map(({ offset, time }) => [offset, time, hasAppendTime(batch)]),
      )
    for (const [at, type] of ['LogAppendTime', 'LogAppendTime', 'CreateTime', 'LogAppendTime'].entries()) {
      await alter(client, 'topic', topic, { 'message.timestamp.type': type })
      const records = [0, 0, 1, 2].map((key, time) => ({ key: `${at}.${key}`, value: '', time }))
      await produce(client, topic, records, { compression: 'gzip' })
    }
    const expected = (await typed()).filter(([offset]) => offset % 4 > 0)
    assert.is(expected.filter(([, time, isAppendTime]) => isAppendTime && time > 3).length, 9)
    await alter(client, 'topic', topic, eager)
    await until(async () => (await typed()).length === 12, 30_000, 'compaction')
    assert.equal(await typed(), expected)
    // The next compaction reads these records from the snapshot.
    await produce(client, topic, twice('later'))
    await until(async () => (await typed())[12]?.[0] === 17, 30_000, 'the next compaction')
    assert.equal((await typed()).slice(0, 12), expected)
  },

  async tombstones(client, topic) {
    await create(client, topic, { 'cleanup.policy': 'compact', 'delete.retention.ms': 1_000 })
    await produce(client, topic, [{ key: 'a', value: '1' }, { key: 'a' }])
    const sentAt = Date.now()
    await until(() => Date.now() > sentAt + 1_100)
    // A reader may just have seen the value, so the tombstone's time starts only now.
    const changedAt = Date.now()
    await alter(client, 'topic', topic, eager)
    await holds(client, topic, '')
    assert.ok(Date.now() - changedAt >= 1_000)
  },
}

test(
  'compaction works together with the other features of a topic',
  async ({ use, dir }) => {
    changeLimits(use, { logRetainMs: 100 })
    const address = await addressOf(use, await peerOf(use, { data: dir() }))
    await Promise.all(Object.entries(stories).map(async ([name, story]) => story(await connect(use, address), name)))
  },
  { deadlineMs: 90_000 },
)

test.run()
