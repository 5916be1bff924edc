import fc from 'fast-check'
import * as lp from 'it-length-prefixed'
import * as assert from 'uvu/assert'
import { limits } from '../../../node/base/limits.ts'
import { OversizeFrame, splitFrames } from '../../../node/network/host/frame-splitting.ts'
import { suite } from '../../helper/suite.ts'

const test = suite('frames')

async function split(bytes, sizes = [bytes.length]) {
  async function* chunks() {
    for (let [at, turn] = [0, 0]; at < bytes.length; at += sizes[turn++ % sizes.length])
      yield bytes.subarray(at, at + sizes[turn % sizes.length])
  }
  const frames = []
  for await (const some of splitFrames(chunks())) for (const frame of some) frames.push(Buffer.from(frame.subarray()))
  return frames
}

test('frames come out whole, wherever the stream is cut', () => {
  const lengths = fc.array(fc.constantFrom(0, 1, 127, 128, 300, 16_383, 16_384, 40_000), { maxLength: 6 })
  const sizes = fc.array(fc.constantFrom(1, 2, 129, 5_000, 100_000), { maxLength: 4 })
  const check = async (lengths, sizes) => {
    const frames = lengths.map((length, at) => Buffer.alloc(length, 126 + at))
    const found = await split(Buffer.concat(frames.map((frame) => lp.encode.single(frame).subarray())), [...sizes, 999])
    assert.ok(found.length === frames.length && found.every((frame, at) => frame.equals(frames[at])))
  }
  return fc.assert(fc.asyncProperty(lengths, sizes, check), { seed: 1, numRuns: 200 })
})

test('a frame is refused by its prefix, and a stream must not end inside a frame', async () => {
  const encoded = (length) => lp.encode.single(new Uint8Array(length)).subarray()
  const errorOf = (bytes) => split(bytes, [1_000]).then(assert.unreachable, (error) => error)
  assert.is((await split(encoded(limits.frameBytesMax))).length, 1)
  assert.instance(await errorOf(encoded(limits.frameBytesMax + 1).subarray(0, 3)), OversizeFrame)
  assert.instance(await errorOf(Uint8Array.of(128, 128, 128, 128)), OversizeFrame)
  assert.match((await errorOf(encoded(5).subarray(0, 5))).message, 'ends inside')
})

test.run()
