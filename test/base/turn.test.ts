import * as assert from 'uvu/assert'
import { limits } from '../../node/base/limits.ts'
import { withTasks } from '../../node/base/tasks.ts'
import { atEndOfTurn, stages } from '../../node/base/turn.ts'
import { handClock } from '../helper/clock.ts'
import { suite } from '../helper/suite.ts'

const test = suite('the end of a turn')

test('the stages run in their order, with one timer', () => {
  const clock = handClock()
  const ran = []
  for (const name of Object.keys(stages).reverse()) atEndOfTurn(clock, stages[name], () => ran.push(name))
  assert.equal([ran, clock.timers], [[], 1])
  clock.pass(0)
  assert.equal(ran, ['seal', 'link', 'connection', 'segment', 'journal'])
})

test('work that a stage adds runs in the same turn, before the later stages', () => {
  const clock = handClock()
  const ran = []
  atEndOfTurn(clock, stages.journal, () => ran.push('journal'))
  atEndOfTurn(clock, stages.link, () => atEndOfTurn(clock, stages.seal, () => ran.push(clock.timers)))
  clock.pass(0)
  assert.equal(ran, [0, 'journal'])
})

test('a failure is reported, and the other work runs', () => {
  const ran = []
  const timers = handClock()
  const clock = withTasks(timers, (_, error) => ran.push(error.message))
  atEndOfTurn(clock, stages.link, () => assert.unreachable('failed'))
  atEndOfTurn(clock, stages.link, () => ran.push('next'))
  timers.pass(0)
  assert.equal(ran, ['failed', 'next'])
})

test('the peers of one process have their own turns', () => {
  const first = handClock()
  const second = handClock()
  const ran = []
  atEndOfTurn(first, stages.seal, () => ran.push('first'))
  atEndOfTurn(second, stages.seal, () => ran.push('second'))
  second.pass(0)
  assert.equal(ran, ['second'])
})

for (const [name, inputs, waitedMs] of [
  ['ends when no more input arrives', 1, 1],
  ['ends in time although input keeps arriving', 100, limits.turnGatherMs],
])
  test(`the turn of a saturated peer ${name}`, () => {
    const clock = handClock()
    const began = clock.now()
    const ran = []
    let left = inputs
    clock.isReceiving = () => {
      if (left-- === 0) return false
      clock.stand(1)
      return true
    }
    atEndOfTurn(clock, stages.journal, () => ran.push(clock.now() - began))
    clock.pass(0)
    clock.pass(0)
    clock.pass(limits.turnGatherMs)
    assert.equal(ran, [waitedMs])
  })

test.run()
