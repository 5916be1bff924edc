import * as assert from 'uvu/assert'
import { limits } from '../../../node/base/limits.ts'
import { Pacing } from '../../../node/messaging/log/replica/pacing.ts'
import { suite } from '../../helper/suite.ts'

const test = suite('log/pacing')

function thousand() {
  const pacing = new Pacing()
  const partitions = Array.from({ length: 1_000 }, () => ({ leader: 'a' as string | undefined }))
  const ticks = (count: number, cluster = 'a,b,c') =>
    Array.from({ length: count }, () => pacing.due(partitions as never, cluster))
  return { pacing, partitions, ticks }
}

test('a thousand active partitions take turns, and each is checked within ten ticks', () => {
  const due = thousand().ticks(10)
  assert.ok(due.every(({ length }) => length <= 120))
  assert.is(new Set(due.flat()).size, 1_000)
})

test('idle partitions are checked twenty at a time, and none is left out', () => {
  const { ticks } = thousand()
  ticks((5 * limits.logLeaseMs) / limits.logTickMs)
  const due = ticks(50)
  assert.ok(due.every(({ length }) => length === 20))
  assert.is(new Set(due.flat()).size, 1_000)
})

test('when a peer is lost, idle partitions without a leader are checked on every tick until they have a leader', () => {
  const { partitions, ticks } = thousand()
  ticks(200)
  const lost = partitions.slice(0, 333)
  for (const partition of lost) partition.leader = undefined
  for (const due of ticks(200, 'b,c')) assert.is(due.filter(({ leader }) => leader === undefined).length, 333)
})

test.run()
