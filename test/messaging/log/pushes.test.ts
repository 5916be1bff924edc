import * as assert from 'uvu/assert'
import { limits } from '../../../node/base/limits.ts'
import { Pushes } from '../../../node/messaging/log/transport/pushes.ts'
import { handClock } from '../../helper/clock.ts'
import { suite } from '../../helper/suite.ts'

const test = suite('the batches for a follower')

function follower() {
  const clock = handClock()
  const sent = []
  const link = {
    hasRoom: true,
    send: (frame) => sent.push(typeof frame === 'string' ? frame : 'head'),
    sendMany: (frames) => frames.forEach(link.send),
  }
  const pushes = new Pushes(link, clock)
  const push = (log, seq, { waitMs = 0, bytes = 10 } = {}) => {
    const head = { feed: log, fields: { topic: log, seq }, bytes: new Uint8Array(1) }
    pushes.push({ head, body: { length: bytes } }, `${log}${seq}`, waitMs)
  }
  return { clock, sent, link, pushes, push }
}

test('batches that may wait leave together, at the earliest deadline', () => {
  const { clock, sent, push } = follower()
  push('a', 1, { waitMs: 30 })
  push('b', 1, { waitMs: 10 })
  clock.pass(9)
  assert.equal(sent, [])
  clock.pass(1)
  assert.equal([sent, clock.timers], [['a1', 'b1'], 0])
})

test('an urgent batch takes the earlier batches of its own log with it', () => {
  const { sent, push } = follower()
  push('a', 1, { waitMs: 10 })
  push('b', 1, { waitMs: 10 })
  push('a', 2)
  assert.equal(sent, ['a1', 'a2'])
})

test('a follower that is too far behind gets only heads, until it holds everything', () => {
  const { sent, pushes, push } = follower()
  const bytes = limits.pushedBodyBytesMax
  const fitting = Math.floor(limits.pushedBytesMax / bytes)
  for (let seq = 1; seq <= fitting + 1; seq++) push('a', seq, { bytes })
  assert.is(sent.indexOf('head'), fitting)
  pushes.onHeld('a', fitting)
  push('a', fitting + 2)
  pushes.onHeld('a', fitting + 2)
  push('a', fitting + 3)
  assert.equal(sent.slice(-2), ['head', `a${fitting + 3}`])
})

test('a full link gets only heads', () => {
  const { sent, link, push } = follower()
  link.hasRoom = false
  push('a', 1)
  assert.equal(sent, ['head'])
})

test('a closed link leaves no timer', () => {
  const { clock, pushes, push } = follower()
  push('a', 1, { waitMs: 10 })
  pushes.close()
  assert.is(clock.timers, 0)
})

test.run()
