import { createHmac, randomBytes, X509Certificate } from 'node:crypto'
import { readFileSync } from 'node:fs'
import { get } from 'node:https'
import * as assert from 'uvu/assert'
import { servePulsarAdmin } from '../../../node/gateway/pulsar-admin/server.ts'
import { meshOf, peerOf } from '../../helper/mesh.ts'
import { suite } from '../../helper/suite.ts'
import { until } from '../../helper/until.ts'
import { certificates } from '../certificates.ts'
import { adminOf } from './client.ts'

const test = suite('pulsar admin')
const tokenKey = randomBytes(32)

function tokenOf(claims, key = tokenKey) {
  const signed = [{ alg: 'HS256' }, claims]
    .map((part) => Buffer.from(JSON.stringify(part)).toString('base64url'))
    .join('.')
  return `${signed}.${createHmac('sha256', key).update(signed).digest('base64url')}`
}

test("a tenant's administrator manages its topics and policies through any peer, and nothing else", async ({ use }) => {
  const peers = await meshOf(use, 3)
  await peers[0].users.add('root', { password: 'secret', administrator: true })
  for (const name of ['alice', 'bob']) await peers[0].users.add(name)
  for (const peer of peers) await until(async () => (await peer.users.list()).length === 3, 10_000, 'the users')
  const servers = []
  for (const peer of peers) servers.push(use(await servePulsarAdmin({ peer, listen: '127.0.0.1:0', tokenKey })))
  const clientOf =
    (token, { endpoint }, more = {}) =>
    async (line, body?) => {
      const [method, path] = line.split(' ')
      const headers = { authorization: `Bearer ${token}`, ...more }
      const response = await fetch(`${endpoint}/admin/v2/${path}`, { method, headers, body: JSON.stringify(body) })
      return response.status === 200 ? response.json() : response.status
    }
  const [root, alice, bob] = ['root:secret', tokenOf({ sub: 'alice' }), tokenOf({ sub: 'bob' })].map((token) =>
    clientOf(token, servers[0]),
  )
  assert.is(await root('PUT tenants/acme', { adminRoles: ['alice'] }), 204)
  assert.is(await root('PUT tenants/zeta', { adminRoles: ['bob'] }), 204)
  assert.is(await alice('PUT persistent/acme/shop/orders/partitions', 2), 404)
  assert.is(await alice('PUT namespaces/acme/shop'), 204)
  assert.is(await alice('PUT persistent/acme/shop/orders/partitions', 2), 204)
  assert.is(await alice('PUT persistent/acme/shop/orders'), 409)
  const log = peers[2].namespace('acme/shop').log('orders')
  assert.equal((await log.settings()).acknowledged, { maxAgeMs: 4 * 3_600_000 })
  assert.is(await alice('PUT persistent/acme/shop/orders/compaction'), 204)
  assert.is((await alice('GET persistent/acme/shop/orders/compaction')).status, 'SUCCESS')
  const retention = { retentionTimeInMinutes: 5, retentionSizeInMB: -1 }
  assert.is(await alice('POST namespaces/acme/shop/retention', retention), 204)
  assert.equal(await alice('GET namespaces/acme/shop/retention'), retention)
  await until(async () => (await log.settings()).acknowledged?.maxAgeMs === 300_000, 10_000, 'the policy')
  const elsewhere = clientOf(tokenOf({ sub: 'alice' }), servers[2])
  assert.equal(await elsewhere('GET persistent/acme/shop/orders/partitions'), { partitions: 2 })
  assert.is(await alice('POST namespaces/acme/shop/autoTopicCreation', { allowAutoTopicCreation: false }), 204)
  assert.is(await alice('GET persistent/acme/shop/new/partitions?checkAllowAutoCreation=true'), 404)
  assert.is(await alice('POST namespaces/acme/shop/offloadPolicies', {}), 501)
  const foreign = [
    'GET tenants',
    'GET namespaces/acme',
    'GET persistent/acme/shop',
    'GET namespaces/acme/shop/topics',
    'GET persistent/acme/shop/orders/partitions',
    'DELETE persistent/acme/shop/orders/partitions',
    'DELETE namespaces/acme/shop/retention',
    'POST tenants/zeta',
  ]
  for (const line of foreign) assert.is(await bob(line), 401, line)
  for (const token of ['', tokenOf({ sub: 'root', exp: 1 }), tokenOf({ sub: 'root' }, randomBytes(32))])
    assert.is(await clientOf(token, servers[1])('GET clusters'), 401)
  assert.is(await clientOf('root:secret', servers[0], { origin: 'http://example.com' })('GET clusters'), 403)
  assert.is(await root('DELETE tenants/acme'), 409)
  assert.is(await root('DELETE tenants/acme?force=true'), 204)
})

test("a topic's backlog quota without a limit replaces the quota of its namespace", async ({ use }) => {
  const peer = await peerOf(use)
  const admin = adminOf(use(await servePulsarAdmin({ peer, listen: '127.0.0.1:0' })).endpoint)
  const topic = 'persistent/public/default/payments'
  const enforced = async () => (await peer.log('payments').settings()).backlog
  await admin('POST namespaces/public/default/backlogQuota', { limit: 10_000, policy: 'consumer_backlog_eviction' })
  await admin(`PUT ${topic}/subscription/billing`)
  const unlimited = { limitSize: -1, limitTime: -1, policy: 'producer_request_hold' }
  assert.is(await admin(`POST ${topic}/backlogQuota`, unlimited), 204)
  assert.is(await enforced(), undefined)
  const age = `${topic}/backlogQuota?backlogQuotaType=message_age`
  assert.is(await admin(`POST ${age}`, { limitTime: 60, policy: 'producer_exception' }), 204)
  assert.equal(await enforced(), { action: 'refuse', maxAgeMs: 60_000 })
  await admin(`DELETE ${age}`)
  assert.is(await enforced(), undefined)
  assert.equal(await admin(`GET ${topic}/backlogQuotaMap`), { destination_storage: unlimited })
  await admin(`DELETE ${topic}/backlogQuota`)
  assert.equal(await enforced(), { action: 'evict', maxBytes: 10_000 })
})

test('a client certificate logs a user in, but not for a page of another origin', async ({ use }) => {
  const [peer, { old: ours, renewed: theirs }] = [await peerOf(use), certificates]
  const { subject } = new X509Certificate(readFileSync(theirs.cert))
  const name = /CN=(.*)/.exec(subject)[1]
  await peer.users.add(name, { administrator: true })
  await peer.users.setRights(name, '/', { configure: '.*', write: '.*' })
  const { address } = use(await servePulsarAdmin({ peer, listen: '127.0.0.1:0', tls: { ...ours, ca: theirs.cert } }))
  const [ca, own] = [readFileSync(ours.cert), { cert: readFileSync(theirs.cert), key: readFileSync(theirs.key) }]
  const upgrade = {
    connection: 'upgrade',
    upgrade: 'websocket',
    'sec-websocket-version': 13,
    'sec-websocket-key': btoa('x'.repeat(16)),
  }
  const statusOf = (path, options) =>
    new Promise((resolve, reject) => {
      const onAnswer = ({ statusCode, socket }) => resolve(statusCode) ?? socket.destroy()
      get(`https://${address}/${path}`, { ca, agent: false, ...options }, onAnswer)
        .on('upgrade', onAnswer)
        .on('error', reject)
    })
  const cases = [
    ['admin/v2/tenants', {}, [200, 401, 403]],
    ['ws/v2/producer/persistent/public/default/t', upgrade, [101, 401, 401]],
  ]
  for (const [path, headers, statuses] of cases) {
    const tries = [{ ...own, headers }, { headers }, { ...own, headers: { ...headers, origin: 'https://example.com' } }]
    assert.equal(await Promise.all(tries.map((options) => statusOf(path, options))), statuses)
  }
})

test.run()
