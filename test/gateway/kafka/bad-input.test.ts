/** Input that no correct client sends gets Kafka's error or a closed connection, and harms no other client. */
import * as assert from 'uvu/assert'
import { limits } from '../../../node/base/limits.ts'
import { blockHeaderBytes } from '../../../node/base/wire/block.ts'
import { apis } from '../../../node/gateway/kafka/apis.ts'
import { requestFrame } from '../../../node/gateway/kafka/codec.ts'
import { codes } from '../../../node/gateway/kafka/errors.ts'
import { serveKafka } from '../../../node/kafka.ts'
import { peerOf } from '../../helper/mesh.ts'
import { suite, type TestTools } from '../../helper/suite.ts'
import { batchesIn, batchOf, compressors, KafkaClient, sealed, withRecords } from './client.ts'

const test = suite('kafka bad input')
const name = 'orders'
const valid = (options = {}) => batchOf([{ key: 'key', value: 'value' }], options)
const int32 = (value: number) => Buffer.from(Int32Array.of(value).buffer).reverse()
const framed = (...parts: Uint8Array[]) => Buffer.concat([int32(Buffer.concat(parts).length), ...parts])
/** The header of a request, with an empty client id. */
const headerOf = (key: number, version: number) => Buffer.of(0, key, 0, version, 0, 0, 0, 1, 0, 0)

async function brokerOf(use: TestTools['use']) {
  const server = use(await serveKafka({ peer: await peerOf(use), listen: '127.0.0.1:0' }))
  const connect = async () => use(await KafkaClient.connect(server.address))
  const client = await connect()
  const configs = [{ name: 'max.message.bytes', value: String(8 * 2 ** 20) }]
  await client.send('createTopics', { topics: [{ name, numPartitions: 1, replicationFactor: 1, configs }] })
  /** Sends the batches in one request, and resolves with their error codes. */
  const produce = async (...batches: (Buffer | null)[]) => {
    const topicData = [{ name, partitionData: batches.map((records) => ({ index: 0, records })) }]
    const { responses } = await client.send('produce', { acks: -1, timeoutMs: 30_000, topicData }, 12)
    return responses[0].partitionResponses.map(({ errorCode }) => errorCode)
  }
  /** Asserts that the first connection still works, and that no refused batch was stored. */
  const assertUnharmed = async () => {
    assert.equal(await produce(valid()), [0])
    const topics = [{ topic: name, partitions: [{ partition: 0, partitionMaxBytes: 2 ** 20 }] }]
    const [{ highWatermark, records }] = (await client.send('fetch', { topics }, 12)).responses[0].partitions
    assert.equal([highWatermark, batchesIn(records).length], [1, 1])
  }
  return { client, connect, produce, assertUnharmed }
}

test('a batch with a wrong checksum is corrupt', async ({ use }) => {
  const { produce, assertUnharmed } = await brokerOf(use)
  const changed = valid()
  changed[changed.length - 2] ^= 1
  assert.equal(await produce(changed), [codes.CORRUPT_MESSAGE])
  await assertUnharmed()
})

test('a batch that has the right checksum but breaks the format is invalid', async ({ use }) => {
  const { produce, assertUnharmed } = await brokerOf(use)
  const records = valid().subarray(blockHeaderBytes)
  const counted = (count: number) => {
    const batch = valid()
    batch.writeInt32BE(count - 1, 23)
    batch.writeInt32BE(count, 57)
    return sealed(batch)
  }
  const batches = {
    'no batch': null,
    'a length that exceeds the request': valid().fill(0x7f, 8, 9),
    'two batches': Buffer.concat([valid(), valid()]),
    'an old format': valid().fill(1, 16, 17),
    'an unknown compression': sealed(valid().fill(5, 22, 23)),
    'a marker': valid({ producer: 1, epoch: 0, sequence: 0, isTransactional: true, marker: 'commit' }),
    'a transaction without a producer': valid({ isTransactional: true }),
    'no records': counted(0),
    'a count that exceeds the records': counted(2 ** 31 - 1),
    'bytes after the last record': withRecords(valid(), 'none', Buffer.concat([records, Buffer.of(0)])),
    'a length of six bytes': withRecords(
      valid(),
      'none',
      Buffer.of(records[0] | 128, 128, 128, 128, 128, 0, ...records.subarray(1)),
    ),
    'a count of headers that exceeds the record': withRecords(
      valid(),
      'none',
      Buffer.of(16, 0, 0, 0, 1, 1, 254, 255, 1),
    ),
  }
  for (const [what, batch] of Object.entries(batches)) assert.equal(await produce(batch), [codes.INVALID_RECORD], what)
  await assertUnharmed()
})

test('compressed data that a consumer could not read is invalid', async ({ use }) => {
  const { produce, assertUnharmed } = await brokerOf(use)
  const records = valid().subarray(blockHeaderBytes)
  for (const method of ['gzip', 'snappy', 'lz4', 'zstd'] as const) {
    const data = compressors[method](records)
    for (const wrong of [records, data.subarray(0, -1), Buffer.concat([data, Buffer.from('more')])])
      assert.equal(await produce(withRecords(valid(), method, wrong)), [codes.INVALID_RECORD], method)
  }
  const withWrongHeaderSum = compressors.lz4(records)
  withWrongHeaderSum[6] ^= 1
  assert.equal(await produce(withRecords(valid(), 'lz4', withWrongHeaderSum)), [codes.INVALID_RECORD])
  await assertUnharmed()
})

test(
  'a batch that decompresses beyond the limit is too large, in every method',
  async ({ use }) => {
    const { produce, assertUnharmed } = await brokerOf(use)
    const zeros = Buffer.alloc(limits.blockRawBytesMax + 1)
    const chunk = compressors.snappy(zeros.subarray(0, 2 ** 20))
    const javaHeader = Buffer.from('82534e41505059000000000100000001', 'hex')
    const bombs = [
      ...(['gzip', 'snappy', 'lz4', 'zstd'] as const).map((method) => [method, compressors[method](zeros)] as const),
      ['snappy', Buffer.concat([javaHeader, ...Array(65).fill(framed(chunk))])],
      ['snappy', Buffer.concat([javaHeader, ...Array(limits.blockChunksMax + 1).fill(framed(Buffer.of(0)))])],
      // This chunk only claims to have 4 GiB.
      ['snappy', Buffer.of(255, 255, 255, 255, 15, 0)],
    ] as const
    for (const [method, data] of bombs) {
      assert.ok(data.length < 4 * 2 ** 20)
      assert.equal(await produce(withRecords(valid(), method, data)), [codes.MESSAGE_TOO_LARGE], method)
    }
    await assertUnharmed()
  },
  { deadlineMs: 60_000 },
)

test('only the first few of many highly compressed batches in a request are decompressed', async ({ use }) => {
  const { produce, assertUnharmed } = await brokerOf(use)
  // Only decompression reveals that this batch is invalid.
  const bomb = withRecords(valid(), 'zstd', compressors.zstd(Buffer.alloc(limits.blockRawBytesMax)))
  const errors = await produce(...Array(1_000).fill(bomb))
  assert.equal(errors, [...Array(4).fill(codes.INVALID_RECORD), ...Array(996).fill(codes.MESSAGE_TOO_LARGE)])
  await assertUnharmed()
})

test('a small batch with a record that is too large after decompression is refused', async ({ use }) => {
  const { produce, assertUnharmed } = await brokerOf(use)
  const batch = batchOf([{ value: Buffer.alloc(20_000_000) }])
  const small = withRecords(batch, 'zstd', compressors.zstd(batch.subarray(blockHeaderBytes)))
  assert.equal(await produce(small), [codes.MESSAGE_TOO_LARGE])
  await assertUnharmed()
})

test('a batch above the limit of its topic is too large', async ({ use }) => {
  const { produce, assertUnharmed } = await brokerOf(use)
  assert.equal(await produce(batchOf([{ value: Buffer.alloc(8 * 2 ** 20) }])), [codes.MESSAGE_TOO_LARGE])
  await assertUnharmed()
})

test('a request that cannot be parsed closes its connection, as in Kafka', async ({ use }) => {
  const { connect, assertUnharmed } = await brokerOf(use)
  const metadata = headerOf(apis.metadata.key, 1)
  const requests = [
    // The connection closes before the body of an oversized request is sent.
    int32(limits.kafkaRequestBytesMax + 1),
    int32(-1),
    int32(0),
    Buffer.from('GET / HTTP/1.1\r\n\r\n'),
    framed(Buffer.of(0)),
    framed(metadata),
    framed(metadata, int32(2 ** 31 - 1)),
    framed(metadata, int32(1), Buffer.of(0x7f, 0xff)),
    framed(metadata, int32(limits.kafkaItemsMax + 1), Buffer.alloc(2 * limits.kafkaItemsMax + 2)),
    framed(headerOf(apis.metadata.key, 9), Buffer.alloc(6, 0xff)),
    framed(headerOf(200, 0)),
    framed(headerOf(apis.fetch.key, apis.fetch.min - 1)),
    framed(headerOf(apis.fetch.key, apis.fetch.max + 1)),
  ]
  for (const bytes of requests) {
    const client = await connect()
    client.write(bytes)
    await client.closed
  }
  await assertUnharmed()
})

test('a request that is cut off by the end of its connection stores nothing', async ({ use }) => {
  const { connect, assertUnharmed } = await brokerOf(use)
  const client = await connect()
  const topicData = [{ name, partitionData: [{ index: 0, records: valid() }] }]
  client.write(Buffer.concat(requestFrame('produce', 12, 1, { acks: 1, topicData })).subarray(0, -1))
  client.close()
  await client.closed
  await assertUnharmed()
})

test('a request that names the same resource many times gets one description', async ({ use }) => {
  const { client } = await brokerOf(use)
  const resources = Array(50_000).fill({ resourceType: 2, resourceName: name, configurationKeys: null })
  assert.is((await client.send('describeConfigs', { resources })).results.length, 1)
})

test('every advertised version of every request gets a response, even with empty fields', async ({ use }) => {
  const { client, connect } = await brokerOf(use)
  const { apiKeys } = await client.send('apiVersions', {})
  assert.is(apiKeys.length, Object.keys(apis).length)
  for (const [api, { key, min }] of Object.entries(apis)) {
    const { minVersion, maxVersion } = apiKeys.find(({ apiKey }) => apiKey === key)
    // Kafka also advertises the old versions of `Produce`, and refuses them.
    assert.is(minVersion, api === 'produce' ? 0 : min)
    for (let version = min; version <= maxVersion; version++)
      await (api.startsWith('sasl') ? await connect() : client).send(api, { acks: 1 }, version)
  }
})

test.run()
