import * as assert from 'uvu/assert'
import { ReadyCount } from '../../../node/messaging/queue/ready-count.ts'
import { handClock } from '../../helper/clock.ts'
import { suite } from '../../helper/suite.ts'

const test = suite('queue')

test('receiving a backlog one by one counts it a few times, and each answer is right', async () => {
  const clock = handClock()
  const count = new ReadyCount(clock)
  let [ready, recordsRead] = [10_000, 0]
  const slowCount = async () => {
    recordsRead += ready
    clock.pass(ready / 1_000)
    return ready
  }
  while (ready > 0) {
    clock.pass(0.2)
    ready--
    count.onReceived()
    assert.is(await count.get(slowCount), ready)
  }
  assert.ok(recordsRead < 500_000, `${recordsRead} records were read`)
})

test('a short queue is counted for each answer, and a long queue after a second at the latest', async () => {
  const clock = handClock()
  const count = new ReadyCount(clock)
  const slowly = (ready) => async () => {
    clock.pass(5_000)
    return ready
  }
  assert.is(await count.get(slowly(5)), 5)
  assert.is(await count.get(slowly(700)), 700)
  assert.is(await count.get(slowly(900)), 700)
  clock.pass(1_000)
  assert.is(await count.get(slowly(900)), 900)
})

test.run()
