/** As at Amazon, a subscription outlives its queue. */
import * as assert from 'uvu/assert'
import { anybody } from '../../../node/broker/permissions.ts'
import { brokerOf } from '../../../node/gateway/contract.ts'
import { meshOf, peerOf } from '../../helper/mesh.ts'
import { suite } from '../../helper/suite.ts'
import { queueArnOf, raw, servedBy } from './clients.ts'

const test = suite('sns')

async function subscribeAndDelete(at) {
  const TopicArn = await at.topic('orders')
  const SubscriptionArn = await at.subscribe(TopicArn, 'jobs', raw)
  await at.sqs.deleteQueue({ QueueUrl: `${at.endpoint}/000000000000/jobs` })
  return { TopicArn, SubscriptionArn }
}

test('a queue that is created again gets the later messages, through any peer', async ({ use }) => {
  const [a, b] = await Promise.all((await meshOf(use, 2)).map((peer) => servedBy(use, peer)))
  const { TopicArn } = await subscribeAndDelete(a)
  await b.sns.publish({ TopicArn, Message: 'dropped' })
  await a.sqs.createQueue({ QueueName: 'jobs' })
  await b.sns.publish({ TopicArn, Message: 'kept' })
  assert.equal(await a.bodies('jobs', 1), ['kept'])
})

test('without its queue, a subscription survives a restart and a change, and creates no queue', async ({
  use,
  dir,
}) => {
  const data = dir()
  const before = await servedBy(use, await peerOf(use, { data }))
  const { TopicArn, SubscriptionArn } = await subscribeAndDelete(before)
  await before.peer.close()
  const { sns, sqs, peer } = await servedBy(use, await peerOf(use, { data }))
  await sns.setSubscriptionAttributes({ SubscriptionArn, AttributeName: 'RawMessageDelivery', AttributeValue: 'false' })
  await sns.publish({ TopicArn, Message: 'x' })
  assert.is((await sns.listSubscriptions({})).Subscriptions.length, 1)
  assert.is((await sqs.listQueues({})).QueueUrls, undefined)
  assert.equal([(await peer.exchanges())[0].bindings, await peer.topics()], [[], []])
  await sns.unsubscribe({ SubscriptionArn })
  assert.equal((await sns.listSubscriptions({})).Subscriptions, [])
})

test('publishes succeed when the name of the queue no longer counts as deleted', async ({ use }) => {
  const at = await servedBy(use)
  const { TopicArn } = await subscribeAndDelete(at)
  await at.peer.topic('jobs').publish('now a topic')
  await at.sns.publish({ TopicArn, Message: 'x' })
})

test('a subscription ends with its topic', async ({ use }) => {
  const at = await servedBy(use)
  await at.sns.deleteTopic(await subscribeAndDelete(at))
  await at.topic('orders')
  assert.equal((await at.sns.listSubscriptions({})).Subscriptions, [])
})

test('a subscription that 0.3.0 has stored delivers, and subscribing again does not double it', async ({ use }) => {
  const at = await servedBy(use)
  const TopicArn = await at.topic('orders')
  await at.sqs.createQueue({ QueueName: 'jobs' })
  const attributes = { RawMessageDelivery: { value: 'true', changedMs: 0 } }
  const label = JSON.stringify({ 'sns-endpoint': queueArnOf('jobs'), user: '', attributes })
  const { exchanges } = brokerOf(at.peer, 'sqs').enter(anybody, '/')
  await exchanges.linkQueue('bind', 'jobs', 'orders', { route: 'id', match: 'any', label })
  await at.sns.publish({ TopicArn, Message: 'first' })
  assert.is(await at.subscribe(TopicArn, 'jobs', raw), `${TopicArn}:id`)
  await at.sns.publish({ TopicArn, Message: 'second' })
  assert.equal((await at.bodies('jobs', 2)).sort(), ['first', 'second'])
})

test.run()
