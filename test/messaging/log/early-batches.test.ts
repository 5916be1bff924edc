import * as assert from 'uvu/assert'
import { limits } from '../../../node/base/limits.ts'
import { EarlyBatches } from '../../../node/messaging/log/replica/early-batches.ts'
import { suite } from '../../helper/suite.ts'
import { feed } from '../../storage/store/fixture.ts'

const test = suite('the first batches of a replica')
const topic = '$logs.0123456789abcdef.0'

test('an opening and its successors are kept in order, up to the limit, and taken once', () => {
  const early = new EarlyBatches()
  const batches = feed(1, topic).many(limits.logEarlyBatchesMax + 1)
  const kept = batches.filter((batch) => early.add(batch))
  assert.equal(kept, batches.slice(0, -1))
  assert.equal([early.take(topic), early.take(topic)], [kept, []])
})

test('a batch after a gap, of another feed, or with a large body is not kept', () => {
  const early = new EarlyBatches()
  const [opening, second, third] = feed(1, topic).many(3)
  assert.not.ok(early.add(second))
  assert.ok(early.add(opening))
  assert.not.ok(early.add(third))
  assert.not.ok(early.add(feed(2, topic).many(2)[1]))
  assert.not.ok(early.add({ ...second, body: new Uint8Array(limits.logEarlyBatchBytesMax + 1) }))
})

test('a later opening replaces the earlier batches', () => {
  const early = new EarlyBatches()
  const later = feed(2, topic).next()
  for (const batch of [...feed(1, topic).many(2), later]) early.add(batch)
  assert.equal(early.take(topic), [later])
})

test.run()
