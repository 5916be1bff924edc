/** Quorum queues on three peers with disks. */
import * as assert from 'uvu/assert'
import { acquainted, addressesOf, peerOf } from '../../helper/mesh.ts'
import { suite } from '../../helper/suite.ts'
import { until } from '../../helper/until.ts'
import { channelTo, endpointOf, received, textsOf } from './endpoint.ts'

const test = suite('amqp')
const quorum = { 'x-queue-type': 'quorum' }

test(
  'a quorum queue keeps its dead letters until a queue takes them',
  async ({ use, dir }) => {
    const a = await peerOf(use, { data: dir(), expectPeers: 3 })
    const join = await addressesOf(a)
    const [b, c] = await Promise.all([0, 1].map(() => peerOf(use, { data: dir(), expectPeers: 3, join })))
    await acquainted([a, b, c])
    const [here, there] = [
      await channelTo(use, await endpointOf(use, a)),
      await channelTo(use, await endpointOf(use, b)),
    ]
    const rules = { 'x-dead-letter-strategy': 'at-least-once', 'x-overflow': 'reject-publish' }
    await here.assertQueue('jobs', { deadLetterExchange: 'failed', arguments: { ...quorum, ...rules } })
    here.sendToQueue('jobs', Buffer.from('bad'))
    there.reject((await received(there, 'jobs', 1))[0], false)
    await until(async () => (await c.queue('jobs').stats()).delayed === 1, 30_000, 'the dead letter waits')

    await here.assertExchange('failed', 'fanout')
    await here.assertQueue('failures', { arguments: quorum })
    await here.bindQueue('failures', 'failed', '')
    assert.equal(textsOf(await received(there, 'failures', 1)), ['bad'])
  },
  { deadlineMs: 90_000 },
)

test('a dead letter that waits for one full queue reaches its other queues once', async ({ use }) => {
  const endpoint = await endpointOf(use)
  const channel = await channelTo(use, endpoint)
  const overflow = 'reject-publish'
  for (const [name, options] of Object.entries({
    full: { maxLength: 1, overflow },
    free: {},
    brief: { durable: false, maxLength: 1_000_000 },
  })) {
    await channel.assertQueue(name, options)
    await channel.bindQueue(name, 'amq.fanout', '')
  }
  await channel.assertQueue('jobs', {
    overflow,
    deadLetterExchange: 'amq.fanout',
    arguments: { ...quorum, 'x-dead-letter-strategy': 'at-least-once' },
  })
  for (const name of ['full', 'jobs']) channel.sendToQueue(name, Buffer.from(name))
  await channel.waitForConfirms()
  channel.reject(await channel.get('jobs'), false)
  const countOf = async (name) => (await channel.checkQueue(name)).messageCount
  await until(() => countOf('free'))
  assert.equal(textsOf(await received(channel, 'full', 2)), ['full', 'jobs'])
  await until(async () => (await endpoint.peer.queue('jobs').stats()).records === 0)
  assert.equal([await countOf('free'), await countOf('brief')], [1, 1])
})

test('a quorum queue has two priorities, and without a delivery limit requeues at the back', async ({ use }) => {
  const channel = await channelTo(use, await endpointOf(use))
  await channel.assertQueue('jobs', { arguments: { ...quorum, 'x-delivery-limit': -1 } })
  for (const priority of [0, 4, 5, 9]) channel.sendToQueue('jobs', Buffer.from(String(priority)), { priority })
  await channel.waitForConfirms()
  channel.nack(await channel.get('jobs'))
  assert.equal(textsOf(await received(channel, 'jobs', 4)), ['9', '5', '0', '4'])
})

test('a queue that refuses messages loses none to the size limit of its peer', async ({ use, dir }) => {
  const peer = await peerOf(use, { data: dir(), retention: { maxBytes: 4 * 2 ** 20 } })
  const channel = await channelTo(use, await endpointOf(use, peer))
  await channel.assertQueue('jobs', { maxLength: 1_000, overflow: 'reject-publish' })
  const send = () =>
    new Promise((resolve) => channel.sendToQueue('jobs', crypto.getRandomValues(Buffer.alloc(65_536)), {}, resolve))
  let confirmed = 0
  while (!(await send())) confirmed++
  assert.ok(confirmed > 30 && confirmed < 1_000, `${confirmed} were confirmed`)
  assert.is((await channel.checkQueue('jobs')).messageCount, confirmed)
})

test.run()
