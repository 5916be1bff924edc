import fc from 'fast-check'
import * as assert from 'uvu/assert'
import { isError } from '../../../node/base/errors.ts'
import { limits } from '../../../node/base/limits.ts'
import { headersOf } from '../../../node/base/message/properties.ts'
import { convertingPrefix, parseSelector, textOf } from '../../../node/base/message/selector/selector.ts'
import { propertyOfValue, type TypedValue } from '../../../node/base/message/values.ts'
import type { Headers } from '../../../node/base/types.ts'
import { mutated, random } from '../../helper/random.ts'
import { suite } from '../../helper/suite.ts'

const test = suite('selector')

const matches = (selector: string, headers: Headers) => parseSelector(selector).matches({ headers, time: 1_000.5 })

function typed(values: Record<string, TypedValue>): Headers {
  return headersOf(
    {},
    Object.entries(values).map(([name, value]) => [name, propertyOfValue(value)]),
  )
}

function refusalOf(selector: string): { position: number; message: string } {
  try {
    parseSelector(selector)
  } catch (error) {
    if (isError(error, 'InvalidSelector')) return { position: error.data.position, message: error.message }
    throw error
  }
  throw new Error(`${selector} was accepted`)
}

test('a header without a type compares with numbers, and a typed string does not', () => {
  const selector = "region = 'eu' AND amount > 100"
  const strings = typed({ region: { type: 'string', value: 'eu' }, amount: { type: 'string', value: '500' } })
  for (const amount of ['500', '100.5', '9007199254740993']) assert.ok(matches(selector, { region: 'eu', amount }))
  for (const amount of ['99', '', 'many', '0x500', 'Infinity'])
    assert.not.ok(matches(selector, { region: 'eu', amount }))
  assert.not.ok(matches(selector, strings))
  assert.ok(matches(convertingPrefix + selector, strings))
  assert.ok(matches('amount * 2 + 1 = 1001 AND -amount < 0 AND paid', { amount: '500', paid: 'true' }))
  assert.not.ok(matches("amount = '500.0'", { amount: '500' }))
})

test('a missing property is unknown, also under NOT', () => {
  for (const selector of ['a = 1', 'NOT (a = 1)', 'a <> 1', "a NOT LIKE 'x'", "a NOT IN ('x')", 'NOT (a > 1 AND TRUE)'])
    assert.not.ok(matches(selector, {}), selector)
  for (const selector of ['a IS NULL', 'a = 1 OR TRUE', 'NOT (a = 1 AND FALSE)', 'constructor IS NULL'])
    assert.ok(matches(selector, {}), selector)
})

test('selectors that ActiveMQ refuses or misreads have the meaning that JMS gives them', () => {
  const headers = typed({
    b: { type: 'byte', value: 5 },
    f: { type: 'float', value: 1.1 },
    größe: { type: 'string', value: 'x' },
    'a-b': { type: 'boolean', value: true },
  })
  const selectors = ["NOT größe = 'y'", 'NOT b IS NULL', '5 = b', '-b = -5', '1.0 < f', 'f = 1.1f', '"a-b"', 'b > 0L']
  for (const selector of selectors) assert.ok(matches(selector, headers), selector)
})

test('the fields of JMS have defaults for a message from another protocol', () => {
  const defaults = "JMSPriority = 4 AND JMSDeliveryMode = 'PERSISTENT' AND JMSTimestamp = 1000 AND JMSExpiration = 0"
  assert.ok(matches(defaults, {}))
  assert.ok(matches("JMSCorrelationID = 'c' AND JMSType = 't' AND type = 't'", { 'correlation-id': 'c', type: 't' }))
  assert.ok(matches("JMSType IS NULL AND type = 't'", typed({ type: { type: 'string', value: 't' } })))
})

test('an error names the place', () => {
  const places = { 'a = ': 4, 'a != 1': 2, "a = 'x": 4, '(a = 1': 6, 'a = 1 b': 6, "a > 'x'": 4, 'a + 1': 0, '': 0 }
  for (const [selector, position] of Object.entries(places)) assert.is(refusalOf(selector).position, position, selector)
  assert.is(refusalOf('a != 1').message, 'the selector is invalid at character 3 ("!= 1"): write <> for "not equal"')
  assert.match(refusalOf("REGEX('a', b)").message, 'functions are not supported')
})

test('length and depth are bounded, and a long list of alternatives is not deep', () => {
  for (const nested of ['('.repeat(30_000), 'NOT '.repeat(9_000), '- '.repeat(9_000), 'a + '.repeat(9_000)])
    assert.match(refusalOf(`${nested}a = 1`).message, 'nests deeper')
  assert.match(refusalOf(`a = '${'x'.repeat(limits.selectorCharsMax)}'`).message, 'longer than')
  assert.match(refusalOf(`a LIKE '%${'_'.repeat(limits.selectorSearchedCharsMax + 1)}%'`).message, 'between two %')
  assert.ok(matches(Array.from({ length: 4_000 }, (_, at) => `id = ${at}`).join(' OR '), { id: '3999' }))
})

test('LIKE agrees with a regular expression, and does not backtrack', () => {
  const textOfChars = (chars: string[]) => fc.string({ unit: fc.constantFrom(...chars), maxLength: 7 })
  fc.assert(
    fc.property(textOfChars(['a', 'b', '😀', '%', '_']), textOfChars(['a', 'b', '😀']), (pattern, text) => {
      const expression = new RegExp(`^${pattern.replaceAll('_', '.').replaceAll('%', '.*')}$`, 'u')
      return matches(`s LIKE '${pattern}'`, { s: text }) === expression.test(text)
    }),
    { numRuns: 5_000, seed: 1 },
  )
  // With backtracking, this would not end.
  assert.not.ok(matches(`s LIKE '${'%a'.repeat(500)}%b%'`, { s: 'a'.repeat(60_000) }))
})

test('only a selector that is just an equality has one, and textOf decides it', () => {
  for (const selector of ["id = '5'", "('5' = id)"])
    assert.equal(parseSelector(selector).equality, { name: 'id', text: '5' })
  for (const selector of ["id = '5' AND TRUE", 'id = 5', "id <> '5'", `${convertingPrefix}id = '5'`])
    assert.is(parseSelector(selector).equality, undefined, selector)
  for (const headers of [{}, { id: '5' }, { id: '05' }, typed({ id: { type: 'int', value: 5 } })])
    assert.is(textOf({ headers, time: 0 }, 'id') === '5', matches("id = '5'", headers))
})

test('damaged selectors are refused with InvalidSelector or evaluated', () => {
  const draw = random(1)
  const valid = Buffer.from(
    "NOT (a + 0x1F * -b BETWEEN .5 AND 017) OR s NOT LIKE 'a\\%' ESCAPE '\\' /* c */ AND s IN ('x')",
  )
  let refused = 0
  for (let round = 0; round < 5_000; round++) {
    try {
      matches(Buffer.from(mutated(draw, valid, round % 2 ? valid : undefined)).toString(), { a: '1', s: 'x' })
    } catch (error) {
      assert.ok(isError(error, 'InvalidSelector'), String(error))
      refused++
    }
  }
  assert.ok(refused > 0 && refused < 5_000)
})

test.run()
