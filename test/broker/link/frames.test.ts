/** The parser of a link's frames, on seeded mutations of valid streams. */
import { deflateRawSync } from 'node:zlib'
import * as assert from 'uvu/assert'
import { WireError } from '../../../node/base/wire/error.ts'
import { decodeFrame, encodeFrame, expanded, FrameReader } from '../../../node/broker/link/frames.ts'
import { decodeParcels, encodeParcels } from '../../../node/messaging/forward/parcel.ts'
import { mutated, random } from '../../helper/random.ts'
import { suite } from '../../helper/suite.ts'

const test = suite('link frames')
const exact = { key: null, isNull: false, headers: [['a', null]] }
const parcels = encodeParcels([
  { origin: 'a', position: 1, value: Buffer.from('one'), headers: { a: 'b' }, key: 'k' },
  { origin: 'a', position: 2, value: Buffer.alloc(0), headers: {}, time: 5, partition: 1, exact },
])
const batch = { channel: 'queue:a', run: 1, number: 2 }
const frames = [
  [{ type: 'hello', link: 'shop', ticket: 't'.repeat(43), mesh: 'm'.repeat(16) }],
  [{ type: 'terms', in: ['queue:a'], out: ['subject:a/#'], addresses: [] }],
  [{ type: 'accepted', in: ['log:a'], out: [] }],
  [{ type: 'report', channels: [{ channel: 'subject', backlog: 3, problem: 'full' }] }],
  [{ type: 'batch', ...batch, isDeflated: false }, parcels],
  [{ type: 'batch', ...batch, isDeflated: true }, deflateRawSync(parcels)],
  [{ type: 'stored', ...batch, count: 2, refused: [[1, 'large']] }],
  [{ type: 'refused', reason: 'no' }],
  [{ type: 'ping' }],
]
const stream = Buffer.concat(frames.map(([frame, payload]) => encodeFrame(frame, payload)))

function parse(bytes, draw) {
  const [reader, all] = [new FrameReader(4_096), []]
  for (let at = 0, end = 0; at < bytes.length; at = end) {
    end = at + 1 + Math.floor(200 * draw())
    for (const whole of reader.push(bytes.subarray(at, end))) {
      const [frame, payload] = decodeFrame(whole)
      all.push(frame.type === 'batch' ? [frame, encodeParcels(decodeParcels(expanded(frame, payload)))] : [frame])
    }
  }
  return all
}

test('a stream gives the same frames however it is split', () => {
  const wanted = frames.map(([frame, payload]) => (payload ? [frame, parcels] : [frame]))
  for (let seed = 1; seed <= 200; seed++) assert.equal(parse(stream, random(seed)), wanted)
})

test('a frame of a later release is ignored', () => {
  assert.equal(parse(encodeFrame({ type: 'later', more: 1 }), random(1)), [[{ type: 'unknown' }]])
})

test('a mutated stream is parsed, or refused with a WireError', () => {
  const outcomes = { parsed: 0, refused: 0 }
  for (let seed = 1; seed <= 10_000; seed++) {
    const draw = random(seed)
    try {
      parse(Buffer.from(mutated(draw, stream)), draw)
      outcomes.parsed++
    } catch (error) {
      assert.instance(error, WireError, `seed ${seed}: ${error.stack}`)
      outcomes.refused++
    }
  }
  assert.ok(outcomes.parsed > 500 && outcomes.refused > 500, JSON.stringify(outcomes))
})

test('a batch is refused if its shared headers or its list are too large', () => {
  const headers = { note: 'x'.repeat(1e6) }
  const sharing = (length) =>
    encodeParcels(Array.from({ length }, (_, position) => ({ origin: 'a', position, value: Buffer.alloc(0), headers })))
  assert.is(decodeParcels(sharing(2)).length, 2)
  assert.throws(() => decodeParcels(sharing(4_000)), /too large/)
  const withList = (length) =>
    encodeParcels([
      {
        origin: 'a',
        position: 0,
        value: Buffer.alloc(0),
        headers: {},
        exact: { ...exact, headers: Array(length).fill(['', '']) },
      },
    ])
  assert.is(decodeParcels(withList(1_000)).length, 1)
  assert.throws(() => decodeParcels(withList(400_000)), /malformed/)
})

test.run()
