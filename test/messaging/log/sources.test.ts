/** Which replica had best lead, by where records come from. */
import * as assert from 'uvu/assert'
import type { ReplicaId } from '../../../node/messaging/log/consensus/replica-id.ts'
import { RecordSources } from '../../../node/messaging/log/consensus/sources.ts'
import { suite } from '../../helper/suite.ts'

const test = suite('log')
const [a, b, c] = ['a', 'b', 'c'] as ReplicaId[] as [ReplicaId, ReplicaId, ReplicaId]

test('the replica through which more than half of many records came had best lead', () => {
  const sources = new RecordSources()
  sources.add(a, 100)
  assert.is(sources.main, undefined, 'too few records')
  sources.add(a, 100)
  assert.is(sources.main, a)
  sources.add(b, 150)
  sources.add(c, 150)
  assert.is(sources.main, undefined, 'none has more than half')
})

test('new records soon count for more than old ones', () => {
  const sources = new RecordSources()
  for (let i = 0; i < 1_000; i++) sources.add(a, 100)
  let records = 0
  for (; sources.main !== b; records += 100) sources.add(b, 100)
  assert.ok(records <= 2_500, `${records} records`)
})

test.run()
