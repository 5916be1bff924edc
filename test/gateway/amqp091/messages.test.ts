/** Publishing, receiving and settling messages, with `amqplib`. */
import { once } from 'node:events'
import * as assert from 'uvu/assert'
import { suite } from '../../helper/suite.ts'
import { until } from '../../helper/until.ts'
import { channelTo, connectTo, endpointOf, inMemory, received, textsOf } from './endpoint.ts'
import { RawClient } from './raw-client.ts'

const test = suite('amqp')

test('a message comes with the properties that it was sent with, again after a refusal, and not after an ack', async ({
  use,
}) => {
  const channel = await channelTo(use, await endpointOf(use))
  await channel.assertQueue('jobs')
  const headers = {
    text: 'ü',
    whole: 7,
    part: 0.5,
    yes: true,
    none: null,
    list: [1, 'a'],
    inner: { a: 1 },
    'grapevine-x': '',
  }
  const options = { contentType: 'text/plain', correlationId: '1', replyTo: 'r', priority: 3, timestamp: 5, headers }
  channel.sendToQueue('jobs', Buffer.from('one'), { ...options, persistent: true })
  channel.sendToQueue('jobs', Buffer.alloc(300_000, 'x'))
  await channel.waitForConfirms()
  const [one, large] = await received(channel, 'jobs', 2)
  assert.is(one?.content.toString(), 'one')
  assert.is(one?.fields.redelivered, false)
  assert.equal([one?.fields.exchange, one?.fields.routingKey], ['', 'jobs'])
  for (const [name, value] of Object.entries(options)) assert.equal(one?.properties[name], value, name)
  assert.ok(large?.content.equals(Buffer.alloc(300_000, 'x')))
  channel.nackAll()
  const again = await received(channel, 'jobs', 2)
  assert.equal(
    again.map(({ fields }) => fields.redelivered),
    [true, true],
  )
  channel.ackAll()
  assert.is(await channel.get('jobs'), false)
})

test('a consumer has no more messages than its prefetch, and gets the next when it acknowledges one', async ({
  use,
}) => {
  const channel = await channelTo(use, await endpointOf(use))
  await channel.assertQueue('jobs')
  for (let i = 0; i < 10; i++) channel.sendToQueue('jobs', Buffer.from(`${i}`))
  await channel.waitForConfirms()
  await channel.prefetch(2)
  const seen: string[] = []
  await channel.consume('jobs', (message) => {
    seen.push(message?.content.toString() ?? '')
    if (message && seen.length > 4) channel.ack(message)
  })
  await until(() => seen.length === 2, 5_000, 'the first messages')
  await channel.checkQueue('jobs')
  assert.equal(seen, ['0', '1'])
  channel.ackAll()
  await until(() => seen.length === 4, 5_000, 'the next')
  channel.ackAll()
  await until(() => seen.length === 10, 5_000, 'all')
})

for (const durable of [true, false])
  test(`${durable ? 'durable queues' : 'queues in memory'} take turns if their consumers share a prefetch`, async ({
    use,
  }) => {
    const channel = await channelTo(use, await endpointOf(use))
    await channel.prefetch(1, true)
    const seen: string[] = []
    for (const queue of ['a', 'b']) {
      await channel.assertQueue(queue, { durable, ...(!durable && inMemory) })
      for (let i = 0; i < 5; i++) channel.sendToQueue(queue, Buffer.from(queue))
    }
    await channel.waitForConfirms()
    // No prefetch limits what a client asks for by itself.
    assert.ok(await channel.get('a'))
    for (const queue of ['a', 'b']) await channel.consume(queue, () => void seen.push(queue))
    for (let count = 1; count <= 6; count++) {
      await until(() => seen.length === count, 5_000, `message ${count}`)
      channel.ackAll()
    }
    // The first came before there was another consumer. Either queue may be the first to have its next message ready.
    assert.match(seen.slice(1, 6).join(''), /^(ababa|babab)$/)
  })

test('a consumer without a prefetch has as many messages as there are', async ({ use }) => {
  const channel = await channelTo(use, await endpointOf(use))
  await channel.assertQueue('jobs')
  const bodies = Array.from({ length: 2_500 }, (_, at) => `${at}`)
  for (const body of bodies) channel.sendToQueue('jobs', Buffer.from(body))
  await channel.waitForConfirms()
  assert.equal(textsOf(await received(channel, 'jobs', bodies.length)), bodies)
  channel.ackAll()
  assert.is((await channel.checkQueue('jobs')).messageCount, 0)
})

test('a get takes a message only from a consumer that is full', async ({ use }) => {
  const channel = await channelTo(use, await endpointOf(use))
  await channel.assertQueue('jobs')
  await channel.prefetch(30)
  const held = []
  await channel.consume('jobs', (message) => held.push(message))
  for (let i = 0; i < 30; i++) {
    channel.sendToQueue('jobs', Buffer.from('for the consumer'))
    assert.is(await channel.get('jobs'), false)
  }
  await until(() => held.length === 30)
  channel.sendToQueue('jobs', Buffer.from('left over'))
  assert.is(String((await channel.get('jobs')).content), 'left over')
})

test('headers arrive whole, whether or not they fit into the headers of a record', async ({ use }) => {
  const channel = await channelTo(use, await endpointOf(use))
  await channel.assertQueue('jobs')
  const send = (size: number) => channel.sendToQueue('jobs', Buffer.from('a'), { headers: { a: 'x'.repeat(size) } })
  for (const size of [16_000, 45_000, 47_000, 48_000]) {
    send(size)
    await channel.waitForConfirms()
    const [message] = await received(channel, 'jobs', 1)
    assert.is(message?.properties.headers?.a.length, size)
    channel.ackAll()
  }
})

test('a mandatory message without a queue comes back, and is confirmed after that', async ({ use }) => {
  const channel = await channelTo(use, await endpointOf(use))
  const events: string[] = []
  channel.on('return', ({ fields, content }) => events.push(`${fields.replyText} ${fields.routingKey} ${content}`))
  channel.publish('', 'nobody', Buffer.from('a'), { mandatory: true }, () => events.push('confirmed'))
  channel.publish('', 'nobody', Buffer.from('b'), {}, () => events.push('confirmed'))
  await channel.waitForConfirms()
  assert.equal(events, ['NO_ROUTE nobody a', 'confirmed', 'confirmed'])
})

test('messages of a lost connection come again, marked as redelivered', async ({ use }) => {
  const endpoint = await endpointOf(use)
  const channel = await channelTo(use, endpoint)
  await channel.assertQueue('jobs')
  channel.sendToQueue('jobs', Buffer.from('one'))
  await channel.waitForConfirms()
  const other = await (await RawClient.to(use, endpoint.server.address)).open()
  other.send('basic.consume', { queue: 'jobs' })
  await other.next('basic.deliver')
  other.socket.destroy()
  const [again] = await received(channel, 'jobs', 1)
  assert.is(again?.fields.redelivered, true)
})

test('programs of other protocols see body, headers and some properties, and can send them', async ({ use }) => {
  const endpoint = await endpointOf(use)
  const channel = await channelTo(use, endpoint)
  await channel.assertQueue('jobs')
  const properties = { contentType: 'text/plain', correlationId: 'c', replyTo: 'r', headers: { a: 'b', count: 7 } }
  channel.sendToQueue('jobs', Buffer.from('hello'), properties)
  await channel.waitForConfirms()
  const queue = endpoint.peer.queue<string>('jobs', { codec: 'text' })
  const [record] = await queue.receive({ waitMs: 5_000 })
  assert.is(record?.value, 'hello')
  const { 'grapevine-amqp': _, 'grapevine-types': __, ...headers } = record?.headers ?? {}
  assert.equal(headers, { 'content-type': 'text/plain', 'correlation-id': 'c', 'reply-to': 'r', a: 'b', count: '7' })
  await record?.ack()
  await queue.send('back', { headers: { 'content-type': 'text/html', a: 'b' } })
  const [message] = await received(channel, 'jobs', 1)
  assert.equal([message?.content.toString(), message?.properties.contentType], ['back', 'text/html'])
  assert.equal({ ...message?.properties.headers }, { a: 'b' })
})

test('the server ends its connections in order', async ({ use }) => {
  const endpoint = await endpointOf(use)
  const connection = await connectTo(use, endpoint)
  const closed = once(connection, 'close')
  await endpoint.server.close()
  assert.match(String(await closed), /CONNECTION_FORCED/)
})

test.run()
