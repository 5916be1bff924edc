import * as assert from 'uvu/assert'
import { Usage } from '../../../node/messaging/queue/usage.ts'
import { suite } from '../../helper/suite.ts'

const test = suite('queue usage')

test('a hold that arrives while the peer closes starts no timer', async () => {
  const timers = []
  let answer = async (_request: object) => undefined
  const usage = new Usage({
    clock: { now: () => 0, after: (ms) => timers.push(ms) && { cancel: () => timers.pop() } },
    calls: { serve: (_, handler) => (answer = handler) },
    settled: async () => undefined,
  })
  await answer({ queue: 'jobs', about: 'hold', id: 'before' })
  assert.is(timers.length, 1)
  usage.close()
  await answer({ queue: 'jobs', about: 'hold', id: 'after' })
  assert.equal(timers, [])
})

test.run()
