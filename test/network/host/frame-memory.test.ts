import * as assert from 'uvu/assert'
import { frameMemory, onWritten } from '../../../node/network/host/frame-memory.ts'
import { suite } from '../../helper/suite.ts'

const test = suite('host/frame-memory')

test('memory of a large frame is used again once it is written, and not before', () => {
  const first = frameMemory(50_000)
  const second = frameMemory(60_000)
  assert.is(first.length, 50_000)
  assert.is.not(second.buffer, first.buffer)
  onWritten(first)
  const third = frameMemory(65_537)
  assert.is(third.buffer, first.buffer)
  assert.is(third.length, 65_537)
})

test('what was said to be written twice is lent once', () => {
  const frame = frameMemory(50_000)
  onWritten(frame)
  onWritten(frame)
  assert.is.not(frameMemory(50_000).buffer, frameMemory(50_000).buffer)
})

test('a part of a frame, and memory from elsewhere, frees nothing', () => {
  const frame = frameMemory(50_000)
  onWritten(frame.subarray(0, 40_000))
  onWritten(frame.subarray(10_000))
  const foreign = new Uint8Array(50_000)
  onWritten(foreign)
  const next = [frameMemory(50_000), frameMemory(50_000)]
  assert.not.ok(next.some(({ buffer }) => buffer === frame.buffer || buffer === foreign.buffer))
})

test.run()
