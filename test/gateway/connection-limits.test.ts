/** Limits of the gateways, each at its value and one above. The largest limits are lowered. */
import rhea from 'rhea'
import * as assert from 'uvu/assert'
import { limits } from '../../node/base/limits.ts'
import { lower } from '../cluster/registry/registries.ts'
import { suite } from '../helper/suite.ts'
import { until } from '../helper/until.ts'
import { conditionOf, connectTo, eventOf, inboxOf, senderOf } from './amqp10/client.ts'
import { endpointOf } from './amqp091/endpoint.ts'
import { RawClient } from './amqp091/raw-client.ts'
import { StompClient, serverOf } from './stomp/client.ts'

const test = suite('gateway')
const rawClientOf = async (use) => (await RawClient.to(use, (await endpointOf(use)).server.address)).open()
const rheaOf = async (use) => connectTo(use, (await endpointOf(use)).server)

test('AMQP: the highest channel of a connection', async ({ use }) => {
  const client = await rawClientOf(use)
  client.send('channel.open', {}, limits.amqpChannelsMax)
  await client.next('channel.open-ok')
  client.send('channel.open', {}, limits.amqpChannelsMax + 1)
  assert.match((await client.next('connection.close')).replyText, /^NOT_ALLOWED - channel 2048 /)
})

test('AMQP: the consumers of a connection, on all of its channels', async ({ use }) => {
  lower(use, { amqpConsumersMax: 3 })
  const client = await rawClientOf(use)
  await client.ask('queue.declare', { queue: 'jobs', durable: true })
  for (const consumerTag of 'abc') await client.ask('basic.consume', { queue: 'jobs', consumerTag })
  await client.ask('basic.cancel', { consumerTag: 'a' })
  await client.ask('basic.consume', { queue: 'jobs', consumerTag: 'd' })
  client.send('channel.open', {}, 2)
  client.send('basic.consume', { queue: 'jobs' }, 2)
  assert.match((await client.next('connection.close')).replyText, /^NOT_ALLOWED - reached maximum \(3\) of consumers/)
})

test('AMQP 1.0: the size of a message on a link', async ({ use }) => {
  const connection = await rheaOf(use)
  const sizeOf = (bytes) => rhea.message.encode({ body: Buffer.alloc(bytes) }).length
  const bytes = limits.amqp10MessageBytesMax - (sizeOf(1_000) - 1_000)
  const send = await senderOf(connection, 'jobs')
  await send({ body: Buffer.alloc(bytes) })
  assert.is((await (await inboxOf(connection, 'jobs')).next()).message.body.length, bytes)
  assert.is(await send({ body: Buffer.alloc(bytes + 1) }).catch(String), 'Error: amqp:link:message-size-exceeded')
})

test('AMQP 1.0: the links of a connection', async ({ use }) => {
  lower(use, { amqp10LinksMax: 3 })
  const connection = await rheaOf(use)
  for (const queue of 'abc') await (await senderOf(connection, queue))({ body: queue })
  connection.open_sender('d')
  assert.is(await until(() => conditionOf(connection)), 'amqp:resource-limit-exceeded')
})

test('AMQP 1.0: the sessions of a connection', async ({ use }) => {
  lower(use, { amqp10SessionsMax: 3 })
  const connection = await rheaOf(use)
  const begin = () => {
    const session = connection.create_session()
    session.begin()
    return session
  }
  for (let count = 0; count < 3; count++) await eventOf(begin(), 'session_open')
  begin()
  assert.is(await until(() => conditionOf(connection)), 'amqp:connection:framing-error')
})

test('JMS: the queues of a wildcard consumer', async ({ use }) => {
  lower(use, { jmsWildcardQueuesMax: 3 })
  const client = await StompClient.to(use, await serverOf(use))
  const send = (name) => client.ask('SEND', { destination: `/queue/jobs.${name}` }, name)
  for (const name of 'abc') await send(name)
  await client.ask('SUBSCRIBE', { id: 'all', destination: '/queue/jobs.*' })
  assert.equal((await client.texts(3)).sort(), ['a', 'b', 'c'])
  await send('d')
  await new Promise((resolve) => setTimeout(resolve, 3 * limits.jmsLookMs))
  await client.ask('SUBSCRIBE', { id: 'own', destination: '/queue/jobs.d' })
  const { text, headers } = await client.next()
  assert.equal([text, headers.subscription], ['d', 'own'])
})

test.run()
