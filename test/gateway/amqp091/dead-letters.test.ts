/** What `x-` arguments do to messages: dead letters, expiry, lengths and delivery limits, with `amqplib`. */
import { setTimeout as sleep } from 'node:timers/promises'
import type { ConsumeMessage } from 'amqplib'
import * as assert from 'uvu/assert'
import { suite } from '../../helper/suite.ts'
import { until } from '../../helper/until.ts'
import { channelTo, endpointOf, received, refusalOf, textsOf } from './endpoint.ts'

const test = suite('amqp')

/** Why and where a message died, the latest death first. */
const deathsOf = ({ properties }: ConsumeMessage) =>
  (properties.headers?.['x-death'] ?? []).map(({ reason, queue, count, exchange, 'routing-keys': keys }) =>
    [reason, queue, count, exchange, keys].join(' '),
  )

for (const durable of [true, false])
  test(`dead letters of ${durable ? 'durable queues' : 'queues in memory'} go to their exchange, and say why`, async ({
    use,
  }) => {
    const channel = await channelTo(use, await endpointOf(use))
    await channel.assertExchange('dead', 'topic')
    await channel.assertQueue('lost')
    await channel.bindQueue('lost', 'dead', 'jobs.*')
    await channel.assertExchange('work', 'direct')
    const args = { 'x-dead-letter-exchange': 'dead', 'x-dead-letter-routing-key': 'jobs.eu' }
    await channel.assertQueue('jobs', { durable, arguments: args })
    await channel.bindQueue('jobs', 'work', 'eu')
    channel.publish('work', 'eu', Buffer.from('one'), { headers: { a: 1 }, contentType: 'text/plain' })
    const [one] = await received(channel, 'jobs', 1)
    channel.nack(one as ConsumeMessage, false, false)
    const [dead] = await received(channel, 'lost', 1)
    assert.is(dead?.content.toString(), 'one')
    assert.equal([dead?.fields.exchange, dead?.fields.routingKey], ['dead', 'jobs.eu'])
    assert.equal(deathsOf(dead as ConsumeMessage), ['rejected jobs 1 work eu'])
    assert.equal([dead?.properties.contentType, dead?.properties.headers?.a], ['text/plain', 1])
    assert.is(dead?.properties.headers?.['x-first-death-queue'], 'jobs')
  })

for (const order of [
  ['work', 'retry'],
  ['retry', 'work'],
])
  test(`a rejected message waits in another queue and comes back, with ${order[0]} declared first`, async ({ use }) => {
    const channel = await channelTo(use, await endpointOf(use))
    const next: Record<string, string> = { work: 'retry', retry: 'work' }
    for (const name of order) {
      const args = { 'x-dead-letter-exchange': '', 'x-dead-letter-routing-key': next[name] }
      await channel.assertQueue(name, { arguments: args, ...(name === 'retry' && { messageTtl: 100 }) })
    }
    channel.sendToQueue('work', Buffer.from('one'))
    for (const deaths of [[], ['expired retry 1  retry', 'rejected work 1  work']]) {
      const [message] = await received(channel, 'work', 1)
      assert.equal(deathsOf(message as ConsumeMessage), deaths)
      channel.nack(message as ConsumeMessage, false, false)
    }
  })

test('a message that only expires does not go in circles', async ({ use }) => {
  const channel = await channelTo(use, await endpointOf(use))
  for (const durable of [true, false]) {
    const args = { 'x-dead-letter-exchange': '', 'x-dead-letter-routing-key': `round-${durable}` }
    const { queue } = await channel.assertQueue(`round-${durable}`, { durable, messageTtl: 20, arguments: args })
    channel.sendToQueue(queue, Buffer.from('one'))
    await channel.waitForConfirms()
    await sleep(500)
    assert.is((await channel.checkQueue(queue)).messageCount, 0)
  }
})

test('a message that was returned too often goes to the queue for dead letters', async ({ use }) => {
  const endpoint = await endpointOf(use)
  const channel = await channelTo(use, endpoint)
  await channel.assertQueue('lost')
  const args = {
    'x-queue-type': 'quorum',
    'x-delivery-limit': 1,
    'x-dead-letter-exchange': '',
    'x-dead-letter-routing-key': 'lost',
  }
  await channel.assertQueue('jobs', { arguments: args })
  channel.sendToQueue('jobs', Buffer.from('one'))
  for (let i = 0; i < 2; i++) channel.nack((await received(channel, 'jobs', 1))[0] as ConsumeMessage)
  const [dead] = await received(channel, 'lost', 1)
  assert.equal(deathsOf(dead as ConsumeMessage), ['delivery_limit jobs 1  jobs'])
  assert.equal([dead?.fields.exchange, dead?.fields.routingKey], ['', 'lost'])
})

test('queues in memory keep to their length, and their messages expire', async ({ use }) => {
  const channel = await channelTo(use, await endpointOf(use))
  await channel.assertQueue('short', { durable: false, maxLength: 2 })
  for (const body of ['1', '2', '3']) channel.sendToQueue('short', Buffer.from(body))
  assert.equal(textsOf(await received(channel, 'short', 2)), ['2', '3'])
  await channel.assertQueue('lost', { durable: false, maxLength: 1_000_000 })
  const args = { 'x-dead-letter-exchange': '', 'x-dead-letter-routing-key': 'lost' }
  for (const durable of [false, true]) {
    const { queue } = await channel.assertQueue(`brief-${durable}`, { durable, arguments: args })
    channel.sendToQueue(queue, Buffer.from('gone'), { expiration: '50' })
    const [dead] = await received(channel, 'lost', 1)
    assert.equal(deathsOf(dead as ConsumeMessage), [`expired ${queue} 1  ${queue}`])
    assert.is(dead?.properties.expiration, undefined)
  }
})

test('durable queues refuse what is too much, or lose the oldest', async ({ use }) => {
  const channel = await channelTo(use, await endpointOf(use))
  await channel.assertQueue('strict', { maxLength: 2, arguments: { 'x-overflow': 'reject-publish' } })
  const outcomes: string[] = []
  for (const body of ['1', '2', '3'])
    channel.sendToQueue('strict', Buffer.from(body), {}, (error) => outcomes.push(error ? 'refused' : 'stored'))
  await until(() => outcomes.length === 3, 5_000, 'all answers')
  assert.equal(outcomes, ['stored', 'stored', 'refused'])
  await channel.assertQueue('latest', { maxLength: 2 })
  for (const body of ['1', '2', '3']) channel.sendToQueue('latest', Buffer.from(body))
  await channel.waitForConfirms()
  await until(async () => (await channel.checkQueue('latest')).messageCount === 2, 5_000, 'the oldest to go')
  assert.equal(textsOf(await received(channel, 'latest', 2)), ['2', '3'])
})

test('the most urgent messages come first', async ({ use }) => {
  const channel = await channelTo(use, await endpointOf(use))
  await channel.assertQueue('jobs', { maxPriority: 5 })
  await channel.prefetch(1)
  const seen: string[] = []
  await channel.consume('jobs', async (message) => {
    seen.push(message?.content.toString() ?? '')
    // All others have come before the first is done.
    if (seen.length === 1) await sent.promise
    if (message) channel.ack(message)
  })
  const sent = Promise.withResolvers<void>()
  for (const priority of [0, 1, 5, 3, 9]) channel.sendToQueue('jobs', Buffer.from(`${priority}`), { priority })
  await channel.waitForConfirms()
  await until(async () => (await channel.checkQueue('jobs')).messageCount === 4, 5_000, 'the others to wait')
  sent.resolve()
  await until(() => seen.length === 5, 5_000, 'all messages')
  assert.equal(seen, ['0', '5', '9', '3', '1'])
})

test('one of the consumers is active, and the next one after that', async ({ use }) => {
  const channel = await channelTo(use, await endpointOf(use))
  const seen: string[] = []
  await channel.assertQueue('jobs', { arguments: { 'x-single-active-consumer': true } })
  const consume = (name: string) => channel.consume('jobs', () => void seen.push(name), { noAck: true })
  const { consumerTag } = await consume('first')
  await consume('second')
  for (let i = 0; i < 4; i++) channel.sendToQueue('jobs', Buffer.from(`${i}`))
  await until(() => seen.length === 4, 5_000, 'the first has all')
  await channel.cancel(consumerTag)
  channel.sendToQueue('jobs', Buffer.from('5'))
  await until(() => seen.length === 5, 5_000, 'the second has the last')
  assert.equal(seen, ['first', 'first', 'first', 'first', 'second'])
})

test('a queue that nobody uses expires, and messages of quorum queues say how often they came back', async ({
  use,
}) => {
  const channel = await channelTo(use, await endpointOf(use))
  await channel.assertQueue('passing', { expires: 300 })
  await channel.assertQueue('counted', { arguments: { 'x-queue-type': 'quorum' } })
  channel.sendToQueue('counted', Buffer.from('a'))
  channel.nack((await received(channel, 'counted', 1))[0] as ConsumeMessage)
  const [again] = await received(channel, 'counted', 1)
  assert.is(again?.properties.headers?.['x-delivery-count'], 1)
  await sleep(600)
  assert.match(await refusalOf(channel.checkQueue('passing')), /404/)
})

test('arguments that make no sense are refused', async ({ use }) => {
  const endpoint = await endpointOf(use)
  for (const args of [{ 'x-message-ttl': 'soon' }, { 'x-dead-letter-routing-key': 'a' }, { 'x-overflow': 'burst' }]) {
    const channel = await channelTo(use, endpoint)
    assert.match(await refusalOf(channel.assertQueue('jobs', { arguments: args })), /406 .*x-/)
  }
})

test.run()
