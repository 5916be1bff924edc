import fc from 'fast-check'
import * as assert from 'uvu/assert'
import type { TopicName } from '../../../node/base/types.ts'
import type { Binding } from '../../../node/messaging/routing/entries.ts'
import { matcherOf, matchesHeaders } from '../../../node/messaging/routing/matcher.ts'
import { suite } from '../../helper/suite.ts'

const test = suite('matcher')

const bindingTo = (name: string, route = ''): Binding => ({
  entry: name,
  source: 'orders' as TopicName,
  time: 1,
  to: 'queue',
  name: name as TopicName,
  route,
})

test('headers match as RabbitMQ documents it', () => {
  const name = fc.constantFrom('a', 'b', 'x-a')
  const wanted = fc.dictionary(name, fc.constantFrom('1', '2', true as const))
  const given = fc.dictionary(name, fc.constantFrom('1', '2'))
  const match = fc.constantFrom('all', 'any', 'all-with-x', 'any-with-x')
  fc.assert(
    fc.property(wanted, given, match, (headers, message, match) => {
      const compared = Object.entries(headers).filter(([name]) => match.endsWith('-x') || !name.startsWith('x-'))
      const isMet = ([name, value]: [string, string | true]) =>
        value === true ? message[name] !== undefined : message[name] === value
      const expected = match.startsWith('all') ? compared.every(isMet) : compared.some(isMet)
      assert.is(matchesHeaders({ headers, match }, message), expected)
    }),
    { seed: 1, numRuns: 2_000 },
  )
})

test('consistent hashing shares keys by weight, and a new queue takes only from the others', () => {
  const matcher = matcherOf('consistent-hash')
  const keys = Array.from({ length: 20_000 }, (_, at) => `order-${at}`)
  const queueOf = (key: string) => {
    const found = new Set<Binding>()
    matcher.match({ route: '', key, headers: {} }, found)
    assert.is(found.size, 1)
    return [...found][0]?.name as string
  }
  for (const [name, weight] of [
    ['a', '1'],
    ['b', '2'],
    ['c', '1'],
  ] as const)
    matcher.add(bindingTo(name, weight))
  const before = keys.map(queueOf)
  const share = (name: string) => before.filter((each) => each === name).length / keys.length
  for (const [name, wanted] of [
    ['a', 0.25],
    ['b', 0.5],
    ['c', 0.25],
  ] as const)
    assert.ok(Math.abs(share(name) - wanted) < 0.02, `${name} has ${share(name)}`)
  matcher.add(bindingTo('d'))
  const moved = keys.filter((key, at) => queueOf(key) !== before[at])
  assert.ok(moved.every((key) => queueOf(key) === 'd'))
  assert.ok(Math.abs(moved.length / keys.length - 0.2) < 0.02, `${moved.length} moved`)
})

test.run()
