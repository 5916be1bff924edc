import * as assert from 'uvu/assert'
import { shown, shownWhole } from '../../../node/base/wire/given.ts'
import { suite } from '../../helper/suite.ts'

const test = suite('wire')

test('any value has a short name for a message', () => {
  const { proxy, revoke } = Proxy.revocable({}, {})
  revoke()
  const names: [unknown, string][] = [
    [7n, '7n'],
    ['a\n', '"a\\n"'],
    ['x'.repeat(99), `"${'x'.repeat(60)}…"`],
    [Number.NaN, 'NaN'],
    [null, 'null'],
    [Symbol('a'), 'Symbol(a)'],
    [() => 7, 'a function'],
    [[7], 'an array'],
    [{}, 'an object'],
    [Object.create(null), 'an object'],
    [new Map(), 'a Map'],
    [new (class Order {})(), 'an Order'],
    [proxy, 'an object'],
  ]
  for (const [value, name] of names) assert.is(shown(value), name)
})

test('an option that is wrong is shown with its fields', () => {
  const cycle: Record<string, unknown> = {}
  cycle.a = cycle
  for (const [value, text] of [
    [{ a: 1, b: 7n }, '{"a":1,"b":"7n"}'],
    [[1], '[1]'],
    [7n, '7n'],
    [new Map(), 'a Map'],
    [cycle, 'an object'],
  ])
    assert.is(shownWhole(value), text)
})

test.run()
