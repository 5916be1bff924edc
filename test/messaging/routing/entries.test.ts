import * as assert from 'uvu/assert'
import type { PeerId, TopicName } from '../../../node/base/types.ts'
import type { Entry } from '../../../node/cluster/registry/entry.ts'
import { bindingEntryOf, bindingIn, isOver } from '../../../node/messaging/routing/entries.ts'
import { suite } from '../../helper/suite.ts'

const test = suite('exchange entries')
const [orders, replies] = ['orders', 'replies'] as TopicName[] as [TopicName, TopicName]
const entry = (name: string, value: string, time: number): Entry => {
  return { name, value, time, tick: 0, author: 'a' as PeerId, bytes: new Uint8Array() }
}

test('a binding has one entry, whatever the order of its headers', () => {
  const to = { to: 'queue', name: replies } as const
  const name = bindingEntryOf(orders, to, { route: '', headers: { a: '1', b: '2' } })
  assert.is(bindingEntryOf(orders, to, { route: '', headers: { b: '2', a: '1' } }), name)
  assert.is.not(bindingEntryOf(orders, to, { route: '', headers: { a: '1' } }), name)
  const binding = bindingIn(entry(name, '{"route":"","later":1}', 5))
  assert.equal(binding, { entry: name, source: orders, to: 'queue', name: replies, route: '', time: 5 })
})

test('entries of what is gone may be forgotten, so short-lived queues do not fill the registry', () => {
  const name = bindingEntryOf(orders, { to: 'queue', name: replies }, { route: 'a' })
  const gone = (queue: number, exchange: number) => ({ queue: () => queue, exchange: () => exchange })
  const value = '{"route":"a"}'
  assert.not(isOver(entry(name, value, 10), gone(9, 9)))
  assert.ok(isOver(entry(name, value, 10), gone(10, 0)), 'its queue was deleted')
  assert.ok(isOver(entry(name, value, 10), gone(0, 10)), 'its exchange was deleted')
  assert.ok(isOver(entry(name, '', 10), gone(0, 0)), 'it was removed')
  assert.ok(isOver(entry('exchange/orders', '{"type":"fanout"}', 10), gone(0, 11)))
  assert.not(isOver(entry('topic/orders', '{}', 10), gone(11, 11)))
})

test.run()
