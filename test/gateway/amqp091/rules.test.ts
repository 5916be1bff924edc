/** What AMQP adds to the rules of the core: its arguments, headers, names and limits, through several peers. */
import * as assert from 'uvu/assert'
import { importDefinitions } from '../../../node/amqp.ts'
import { limits } from '../../../node/base/limits.ts'
import { meshOf } from '../../helper/mesh.ts'
import { suite } from '../../helper/suite.ts'
import { until } from '../../helper/until.ts'
import { channelTo, endpointOf, inMemory, received, refusalOf, textsOf } from './endpoint.ts'

const test = suite('amqp')
const patient = { deadlineMs: 60_000 }

async function channelsOfTwoPeers(use) {
  const peers = await meshOf(use, 2)
  return Promise.all(peers.map(async (peer) => channelTo(use, await endpointOf(use, peer))))
}

test('a new queue keeps its length limit without waiting for a sweep', async ({ use }) => {
  const { queueDutiesMs } = limits
  use(() => Object.assign(limits, { queueDutiesMs }))
  Object.assign(limits, { queueDutiesMs: 600_000 })
  const channel = await channelTo(use, await endpointOf(use))
  await channel.assertQueue('short', { maxLength: 5 })
  for (let n = 0; n < 10; n++) channel.sendToQueue('short', Buffer.from(`${n}`))
  await channel.waitForConfirms()
  await until(async () => (await channel.checkQueue('short')).messageCount === 5)
  assert.is(textsOf(await received(channel, 'short', 5)).join(''), '56789')
})

test('a headers exchange compares application headers with their types, and no properties', async ({ use }) => {
  const channel = await channelTo(use, await endpointOf(use))
  await channel.assertExchange('kinds', 'headers')
  for (const [queue, headers] of Object.entries({ invoices: { type: 'invoice' }, first: { version: 1 } })) {
    await channel.assertQueue(queue)
    await channel.bindQueue(queue, 'kinds', '', headers)
  }
  const publish = (text, options) => channel.publish('kinds', '', Buffer.from(text), options)
  publish('property', { type: 'invoice' })
  publish('text', { headers: { version: '1' } })
  publish('header', { type: 'other', headers: { type: 'invoice' } })
  publish('number', { headers: { version: 1 } })
  await channel.waitForConfirms()
  assert.equal(textsOf(await received(channel, 'invoices', 1)), ['header'])
  assert.equal(textsOf(await received(channel, 'first', 1)), ['number'])
})

for (const durable of [true, false]) {
  const kind = durable ? 'durable' : 'temporary'

  test(
    `${kind}: a worker at the limit of its channel holds back no job`,
    async ({ use }) => {
      const [busy, idle] = await channelsOfTwoPeers(use)
      await busy.assertQueue('jobs', { durable, ...(!durable && inMemory) })
      for (const channel of [busy, idle]) await channel.prefetch(1, true)
      const [held, done] = [[], []]
      await busy.consume('jobs', (message) => held.push(message))
      busy.sendToQueue('jobs', Buffer.from('long'))
      await until(() => held.length === 1, 20_000, 'the long job')
      await idle.consume('jobs', (message) => done.push(idle.ack(message)))
      for (let n = 0; n < 30; n++) busy.sendToQueue('jobs', Buffer.from(String(n)))
      await until(() => done.length === 30, 20_000, 'all other jobs')
      assert.is(held.length, 1)
    },
    patient,
  )

  test(
    `${kind}: long names of any script work on every peer, also in dead letters`,
    async ({ use }) => {
      const [here, there] = await channelsOfTwoPeers(use)
      const [exchange, queue] = ['交'.repeat(85), 'é'.repeat(127)]
      await here.assertExchange(exchange, 'fanout')
      await here.assertQueue('dead', { durable, ...(!durable && inMemory) })
      await here.assertQueue(queue, { durable, deadLetterExchange: '', deadLetterRoutingKey: 'dead' })
      assert.is((await there.checkQueue(queue)).queue, queue)
      await there.bindQueue(queue, exchange, '')
      there.publish(exchange, 'key', Buffer.from('x'), { headers: { 'x-death': [null, 7] } })
      const [message] = await received(there, queue, 1)
      assert.is(message.fields.exchange, exchange)
      there.reject(message, false)
      const [death, ...others] = (await received(here, 'dead', 1))[0].properties.headers['x-death']
      assert.equal(
        [death.queue, death.exchange, death['routing-keys'], death.count, others],
        [queue, exchange, ['key'], 1, []],
      )
    },
    patient,
  )
}

test('an exchange is internal on every peer, and keeps how it was declared', async ({ use }) => {
  const [here, there] = await channelsOfTwoPeers(use)
  await here.assertExchange('inner', 'fanout', { internal: true })
  assert.match(await refusalOf(there.assertExchange('inner', 'fanout')), /406.*internal/)
})

test(
  'an imported queue does not expire under a consumer',
  async ({ use }) => {
    const endpoint = await endpointOf(use)
    const queues = [{ name: 'jobs', arguments: { 'x-expires': 1_500 } }]
    const channel = await channelTo(use, endpoint)
    await importDefinitions({ peer: endpoint.peer, definitions: { queues } })
    await channel.assertQueue('jobs', { expires: 1_500 })
    const { consumerTag } = await channel.consume('jobs', () => undefined)
    await new Promise((resolve) => setTimeout(resolve, 3_500))
    assert.is((await channel.checkQueue('jobs')).consumerCount, 1)
    await channel.cancel(consumerTag)
    await until(async () => (await endpoint.peer.queues()).length === 0, 20_000, 'the queue is deleted')
  },
  patient,
)

test('a queue that version 0.1.0 declared gets its rules', async ({ use }) => {
  const { peer } = await endpointOf(use)
  const settings = { durable: true, exclusive: false, autoDelete: false, arguments: { 'x-message-ttl': 7_000 } }
  await peer.broker.queueRegistry.set('old', 'amqp', JSON.stringify(settings))
  await until(async () => (await peer.queue('old').configure()).expiresMs === 7_000, 10_000, 'the time to live')
})

test.run()
