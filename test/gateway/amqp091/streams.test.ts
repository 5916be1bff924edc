import { setTimeout as sleep } from 'node:timers/promises'
import type { ConsumeMessage } from 'amqplib'
import * as assert from 'uvu/assert'
import { importDefinitions } from '../../../node/amqp.ts'
import { applyDefinitions } from '../../../node/index.ts'
import { acquainted, meshOf } from '../../helper/mesh.ts'
import { suite } from '../../helper/suite.ts'
import { until } from '../../helper/until.ts'
import { apiOf } from '../rabbitmq/api.ts'
import { StompClient, serverOf } from '../stomp/client.ts'
import { channelTo, endpointOf, refusalOf, textsOf } from './endpoint.ts'

const test = suite('amqp091 streams')
const stream = { arguments: { 'x-queue-type': 'stream' } }

async function readerOf(use, endpoint, offset: unknown, prefetch = 100) {
  const channel = await channelTo(use, endpoint)
  const got: (ConsumeMessage | null)[] = []
  await channel.prefetch(prefetch)
  await channel.consume('events', (message) => got.push(message), { arguments: { 'x-stream-offset': offset } })
  const texts = async (count: number) => {
    await until(() => got.length >= count)
    return textsOf(got).join('')
  }
  return { channel, got, texts }
}

async function send(channel, texts: string, options = {}): Promise<void> {
  for (const text of texts) channel.publish('amq.fanout', 'key', Buffer.from(text), options)
  await channel.waitForConfirms()
}

async function streamOn(use, endpoint) {
  const channel = await channelTo(use, endpoint)
  await channel.assertQueue('events', stream)
  await channel.bindQueue('events', 'amq.fanout', '')
  return channel
}

test('consumers on any peer read a stream from where they ask, and remove nothing', async ({ use }) => {
  const peers = await meshOf(use, 3)
  await acquainted(peers)
  const [a, b, c] = await Promise.all(peers.map((peer) => endpointOf(use, peer)))
  const channel = await streamOn(use, a)
  await send(channel, 'abc', { expiration: '0' })
  const first = await readerOf(use, b, 'first')
  assert.is(await first.texts(3), 'abc')
  first.channel.ackAll()
  const [last, next, second, recent] = [
    await readerOf(use, c, 'last'),
    await readerOf(use, b, undefined),
    await readerOf(use, c, 1),
    await readerOf(use, a, '1h'),
  ]
  await send(await channelTo(use, c), 'd')
  assert.equal(await Promise.all([first.texts(4), last.texts(2), next.texts(1), second.texts(3), recent.texts(4)]), [
    'abcd',
    'cd',
    'd',
    'bcd',
    'abcd',
  ])
  assert.equal(
    second.got.map(({ properties, fields }) => [properties.headers['x-stream-offset'], fields.exchange]),
    [1, 2, 3].map((offset) => [offset, 'amq.fanout']),
  )
  assert.equal(await channel.checkQueue('events'), { queue: 'events', messageCount: 4, consumerCount: 5 })
  await channel.deleteQueue('events')
  await until(() => [first, last, recent].every(({ got }) => got.at(-1) === null))
})

test('a timestamp starts a consumer at the first message from that time on', async ({ use }) => {
  const endpoint = await endpointOf(use)
  const channel = await streamOn(use, endpoint)
  await send(channel, 'a')
  const value = Math.floor(Date.now() / 1_000) + 1
  await until(() => Date.now() > 1_000 * value + 50)
  await send(channel, 'b')
  assert.is(await (await readerOf(use, endpoint, { '!': 'timestamp', value })).texts(1), 'b')
})

test('the prefetch limit holds a consumer back, and a rejected message does not come again', async ({ use }) => {
  const endpoint = await endpointOf(use)
  await send(await streamOn(use, endpoint), 'abcde')
  const { channel, got, texts } = await readerOf(use, endpoint, 'first', 2)
  await texts(2)
  await sleep(100)
  assert.is(got.length, 2)
  channel.nackAll(true)
  assert.is(await texts(4), 'abcd')
})

test('a commit adds its messages to a stream', async ({ use }) => {
  const endpoint = await endpointOf(use)
  await streamOn(use, endpoint)
  const client = await StompClient.to(use, await serverOf(use, { peer: endpoint.peer, dialect: 'rabbitmq' }))
  await client.ask('BEGIN', { transaction: 't' })
  for (const text of 'ab') await client.ask('SEND', { destination: '/amq/queue/events', transaction: 't' }, text)
  await client.ask('COMMIT', { transaction: 't' })
  await client.ask('SUBSCRIBE', { id: 1, destination: '/amq/queue/events', 'x-stream-offset': 'offset=1' })
  const { text, headers } = await client.next()
  assert.equal([text, headers['x-stream-offset']], ['b', '1'])
})

test('no other protocol takes messages out of a stream, and an existing queue does not become one', async ({ use }) => {
  const endpoint = await endpointOf(use)
  const channel = await streamOn(use, endpoint)
  await send(channel, 'a')
  assert.equal(await endpoint.peer.queue('events', { codec: 'bytes' }).receive({ waitMs: 200 }), [])
  await endpoint.peer.queue('jobs').send(1)
  assert.match(await refusalOf(channel.assertQueue('jobs', stream)), "inequivalent arg 'x-queue-type'")
})

test('x-max-age and x-max-length-bytes remove the oldest messages', async ({ use }) => {
  const channel = await channelTo(use, await endpointOf(use))
  for (const [name, limit] of Object.entries({ old: { 'x-max-age': '1s' }, long: { 'x-max-length-bytes': 2 } })) {
    await channel.assertQueue(name, { arguments: { ...stream.arguments, ...limit } })
    await channel.bindQueue(name, 'amq.fanout', '')
  }
  await send(channel, 'abcde')
  await until(async () => (await channel.checkQueue('old')).messageCount === 0)
  assert.is((await channel.checkQueue('long')).messageCount, 2)
})

test("of a policy's limits for queues, only max-length-bytes applies to a stream", async ({ use }) => {
  const endpoint = await endpointOf(use)
  const definition = { 'max-length': 1, 'message-ttl': 1, 'max-length-bytes': 3 }
  await importDefinitions({
    peer: endpoint.peer,
    definitions: { policies: [{ name: 'p', vhost: '/', pattern: '', definition }] },
  })
  const channel = await streamOn(use, endpoint)
  await send(channel, 'abcde')
  await sleep(50)
  assert.is((await channel.checkQueue('events')).messageCount, 3)
})

test("a policy replaces a stream's own limits, also for its stored messages", async ({ use }) => {
  const endpoint = await endpointOf(use)
  const [channel, ask] = [await channelTo(use, endpoint), await apiOf(use, endpoint)]
  const setPolicy = async (pattern, definition) =>
    (await ask('PUT', `/policies/%2F/${pattern}`, { pattern, definition }))[0]
  const countOf = async (name) => (await channel.checkQueue(name)).messageCount
  const own = {
    lowered: {},
    raised: { 'x-max-age': '3s', 'x-max-length-bytes': 2 },
    plain: { 'x-queue-type': 'classic' },
  }
  for (const [name, given] of Object.entries(own)) {
    await channel.assertQueue(name, { arguments: { ...stream.arguments, ...given } })
    await channel.bindQueue(name, 'amq.fanout', '')
  }
  await send(channel, 'ab')
  assert.is(await setPolicy('raised', { 'max-age': '1h', 'max-length-bytes': 10 }), 201)
  await send(channel, 'c')
  assert.is(await setPolicy('plain', { 'max-age': '1s' }), 201)
  assert.is(await setPolicy('lowered', { 'max-age': '4s' }), 201)
  await until(async () => (await countOf('lowered')) === 0)
  assert.equal([await countOf('raised'), await countOf('plain')], [3, 3])
  for (const wrong of ['7d', '0s', 7]) assert.is(await setPolicy('wrong', { 'max-age': wrong }), 400)

  const policies = [{ name: 'raised', pattern: 'raised', maxAgeMs: 1_000 }]
  await applyDefinitions({ peer: endpoint.peer, definitions: { policies } })
  assert.is((await ask('GET', '/policies/%2F/raised'))[1].definition['max-age'], '1s')
  await until(async () => (await countOf('raised')) === 0)
})

test('an import skips a stream whose name another queue has taken', async ({ use }) => {
  const endpoint = await endpointOf(use)
  await (await channelTo(use, endpoint)).assertQueue('taken')
  const queues = ['taken', 'free'].map((name) => ({ name, vhost: '/', durable: true, ...stream }))
  const { skipped, ...counts } = await importDefinitions({ peer: endpoint.peer, definitions: { queues } })
  assert.equal([skipped.map(({ name }) => name), counts.queues], [['taken'], 1])
})

test.run()
