/** Tries every route and WebSocket of the route table without a login, read-only, and from another namespace. */
import * as assert from 'uvu/assert'
import WebSocket from 'ws'
import { z } from 'zod'
import type { Peer } from '../../node/base/types.ts'
import { api, sockets } from '../../node/gateway/http/api/api.ts'
import type { Definition } from '../../node/gateway/http/api/definition.ts'
import { packOutgoing } from '../../node/gateway/http/frame.ts'
import { startGateway } from '../../node/gateway/http/server.ts'
import { applyDefinitions, definitionsOf, limits } from '../../node/index.ts'
import { peerOf } from '../helper/mesh.ts'
import { suite, type TestTools } from '../helper/suite.ts'

const test = suite('gateway/permissions')

const everything = { configure: '.*', write: '.*', read: '.*' }
const [orders, news, events] = ['vhost-shop.orders', 'vhost-shop.news', 'vhost-shop.events']
/** The requests that a read-only user may send with POST. The test also checks that they change nothing. */
const readsByPost = [
  ...['link', 'session/end', 'queue/stats', 'queue/configure', 'topic/settings', 'group', 'log/settings'],
  ...['exchange/declare', 'schema/get', 'schema/by-id', 'schema/check', 'schema/decode', 'may'],
].map((path) => `POST /v1/${path}`)
/** The GET requests that return messages or secrets. */
const hiddenFromViewers = ['records', 'log/records', 'secret', 'users'].map((path) => `GET /v1/${path}`)

async function shopOf({ use }: TestTools) {
  const peer = await peerOf(use)
  await peer.users.add('viewer', { password: 'viewer', readOnly: true })
  await peer.users.add('boss', { password: 'boss', administrator: true })
  for (const name of ['shop', 'other']) {
    await peer.users.add(name, { password: name })
    await peer.users.setRights(name, name, everything)
  }
  // The default namespace must not open the others.
  await peer.users.setRights('other', '/', everything)
  const shop = peer.namespace('shop')
  await shop.queue('orders').send('secret')
  await shop.topic('news').publish('secret')
  await shop.topic('news').group('readers').seek('earliest')
  await shop.log('events').create()
  await shop.exchange('router', { type: 'topic' })
  await peer.schedules.add({ queue: orders, value: 1 }, { delayMs: 3_600_000 })
  const routes = (app: { get(path: string, handle: () => object): void }) => app.get('/v1/unlisted', () => ({}))
  const { address, token } = use(await startGateway({ peer, routes }))
  const headersOf = (user?: string): Record<string, string> =>
    user === undefined
      ? {}
      : { authorization: user === 'token' ? `Bearer ${token}` : `Basic ${btoa(`${user}:${user}`)}` }
  const ask = async (user: string | undefined, route: string, input: object = {}) => {
    const [method, path] = route.split(' ')
    const query = method === 'GET' ? `?${new URLSearchParams(input as Record<string, string>)}` : ''
    const response = await fetch(`http://${address}${path}${query}`, {
      method,
      headers: { ...headersOf(user), ...(method === 'POST' && { 'content-type': 'application/json' }) },
      body: method === 'POST' ? JSON.stringify(input) : null,
    })
    return { status: response.status, text: await response.text() }
  }
  const open = (user: string | undefined, path: string) => {
    const socket = new WebSocket(`ws://${address}${path}`, { headers: headersOf(user) })
    use(() => socket.terminate())
    return socket.on('error', () => undefined)
  }
  const { id } = JSON.parse((await ask('token', 'POST /v1/producer/log', { log: events })).text)
  return { peer, ask, open, partition: `${id}.0` }
}

/** Fills each field of the route that can name something with an object of the namespace `shop`. */
function inputOf({ body, query }: Definition, route: string, partition: string): object {
  const shape = body ?? query
  const { properties = {} } = shape ? z.toJSONSchema(shape, { io: 'input', unrepresentable: 'any' }) : {}
  const values = {
    ...{ namespace: 'shop', topic: news, queue: orders, log: events, exchange: 'vhost-shop.router', group: 'readers' },
    ...{ name: route === 'GET /v1/namespace' ? 'shop' : orders, subject: 'a', filter: 'a', id: 'vhost-shop.id' },
    ...{ to: orders, of: `queue/${orders}`, options: {}, message: { queue: orders }, send: [{ queue: orders }] },
    ...{ requests: [{ route: 'POST /v1/queue/purge', input: { queue: orders } }] },
    ...(route.includes('producer') && { partition, partitions: [partition] }),
    ...(route.includes('subject') && { send: [{ subject: 'a' }] }),
    ...('group' in properties && { queue: undefined }),
    ...('group' in properties && 'topic' in properties && { log: undefined }),
  }
  return Object.fromEntries(Object.entries(values).filter(([field]) => field in properties))
}

/** Resolves with the status of the first refusal, or with 200 if the peer still answers a ping after `messages`. */
function outcomeOf(socket: WebSocket, messages: (object | Uint8Array)[]): Promise<number> {
  return new Promise((resolve) => {
    socket.on('unexpected-response', (_, { statusCode = 0 }) => resolve(statusCode))
    socket.on('message', (data, isBinary) => {
      const said = isBinary ? {} : JSON.parse(String(data))
      const failure = said.type === 'error' ? said : said.answers?.[0].failure
      if (failure !== undefined) resolve(failure.data.status)
    })
    socket.on('pong', () => resolve(200))
    socket.on('open', () => {
      for (const each of messages) socket.send(each instanceof Uint8Array ? each : JSON.stringify(each))
      socket.ping()
    })
  })
}

async function stateOf(peer: Peer): Promise<unknown> {
  const lists = await Promise.all([peer.topics(), peer.queues(), peer.groups(), peer.logs()])
  const { ready } = await peer.queue(orders).stats()
  return [await definitionsOf(peer), lists.map((list) => list.map(({ name }) => name)), ready]
}

test('each route refuses a stranger, a change by a read-only user, and a user of another namespace', async (tools) => {
  const { peer, ask, partition } = await shopOf(tools)
  const before = await stateOf(peer)
  const table = Object.entries<Definition>(api).filter(([route]) => route !== 'POST /v1/session')
  assert.ok(table.length > 110, `${table.length} routes`)
  for (const [route, definition] of table) {
    const { needs } = definition
    const input = inputOf(definition, route, partition)
    assert.is((await ask(undefined, route, input)).status, 401, route)

    const isShown = route.startsWith('GET ') ? !hiddenFromViewers.includes(route) : readsByPost.includes(route)
    const seen = await ask('viewer', route, input)
    assert.is(seen.status !== 403, isShown, `${route} for the viewer: ${seen.text.slice(0, 200)}`)

    const other = await ask('other', route, input)
    assert.is(other.status, needs === 'login' ? 200 : 403, `${route} for another namespace`)
    if (needs === 'login' && !route.includes('openapi')) assert.not.match(other.text, 'shop', route)
    if (needs === 'token') assert.is((await ask('boss', route, input)).status, 403, `${route} for an administrator`)
    // The unknown field keeps the request from having an effect.
    if (typeof needs === 'function')
      assert.is((await ask('shop', route, { ...input, unknown: 1 })).status, 400, `${route} for its own namespace`)
  }
  assert.equal(await stateOf(peer), before)
  for (const path of [
    'topics',
    'queues',
    'groups',
    'logs',
    'logs/status',
    'exchanges',
    'namespaces',
    'schedules',
    'inventory',
  ])
    for (const user of ['shop', 'viewer']) assert.match((await ask(user, `GET /v1/${path}`)).text, 'shop', path)
  assert.not.match((await ask('other', 'GET /v1/groups')).text, 'shop')
  const statuses = ['boss', 'token'].map(async (user) => (await ask(user, 'GET /v1/unlisted')).status)
  assert.equal(await Promise.all(statuses), [403, 200], 'a route without a right refuses every user')
})

test('looking at what does not exist creates nothing, and options do not get around the permissions', async (tools) => {
  const { peer, ask } = await shopOf(tools)
  await peer.users.setRights('shop', 'shop', { read: '^(orders|news|a/#)$', write: '^(orders|router)$' })
  await peer.queue('unopened').send(1)
  const before = await stateOf(peer)
  const asFifo = await ask('viewer', 'POST /v1/queue/stats', { queue: 'unopened', options: { fifo: true } })
  assert.match(asFifo.text, /is refused/)
  const absent = 'vhost-shop.absent'
  for (const route of readsByPost) {
    const input = inputOf(api[route as keyof typeof api], route, '')
    await ask('viewer', route, JSON.parse(JSON.stringify(input).replace(/vhost-shop\.\w+/g, absent)))
  }
  await ask('viewer', 'POST /v1/group', { topic: news, group: 'absent', options: {} })
  await ask('viewer', 'GET /v1/log/group', { log: events, group: 'absent' })
  await ask('shop', 'POST /v1/queue/stats', { queue: news, options: {} })
  for (const [route, input] of [
    ['queue/receive', { queue: news, options: {}, max: 1, waitMs: 0 }],
    ['queue/stats', { queue: orders, options: { deadLetterExchange: 'vhost-shop.router' } }],
    ['queue/stats', { queue: orders, options: { maxLength: 1 } }],
    ['queue/configure', { queue: orders, options: {}, change: { paused: true } }],
    ['queue/redrive', { queue: orders, options: {}, to: news }],
    ['queue/move', { queue: orders, options: {}, to: 'elsewhere' }],
    ['group/seek', { topic: news, group: 'readers', options: { deadLetter: 'elsewhere' }, to: 'latest' }],
    ['records', { topic: [orders], value: 'a' }],
    ['records', { topic: 'vhost-shop.or_64ers', value: 'a' }],
    [
      'commit',
      {
        send: [
          { queue: orders, value: '' },
          { queue: news, value: '' },
        ],
      },
    ],
    ['subject/retained', { namespace: 'shop', filter: 'a/#' }],
  ] as const)
    assert.is((await ask('shop', `POST /v1/${route}`, input)).status, 403, JSON.stringify(input))
  assert.equal(await stateOf(peer), before)
  assert.equal((await peer.log(events).status()).groups, [])
})

test('a queue beyond the limit of the list is found by its name, and by the users of its namespace', async (tools) => {
  const { peer, ask } = await shopOf(tools)
  await applyDefinitions({
    peer,
    definitions: { queues: Array.from({ length: limits.groupsListedMax }, (_, at) => ({ name: `a${at}` })) },
  })
  assert.not.match((await ask('token', 'GET /v1/queues')).text, orders)
  assert.match((await ask('token', 'GET /v1/queues', { name: orders })).text, orders)
  assert.match((await ask('shop', 'GET /v1/queues')).text, orders)
})

test('each WebSocket checks its first message and its records, and ends with the permission', async (tools) => {
  const { peer, open } = await shopOf(tools)
  const group = { topic: news, group: 'readers', options: {} }
  const openings: Record<keyof typeof sockets, object[]> = {
    '/v1/publish': [{ topic: news }],
    '/v1/subscribe': [{ topic: 'vhost-shop.#' }],
    '/v1/consume': [group],
    '/v1/subject/subscribe': [{ namespace: 'shop', filter: '#' }],
    '/v1/log/appends': [{ log: events }],
    '/v1/log/read': [{ log: events }],
    '/v1/respond': [{ topic: 'vhost-shop.questions' }],
    '/v1/events': [],
    '/v1/group-events': [group],
  }
  const closing: Promise<unknown>[] = []
  for (const path of Object.keys(sockets) as (keyof typeof sockets)[]) {
    const all = [undefined, 'viewer', 'other', 'shop'].map((user) => open(user, path))
    const expected = path === '/v1/events' ? [401, 200, 403, 403] : [401, 403, 403, 200]
    assert.equal(await Promise.all(all.map((socket) => outcomeOf(socket, openings[path]))), expected, path)
    closing.push(new Promise((resolve) => all[expected.indexOf(200)]?.once('close', resolve)))
  }
  const records = (head: object) => packOutgoing({ id: 0, ...head }, [{ value: new Uint8Array(1) }])
  for (const [path, ...messages] of [
    ['/v1/publish', { topic: 'own' }, records({ topic: news })],
    ['/v1/publish?batches', { topic: 'own' }, records({ topic: news })],
    ['/v1/log/appends', { log: 'own' }, records({ log: events })],
    ['/v1/log/appends', { log: 'own' }, { log: events }, records({})],
  ] as const)
    assert.is(await outcomeOf(open('other', path), messages), 403, path)
  await peer.users.clearRights('shop', 'shop')
  await peer.users.remove('viewer')
  await Promise.all(closing)
})

test.run()
