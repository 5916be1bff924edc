import * as assert from 'uvu/assert'
import { z } from 'zod'
import type { PeerEvent, TopicName } from '../../../node/base/types.ts'
import { signingKeyOf } from '../../../node/base/wire/key.ts'
import { signEntry } from '../../../node/cluster/registry/entry.ts'
import { brokerOf } from '../../../node/gateway/contract.ts'
import { openState } from '../../../node/storage/store/state.ts'
import { addressesOf, codeOf, eventsOf, peerOf, peerOn } from '../../helper/mesh.ts'
import { suite } from '../../helper/suite.ts'
import { until } from '../../helper/until.ts'
import { lower, Registries } from './registries.ts'

const test = suite('registry')
const key = signingKeyOf(new Uint8Array(32).fill(7))
const bytesOf = (name: string, value: string) => signEntry(name, value, { time: Date.now(), tick: 0 }, key).bytes
const route = '{"route":""}'

const malformed: Record<string, string> = {
  'binding/queue/not a name/events/1': route,
  'binding/queue/$groups.jobs._queue/events/1': route,
  'binding/queue/jobs/events/2': '{"route":7}',
  'binding/exchange//events/1': route,
  'binding/nowhere/jobs/events/1': route,
  'binding/': route,
  'exchange/not a name': '{"type":"fanout"}',
  'exchange/other': '{"type":"fanout","alternate":"not a name"}',
  'exchange/third': 'null',
  'gone/../jobs': '',
  'gone-exchange/': '',
  'topic/not a name': '{}',
  'topic/jobs': '{"keep":-1}',
  'copies/jobs': '[',
  'queue/not a name/amqp': '{}',
}

const skippedIn = (events: PeerEvent[]) =>
  events.flatMap((event) => (event.type === 'entry-skipped' ? event.entry : []))

test('malformed entries on disk or from a friend are skipped and reported, and the valid ones work', async ({
  use,
}) => {
  const state = await openState(null)
  const entries = { ...malformed, 'exchange/events': '{"type":"fanout"}', 'binding/queue/jobs/events/1': route }
  for (const [name, value] of Object.entries(entries)) await state.put(`registry/${name}`, bytesOf(name, value))
  const first = await peerOn(use, { openState: async () => state })
  const events = [eventsOf(first)]
  const second = await peerOf(use, { join: await addressesOf(first) })
  events.push(eventsOf(second))
  await until(() => events.every((seen) => skippedIn(seen).length >= Object.keys(malformed).length))
  for (const seen of events) assert.equal(skippedIn(seen).sort(), Object.keys(malformed).sort())
  for (const peer of [first, second]) {
    const bindings = [{ to: 'queue', name: 'jobs', route: '' }]
    assert.equal(await peer.exchanges(), [{ name: 'events', type: 'fanout', bindings }])
    assert.is((await (await peer.exchange('events')).publish('job')).queues, 1)
    assert.equal(brokerOf(peer, 'amqp').queueRegistry.names('amqp'), [])
  }
})

test('a peer refuses to write a binding to an invalid name, and one too many', async ({ use }) => {
  const peer = await peerOf(use)
  await peer.exchange('events', { type: 'fanout' })
  assert.is(await codeOf(peer.bindings.bind('not a name' as TopicName, 'events')), 'InvalidTopic')
  lower(use, { registryEntriesMax: 1 })
  assert.is(await codeOf(peer.queue('jobs').bind('events')), 'RegistryFull')
  assert.is(await codeOf(peer.topic('orders').configure({ keep: 1 })), 'RegistryFull')
  assert.ok((await peer.status()).troubles.some((each) => 'limit' in each && each.limit === 'registryEntriesMax'))
})

test('an entry that cannot be opened does not cost the entries that came with it', async ({ use }) => {
  const { registry } = await use(new Registries()).start()
  const { news, fault } = await registry.accept([bytesOf('topic/a\n', '{}'), bytesOf('topic/b', '{}')], 'live')
  assert.equal(
    [news.map(({ name }) => name), fault?.message],
    [['topic/b'], 'an entry of the registry has no valid name'],
  )
  assert.is(await codeOf(registry.put('unknown/a\n', '')), 'InvalidOption')
})

test('a protocol does not get values that lack the shape that it expects', async ({ use }) => {
  const { queues, alerts } = await use(new Registries()).start()
  queues.expect('amqp', z.object({ durable: z.boolean() }))
  for (const [queue, value] of Object.entries({ good: '{"durable":true}', cut: '{"dura', odd: 'null' }))
    await queues.set(queue as TopicName, 'amqp', value)
  for (let twice = 0; twice < 2; twice++) assert.equal(queues.names('amqp'), ['good'])
  assert.equal(alerts, ['skipped queue/cut/amqp', 'skipped queue/odd/amqp'])
})

test.run()
