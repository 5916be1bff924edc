/** What a client must not achieve: routing keys of others, another user's links, or a peer that computes for minutes. */
import { once } from 'node:events'
import { request } from 'node:http'
import { text } from 'node:stream/consumers'
import { connect } from 'amqplib'
import * as assert from 'uvu/assert'
import { WebSocket } from 'ws'
import { parseSelector } from '../../node/base/message/selector/selector.ts'
import { isWithinCount } from '../../node/base/wire/json.ts'
import { connectPeer, startGateway, startMonitor } from '../../node/index.ts'
import { serve } from '../../node/serve.ts'
import { codeOf, peerOf } from '../helper/mesh.ts'
import { refusal } from '../helper/refusal.ts'
import { suite } from '../helper/suite.ts'
import { until } from '../helper/until.ts'
import { clientsAt } from './sns/clients.ts'
import { StompClient, serverOf } from './stomp/client.ts'
import { providerOf } from './token/provider.ts'

const test = suite('guards')
const ownKeys = 'write:%2F/amq.topic/{sub}.*'
const allNames = ['configure', 'write', 'read'].map((right) => `${right}:%2F/*`)

const addressOf = async (use, peer, protocol, options = {}) =>
  use(await serve(peer, { protocol, listen: '127.0.0.1:0', ...options })).address

async function channelAt(use, url) {
  const connection = (await connect(url)).on('error', () => undefined)
  use(() => connection.close().catch(() => undefined))
  return (await connection.createConfirmChannel()).on('error', () => undefined)
}

/** `isAllowed` tries an act on a new channel of the subject `device1`. */
async function withTokens(use) {
  const [peer, provider] = [await peerOf(use), await providerOf(use)]
  const address = await addressOf(use, peer, 'amqp', { oidc: provider.oidc })
  const tokenOf = (scopes) =>
    provider.sign({ sub: 'device1', scope: scopes.map((each) => `grapevine.${each}`).join(' ') })
  const isAllowed = async (scopes, act) => {
    const channel = await channelAt(use, `amqp://any:${await tokenOf(scopes)}@${address}`)
    const closing = once(channel, 'error').then(([error]) => error)
    if (
      await act(channel).then(
        () => true,
        () => false,
      )
    )
      return true
    assert.is((await closing).code, 403)
    return false
  }
  return { peer, provider, address, tokenOf, isAllowed }
}

const publishing = (exchange, key) => (channel) => {
  channel.publish(exchange, key, Buffer.from('x'))
  return channel.waitForConfirms()
}

async function ask(address, host, { path = '/', headers = {}, body = undefined } = {}) {
  const url = `http://127.0.0.1:${address.split(':').at(-1)}${path}`
  const asking = request(url, { method: body ? 'POST' : 'GET', headers: { host, ...headers }, agent: false })
  const [response] = await once(asking.end(body), 'response')
  return { status: response.statusCode, text: await text(response) }
}

test('only a scope of three parts gives routing keys of a topic exchange', async ({ use }) => {
  const { isAllowed } = await withTokens(use)
  assert.ok(await isAllowed([...allNames, ownKeys], publishing('amq.topic', 'device1.state')))
  assert.not.ok(await isAllowed([...allNames, ownKeys], publishing('amq.topic', 'device2.state')))
  assert.not.ok(await isAllowed(allNames, publishing('amq.topic', 'device1.state')))
  assert.ok(await isAllowed(allNames, publishing('amq.direct', 'device2.state')))
})

test('a moved message needs the right to configure its queue, and to publish with its exchange and key', async ({
  use,
}) => {
  const { isAllowed } = await withTokens(use)
  const moving = (routingKey) => (channel) => {
    const moved = { exchange: 'amq.topic', routingKey, properties: Buffer.alloc(2) }
    channel.sendToQueue('inbox', Buffer.from('x'), { headers: { 'grapevine-moved': moved } })
    return channel.waitForConfirms()
  }
  assert.ok(await isAllowed([...allNames, ownKeys], moving('device1.state')))
  assert.not.ok(await isAllowed([...allNames, ownKeys], moving('device2.state')))
  assert.not.ok(await isAllowed(['write:%2F/*', ownKeys], moving('device1.state')))
})

test('dead letters, alternate exchanges and bindings of exchanges stay within the routing keys', async ({ use }) => {
  const { peer, provider, tokenOf, isAllowed } = await withTokens(use)
  const deadLetters = (name, key) => (channel) =>
    channel.assertQueue(name, { deadLetterExchange: 'amq.topic', deadLetterRoutingKey: key })
  const escapes = [
    deadLetters('foreign', 'device2.state'),
    deadLetters('kept', undefined),
    (channel) => channel.assertExchange('in', 'direct', { alternateExchange: 'amq.topic' }),
    (channel) => channel.bindExchange('amq.topic', 'amq.fanout', ''),
  ]
  assert.ok(await isAllowed([...allNames, ownKeys], deadLetters('own', 'device1.state')))
  for (const act of escapes) assert.not.ok(await isAllowed([...allNames, ownKeys], act))
  for (const act of escapes) assert.ok(await isAllowed([...allNames, 'write:%2F/amq.topic/*'], act))

  const { address: api } = use(await startGateway({ peer, oidc: provider.oidc }))
  const device = use(await connectPeer({ api, token: await tokenOf([...allNames, ownKeys]) }))
  const routing = (deadLetterRoute) =>
    device.queue('jobs').configure({ deadLetterExchange: 'amq.topic', deadLetterRoute })
  assert.is(await codeOf(routing('device1.state')), 'none')
  for (const key of ['device2.state', null]) assert.match((await refusal(routing(key))).message, 'routing key')
  await (await device.exchange('amq.fanout')).publish(1, { route: 'device2.state' })
})

test('a key set with an odd key still withdraws the old key', async ({ use }) => {
  const { provider, address, tokenOf } = await withTokens(use)
  const logsIn = (token) =>
    channelAt(use, `amqp://any:${token}@${address}`).then(
      () => true,
      () => false,
    )
  const withdrawn = await tokenOf(allNames)
  assert.ok(await logsIn(withdrawn))
  provider.rotate({ keepsOld: false })
  provider.oddKeys.push({ kty: 'RSA', use: 'enc', alg: null }, { kid: 7 }, null)
  const current = await tokenOf(allNames)
  await until(() => logsIn(current))
  assert.not.ok(await logsIn(withdrawn))
})

test('a selector, and the selectors of a connection, may read a message only so often', async ({ use }) => {
  const repeated = (term, count) => Array(count).fill(term).join(' OR ')
  for (const term of ["note LIKE '%_b%'", "note LIKE '%b%'", "note + note = 'b'"])
    assert.throws(() => parseSelector(repeated(term, 1_000)), /too many/)
  let reads = 0
  const headers = Object.defineProperty({}, 'note', { get: () => '1'.repeat(50_000 + reads++) })
  assert.equal([parseSelector(repeated('note < 5', 4_000)).matches({ headers, time: 0 }), reads], [false, 1])

  const client = await StompClient.to(use, await serverOf(use))
  const asked = { destination: '/topic/news', selector: repeated("note LIKE '%_b%'", 55) }
  const subscribe = async (id) => (await client.answerTo('SUBSCRIBE', { ...asked, id })).command
  for (let id = 0; id < 9; id++) assert.is(await subscribe(id), 'RECEIPT')
  await client.ask('UNSUBSCRIBE', { id: 0 })
  assert.equal([await subscribe(9), await subscribe(10)], ['RECEIPT', 'ERROR'])
})

test('a selector that searches gets all its messages of a large backlog, in order', async ({ use }) => {
  const client = await StompClient.to(use, await serverOf(use))
  const numbers = [...Array(12).keys()]
  for (const destination of ['/topic/news', '/temp-queue/jobs']) {
    const subscribe = () => client.ask('SUBSCRIBE', { destination, id: destination, selector: "note LIKE '%a_b%'" })
    if (destination.startsWith('/topic')) await subscribe()
    const noteOf = (number) => 'a'.repeat(30_000) + (number % 2 === 0 ? 'b' : '')
    await Promise.all(
      numbers.map((number) => client.ask('SEND', { destination, note: noteOf(number) }, String(number))),
    )
    if (!destination.startsWith('/topic')) await subscribe()
    for (const number of numbers.filter((each) => each % 2 === 0)) assert.is((await client.next()).text, String(number))
  }
})

test('JSON with too many values is refused before it is parsed', async ({ use }) => {
  const body = `{"x":[${'{},'.repeat(600_000)}{}]}`
  assert.equal([isWithinCount(body), isWithinCount(JSON.stringify([`"\\${body}`]))], [false, true])
  const peer = await peerOf(use)
  const { address, token } = use(await startGateway({ peer }))
  const headers = { 'content-type': 'application/json', authorization: `Bearer ${token}` }
  assert.is((await ask(address, 'localhost', { path: '/v1/records', headers, body })).status, 413)
  const listing = { headers: { 'x-amz-target': 'AmazonSQS.ListQueues', 'content-type': 'application/x-amz-json-1.0' } }
  const sqs = await addressOf(use, peer, 'sqs')
  assert.is((await ask(sqs, 'localhost', { ...listing, body: '{"x":[{}]}' })).status, 200)
  assert.is((await ask(sqs, 'localhost', { ...listing, body })).status, 400)
})

test('the metrics port and anonymous listeners answer to no public name but their own', async ({ use }) => {
  const peer = await peerOf(use)
  // This address is not known as loopback, as that of a container is not.
  const options = { listen: '[::ffff:127.0.0.1]:0', anonymous: true, plain: true, advertise: 'bus.example.org' }
  const { address: monitor } = use(await startMonitor({ peer, listen: '127.0.0.1:0?advertise=bus.example.org' }))
  const ports = [
    [monitor, '/metrics'],
    [await addressOf(use, peer, 'sqs', options), '/?Action=ListQueues'],
    [await addressOf(use, peer, 'rabbitmq-api', options), '/api/vhosts'],
    [await addressOf(use, peer, 'schema-registry', options), '/subjects'],
    [await addressOf(use, peer, 'pulsar-admin', options), '/admin/v2/tenants'],
  ]
  const own = ['10.0.0.5:1', '[fd00::1]', 'peer-1:9464', 'grapevine.shop.svc.cluster.local', 'BUS.example.org:80']
  for (const [address, path] of ports) {
    for (const host of own) assert.is((await ask(address, host, { path })).status, 200, `${host} ${path}`)
    for (const host of ['shop.test', 'localhost.shop.test:80', '127.0.0.1.shop.test'])
      assert.match((await ask(address, host, { path })).text, 'Host header', `${host} ${path}`)
  }
  const statusFor = async (headers) => (await ask(monitor, 'peer.shop.test', { path: '/metrics', headers })).status
  const scraper = { 'user-agent': 'Prometheus/3.5.0' }
  assert.equal([await statusFor(scraper), await statusFor({ ...scraper, 'accept-language': 'en' })], [200, 403])
})

test("the links in a notification never come from the publisher's Host header", async ({ use }) => {
  const peer = await peerOf(use)
  for (const advertise of [undefined, 'bus.example.org']) {
    const address = await addressOf(use, peer, 'sqs', { listen: '[::ffff:127.0.0.1]:0', anonymous: true, advertise })
    const port = address.split(':').at(-1)
    const [direct, named] = ['127.0.0.1', 'localhost'].map((host) => clientsAt(use, `http://${host}:${port}`))
    const TopicArn = await direct.topic(`orders-${port}`)
    await direct.subscribe(TopicArn, 'direct')
    await named.subscribe(TopicArn, 'named')
    const body = String(new URLSearchParams({ Action: 'Publish', Version: '2010-03-31', TopicArn, Message: 'x' }))
    const headers = { 'content-type': 'application/x-www-form-urlencoded', 'x-forwarded-proto': 'https' }
    assert.is((await ask(address, '192.0.2.1', { headers, body })).status, 200)
    for (const [queue, host] of Object.entries({ direct: '127.0.0.1', named: 'localhost' })) {
      const { SigningCertURL, UnsubscribeURL } = JSON.parse((await direct.bodies(queue, 1))[0])
      for (const url of [SigningCertURL, UnsubscribeURL])
        assert.is(new URL(url).origin, `http://${advertise ?? host}:${port}`)
    }
  }
})

test('plain topics count towards the quota of queues', async ({ use }) => {
  const peer = await peerOf(use)
  await peer.users.add('ann', { password: 'ann' })
  await peer.users.setRights('ann', '/', { configure: '.*', write: '.*', read: '.*' })
  await peer.namespaces.configure('/', { maxQueues: 2 })
  const ann = use(await connectPeer({ api: use(await startGateway({ peer })).address, user: 'ann', password: 'ann' }))
  await ann.topic('first').publish(1)
  await ann.queue('second').send(1)
  const third = ann.topic('third')
  for (const act of [() => third.publish(1), () => third.configure({ keep: 1 }), () => ann.queue('third').send(1)])
    assert.match((await refusal(act())).message, 'quota of 2 queues and topics')
  await ann.topic('first').publish(2)
  await ann.topic('first').delete()
  await third.publish(1)
})

test('a WebSocket client cannot make the peer hold a large message before its login', async ({ use }) => {
  const socket = new WebSocket(`ws://${(await serverOf(use)).address}`).on('error', () => undefined)
  await once(socket, 'open')
  const ending = new Promise((resolve) => socket.on('close', () => resolve('closed')).on('pong', () => resolve('held')))
  socket.send(Buffer.alloc(2_000_000), { fin: false })
  socket.ping()
  assert.is(await ending, 'closed')
})

test.run()
