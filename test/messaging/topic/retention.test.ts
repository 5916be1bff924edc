import * as assert from 'uvu/assert'
import { Retention } from '../../../node/messaging/topic/retention.ts'
import { handClock } from '../../helper/clock.ts'
import { suite } from '../../helper/suite.ts'

const test = suite('topic')

const logWith = (retain) => ({ topic: 'a', bytes: 0, startOffset: 0, removable: () => 0, retain })

/** Retention over logs that only count their visits. */
function retentionOver(logs) {
  const settings = () => ({})
  return new Retention({
    rule: { maxBytes: 1 },
    settings,
    isSpared: () => false,
    unsent: { keepFrom: () => Number.POSITIVE_INFINITY },
    logs: () => logs.values(),
    clock: handClock(),
  } as never)
}

test('a thousand deletions during a pass of retention cause one more pass', async () => {
  const [begun, slowDisk] = [Promise.withResolvers(), Promise.withResolvers()]
  let visits = 0
  const retain = () => {
    begun.resolve(visits++)
    return slowDisk.promise
  }
  const retention = retentionOver(new Set([logWith(retain)]))
  const first = retention.apply()
  await begun.promise
  const later = Array.from({ length: 1_000 }, () => retention.apply())
  slowDisk.resolve(0)
  await Promise.all([first, ...later])
  assert.is(visits, 2)
})

test('a pass of retention ends although topics keep coming', async () => {
  const logs = new Set()
  const open = () => logs.add(logWith(async () => logs.size < 1_000 && open()))
  open()
  await retentionOver(logs).apply()
  assert.is(logs.size, 2)
})

test.run()
