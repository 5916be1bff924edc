/** What the HTTP API tells an operator: without a majority, about sessions and roles, and about names and values. */
import * as assert from 'uvu/assert'
import { importDefinitions } from '../../node/amqp.ts'
import { limits } from '../../node/base/limits.ts'
import type { Peer } from '../../node/base/types.ts'
import { Caller } from '../../node/gateway/http/caller.ts'
import { Sessions } from '../../node/gateway/http/session.ts'
import { applyDefinitions, startGateway } from '../../node/index.ts'
import { handClock } from '../helper/clock.ts'
import { acquainted, addressesOf, peerOf } from '../helper/mesh.ts'
import { suite, type TestTools } from '../helper/suite.ts'
import { until } from '../helper/until.ts'

const test = suite('gateway/repair')

/** `ask` sends the peer's token unless it is given another. */
async function apiOf({ use }: TestTools, peer: Peer) {
  const gateway = use(await startGateway({ peer }))
  const ask = async (path: string, body?: object, token = gateway.token) => {
    const response = await fetch(`http://${gateway.address}/v1/${path}`, {
      headers: { authorization: `Bearer ${token}`, 'content-type': 'application/json' },
      ...(body && { method: 'POST', body: JSON.stringify(body) }),
    })
    return { status: response.status, json: JSON.parse(await response.text()) }
  }
  const signIn = (user: string, password = user) => ask('session', { user, password })
  const tokenOf = async (user: string): Promise<string> => (await signIn(user)).json.token
  return { ask, signIn, tokenOf }
}

test(
  'without a majority, only an administrator signs in, and can do no more than repair the cluster',
  async (tools) => {
    const { use, dir } = tools
    const peer = await peerOf(use, { name: 'berlin', data: dir(), expectPeers: 3 })
    const join = await addressesOf(peer)
    const lost = await Promise.all(['paris', 'rome'].map((name) => peerOf(use, { name, data: dir(), join })))
    await acquainted([peer, ...lost])
    for (const name of ['boss', 'former']) await peer.users.add(name, { password: name, administrator: true })
    await peer.users.add('viewer', { password: 'viewer', readOnly: true })
    await peer.log('orders').create()
    await peer.log('orders').append(1)
    await until(async () => (await peer.log('orders').status()).state[0]?.voters.length === 3)
    const { ask, signIn, tokenOf } = await apiOf(tools, peer)
    const [before, viewer] = [await tokenOf('boss'), await tokenOf('viewer')]
    assert.is((await ask('status', undefined, before)).json.hasMajority, true)
    await lost[0]?.users.remove('former')
    await Promise.all(lost.map((each) => each.close()))

    const token = await tokenOf('boss')
    for (const session of [before, token]) {
      assert.equal((await ask('whoami', undefined, session)).json, { user: 'boss', level: 'administrator' })
      assert.is((await ask('status', undefined, session)).json.hasMajority, false)
    }
    const [health, members, ...refused] = await Promise.all([
      ask('health', undefined, token),
      ask('peers', undefined, token),
      ...[signIn('viewer'), signIn('former'), signIn('boss', 'wrong'), ask('status', undefined, viewer)],
      ask('peers/remove', { peer: 'paris', force: true }, viewer),
      ask('users', undefined, token),
      ask('users/add', { name: 'new' }, token),
      ask('link', {}, token),
      ask('definitions/export', {}, token),
      ask('log/append', { log: 'orders', value: '2' }, token),
    ])
    assert.equal([health.status, members.status], [200, 200])
    for (const { status, json } of refused) {
      assert.equal([status, json.code], [503, 'NoMajority'])
      assert.match(json.message, /paris \(\w{6}\)/)
    }
    const careful = await ask('peers/remove', { peer: 'paris' }, token)
    assert.match(careful.json.message, /^peer paris \(\w{6}\) was not removed/)

    const recovered = await ask('log/recover', { log: 'orders' }, token)
    assert.equal([recovered.status, recovered.json.length], [200, 1])
    for (const name of ['paris', 'rome'])
      assert.is((await ask('peers/remove', { peer: name, force: true }, token)).status, 200)
    assert.is((await ask('status', undefined, viewer)).json.hasMajority, true)
    assert.is((await ask('log/append', { log: 'orders', value: '2' }, token)).status, 200)
  },
  { deadlineMs: 120_000 },
)

test('a refused session is told why it has ended', async (tools) => {
  const peer = await peerOf(tools.use)
  const { ask, tokenOf } = await apiOf(tools, peer)
  const tokens: string[] = []
  for (const name of ['ann', 'bob', 'eve']) {
    await peer.users.add(name, { password: name })
    tokens.push(await tokenOf(name))
  }
  tokens.push(await (await apiOf(tools, peer)).tokenOf('ann'), 'wrong')
  await ask('session/end', {}, tokens[0])
  await peer.users.setPassword('bob', 'other')
  await peer.users.remove('eve')
  const expected = [
    ['signed-out', /signed out/],
    ['password-changed', /password was changed/],
    ['user-deleted', /was deleted/],
    ['unknown', /restart/],
    [undefined, /token is missing or wrong/],
  ] as const
  // A new session removes the ended sessions.
  for (const _ of ['before', 'after']) {
    for (const [at, [reason, sentence]] of expected.entries()) {
      const { status, json } = await ask('whoami', undefined, tokens[at])
      assert.equal([status, json.data.reason], [401, reason])
      assert.match(json.message, sentence)
    }
    await tokenOf('ann')
  }
})

test('a listener remembers a limited number of ended sessions', () => {
  const clock = handClock()
  const sessions = new Sessions(clock)
  const first = sessions.begin(new Caller())
  clock.pass(limits.apiSessionMs)
  for (let count = 1; count < limits.apiEndedSessionsMax; count++) sessions.end(sessions.begin(new Caller()))
  assert.is(sessions.endOf(first), 'expired')
  sessions.end(sessions.begin(new Caller()))
  assert.is(sessions.endOf(first), 'unknown')
})

test('a role is replaced whole or not at all', async (tools) => {
  const peer = await peerOf(tools.use)
  const { ask } = await apiOf(tools, peer)
  await peer.users.add('ann', { readOnly: true })
  const set = async (role: string) => {
    const { status } = await ask('users/set-role', { name: 'ann', role })
    const [ann] = await peer.users.list()
    return [status, ann?.administrator, ann?.readOnly]
  }
  assert.equal(await set('administrator'), [200, true, undefined])
  assert.equal(await set('read-only'), [200, false, true])
  assert.equal(await set('owner'), [400, false, true])
  assert.equal(await set('none'), [200, false, undefined])
  await peer.users.setRights('ann', '/', { read: '.*' })
  await set('administrator')
  assert.equal(await set('read-only'), [400, true, undefined])
})

test('a new name has no white space at its ends, unless it is imported', async (tools) => {
  const peer = await peerOf(tools.use)
  const { ask } = await apiOf(tools, peer)
  await peer.users.add('ann')
  const statusesOf = async (name: string) => [
    (await ask('namespace/create', { name })).status,
    (await ask('users/set-rights', { name: 'ann', namespace: name, read: '.*' })).status,
    (await ask('users/set-quota', { namespace: name, maxQueues: 1 })).status,
  ]
  for (const name of ['shop ', ' shop', ' ', 'shop\u00a0']) {
    assert.equal(await statusesOf(name), [400, 400, 400])
    for (const path of ['users/add', 'tenant/create']) assert.is((await ask(path, { name })).status, 400)
  }
  assert.equal([(await peer.namespaces.list()).length, (await peer.users.list()).length], [1, 1])
  await importDefinitions({
    peer,
    definitions: { vhosts: [{ name: 'shop ' }], users: [{ name: 'bob ', password: 'b' }] },
  })
  await applyDefinitions({ peer, definitions: { namespaces: [{ name: 'shop ' }, { name: ' shop' }] } })
  for (const name of ['my shop', 'shop ', ' shop']) assert.equal(await statusesOf(name), [200, 200, 200])
  assert.is((await ask('users/set-role', { name: 'bob ', role: 'read-only' })).status, 200)
})

test('Avro decimals, longs, keys and large values are decoded exactly', async (tools) => {
  const peer = await peerOf(tools.use)
  const { ask } = await apiOf(tools, peer)
  const decimal = (scale: number, more = {}) => ({
    type: 'bytes',
    logicalType: 'decimal',
    precision: 30,
    scale,
    ...more,
  })
  const fields = Object.entries({
    total: decimal(2),
    debt: decimal(4, { type: 'fixed', name: 'Money', size: 2 }),
    again: ['null', 'Money'],
    huge: decimal(0),
    invalid: decimal(31),
    plain: 'bytes',
    id: 'long',
    note: 'string',
  }).map(([name, type]) => ({ name, type }))
  const framed = async (subject: string, schema: object, ...parts: Buffer[]) => {
    const { id } = await peer.schemas().register(subject, { format: 'avro', schema })
    return Buffer.concat([Buffer.from([0, 0, 0, 0, id]), ...parts]).toString('base64')
  }
  const hex = ['04041a', 'fffb', '020001', '12010000000000000001', '0201', '0201', '8280808080808020', '808008']
  const note = 'x'.repeat(2 ** 16)
  const schema = { type: 'record', name: 'Order', fields }
  const value = await framed('orders-value', schema, Buffer.from(hex.join(''), 'hex'), Buffer.from(note))
  assert.equal((await ask('schema/decode', { name: 'orders', records: [{ value }] })).json, [
    `{"total":10.50,"debt":-0.0005,"again":0.0001,"huge":18446744073709551617,"invalid":"AQ==","plain":"AQ==","id":9007199254740993,"note":"${note}"}`,
  ])
  const key = await framed('orders-key', { type: 'long' }, Buffer.from([14]))
  const records = [{ value: key, headers: { 'grapevine-schema-version': '0' } }]
  assert.equal((await ask('schema/decode', { name: 'orders', records, isKey: true })).json, ['7'])
})

test('the id of a message in a quorum queue can be traced, and a malformed id is refused', async (tools) => {
  const peer = await peerOf(tools.use)
  const { ask } = await apiOf(tools, peer)
  const queue = { name: 'jobs', vhost: '/', durable: true, arguments: { 'x-queue-type': 'quorum' } }
  await importDefinitions({ peer, definitions: { queues: [queue] } })
  await peer.queue('jobs').send(1)
  const [message] = await peer.queue('jobs').browse()
  const [sight] = (await ask(`why?id=${message?.id}`)).json
  assert.equal([sight.topic, sight.held], ['jobs', 'here'])
  for (const id of ['', 'nonsense', '0/1', `${message?.id}x`]) assert.is((await ask(`why?id=${id}`)).status, 400)
})

test.run()
