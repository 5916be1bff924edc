import * as assert from 'uvu/assert'
import { z } from 'zod'
import { UnmetOptions } from '../../../node/broker/unmet-options.ts'
import { harmless, honoured, OptionTable, refused, unmet } from '../../../node/gateway/kit/option-table.ts'
import { suite } from '../../helper/suite.ts'

const test = suite('kit')
const isOff = (value) => value === false
const table = new OptionTable(
  { system: 'X' },
  { ttl: honoured(z.int()), lazy: harmless('Hint.'), tiered: refused('No.', isOff), sse: unmet('Plain.', isOff) },
)

test('a table refuses invalid values and refused options, and passes unknown names', () => {
  const problemIn = (given) => table.problemIn(given, new UnmetOptions(undefined, true))
  assert.is(problemIn({ ttl: 1, lazy: 1, tiered: false, sse: false, constructor: 1 }), undefined)
  assert.equal(problemIn({ ttl: 'x' }), { name: 'ttl', value: 'x', reason: undefined })
  assert.equal([problemIn({ tiered: true }).reason, problemIn({ sse: true }).reason], ['No.', 'Plain.'])
})

test('a peer that is not strict reports an unmet option once', () => {
  const events = []
  const lenient = new UnmetOptions({ emit: (event) => events.push(event) }, false)
  for (const sse of [false, true, true]) assert.is(table.problemIn({ sse }, lenient), undefined)
  assert.equal(events, [{ type: 'option-unmet', protocol: 'X', option: 'sse', reason: 'Plain.' }])
})

test.run()
