/** What programs hand over is taken as it is meant, or refused by name in the call itself. */
import { runInNewContext } from 'node:vm'
import * as assert from 'uvu/assert'
import type { GrapevineError } from '../../../node/base/errors.ts'
import { codecOf } from '../../../node/messaging/topic/codec.ts'
import { simulate } from '../../../sim/index.ts'
import { refusal } from '../../helper/refusal.ts'
import { suite } from '../../helper/suite.ts'

const test = suite('topic')

const json = codecOf('json')
const writtenOf = (value: unknown) => Buffer.from(json.encode(value)).toString()
const refusalOf = (act: () => unknown) => {
  try {
    act()
  } catch (error) {
    return error as GrapevineError
  }
  throw new Error('it was taken')
}

class Flight {
  id = 7
  tags = ['a']
  open = () => undefined
  get isLate() {
    return false
  }
}
class Sealed {
  #id = 7
  get id() {
    return this.#id
  }
}
class Mark {}

test('JSON is written of a value as JSON.stringify does, where that loses nothing', () => {
  const date = new Date(7)
  const values = [
    ...[
      null,
      'a',
      7,
      -0,
      2 ** 60,
      1.5,
      Number.NaN,
      new Date('no date'),
      true,
      [],
      {},
      [undefined, [null]],
      { a: undefined, b: { c: [] } },
    ],
    ...[
      date,
      { date },
      new URL('http://a/'),
      Buffer.from('a'),
      new Flight(),
      new Mark(),
      [new Number(7), new String('a')],
    ],
    ...[Object.assign(Object.create(null), { a: 1 }), runInNewContext('({ a: {}, b: [new Date(7)] })')],
  ]
  for (const value of values) assert.is(writtenOf(value), JSON.stringify(value))
})

test('typed arrays are written as arrays, and errors with their name and message', () => {
  assert.is(writtenOf({ at: new Float32Array([1, 2.5]) }), '{"at":[1,2.5]}')
  const error = Object.assign(new TypeError('no'), { code: 'EBAD' })
  assert.is(writtenOf({ error }), '{"error":{"name":"TypeError","message":"no","code":"EBAD"}}')
})

test('a value that JSON would lose is refused, with its field and what to publish instead', () => {
  const lost: [unknown, RegExp][] = [
    [new Map([[1, 2]]), /it is a Map.*Object\.fromEntries/],
    [{ of: { tags: new Set([1]) } }, /field "tags" is a Set.*\[\.\.\.set\]/],
    [new Headers({ a: 'b' }), /Headers/],
    [{ query: new URLSearchParams('a=b') }, /"query" is an? URLSearchParams/],
    [{ later: Promise.resolve(7) }, /"later" is a Promise.*resolves with/],
    [new ArrayBuffer(7), /ArrayBuffer.*Uint8Array/],
    [new Sealed(), /a Sealed.*toJSON/],
    [{ toJSON: () => new Map() }, /Map/],
    [{ id: 7n }, /BigInt/],
    [undefined, /undefined has no form/],
    [() => 7, /a function has no form/],
  ]
  for (const [value, message] of lost) {
    const error = refusalOf(() => json.encode(value))
    assert.is(error.code, 'CodecFailed')
    assert.match(error.message, message)
  }
})

test('the codecs for bytes and text name what they are given instead', () => {
  const refused: ['bytes' | 'text', unknown, RegExp][] = [
    ['bytes', new ArrayBuffer(7), /ArrayBuffer: give it `new Uint8Array\(buffer\)`/],
    ['bytes', new Uint16Array(7), /Uint16Array: give it/],
    ['bytes', 'text', /this is "text"/],
    ['text', null, /this is null/],
    ['text', 7n, /this is 7n/],
  ]
  for (const [codec, value, message] of refused)
    assert.match(refusalOf(() => codecOf(codec).encode(value)).message, message)
  assert.equal(codecOf('bytes').encode(runInNewContext('Uint8Array.of(7)')).length, 1)
})

const pairs = new Map([['headers', 'x']])
type Call = (wrong: never) => unknown

/** Refuses each of these by the name of the option; any name where that is empty. */
async function refuses(option: string, wrong: readonly unknown[], calls: readonly Call[]): Promise<void> {
  for (const given of wrong) {
    for (const call of calls) {
      const error = await refusal((async () => call(given as never))())
      assert.is(error.code, 'InvalidOption', `${call}`)
      if (option !== '') assert.is((error.data as { option: string }).option, option, `${call}`)
    }
  }
}

test('options that would be passed over are refused, and nothing is done', () =>
  simulate({ peers: 1 }, async ({ peers: [peer] }) => {
    const topic = peer.topic('orders')
    const queue = peer.queue('jobs')
    const wrong = [null, pairs, new Headers(), new URLSearchParams('key=a'), 'a', Promise.resolve({}), [7]]
    await refuses('', wrong, [
      (options) => topic.publish(1, options),
      (options) => topic.publishMany([{ value: 1 }], options),
      (options) => topic.subscribe(options),
      (options) => topic.group('work', options),
      (options) => topic.respond(() => 1, options),
      (options) => queue.send(1, options),
      (options) => queue.receive(options),
      (options) => queue.browse(options),
      (options) => queue.consume(options),
      (options) => queue.redrive(options),
      (options) => peer.request('orders', 1, options),
      (options) => peer.queue('jobs', options),
      (options) => peer.topic('orders', options),
    ])
    await refuses('name', [null], [(name) => topic.subscribe({ name })])
    await refuses('signal', [null, 'a'], [(signal) => topic.subscribe({ signal })])
    await refuses('handler', [null, {}], [(handler) => topic.respond(handler)])
    await refuses('max', [Number.NaN, -1, '7'], [(max) => queue.browse({ max }), (max) => queue.redrive({ max })])
    assert.equal(await queue.browse(), [])
    assert.is((await peer.topics()).find(({ name }) => name === 'orders')?.records ?? 0, 0)
  }))

test('keys, headers and values of publishMany that are something else are refused by name', () =>
  simulate({ peers: 1 }, async ({ peers: [peer] }) => {
    const topic = peer.topic('orders')
    const fifo = peer.queue('fifo', { fifo: true })
    const half = '\ud800'
    await refuses('key', [null, 7, 7n, {}, Symbol('a'), half], [(key) => topic.publish(1, { key })])
    await refuses('groupId', [7, half], [(groupId) => fifo.send(1, { groupId })])
    const texts = [
      pairs,
      new Headers({ a: 'b' }),
      'a',
      [['a', 'b']],
      { a: undefined },
      { a: 7n },
      { a: half },
      { [half]: 'a' },
    ]
    await refuses(
      'headers',
      [null, ...texts],
      [
        (headers) => topic.publish(1, { headers }),
        (headers) => topic.publishMany([{ value: 1, headers }]),
        (headers) => fifo.send(1, { groupId: 'a', headers }),
        (headers) => peer.request('orders', 1, { headers }),
      ],
    )
    const notMany = [null, { value: 1 }, 'text', [7], [null], pairs]
    await refuses('values', notMany, [(values) => topic.publishMany(values)])
    assert.match((await refusal(topic.publish(1, { headers: pairs as never }))).message, 'headers is a Map')
  }))

test('where a reader begins is what its Date was in the call', () =>
  simulate({ peers: 1 }, async (world) => {
    const [peer] = world.peers
    await peer.publish('orders', 1)
    await world.sleep(10_000)
    const from = new Date(Date.now() - 5_000)
    const readers = [
      peer.topic('orders').subscribe({ from }),
      peer.topic('orders').group('work', { from }).consume(),
    ].map((reader) => reader[Symbol.asyncIterator]().next())
    from.setTime(0)
    await world.sleep(5_000)
    await peer.publish('orders', 2)
    for (const { value } of await Promise.all(readers)) assert.is(value?.value, 2)
  }))

test('keys and headers are kept as they are, however their names look', () =>
  simulate({ peers: 1 }, async ({ peers: [peer] }) => {
    const headers = JSON.parse('{"__proto__":"1","constructor":"2","caf\\u00e9":"3","cafe\\u0301":"4","":"5"}')
    await peer.topic('orders').publish(1, { headers, key: 'e\u0301\0' })
    await peer.queue('jobs').send(1, { headers, priority: 9 })
    for (const name of ['orders', 'jobs']) {
      const [record] = await peer.read(name)
      const kept = Object.entries(record?.headers ?? {}).filter(([header]) => header !== 'grapevine-priority')
      assert.equal(kept, Object.entries(headers), name)
    }
    const [record] = await peer.read('orders')
    assert.is(record?.key, 'e\u0301\0')
  }))

test.run()
