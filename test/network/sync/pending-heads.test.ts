import * as assert from 'uvu/assert'
import { PendingHeads } from '../../../node/network/sync/pending-heads.ts'
import { handClock } from '../../helper/clock.ts'
import { suite } from '../../helper/suite.ts'
import { feed } from '../../storage/store/fixture.ts'

const test = suite('sync')
const gossiped = (batch) => ({ ...batch, source: 'ann', reach: 'mesh' })
const seqsOf = (heads) => heads.map(({ head }) => head.fields.seq)

test('gossiped heads are forwarded in order once their batches are stored, and dropped if that takes too long', () => {
  const clock = handClock()
  const pending = new PendingHeads(clock)
  const records = feed()
  const [one, two, three, four] = [records.next(), records.next(), records.next(), records.next()]
  for (const batch of [two, one, three]) pending.add(gossiped(batch), false)
  clock.pass(1_000)
  pending.add(gossiped(four), false)
  assert.equal(seqsOf(pending.takeUpTo(records.id, 2)), [1, 2])
  assert.is(pending.find(records.id, 1), undefined)
  pending.expire(1_000)
  assert.is(pending.count, 1)
  assert.equal(seqsOf(pending.takeUpTo(records.id, 4)), [4])
  assert.is(pending.count, 0)
})

test('a body that came early is handed over once, and its head still waits to be forwarded', () => {
  const pending = new PendingHeads(handClock())
  const records = feed()
  const batch = records.next()
  pending.add(gossiped(batch), true)
  assert.ok(pending.isEarly(records.id, 1))
  assert.equal(pending.takeEarly(records.id, 1), { source: 'ann', batch: { head: batch.head, body: batch.body } })
  assert.is(pending.takeEarly(records.id, 1), undefined)
  assert.not(pending.isEarly(records.id, 1))
  assert.equal(seqsOf(pending.takeUpTo(records.id, 1)), [1])
})

test.run()
