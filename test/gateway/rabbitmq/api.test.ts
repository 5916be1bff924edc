/** The management API, asked as `rabbitmqadmin` and the tests of client libraries do. */
import * as assert from 'uvu/assert'
import { peerOf } from '../../helper/mesh.ts'
import { suite } from '../../helper/suite.ts'
import { channelTo, endpointOf, received } from '../amqp091/endpoint.ts'
import { type Ask, apiOf } from './api.ts'
import { exported } from './definitions.ts'

const test = suite('gateway')

test('what is declared over HTTP is there for AMQP, and the other way round', async ({ use }) => {
  const endpoint = await endpointOf(use)
  const ask = await apiOf(use, endpoint)
  const queue = { durable: 'true', arguments: { 'x-message-ttl': 60_000 } }
  assert.is((await ask('PUT', '/exchanges/%2F/orders', { type: 'topic', durable: true }))[0], 201)
  assert.is((await ask('PUT', '/queues/%2F/eu', queue))[0], 201)
  assert.is((await ask('PUT', '/queues/%2F/eu', queue))[0], 204)
  assert.match((await ask('PUT', '/queues/%2F/eu', { durable: true }))[1].reason, "inequivalent arg 'x-message-ttl'")
  assert.is((await ask('POST', '/bindings/%2F/e/orders/q/eu', { routing_key: 'eu.*' }))[0], 201)

  const channel = await channelTo(use, endpoint)
  await channel.assertQueue('eu', { messageTtl: 60_000 })
  const message = { routing_key: 'eu.new', payload: 'hello', properties: { correlation_id: 'c', headers: { size: 3 } } }
  assert.equal(await ask('POST', '/exchanges/%2F/orders/publish', message), [200, { routed: true }])
  const [got] = await received(channel, 'eu', 1)
  assert.equal(
    [got?.content.toString(), got?.properties.correlationId, got?.properties.headers],
    ['hello', 'c', { size: 3 }],
  )

  await channel.assertQueue('passing', { durable: false })
  const [, passing] = await ask('GET', '/queues/%2F/passing?columns=name,durable,messages')
  assert.equal(passing, { name: 'passing', durable: false, messages: 0 })
  assert.is((await ask('GET', '/connections'))[1].length, 1)
  const [{ properties_key: key }] = (await ask('GET', '/bindings/%2F/e/orders/q/eu'))[1]
  assert.is((await ask('DELETE', `/bindings/%2F/e/orders/q/eu/${key}`))[0], 204)
  assert.equal(await ask('POST', '/exchanges/%2F/orders/publish', message), [200, { routed: false }])
})

test('messages are got with or without removing them', async ({ use }) => {
  const ask = await apiOf(use, { peer: await peerOf(use) })
  await ask('PUT', '/queues/%2F/jobs', { durable: true })
  for (const payload of ['first', 'second'])
    await ask('POST', '/exchanges/%2F/amq.default/publish', { routing_key: 'jobs', payload, properties: {} })
  const get = async (ackmode: string) => {
    const [, messages] = await ask('POST', '/queues/%2F/jobs/get', { count: '5', ackmode, encoding: 'auto' })
    return messages.map(({ payload, redelivered }: { payload: string; redelivered: boolean }) => [payload, redelivered])
  }
  assert.equal(await get('ack_requeue_true'), [
    ['first', false],
    ['second', false],
  ])
  assert.equal(await get('ack_requeue_false'), [
    ['first', true],
    ['second', true],
  ])
  assert.equal(await get('ack_requeue_false'), [])
  assert.equal((await ask('GET', '/overview?columns=queue_totals.messages'))[1], { queue_totals: { messages: 0 } })
  assert.is((await ask('DELETE', '/queues/%2F/jobs'))[0], 204)
  assert.is((await ask('GET', '/queues/%2F/jobs'))[0], 404)
})

test('definitions are imported and exported, and a vhost goes with all that is in it', async ({ use }) => {
  const ask = await apiOf(use, { peer: await peerOf(use) })
  assert.is((await ask('POST', '/definitions', exported))[1].queues, 3)
  const [, definitions] = await ask('GET', '/definitions')
  assert.equal([definitions.exchanges.length, definitions.queues.length, definitions.bindings.length], [4, 3, 5])
  assert.equal((await ask('POST', '/definitions', definitions))[1].skipped, [])
  assert.is((await ask('DELETE', '/vhosts/shop'))[0], 204)
  assert.equal((await ask('GET', '/vhosts?columns=name'))[1], [{ name: '/' }])
  assert.is((await ask('DELETE', '/vhosts/%2F'))[0], 401)
  assert.is((await ask('GET', '/overview'))[1].object_totals.queues, 2)
})

test('web pages are refused, and so is everybody who is no user where there are users', async ({ use }) => {
  const peer = await peerOf(use)
  const open = await apiOf(use, { peer })
  const statusOf = async (ask: Ask, headers?: Record<string, string>) =>
    (await ask('PUT', '/queues/%2F/jobs', { durable: true }, headers))[0]
  assert.is(await statusOf(open, { origin: 'http://example.com' }), 401)
  assert.is(await statusOf(open, { host: 'example.com' }), 401)
  const closed = await apiOf(use, { peer, users: { ann: 'wonderland' } })
  assert.is(await statusOf(closed), 401)
  const authorization = `Basic ${Buffer.from('ann:wonderland').toString('base64')}`
  assert.is(await statusOf(closed, { authorization, origin: 'null' }), 401)
  assert.is(await statusOf(closed, { authorization }), 201)
})

test('a queue or exchange that is in use stays with if-empty and if-unused', async ({ use }) => {
  const endpoint = await endpointOf(use)
  const [ask, channel] = [await apiOf(use, { peer: endpoint.peer }), await channelTo(use, endpoint)]
  await channel.assertExchange('all', 'fanout')
  for (const queue of ['full', 'used']) await channel.assertQueue(queue)
  await channel.bindQueue('full', 'all', '')
  channel.sendToQueue('full', Buffer.from('x'))
  await channel.waitForConfirms()
  await channel.consume('used', () => undefined)
  const statusOf = async (path: string) => (await ask('DELETE', path))[0]
  assert.is(await statusOf('/queues/%2F/full?if-empty=true'), 400)
  assert.is(await statusOf('/queues/%2F/used?if-unused=true'), 400)
  assert.is(await statusOf('/exchanges/%2F/all?if-unused=true'), 400)
  assert.is(await statusOf('/queues/%2F/used?if-empty=true'), 204)
})

test('a policy limits the queues that match, until it is deleted', async ({ use }) => {
  const endpoint = await endpointOf(use)
  const [ask, channel] = [await apiOf(use, { peer: endpoint.peer }), await channelTo(use, endpoint)]
  await channel.assertQueue('short.kept')
  await channel.checkQueue('short.kept')
  await channel.assertQueue('short.brief', { durable: false, maxLength: 1_000_000 })
  const policy = { pattern: '^short\\.', definition: { 'max-length': 1, overflow: 'reject-publish' } }
  assert.is((await ask('PUT', '/policies/%2F/short', { ...policy, definition: { 'ha-mode': 'all' } }))[0], 400)
  assert.is((await ask('PUT', '/policies/%2F/short', policy))[0], 201)
  await channel.assertQueue('short.later')
  await channel.assertQueue('long')
  const isTaken = (queue: string) =>
    new Promise((resolve) => channel.sendToQueue(queue, Buffer.from('x'), {}, (error) => resolve(!error)))
  for (const queue of ['short.kept', 'short.brief', 'short.later', 'long'])
    assert.equal([await isTaken(queue), await isTaken(queue)], [true, queue === 'long'], queue)
  assert.equal((await ask('GET', '/policies'))[1][0].definition, policy.definition)
  assert.is((await ask('DELETE', '/policies/%2F/short'))[0], 204)
  for (const queue of ['short.kept', 'short.brief', 'short.later']) assert.ok(await isTaken(queue), queue)
})

test.run()
