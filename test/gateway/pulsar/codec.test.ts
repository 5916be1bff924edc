/** Pulsar's frames and entries: exact bytes, round trips, and malformed input. */
import { constants, deflateSync, zstdCompressSync } from 'node:zlib'
import fc from 'fast-check'
import { compressSync as lz4 } from 'lz4-napi'
import { compressSync as snappy } from 'snappy'
import * as assert from 'uvu/assert'
import { WireError } from '../../../node/base/wire/error.ts'
import { countOf, encodeEntry, metadataOf, recordsOfEntry } from '../../../node/base/wire/pulsar-entry.ts'
import { longOf } from '../../../node/base/wire/pulsar-fields.ts'
import { decodeFrame, encodeFrame } from '../../../node/gateway/pulsar/frames.ts'
import { acknowledgedBy, ackSetOf } from '../../../node/gateway/pulsar/ids.ts'
import { suite } from '../../helper/suite.ts'
import { batchOf } from './client.ts'

const test = suite('pulsar')
const check = (property, numRuns = 300) => fc.assert(property, { seed: 72, numRuns })
const head = { producerName: 'p', sequenceId: 0, publishTime: 5 }
const { value: batch, count } = batchOf([{ value: 'one', key: 'k', properties: [{ key: 'a', value: 'b' }] }, 'two'])

test('a command has the bytes of the specification', () => {
  const hex = encodeFrame('flow', { consumerId: 1, permits: 1_000 }).toString('hex')
  assert.is(hex, '0000000d00000009080b5a05080110e807')
})

test('every 64-bit id survives a round trip', () => {
  check(
    fc.property(fc.bigInt({ min: -(2n ** 63n), max: 2n ** 63n - 1n }), (id) => {
      assert.is(decodeFrame(encodeFrame('success', { requestId: id }).subarray(4)).command.requestId, longOf(id))
    }),
  )
})

test('the bits of a batch say which messages are open', () => {
  const open = [
    [1_001, 1_003],
    [1_063, 1_066],
  ]
  assert.equal(ackSetOf(open, 1_000), [6n - 2n ** 63n, 3])
  assert.equal(acknowledgedBy(ackSetOf(open, 1_000), [1_000, 1_200]), [
    [1_000, 1_001],
    [1_003, 1_063],
    [1_066, 1_200],
  ])
})

test('a batch is read as records, with each compression', () => {
  const payloads = [batch, lz4(batch).subarray(4), deflateSync(batch), zstdCompressSync(batch), snappy(batch)]
  const fromJava = deflateSync(batch, { finishFlush: constants.Z_SYNC_FLUSH })
  for (const [compression, payload] of [...payloads.entries(), [2, fromJava]]) {
    const records = recordsOfEntry(
      encodeEntry({ ...head, count, compression, uncompressedSize: batch.length }, payload),
      7,
    )
    const shown = records.map(({ offset, key, value, headers }) => `${offset} ${key} ${value} ${headers}`)
    assert.equal(shown, ['7 k one a,b', '8 null two '], `compression ${compression}`)
  }
})

/** Valid bytes with a few changes, which reach deeper into a decoder than random bytes. */
const damaged = (bytes) =>
  fc
    .tuple(fc.array(fc.tuple(fc.nat(bytes.length - 1), fc.nat(255)), { maxLength: 4 }), fc.nat(4 * bytes.length))
    .map(([changes, end]) => {
      const copy = Buffer.from(bytes)
      for (const [at, byte] of changes) copy[at] = byte
      return copy.subarray(0, end)
    })

function orRefused(act) {
  try {
    return act()
  } catch (error) {
    assert.instance(error, WireError)
  }
}

test('a damaged frame is decoded or refused', () => {
  const id = { ledgerId: 1, entryId: 2, ackSet: [-1, 5], firstChunk: { ledgerId: -1, entryId: 0 } }
  const schema = { name: 's', data: Buffer.from('{}'), type: 4, properties: [{ key: 'a', value: 'b' }] }
  const frames = [
    encodeFrame('ack', { consumerId: 1, type: 0, ids: [id, id], requestId: 2n ** 62n }),
    encodeFrame('subscribe', {
      topic: 't',
      subscription: 's',
      type: 3,
      consumerId: 1,
      requestId: 1,
      start: id,
      schema,
    }),
    encodeFrame('connect', { clientVersion: 'x', authData: Buffer.from('token') }),
  ]
  const inputs = fc.oneof(...frames.map((frame) => damaged(frame.subarray(4))), fc.uint8Array().map(Buffer.from))
  check(
    fc.property(inputs, (bytes) => void orRefused(() => decodeFrame(bytes))),
    10_000,
  )
})

test('an entry that a peer accepts can always be read', () => {
  const entries = [0, 1, 2].map((compression) =>
    encodeEntry(
      { ...head, count, compression, uncompressedSize: batch.length },
      [batch, lz4(batch).subarray(4), deflateSync(batch)][compression],
    ),
  )
  const isReadable = (entry) => {
    const span = orRefused(() => countOf(metadataOf(entry), entry))
    if (span !== undefined) assert.ok([1, span].includes(recordsOfEntry(entry, 0).length))
  }
  check(fc.property(fc.oneof(...entries.map(damaged)), isReadable), 5_000)
})

test.run()
