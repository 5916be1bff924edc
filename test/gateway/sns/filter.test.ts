/** Filter policies: what each operator matches, the limits, and damaged policies. */
import * as assert from 'uvu/assert'
import { limits } from '../../../node/base/limits.ts'
import { SnsError } from '../../../node/gateway/sns/error.ts'
import { attributeFields, bodyFields } from '../../../node/gateway/sns/fields.ts'
import { filterOf } from '../../../node/gateway/sns/filter.ts'
import { mutated, random } from '../../helper/random.ts'
import { suite } from '../../helper/suite.ts'

const test = suite('sns')
const parse = (policy, isForBody = true) => filterOf(JSON.stringify(policy), isForBody)
const on = (condition, matching, others) => [
  { a: [condition] },
  matching.map((a) => ({ a })),
  others.map((a) => ({ a })),
]

/** Each case has a policy, bodies that match, and bodies that do not. */
const cases = [
  on('x', ['x', ['y', ['x']]], ['X', undefined, [], { x: 'x' }]),
  on(5, [5], ['5', 6]),
  on(null, [null], [undefined, 'null']),
  on(false, [false], [0, 'false']),
  on({ prefix: 'ab' }, ['ab', 'abc'], ['cab', 1]),
  on({ suffix: 'ab' }, ['cab'], ['abc']),
  on({ 'equals-ignore-case': 'Ab' }, ['aB'], ['abc']),
  on({ wildcard: 'a*b*ba' }, ['abba', 'a-b-ba'], ['aba', 'abbab']),
  on({ wildcard: 'a\\*' }, ['a*'], ['ab']),
  on({ 'anything-but': ['x', 1] }, ['y', 2, ['x', 'y']], ['x', 1, undefined, ['x']]),
  on({ 'anything-but': { prefix: 'x' } }, ['yx'], ['xy', undefined]),
  on({ numeric: ['>', 0, '<=', 5] }, [0.1, 5], [0, 5.1, '3']),
  on({ numeric: ['=', 3.015e2] }, [301.5], [301]),
  on({ cidr: '10.0.0.0/24' }, ['10.0.0.255'], ['10.0.1.0', '::1', 'x']),
  on({ cidr: '2001:db8::/32' }, ['2001:db8::1'], ['2001:db9::1', '10.0.0.1']),
  on({ exists: true }, [0, false, 'x'], [undefined, null, '', [], { b: 1 }]),
  [{ a: { b: [{ exists: false }] } }, [{}, { a: 1 }, { a: { c: 1 } }], [{ a: { b: 1 } }]],
  [{ a: { b: [1], c: [2] } }, [{ a: [{ b: 1, c: 2 }] }, { 'a.b': 1, a: { c: 2 } }], [{ a: [{ b: 1 }, { c: 2 }] }]],
  [{ 'a.b': [1] }, [{ a: { b: 1 } }, { 'a.b': 1 }], [{ b: 1 }]],
  [{ a: [1], $or: [{ b: [1] }, { c: [1] }] }, [{ a: 1, c: 1 }], [{ a: 1 }, { b: 1, c: 1 }]],
  [{ constructor: [{ exists: true }] }, [{ constructor: 1 }], [{}]],
]

test('each operator matches what it matches at Amazon', () => {
  for (const [policy, matching, others] of cases)
    for (const body of [...matching, ...others])
      assert.is(
        parse(policy)(bodyFields(JSON.stringify(body))),
        matching.includes(body),
        JSON.stringify([policy, body]),
      )
})

test('an attribute is compared by its data type', () => {
  const fields = attributeFields({
    'a.b': { DataType: 'Number', StringValue: '1.50' },
    text: { DataType: 'String', StringValue: '1' },
    list: { DataType: 'String.Array', StringValue: '["x", 2]' },
    bytes: { DataType: 'Binary', BinaryValue: 'AA==' },
  })
  assert.ok(parse({ 'a.b': [1.5], text: ['1'], list: [2], bytes: [{ exists: false }] }, false)(fields))
  assert.is(attributeFields({}), undefined)
  assert.not(parse({ text: [1] }, false)(fields))
  assert.throws(() => parse({ a: { b: [1] } }, false), /does not support nested/)
})

test('a policy at each limit is accepted, and one above it is refused', () => {
  const values = (count) => Array.from({ length: count }, (_, at) => at)
  const policies = [
    [(n) => Object.fromEntries(values(n).map((key) => [key, [1]])), 5, /more than 5 keys/],
    [(n) => ({ a: values(n) }), 150, /too complex/],
    [(n) => ({ a: { b: values(n) } }), 75, /too complex/],
    [(n) => ({ a: [1, 2], $or: [{ b: values(n) }, { c: values(5) }] }), 70, /too complex/],
    [(n) => ({ a: [{ wildcard: 'a*'.repeat(n) }] }), 3, /wildcards/],
    [(n) => ({ a: [{ numeric: ['<', n] }] }), 1e9, /between/],
    [(n) => ({ a: ['x'.repeat(n - 10)] }), limits.snsFilterBytesMax, /bytes/],
  ]
  for (const [policyOf, max, message] of policies) {
    parse(policyOf(max))
    assert.throws(() => parse(policyOf(max + 1)), message)
  }
})

test('deep policies and bodies do not overflow the stack', () => {
  assert.throws(() => filterOf(`${'{"a":'.repeat(3_000)}[1]${'}'.repeat(3_000)}`, true), /too complex/)
  assert.throws(() => parse({ ['.'.repeat(10_000)]: [1] }), /too complex/)
  assert.ok(parse({ a: [1] })(bodyFields(`{"a":${'['.repeat(100_000)}1${']'.repeat(100_000)}}`)))
})

test('a damaged policy is refused as an invalid parameter, or decides about every message', () => {
  const draw = random(1)
  const pick = (list) => list[Math.floor(draw() * list.length)]
  const texts = cases.map(([policy]) => JSON.stringify(policy))
  const bodies = cases.flatMap(([, matching]) => matching.map((body) => bodyFields(JSON.stringify(body))))
  const tokens = [...texts.join().match(/"[^"]*"|[\d.]+/g), ...texts, '[]', '{}', 'null', '1e999', '{"toString":1}']
  const swapped = () => pick(texts).replace(/"[^"]*"|[\d.]+/g, (token) => (draw() < 0.3 ? pick(tokens) : token))
  const counts = { accepted: 0, refused: 0 }
  for (let round = 0; round < 20_000; round++) {
    const text = round % 2 ? swapped() : String(mutated(draw, Buffer.from(pick(texts))))
    try {
      assert.type(filterOf(text, draw() < 0.5)(pick(bodies)), 'boolean')
      counts.accepted++
    } catch (error) {
      assert.ok(error instanceof SnsError && error.code === 'InvalidParameter', `${text}: ${error}`)
      counts.refused++
    }
  }
  assert.ok(counts.accepted > 1_000 && counts.refused > 1_000)
})

test.run()
