/** What `test/differential/dialect.test.ts` cannot compare: permissions, subscriptions, management links and warnings. */
import { setTimeout as sleep } from 'node:timers/promises'
import { connectAsync } from 'mqtt'
import rhea from 'rhea'
import * as assert from 'uvu/assert'
import { serveAmqp } from '../../../node/amqp.ts'
import { serveMqtt } from '../../../node/mqtt.ts'
import { codeOf, eventsOf, peerOf } from '../../helper/mesh.ts'
import { suite } from '../../helper/suite.ts'
import { until } from '../../helper/until.ts'
import { conditionOf, connectTo, inboxOf, senderOf } from '../amqp10/client.ts'
import { channelTo, endpointOf, received, textsOf } from '../amqp091/endpoint.ts'
import { StompClient, serverOf } from '../stomp/client.ts'
import { apiOf } from './api.ts'

const test = suite('rabbitmq dialect')
const rabbit = { listen: '127.0.0.1:0', dialect: 'rabbitmq' } as const

async function deviceOf(use, { endpoint }, options = {}) {
  const client = await connectAsync(endpoint, { protocolVersion: 5, reconnectPeriod: 0, ...options })
  use(() => client.end(true))
  const got: string[] = []
  client.on('message', (topic, body) => got.push(`${topic} ${body}`))
  return { client, got }
}

async function managerOf(connection) {
  const [replies, send] = [await inboxOf(connection, '/management'), await senderOf(connection, '/management')]
  return async (subject: string, to: string, body: unknown = null) => {
    await send({ message_id: to, subject, to, reply_to: '$me', body })
    const { message } = await replies.next()
    assert.is(message.correlation_id, to)
    return [Number(message.subject), message.body]
  }
}

test('a message reaches MQTT once from MQTT and from a bound exchange, and a will reaches AMQP', async ({ use }) => {
  const endpoint = await endpointOf(use)
  const [channel, mqtt] = [await channelTo(use, endpoint), use(await serveMqtt({ peer: endpoint.peer, ...rabbit }))]
  await channel.assertQueue('all')
  await channel.bindQueue('all', 'amq.topic', 'a.#')
  await channel.bindExchange('amq.topic', 'amq.fanout', '')
  const [{ client, got }, dying] = [
    await deviceOf(use, mqtt),
    await deviceOf(use, mqtt, { will: { topic: 'a/will', payload: '3' } }),
  ]
  await client.subscribeAsync('a/#', { qos: 1 })
  await client.publishAsync('a/b.c', '1', { qos: 2 })
  channel.publish('amq.fanout', 'a.b', Buffer.from('2'))
  await channel.waitForConfirms()
  dying.client.stream.destroy()
  assert.equal(
    (await received(channel, 'all', 3)).map(({ fields }) => fields.routingKey),
    ['a.b.c', 'a.b', 'a.will'],
  )
  await until(() => got.length >= 3)
  assert.equal(got, ['a/b.c 1', 'a/b 2', 'a/will 3'])
})

async function subscriberOf(use, filter: string) {
  const endpoint = await endpointOf(use)
  const mqtt = use(await serveMqtt({ peer: endpoint.peer, ...rabbit }))
  const [channel, device] = [await channelTo(use, endpoint), await deviceOf(use, mqtt)]
  await device.client.subscribeAsync(filter, { qos: 1 })
  return { ...device, channel, peer: endpoint.peer }
}

test('a filter with a dot or a star gets the messages of its routing keys, and each once', async ({ use }) => {
  for (const filter of ['spBv1.0/plant/#', 'spBv1.0/*/press', '$share/nodes/spBv1.0/+/press']) {
    const { channel, client, got } = await subscriberOf(use, filter)
    for (const key of ['spBv2.0.plant.press', 'spBv1.0.plant.press'])
      channel.publish('amq.topic', key, Buffer.from('1'))
    await until(() => got.length > 0)
    await client.publishAsync('spBv1/0/plant/press', '2', { qos: 1 })
    await until(() => got.length > 1)
    assert.equal(got, ['spBv1/0/plant/press 1', 'spBv1/0/plant/press 2'], filter)
  }
})

test('the spellings of a routing key are separate subscriptions, also in a resumed session', async ({ use }) => {
  const endpoint = await endpointOf(use)
  const [channel, mqtt] = [await channelTo(use, endpoint), use(await serveMqtt({ peer: endpoint.peer, ...rabbit }))]
  const session = { clientId: 'node', clean: false, properties: { sessionExpiryInterval: 60 } }
  const send = async (...keys) => {
    for (const key of keys) channel.publish('amq.topic', key, Buffer.from('1'))
    await channel.waitForConfirms()
  }
  const { client: before } = await deviceOf(use, mqtt, session)
  await before.subscribeAsync(['a.b/c', 'a/b.c', 'a/b/c', 'x.y', 'x/y', 'end'], { qos: 1 })
  await before.endAsync()
  const { client, got } = await deviceOf(use, mqtt, session)
  const reached = async (...dropped) => {
    for (const filter of dropped) await client.unsubscribeAsync(filter)
    await send('a.b.c', 'x.y', 'end')
    await until(() => got.includes('end 1'))
    return got.splice(0).slice(0, -1)
  }
  assert.equal(await reached('a/b/c', 'x.y'), ['a/b/c 1', 'x/y 1'])
  assert.equal(await reached('a/b/c', 'a.b/c', 'x/y'), ['a/b/c 1'])
  assert.equal(await reached('a/b.c'), [])
})

test('the dead letters of each kind of queue reach MQTT through amq.topic', async ({ use }) => {
  const { channel, got } = await subscriberOf(use, 'late/#')
  const kinds = { classic: {}, quorum: { arguments: { 'x-queue-type': 'quorum' } }, exclusive: { exclusive: true } }
  for (const [name, options] of Object.entries(kinds)) {
    const route = { deadLetterExchange: 'amq.topic', deadLetterRoutingKey: `late.${name}` }
    await channel.assertQueue(name, { ...options, ...route, messageTtl: 50 })
    channel.sendToQueue(name, Buffer.from('1'))
  }
  await until(() => got.length >= 3)
  assert.equal(got.sort(), ['late/classic 1', 'late/exclusive 1', 'late/quorum 1'])
})

test('a dead letter with two routing keys reaches both subjects, and their common queue once', async ({ use }) => {
  const { channel, got, peer } = await subscriberOf(use, 'a/#')
  await channel.assertQueue('both')
  await peer.subjects().bind('both', 'a/#')
  await channel.assertQueue('dying', { messageTtl: 10, deadLetterExchange: 'amq.topic' })
  await channel.bindQueue('dying', 'amq.direct', 'a.1')
  channel.publish('amq.direct', 'a.1', Buffer.from('1'), { CC: ['a.2'] })
  await until(() => got.length >= 2)
  assert.equal(textsOf(await received(channel, 'both', 1)), ['1'])
  assert.equal([got.sort(), (await channel.checkQueue('both')).messageCount], [['a/1 1', 'a/2 1'], 0])
})

test('a dead letter does not circle through a subject', async ({ use }) => {
  const { channel, client, got, peer } = await subscriberOf(use, 'a')
  await channel.assertQueue('circle', { messageTtl: 10, deadLetterExchange: 'amq.topic', deadLetterRoutingKey: 'a' })
  await peer.subjects().bind('circle', 'a')
  await client.publishAsync('a', '1', { qos: 1 })
  await until(() => got.length >= 2)
  await sleep(1_500)
  assert.equal([got, (await channel.checkQueue('circle')).messageCount], [['a 1', 'a 1'], 0])
})

test('a dead letter that must arrive stays in its queue until a queue takes it', async ({ use }) => {
  const { channel, got } = await subscriberOf(use, 'a')
  const safe = { 'x-queue-type': 'quorum', 'x-dead-letter-strategy': 'at-least-once', 'x-overflow': 'reject-publish' }
  const route = { deadLetterExchange: 'amq.topic', deadLetterRoutingKey: 'a' }
  await channel.assertQueue('safe', { arguments: safe, messageTtl: 10, ...route })
  channel.sendToQueue('safe', Buffer.from('1'))
  await sleep(1_500)
  await channel.assertQueue('dead')
  await channel.bindQueue('dead', 'amq.topic', 'a')
  assert.equal(textsOf(await received(channel, 'dead', 1)), ['1'])
  await until(() => got.length > 0)
  assert.equal(got, ['a 1'])
})

test("a program's messages for amq.topic reach MQTT after their delay, and each queue once", async ({ use }) => {
  const { channel, got, peer } = await subscriberOf(use, 'a/#')
  await channel.assertQueue('both')
  await channel.bindQueue('both', 'amq.topic', 'a.now')
  await peer.subjects().bind('both', 'a/now')
  const exchange = await peer.exchange('amq.topic', { codec: 'text' })
  await exchange.publish('2', { route: 'a.later', delayMs: 1_000 })
  await exchange.publish('1', { route: 'a.now' })
  await until(() => got.length >= 2)
  assert.equal([got, (await channel.checkQueue('both')).messageCount], [['a/now 1', 'a/later 2'], 1])
})

test('without the dialect, MQTT and amq.topic stay apart, and the peer says so', async ({ use }) => {
  const endpoint = await endpointOf(use)
  const channel = await channelTo(use, endpoint)
  const events = eventsOf(endpoint.peer)
  await channel.assertQueue('all')
  await channel.bindQueue('all', 'amq.topic', '#')
  const { client, got } = await deviceOf(use, use(await serveMqtt({ peer: endpoint.peer, listen: '127.0.0.1:0' })))
  await client.subscribeAsync('#', { qos: 1 })
  channel.publish('amq.topic', 'a', Buffer.from('amqp'))
  await channel.waitForConfirms()
  await client.publishAsync('a', 'mqtt', { qos: 1 })
  await until(() => got.length > 0)
  assert.equal([got, (await channel.checkQueue('all')).messageCount], [['a mqtt'], 1])
  assert.ok(events.some(({ type, option }) => type === 'option-unmet' && option === 'amq.topic'))
})

test('each protocol needs the permissions of AMQP 0-9-1', async ({ use }) => {
  const peer = await peerOf(use)
  const ask = await apiOf(use, { peer, anonymous: true })
  await ask('PUT', '/queues/%2F/secret', { durable: true })
  for (const [name, pattern] of Object.entries({
    device: '^amq\\.topic$',
    stranger: '^(open|amq\\.default|stomp-.*)$',
  })) {
    await ask('PUT', `/users/${name}`, { password: 'a password', tags: '' })
    await ask('PUT', `/permissions/%2F/${name}`, { configure: pattern, write: pattern, read: pattern })
  }
  await ask('PUT', '/topic-permissions/%2F/device', { exchange: 'amq.topic', write: '^up\\.', read: '^down\\.' })
  const loginOf = (username: string) => ({ username, password: 'a password' })
  const mqtt = use(await serveMqtt({ peer, ...rabbit }))
  const outcomesOf = async (name: string) => {
    const { client } = await deviceOf(use, mqtt, loginOf(name))
    const calls = ['up/1', 'down/1', 'open'].flatMap((topic) => [
      client.publishAsync(topic, '', { qos: 1 }),
      client.subscribeAsync(topic),
    ])
    return (await Promise.allSettled(calls)).map(({ status }) => Number(status === 'fulfilled')).join('')
  }
  assert.equal([await outcomesOf('device'), await outcomesOf('stranger')], ['100100', '000000'])

  const stomp = await StompClient.to(use, await serverOf(use, { peer, ...rabbit }), {
    login: 'stranger',
    passcode: 'a password',
  })
  assert.match(await stomp.refusalOf('SEND', { destination: '/topic/open' }), 'needs the permission write')
  assert.match(await stomp.refusalOf('SEND', { destination: '/queue/open', 'user-id': 'device' }), 'user-id')
  for (const destination of ['/topic/open', '/amq/queue/secret', '/queue/subscription:%2F%2Fa'])
    assert.match(await stomp.refusalOf('SUBSCRIBE', { id: 1, destination }), 'needs the permission')

  const connection = await connectTo(use, use(await serveAmqp({ peer, ...rabbit })), loginOf('stranger'))
  const [manage, { link }] = [await managerOf(connection), await inboxOf(connection, '/queues/secret')]
  assert.is(await until(() => conditionOf(link)).then(() => conditionOf(link)), 'amqp:unauthorized-access')
  assert.is(
    await (await senderOf(connection, '/exchanges/amq.topic/a'))({ body: 1 }).catch(({ message }) => message),
    'amqp:unauthorized-access',
  )
  assert.equal(
    [(await manage('DELETE', '/queues/secret'))[0], (await manage('PUT', '/queues/open', {}))[0]],
    [403, 201],
  )
})

test('the annotation x-cc adds routing keys', async ({ use }) => {
  const endpoint = await endpointOf(use)
  const channel = await channelTo(use, endpoint)
  await channel.assertQueue('copies')
  await channel.bindQueue('copies', 'amq.direct', 'audit')
  const connection = await connectTo(use, use(await serveAmqp({ peer: endpoint.peer, ...rabbit })))
  const send = await senderOf(connection, '/exchanges/amq.direct/orders')
  await send({ body: 'tea', message_annotations: { 'x-cc': ['audit'] } })
  assert.is((await received(channel, 'copies', 1))[0].fields.routingKey, 'orders')
})

test('management links declare, bind, count, purge and delete', async ({ use }) => {
  const connection = await connectTo(use, use(await serveAmqp({ peer: await peerOf(use), ...rabbit })))
  const manage = await managerOf(connection)
  const statusOf = async (...request) => (await manage(...request))[0]
  const queue = { arguments: { 'x-max-length': 9 } }
  assert.is(await statusOf('PUT', '/exchanges/x', { type: 'headers' }), 204)
  assert.equal(
    [await statusOf('PUT', '/queues/a%2Fb', queue), await statusOf('PUT', '/queues/a%2Fb', queue)],
    [201, 200],
  )
  assert.equal(
    [await statusOf('PUT', '/queues/a%2Fb', {}), await statusOf('PUT', '/queues/c', { durable: 1 })],
    [409, 400],
  )
  assert.is(await statusOf('POST', '/bindings', { source: 'x', destination_queue: 'a/b', arguments: { size: 1 } }), 204)
  await (await senderOf(connection))({ to: '/exchanges/x', application_properties: { size: 1 }, body: 'tea' })
  const [, { name, type, message_count, arguments: given }] = await manage('GET', '/queues/a%2Fb')
  assert.equal([name, type, message_count, given], ['a/b', 'classic', 1, queue.arguments])
  const bindings = async () => (await manage('GET', '/bindings?src=x&dstq=a%2Fb&key='))[1]
  assert.is(await statusOf('DELETE', (await bindings())[0].location), 204)
  assert.equal(await bindings(), [])
  assert.equal(await manage('DELETE', '/queues/a%2Fb/messages'), [200, { message_count: 1 }])
  assert.equal([await statusOf('DELETE', '/queues/a%2Fb'), await statusOf('GET', '/queues/a%2Fb')], [200, 404])
})

test('a source reads a stream from its offset, and is refused with a filter that would not apply', async ({ use }) => {
  const connection = await connectTo(use, use(await serveAmqp({ peer: await peerOf(use), ...rabbit })))
  await (await managerOf(connection))('PUT', '/queues/s', { arguments: { 'x-queue-type': 'stream' } })
  const send = await senderOf(connection, '/queues/s')
  for (const body of 'abc') await send({ body })
  const filtered = (name: string, value: unknown) =>
    inboxOf(connection, {
      source: { address: '/queues/s', filter: { [name]: rhea.types.wrap_described(value, name) } },
    })
  const { message } = await (await filtered('rabbitmq:stream-offset-spec', 1)).next()
  assert.equal([message.body, message.message_annotations['x-stream-offset']], ['b', 1])
  const { link } = await filtered('amqp:sql-filter', 'a = 1')
  await until(() => conditionOf(link) === 'amqp:not-implemented')
})

test('a dynamic source is a queue that others can send to, and that ends with its link', async ({ use }) => {
  const server = use(await serveAmqp({ peer: await peerOf(use), ...rabbit }))
  const [own, other] = [await connectTo(use, server), await connectTo(use, server)]
  const manage = await managerOf(other)
  for (const capabilities of [undefined, ['rabbitmq:volatile-queue']]) {
    const inbox = await inboxOf(own, { source: { dynamic: true, capabilities } })
    const { address } = inbox.link.source
    await (await senderOf(other, address))({ body: 'answer' })
    assert.equal(await inbox.bodies(1), ['answer'])
    inbox.link.close()
    await until(async () => (await manage('GET', address))[0] === 404)
  }
})

test("STOMP's durable subscription keeps messages until it is deleted, and NACK requeues by default", async ({
  use,
}) => {
  const server = await serverOf(use, rabbit)
  const channel = await channelTo(use, await endpointOf(use, server.peer))
  await channel.assertQueue('dead')
  const dead = { 'x-dead-letter-exchange': '', 'x-dead-letter-routing-key': 'dead' }
  const durable = { id: 1, destination: '/topic/a.*', durable: 'true', 'auto-delete': 'false', ack: 'client', ...dead }
  const [first, second] = [await StompClient.to(use, server, { host: '/' }), await StompClient.to(use, server)]
  await first.ask('SUBSCRIBE', durable)
  await first.ask('DISCONNECT')
  await second.ask('SEND', { destination: '/topic/a.b' }, 'tea')
  await second.ask('SUBSCRIBE', durable)
  await second.ask('NACK', { id: (await second.next()).headers.ack })
  const { headers } = await second.next()
  assert.is(headers.redelivered, 'true')
  await second.ask('NACK', { id: headers.ack, requeue: 'false' })
  assert.equal(textsOf(await received(channel, 'dead', 1)), ['tea'])
  await second.ask('UNSUBSCRIBE', durable)
  assert.equal(
    (await server.peer.queues()).map(({ name }) => name).filter((name) => name.includes('stomp')),
    [],
  )
})

test('a vhost that does not exist is refused', async ({ use }) => {
  const client = new StompClient(use, (await serverOf(use, rabbit)).address)
  client.write('CONNECT', { 'accept-version': '1.2', host: 'localhost' })
  assert.match((await client.next('ERROR')).text, 'the vhost localhost does not exist')
})

test('the peer reports why it refuses an AMQP 1.0 connection, because the client is not told', async ({ use }) => {
  const peer = await peerOf(use)
  const [events, server] = [eventsOf(peer), use(await serveAmqp({ peer, ...rabbit }))]
  const outcome = await connectTo(use, server, { hostname: 'vhost:shop' }).catch(({ message }) => message)
  assert.is(outcome, 'the connection was lost')
  const { reason } = await until(() => events.find(({ type }) => type === 'login-refused'))
  assert.match(reason, 'the vhost shop does not exist')

  await connectTo(use, server, { hostname: `vhost:\x1b[2J${'x'.repeat(2_000)}` }).catch(({ message }) => message)
  const second = await until(() => events.filter(({ type }) => type === 'login-refused')[1])
  assert.match(second.reason, /^\P{C}{1,500}$/u)
})

test("the default dialect reports RabbitMQ's addresses, and strict refuses them", async ({ use }) => {
  for (const strict of [false, true]) {
    const peer = await peerOf(use, { strict })
    const events = eventsOf(peer)
    const stomp = await StompClient.to(use, await serverOf(use, { peer }))
    const { command } = await stomp.answerTo('SEND', { destination: '/exchange/orders/paid' })
    const connection = await connectTo(use, (await endpointOf(use, peer)).server)
    const outcome = await senderOf(connection, '/queues/a').then(
      () => 'attached',
      ({ message }) => message,
    )
    assert.equal([command, outcome], strict ? ['ERROR', 'amqp:not-found'] : ['RECEIPT', 'attached'])
    const reported = events.filter(({ type }) => type === 'option-unmet').map(({ option }) => option)
    assert.equal(reported, strict ? [] : ['destination /exchange/', 'address /queues/'])
  }
})

test('an unknown dialect is refused', async ({ use }) => {
  assert.is(await codeOf(serveMqtt({ peer: await peerOf(use), ...rabbit, dialect: 'other' })), 'InvalidOption')
})

test('a peer that is not strict also refuses a request that RabbitMQ refuses', async ({ use }) => {
  const channel = await channelTo(use, await endpointOf(use))
  const declaring = channel.assertQueue('a', { exclusive: true, arguments: { 'x-queue-type': 'quorum' } })
  assert.match(await declaring.catch(String), 'RabbitMQ refuses an exclusive quorum queue')
})

test.run()
