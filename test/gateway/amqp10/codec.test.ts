import fc from 'fast-check'
import rhea from 'rhea'
import * as assert from 'uvu/assert'
import { limits } from '../../../node/base/limits.ts'
import { composite, type Fields, fieldsIn, type Name } from '../../../node/gateway/amqp10/composites.ts'
import { Decoder } from '../../../node/gateway/amqp10/decode.ts'
import { bytesOf } from '../../../node/gateway/amqp10/encode.ts'
import { AmqpError } from '../../../node/gateway/amqp10/errors.ts'
import { type Frame, FrameReader, frameIn, protocolHeaders } from '../../../node/gateway/amqp10/frames.ts'
import { messageIn } from '../../../node/gateway/amqp10/incoming-message.ts'
import { described, type Value } from '../../../node/gateway/amqp10/values.ts'
import { openAmqp } from '../../../node/gateway/amqp091/server.ts'
import { PeerBudget } from '../../../node/gateway/kit/budget.ts'
import { peerOf } from '../../helper/mesh.ts'
import { mutated, random } from '../../helper/random.ts'
import { suite } from '../../helper/suite.ts'
import { until } from '../../helper/until.ts'
import { FakeStream } from '../kit/fake-stream.ts'

const test = suite('amqp10')
const rounds = process.env.GRAPEVINE_SOAK === undefined ? 1 : 30
const decoded = (hex: string) => new Decoder(Buffer.from(hex, 'hex')).value()
const isDecodeError = (error: unknown) => error instanceof AmqpError && error.condition === 'amqp:decode-error'
const message = rhea.message.encode({
  ...{ durable: true, message_id: 7, to: 'jobs', message_annotations: { 'x-opt-jms-dest': 0 } },
  ...{ application_properties: { a: 1.5, b: 'x' }, body: { list: [1, -1, 'a', null], at: new Date(5) } },
})

function frameOf<N extends Name>(name: N, fields: Fields<N>, payload: Uint8Array = new Uint8Array()): Buffer {
  const frame = Buffer.concat([Buffer.of(0, 0, 0, 0, 2, 0, 0, 0), bytesOf(composite(name, fields)), payload])
  frame.writeUInt32BE(frame.length)
  return frame
}

const windows = { nextOutgoingId: 0, incomingWindow: 1_000, outgoingWindow: 1_000 }
const txnId = Buffer.from('1')
const request = (value: Value) => bytesOf(described(0x77, value))
const opening = [protocolHeaders.amqp, frameOf('open', { containerId: 'test' }), frameOf('begin', windows)]
const conversation = [
  ...opening,
  frameOf('attach', { name: 's', handle: 0, isReceiver: false, target: composite('target', { address: 'jobs' }) }),
  frameOf('attach', { name: 'r', handle: 1, isReceiver: true, source: composite('source', { address: 'jobs' }) }),
  frameOf('attach', { name: 'c', handle: 2, isReceiver: false, target: composite('coordinator', {}) }),
  frameOf('flow', { ...windows, handle: 1, deliveryCount: 0, linkCredit: 5, drain: true }),
  frameOf('transfer', { handle: 2, deliveryId: 0 }, request(composite('declare', {}))),
  frameOf('transfer', { handle: 0, deliveryId: 1, more: true }, message.subarray(0, 20)),
  frameOf('transfer', { handle: 0, state: composite('transactional-state', { txnId }) }, message.subarray(20)),
  frameOf('transfer', { handle: 2, deliveryId: 2 }, request(composite('discharge', { txnId, fail: true }))),
  frameOf('disposition', { isReceiver: true, first: 0, last: 2 ** 32 - 1, state: composite('accepted', {}) }),
  frameOf('detach', { handle: 1, closed: true }),
  frameOf('end', {}),
  frameOf('close', {}),
]

/** Resolves with the peer's frames once the peer has ended the connection. */
async function answersTo(accept: (stream: FakeStream) => void, chunks: readonly Buffer[]): Promise<Frame[]> {
  const stream = new FakeStream()
  accept(stream)
  for (const chunk of chunks) stream.send(chunk)
  const output: Uint8Array[] = []
  while (output.push(...stream.read()) >= 0 && !stream.isEnded) await new Promise(setImmediate)
  const bytes = Buffer.concat([...output, ...stream.read()])
  stream.destroy()
  const frames: Frame[] = []
  const onFrame = (frame: Buffer) => frames.push(frameIn(frame) as Frame)
  if (bytes.subarray(0, 8).equals(protocolHeaders.amqp))
    new FrameReader({ keep: () => true, release() {}, onProgress() {} }, { onHeader() {}, onFrame }).read(bytes)
  return frames
}

function errorIn(frames: Frame[]): Fields<'error'> | undefined {
  const last = frames.at(-1)?.performative
  return last?.name === 'close' ? fieldsIn('error', last.fields.error) : undefined
}

test('the encodings of the specification decode to values of their exact type', () => {
  const vectors: [string, Value][] = [
    ['51ff', { type: 'byte', value: -1 }],
    ['61fffe', { type: 'short', value: -2 }],
    ['54ff', { type: 'int', value: -1 }],
    ['55ff', { type: 'long', value: -1n }],
    ['810020000000000001', { type: 'long', value: 2n ** 53n + 1n }],
    ['80ffffffffffffffff', { type: 'ulong', value: 2n ** 64n - 1n }],
    ['723fc00000', { type: 'float', value: 1.5 }],
    ['830000013167adb8a1', { type: 'timestamp', value: 1_311_704_463_521n }],
    ['a102c3a9', 'é'],
    [
      'c10502a3016143',
      {
        type: 'map',
        value: [
          [
            { type: 'symbol', value: 'a' },
            { type: 'uint', value: 0 },
          ],
        ],
      },
    ],
    ['00a3017845', described('x', { type: 'list', value: [] })],
  ]
  for (const [hex, value] of vectors) assert.equal(decoded(hex), value, hex)
  assert.is(bytesOf(composite('detach', { handle: 1, closed: true })).toString('hex'), '005316d00000000700000002520141')
})

test('what rhea encodes means the same after the peer has decoded and encoded it', () => {
  const plain = [fc.maxSafeInteger(), fc.integer(), fc.double({ min: -1e9, max: 1e9 }), fc.string({ unit: 'grapheme' })]
  const values = [...plain, fc.boolean(), fc.constant(null)]
  fc.assert(
    fc.property(fc.anything({ maxDepth: 4, key: fc.constantFrom('a', 'b', 'é'), values }), (body) => {
      const bytes = rhea.message.encode({ body })
      const from = new Decoder(bytes)
      const values: Value[] = []
      while (from.at < from.end) values.push(from.value())
      assert.equal(rhea.message.decode(bytesOf(...values)).body, rhea.message.decode(bytes).body)
    }),
    { numRuns: 1_000, seed: 1 },
  )
})

test('endless nesting and huge counts are decode errors', () => {
  for (const hex of [
    `${'005301'.repeat(100_000)}40`,
    '00'.repeat(100_000),
    'f000000005ffffffff40',
    'd000000004ffffffff',
  ])
    assert.throws(() => decoded(hex), isDecodeError)
})

test('a damaged message is converted or gets a decode error', () => {
  const draw = random(1)
  let refused = 0
  for (let round = 0; round < 10_000 * rounds; round++) {
    try {
      messageIn(Buffer.from(mutated(draw, message)), 0)
    } catch (error) {
      assert.ok(isDecodeError(error), `round ${round}: ${error}`)
      refused++
    }
  }
  assert.ok(refused > 0 && refused < 10_000 * rounds)
})

test('a conversation works byte by byte, and a violation closes it with its condition', async ({ use }) => {
  const { listener } = use(await openAmqp({ peer: await peerOf(use) }))
  const accept = (stream: FakeStream) => listener.accept(stream)
  const frames = await answersTo(
    accept,
    Array.from(Buffer.concat(conversation), (byte) => Buffer.of(byte)),
  )
  const names = frames.map(({ performative }) => performative.name).filter((name) => name !== 'flow')
  assert.is(names.join(' ').replaceAll(' disposition', ''), 'open begin attach attach attach detach end close')
  assert.is(errorIn(frames), undefined)
  for (const [frame, condition] of [
    [Buffer.from('7fffffff02000000', 'hex'), 'amqp:connection:framing-error'],
    [Buffer.from('0000000902000000ff', 'hex'), 'amqp:decode-error'],
    [frameOf('transfer', { handle: 9, deliveryId: 0 }), 'amqp:session:unattached-handle'],
    [frameOf('begin', windows), 'amqp:illegal-state'],
  ] as const)
    assert.is(errorIn(await answersTo(accept, [...opening, frame]))?.condition, condition)
})

test("a large message waits for the client's session window, frame by frame", async ({ use }) => {
  const peer = await peerOf(use)
  const { listener } = use(await openAmqp({ peer }))
  await peer.queue('jobs', { codec: 'text' }).send('x'.repeat(2_000))
  const stream = new FakeStream()
  use(() => stream.destroy())
  listener.accept(stream)
  const transfers: Frame[] = []
  const onFrame = (bytes: Buffer) => {
    assert.ok(bytes.length <= 512)
    const frame = frameIn(bytes)
    if (frame?.performative.name === 'transfer') transfers.push(frame)
  }
  const reader = new FrameReader({ keep: () => true, release() {}, onProgress() {} }, { onHeader() {}, onFrame })
  const flow = () => ({ ...windows, nextIncomingId: transfers.length, incomingWindow: 1 })
  const source = composite('source', { address: 'jobs' })
  stream.send(Buffer.concat([protocolHeaders.amqp, frameOf('open', { maxFrameSize: 512 }), frameOf('begin', windows)]))
  stream.send(frameOf('attach', { name: 'r', handle: 0, isReceiver: true, source }))
  stream.send(frameOf('flow', { ...flow(), handle: 0, linkCredit: 1 }))
  for (let count = 1; count <= 5; count++) {
    const hasArrived = () => {
      reader.read(Buffer.concat(stream.read()))
      return transfers.length >= count
    }
    await until(hasArrived, 10_000, 'the next frame')
    assert.is(transfers.length, count)
    stream.send(frameOf('flow', flow()))
  }
  assert.is(rhea.message.decode(Buffer.concat(transfers.map(({ payload }) => payload))).body, 'x'.repeat(2_000))
})

test(
  'damaged conversations end without an internal error, and leave no memory behind',
  async ({ use }) => {
    const peer = await peerOf(use)
    const { listener } = use(await openAmqp({ peer }))
    // These clients never close their side after `close`.
    const { clientCloseMs } = limits
    use(() => Object.assign(limits, { clientCloseMs }))
    Object.assign(limits, { clientCloseMs: 0 })
    const draw = random(1)
    const conditions = new Set<string | undefined>()
    for (let round = 0; round < 300 * rounds; round++) {
      const damaged = 1 + Math.floor(draw() * (conversation.length - 1))
      const chunks = conversation.map((frame, at) => {
        if (at !== damaged) return frame
        // Most changes would break the size, so that nothing behind the size would be tested.
        const changed = Buffer.concat([frame.subarray(0, 4), mutated(draw, frame.subarray(4))])
        changed.writeUInt32BE(changed.length)
        return changed
      })
      // The frame after the last one is invalid, so the connection ends even if its `close` was damaged.
      chunks.push(Buffer.alloc(8))
      const error = errorIn(await answersTo((stream) => listener.accept(stream), chunks))
      assert.is.not(error?.condition, 'amqp:internal-error', `round ${round}: ${error?.description}`)
      conditions.add(error?.condition)
    }
    assert.ok(conditions.has(undefined) && conditions.has('amqp:decode-error'))
    const budget = PeerBudget.of(peer.broker)
    await until(() => budget.bytes < 1 && budget.unsettled === 0, 10_000, 'the budget is free')
  },
  { deadlineMs: 300_000 },
)

test.run()
