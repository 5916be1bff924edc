/** The effects of the requests that only tools such as pulsar-admin and Terraform send. */
import * as assert from 'uvu/assert'
import { anybody } from '../../../node/broker/permissions.ts'
import { brokerOf } from '../../../node/gateway/contract.ts'
import { connectPeer, startGateway } from '../../../node/index.ts'
import { servePulsar } from '../../../node/pulsar.ts'
import { servePulsarAdmin } from '../../../node/pulsar-admin.ts'
import { codeOf, peerOf } from '../../helper/mesh.ts'
import { suite } from '../../helper/suite.ts'
import { until } from '../../helper/until.ts'
import { changeLimits } from '../kafka/tools.ts'
import { PulsarClient, pulsarMesh } from '../pulsar/client.ts'
import { fill, upTo } from './bench.ts'

const test = suite('pulsar admin tools')
const slow = { deadlineMs: 90_000 }
const topic = 'persistent/public/default/t'

async function adminAt(use, peer, options = {}) {
  const { endpoint } = use(await servePulsarAdmin({ peer, listen: '127.0.0.1:0', ...options }))
  return async (request, body) => {
    const [method, path] = request.split(' ')
    const headers = { authorization: 'Bearer root:secret' }
    const response = await fetch(`${endpoint}/admin/v2/${path}`, { method, headers, body: JSON.stringify(body) })
    return response.status === 200 ? response.json() : response.status
  }
}

async function meshWithAdmin(use) {
  const mesh = await pulsarMesh(use)
  return { ...mesh, admin: await adminAt(use, mesh.peers[2]) }
}

test('the peer names its cluster and a broker', async ({ use }) => {
  const admin = await adminAt(use, await peerOf(use))
  assert.equal([(await admin('GET brokers/configuration/runtime')).clusterName], await admin('GET clusters'))
  assert.match((await admin('GET brokers/leaderBroker')).serviceUrl, /^http:\/\/127.0.0.1:\d+$/)
})

test(
  'truncating removes all messages, and the size of a backlog counts from a message id',
  async ({ use }) => {
    const { clients, admin } = await meshWithAdmin(use)
    assert.is(await admin(`PUT ${topic}/subscription/s`), 204)
    const producer = await clients[0].producer('t')
    const ids = []
    for (const _ of upTo(3))
      ids.push(await producer.send(crypto.getRandomValues(Buffer.alloc(5_000)).toString('base64')))
    const sizes = await Promise.all(ids.map((id) => admin(`PUT ${topic}/backlogSize`, id)))
    assert.ok(sizes[0] > sizes[1] && sizes[1] > sizes[2] && sizes[2] > 4_000, String(sizes))
    assert.is((await admin(`POST ${topic}/subscription/s/analyzeBacklog`)).messages, 3)
    assert.is(await admin(`DELETE ${topic}/truncate`), 204)
    assert.is((await admin(`GET ${topic}/stats`)).subscriptions.s.msgBacklog, 0)
    await producer.send('later')
    for (const name of ['s', 'new'])
      assert.is(String((await (await clients[1].consumer('t', name)).take(1))[0].value), 'later')
  },
  slow,
)

test('a grant on a topic allows only that topic, and concurrent grants all count', async ({ use }) => {
  const peer = await peerOf(use)
  await peer.users.add('ann', { password: 'secret' })
  const admin = await adminAt(use, peer, { users: { root: 'secret' } })
  const { address } = use(await servePulsar({ peer, listen: '127.0.0.1:0' }))
  const names = ['t', 'a.b', 'axb', 't2']
  for (const name of names) await admin(`PUT persistent/public/default/${name}`)
  await Promise.all(
    names.slice(0, 2).map((name) => admin(`POST persistent/public/default/${name}/permissions/ann`, ['produce'])),
  )
  const client = await PulsarClient.open(use, address, { token: 'ann:secret' })
  const outcomes = () => Promise.all(names.map(async (name) => (await codeOf(client.producer(name))) === 'none'))
  assert.equal(await outcomes(), [true, true, false, false])
  assert.is(await codeOf(client.consumer('t', 's')), 'AuthorizationError')
  assert.equal(await admin(`GET ${topic}/permissions`), { ann: ['produce'] })
  assert.equal(await admin('GET namespaces/public/default/permissions'), {})
  assert.equal(
    [await admin(`DELETE ${topic}/permissions/ann`), await admin(`DELETE ${topic}/permissions/ann`)],
    [204, 412],
  )
  assert.equal(await outcomes(), [false, true, false, false])
})

test('a grant covers no queue of that name, and ends however its topic is deleted', async ({ use }) => {
  const peer = await peerOf(use)
  await peer.users.add('ann', { password: 'secret' })
  const admin = await adminAt(use, peer, { users: { root: 'secret' } })
  assert.is(await admin(`POST ${topic}/permissions/ann`, ['consume']), 404)
  await admin(`PUT ${topic}`)
  await admin(`POST ${topic}/permissions/ann`, ['produce', 'consume'])
  await peer.queue('t').send('private')
  const { address: api } = use(await startGateway({ peer }))
  const ann = use(await connectPeer({ api, user: 'ann', password: 'secret' }))
  assert.equal(
    [await codeOf(ann.queue('t').receive()), await codeOf(ann.queue('t').send(1))],
    ['ApiFailed', 'ApiFailed'],
  )

  const { address } = use(await servePulsar({ peer, listen: '127.0.0.1:0' }))
  const client = await PulsarClient.open(use, address, { token: 'ann:secret' })
  assert.is(await codeOf(client.producer('t')), 'none')
  await peer.log('t').delete()
  await admin(`PUT ${topic}`)
  assert.equal(
    [await codeOf(client.producer('t')), await admin(`GET ${topic}/permissions`)],
    ['AuthorizationError', {}],
  )
})

test("deleting a topic ends its grants, but not an operator's pattern", async ({ use }) => {
  const peer = await peerOf(use)
  for (const name of ['ann', 'bob']) await peer.users.add(name, { password: 'secret' })
  await peer.users.setRights('bob', '/', { write: '^t$' })
  const admin = await adminAt(use, peer, { users: { root: 'secret' } })
  await admin(`PUT ${topic}`)
  await admin(`POST ${topic}/permissions/ann`, ['consume'])
  assert.equal(await admin(`GET ${topic}/permissions`), { ann: ['consume'], bob: ['produce'] })
  for (const method of ['DELETE', 'PUT']) assert.is(await admin(`${method} ${topic}`), 204)
  assert.equal(await admin(`GET ${topic}/permissions`), { bob: ['produce'] })
})

test(
  'the consumers on all peers share the dispatch rate, and each subscription gets its part',
  async ({ use }) => {
    const { clients, admin } = await meshWithAdmin(use)
    assert.is(await admin('POST namespaces/public/default/dispatchRate', { dispatchThrottlingRateInMsg: 20 }), 204)
    for (const name of ['a', 'b']) await admin(`PUT ${topic}/subscription/${name}`)
    await fill(clients[0], 't', ...upTo(60))
    const began = performance.now()
    const groups = await Promise.all(
      ['a', 'b'].map((name) => Promise.all(clients.map((each) => each.consumer('t', name)))),
    )
    const counts = () => groups.map((all) => all.reduce((sum, { received }) => sum + received.length, 0))
    await until(() => counts().includes(60), 60_000)
    assert.ok(Math.min(...counts()) > 30, String(counts()))
    await until(() => counts().every((count) => count === 60), 60_000)
    // Each subscription may begin with the allowance of one second.
    assert.ok(performance.now() - began > 1_000 * ((120 - 40) / 20 - 0.5))
  },
  slow,
)

test(
  'a subscription expires only after its time without consumers',
  async ({ use }) => {
    changeLimits(use, { logUnusedLookMs: 200 })
    const { peers, clients, admin } = await meshWithAdmin(use)
    await admin(`PUT ${topic}/subscription/unused`)
    const [, leaving] = await Promise.all(['used', 'left'].map((name) => clients[0].consumer('t', name)))
    await peers[0].log('own').create()
    await clients[0].consumer('own', 's').then((each) => each.close())
    await brokerOf(peers[0], 'test').enter(anybody, '/').logs.setDefaults({ groupsUnusedMs: 2_000 })
    const listed = async (path = topic) => String((await admin(`GET ${path}/subscriptions`)).sort())
    await until(async () => (await listed()) === 'left,used', 10_000)
    const leftAt = performance.now()
    await leaving.close()
    await until(async () => (await listed()) === 'used', 30_000)
    assert.ok(performance.now() - leftAt >= 2_000)
    assert.is(await listed('persistent/public/default/own'), 's')
  },
  slow,
)

test.run()
