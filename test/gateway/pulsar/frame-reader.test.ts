import fc from 'fast-check'
import * as assert from 'uvu/assert'
import { encodeEntryBlock, entryIn } from '../../../node/base/wire/block.ts'
import { WireError } from '../../../node/base/wire/error.ts'
import { commands } from '../../../node/gateway/pulsar/commands.ts'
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

test('a damaged stream of any commands is decoded or refused, and its memory is released', () => {
  const values = { int: 300, long: -1, bool: true, double: 0.5, text: 'text', bytes: Buffer.of(1, 2) }
  const sampleOf = (fields) =>
    Object.fromEntries(
      Object.entries(fields).map(([name, [, kind, rule]]) => {
        const value = typeof kind === 'object' ? sampleOf(kind) : values[kind]
        return [name, rule === 'repeated' ? [value, value] : value]
      }),
    )
  const frames = Object.entries(commands).map(([name, [, fields]]) => encodeFrame(name, sampleOf(fields)))
  const changes = fc.array(fc.tuple(fc.nat(), fc.nat(255)), { maxLength: 3 })
  const check = (some, changes, step) => {
    const input = Buffer.concat(some)
    for (const [at, byte] of changes) input[at % input.length] = byte
    let count = 0
    const { reader, kept } = readerOf(() => count++)
    try {
      for (let at = 0; at < input.length; at += step) reader.onData(input.subarray(at, at + step))
    } catch (error) {
      assert.instance(error, WireError)
    }
    if (changes.length === 0) assert.is(count, some.length)
    reader.close()
    assert.is(kept(), 0)
  }
  const streams = fc.array(fc.constantFrom(...frames), { minLength: 1, maxLength: 4 })
  fc.assert(fc.property(streams, changes, fc.integer({ min: 1, max: 300 }), check), { seed: 1, numRuns: 3_000 })
})

test('announcing a large frame reserves little memory', () => {
  const { reader, kept } = readerOf(assert.unreachable)
  reader.onData(Buffer.of(0, 64, 0, 0, 1))
  assert.is(kept(), 256 * 1024)
})

test.run()
