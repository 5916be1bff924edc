import { TopicValidatorResult } from '@chainsafe/libp2p-gossipsub'
import * as assert from 'uvu/assert'
import { PendingHeads } from '../../../node/network/sync/pending-heads.ts'
import { handClock } from '../../helper/clock.ts'
import { suite } from '../../helper/suite.ts'
import { feed, topic } from '../../storage/store/fixture.ts'

const test = suite('sync')

test('a gossiped head is forwarded once its batch is stored, and dropped if that takes too long', () => {
  const clock = handClock()
  const pending = new PendingHeads(clock)
  const records = feed()
  const results: [seq: number, result: TopicValidatorResult][] = []
  const add = () => {
    const { head } = records.next()
    pending.add(head, (result) => results.push([head.fields.seq, result]))
  }
  add()
  add()
  clock.pass(1_000)
  add()
  pending.onStored(topic, records.id, 1)
  assert.equal(results.splice(0), [[1, TopicValidatorResult.Accept]])
  assert.is(pending.find(topic, records.id, 1), undefined)
  pending.expire(1_000)
  assert.equal(results.splice(0), [[2, TopicValidatorResult.Ignore]])
  assert.is(pending.count, 1)
  assert.is(pending.find(topic, records.id, 3)?.fields.seq, 3)
})

test.run()
