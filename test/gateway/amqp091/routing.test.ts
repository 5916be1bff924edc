/** Queues, exchanges and bindings, and how their requests are refused, with `amqplib`. */
import type { Channel } from 'amqplib'
import * as assert from 'uvu/assert'
import { suite } from '../../helper/suite.ts'
import { until } from '../../helper/until.ts'
import { channelTo, connectTo, endpointOf, inMemory, received, refusalOf, textsOf } from './endpoint.ts'

const test = suite('amqp')

test('exchanges of all types bring messages to the queues that are bound to them', async ({ use }) => {
  const channel = await channelTo(use, await endpointOf(use))
  const bound = async (exchange: string, key: string, args = {}) => {
    const { queue } = await channel.assertQueue(`of-${exchange}-${key}`)
    await channel.bindQueue(queue, exchange, key, args)
    return queue
  }
  await channel.assertExchange('levels', 'direct')
  await channel.assertExchange('places', 'topic')
  await channel.assertExchange('kinds', 'headers')
  await channel.assertExchange('all', 'fanout')
  const error = await bound('levels', 'error')
  const europe = await bound('places', 'eu.#')
  const paid = await bound('kinds', 'paid', { 'x-match': 'any', paid: true, count: 7 })
  const any = await bound('amq.topic', 'any.*')
  const everything = await bound('all', '')
  for (const exchange of ['levels', 'places']) await channel.bindExchange('all', exchange, 'eu.fr')
  channel.publish('levels', 'error', Buffer.from('1'))
  channel.publish('levels', 'info', Buffer.from('2'))
  channel.publish('places', 'eu.fr', Buffer.from('3'))
  channel.publish('kinds', '', Buffer.from('4'), { headers: { count: 7 } })
  channel.publish('kinds', '', Buffer.from('5'), { headers: { count: 8, paid: false } })
  channel.publish('amq.topic', 'any.thing', Buffer.from('6'))
  await channel.waitForConfirms()
  for (const [queue, body] of [
    [error, '1'],
    [europe, '3'],
    [paid, '4'],
    [any, '6'],
    [everything, '3'],
  ] as const) {
    const messages = await received(channel, queue, 1)
    assert.equal(textsOf(messages), [body], queue)
    channel.ackAll()
    assert.is((await channel.checkQueue(queue)).messageCount, 0, queue)
  }
})

test('requests that RabbitMQ refuses close their channel with its code, and the connection goes on', async ({
  use,
}) => {
  const endpoint = await endpointOf(use)
  const connection = await connectTo(use, endpoint)
  const refused = async (act: (channel: Channel) => PromiseLike<unknown>) => {
    const channel = await connection.createChannel()
    channel.on('error', () => undefined)
    return refusalOf(act(channel))
  }
  const channel = await connection.createChannel()
  await channel.assertQueue('jobs')
  await channel.assertExchange('logs', 'fanout')
  await channel.assertQueue('mine', { exclusive: true })
  assert.match(await refused((on) => on.checkQueue('none')), /404 .* no queue 'none' in vhost '\/'/)
  assert.match(await refused((on) => on.checkExchange('none')), /404 .* no exchange 'none' in vhost '\/'/)
  assert.match(await refused((on) => on.bindQueue('jobs', 'none', '')), /404/)
  assert.match(await refused((on) => on.assertQueue('jobs', { durable: false })), /406 .* inequivalent arg 'durable'/)
  assert.match(await refused((on) => on.assertExchange('logs', 'direct')), /406 .* inequivalent arg 'type'/)
  assert.match(await refused((on) => on.assertExchange('amq.mine', 'direct')), /403/)
  assert.match(await refused((on) => on.assertQueue('amq.mine')), /403/)
  assert.match(
    await refused((on) => on.deleteQueue('jobs', { ifEmpty: true }).then(() => on.checkQueue('jobs'))),
    /404/,
  )
  const forge = (on: Channel) => {
    on.sendToQueue('jobs', Buffer.from('a'), { userId: 'somebody' })
    return on.checkQueue('jobs')
  }
  assert.match(await refused(forge), /406 .* user_id property set to 'somebody'/)
  const other = await (await connectTo(use, endpoint)).createChannel()
  other.on('error', () => undefined)
  assert.match(await refusalOf(other.assertQueue('mine', { exclusive: true })), /405/)
  await channel.checkQueue('mine')
})

test('exclusive queues end with their connection, and auto-delete queues with their last consumer', async ({ use }) => {
  const endpoint = await endpointOf(use)
  const channel = await channelTo(use, endpoint)
  const connection = await connectTo(use, endpoint)
  const own = await connection.createChannel()
  own.on('error', () => undefined)
  await own.assertQueue('mine', { exclusive: true })
  const { queue } = await own.assertQueue('', { exclusive: true })
  assert.match(queue, /^amq\.gen-/)
  channel.sendToQueue(queue, Buffer.from('hello'))
  assert.equal(textsOf(await received(own, queue, 1)), ['hello'])
  await own.assertQueue('passing', { autoDelete: true })
  const { consumerTag } = await own.consume('passing', () => undefined)
  await own.cancel(consumerTag)
  assert.match(await refusalOf(own.checkQueue('passing')), /404/)
  await connection.close()
  await until(() => channel.assertQueue('mine', { exclusive: true }).then(() => true), 5_000, 'the name is free')
})

test('a queue that was deleted can be declared again, and is empty', async ({ use }) => {
  const endpoint = await endpointOf(use)
  const [channel, other] = [await channelTo(use, endpoint), await channelTo(use, endpoint)]
  for (const durable of [true, false])
    for (let i = 0; i < 3; i++) {
      await channel.assertQueue('jobs', { durable, ...(!durable && inMemory) })
      for (const body of [`${i}`, 'left']) channel.sendToQueue('jobs', Buffer.from(body))
      await channel.waitForConfirms()
      assert.equal(textsOf(await received(other, 'jobs', 2)), [`${i}`, 'left'])
      other.nackAll()
      await other.checkQueue('jobs')
      assert.is((await channel.deleteQueue('jobs')).messageCount, 2)
    }
})

test('auto-delete exchanges end with their last binding', async ({ use }) => {
  const endpoint = await endpointOf(use)
  const [channel, other] = [await channelTo(use, endpoint), await connectTo(use, endpoint)]
  const own = await other.createChannel()
  const { queue } = await own.assertQueue('', { exclusive: true })
  await channel.assertExchange('passing', 'fanout', { autoDelete: true })
  await own.bindQueue(queue, 'passing', '')
  await channel.assertQueue('jobs')
  await channel.bindQueue('jobs', 'passing', '')
  await channel.unbindQueue('jobs', 'passing', '')
  await channel.checkExchange('passing')
  await other.close()
  const isGone = async () => (await endpoint.peer.exchanges()).length === 0
  await until(isGone, 5_000, 'the exchange to go')
})

test('an auto-delete exchange takes with it those that led only there', async ({ use }) => {
  const endpoint = await endpointOf(use)
  const channel = await channelTo(use, endpoint)
  const chain = ['a', 'b', 'c']
  for (const name of chain) await channel.assertExchange(name, 'fanout', { autoDelete: true })
  await channel.bindExchange('b', 'a', '')
  await channel.bindExchange('c', 'b', '')
  await channel.deleteExchange('c')
  for (const name of chain)
    assert.match(await refusalOf((await channelTo(use, endpoint)).checkExchange(name)), /404/, name)
})

test('requests that change nothing succeed', async ({ use }) => {
  const channel = await channelTo(use, await endpointOf(use))
  await channel.assertQueue('jobs', { arguments: { 'x-queue-mode': 'lazy' } })
  await channel.assertQueue('jobs', { arguments: { 'x-queue-master-locator': 'min-masters' } })
  await channel.unbindQueue('jobs', 'no exchange', '')
  await channel.unbindQueue('no queue', 'amq.direct', '')
  await channel.unbindExchange('amq.fanout', 'no exchange', '')
  await channel.deleteQueue('no queue')
})

test('a consumer hears that its queue was deleted', async ({ use }) => {
  const endpoint = await endpointOf(use)
  const channel = await channelTo(use, endpoint)
  await channel.assertQueue('jobs')
  const cancelled = Promise.withResolvers<unknown>()
  await channel.consume('jobs', cancelled.resolve)
  await (await channelTo(use, endpoint)).deleteQueue('jobs')
  assert.is(await cancelled.promise, null)
})

test('vhosts have queues of their own, and names may have any characters', async ({ use }) => {
  const endpoint = await endpointOf(use)
  const [channel, staging] = [await channelTo(use, endpoint), await channelTo(use, endpoint, '/staging')]
  for (const each of [channel, staging]) await each.assertQueue('my jobs/ü')
  staging.sendToQueue('my jobs/ü', Buffer.from('a'))
  await staging.waitForConfirms()
  assert.is((await channel.checkQueue('my jobs/ü')).messageCount, 0)
  const [message] = await received(staging, 'my jobs/ü', 1)
  assert.is(message?.fields.routingKey, 'my jobs/ü')
})

test('as in RabbitMQ, a delayed message outlives its exchange, and follows the bindings of the next', async ({
  use,
}) => {
  const channel = await channelTo(use, await endpointOf(use))
  const declare = async (queue) => {
    await channel.assertExchange('later', 'x-delayed-message', { arguments: { 'x-delayed-type': 'fanout' } })
    await channel.assertQueue(queue)
    await channel.bindQueue(queue, 'later', '')
  }
  await declare('old')
  await channel.assertQueue('new')
  channel.publish('later', '', Buffer.from('job'), { headers: { 'x-delay': 2_000 } })
  await channel.waitForConfirms()
  await channel.deleteExchange('later')
  await declare('new')
  assert.equal(textsOf(await received(channel, 'new', 1)), ['job'])
  assert.is(await channel.get('old'), false)
})

test.run()
