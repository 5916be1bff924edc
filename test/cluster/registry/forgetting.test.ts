import * as assert from 'uvu/assert'
import { limits } from '../../../node/base/limits.ts'
import type { TopicName } from '../../../node/base/types.ts'
import { refusal } from '../../helper/refusal.ts'
import { suite, type TestTools } from '../../helper/suite.ts'
import { lower, Registries, type Site } from './registries.ts'

const test = suite('registry')
const [kept, deleted, other] = ['kept', 'deleted', 'other'] as [TopicName, TopicName, TopicName]
const binding = 'binding/queue/kept/events/0123456789abcdef'

/** Two connected registries that have the queues `kept` and `deleted`, and a binding. */
async function pair(use: TestTools['use']): Promise<[Registries, Site, Site]> {
  const mesh = use(new Registries())
  const [a, b] = [await mesh.start(), await mesh.start()]
  mesh.connect(a, b)
  for (const queue of [kept, deleted]) await a.queues.set(queue, 'amqp', '{}')
  await a.exchange.publish(await a.registry.put(binding, '{"route":""}'))
  await mesh.agree()
  return [mesh, a, b]
}

/** Deletes `deleted` and the binding, and then so much more that both deletions are forgotten. */
async function deleteAndForget(mesh: Registries, site: Site): Promise<void> {
  await site.topics.delete(deleted)
  void site.exchange.publish(await site.registry.put(binding, ''))
  await mesh.churn(site, 'reply', limits.registryEndedMax)
  await mesh.pass(limits.registryEndedMsMin + 2 * limits.shuffleMs)
  assert.is(site.topics.deletedAt(deleted), 0, 'the deletion is forgotten')
}

test('deleted names leave the memory at once, and are still known after a restart', async ({ use }) => {
  lower(use, { registryEntriesMax: 150 })
  const [mesh, a, b] = await pair(use)
  await a.topics.delete(deleted)
  await mesh.churn(a, 'reply', 600)
  await mesh.agree()
  await mesh.stop(b)
  for (const { registry, topics, queues, alerts } of [a, await mesh.start(b)]) {
    assert.equal(registry.counts, { live: 2, ended: 1_202 })
    assert.equal(registry.total, a.registry.total)
    assert.ok(topics.isDeleted(deleted))
    assert.equal(queues.names('amqp'), [kept])
    assert.equal(alerts, [])
  }
})

test('a deletion ends the settings of the groups, copies and bindings of its topic', async ({ use }) => {
  const { registry } = await use(new Registries()).start()
  for (const name of ['topic/kept', 'topic/$groups.kept.mail', 'copies/kept', 'topic/$logs.12'])
    await registry.put(name, '{}')
  await registry.put(binding, '{"route":""}')
  await registry.put('exchange/gone', '{"type":"fanout"}')
  const { time } = await registry.put('binding/exchange/gone/events/1', '{"route":""}')
  await registry.put('gone-exchange/gone', '', time)
  for (const topic of [kept, '$logs.12.0']) await registry.put(`gone/${topic}`, '', time)
  assert.equal([...registry.names('')], [])
})

test('all peers forget the same entries, send nothing more, and revive nothing', async ({ use }) => {
  lower(use, { registryEndedMax: 200 })
  const [mesh, a, b] = await pair(use)
  await deleteAndForget(mesh, a)
  const newcomer = await mesh.start()
  mesh.connect(newcomer, b)
  await mesh.agree()
  await mesh.stop(a)
  const restarted = await mesh.start(a)
  assert.equal(restarted.registry.total, b.registry.total)
  mesh.connect(restarted, b)
  await mesh.pass(limits.shuffleMs)
  const before = mesh.sentBytes
  await mesh.pass(6 * limits.shuffleMs)
  assert.ok(mesh.sentBytes - before < 6 * 3 * 250, 'only prints are sent')
  for (const { registry, queues, alerts } of [restarted, b, newcomer]) {
    assert.ok(registry.counts.ended <= 200)
    assert.equal([queues.names('amqp'), registry.get(binding), alerts], [[kept], undefined, []])
  }
})

test('a peer that missed forgotten deletions drops what they ended, keeps its own news, and says so', async ({
  use,
}) => {
  lower(use, { registryEndedMax: 200 })
  const [mesh, a, b] = await pair(use)
  mesh.disconnect(b)
  await mesh.pass(1_000)
  await b.queues.set(other, 'amqp', '{}')
  await mesh.stop(b)
  await mesh.pass(1_000)
  await deleteAndForget(mesh, a)
  const back = await mesh.start(b)
  mesh.connect(back, a)
  await mesh.agree()
  for (const { registry, queues } of [a, back])
    assert.equal([queues.names('amqp').sort(), registry.get(binding)], [[kept, other], undefined])
  assert.match(back.alerts.join('\n'), /^registryEndedMax: This peer was offline or was restored/)
  assert.match(a.alerts.join('\n'), /older than all remembered deletions, such as queue\/other\/amqp/)
})

test('a peer that joins another mesh with an older horizon keeps all its entries', async ({ use }) => {
  lower(use, { registryEndedMax: 200 })
  const [mesh, a, b] = await pair(use)
  await mesh.stop(a)
  await mesh.stop(b)
  const stranger = await mesh.start()
  await mesh.pass(1_000)
  await deleteAndForget(mesh, stranger)
  mesh.connect(await mesh.start(a), stranger)
  await mesh.agree()
  assert.equal(stranger.queues.names('amqp').sort(), [deleted, kept])
})

test('a peer that was away shortly gets the deletions that it missed, not all of a large registry', async ({ use }) => {
  const [mesh, a, b] = await pair(use)
  await mesh.churn(a, 'old', 1_500)
  await mesh.pass(2 * limits.clockAheadMsMax)
  await mesh.churn(a, 'recent', 1)
  await mesh.stop(b)
  await a.topics.delete(deleted)
  await mesh.churn(a, 'missed', 200)
  const [back, before] = [await mesh.start(b), mesh.sentBytes]
  mesh.connect(back, a)
  await mesh.agree(2_000)
  assert.ok(back.topics.isDeleted(deleted))
  assert.ok(mesh.sentBytes - before < 600 * 160, `${mesh.sentBytes - before} bytes`)
})

test('an old deletion that a large registry has lost on disk comes back from a friend', async ({ use }) => {
  const [mesh, a, b] = await pair(use)
  await a.topics.delete(deleted)
  await mesh.churn(a, 'old', 600)
  await mesh.pass(2 * limits.clockAheadMsMax)
  await mesh.churn(a, 'recent', 1)
  await mesh.stop(b)
  await b.state.put('registry/gone/deleted', new Uint8Array([10, 200]))
  const back = await mesh.start(b)
  assert.equal(back.alerts, ['skipped gone/deleted'])
  mesh.connect(back, a)
  await mesh.agree()
  assert.ok(back.topics.isDeleted(deleted))
})

test('a full registry refuses new names of its writer, and takes changes, deletions and entries of others', async ({
  use,
}) => {
  lower(use, { registryEntriesMax: 4 })
  const [mesh, a, b] = await pair(use)
  mesh.disconnect(b)
  await a.queues.set('of-a' as TopicName, 'amqp', '{}')
  await b.queues.set('of-b' as TopicName, 'amqp', '{}')
  const error = await refusal(a.queues.set(other, 'amqp', '{}'))
  assert.is(error.code, 'RegistryFull')
  assert.match(error.message, /queue\/other\/amqp was not saved.* Delete queues/)
  assert.is(a.queues.get(other, 'amqp'), undefined)
  assert.match(a.alerts.join('\n'), /^registryEntriesMax: The registry is full/)
  await a.queues.set(kept, 'amqp', '{"changed":true}')
  mesh.connect(a, b)
  await mesh.agree()
  assert.equal([a.registry.counts.live, b.queues.get(kept, 'amqp')], [5, '{"changed":true}'])
  for (const queue of [kept, deleted]) await a.topics.delete(queue)
  await a.queues.set(other, 'amqp', '{}')
})

test('a registry far beyond its limit reports that it refuses entries of others', async ({ use }) => {
  lower(use, { registryEntriesMax: 3, registryOverfillMax: 1 })
  const [mesh, a, b] = await pair(use)
  void a.exchange.publish(await a.registry.put('member/a', '{}', 0, { mayOverfill: true }))
  await mesh.pass(1)
  assert.match(b.alerts.join('\n'), /^registryOverfillMax: .* such as member\/a/)
})

test('temporary queues of peers that are gone do not fill the registry, and are forgotten in time', async ({ use }) => {
  lower(use, { registryEntriesMax: 50, registryEndedMax: 40 })
  const [mesh, a, b] = await pair(use)
  for (let i = 0; i < 47; i++) void b.exchange.publish(await b.registry.put(`temporary/reply-${i}`, `${i} `))
  await mesh.agree()
  assert.is((await refusal(a.queues.set(other, 'amqp', '{}'))).code, 'RegistryFull')
  await mesh.stop(b)
  await a.queues.set(other, 'amqp', '{}')
  await mesh.pass(limits.registryEndedMsMin + 2 * limits.shuffleMs)
  assert.ok([...a.registry.names('temporary/')].length <= 40)
  assert.equal(a.queues.names('amqp').sort(), [deleted, kept, other])
})

test.run()
