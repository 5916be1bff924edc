/** Logins with the access tokens of an identity provider, on every listener that has a password. */
import { generateKeyPairSync } from 'node:crypto'
import { once } from 'node:events'
import { setTimeout as sleep } from 'node:timers/promises'
import { connect as connectAmqp } from 'amqplib'
import { connectAsync } from 'mqtt'
import * as assert from 'uvu/assert'
import { feedSubjects } from '../../../node/broker/topic-exchange.ts'
import { brokerOf } from '../../../node/gateway/contract.ts'
import { connectPeer, startGateway } from '../../../node/index.ts'
import { serve } from '../../../node/serve.ts'
import { acquainted, codeOf, eventsOf, meshOf, peerOf } from '../../helper/mesh.ts'
import { createQueue } from '../../helper/queue.ts'
import { suite } from '../../helper/suite.ts'
import { until } from '../../helper/until.ts'
import { connectTo, inboxOf, senderOf } from '../amqp10/client.ts'
import { KafkaClient } from '../kafka/client.ts'
import { changeLimits, create, produce } from '../kafka/tools.ts'
import { Client as OpenWireClient } from '../openwire/client.ts'
import { PulsarClient } from '../pulsar/client.ts'
import { StompClient } from '../stomp/client.ts'
import { everything, providerOf } from './provider.ts'

const test = suite('tokens')
const slow = { deadlineMs: 90_000 }
const inSeconds = (seconds) => ({ exp: Date.now() / 1_000 + seconds })
const scopesOf = (...all) => ({ scope: all.map((each) => `grapevine.${each}`).join(' ') })
const addressOf = async (use, peer, protocol, options) =>
  use(await serve(peer, { protocol, listen: '127.0.0.1:0', ...options })).address

async function amqpOf(use, address, password, username = '') {
  const [hostname, port] = address.split(':')
  const connection = await connectAmqp({ hostname, port, username, password })
  use(() => connection.close().catch(() => undefined))
  return connection.on('error', () => undefined)
}

async function logInToKafka(client, token, mechanism = 'OAUTHBEARER') {
  await client.send('saslHandshake', { mechanism })
  const text = mechanism === 'PLAIN' ? `\0any\0${token}` : `n,,\x01auth=Bearer ${token}\x01\x01`
  const answer = await client.send('saslAuthenticate', { authBytes: Buffer.from(text) })
  if (answer.errorCode !== 0) throw new Error(answer.errorMessage)
  return Object.assign(client, { lifetimeMs: answer.sessionLifetimeMs })
}
const kafkaOf = async (use, address, ...login) => logInToKafka(use(await KafkaClient.connect(address)), ...login)

const overHttp =
  (path, headerOf = (token) => `Bearer ${token}`) =>
  async (_, address, token) => {
    const response = await fetch(`http://${address}${path}`, { headers: { authorization: headerOf(token) } })
    await response.arrayBuffer()
    if (!response.ok) throw new Error(`status ${response.status}`)
  }
const asBasic = (token) => `Basic ${btoa(`:${token}`)}`

const ways = {
  'AMQP 0-9-1': ['amqp', amqpOf],
  'AMQP 1.0': [
    'amqp',
    async (use, address, password) => {
      // A refusal can follow the peer's `open`, so only a session proves the login.
      const connection = await connectTo(use, { address }, { username: 'any', password })
      const session = connection.create_session()
      session.begin()
      await until(() => session.is_remote_open() || !connection.is_remote_open())
      assert.ok(session.is_remote_open())
    },
  ],
  'Kafka with OAUTHBEARER': ['kafka', kafkaOf],
  'Kafka with PLAIN': ['kafka', (use, address, token) => kafkaOf(use, address, token, 'PLAIN')],
  MQTT: [
    'mqtt',
    async (_, address, password) =>
      (await connectAsync(`mqtt://${address}`, { username: 'any', password, reconnectPeriod: 0 }, false)).endAsync(),
  ],
  STOMP: [
    'stomp',
    async (use, address, passcode) => {
      const client = new StompClient(use, address)
      client.write('CONNECT', { 'accept-version': '1.2', login: 'any', passcode })
      const [answer] = await once(client.socket, 'data')
      assert.match(String(answer), /^CONNECTED/)
    },
  ],
  OpenWire: [
    'openwire',
    async (_, address, password) =>
      (await OpenWireClient.connect(address, { userName: 'any', password })).socket.destroy(),
  ],
  Pulsar: ['pulsar', async (use, address, token) => (await PulsarClient.open(use, address, { token })).producer('a')],
  "Pulsar's admin API": ['pulsar-admin', overHttp('/admin/v2/tenants')],
  "RabbitMQ's API": ['rabbitmq-api', overHttp('/api/overview')],
  "RabbitMQ's API with a password": ['rabbitmq-api', overHttp('/api/overview', asBasic)],
  'the schema registry': ['schema-registry', overHttp('/subjects')],
  'the HTTP API': ['api', overHttp('/v1/queues')],
  'the HTTP API with a password': ['api', overHttp('/v1/queues', asBasic)],
}

for (const [way, [protocol, logIn]] of Object.entries(ways))
  test(
    `${way} accepts a valid token of 16 KB, and refuses each invalid one`,
    async ({ use }) => {
      changeLimits(use, { providerPauseMs: 10 })
      const [provider, peer] = [await providerOf(use), await peerOf(use)]
      const { oidc, keys } = provider
      const address =
        protocol === 'api'
          ? use(await startGateway({ peer, oidc })).address
          : await addressOf(use, peer, protocol, { oidc })
      const events = eventsOf(peer)
      const sign = (claims, how) =>
        provider.sign({ scope: `${everything} grapevine.tag:administrator`, ...claims }, how)
      await logIn(use, address, await sign({ groups: 'x'.repeat(16_384) }))
      const secret = Buffer.from(keys[0].publicKey.export({ type: 'spki', format: 'pem' }))
      const [, body] = (await sign()).split('.')
      for (const [reason, token] of [
        ['another issuer', await sign({ iss: 'https://other.test' })],
        ['another audience', await sign({ aud: 'payroll' })],
        ['--oidc-scope-claim', await sign({ scope: 'profile', roles: [everything] })],
        ['algorithm', await sign({}, { alg: 'HS256', key: secret })],
        ['algorithm', `${Buffer.from('{"alg":"none"}').toString('base64url')}.${body}.`],
        ['expired', await sign(inSeconds(-1))],
        ['`exp`', await sign({ exp: undefined })],
        ['signature', await sign({}, { key: generateKeyPairSync('rsa', { modulusLength: 2048 }).privateKey })],
      ]) {
        events.length = 0
        assert.ok(await logIn(use, address, token).then(() => false, Boolean), reason)
        await until(() => events.some((event) => event.reason?.includes(reason)), 5_000, reason)
        assert.not.match(JSON.stringify(events), body.slice(0, 20))
      }
    },
    slow,
  )

test("a token has only its scopes' permissions, and never those of a user with its name", async ({ use }) => {
  const [provider, peer] = [await providerOf(use), await peerOf(use)]
  await peer.users.add('app', { password: 'secret', administrator: true })
  await peer.users.setRights('app', '/', { configure: '.*', write: '.*', read: '.*' })
  const oidc = { ...provider.oidc, scopeClaims: ['realm_access.roles'] }
  const address = await addressOf(use, peer, 'amqp', { oidc })
  const roles = ['grapevine.write:*/amq.topic/{sub}.*', 'other.configure:*/*']
  const token = await provider.sign({ ...scopesOf('configure:%2F/app.*'), realm_access: { roles } })
  const connection = await amqpOf(use, address, token, 'app')
  const codeIn = async (act) => {
    const channel = await connection.createConfirmChannel()
    const failed = once(channel, 'error').then(([{ code }]) => code)
    return act(channel).then(
      () => 200,
      () => failed,
    )
  }
  const publish = (key) => (channel) => channel.publish('amq.topic', key, Buffer.of(1)) && channel.waitForConfirms()
  assert.is(await codeIn((channel) => channel.assertQueue('app.jobs')), 200)
  assert.is(await codeIn((channel) => channel.assertQueue('salaries')), 403)
  assert.is(await codeIn(publish('app.paid')), 200)
  assert.is(await codeIn(publish('bob.paid')), 403)
  await amqpOf(use, address, 'secret', 'app')

  const { address: api } = use(await startGateway({ peer, oidc }))
  const client = use(await connectPeer({ api: `http://${api}`, token }))
  assert.is(await codeOf(client.users.list()), 'ApiFailed')
  assert.is(await codeOf(client.queue('salaries').send(1)), 'ApiFailed')
  const worker = use(await connectPeer({ api: `http://${api}`, token: await provider.token() }))
  await worker.queue('app.jobs').send(7)
  assert.is((await worker.queue('app.jobs').consume().next()).value.value, 7)
  assert.match(await worker.queue('app.jobs').push('http://127.0.0.1:1/').catch(String), 'administrator')

  await peer.users.add('oidc:app', { password: 'secret' })
  assert.match(await amqpOf(use, address, token).catch(String), 'ACCESS')
})

test('a user without permissions is reported once by each protocol that turns it away', async ({ use }) => {
  const peer = await peerOf(use)
  await peer.users.add('any', { password: 'secret' })
  const events = eventsOf(peer)
  for (const [way, dialect] of [
    ['AMQP 0-9-1'],
    ['AMQP 1.0'],
    ['AMQP 1.0', 'rabbitmq'],
    ['Kafka with PLAIN'],
    ['MQTT'],
    ['STOMP'],
    ['OpenWire'],
  ]) {
    const [protocol, logIn] = ways[way]
    const address = await addressOf(use, peer, protocol, { name: dialect ?? way.replace(/\W/g, ''), dialect })
    events.length = 0
    const login = way === 'AMQP 0-9-1' ? amqpOf(use, address, 'secret', 'any') : logIn(use, address, 'secret')
    assert.ok(await login.then(() => false, Boolean), way)
    await until(() => events.some(({ type }) => type === 'login-refused'), 5_000, way)
    const refusals = events.filter(({ type }) => type === 'login-refused')
    assert.is(refusals.length, 1, way)
    assert.match(refusals[0].reason, 'the user has no permission in the namespace /')
  }
})

/** Returns a function that resolves with whether a token with these claims may declare a queue. */
async function declarerOf(use, options) {
  const [provider, peer] = [await providerOf(use), await peerOf(use)]
  const address = await addressOf(use, peer, 'amqp', { oidc: { ...provider.oidc, ...options } })
  const declare = async (claims) => {
    const channel = await (await amqpOf(use, address, await provider.sign(claims))).createChannel()
    return channel.on('error', () => undefined).assertQueue('invoices')
  }
  return { events: eventsOf(peer), mayDeclare: (claims) => declare(claims).then(Boolean, () => false) }
}

test("a token has the scopes of Keycloak's permissions, and those of its roles", async ({ use }) => {
  const { mayDeclare } = await declarerOf(use, { scopeClaims: ['roles'], roles: { billing: ['configure:*/invoices'] } })
  const permissions = [{ rsname: 'unused' }, { scopes: ['grapevine.configure:*/*'] }]
  assert.ok(await mayDeclare({ scope: 'profile', authorization: { permissions } }))
  assert.ok(await mayDeclare({ scope: 'profile', roles: ['billing'] }))
  assert.not.ok(await mayDeclare({ scope: 'profile', roles: ['sales'] }))
})

test('a token without an audience needs a listed client id, which excuses no other audience', async ({ use }) => {
  const [strict, bound] = [await declarerOf(use, {}), await declarerOf(use, { clientIds: ['shop'] })]
  assert.not.ok(await strict.mayDeclare({ aud: undefined, client_id: 'shop' }))
  await until(() => strict.events.some(({ reason }) => /--oidc-client-id .* shop/.test(reason)))
  for (const claims of [{ aud: undefined, client_id: 'shop' }, { aud: undefined, azp: 'shop' }, { client_id: 'other' }])
    assert.ok(await bound.mayDeclare(claims), JSON.stringify(claims))
  for (const claims of [
    { aud: undefined },
    { aud: undefined, client_id: 'other', azp: 'shop' },
    { aud: undefined, client_id: ['shop'] },
    { aud: 'payroll', client_id: 'shop' },
    { aud: [], client_id: 'shop' },
  ])
    assert.not.ok(await bound.mayDeclare(claims), JSON.stringify(claims))
})

test('the ACLs that deny a subject bind its token, and those that allow a user of its name do not', async ({ use }) => {
  const [provider, peer] = [await providerOf(use), await peerOf(use)]
  const address = await addressOf(use, peer, 'kafka', { oidc: provider.oidc })
  const owner = await kafkaOf(use, address, await provider.sign({ sub: 'owner' }))
  const rows = { a: ['app', false], b: ['oidc:app', false], c: ['*', false], D: ['app', true], E: ['oidc:app', true] }
  for (const [name, [user, isAllowed]] of Object.entries({ ...rows, f: ['bob', false] })) {
    assert.is(await create(owner, isAllowed ? name : `own-${name}`), 'OK')
    const acl = { namespace: '/', user, host: '*', resource: 'topic', isPrefix: false, operation: 'write', isAllowed }
    await brokerOf(peer, 'test').users.addAcl({ ...acl, name: isAllowed ? name : `own-${name}` })
  }
  const client = await kafkaOf(use, address, await provider.sign(scopesOf('write:*/own-*')))
  const allowed = []
  for (const name of ['own-a', 'own-b', 'own-c', 'D', 'E', 'own-f'])
    if ((await produce(client, name, [{ value: Buffer.of(1) }])) === 'OK') allowed.push(name)
  assert.equal(allowed, ['E', 'own-f'])
})

test(
  'update-secret prolongs a connection and changes its permissions, and an expired token ends it',
  async ({ use }) => {
    changeLimits(use, { clientRenewMs: 100 })
    const [provider, peer] = [await providerOf(use), await peerOf(use)]
    const address = await addressOf(use, peer, 'amqp', { oidc: provider.oidc })
    const open = async () => amqpOf(use, address, await provider.sign(inSeconds(3)))
    const update = async (connection, claims) =>
      connection.updateSecret(Buffer.from(await provider.sign(claims)), 'new')
    const renewed = await open()
    await update(renewed, {})
    const [reason] = await new Promise((resolve) => open().then((each) => each.on('close', (...all) => resolve(all))))
    assert.match(reason.message, 'the token has expired')
    const channel = (await renewed.createChannel()).on('error', () => undefined)
    await channel.assertQueue('jobs')
    const ended = new Promise((resolve) => channel.on('close', resolve).consume('jobs', resolve))
    await channel.checkQueue('jobs')
    await update(renewed, scopesOf('write:*/*'))
    assert.not.ok(await ended)
    for (const claims of [{ sub: 'bob' }, { aud: 'payroll' }]) {
      const connection = await amqpOf(use, address, await provider.token())
      update(connection, claims).catch(() => undefined)
      assert.is((await once(connection, 'error'))[0].code, 530)
    }
  },
  slow,
)

test(
  "in RabbitMQ's dialect, AMQP 1.0 renews its token, and the scopes limit MQTT's routing keys",
  async ({ use }) => {
    changeLimits(use, { clientRenewMs: 100 })
    const [provider, peer] = [await providerOf(use), await peerOf(use)]
    const options = { oidc: provider.oidc, dialect: 'rabbitmq' }
    const [address, mqtt] = [await addressOf(use, peer, 'amqp', options), await addressOf(use, peer, 'mqtt', options)]
    const connection = await connectTo(
      use,
      { address },
      { username: 'any', password: await provider.sign(inSeconds(4)) },
    )
    const [replies, send] = [await inboxOf(connection, '/management'), await senderOf(connection, '/management')]
    const put = async (token) => {
      await send({ subject: 'PUT', to: '/auth/tokens', reply_to: '$me', message_id: 1, body: Buffer.from(token) })
      return (await replies.next()).message.subject
    }
    assert.is(await put(await provider.token()), '204')
    await sleep(4_500)
    assert.is(await put(await provider.sign({ sub: 'bob' })), '400')

    const password = await provider.sign(scopesOf('write:*/amq.topic/{sub}.*'))
    const device = await connectAsync(`mqtt://${mqtt}`, { username: 'any', password, protocolVersion: 5 })
    use(() => device.endAsync())
    await device.publishAsync('app/heat', '21', { qos: 1 })
    assert.match(await device.publishAsync('bob/heat', '21', { qos: 1 }).catch(String), 'Not authorized')
  },
  slow,
)

test('a connection closes when its token expires, not at the next periodic check', async ({ use }) => {
  changeLimits(use, { clientRenewMs: 600_000 })
  const provider = await providerOf(use)
  const mqtt = await addressOf(use, await peerOf(use), 'mqtt', { oidc: provider.oidc })
  const password = await provider.sign(inSeconds(3))
  const device = await connectAsync(`mqtt://${mqtt}`, { username: 'app', password, reconnectPeriod: 0 })
  use(() => device.endAsync(true))
  await until(() => !device.connected, 10_000, 'the end of the connection')
})

test('an OpenWire client is told that its token has expired', async ({ use }) => {
  const provider = await providerOf(use)
  const address = await addressOf(use, await peerOf(use), 'openwire', { oidc: provider.oidc })
  const client = await OpenWireClient.connect(address, { userName: 'app', password: await provider.sign(inSeconds(3)) })
  use(() => client.socket.destroy())
  const { exception } = await until(() => client.others.find(({ kind }) => kind === 'ConnectionError'), 20_000)
  assert.is(exception.message, 'The token has expired.')
})

test('a token without a subject has its scopes, but not those that name the subject', async ({ use }) => {
  const provider = await providerOf(use)
  const mqtt = await addressOf(use, await peerOf(use), 'mqtt', { oidc: provider.oidc })
  const password = await provider.sign({ sub: undefined, ...scopesOf('write:*/*/all.*', 'write:*/*/{sub}.*') })
  const device = await connectAsync(`mqtt://${mqtt}`, { username: 'app', password, protocolVersion: 5 })
  use(() => device.endAsync())
  await device.publishAsync('all/heat', '21', { qos: 1 })
  for (const topic of ['app/heat', '/heat'])
    assert.match(await device.publishAsync(topic, '21', { qos: 1 }).catch(String), 'Not authorized')
})

test('limits on routing keys also hold for subjects in the HTTP API and in the default dialect', async ({ use }) => {
  const [provider, peer] = [await providerOf(use), await peerOf(use)]
  const { oidc } = provider
  await peer.users.add('app', { password: 'secret' })
  await peer.users.setRights('app', '/', { configure: '.*', write: '.*', read: '.*' })
  const { parameters } = brokerOf(peer, 'test')
  await parameters.set('userRoutes', ['app', '/', 'amq.topic'], { write: '^app\\.', read: '^app\\.' })
  await feedSubjects(parameters, '/')
  const [{ address }, mqtt] = [use(await startGateway({ peer, oidc })), await addressOf(use, peer, 'mqtt', { oidc })]
  const token = await provider.sign(scopesOf('read:*/*/{sub}.*', 'write:*/*/{sub}.*', 'configure:*/*'))
  await createQueue(peer.queue('mine'))
  for (const password of [token, 'secret']) {
    const subjects = use(await connectPeer({ api: `http://${address}`, user: 'app', password })).subjects()
    const device = await connectAsync(`mqtt://${mqtt}`, { username: 'app', password, protocolVersion: 5 })
    use(() => device.endAsync())
    for (const act of [
      (name) => subjects.publish(`${name}/heat`, 1),
      (name) => subjects.retained(`${name}/#`),
      (name) => subjects.bind('mine', `${name}/#`),
      (name) => device.publishAsync(`${name}/heat`, '1', { qos: 1 }),
      (name) => device.subscribeAsync(`${name}/#`),
    ]) {
      await act('app')
      assert.instance(await act('bob').catch((error) => error), Error, String(act))
    }
  }
})

test(
  'an idle Kafka client can log in again after the expiry, but only as the same user',
  async ({ use }) => {
    changeLimits(use, { clientRenewMs: 100 })
    const [provider, peer] = [await providerOf(use), await peerOf(use)]
    const address = await addressOf(use, peer, 'kafka', { oidc: provider.oidc })
    const token = await provider.sign(inSeconds(3))
    const [renewed, expired, other] = await Promise.all([1, 2, 3].map(() => kafkaOf(use, address, token)))
    assert.ok(renewed.lifetimeMs > 0 && renewed.lifetimeMs <= 3_000)
    await sleep(3_300)
    await logInToKafka(renewed, await provider.token())
    assert.is(await create(renewed, 'orders'), 'OK')
    assert.instance(await create(expired, 'late').catch((error) => error), Error)
    assert.match(await logInToKafka(other, await provider.sign({ sub: 'bob' })).catch(String), 'principals')
    assert.equal(
      (await peer.logs()).map(({ name }) => name),
      ['orders'],
    )
  },
  slow,
)

test(
  "Pulsar's client is asked for a new token, and is closed unless it sends one",
  async ({ use }) => {
    changeLimits(use, { clientRenewMs: 2_000 })
    const [provider, peer] = [await providerOf(use), await peerOf(use)]
    const address = await addressOf(use, peer, 'pulsar', { oidc: provider.oidc })
    const token = await provider.sign(inSeconds(3))
    const open = (renewsToken) => PulsarClient.open(use, address, { token, clientFeatures: { renewsToken } })
    const [renewed, silent, stale, unable] = await Promise.all([true, true, true, false].map(open))
    const answer = async (client, tokens) => {
      for (const [at, each] of tokens.entries()) {
        await until(() => client.notices.filter(({ name }) => name === 'authChallenge').length > at, 10_000)
        client.write('authResponse', { response: { method: 'token', data: Buffer.from(each) } })
      }
    }
    // A client may first answer with the token that it has cached.
    await Promise.all([answer(renewed, [token, await provider.token()]), answer(stale, [token, token])])
    await until(() => silent.isClosed && stale.isClosed && unable.isClosed, 10_000)
    await (await renewed.producer('orders')).send('tea')
  },
  slow,
)

test(
  'keys rotate without a restart, and a peer that starts during an outage uses the keys of its cluster',
  async ({ use }) => {
    changeLimits(use, { providerPauseMs: 300, providerRetryMs: 100 })
    const [provider, [first, second]] = [await providerOf(use), await meshOf(use, 2)]
    await acquainted([first, second])
    const isAccepted = (address, token) => amqpOf(use, address, token).then(Boolean, () => false)
    const [address, old] = [await addressOf(use, first, 'amqp', { oidc: provider.oidc }), await provider.token()]
    assert.ok(await isAccepted(address, old))
    provider.rotate({ keepsOld: false })
    const token = await provider.token()
    assert.equal([await isAccepted(address, token), await isAccepted(address, old)], [true, false])
    const [before, began] = [provider.fetches, Date.now()]
    for (let kid = 0; kid < 20; kid += 5)
      await Promise.all(
        [0, 1, 2, 3, 4].map(async (n) => isAccepted(address, await provider.sign({}, { kid: `${kid + n}` }))),
      )
    assert.ok(provider.fetches - before <= 1 + (Date.now() - began) / 300)

    provider.isDown = true
    changeLimits(use, { providerKeysMs: 0 })
    const late = await addressOf(use, second, 'amqp', { oidc: provider.oidc })
    assert.equal([await isAccepted(address, token), await isAccepted(late, token)], [true, true])
    assert.not.ok(await isAccepted(late, old))
    const isTroubled = async () => (await second.status()).troubles.some(({ type }) => type === 'provider-failed')
    assert.ok(await isTroubled())
    provider.isDown = false
    await until(async () => (await isAccepted(late, token)) && !(await isTroubled()), 10_000)
  },
  slow,
)

test('an issuer without TLS, a role without scopes, and a provider on an anonymous listener, are refused', async ({
  use,
}) => {
  const peer = await peerOf(use)
  for (const options of [
    { oidc: { issuer: 'http://login.test', audience: 'a' } },
    { oidc: { issuer: 'http://127.0.0.1:1' } },
    { oidc: { issuer: 'http://127.0.0.1:1', audience: 'a', roles: { billing: ['read:invoices'] } } },
    { oidc: { issuer: 'http://127.0.0.1:1', audience: 'a', roles: { billing: ['read:*/a,write:*/b'] } } },
    { oidc: { issuer: 'http://127.0.0.1:1', audience: 'a', roles: { billing: [] } } },
    { oidc: { issuer: 'http://127.0.0.1:1', audience: 'a' }, anonymous: true },
  ])
    assert.is(await codeOf(addressOf(use, peer, 'amqp', options)), 'InvalidOption')
})

test.run()
