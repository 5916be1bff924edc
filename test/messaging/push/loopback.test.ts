/** Pushes to real endpoints on loopback, and the rights that a push needs. */
import * as assert from 'uvu/assert'
import { applyDefinitions, connectPeer, definitionsOf } from '../../../node/index.ts'
import { ask, everything, start } from '../../gateway/guard/tools.ts'
import { peerOf } from '../../helper/mesh.ts'
import { refusal } from '../../helper/refusal.ts'
import { suite } from '../../helper/suite.ts'
import { until } from '../../helper/until.ts'
import { answering, endpointOf, loopback } from './endpoint.ts'

const test = suite('messaging/push/loopback')
const secret = `whsec_${btoa('k'.repeat(24))}`

function endless(status) {
  return (response) => {
    const write = () => response.write(Buffer.alloc(16_384), (error) => error || write())
    response.writeHead(status)
    write()
  }
}

test('endpoints that fail, hang, redirect or answer without end lose no message, and hold up no other', async ({
  use,
}) => {
  const peer = await peerOf(use, loopback)
  const [elsewhere, stuck] = [await endpointOf(use), await endpointOf(use, () => {})]
  await peer.queue('stuck').push(stuck.url, { timeoutMs: 300_000, concurrency: 2 })
  for (const value of [1, 2, 3]) await peer.queue('stuck').send(value)
  await stuck.request(2)
  const faults = {
    'status 500': answering(500),
    'no answer came within 500 ms': () => {},
    'status 307, and redirects are not followed': answering(307, { location: elsewhere.url }),
    'status 503': endless(503),
    ECONNRESET: (response) => response.destroy(),
    HPE_INVALID_CONSTANT: (response) => response.socket.end('not HTTP\r\n\r\n'),
  }
  const check = async ([problem, answer], at) => {
    const [endpoint, queue] = [await endpointOf(use, answer), peer.queue(`q${at}`, { maxReceives: 2 })]
    await queue.configure({ backoffMs: 10 })
    await queue.push(endpoint.url, { timeoutMs: problem.includes('500 ms') ? 500 : 60_000 })
    await queue.send('kept')
    await until(async () => (await queue.stats()).dead === 1, 15_000, problem)
    assert.match((await queue.pushStatus()).problem, problem)
    assert.is((await peer.queue(`q${at}.dead`).browse())[0].value, 'kept')
  }
  await Promise.all(Object.entries(faults).map(check))
  const talkative = await endpointOf(use, endless(200))
  await peer.queue('taken').push(`http://localhost:${talkative.port}/`, { timeoutMs: 300_000 })
  await peer.queue('taken').send(1)
  await until(async () => (await peer.queue('taken').stats()).records === 0)
  assert.equal(
    [talkative, elsewhere, stuck].map(({ requests }) => requests.length),
    [1, 0, 2],
  )
})

test('the headers of a message stay text, and override nothing', async ({ use }) => {
  const [peer, endpoint] = [await peerOf(use, loopback), await endpointOf(use)]
  const queue = peer.queue('orders', { codec: 'text' })
  await queue.push(endpoint.url)
  const odd = { 'content-type': 'a/b\r\nx: y', Host: 'h', 'webhook-id': 'w', 'content-length': '0', 'a: b\n': ' é%\0' }
  await queue.send('body', { headers: odd })
  const { headers, text } = await endpoint.request(1)
  const { 'webhook-id': id, 'webhook-timestamp': _, 'webhook-signature': __, ...rest } = headers
  assert.match(id, /^msg_\w+$/)
  assert.is(text, 'body')
  assert.equal(rest, {
    ...{ host: `127.0.0.1:${endpoint.port}`, connection: 'keep-alive', 'content-length': '4' },
    ...{ 'content-type': 'text/plain; charset=utf-8', 'user-agent': 'Grapevine', 'grapevine-attempt': '1' },
    ...{ 'grapevine-header-content-type': 'a/b%0D%0Ax: y', 'grapevine-header-host': 'h' },
    ...{ 'grapevine-header-webhook-id': 'w', 'grapevine-header-content-length': '0' },
    'grapevine-header-a%3a%20b%0a': '%20%C3%A9%25%00',
  })
})

test('bad settings are refused without quoting them', async ({ use }) => {
  const peer = await peerOf(use)
  const url = 'http://127.0.0.1/'
  const cases = [
    ['ftp://private/'],
    ['private'],
    [undefined],
    [url, { secret: 'whsec_private' }],
    [url, { concurrency: 0 }],
  ]
  for (const given of cases) {
    const { code, message } = await refusal(peer.queue('orders').push(...given))
    assert.equal([code, message.includes('private')], ['InvalidOption', false])
  }
  assert.match((await refusal(peerOf(use, { allowPush: [url] }))).message, 'allowPush')
})

test('only a user with all rights sets a push or learns its path, and the push waits without that user', async ({
  use,
}) => {
  const few = { configure: '.*', write: '^$', read: '.*' }
  const { peer, base, gateway, post } = await start(use, { ann: everything, few }, {}, loopback)
  const endpoint = await endpointOf(use)
  const ann = use(await connectPeer({ api: gateway.address, user: 'ann', password: 'secret' }))
  const pushed = await ann.queue('orders').push(endpoint.url.replace('//', '//name:word@'))
  assert.equal(
    [pushed.state, pushed.peers, pushed.url],
    ['active', [peer.id], endpoint.url.replace('//', '//name:****@')],
  )
  assert.is((await ann.queue('orders').pushStatus()).url, pushed.url)
  assert.is((await post('few', 'queue/push', { queue: 'orders', options: {}, url: endpoint.url })).status, 403)
  for (const [route, input] of [['GET /v1/queue/push', { queue: 'orders' }], ['GET /v1/inventory']]) {
    const { text } = await ask(base, 'few', route, input)
    assert.match(text, `"url":"http://127.0.0.1:${endpoint.port}"`)
    assert.not.match(text, /whsec|\/hook|word/)
  }
  await peer.queue('orders').send(1)
  assert.is((await endpoint.request(1)).headers.authorization, `Basic ${btoa('name:word')}`)

  await peer.users.remove('ann')
  await peer.queue('orders').send(2)
  assert.is((await peer.queue('orders').pushStatus()).state, 'forbidden')
  await until(async () => (await peer.inventory()).queues.find(({ name }) => name === 'orders').consumers.length === 0)
  assert.is(endpoint.requests.length, 1)
  assert.is((await peer.queue('orders').push(endpoint.url)).secret, pushed.secret)
  assert.is((await endpoint.request(2)).text, '2')
})

test('a push in a namespace is set through the API, exported, and applied to another cluster', async ({ use }) => {
  const { peer, gateway } = await start(use, {})
  const endpoint = await endpointOf(use)
  const client = use(await connectPeer({ api: gateway.address, token: gateway.token }))
  const queue = client.namespace('shop').queue('my orders')
  await queue.push(endpoint.url, { secret, concurrency: 2 })
  const definitions = await definitionsOf(peer)
  assert.equal(definitions.pushes, [
    { namespace: 'shop', queue: 'my orders', url: endpoint.url, secret, concurrency: 2 },
  ])
  assert.equal([await queue.stopPush(), await queue.stopPush(), await queue.pushStatus()], [true, false, undefined])

  const other = await peerOf(use, loopback)
  await applyDefinitions({ peer: other, definitions })
  assert.equal((await applyDefinitions({ peer: other, definitions })).changes, [])
  await other.namespace('shop').queue('my orders').send(1)
  await endpoint.request(1)
  const orphan = { pushes: [{ queue: 'absent', url: endpoint.url }] }
  assert.match((await refusal(applyDefinitions({ peer: other, definitions: orphan }))).message, 'pushes[0].queue')
})

test.run()
