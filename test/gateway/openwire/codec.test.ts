/** The codec, against bytes from activemq-client 6.1.7, generated structures, and damaged frames. */
import fc from 'fast-check'
import * as assert from 'uvu/assert'
import { JmsError } from '../../../node/gateway/jms/errors.ts'
import { fromJavaBytes, javaBytesOf, javaTextIn, toJavaBytes } from '../../../node/gateway/jms/java-text.ts'
import { decodeStream, encodeStream, type Primitive } from '../../../node/gateway/jms/primitives.ts'
import { decode } from '../../../node/gateway/openwire/codec.ts'
import { ProtocolError } from '../../../node/gateway/openwire/errors.ts'
import { FrameReader } from '../../../node/gateway/openwire/frames.ts'
import { messageIn } from '../../../node/gateway/openwire/message.ts'
import { type FieldType, type Kind, type Structure, structures } from '../../../node/gateway/openwire/structures.ts'
import { mutated, random } from '../../helper/random.ts'
import { suite } from '../../helper/suite.ts'
import { frameOf, unlimited } from './client.ts'

const test = suite('gateway')
const seed = Number(process.env.GRAPEVINE_SEED ?? 1)

const golden = [
  [
    '000000c51c0000000501017b01000849443a682d313a31000000000000000300000000000000020164010001710000016e00017b010008',
    '49443a682d313a3100000000000000030000000000000002000000000000000400000000000000000001000167ffffffff00017fffffff',
    'ffffffff070165010001720000018bcfe5680000010000000e0000000ac080c3a9eda0bcedbd87010000000a0000000100016e04fffe00',
    '000000000000000000000000000000000000000000000000000000000000000000000000',
  ].join(''),
  '000000240c0000000000017a01000163ffffffffffffffff0000000000000002fffffffffffffffe',
  '0000002e1f0000000000000000090101001b6a6176612e6c616e672e5365637572697479457863657074696f6e0100026e6f',
].map((hex) => Buffer.from(hex, 'hex'))

const anyText = fc.array(fc.integer({ min: 0, max: 0xffff })).map((units) => String.fromCharCode(...units))
const kinds = Object.keys(structures) as Kind[]

function anyStructure(kind: Kind, depth: number): fc.Arbitrary<Structure> {
  const fields = Object.entries<FieldType>(structures[kind][1]).map(([name, type]) => [name, anyValue(type, depth)])
  return fc.record({ kind: fc.constant(kind), ...Object.fromEntries(fields) }, { noNullPrototype: true }) as never
}

function anyValue(type: FieldType, depth: number): fc.Arbitrary<unknown> {
  const optional = <T>(value: fc.Arbitrary<T>) => fc.option(value, { nil: undefined })
  const nested = (allowed: readonly Kind[]) =>
    depth > 2
      ? fc.constant(undefined)
      : optional(fc.constantFrom(...allowed).chain((kind) => anyStructure(kind, depth + 1)))
  if (typeof type !== 'string') return nested(type)
  return {
    boolean: () => fc.boolean(),
    byte: () => fc.integer({ min: -128, max: 127 }),
    int: () => fc.integer(),
    long: () => fc.maxSafeInteger(),
    magic: () => fc.constant('ActiveMQ'),
    text: () => optional(anyText),
    bytes: () => optional(fc.uint8Array().map((bytes) => Buffer.from(bytes))),
    throwable: () => optional(fc.record({ className: anyText, message: optional(anyText) }, { noNullPrototype: true })),
    any: () => nested(kinds),
    array: () => optional(fc.array(nested(['BrokerId']), { maxLength: 2 })),
  }[type]()
}

test("the client's frames are read, and written again byte for byte", () => {
  const [message, removal, response] = golden.map((frame) => decode(frame.subarray(4), 12))
  assert.equal(
    [message, removal, response].map((each) => frameOf(each as Structure)),
    golden,
  )
  const { id, body, properties, priority, replyTo, groupSequence } = messageIn(message as Structure<'TextMessage'>)
  assert.equal([id, String(body), priority, groupSequence], ['ID:h-1:1:2:3:4', '\0é🍇', 7, -1])
  assert.equal(
    [replyTo, ...properties],
    [{ kind: 'topic', name: 'r' }, ['n', { text: '-2', type: 'number', width: 'short' }]],
  )
  assert.is((removal as Structure<'RemoveInfo'>).lastDeliveredSequenceId, -2)
  assert.is((response as Structure<'ExceptionResponse'>).exception?.className, 'java.lang.SecurityException')
})

test('every structure survives the wire, however the bytes are split', () => {
  const commands = fc.array(
    fc.constantFrom(...kinds).chain((kind) => anyStructure(kind, 0)),
    { maxLength: 4 },
  )
  const survives = (sent: Structure[], size: number) => {
    const received: Structure[] = []
    const reader = new FrameReader(unlimited, (frame) => received.push(decode(frame, 12)))
    const bytes = Buffer.concat(sent.map((each) => frameOf(each)))
    for (let at = 0; at < bytes.length; at += size) reader.read(bytes.subarray(at, at + size))
    assert.equal(received, sent)
  }
  fc.assert(fc.property(commands, fc.integer({ min: 1, max: 300 }), survives), { seed, numRuns: 300 })
})

test("texts survive Java's encoding, and typed values survive ActiveMQ's encoding", () => {
  const survives = (units: string, text: string) => {
    assert.is(javaTextIn(javaBytesOf(units)), units)
    assert.equal(toJavaBytes(Buffer.from(text)), javaBytesOf(text))
    assert.is(fromJavaBytes(javaBytesOf(text)).toString(), text)
  }
  fc.assert(fc.property(anyText, fc.string({ unit: 'binary' }), survives), { seed })
  const values: Primitive[] = [
    { type: 'null' },
    { type: 'boolean', value: true },
    { type: 'byte', value: -128 },
    { type: 'char', value: '€' },
    { type: 'short', value: -2 },
    { type: 'int', value: -(2 ** 31) },
    { type: 'long', value: 2n ** 63n - 1n },
    { type: 'float', value: 1.5 },
    { type: 'double', value: 0.1 },
    { type: 'string', value: 'é'.repeat(40_000) },
    { type: 'bytes', value: Buffer.from([1, 2]) },
  ]
  const all: Primitive[] = [...values, { type: 'map', value: new Map([['a', { type: 'list', value: values }]]) }]
  assert.equal(decodeStream(encodeStream(all)), all)
})

test("a damaged frame is either read or refused with the protocol's error", () => {
  const draw = random(seed)
  const commands = fc.sample(
    fc.constantFrom(...kinds).chain((kind) => anyStructure(kind, 0)),
    { seed, numRuns: 100 },
  )
  const frames = [...commands.map((each) => frameOf(each)), ...Array(50).fill(golden[0])].map((each) =>
    each.subarray(4),
  )
  const pick = () => frames[Math.floor(draw() * frames.length)]
  const outcomes = { read: 0, refused: 0 }
  for (let round = 0; round < (process.env.GRAPEVINE_SOAK === undefined ? 30_000 : 3_000_000); round++) {
    const frame = Buffer.from(mutated(draw, pick(), draw() < 0.2 ? pick() : undefined))
    try {
      const command = decode(frame, draw() < 0.1 ? 9 : 12)
      if ('content' in command) messageIn(command)
      frameOf(command)
      outcomes.read++
    } catch (error) {
      assert.ok(error instanceof ProtocolError || error instanceof JmsError, `${error} for ${frame.toString('hex')}`)
      outcomes.refused++
    }
  }
  assert.ok(outcomes.read > 1_000 && outcomes.refused > 1_000, JSON.stringify(outcomes))
})

test.run()
