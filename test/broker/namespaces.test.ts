/** Managing namespaces, alternate exchanges and administrators through any peer of a cluster. */
import * as assert from 'uvu/assert'
import { connectPeer, createPeer, type Peer, startGateway } from '../../node/index.ts'
import { acquainted, codeOf, meshOf } from '../helper/mesh.ts'
import { suite, type TestTools } from '../helper/suite.ts'
import { until } from '../helper/until.ts'

const test = suite('broker')
const slow = { deadlineMs: 90_000 }
const empty = {
  quota: {},
  topics: [],
  queues: [],
  exchanges: [],
  logs: [],
  policies: [],
  users: [],
  schemas: [],
  retained: 0,
}

async function clientOf(use: TestTools['use'], peer: Peer): Promise<Peer> {
  const { address, token } = use(await startGateway({ peer }))
  return use(await connectPeer({ api: address, token }))
}

const namesOn = async (peer: Peer) => (await peer.namespaces.list()).map(({ name }) => name).join(' ')

test(
  'a namespace is created, listed and deleted with its contents through different peers',
  async ({ use }) => {
    const peers = await meshOf(use, 3)
    await acquainted(peers)
    const [first, second] = peers
    const third = await clientOf(use, peers[2])
    assert.equal(await third.namespaces.create('a/b', { maxQueues: 5 }), {
      ...empty,
      name: 'a/b',
      quota: { maxQueues: 5 },
    })
    // Nobody creates `shop`.
    const shop = first.namespace('shop')
    await shop.topic('news').publish(1)
    await shop.queue('jobs').send(1)
    await shop.exchange('orders', { type: 'fanout' })
    await shop.log('ledger').create()
    await first.users.add('ann')
    await first.users.setRights('ann', 'shop', { read: '.*' })
    await first.users.setRights('ann', '/', { read: '.*' })
    const policy = { namespace: 'shop', name: 'short', pattern: '', priority: 0, rules: { maxLength: 9 }, source: {} }
    await first.broker.setPolicy('shop', 'short', policy)
    await first.topic('news').publish('outside')
    const contents = { topics: ['news'], queues: ['jobs'], exchanges: ['orders'], logs: ['ledger'] }
    const expected = JSON.stringify({ name: 'shop', ...empty, ...contents, policies: ['short'], users: ['ann'] })
    const shown = async () => JSON.stringify(await third.namespaces.get('shop').catch(() => undefined))
    await until(async () => (await shown()) === expected, 15_000, 'the contents of shop')
    await until(async () => (await namesOn(second)) === '/ a/b shop', 15_000, 'all namespaces')

    assert.is(await codeOf(third.namespaces.delete('shop')), 'InvalidOption')
    assert.is(await codeOf(third.namespaces.delete('/', { force: true })), 'InvalidOption')
    assert.is(await shown(), expected)
    await third.namespaces.delete('shop', { force: true })
    await second.namespaces.delete('a/b')
    for (const peer of peers) await until(async () => (await namesOn(peer)) === '/', 15_000, 'the deletions')
    assert.equal(await first.namespaces.get('/'), { ...empty, name: '/', topics: ['news'], users: ['ann'] })
    assert.equal([await first.logs(), await first.exchanges(), await first.users.quotas()], [[], [], {}])
  },
  slow,
)

test('an unknown namespace is an error, and asking for it does not create it', async ({ use }) => {
  const [peer] = await meshOf(use, 1)
  for (const { namespaces } of [peer, await clientOf(use, peer)]) {
    const calls = [
      () => namespaces.get('typo'),
      () => namespaces.configure('typo', { maxQueues: 1 }),
      () => namespaces.delete('typo'),
      () => namespaces.create(''),
      () => namespaces.create('typo', { maxQueues: -1 }),
    ]
    for (const call of calls) assert.is(await codeOf(call()), 'InvalidOption')
  }
  assert.is(await namesOn(peer), '/')
})

test('empty namespaces, quotas, alternate exchanges and administrators survive a restart', async ({ use, dir }) => {
  const options = { data: dir(), discover: false }
  const before = use(await createPeer(options))
  const client = await clientOf(use, before)
  await client.namespaces.create('empty')
  await client.namespaces.create('shop', { maxQueues: 5, maxConnections: 6 })
  assert.equal((await client.namespaces.configure('shop', { maxQueues: null })).quota, { maxConnections: 6 })
  const orders = await client.namespace('shop').exchange('orders', { type: 'direct' })
  assert.equal(await orders.configure({ alternate: 'lost' }), { type: 'direct', alternate: 'lost' })
  await client.users.add('ann', { password: 'secret' })
  await client.users.setRights('ann', 'shop', { read: '.*' })
  const [ann] = await client.users.list()
  await client.users.setAdministrator('ann', true)
  await before.close()

  const peer = use(await createPeer(options))
  assert.is(await namesOn(peer), '/ empty shop')
  assert.equal(await peer.users.quotas(), { shop: { maxConnections: 6 } })
  assert.equal(await peer.users.list(), [{ ...ann, administrator: true }])
  await peer.users.remove('ann')
  await peer.users.add('ann')
  assert.is((await peer.users.list())[0]?.administrator, false)

  const shop = peer.namespace('shop')
  await shop.exchange('lost', { type: 'fanout' })
  await shop.queue('unrouted').bind('lost')
  const exchange = await shop.exchange('orders')
  assert.is((await exchange.publish(1)).queues, 1)
  assert.equal(await exchange.configure({ alternate: null }), { type: 'direct' })
  assert.is((await exchange.publish(1)).queues, 0)
})

test.run()
