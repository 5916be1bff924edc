import fc from 'fast-check'
import * as assert from 'uvu/assert'
import { isError } from '../../../node/base/errors.ts'
import { limits } from '../../../node/base/limits.ts'
import type { RecordInput } from '../../../node/base/wire/body.ts'
import { expandBody } from '../../../node/base/wire/compress.ts'
import { feedIdOf, openHead } from '../../../node/base/wire/head.ts'
import { peerIdOf, signingKeyOf } from '../../../node/base/wire/key.ts'
import { openRecords } from '../../../node/base/wire/record.ts'
import { parseTopic } from '../../../node/base/wire/topic.ts'
import { checkRange, type Tip, tipOf } from '../../../node/storage/feed/chain.ts'
import { FeedWriter } from '../../../node/storage/feed/writer.ts'
import { bytesOf } from '../../helper/bytes.ts'
import { seal } from '../../helper/seal.ts'
import { suite } from '../../helper/suite.ts'

const test = suite('feed/writer')

const key = signingKeyOf(new Uint8Array(32).fill(1))
const topic = parseTopic('orders')
const nonce = bytesOf('12345678')
const stamp = { time: 5_000, tick: 3 }

function writerOf(onNextFeed?: (feed: string) => void): FeedWriter {
  return new FeedWriter(key, topic, 1_000, nonce, onNextFeed)
}

test('the batches of a writer are a feed that anyone can read', () => {
  const anyRecord = fc.record({ value: fc.uint8Array({ maxLength: 300 }), time: fc.integer({ min: 0, max: 10_000 }) })
  fc.assert(
    fc.property(
      fc.array(fc.array(anyRecord, { minLength: 1, maxLength: 40 }), { minLength: 1, maxLength: 5 }),
      (runs) => {
        const writer = writerOf()
        let tip: Tip | undefined
        const read: RecordInput[] = []
        for (const run of runs) {
          const { head, body } = seal(writer, run, stamp)
          const arrived = { head: openHead(head.bytes), body }
          assert.equal(checkRange(tip, [arrived]), { ok: true })
          tip = tipOf(arrived.head)
          const records = openRecords(expandBody(arrived.head.fields, body), arrived.head.fields.count)
          for (let i = 0; i < records.count; i++) {
            read.push({ value: records.value(i), time: head.fields.time + records.timeDelta(i) })
          }
        }
        const expected = runs.flat().map(({ value, time }) => ({ value, time: Math.max(time, stamp.time) }))
        assert.equal(read, expected)
        assert.equal([tip?.seq, tip?.nextIndex], [runs.length, expected.length])
      },
    ),
    { numRuns: 50 },
  )
})

test('heads say who published what and when', () => {
  const writer = writerOf()
  const { head } = seal(writer, [{ value: bytesOf('a'), time: 5_000 }], stamp)
  assert.is(head.feed, feedIdOf(key.publicKey, topic, 1_000, nonce))
  assert.is(head.feed, writer.feed)
  assert.is(head.author, peerIdOf(key.publicKey))
  const { seq, firstIndex, count, time, tick, started } = head.fields
  assert.equal(
    { seq, firstIndex, count, time, tick, started },
    { seq: 1, firstIndex: 0, count: 1, ...stamp, started: 1_000 },
  )
})

test('a feed ends where the time goes back, and the next one begins', () => {
  const begun: string[] = []
  const writer = writerOf((feed) => begun.push(feed))
  const record = { value: bytesOf('a'), time: 0 }
  const heads = [5_000, 5_000, 4_000, 4_500, 4_000].map((time) => seal(writer, [record], { time, tick: 0 }).head)
  assert.equal(
    heads.map(({ fields: head }) => head.seq),
    [1, 2, 1, 2, 1],
  )
  const feeds = [...new Set(heads.map(({ feed }) => feed))]
  assert.is(feeds.length, 3, 'also where one begins at the time of another')
  assert.equal(begun, feeds.slice(1))
})

test('a batch that could not be sealed uses up no number', () => {
  const writer = writerOf()
  const first = seal(writer, [{ value: bytesOf('a'), time: 0 }], stamp)
  const large = { value: new Uint8Array(limits.recordBytesMax + 1), time: 0 }
  assert.throws(
    () => seal(writer, [large], stamp),
    (error: unknown) => isError(error, 'RecordTooLarge'),
  )
  assert.throws(() => seal(writer, [], stamp))
  const second = seal(writer, [{ value: bytesOf('b'), time: 0 }], stamp)
  assert.equal(checkRange(tipOf(first.head), [second]), { ok: true })
})

test('a record of the largest size is a batch', () => {
  const value = new Uint8Array(limits.recordBytesMax).fill(7)
  const { head, body } = seal(writerOf(), [{ value, time: 0 }], stamp)
  assert.is(head.fields.compression, 'deflate-raw')
  const read = openRecords(expandBody(head.fields, body), 1).value(0)
  assert.ok(Buffer.from(read).equals(value))
})

test('a batch of the most records is a batch', () => {
  const records = Array.from({ length: limits.batchRecordsMax }, () => ({ value: new Uint8Array(0), time: 0 }))
  const { head, body } = seal(writerOf(), records, stamp)
  assert.is(openRecords(expandBody(head.fields, body), head.fields.count).count, limits.batchRecordsMax)
  assert.throws(() => seal(writerOf(), [...records, { value: new Uint8Array(0), time: 0 }], stamp))
})

test.run()
