/** Which names a pattern matches, against a reference that tries every way. */
import fc from 'fast-check'
import * as assert from 'uvu/assert'
import type { TopicName } from '../../../node/base/types.ts'
import { parseTopic } from '../../../node/base/wire/topic.ts'
import { TopicPattern } from '../../../node/messaging/topic/pattern.ts'
import { suite } from '../../helper/suite.ts'

const test = suite('topic')
const seed = 1

const matches = (pattern: string, name: string) => new TopicPattern(pattern).matches(name as TopicName)

/** By the definition: `#` is nothing, or one level and `#` again. */
function isMatch([first, ...others]: string[], names: string[]): boolean {
  if (first === undefined) return names.length === 0
  if (first === '#' && isMatch(others, names)) return true
  if (names.length === 0) return false
  return (
    (first === '#' || first === '*' || first === names[0]) &&
    isMatch(first === '#' ? ['#', ...others] : others, names.slice(1))
  )
}

const levels = (...kinds: string[]) => fc.array(fc.constantFrom(...kinds), { minLength: 1, maxLength: 6 })

test('* is one level and # any number of them, at any place', () => {
  for (const name of ['orders', 'orders.eu', 'orders.eu.created']) assert.ok(matches('orders.#', name), name)
  for (const name of ['created', 'orders.created', 'orders.eu.created']) assert.ok(matches('#.created', name), name)
  assert.ok(matches('*.eu.*', 'orders.eu.created'))
  for (const name of ['eu', 'orders.eu', 'a.orders.eu.created']) assert.not(matches('*.eu.*', name), name)
  assert.not(matches('orders.*', 'orders'))
  assert.ok(matches('#', 'orders'))
})

test('names match as the definition says', () => {
  fc.assert(
    fc.property(levels('a', 'b', '*', '#'), levels('a', 'b', 'c'), (pattern, names) => {
      assert.is(matches(['*', ...pattern].join('.'), ['x', ...names].join('.')), isMatch(pattern, names))
    }),
    { seed, numRuns: 3_000 },
  )
})

test('two patterns overlap where some name matches both', () => {
  const names = ['a', 'b', 'c'].reduce<string[][]>(
    (all) => all.flatMap((one) => [one, ...['a', 'b', 'c'].map((last) => [...one, last])]),
    [[]],
  )
  const all = [...new Set(names.map((name) => name.join('.')))].filter(Boolean)
  const short = (...kinds: string[]) => fc.array(fc.constantFrom(...kinds), { maxLength: 2 })
  fc.assert(
    fc.property(short('a', 'b', '*', '#'), short('a', 'b', '*', '#'), (one, other) => {
      const [p, q] = [one, other].map((each) => new TopicPattern(['#', ...each].join('.'))) as [
        TopicPattern,
        TopicPattern,
      ]
      const expected = all.some((name) => p.matches(name as TopicName) && q.matches(name as TopicName))
      assert.is(p.overlaps(q), expected, `${p.name} and ${q.name}`)
      assert.is(q.overlaps(p), expected)
    }),
    { seed, numRuns: 1_000 },
  )
  const [p, q] = [new TopicPattern('orders.*'), new TopicPattern('*.eu.#')]
  assert.ok(p.overlaps(q))
  assert.not(p.overlaps(new TopicPattern('*.eu.*')))
})

test("Grapevine's own topics match no pattern", () => {
  for (const pattern of ['#', '*.orders', '#.orders']) assert.not(matches(pattern, '$cursors.orders'), pattern)
})

test('a pattern that no name can match is refused, with the reason', () => {
  const refused: [string, RegExp][] = [
    ['or*.eu', /whole levels/],
    ['orders..*', /whole levels/],
    ['orders.*.', /whole levels/],
    ['orders/#', /whole levels/],
    ['$groups.#', /begins with \$/],
    [`${'*.'.repeat(200)}a`, /401 characters/],
  ]
  for (const [pattern, reason] of refused)
    assert.throws(
      () => new TopicPattern(pattern),
      (error: { code: string; message: string }) => error.code === 'InvalidTopic' && reason.test(error.message),
      pattern,
    )
})

test('where one topic is meant, a pattern is refused, with what to do', () => {
  assert.throws(
    () => parseTopic('orders.*'),
    /"orders\.\*" is a pattern, which only `subscribe` and `group` read: name one topic/,
  )
})

test.run()
