/** The patterns of rights, compared with JavaScript's regular expressions. */

import fc from 'fast-check'
import * as assert from 'uvu/assert'
import { limits } from '../../node/base/limits.ts'
import { NamePattern } from '../../node/base/wire/name-pattern.ts'
import { suite } from '../helper/suite.ts'

const test = suite('broker')
const matches = (pattern: string, name: string) => new NamePattern(pattern).matches(name)

test('patterns match the same names as those of JavaScript', () => {
  const atom = fc.constantFrom('a', 'b', '.', '\\.', '[ab]', '[^a]', '\\w', '\\d', '[a-c1]', '-', '\\x61')
  const repeat = fc.constantFrom('', '', '*', '+', '?', '{2}', '{1,}', '{0,2}', '*?')
  const { pattern } = fc.letrec<{ pattern: string; part: string }>((tie) => ({
    part: fc.oneof(
      { maxDepth: 2 },
      fc.tuple(atom, repeat).map((each) => each.join('')),
      fc.constantFrom('^', '$', '\\b', '\\B'),
      fc.tuple(fc.constantFrom('(', '(?:'), tie('pattern'), fc.constant(')'), repeat).map((each) => each.join('')),
      fc.tuple(fc.constantFrom('(?=', '(?!'), tie('pattern'), fc.constant(')')).map((each) => each.join('')),
    ),
    pattern: fc
      .array(fc.array(tie('part'), { minLength: 1, maxLength: 3 }), { minLength: 1, maxLength: 2 })
      .map((ways) => ways.map((parts) => parts.join('')).join('|')),
  }))
  const name = fc.string({ unit: fc.constantFrom(...'ab.1-'), maxLength: 6 })
  fc.assert(
    fc.property(pattern, name, (text, given) => matches(text, given) === new RegExp(text).test(given)),
    { numRuns: 3_000 },
  )
})

test('the usual patterns of RabbitMQ mean what they mean there', () => {
  const names = ['orders', 'old-orders', 'amq.gen-1', 'größe]']
  const matched = (pattern: string) => names.filter((name) => matches(pattern, name))
  assert.equal([matched(''), matched('^$'), matched('.*')], [[], [], names])
  assert.equal(matched('orders'), ['orders', 'old-orders'])
  assert.equal(matched('^(amq\\.gen.*|orders)$'), ['orders', 'amq.gen-1'])
  assert.equal(matched('\\A(?!amq\\.|o).*ß.[]]\\z'), ['größe]'])
})

test('patterns that make a backtracking engine run for years are answered', () => {
  for (const pattern of ['^(a+)+$', '^(a|a)*$', '^(a*)*$', '^(.*a){40}$', '^((?=(a+)+)a)+$'])
    assert.equal([matches(pattern, `${'a'.repeat(254)}!`), matches(pattern, 'a'.repeat(255))], [false, true])
})

test('patterns that are malformed, too large or beyond linear time are refused', () => {
  const malformed = ['(', 'a)', '[a', '*', 'a\\', 'a{3,2}', '[z-a]']
  const unsupported = ['(a)\\1', '(?<=a)b', '(?x)a', 'a(?i)b', 'a++', '[[:alpha:]]', '\\p{L}']
  for (const pattern of [...malformed, ...unsupported, '(a{99}){99}', '(){99999999999}', 'a'.repeat(3_000)])
    assert.throws(
      () => new NamePattern(pattern),
      (error: unknown) => error instanceof SyntaxError,
      pattern,
    )
})

test('a permission can list five hundred long names', () => {
  const names = Array.from({ length: 500 }, (_, n) => `company-department-service-topic-number-${n}`)
  const pattern = new NamePattern(names.map((name) => `^${name}$`).join('|'), limits.permissionCharsMax)
  assert.equal([pattern.matches(names[499]), pattern.matches(`${names[499]}0`)], [true, false])
})

test('a leading (?i) ignores case', () => {
  const pattern = new NamePattern('(?i)^Re[j-k][^a]\\.$')
  assert.equal(
    ['rejb.', 'REKB.', 'rejA.', 'rejbx'].map((name) => pattern.matches(name)),
    [true, true, false, false],
  )
})

test.run()
