/** The codec of Kafka's messages and batches: round trips, bytes that Kafka's own classes wrote, and mutated input. */
import * as assert from 'uvu/assert'
import { blockHeaderBytes, blockHeaderOf, checkBlock, recordsOfBlock } from '../../../node/base/wire/block.ts'
import { blockCompressions, decompressBlock } from '../../../node/base/wire/block-compression.ts'
import { WireError } from '../../../node/base/wire/error.ts'
import { apis } from '../../../node/gateway/kafka/apis.ts'
import { readRequest, readResponse, requestFrame, responseFrame } from '../../../node/gateway/kafka/codec.ts'
import { FrameReader, MalformedRequest, Reader } from '../../../node/gateway/kafka/wire.ts'
import { Rng } from '../../../sim/world/random.ts'
import { suite } from '../../helper/suite.ts'
import { batchOf, sealed } from './client.ts'

const test = suite('kafka codec')
const everyVersion = Object.entries(apis).flatMap(([api, { min, max }]) =>
  Array.from({ length: max - min + 1 }, (_, at) => [api, min + at] as const),
)
/** `headerBytes` counts the length of the frame, and the header up to its tagged fields. */
const sides = {
  request: { frame: requestFrame, read: readRequest, headerBytes: 14 },
  response: { frame: responseFrame, read: readResponse, headerBytes: 8 },
}

function encode(side: keyof typeof sides, api, version: number, message): Buffer {
  return Buffer.concat(sides[side].frame(api, version, 7, message))
}

function decode(side: keyof typeof sides, api, version: number, frame: Buffer) {
  const input = new Reader(frame, sides[side].headerBytes)
  return { message: sides[side].read(api, version, input), rest: input.end - input.at }
}

/** Draws a value for each field that the version has. */
function drawMessage(rng: Rng, struct, version: number) {
  const fields = Object.entries(struct).flatMap(([name, spec]) => {
    const [text, inner] = typeof spec === 'string' ? [spec] : spec
    const option = (key: string, otherwise: number) => Number(new RegExp(` ${key}=(\\d+)`).exec(text)?.[1] ?? otherwise)
    if (version < option('from', 0) || version > option('to', version)) return []
    const isNull = /^\S+\?/.test(text) && version >= option('null', 0) && rng.chance(0.25)
    return [[name, isNull ? null : drawValue(rng, /^[^ ?]+/.exec(text)[0], () => drawMessage(rng, inner, version))]]
  })
  return Object.fromEntries(fields)
}

function drawValue(rng: Rng, type: string, drawStruct: () => unknown): unknown {
  if (type.startsWith('[]'))
    return Array.from({ length: rng.int(0, 2) }, () => drawValue(rng, type.slice(2) || '{}', drawStruct))
  const whole = (bits: number) => rng.pick([0, -1, rng.int(1, 127), 2 ** (bits - 1) - 1, -(2 ** (bits - 1))])
  return {
    '{}': drawStruct,
    bool: () => rng.chance(0.5),
    int8: () => whole(8),
    int16: () => whole(16),
    uint16: () => rng.int(0, 65_535),
    int32: () => whole(32),
    int64: () => whole(54),
    float64: () => rng.pick([0, -1.5, 2 ** 60]),
    uuid: () => Buffer.from(rng.bytes(16)).toString('hex'),
    string: () => rng.pick(['', 'name', 'größe 🍇', 'x'.repeat(127)]),
    bytes: () => Buffer.alloc(rng.pick([0, 1, 128, 5_000]), rng.int(0, 255)),
  }[type]()
}

/** Returns the fields of a decoded message that `sent` also has. The other fields have their defaults. */
function partOf(decoded, sent) {
  if (sent === null || decoded === null || typeof sent !== 'object' || sent instanceof Uint8Array) return decoded
  if (Array.isArray(sent)) return decoded.map((item, at) => partOf(item, sent[at]))
  return Object.fromEntries(Object.keys(sent).map((name) => [name, partOf(decoded[name], sent[name])]))
}

function mutated(rng: Rng, bytes: Buffer, from: number): Buffer {
  let changed = Buffer.from(bytes)
  for (let left = rng.int(1, 3); left > 0 && changed.length > from; left--) {
    const at = rng.int(from, changed.length - 1)
    const [before, after] = [changed.subarray(0, at), changed.subarray(at)]
    changed = rng.pick([
      () => changed.fill(changed[at] ^ (1 << rng.int(0, 7)), at, at + 1),
      () => changed.fill(rng.pick([0, 0x7f, 0x80, 0xff]), at, Math.min(changed.length, at + rng.int(1, 8))),
      () => Buffer.concat([before, rng.bytes(rng.int(1, 4)), after]),
      () => Buffer.concat([before, after.subarray(rng.pick([1, 4, after.length]))]),
    ])()
  }
  return changed
}

test('every version of every request and response survives a round trip', () => {
  const rng = new Rng('kafka round trips')
  for (const [api, version] of everyVersion)
    for (const side of ['request', 'response', 'request', 'response', 'request', 'response'] as const) {
      const sent = drawMessage(rng, apis[api][side], version)
      const frame = encode(side, api, version, sent)
      const { message, rest } = decode(side, api, version, frame)
      assert.equal(
        [partOf(message, sent), rest, frame.readUInt32BE()],
        [sent, 0, frame.length - 4],
        `${api} ${version}`,
      )
    }
})

const topicId = '0102030405060708090a0b0c0d0e0f10'
const partitions = [{ partition: 2, fetchOffset: 2 ** 40, partitionMaxBytes: 1_000 }]
const fetch = { maxWaitMs: 500, minBytes: 1, isolationLevel: 1 }
const assignment = { topicPartitions: [{ topicId, partitions: [0, 1] }] }

/** The Java classes of Kafka 4.1.1 wrote these bytes. */
const messagesOfKafka = [
  [
    'request',
    'fetch',
    4,
    { ...fetch, topics: [{ topic: 't', partitions }] },
    '00010004000000070000ffffffff000001f4000000017fffffff010000000100017400000001000000020000010000000000000003e8',
  ],
  [
    'request',
    'fetch',
    13,
    { ...fetch, clusterId: 'c', topics: [{ topicId, partitions }] },
    [
      '0001000d00000007000000ffffffff000001f4000000017fffffff0100000000ffffffff020102030405060708090a0b0c0d0e0f1002',
      '00000002ffffffff0000010000000000ffffffffffffffffffffffff000003e8000001010100020263',
    ].join(''),
  ],
  ['request', 'metadata', 0, { topics: [{ name: 'größe' }] }, '000300000000000700000000000100076772c3b6c39f65'],
  ['request', 'metadata', 9, { topics: [{ name: 'größe' }] }, '000300090000000700000002086772c3b6c39f650001000000'],
  [
    'request',
    'consumerGroupHeartbeat',
    1,
    { groupId: 'g', memberId: 'm', memberEpoch: -2, subscribedTopicNames: ['a', 'b'] },
    '00440001000000070000000267026dfffffffe0000ffffffff030261026200000000',
  ],
  [
    'response',
    'consumerGroupHeartbeat',
    1,
    { memberId: 'm', memberEpoch: 3, assignment },
    '000000070000000000000000026d000000030000000001020102030405060708090a0b0c0d0e0f10030000000000000001000000',
  ],
  [
    'response',
    'consumerGroupHeartbeat',
    0,
    { errorCode: 110, assignment: null },
    '000000070000000000006e00000000000000000000ff00',
  ],
  ['response', 'apiVersions', 3, { finalizedFeaturesEpoch: 4 }, '00000007000001000000000101080000000000000004'],
  ['response', 'initProducerId', 1, { errorCode: -1, producerEpoch: -1 }, '0000000700000000ffffffffffffffffffffffff'],
] as const

test('messages have the same bytes as in Kafka', () => {
  for (const [side, api, version, message, hex] of messagesOfKafka) {
    assert.is(encode(side, api, version, message).toString('hex', 4), hex, `${api} ${version}`)
    assert.equal(partOf(decode(side, api, version, Buffer.from(`00000000${hex}`, 'hex')).message, message), message)
  }
})

const records = [
  {
    key: 'key',
    value: 'value',
    time: 1_700_000_000_000,
    headers: [
      ['h', null],
      ['h', Buffer.of(255)],
    ],
  },
  { time: 1_699_999_999_000 },
] as const

/** The Java producer of Kafka 4.1.1 built these batches of `records`, one for each compression. */
const batchesOfKafka = [
  [
    '00000000000000000000004fffffffff025893d2490000000000010000018bcfe568000000018bcfe568000000000000000005000100',
    '000009000000022a000000066b65790a76616c756504026801026802ff0e00cf0f02010100',
  ].join(''),
  [
    '000000000000000000000063ffffffff029450372a0001000000010000018bcfe568000000018bcfe568000000000000000005000100',
    '000009000000021f8b08000000000000ffd362606060cb4eade42a4bcc294d6561ca6064ca60facfc7709e9f8991910100b8d375931e',
    '000000',
  ].join(''),
  [
    '000000000000000000000065ffffffff029fe9e1c70002000000010000018bcfe568000000018bcfe568000000000000000005000100',
    '0000090000000282534e41505059000000000100000001000000201e742a000000066b65790a76616c756504026801026802ff0e00cf',
    '0f02010100',
  ].join(''),
  [
    '00000000000000000000005effffffff02625ebf0f0003000000010000018bcfe568000000018bcfe568000000000000000005000100',
    '0000090000000204224d186040821e0000802a000000066b65790a76616c756504026801026802ff0e00cf0f0201010000000000',
  ].join(''),
  [
    '00000000000000000000005bffffffff02270982d40004000000010000018bcfe568000000018bcfe568000000000000000005000100',
    '0000090000000228b52ffd0058f000002a000000066b65790a76616c756504026801026802ff0e00cf0f02010100010000',
  ].join(''),
].map((hex) => Buffer.from(hex, 'hex'))

test("batches from Kafka's producer are read in every compression", () => {
  const plain = batchOf(records, { producer: 5, epoch: 1, sequence: 9 })
  assert.equal(plain, batchesOfKafka[0])
  for (const [at, batch] of batchesOfKafka.entries()) {
    assert.is(checkBlock(batch).timeMax, records[0].time)
    assert.equal(blockHeaderOf(batch), { ...blockHeaderOf(plain), compression: blockCompressions[at] })
    assert.equal(recordsOfBlock(batch), recordsOfBlock(plain))
  }
})

test('the size and the checksums of an LZ4 frame are verified', () => {
  // The lz4 command wrote this frame, with the options -BX and --content-size.
  const frame = Buffer.from(
    '04224d187c4046000000000000005914000000af677261706576696e65200a00245076696e6520c44ef73d00000000ae535d0c',
    'hex',
  )
  assert.is(decompressBlock('lz4', frame).toString(), 'grapevine '.repeat(7))
  for (let at = 0; at < frame.length; at++)
    assert.throws(() => decompressBlock('lz4', Buffer.from(frame).fill(frame[at] ^ 1, at, at + 1)), `byte ${at}`)
})

test('an unknown tagged field is skipped, and a known one must fit its size', () => {
  const plain = encode('request', 'fetch', 12, {}).subarray(0, -1)
  const withTags = (...tags: number[]) => decode('request', 'fetch', 12, Buffer.concat([plain, Buffer.of(...tags)]))
  assert.is(withTags(2, 0, 2, 2, 99, 50, 3, 1, 2, 3).message.clusterId, 'c')
  assert.throws(
    () => withTags(1, 0, 1, 2, 99),
    (error) => error instanceof MalformedRequest,
  )
})

test('frames are found wherever the stream is cut', () => {
  const rng = new Rng('kafka frames')
  const sent = everyVersion.map(([api, version]) =>
    encode('request', api, version, drawMessage(rng, apis[api].request, version)),
  )
  const found: Buffer[] = []
  const frames = new FrameReader({ onSize: () => undefined, onFrame: (frame) => found.push(frame) })
  for (let rest = Buffer.concat(sent); rest.length > 0; ) {
    const size = rng.pick([1, 2, 3, 50, 3_000])
    frames.push(rest.subarray(0, size))
    rest = rest.subarray(size)
  }
  assert.equal(
    found,
    sent.map((frame) => frame.subarray(4)),
  )
})

test('a mutated request is either read or malformed', () => {
  const rng = new Rng('kafka request fuzz')
  let refused = 0
  for (const [api, version] of everyVersion)
    for (let left = 100; left > 0; left--) {
      const valid = encode('request', api, version, drawMessage(rng, apis[api].request, version))
      const frame = mutated(rng, valid, sides.request.headerBytes)
      try {
        decode('request', api, version, frame)
      } catch (error) {
        assert.instance(error, MalformedRequest, `${api} ${version} ${frame.toString('hex')}: ${error}`)
        refused++
      }
    }
  assert.ok(refused > 20 * everyVersion.length)
})

test('a mutated batch is either refused with a WireError or can be read in full', () => {
  const rng = new Rng('kafka batch fuzz')
  const batches = [...batchesOfKafka, ...blockCompressions.map((compression) => batchOf(records, { compression }))]
  let accepted = 0
  for (let left = 10_000; left > 0; left--) {
    const batch = mutated(rng, rng.pick(batches), rng.pick([0, blockHeaderBytes]))
    // Most batches get the right checksum, so that the later checks are reached.
    if (batch.length >= blockHeaderBytes && rng.chance(0.9)) sealed(batch)
    try {
      checkBlock(batch)
    } catch (error) {
      assert.instance(error, WireError, `${batch.toString('hex')}: ${error}`)
      continue
    }
    assert.is(recordsOfBlock(batch).length, blockHeaderOf(batch).span)
    accepted++
  }
  assert.ok(accepted > 100)
})

test.run()
