/** A wildcard can match subjects that its user may not read. Its subscriptions leave those to other users. */

import { SQS } from '@aws-sdk/client-sqs'
import { connect as connectAmqp } from 'amqplib'
import rhea from 'rhea'
import * as assert from 'uvu/assert'
import { serveAmqp } from '../../node/amqp.ts'
import { storedNameOf } from '../../node/base/wire/namespace.ts'
import { anybody } from '../../node/broker/permissions.ts'
import { serveSqs } from '../../node/sqs.ts'
import { peerOf } from '../helper/mesh.ts'
import { suite } from '../helper/suite.ts'
import { until } from '../helper/until.ts'
import { connectTo, eventOf } from './amqp10/client.ts'
import { clusterOf, durable } from './mqtt/client.ts'
import { StompClient, serverOf } from './stomp/client.ts'

const test = suite('gateway')
const share = '$share/g/plant/#'

async function plantOf(use, count = 1) {
  const { connect, peers } = await clusterOf(use, count)
  const [peer] = peers
  for (const [name, read] of Object.entries({ boss: '.*', ann: '^(?!plant/secret|VirtualTopic/secret)' })) {
    await peer.users.add(name, { password: 'secret' })
    await peer.users.setRights(name, '/', { configure: '.*', write: '.*', read })
  }
  const subjects = peer.subjects({ codec: 'text' })
  const publish = async (root = 'plant') => {
    for (const name of ['secret', 'open']) await subjects.publish(`${root}/${name}`, name)
  }
  const as = (username, more = {}, at = 0) => connect(at, { username, password: Buffer.from('secret'), ...more })
  return { peer, subjects, publish, as }
}

test('a forbidden message of a shared subscription waits for a member that may read it', async ({ use }) => {
  const { as, publish, subjects } = await plantOf(use)
  const [boss, ann] = [await as('boss', durable('boss')), await as('ann')]
  for (const member of [boss, ann]) await member.subscribe(share)
  await boss.disconnect()
  await publish()
  assert.equal(await ann.take(1), ['plant/open open'])
  await ann.disconnect()
  assert.equal(await (await as('boss', durable('boss'))).take(1), ['plant/secret secret'])
  assert.is((await subjects.bindings()).length, 1)
  await subjects.unbind(share, 'plant/#')
  assert.equal(await subjects.bindings(), [])
})

test(
  'a member does not hold up its forbidden messages for a member on another peer',
  async ({ use }) => {
    const { as, subjects } = await plantOf(use, 2)
    const [boss, ann] = [await as('boss'), await as('ann', {}, 1)]
    for (const member of [ann, boss]) await member.subscribe(share)
    await Promise.all(Array.from({ length: 200 }, (_, at) => subjects.publish('plant/secret', `${at}`)))
    assert.is(new Set(await boss.take(200)).size, 200)
    await boss.disconnect()
    await subjects.publish('plant/open', 'open')
    assert.equal(await ann.take(1), ['plant/open open'])
  },
  { deadlineMs: 40_000 },
)

test('a member gets the messages that it has skipped once it may read them', async ({ use }) => {
  const { as, publish, peer } = await plantOf(use)
  const [boss, ann] = [await as('boss', durable('boss')), await as('ann')]
  for (const member of [boss, ann]) await member.subscribe(share)
  await boss.disconnect()
  await publish()
  assert.equal(await ann.take(1), ['plant/open open'])
  await peer.users.setRights('ann', '/', { configure: '.*', write: '.*', read: '.*' })
  assert.equal(await ann.take(1), ['plant/secret secret'])
})

test("only a user who may read as much takes another user's session with a wildcard", async ({ use }) => {
  const { as, publish, peer } = await plantOf(use)
  const boss = await as('boss', durable('panel'))
  await boss.subscribe('plant/#')
  await boss.disconnect()
  await publish()
  assert.is((await as('ann', durable('panel'))).connack.reasonCode, 0x87)
  for (const name of ['boss', 'ann']) await peer.users.setRights(name, '/', { read: '^plant/' })
  assert.equal(await (await as('ann', durable('panel'))).take(2), ['plant/secret secret', 'plant/open open'])
})

test("a resumed session does not repeat a deleted user's forbidden message", async ({ use }) => {
  const { as, publish, peer } = await plantOf(use)
  const boss = await as('boss', durable('panel'))
  await boss.subscribe('plant/#')
  await publish()
  assert.is((await boss.next('publish')).topic, 'plant/secret')
  await boss.disconnect()
  await peer.users.remove('boss')
  assert.equal(await (await as('ann', durable('panel'))).take(1), ['plant/open open'])
})

test('a user cannot collect forbidden messages in a queue, and then read the queue', async ({ use }) => {
  const { as, publish, peer } = await plantOf(use)
  const ann = await as('ann', durable('ann'))
  await ann.subscribe(share)
  await ann.disconnect()
  const stomp = await StompClient.to(use, await serverOf(use, { peer }), { login: 'ann', passcode: 'secret' })
  for (const [id, queue] of Object.entries({ plant: share, VirtualTopic: 'Consumer.A.VirtualTopic.>' })) {
    await stomp.ask('SUBSCRIBE', { id, destination: `/queue/${queue}` })
    await publish(id)
    assert.equal(await stomp.texts(1), ['open'], queue)
  }
})

for (const [change, read, revoke] of [
  ['loses all permissions', '^Consumer', (users) => users.clearRights('boss', '/')],
  ['may read less', '.*', (users) => users.setRights('boss', '/', { configure: '', write: '', read: '^other' })],
])
  test(`a worker still receives from a virtual topic when the user who set it up ${change}`, async ({ use }) => {
    const { publish, peer } = await plantOf(use)
    await peer.users.setRights('ann', '/', { configure: '^$', write: '^$', read })
    const server = await serverOf(use, { peer })
    const subscribe = async (login) => {
      const stomp = await StompClient.to(use, server, { login, passcode: 'secret' })
      await stomp.ask('SUBSCRIBE', { id: 1, destination: '/queue/Consumer.A.VirtualTopic.>' })
      return stomp
    }
    await (await subscribe('boss')).ask('DISCONNECT')
    const worker = await subscribe('ann')
    await revoke(peer.users)
    await publish('VirtualTopic')
    assert.equal(await worker.texts(2), ['secret', 'open'])
  })

test('a will is published only if its user may still write', async ({ use }) => {
  const { as, peer } = await plantOf(use)
  const boss = await as('boss')
  await boss.subscribe('gone/#')
  const leaving = []
  for (const name of ['lost', 'kept']) leaving.push(await as('ann', { will: { topic: `gone/${name}`, payload: name } }))
  await peer.users.setRights('ann', '/', { configure: '', write: 'kept', read: '' })
  for (const client of leaving) await client.disconnect({ reasonCode: 4 })
  assert.equal(await boss.take(1), ['gone/kept kept'])
})

test('the connections of one user share the binding of a global no-local subscription', async ({ use }) => {
  const peer = await peerOf(use)
  const server = use(await serveAmqp({ peer, listen: '127.0.0.1:0' }))
  const filter = { 'no-local': rhea.types.wrap_described([], 'apache.org:no-local-filter:list') }
  const source = { address: 'topic://news', durable: 2, capabilities: ['topic', 'shared', 'global'], filter }
  for (const _ of [1, 2, 3])
    await eventOf((await connectTo(use, server)).open_receiver({ name: 'all', source }), 'receiver_open')
  const [{ queue }] = await peer.subjects().bindings()
  assert.is((await use(peer.broker.enter(anybody, '/')).subjects.bindings(queue)).length, 1)
})

test('AMQP gets only the readable subjects of a shared subscription, and nothing once its user may not read', async ({
  use,
}) => {
  const { as, publish, peer } = await plantOf(use)
  const boss = await as('boss', durable('boss'))
  await boss.subscribe(share)
  await boss.disconnect()
  await publish()
  const { address } = use(await serveAmqp({ peer, listen: '127.0.0.1:0' }))
  const ann = use(await connectAmqp(`amqp://ann:secret@${address}`))
  const refused = await (await ann.createChannel())
    .on('error', () => undefined)
    .get(share)
    .catch(({ code }) => code)
  assert.is(refused, 403)
  const [channel, got] = [await ann.createChannel(), []]
  await channel.assertQueue('brief', { durable: false, maxLength: 1_000_000 })
  for (const queue of [share, 'brief'])
    await channel.consume(queue, (message) => got.push(message?.content.toString() ?? 'cancelled'))
  await until(() => got.length > 0)
  await peer.users.setRights('ann', '/', { write: '.*' })
  await until(() => got.length === 3)
  assert.equal(got, ['open', 'cancelled', 'cancelled'])
})

test('a user cannot redirect the messages of a subscription that it may not read', async ({ use }) => {
  const { as, peer } = await plantOf(use)
  await (await as('boss', durable('boss'))).subscribe(share)
  const { address } = use(await serveAmqp({ peer, listen: '127.0.0.1:0' }))
  const { endpoint } = use(await serveSqs({ peer, listen: '127.0.0.1:0' }))
  for (const user of ['ann', 'boss']) {
    await peer.users.setPassword(user, 'secret', { sqs: true })
    const connection = use(await connectAmqp(`amqp://${user}:secret@${address}`))
    const credentials = { accessKeyId: user, secretAccessKey: 'secret' }
    const sqs = new SQS({ endpoint, region: 'eu-west-1', credentials, maxAttempts: 1 })
    use(() => sqs.destroy())
    await sqs.createQueue({ QueueName: 'mine' })
    const RedrivePolicy = JSON.stringify({
      deadLetterTargetArn: 'arn:aws:sqs:eu-west-1:000000000000:mine',
      maxReceiveCount: 1,
    })
    const attempts = [
      () => sqs.setQueueAttributes({ QueueUrl: storedNameOf('/', share), Attributes: { RedrivePolicy } }),
      ...[share, 'subscription://boss/all'].map((queue) => async () => {
        const channel = (await connection.createChannel()).on('error', () => undefined)
        await channel.assertQueue(queue, { deadLetterExchange: '', deadLetterRoutingKey: 'mine' })
      }),
    ]
    for (const attempt of attempts)
      assert.match(await attempt().then(() => 'done', String), user === 'ann' ? /ACCESS.REFUSED|AccessDenied/ : 'done')
  }
})

test('SQS gets no forbidden subject from the queue of a shared subscription', async ({ use }) => {
  const { as, publish, peer } = await plantOf(use)
  const boss = await as('boss', durable('boss'))
  await boss.subscribe(share)
  await boss.disconnect()
  await publish()
  const { endpoint } = use(await serveSqs({ peer, listen: '127.0.0.1:0' }))
  const receiveAs = async (user) => {
    await peer.users.setPassword(user, 'secret', { sqs: true })
    const credentials = { accessKeyId: user, secretAccessKey: 'secret' }
    const sqs = new SQS({ endpoint, region: 'eu-west-1', credentials, maxAttempts: 1 })
    use(() => sqs.destroy())
    return (await sqs.receiveMessage({ QueueUrl: storedNameOf('/', share), WaitTimeSeconds: 20 })).Messages[0].Body
  }
  assert.match(await receiveAs('ann').catch(String), /AccessDenied/)
  assert.is(await receiveAs('boss'), 'secret')
})

test("taking another user's session needs the permissions for its shared subscriptions", async ({ use }) => {
  const { as, publish, peer } = await plantOf(use)
  const boss = await as('boss', durable('panel'))
  await boss.subscribe(share)
  await boss.disconnect()
  await publish()
  await peer.users.setRights('ann', '/', { configure: '', write: '', read: '.*' })
  assert.is((await as('ann', durable('panel'))).connack.reasonCode, 0x87)
  await peer.users.setRights('ann', '/', { configure: '^.share/', write: '^.share/', read: '.*' })
  assert.is((await (await as('ann', durable('panel'))).take(2)).length, 2)
})

test.run()
