import * as assert from 'uvu/assert'
import { limits } from '../../../node/base/limits.ts'
import { atEndOfTurn, stages } from '../../../node/base/turn.ts'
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

test('the frames of a turn are sent together at its end', () => {
  const { clock, writes, send } = connection()
  send(...'abc')
  assert.equal(writes, [])
  clock.pass(0)
  send('d')
  clock.pass(0)
  assert.equal(writes, ['abc', 'd'])
})

test('frames that links send at the end of a turn share the write of that turn', () => {
  const { clock, writes, send } = connection()
  for (const text of 'ab') atEndOfTurn(clock, stages.link, () => send(text))
  clock.pass(0)
  assert.equal(writes, ['ab'])
})

test('a large frame does not wait, and does not overtake waiting frames', () => {
  const { writes, send } = connection()
  const large = 'x'.repeat(limits.joinedBytesMax)
  send(...'ab', large)
  assert.equal(writes, [`ab${large}`])
})

test('a closing connection sends its waiting frames with its last frame', () => {
  const { writes, muxer, send } = connection()
  send(...'ab')
  muxer.status = 'closing'
  send('c', 'd')
  assert.equal(writes, ['abc', 'd'])
})

test.run()
