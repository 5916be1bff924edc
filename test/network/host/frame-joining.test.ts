import * as assert from 'uvu/assert'
import { limits } from '../../../node/base/limits.ts'
import { joinFrames } from '../../../node/network/host/frame-joining.ts'
import { handClock } from '../../helper/clock.ts'
import { suite } from '../../helper/suite.ts'

const test = suite('host/frame-joining')

function connection() {
  const clock = handClock()
  const writes: string[] = []
  const muxer = { status: 'open', send: (frames) => writes.push(Buffer.from(frames.subarray()).toString()) > 0 }
  joinFrames(muxer, clock)
  const send = (...texts: string[]) => texts.map((text) => muxer.send(Buffer.from(text)))
  return { clock, writes, muxer, send }
}

test('the first frames of a turn are sent at once, and the others together at its end', () => {
  const { clock, writes, send } = connection()
  send(...'abcdef')
  assert.equal(writes, ['a', 'b', 'c'])
  clock.pass(0)
  send('g')
  assert.equal(writes, ['a', 'b', 'c', 'def', 'g'])
})

test('a large frame does not wait, and does not overtake waiting frames', () => {
  const { writes, send } = connection()
  const large = 'x'.repeat(limits.joinedBytesMax)
  send(...'abcd', large)
  assert.equal(writes, ['a', 'b', 'c', `d${large}`])
})

test('a closing connection sends its waiting frames with its last frame', () => {
  const { writes, muxer, send } = connection()
  send(...'abcd')
  muxer.status = 'closing'
  send('e', 'f')
  assert.equal(writes, ['a', 'b', 'c', 'de', 'f'])
})

test.run()
