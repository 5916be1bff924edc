/** Details of the protocol in which a peer answers as RabbitMQ does. */
import * as assert from 'uvu/assert'
import { serveAmqp } from '../../../node/amqp.ts'
import { peerOf } from '../../helper/mesh.ts'
import { suite } from '../../helper/suite.ts'
import { until } from '../../helper/until.ts'
import { channelTo, endpointOf, received } from './endpoint.ts'
import { beginningOf, bodyFrameOf, RawClient } from './raw-client.ts'

const test = suite('amqp')

test('line breaks in the names of queues and exchanges are removed', async ({ use }) => {
  const channel = await channelTo(use, await endpointOf(use))
  assert.is((await channel.assertQueue('jo\r\nbs\n')).queue, 'jobs')
  await channel.assertExchange('work\n', 'fanout')
  await channel.bindQueue('jobs\n', '\rwork', '')
  channel.publish('work', '', Buffer.from('a'))
  await channel.waitForConfirms()
  assert.is((await channel.get('jobs\n')).content.toString(), 'a')
})

test('each exchange on the way of a message matches all of its routing keys', async ({ use }) => {
  const channel = await channelTo(use, await endpointOf(use))
  await channel.assertQueue('jobs')
  for (const name of ['outer', 'inner']) await channel.assertExchange(name, 'direct')
  await channel.bindExchange('inner', 'outer', 'first')
  await channel.bindQueue('jobs', 'inner', 'second')
  channel.publish('outer', '', Buffer.from('a'), { CC: ['first'], BCC: ['second'] })
  await channel.waitForConfirms()
  assert.is((await channel.checkQueue('jobs')).messageCount, 1)
})

test('a consumer without acknowledgements waits while its channel is at the shared limit', async ({ use }) => {
  const channel = await channelTo(use, await endpointOf(use))
  for (const name of ['held', 'free']) await channel.assertQueue(name, { durable: false, maxLength: 1_000_000 })
  await channel.prefetch(1, true)
  channel.sendToQueue('held', Buffer.from('a'))
  const [held] = await received(channel, 'held', 1)
  const free = []
  await channel.consume('free', (message) => free.push(message), { noAck: true })
  channel.sendToQueue('free', Buffer.from('b'))
  assert.is((await channel.checkQueue('free')).messageCount, 1)
  channel.ack(held)
  await until(() => free.length === 1)
})

for (const durable of [true, false])
  test(`properties as large as a frame stay with a message and its dead letter, durable: ${durable}`, async ({
    use,
  }) => {
    const endpoint = await endpointOf(use)
    const channel = await channelTo(use, endpoint, '?frameMax=131072')
    await channel.assertQueue('dead')
    await channel.assertQueue('jobs', { durable, deadLetterExchange: '', deadLetterRoutingKey: 'dead' })
    const raw = await (await RawClient.to(use, endpoint.server.address)).open()
    const trace = 'x'.repeat(120_000)
    raw.socket.write(beginningOf(1, { routingKey: 'jobs' }, 4, { headers: { trace } }))
    raw.socket.write(bodyFrameOf(1, Buffer.from('body')))
    const [message] = await received(channel, 'jobs', 1)
    channel.reject(message, false)
    for (const { content, properties } of [message, await until(() => channel.get('dead'))]) {
      assert.is(content.toString(), 'body')
      assert.ok(properties.headers.trace === trace)
    }
  })

const wrongClass = beginningOf(1, { routingKey: 'jobs' }, 0)
wrongClass[wrongClass.lastIndexOf(60)] = 50
const tooLarge = Buffer.concat([beginningOf(1, { routingKey: 'jobs' }, 5_000), bodyFrameOf(1, Buffer.alloc(5_000))])
for (const [what, bytes, replyCode] of [
  ['a frame of an unknown type', Buffer.of(0, 0, 1, 0, 0, 0, 0, 0xce), 501],
  ['a header of another class', wrongClass, 505],
  ['a body above the agreed frame size', tooLarge, 501],
])
  test(`${what} closes the connection with ${replyCode}`, async ({ use }) => {
    const { server } = await endpointOf(use)
    const client = await (await RawClient.to(use, server.address)).open({ frameMax: 4_096 })
    client.socket.write(bytes)
    assert.is((await client.next('connection.close')).replyCode, replyCode)
  })

test('a wrong password only ends the connection of a client that cannot be told of it', async ({ use }) => {
  const server = use(await serveAmqp({ peer: await peerOf(use), listen: '127.0.0.1:0', users: { ann: 'secret' } }))
  const client = await RawClient.to(use, server.address)
  await client.logIn('wrong', {})
  await until(() => client.isClosed)
  assert.equal(client.unread, [])
})

test.run()
