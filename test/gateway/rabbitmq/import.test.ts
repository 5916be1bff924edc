/** Definitions of a RabbitMQ, imported into a peer, as its former clients find them. */
import * as assert from 'uvu/assert'
import { exportDefinitions, importDefinitions } from '../../../node/amqp.ts'
import { isError } from '../../../node/index.ts'
import { suite } from '../../helper/suite.ts'
import { channelTo, endpointOf, received, textsOf } from '../amqp091/endpoint.ts'
import { exported } from './definitions.ts'

const test = suite('gateway')

test('clients of a RabbitMQ find their exchanges, queues and bindings after an import', async ({ use }) => {
  const endpoint = await endpointOf(use)
  const { peer } = endpoint
  const { skipped, ...counts } = await importDefinitions({ peer, definitions: exported })
  assert.equal(counts, { exchanges: 4, queues: 3, bindings: 5 })
  assert.equal(
    skipped.map(({ what, name }) => `${what} ${name}`),
    ['exchange later', 'queue log', 'queue passing', 'binding orders to log', 'user guest', 'permission guest'],
  )

  const channel = await channelTo(use, endpoint)
  await channel.assertExchange('orders', 'topic', { alternateExchange: 'lost' })
  await channel.assertQueue('eu', { messageTtl: 60_000 })
  await channel.assertQueue('rest')
  channel.publish('orders', 'eu.new', Buffer.from('routed'))
  channel.publish('orders', 'us', Buffer.from('alternate'))
  channel.publish('kinds', '', Buffer.from('by its size'), { headers: { size: 3 } })
  assert.equal(textsOf(await received(channel, 'eu', 1)), ['routed'])
  assert.equal(textsOf(await received(channel, 'rest', 2)).sort(), ['alternate', 'by its size'])

  const inShop = await channelTo(use, endpoint, '/shop')
  inShop.publish('my orders', 'k', Buffer.from('of a shop'))
  assert.equal(textsOf(await received(inShop, 'my queue', 1)), ['of a shop'])
})

test('a second import changes nothing, and says the same', async ({ use }) => {
  const { peer } = await endpointOf(use)
  const first = await importDefinitions({ peer, definitions: exported })
  const exchanges = await peer.exchanges()
  assert.equal(await importDefinitions({ peer, definitions: exported }), first)
  assert.equal(await peer.exchanges(), exchanges)
})

test('a queue that a program declared with its type is taken as it is', async ({ use }) => {
  const endpoint = await endpointOf(use)
  const channel = await channelTo(use, endpoint)
  await channel.assertQueue('rest', { arguments: { 'x-queue-type': 'classic' } })
  assert.is((await importDefinitions({ peer: endpoint.peer, definitions: exported })).queues, 3)
  // Programs may also leave the usual type out.
  await channel.assertQueue('rest')
})

test('the entries of a single vhost belong to the one that was exported', async ({ use }) => {
  const { peer } = await endpointOf(use)
  const queues = [{ name: 'jobs', durable: true, auto_delete: false, arguments: [] }]
  const exchanges = [{ name: 'work', type: 'fanout', durable: true, auto_delete: false, arguments: {} }]
  const bindings = [{ source: 'work', destination: 'jobs', destination_type: 'queue', routing_key: '', arguments: {} }]
  const definitions = { original_vhost_name: 'shop', queues, exchanges, bindings, later_versions: 1 }
  assert.equal((await importDefinitions({ peer, definitions })).skipped, [])
  const [only] = await peer.exchanges()
  assert.equal([only?.name, only?.bindings[0]?.name], ['vhost-shop.work', 'vhost-shop.jobs'])
})

test('definitions that are wrong or contradict what exists are refused before anything changes', async ({ use }) => {
  const endpoint = await endpointOf(use)
  const { peer } = endpoint
  const channel = await channelTo(use, endpoint)
  await channel.assertQueue('rest', { messageTtl: 5 })
  const refusal = async (definitions: unknown) => {
    const error = await importDefinitions({ peer, definitions }).catch((error: unknown) => error)
    assert.ok(isError(error, 'InvalidOption'), String(error))
    return error.message
  }
  assert.match(await refusal(exported), "inequivalent arg 'x-message-ttl' for queue 'rest'")
  assert.match(await refusal({ name: 'a package' }), 'neither exchanges nor queues')
  assert.match(await refusal([]), 'neither exchanges nor queues')
  assert.match(await refusal({ ...exported, queues: [{ durable: true }] }), 'queues[0].name')
  assert.equal(await peer.exchanges(), [])
})

test('an export has everything that was imported, and makes the same mesh again', async ({ use }) => {
  const [first, second] = [await endpointOf(use), await endpointOf(use)]
  await importDefinitions({ peer: first.peer, definitions: exported })
  const passing = await channelTo(use, first)
  await passing.bindQueue((await passing.assertQueue('', { exclusive: true })).queue, 'orders', '#')
  await first.peer.users.add('shop', { password: 'secret' })
  await first.peer.users.setRights('shop', 'shop', { read: '.*' })
  const definitions = await exportDefinitions({ peer: first.peer })
  assert.equal(
    ['exchanges', 'queues', 'bindings', 'policies', 'users', 'permissions'].map((list) => definitions[list].length),
    [4, 3, 5, 1, 1, 1],
  )
  assert.equal((await importDefinitions({ peer: second.peer, definitions })).skipped, [])
  assert.equal(await exportDefinitions({ peer: second.peer }), definitions)
})

test.run()
