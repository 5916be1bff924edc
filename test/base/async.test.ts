import { setImmediate as turn } from 'node:timers/promises'
import * as assert from 'uvu/assert'
import { inParallel, Serial, waitAtMost } from '../../node/base/async.ts'
import { bisect } from '../../node/base/wire/bisect.ts'
import { handClock } from '../helper/clock.ts'
import { suite } from '../helper/suite.ts'

const test = suite('shared mechanisms')

test('a limited wait ends with the work or with the time, and leaves no timer', async () => {
  const clock = handClock()
  assert.is(await waitAtMost(clock, 10, Promise.resolve(1)), 1)
  assert.is(await waitAtMost(clock, 10, Promise.reject('failed')).catch(String), 'failed')
  await turn()
  assert.is(clock.timers, 0)
  const waiting = waitAtMost(clock, 10, new Promise(() => undefined))
  clock.pass(10)
  assert.is(await waiting, undefined)
})

test('callers during a step share the next step, which runs even if the first step fails', async () => {
  const [serial, first] = [new Serial(), Promise.withResolvers<void>()]
  let steps = 0
  const step = async () => (++steps === 1 ? first.promise : undefined)
  const early = serial.share(step).catch(String)
  await turn()
  const late = Promise.all([serial.share(step), serial.share(step)])
  await turn()
  assert.is(steps, 1)
  first.reject('failed')
  await serial.idle
  assert.equal([await early, await late, steps], ['failed', [undefined, undefined], 2])
})

test('a binary search finds every boundary, also beyond 32 bits', () => {
  for (const from of [0, 2 ** 40])
    for (let to = from; to < from + 6; to++)
      for (let first = from; first <= to; first++)
        assert.is(
          bisect(from, to, (at) => at < first),
          first,
        )
})

test('after a failure, parallel work begins no further item, and awaits the running ones', async () => {
  const ended = []
  const act = async (item) => {
    if (item === 2) throw new Error('failed')
    await turn()
    ended.push(item)
  }
  assert.is(await inParallel([1, 2, 3, 4], 2, act).catch(({ message }) => message), 'failed')
  assert.equal(ended, [1])
})

test.run()
