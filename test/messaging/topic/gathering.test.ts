import * as assert from 'uvu/assert'
import { limits } from '../../../node/base/limits.ts'
import { Gathering } from '../../../node/messaging/topic/gathering.ts'
import { handClock } from '../../helper/clock.ts'
import { suite } from '../../helper/suite.ts'

const test = suite('topic')

/** Each batch lists its number of publishes at each turn. Returns how many turns each batch waits. */
function turnsOf(batches: number[][], { isFull = false } = {}) {
  const gathering = new Gathering(handClock())
  return batches.map((counts) => counts.findIndex((count) => gathering.wait(count, isFull) === undefined))
}

test('a lone publisher and a full batch do not wait', () => {
  assert.equal(turnsOf([[1], [1], [1]]), [0, 0, 0])
  assert.equal(turnsOf([[5], [5]], { isFull: true }), [0, 0])
})

test('a batch waits while it grows, until its publisher is alone again', () => {
  assert.equal(turnsOf([[2, 9, 9], [1, 6, 9, 9], [1, 1], [1]]), [2, 3, 1, 0])
})

test('a steady stream of publishes cannot hold a batch', () => {
  assert.equal(turnsOf([Array.from({ length: 100 }, (_, at) => at + 2)]), [limits.gatherTurnsMax])
})

test('a batch waits for only one long turn', () => {
  const clock = handClock()
  const gathering = new Gathering(clock)
  assert.ok(gathering.wait(2, false))
  clock.pass(limits.turnMs)
  assert.is(gathering.wait(3, false), undefined)
})

test.run()
