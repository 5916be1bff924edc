import fc from 'fast-check'
import * as assert from 'uvu/assert'
import { encodeEntryBlock, entryIn } from '../../../node/base/wire/block.ts'
import { FrameReader } from '../../../node/gateway/pulsar/frame-reader.ts'
import { encodeFrame, entryOf, withChecksum } from '../../../node/gateway/pulsar/frames.ts'
import { suite } from '../../helper/suite.ts'

const test = suite('pulsar frames')
const header = { span: 1, timeMax: 0, producer: -1, epoch: 0, writerEpoch: 0, sequence: 0n, after: -1n }

function readerOf(onFrame) {
  const changes = []
  const budget = { onProgress() {}, keep: (bytes) => changes.push(bytes) > 0, release: (bytes) => changes.push(-bytes) }
  const kept = () => changes.reduce((sum, bytes) => sum + bytes, 0)
  return { kept, reader: new FrameReader(budget, { sizeMax: () => 5_000_000, onFrame }) }
}

test('entries become blocks unharmed, wherever the input is split', () => {
  const sizes = fc.array(fc.oneof(fc.nat(200), fc.nat(600_000)), { minLength: 1, maxLength: 6 })
  const steps = fc.array(fc.oneof(fc.integer({ min: 1, max: 5 }), fc.integer({ min: 1, max: 65_536 })))
  const check = (sizes, steps) => {
    const entries = sizes.map((size, at) => Buffer.alloc(size, at + 1))
    const frameOf = (entry) => [encodeFrame('send', { producerId: 1, sequenceId: 1 }, withChecksum(entry)), entry]
    const input = Buffer.concat(entries.flatMap(frameOf))
    const [original, blocks] = [Buffer.from(input), []]
    const { reader, kept } = readerOf((frame) => {
      const { entry, checksum } = entryOf(frame)
      blocks.push(encodeEntryBlock(entry, { ...header, checksum, hasRoom: frame.hasRoom }))
    })
    for (let at = 0, step = 0; at < input.length; at += step) {
      step = steps.shift() ?? 65_536
      reader.onData(input.subarray(at, at + step))
    }
    assert.is(blocks.length, entries.length)
    assert.ok(blocks.every((block, at) => entryIn(block).entry.equals(entries[at])))
    assert.ok(input.equals(original))
    assert.is(kept(), 0)
  }
  fc.assert(fc.property(sizes, steps, check), { seed: 1 })
})

test('announcing a large frame reserves little memory', () => {
  const { reader, kept } = readerOf(assert.unreachable)
  reader.onData(Buffer.of(0, 64, 0, 0, 1))
  assert.is(kept(), 256 * 1024)
})

test.run()
