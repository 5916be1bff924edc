/** The codec against published examples, against `amqplib`, and against itself. */
import { createRequire } from 'node:module'
import fc from 'fast-check'
import * as assert from 'uvu/assert'
import { ByteReader, ByteWriter } from '../../../node/gateway/amqp091/bytes.ts'
import { readMethod, readProperties, writeMethod, writeProperties } from '../../../node/gateway/amqp091/codec.ts'
import { AmqpError } from '../../../node/gateway/amqp091/errors.ts'
import {
  type FieldValue,
  readTable,
  type Table,
  withFields,
  writeTable,
} from '../../../node/gateway/amqp091/field-table.ts'
import { FrameReader, frameTypes, writeFrame } from '../../../node/gateway/amqp091/frames.ts'
import { type Fields, type MethodName, methods, type Properties } from '../../../node/gateway/amqp091/methods.ts'
import { mutated, random } from '../../helper/random.ts'
import { suite } from '../../helper/suite.ts'

const test = suite('gateway')

/** The inside of `amqplib`, which its package does not export. */
interface Definitions {
  encodeMethod(id: number, channel: number, fields: object): Buffer
  encodeProperties(id: number, channel: number, size: number, fields: object): Buffer
}
const { resolve } = createRequire(import.meta.url)
const amqplib: Definitions = createRequire(resolve('amqplib'))('./lib/defs.js')

const bytesOf = (write: (to: ByteWriter) => void) => {
  const to = new ByteWriter()
  write(to)
  return to.take()
}
const hex = (write: (to: ByteWriter) => void) => bytesOf(write).toString('hex')

test('writes frames, methods and tables byte for byte', () => {
  const publish = { exchange: 'logs', routingKey: 'a.b', mandatory: true }
  assert.is(
    hex((to) => writeFrame(to, frameTypes.method, 1, () => writeMethod(to, 'basic.publish', publish))),
    '01000100000010003c00280000046c6f677303612e6201ce',
  )
  assert.is(
    hex((to) => writeFrame(to, frameTypes.heartbeat, 0, () => undefined)),
    '08000000000000ce',
  )
  const table: Table = { t: true, s: 'é', i: -1, l: 2 ** 40, d: 0.5, n: null, a: [1], x: Uint8Array.of(7), f: {} }
  assert.is(
    hex((to) => writeTable(to, table)),
    '000000480174740101735300000002c3a90169' +
      '49ffffffff016c6c00000100000000000164643fe0000000000000016e560161410000000549000000010178780000000107016646' +
      '00000000',
  )
  const properties: Properties = { contentType: 'text/plain', headers: { a: 'b' }, deliveryMode: 2, timestamp: 1 }
  assert.is(
    hex((to) => writeProperties(to, properties)),
    'b0400a746578742f706c61696e0000000801615300000001620200000000000000' + '01',
  )
})

test('reads all types of fields that RabbitMQ knows', () => {
  const fields = '0162 62ff 0142 42ff 0173 73fffe 0175 75fffe 0149 4980000000 0169 69ffffffff'
  const more = '016c 6c8000000000000000 0166 663f000000 0144 440200000064 0154 540000000000000002'
  const body = Buffer.from(`${fields}${more}`.replaceAll(' ', ''), 'hex')
  const bytes = Buffer.concat([Buffer.from([0, 0, 0, body.length]), body])
  const { T, ...others } = readTable(new ByteReader(bytes))
  const expected = { b: -1, B: 255, s: -2, u: 65_534, I: -(2 ** 31), i: 2 ** 32 - 1, l: -(2n ** 63n), f: 0.5, D: 1 }
  assert.equal({ ...others }, expected)
  assert.is((T as Date).getTime(), 2_000)
})

const text = fc.string({ unit: 'grapheme', maxLength: 20 })
const scalar: fc.Arbitrary<FieldValue> = fc.oneof(
  text,
  fc.maxSafeInteger(),
  fc.double({ noNaN: true }),
  fc.boolean(),
  fc.constant(null),
  fc.uint8Array({ maxLength: 9 }).map((bytes) => Buffer.from(bytes)),
  fc.bigInt({ min: 2n ** 60n, max: 2n ** 63n - 1n }),
  fc.integer({ min: 0 }).map((seconds) => new Date(seconds * 1_000)),
)
const { table } = fc.letrec<{ value: FieldValue; table: Table }>((tie) => ({
  value: fc.oneof({ depthSize: 'small' }, scalar, fc.array(tie('value'), { maxLength: 3 }), tie('table')),
  table: fc.dictionary(text, tie('value'), { maxKeys: 5, noNullPrototype: false }).map((fields) => {
    const own: Record<string, FieldValue> = Object.create(null)
    return Object.assign(own, fields)
  }),
}))

test('reads what it wrote: tables, and changes of them', () => {
  const read = (bytes: Buffer) => readTable(new ByteReader(bytes))
  fc.assert(
    fc.property(table, table, (given, changes) => {
      const bytes = bytesOf((to) => writeTable(to, given))
      assert.equal(read(bytes), given)
      const expected = Object.assign(Object.create(null), given, changes)
      assert.equal(read(withFields(new ByteReader(bytes), changes)), expected)
    }),
    { seed: 1, numRuns: 300, endOnFailure: true },
  )
})

const samples = {
  bit: fc.boolean(),
  octet: fc.nat(255),
  short: fc.nat(65_535),
  long: fc.nat(),
  longlong: fc.nat(),
  timestamp: fc.nat(),
  shortstr: text,
  longstr: fc.uint8Array({ maxLength: 9 }).map((bytes) => Buffer.from(bytes)),
  table: fc.dictionary(text, fc.oneof(text, fc.boolean()), { maxKeys: 3, noNullPrototype: false }),
}

test('writes every method as amqplib does, and reads it again', () => {
  const payloadOf = (frame: Buffer) => frame.subarray(7, -1)
  for (const [name, [classId, methodId, types]] of Object.entries(methods)) {
    const fields = Object.fromEntries(Object.entries(types).map(([field, type]) => [field, samples[type]]))
    fc.assert(
      fc.property(fc.record(fields) as fc.Arbitrary<Fields<MethodName>>, (given) => {
        const bytes = bytesOf((to) => writeMethod(to, name as MethodName, given))
        const read = readMethod(new ByteReader(bytes))
        assert.equal(JSON.stringify(read), JSON.stringify({ name, fields: given }))
        // It writes what the standard reserves as if it were empty, and knows no field of methods that only servers send.
        const reserved = {
          ticket: 0,
          outOfBand: '',
          channelId: Buffer.alloc(0),
          capabilities: '',
          insist: false,
          knownHosts: '',
        }
        const sent = { ...given, ...reserved, clusterId: '' }
        const theirs = payloadOf(amqplib.encodeMethod(classId * 2 ** 16 + methodId, 1, sent))
        assert.is(
          hex((to) => writeMethod(to, name as MethodName, sent)),
          theirs.toString('hex'),
          name,
        )
      }),
      { seed: 1, numRuns: 20, endOnFailure: true },
    )
  }
})

test('writes properties as amqplib does, and reads them again', () => {
  const { shortstr, octet, timestamp, table: headers } = samples
  const texts = {
    contentType: shortstr,
    correlationId: shortstr,
    replyTo: shortstr,
    expiration: shortstr,
    type: shortstr,
  }
  const all = fc.record({ ...texts, headers, deliveryMode: octet, priority: octet, timestamp }, { requiredKeys: [] })
  fc.assert(
    fc.property(all, (given) => {
      const bytes = bytesOf((to) => writeProperties(to, given as Properties))
      assert.is(amqplib.encodeProperties(60, 1, 0, given).subarray(19, -1).toString('hex'), bytes.toString('hex'))
      assert.equal(
        bytesOf((to) => writeProperties(to, readProperties(new ByteReader(bytes)))),
        bytes,
      )
    }),
    { seed: 1, numRuns: 300, endOnFailure: true },
  )
})

test('finds the same frames however the bytes are cut', () => {
  const frame = fc.tuple(fc.nat(255), fc.nat(65_535), fc.uint8Array({ maxLength: 40 }))
  fc.assert(
    fc.property(fc.array(frame, { maxLength: 8 }), fc.array(fc.integer({ min: 1, max: 30 })), (frames, cuts) => {
      const bytes = bytesOf((to) => {
        for (const [type, channel, payload] of frames) writeFrame(to, type, channel, () => to.raw(payload))
      })
      const found: unknown[] = []
      const reader = new FrameReader(1_000, (type, channel, from, start, end) => {
        found.push([type, channel, new Uint8Array(from.subarray(start, end))])
      })
      let at = 0
      for (const cut of [...cuts, bytes.length]) {
        reader.read(bytes.subarray(at, at + cut))
        at += cut
      }
      assert.equal(found, frames)
    }),
    { seed: 1, numRuns: 300, endOnFailure: true },
  )
})

test('refuses frames and tables that lie about their size', () => {
  const reader = () => new FrameReader(100, () => undefined)
  assert.throws(() => reader().read(Buffer.from('01000000000064', 'hex')), /larger than 100/)
  assert.throws(() => reader().read(Buffer.from('0100000000000000', 'hex')), /does not end/)
  for (const broken of ['00000005', '0000000201740100', '000000030174ff', '00000006016146ffffffff'])
    assert.throws(
      () => readTable(new ByteReader(Buffer.from(broken, 'hex'))),
      /longer than its frame|unknown type|does not match its fields/,
    )
  const deep = bytesOf((to) => {
    let nested: Table = {}
    for (let i = 0; i < 100; i++) nested = { a: nested }
    writeTable(to, nested)
  })
  assert.throws(() => readTable(new ByteReader(deep)), /nested too deeply/)
})

test('damaged methods and properties throw only AmqpError', () => {
  const table = {
    text: 'a',
    number: 1.5,
    large: 2n ** 62n,
    time: new Date(1_000),
    list: [true, null, { bytes: Buffer.of(1) }],
  }
  const declaration = { ticket: 0, queue: 'jobs', durable: true, arguments: table }
  const valid = [
    [readMethod, amqplib.encodeMethod(50 * 2 ** 16 + 10, 1, { ...declaration, arguments: {} }).subarray(7, -1)],
    [readMethod, bytesOf((to) => writeMethod(to, 'queue.declare', declaration))],
    [readProperties, bytesOf((to) => writeProperties(to, { headers: table, priority: 1, timestamp: 1, type: 't' }))],
  ]
  const draw = random(1)
  let refused = 0
  for (let round = 0; round < 9_000; round++) {
    const [read, bytes] = valid[round % valid.length]
    try {
      read(new ByteReader(Buffer.from(mutated(draw, bytes))))
    } catch (error) {
      assert.instance(error, AmqpError, error.stack)
      refused++
    }
  }
  assert.ok(refused > 1_000 && refused < 8_900, `${refused} were refused`)
})

/** A table with the single field `a`. */
function tableWith(type: string, hex: string): Buffer {
  const to = new ByteWriter()
  to.longstr(Buffer.concat([Buffer.from(`\x01a${type}`), Buffer.from(hex, 'hex')]))
  return to.take()
}

test('as in RabbitMQ, the type L has a sign and the type D has none', () => {
  assert.is(readTable(new ByteReader(tableWith('L', 'fffffffffffffffe'))).a, -2)
  assert.is(readTable(new ByteReader(tableWith('D', '01ffffffff'))).a, 429_496_729.5)
})

test('timestamps beyond the range of Date are written back unchanged, and have their number as text', () => {
  for (const hex of ['00064a3b5c6d7e8f', '18aabbccddeeff01', 'ffffffffffffffff']) {
    const bytes = tableWith('T', hex)
    const table = readTable(new ByteReader(bytes))
    const to = new ByteWriter()
    writeTable(to, table)
    assert.is(to.take().toString('hex'), bytes.toString('hex'))
    assert.is((table.a as Date).toISOString(), BigInt(`0x${hex}`).toString())
  }
})

test.run()
