import fc from 'fast-check'
import * as assert from 'uvu/assert'
import { type JmsFields, jmsHeadersOf, jmsPartsIn } from '../../../node/base/message/jms.ts'
import { javaTextOf, propertyOfValue, type TypedValue, typedValueOf } from '../../../node/base/message/values.ts'
import { matchesHeaders } from '../../../node/messaging/routing/matcher.ts'
import { suite } from '../../helper/suite.ts'

const test = suite('message')
const fields: JmsFields = { priority: 4, isPersistent: true, timestamp: undefined, expiration: 0 }

const of = <T>(type: string, values: fc.Arbitrary<T>) => values.map((value) => ({ type, value }) as TypedValue)
const anyValue = fc.oneof(
  of('boolean', fc.boolean()),
  of('byte', fc.integer({ min: -128, max: 127 })),
  of('short', fc.integer({ min: -32_768, max: 32_767 })),
  of('int', fc.integer()),
  of('long', fc.bigInt({ min: -(2n ** 63n), max: 2n ** 63n - 1n })),
  of('float', fc.float()),
  of('double', fc.oneof(fc.double(), fc.integer())),
  of('string', fc.string()),
)

test('each of the eight types of JMS comes back exactly, under any name', () => {
  const anyName = fc.constantFrom('a', 'type', 'correlation-id', 'grapevine-types', 'constructor')
  fc.assert(
    fc.property(anyName, anyValue, fc.constantFrom(undefined, 'order'), (name, value, type) => {
      const parts = jmsPartsIn(jmsHeadersOf({ ...fields, type }, [[name, propertyOfValue(value)]]))
      const [found, ...others] = parts.properties.map(([name, property]) => ({ name, ...typedValueOf(property) }))
      assert.equal([found?.name, found?.type, parts.fields.type, others], [name, value.type, type, []])
      assert.ok(Object.is(found?.value, value.value))
    }),
    { numRuns: 5_000, seed: 1 },
  )
})

test('the types keep the format of released peers, so a binding matches a number of any width', () => {
  const headers = jmsHeadersOf(fields, [['n', propertyOfValue({ type: 'double', value: 5 })]])
  assert.equal(headers, { n: '5', 'grapevine-types': '{"n":"number"}', 'grapevine-widths': '{"n":"double"}' })
  assert.ok(matchesHeaders({ headers: { n: '5' }, match: 'all', types: { n: 'number' } }, headers))
})

test('the receiver sees the expiration of the sender, and a dead letter has none', () => {
  const headers = { ...jmsHeadersOf({ ...fields, expiration: 5_000 }, []), 'grapevine-expires': '5001' }
  assert.is(jmsPartsIn(headers).fields.expiration, 5_000)
  assert.is(jmsPartsIn({ ...headers, 'grapevine-dead-reason': 'expired' }).fields.expiration, 0)
})

test('numbers are formatted as Java formats them', () => {
  const texts = [5, -0, 0.001, 1e7, 1.5e-4, Number.NaN].map((value) => javaTextOf({ type: 'double', value }))
  assert.equal(texts, ['5.0', '-0.0', '0.001', '1.0E7', '1.5E-4', 'NaN'])
})

test.run()
