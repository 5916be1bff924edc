import * as assert from 'uvu/assert'
import { limits } from '../../../node/base/limits.ts'
import { Bundler } from '../../../node/messaging/lending/leader/bundler.ts'
import { handClock } from '../../helper/clock.ts'
import { suite } from '../../helper/suite.ts'

const test = suite('bundles')

/** A queue that delivers whenever its bundler lets it. */
function queueOf({
  isSaturated = true,
  isOverloaded = false,
  room = 100,
  expiresInMs = Number.POSITIVE_INFINITY,
  unacked = 1,
} = {}) {
  const clock = Object.assign(handClock(), { isSaturated: () => isSaturated, isOverloaded: () => isOverloaded })
  const [ready, sizes, waits] = [[], [], []]
  const serve = () => {
    if (bundler.holds(ready.length, room, expiresInMs) || ready.length === 0) return
    sizes.push(ready.length)
    waits.push(...ready.splice(0).map((at) => clock.now() - at))
    bundler.onDelivered()
  }
  const bundler = new Bundler(clock, serve)
  const pass = (ms) => {
    for (let left = ms; left > 0; left--) clock.pass(1)
  }
  const send = (count, everyMs) => {
    for (let left = count; left > 0; left--) {
      bundler.onArrival(ready.length + unacked)
      ready.push(clock.now())
      serve()
      pass(everyMs)
    }
  }
  return { ready, sizes, waits, send, pass }
}

test('a steady stream leaves in bundles, and its first message at once', () => {
  const { sizes, waits, send, pass } = queueOf()
  send(11, limits.bundleMs / 3)
  pass(2 * limits.bundleMs)
  assert.equal(sizes, [1, 3, 3, 3, 1])
  assert.ok(waits[0] === 0 && Math.max(...waits) <= 2 * limits.bundleMs, waits.join())
})

test('an overloaded peer also bundles a slow stream', () => {
  const { sizes, waits, send, pass } = queueOf({ isOverloaded: true })
  send(41, limits.bundleMs)
  pass(2 * limits.bundleMsMax)
  assert.equal(sizes, [1, ...Array(10).fill(4)])
  assert.ok(Math.max(...waits) <= 2 * limits.bundleMsMax, waits.join())
})

for (const [name, options, everyMs] of [
  ['on a peer with idle time', { isSaturated: false }, 1],
  ['for a consumer with a small prefetch', { room: 2 }, 1],
  ['if a message is about to expire', { expiresInMs: 50 }, 1],
  ['for a single caller, whose requests find the queue empty', { unacked: 0 }, 1],
  ['if messages are rare', {}, limits.bundleMs],
])
  test(`nothing waits ${name}`, () => {
    const { waits, send } = queueOf(options)
    send(20, everyMs)
    assert.equal(waits, Array(20).fill(0))
  })

test('callers that wait for their replies are rarely held up', () => {
  for (const [callers, isOverloaded] of [
    [1, false],
    [4, false],
    [4, true],
  ]) {
    const { ready, waits, send, pass } = queueOf({ isOverloaded })
    while (waits.length < 4_000) {
      send(callers, 1)
      while (ready.length > 0) pass(1)
    }
    assert.ok(waits.filter((ms) => ms > 0).length < 0.025 * waits.length)
    assert.ok(Math.max(...waits.slice(100)) <= 2 * limits.bundleMs)
  }
})

test.run()
