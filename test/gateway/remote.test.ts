/** Uses a cluster as its users do from other machines: over TLS, with passwords, roles and sessions. */
import { readFileSync } from 'node:fs'
import { request } from 'node:https'
import * as assert from 'uvu/assert'
import { limits } from '../../node/base/limits.ts'
import type { PeerEvent } from '../../node/base/types.ts'
import { Caller } from '../../node/gateway/http/caller.ts'
import { LoginLimit } from '../../node/gateway/http/login-limit.ts'
import { Sessions } from '../../node/gateway/http/session.ts'
import { serveRabbitmqApi } from '../../node/gateway/rabbitmq/server.ts'
import { applyDefinitions, connectPeer, definitionsOf, startGateway } from '../../node/index.ts'
import { servePulsarAdmin } from '../../node/pulsar-admin.ts'
import { handClock } from '../helper/clock.ts'
import { meshOf, peerOf } from '../helper/mesh.ts'
import { createQueue } from '../helper/queue.ts'
import { refusal } from '../helper/refusal.ts'
import { suite, type TestTools } from '../helper/suite.ts'
import { until } from '../helper/until.ts'
import { certificates } from './certificates.ts'

const test = suite('gateway/remote')
const ca = readFileSync(certificates.old.cert)
const basic = (user: string, password = user) => `Basic ${btoa(`${user}:${password}`)}`

async function clusterOf({ use }: TestTools) {
  const [first, , peer] = await meshOf(use, 3)
  await first.users.add('boss', { password: 'boss', administrator: true })
  await first.users.add('viewer', { password: 'viewer', readOnly: true })
  await first.users.add('ann', { password: 'ann' })
  await first.users.setRights('ann', 'shop', { configure: '^ann', write: '^(transaction:)?ann', read: '^ann' })
  await until(async () => (await peer.users.list())[0]?.rights.length === 1)
  const changes: string[] = []
  const note = (event: PeerEvent) => event.type === 'changed' && changes.push(`${event.user}: ${event.action}`)
  void (async () => {
    for await (const event of peer.events()) note(event)
  })()
  const gateway = use(await startGateway({ peer, remote: { listen: '127.0.0.1:0', tls: certificates.old } }))
  const api = gateway.remote as string
  const ask = (path: string, headers: Record<string, string>, body?: object) =>
    new Promise<Record<string, unknown>>((resolve, reject) => {
      const options = {
        ca,
        servername: 'localhost',
        method: body ? 'POST' : 'GET',
        headers: { 'content-type': 'application/json', ...headers },
      }
      request(api + path, options, async (response) =>
        resolve({ ...JSON.parse((await response.toArray()).join('')), status: response.statusCode }),
      )
        .on('error', reject)
        .end(JSON.stringify(body))
    })
  const as = async (user: string) => use(await connectPeer({ api, ca, user, password: user }))
  return { first, peer, gateway, api, ask, as, changes }
}

test('a user works over TLS within its permissions and quotas, and its changes are logged', async (tools) => {
  const { first, api, as, changes } = await clusterOf(tools)
  assert.match((await refusal(connectPeer({ api, user: 'ann', password: 'ann' }))).message, 'is not trusted')
  assert.match((await refusal(connectPeer({ api, ca, user: 'ann', password: 'no' }))).message, 'password is wrong')
  const shop = (await as('ann')).namespace('shop')
  const jobs = shop.queue('ann.jobs')
  await jobs.send(1)
  // All three records share one WebSocket.
  const sent = await Promise.allSettled([jobs.send(2), shop.topic('payroll').publish(0), jobs.send(3)])
  assert.equal(
    sent.map(({ status }) => status),
    ['fulfilled', 'rejected', 'fulfilled'],
  )
  for await (const record of jobs.consume()) {
    await record.ack()
    if (record.value === 2) break
  }
  assert.is(await jobs.purge(), 1)
  const log = shop.log('ann.events')
  await log.create()
  await shop.producer('ann').transaction(async (transaction) => void (await transaction.append(log, 'a')))
  assert.match(
    (await refusal(shop.producer('bob').transaction(async (its) => void (await its.append(log, 'a'))))).message,
    'transaction:bob',
  )
  await (await as('boss')).users.setPassword('viewer', 'never logged')
  await until(() => changes.length === 3)
  assert.equal(changes, [
    'ann: POST /v1/queue/purge queue="vhost-shop.ann.jobs"',
    'ann: POST /v1/log/create log="vhost-shop.ann.events"',
    'boss: POST /v1/users/password name="viewer"',
  ])
  await first.namespaces.configure('shop', { maxQueues: 2 })
  await shop.queue('ann.second').send(1)
  assert.match((await refusal(shop.queue('ann.third').send(1))).message, 'quota of 2 queues')
  await first.namespaces.configure('shop', { maxBytesPerSecond: 1_000 })
  await jobs.send('x'.repeat(100_000))
  assert.match((await refusal(jobs.send(4))).message, 'quota of bytes per second')
  await first.namespaces.configure('shop', { maxBytesPerSecond: null, maxStorageBytes: 1 })
  assert.match((await refusal(jobs.send(4))).message, 'storage quota')
})

test('a redrive moves only the chosen dead letters of a queue, a topic or a log', async ({ use }) => {
  const peer = await peerOf(use)
  const { address, token } = use(await startGateway({ peer }))
  const client = use(await connectPeer({ api: address, token }))
  const [queue, topic, log] = [client.queue('jobs'), client.topic('news'), client.log('events')]
  await log.create()
  for (const value of [1, 2, 3]) await Promise.all([queue.send(value), topic.publish(value), log.append(value)])
  const from = 'earliest'
  for (const source of [queue, topic.group('g', { from }), log.group('g', { from })]) {
    const letters = () => ('deadLetters' in source ? source.deadLetters() : client.queue('jobs.dead').browse())
    const records = source.consume({ concurrency: 7 })[Symbol.asyncIterator]()
    for (let n = 0; n < 3; n++) await (await records.next()).value.reject()
    await until(async () => (await letters()).length === 3)
    const ids = (await letters()).filter(({ value }) => value === 2).map(({ id }) => id)
    assert.is(await source.redrive({ ids: [] }), 0)
    assert.is(await source.redrive({ ids: [...ids, ...Array(limits.redriveIdsMax - 1).fill('gone/1')] }), 1)
    await refusal(source.redrive({ ids: Array(limits.redriveIdsMax + 1).fill('gone/1') }))
    const { value: again } = await records.next()
    assert.is(again.value, 2)
    assert.equal((await letters()).map(({ value }) => value).sort(), [1, 3])
    if (source === queue) {
      const { consumers = [] } = (await peer.inventory()).queues.find(({ name }) => name === 'jobs') ?? {}
      const shown = consumers.map(({ address, prefetch, unacknowledged }) => [
        address?.split(':')[0],
        prefetch,
        unacknowledged,
      ])
      assert.equal(shown, [['127.0.0.1', 7, 1]])
    }
    await again.ack()
    await records.return?.()
  }
})

test('a session resists other sites, and ends at a sign-out or with a new password', async (tools) => {
  const { first, gateway, ask } = await clusterOf(tools)
  const enter = async (body: object) => ({ authorization: `Bearer ${(await ask('/v1/session', {}, body)).token}` })
  const session = await enter({ user: 'viewer', password: 'viewer' })
  const seen = { user: 'viewer', level: 'read-only', status: 200 }
  assert.equal(await ask('/v1/whoami', { ...session, host: 'grapevine.test' }), seen)
  assert.is((await ask('/v1/whoami', { ...session, origin: 'https://other.test' })).status, 403)
  assert.is((await ask('/v1/session', { origin: 'https://other.test' }, { user: 'ann', password: 'ann' })).status, 403)
  const linked = await enter({ word: String((await ask('/v1/link', session, {})).path).slice(2) })
  assert.equal(await ask('/v1/whoami', linked), seen, 'a link has the rights of its maker')
  assert.is((await ask('/v1/session', {}, { word: gateway.link().split('#')[1] })).status, 401, 'a local link')
  await ask('/v1/session/end', linked, {})
  assert.is((await ask('/v1/whoami', linked)).status, 401)
  await first.users.setPassword('viewer', 'new')
  await until(async () => (await ask('/v1/whoami', session)).status === 401)

  const wordOf = (bytes: number) => ({ word: 'x'.repeat(bytes - '{"word":""}'.length) })
  assert.is((await ask('/v1/session', {}, wordOf(limits.apiLoginBytesMax))).status, 401)
  assert.is((await ask('/v1/session', {}, wordOf(limits.apiLoginBytesMax + 1))).status, 413)
  const guesses = Array.from({ length: 2 * limits.loginFailuresMax }, (_, at) => basic('ann', `${at}`))
  const answers = await Promise.all(guesses.map((authorization) => ask('/v1/whoami', { authorization })))
  assert.is(answers.filter(({ status }) => status === 401).length, limits.loginFailuresMax)
  assert.is((await ask('/v1/whoami', { authorization: basic('ann') })).status, 429)
  assert.is((await ask('/v1/whoami', { authorization: basic('boss') })).status, 200)
  assert.is((await ask('/v1/whoami', { authorization: `Bearer ${gateway.token}` })).level, 'token')
})

test('sessions expire, and failed logins are forgotten', async () => {
  const clock = handClock()
  const sessions = new Sessions(clock)
  const token = sessions.begin(new Caller())
  clock.pass(limits.apiSessionMs - 1)
  assert.ok(sessions.find(token))
  clock.pass(1)
  assert.not.ok(sessions.find(token))

  const limit = new LoginLimit(clock)
  const attempt = (address: string, name: string, login?: string) => limit.attempt(address, name, async () => login)
  for (let at = 1; at < limits.loginFailuresPerAddressMax; at++) await attempt('a', `${at}`)
  assert.is(await attempt('a', 'ann', 'in'), 'in')
  await attempt('a', 'ann')
  clock.pass(limits.loginFailuresMs - 1)
  assert.match((await refusal(attempt('a', 'ann', 'in'))).message, 'try again in 1 s')
  assert.is(await attempt('b', 'ann', 'in'), 'in')
  clock.pass(1)
  assert.is(await attempt('a', 'ann', 'in'), 'in')
})

test("a read-only user watches through RabbitMQ's and Pulsar's admin APIs, and can get no permissions", async (tools) => {
  const { first, peer, changes } = await clusterOf(tools)
  const rabbit = `${tools.use(await serveRabbitmqApi({ peer, listen: '127.0.0.1:0' })).endpoint}/api`
  const { endpoint } = tools.use(await servePulsarAdmin({ peer, listen: '127.0.0.1:0' }))
  const topics = `${endpoint}/admin/v2/persistent/public/default`
  const ask = (authorization: string, url: string, method = 'GET') =>
    fetch(url, { method, headers: { authorization }, body: method === 'POST' ? '{}' : null })
  const read = async (url: string) => (await ask(basic('viewer'), url)).json()
  await createQueue(peer.namespace('shop').queue('orders'))
  await ask(basic('boss'), `${topics}/t`, 'PUT')
  await ask(basic('boss'), `${rabbit}/vhosts/new`, 'PUT')
  assert.equal(await read(`${rabbit}/whoami`), { name: 'viewer', tags: ['monitoring'] })
  assert.equal(await read(`${rabbit}/queues/shop?columns=name`), [{ name: 'orders' }])
  for (const url of [`${rabbit}/nodes`, `${topics}/t/stats`, `${endpoint}/admin/v2/tenants`])
    assert.is((await ask(basic('viewer'), url)).status, 200, url)
  for (const [url, method] of [
    [`${rabbit}/users`],
    [`${rabbit}/queues/shop/orders/get`, 'POST'],
    [`${rabbit}/queues/shop/orders`, 'DELETE'],
    [`${topics}/t`, 'DELETE'],
    [`${topics}/t/examinemessage`],
    [`${endpoint}/admin/v2/namespaces/public/default/permissions`],
    [`${topics}/u/partitions?checkAllowAutoCreation=true`],
    [`${endpoint}/lookup/v2/topic/persistent/public/default/u`],
  ] as [string, string?][])
    assert.is((await ask(basic('viewer'), url, method)).status, 401, url)
  assert.is((await read(`${endpoint}/admin/v2/namespaces/public/default`)).auth_policies, undefined)
  assert.equal(await read(topics), ['persistent://public/default/t'])
  assert.equal(changes, ['boss: PUT /admin/v2/persistent/public/default/t', 'boss: PUT /api/vhosts/new'])
  for (const url of [`${rabbit}/whoami`, topics]) {
    for (let at = 0; at < limits.loginFailuresMax; at++) assert.is((await ask(basic('boss', 'no'), url)).status, 401)
    assert.is((await ask(basic('boss'), url)).status, 429)
  }

  await refusal(first.users.setRights('viewer', '/', { read: '.*' }))
  for (const name of ['ann', 'boss']) await refusal(first.users.setReadOnly(name, true))
  const copy = await peerOf(tools.use)
  await applyDefinitions({ peer: copy, definitions: await definitionsOf(first) })
  assert.equal(await copy.users.list(), await first.users.list())
  await first.users.setReadOnly('viewer', false)
  await until(async () => (await ask(basic('viewer'), `${rabbit}/whoami`)).status === 401)
})

test.run()
