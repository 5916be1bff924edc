/** Queues that one protocol has declared, and that another protocol changes or uses. */
import { setTimeout as sleep } from 'node:timers/promises'
import { ReceiveMessageCommand, SendMessageCommand, SetQueueAttributesCommand, SQSClient } from '@aws-sdk/client-sqs'
import * as assert from 'uvu/assert'
import { serveRabbitmqApi } from '../../node/amqp.ts'
import { connectPeer, startGateway } from '../../node/index.ts'
import { codeOf, meshOf, peerOf } from '../helper/mesh.ts'
import { createQueue } from '../helper/queue.ts'
import { suite } from '../helper/suite.ts'
import { until } from '../helper/until.ts'
import * as amqp from './amqp091/endpoint.ts'
import * as sqs from './sqs/endpoint.ts'

const test = suite('gateway')
const slow = { deadlineMs: 120_000 }

/** Each protocol has a peer of its own. */
async function protocolsOf(use) {
  const peers = await meshOf(use, 3)
  const [api, amqpPeer, sqsPeer] = peers
  const channel = await amqp.channelTo(use, await amqp.endpointOf(use, amqpPeer))
  const endpoint = await sqs.endpointOf(use, sqsPeer)
  const everywhere = (name, holds) =>
    until(() => peers.every(({ broker }) => holds(broker.catalog.rulesOf(name) ?? {})), 20_000, `the rules of ${name}`)
  const publish = (name, text) =>
    new Promise((resolve) => channel.sendToQueue(name, Buffer.from(text), {}, (error) => resolve(!error)))
  return { api, channel, endpoint, everywhere, publish }
}

test(
  'a queue of AMQP keeps its dead letters once a program or SQS has named a queue for them',
  async ({ use }) => {
    const { api, channel, endpoint, everywhere, publish } = await protocolsOf(use)
    const RedrivePolicy = JSON.stringify({ deadLetterTargetArn: 'arn:aws:sqs:any:0:dead', maxReceiveCount: 1 })
    const ways = {
      api: () => api.queue('api', { maxReceives: 1, deadLetter: 'dead' }).stats(),
      sqs: () =>
        endpoint.client.send(new SetQueueAttributesCommand({ QueueUrl: 'sqs', Attributes: { RedrivePolicy } })),
    }
    await channel.assertQueue('dead')
    for (const [name, nameTheQueue] of Object.entries(ways)) {
      await channel.assertQueue(name)
      await everywhere(name, ({ deadLetter }) => deadLetter === 'drop')
      await nameTheQueue()
      await everywhere(name, ({ deadLetterQueue, maxReceives }) => deadLetterQueue === 'dead' && maxReceives === 1)
      await publish(name, name)
      channel.nack(await until(() => channel.get(name), 20_000))
      assert.is((await until(() => channel.get('dead', { noAck: true }), 30_000)).content.toString(), name)
    }
  },
  slow,
)

test(
  'no durable queue takes the name of a queue in memory',
  async ({ use }) => {
    const { api, channel, endpoint } = await protocolsOf(use)
    await channel.assertQueue('mine', { exclusive: true })
    await until(() => [api, endpoint.peer].every(({ broker }) => broker.isTemporary('mine')), 20_000)
    assert.match(await sqs.refusalOf(sqs.queueIn(endpoint, 'mine')), 'QueueNameExists')
    assert.throws(() => api.queue('mine'), /queue in memory/)
  },
  slow,
)

test(
  'a full queue refuses the senders of every protocol, whichever has set its limit',
  async ({ use }) => {
    const { api, channel, endpoint, everywhere, publish } = await protocolsOf(use)
    await api.queue('of-api', { maxLength: 1, overflow: 'reject-publish' }).stats()
    await until(() => channel.checkQueue('of-api'))
    assert.equal([await publish('of-api', 'a'), await publish('of-api', 'b')], [true, false])

    await channel.assertQueue('of-amqp', { arguments: { 'x-max-length-bytes': 10, 'x-overflow': 'reject-publish' } })
    await everywhere('of-amqp', ({ maxBytes }) => maxBytes === 10)
    await sqs.refusalOf(
      endpoint.client.send(new SendMessageCommand({ QueueUrl: 'of-amqp', MessageBody: 'x'.repeat(11) })),
    )
    const gateway = use(await startGateway({ peer: api }))
    const far = use(await connectPeer({ api: gateway.address, token: gateway.token })).queue('of-amqp', {
      codec: 'text',
    })
    const sent = ['12345', '67890', 'more'].map((text) => far.send(text))
    assert.is(await codeOf(sent[2]), 'QueueTooLong')
    await Promise.all(sent.slice(0, 2))
  },
  slow,
)

test(
  'the arguments of AMQP and policies take effect in a queue of another protocol',
  async ({ use }) => {
    const { api, channel, endpoint, everywhere, publish } = await protocolsOf(use)
    await sqs.queueIn(endpoint, 'of-sqs', { DelaySeconds: '0' })
    await everywhere('of-sqs', ({ delayMs }) => delayMs === 0)
    await channel.assertQueue('of-sqs', { maxLength: 1 })
    await createQueue(api.queue('early'))
    const policy = {
      namespace: '/',
      name: 'short',
      pattern: '^(early|late)$',
      priority: 0,
      source: {},
      rules: { maxLength: 1 },
    }
    await api.broker.setPolicy('/', 'short', policy)
    await createQueue(api.queue('late'))
    for (const name of ['of-sqs', 'early', 'late']) {
      await everywhere(name, ({ maxLength }) => maxLength === 1)
      for (const text of ['a', 'b', 'c']) await publish(name, text)
      await until(async () => (await channel.checkQueue(name)).messageCount === 1, 30_000, `one message in ${name}`)
    }
  },
  slow,
)

test('an exchange respects the length limit of a queue, also if another peer has opened the queue', async ({ use }) => {
  const [peer, other] = await meshOf(use, 2)
  const gateway = use(await startGateway({ peer }))
  const far = use(await connectPeer({ api: gateway.address, token: gateway.token }))
  const work = await peer.exchange('work', { type: 'fanout' })
  const queue = peer.queue('jobs', { maxLength: 1, overflow: 'reject-publish' })
  await queue.bind('work')
  assert.is((await work.publish('taken')).queues, 1)
  for (const publisher of [peer, far, other]) {
    const exchange = await publisher.exchange('work')
    assert.is(await exchange.publish('refused').catch(({ code }) => code), 'QueueTooLong')
  }
  assert.is((await queue.stats()).records, 1)
})

test('a queue does not expire while a receiver waits', async ({ use }) => {
  const queue = (await peerOf(use)).queue('jobs')
  await queue.configure({ unusedMs: 1_000 })
  const waiting = queue.receive({ waitMs: 60_000 })
  await sleep(3_000)
  await queue.send('late')
  assert.is((await waiting)[0].value, 'late')
})

test('a request of SQS that waits gets no message once its user is removed', async ({ use }) => {
  const peer = await peerOf(use)
  await peer.users.add('ann', { password: 'secret', sqs: true })
  await peer.users.setRights('ann', '/', { read: '.*' })
  await createQueue(peer.queue('jobs'))
  const { server } = await sqs.endpointOf(use, peer)
  const credentials = { accessKeyId: 'ann', secretAccessKey: 'secret' }
  const client = new SQSClient({ endpoint: server.endpoint, region: 'eu-west-1', credentials, maxAttempts: 1 })
  use(() => client.destroy())
  const refused = sqs.refusalOf(client.send(new ReceiveMessageCommand({ QueueUrl: 'jobs', WaitTimeSeconds: 20 })))
  await until(async () => (await peer.status()).serves[0].clients[0]?.waiting === 1)
  await peer.users.remove('ann')
  await peer.queue('jobs').send('secret')
  assert.match(await refused, 'AccessDenied')
  assert.is((await peer.queue('jobs').receive({ waitMs: 5_000 })).length, 1)
})

test('an administrator imports and exports every vhost, and needs rights for its messages', async ({ use }) => {
  const peer = await peerOf(use)
  await peer.users.add('root', { password: 'secret', administrator: true })
  const { endpoint } = use(await serveRabbitmqApi({ peer, listen: '127.0.0.1:0' }))
  const headers = { authorization: `Basic ${btoa('root:secret')}` }
  const ask = (method, path, body?) => fetch(`${endpoint}/api/${path}`, { method, headers, body: JSON.stringify(body) })
  assert.ok((await ask('PUT', 'vhosts/shop')).ok)
  const queues = [{ name: 'orders', vhost: 'shop', durable: true, auto_delete: false, arguments: {} }]
  assert.ok((await ask('POST', 'definitions', { queues })).ok)
  const exported = await (await ask('GET', 'definitions')).json()
  assert.equal([exported.queues, exported.users.map(({ name }) => name)], [queues, ['root']])
  // As in RabbitMQ, the creator of a vhost has all permissions in it, until they are taken away.
  assert.is((await ask('DELETE', 'queues/shop/orders/contents')).status, 204)
  assert.ok((await ask('DELETE', 'permissions/shop/root')).ok)
  assert.is((await ask('DELETE', 'queues/shop/orders/contents')).status, 401)
})

test("a connected program cannot send to a temporary queue's name", async ({ use }) => {
  const peer = await peerOf(use)
  const channel = await amqp.channelTo(use, await amqp.endpointOf(use, peer))
  await channel.assertQueue('replies', { durable: false, autoDelete: true })
  const { address, token } = use(await startGateway({ peer, listen: '127.0.0.1:0' }))
  const client = use(await connectPeer({ api: address, token }))
  assert.is(await codeOf(client.queue('replies').send('lost')), 'InvalidTopic')
  assert.equal(await peer.topics(), [])
})

test.run()
