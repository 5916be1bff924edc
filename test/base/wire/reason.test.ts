import * as assert from 'uvu/assert'
import { reasonOf } from '../../../node/base/wire/reason.ts'
import { suite } from '../../helper/suite.ts'

const test = suite('reason')

const thrower = () => {
  throw new Error('from a getter')
}
const revoked = (target: object) => {
  const { proxy, revoke } = Proxy.revocable(target, {})
  revoke()
  return proxy
}

test('an error with a text is described by it', () => {
  assert.is(reasonOf(new Error('the disk is full')), 'the disk is full')
  assert.is(reasonOf('a text'), 'a text')
  assert.is(reasonOf({ message: 'of another realm' }), 'of another realm')
  assert.is(reasonOf(404), '404')
  assert.is(reasonOf(Symbol('stop')), 'Symbol(stop)')
})

test('an error without a text is described by its content', () => {
  assert.is(reasonOf(Object.assign(new Error('x'), { message: { field: 'is missing' } })), "{ field: 'is missing' }")
  assert.is(reasonOf(Object.assign(new AggregateError([]), { code: 'ECONNREFUSED' })), 'ECONNREFUSED')
  assert.is(reasonOf(new TypeError()), 'TypeError')
  assert.is(reasonOf({ status: 404 }), '{ status: 404 }')
  assert.match(reasonOf(Object.assign(Object.create(null), { status: 404 })), '{ status: 404 }')
})

test('a thrown undefined is described in words', () => {
  for (const nothing of [undefined, null, '']) assert.match(reasonOf(nothing), 'without saying why')
})

test('no thrown value makes it throw', () => {
  const hostile: unknown[] = [
    Object.defineProperty(new Error('x'), 'message', { get: thrower }),
    {
      get message() {
        return thrower()
      },
      toString: thrower,
      [Symbol.toPrimitive]: thrower,
    },
    {
      message: {
        get [Symbol.toStringTag]() {
          return thrower()
        },
        [Symbol.for('nodejs.util.inspect.custom')]: thrower,
      },
    },
    revoked({}),
    revoked(() => undefined),
    { message: revoked({}) },
    Object.create(null),
    new Proxy({}, { get: thrower, getPrototypeOf: thrower, ownKeys: thrower, getOwnPropertyDescriptor: thrower }),
    { toString: () => Symbol('no text') },
    1n,
    '',
    () => undefined,
  ]
  for (const [at, error] of hostile.entries()) {
    const reason = reasonOf(error)
    assert.type(reason, 'string', `case ${at}`)
    assert.ok(reason.length > 0, `case ${at} says nothing`)
  }
})

test('a huge text is cut, and the rest is UTF-8', () => {
  const reason = reasonOf(new Error(`${'a'.repeat(999)}${'🍇'.repeat(1_000_000)}`))
  assert.is(reason.length, 1_000)
  assert.ok(reason.isWellFormed())
  assert.ok(reasonOf({ message: { text: 'b'.repeat(50_000_000) } }).length <= 1_000)
})

test.run()
