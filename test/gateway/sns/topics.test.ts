/** Managing topics and subscriptions: changes, refusals, permissions and accounts. */
import * as assert from 'uvu/assert'
import { empty } from '../../../node/dev/reset.ts'
import { peerOf } from '../../helper/mesh.ts'
import { suite } from '../../helper/suite.ts'
import { refusalOf } from '../sqs/endpoint.ts'
import { clientsAt, queueArnOf, raw, servedBy } from './clients.ts'

const test = suite('sns')

test('creating and subscribing again changes nothing, and other attributes are refused', async ({ use }) => {
  const at = await servedBy(use)
  const TopicArn = await at.topic('orders', { DisplayName: 'A' })
  assert.is(await at.topic('orders'), TopicArn)
  assert.match(await refusalOf(at.topic('orders', { DisplayName: 'B' })), /different attributes/)
  const SubscriptionArn = await at.subscribe(TopicArn, 'jobs', { FilterPolicy: '{"a":[1]}' })
  assert.is(await at.subscribe(TopicArn, 'jobs', { FilterPolicy: '{ "a": [1] }' }), SubscriptionArn)
  assert.match(await refusalOf(at.subscribe(TopicArn, 'jobs', raw)), /different attributes/)
  await at.sns.setSubscriptionAttributes({ SubscriptionArn, AttributeName: 'FilterPolicy', AttributeValue: '{}' })
  assert.is((await at.sns.getSubscriptionAttributes({ SubscriptionArn })).Attributes.FilterPolicy, undefined)
  assert.is((await at.peer.exchanges())[0].bindings.length, 1)
})

test('deleting a topic and a reset both remove its subscriptions and tags', async ({ use }) => {
  const at = await servedBy(use)
  const TopicArn = await at.topic('orders')
  for (const remove of [() => at.sns.deleteTopic({ TopicArn }), () => empty(at.peer)]) {
    await at.subscribe(TopicArn, 'jobs')
    const Tags = [{ Key: '__proto__', Value: 'a' }]
    await at.sns.tagResource({ ResourceArn: TopicArn, Tags })
    assert.equal((await at.sns.listTagsForResource({ ResourceArn: TopicArn })).Tags, Tags)
    await remove()
    assert.equal((await at.sns.listTopics({})).Topics, [])
    await at.topic('orders')
    assert.equal((await at.sns.listSubscriptions({})).Subscriptions, [])
    assert.equal((await at.sns.listTagsForResource({ ResourceArn: TopicArn })).Tags, [])
  }
})

test('what Grapevine does not do is refused with an error of SNS', async ({ use }) => {
  const at = await servedBy(use, await peerOf(use, { strict: true }))
  const { sns } = at
  const TopicArn = await at.topic('orders')
  await at.peer.exchange('taken', { type: 'fanout' })
  const refusals = [
    [
      () => sns.subscribe({ TopicArn, Protocol: 'http', Endpoint: 'http://127.0.0.1/' }),
      /^InvalidParameter.*allow-push/,
    ],
    [() => at.subscribe(TopicArn, 'jobs.fifo'), /standard SNS topics/],
    [() => at.subscribe(TopicArn, 'jobs', { FilterPolicy: '{' }), /failed to parse/],
    [() => at.subscribe(TopicArn, 'jobs', { ReplayPolicy: '{"a":1}' }), /keep no messages/],
    [() => sns.publish({ PhoneNumber: '+1', Message: 'x' }), /SMS/],
    [() => sns.publish({ TopicArn: `${TopicArn}2`, Message: 'x' }), /^NotFound/],
    [() => sns.listPlatformApplications({}), /^InvalidAction.*ListPlatformApplications/],
    [() => sns.listTopics({ NextToken: 'x' }), /NextToken/],
    [() => at.topic('taken'), /another protocol/],
    [() => at.topic('new', { KmsMasterKeyId: 'k' }), /encrypt/],
    [() => at.topic('new', { Colour: 'red' }), /AttributeName/],
  ]
  for (const [call, message] of refusals) assert.match(await refusalOf(call()), message)
  await sns.deleteTopic({ TopicArn: TopicArn.replace('orders', 'taken') })
  assert.is((await at.peer.exchanges()).length, 2)
  for (const form of ['', 'Action=CreateTopic&Name.a=b', 'Action=CreateTopic&Name=a&Tags=b', 'Action=a&Action=b']) {
    const response = await fetch(at.endpoint, { method: 'POST', body: `Version=2010-03-31&${form}` })
    assert.match(`${response.status} ${await response.text()}`, /^400 .*sns\.amazonaws.*InvalidParameter/)
  }
})

test("an envelope has the publisher's ARN, even with an account at Amazon", async ({ use }) => {
  const at = await servedBy(use)
  const TopicArn = (await at.topic('orders')).replace('000000000000', '123456789012')
  await at.subscribe(TopicArn, 'jobs')
  await at.sns.publish({ TopicArn, Message: 'x' })
  assert.is(JSON.parse((await at.bodies('jobs', 1))[0]).TopicArn, TopicArn)
})

test('each action needs its permissions, and accounts are apart', async ({ use }) => {
  const at = await servedBy(use)
  const [mine, other] = [await at.topic('mine'), await at.topic('other')]
  const theirs = [await at.subscribe(mine, 'jobs'), await at.subscribe(other, 'mine')]
  const { users } = at.peer
  for (const name of ['ann', 'bob']) await users.add(name, { password: 'secret', sqs: true })
  await users.setRights('ann', '/', { configure: '^mine', write: '^mine', read: '^mine' })
  await users.setRights('bob', '111122223333', { configure: '.*', write: '.*', read: '.*' })
  const [ann, bob] = [clientsAt(use, at.endpoint, 'ann'), clientsAt(use, at.endpoint, 'bob')]
  const change = { AttributeName: 'RawMessageDelivery', AttributeValue: 'true' }
  const calls = [
    () => ann.topic('other'),
    () => ann.sns.deleteTopic({ TopicArn: other }),
    () => ann.sns.setTopicAttributes({ TopicArn: other, AttributeName: 'DisplayName', AttributeValue: 'x' }),
    () => ann.sns.tagResource({ ResourceArn: other, Tags: [{ Key: 'a', Value: 'b' }] }),
    () => ann.sns.publish({ TopicArn: other, Message: 'x' }),
    () => ann.sns.publishBatch({ TopicArn: other, PublishBatchRequestEntries: [{ Id: 'a', Message: 'x' }] }),
    () => ann.subscribe(other, 'mine'),
    () => ann.sns.subscribe({ TopicArn: mine, Protocol: 'sqs', Endpoint: queueArnOf('jobs') }),
    ...theirs.map((SubscriptionArn) => () => ann.sns.unsubscribe({ SubscriptionArn })),
    ...theirs.map((SubscriptionArn) => () => ann.sns.setSubscriptionAttributes({ SubscriptionArn, ...change })),
    () => bob.sns.getTopicAttributes({ TopicArn: mine }),
  ]
  for (const call of calls) assert.match(await refusalOf(call()), /^AuthorizationError/, String(call))
  await ann.subscribe(mine, 'mine', raw)
  await ann.sns.publish({ TopicArn: mine, Message: 'allowed' })
  assert.equal(await ann.bodies('mine', 1), ['allowed'])

  const TopicArn = await bob.topic('mine')
  assert.equal((await bob.sns.listTopics({})).Topics, [{ TopicArn: 'arn:aws:sns:eu-west-1:111122223333:mine' }])
  assert.match(await refusalOf(bob.subscribe(TopicArn, 'jobs')), /same account/)
  await bob.sns.subscribe({ TopicArn, Protocol: 'sqs', Endpoint: queueArnOf('jobs', '111122223333'), Attributes: raw })
  await bob.sns.publish({ TopicArn, Message: 'own' })
  const QueueUrl = `${at.endpoint}/111122223333/jobs`
  assert.is((await bob.sqs.receiveMessage({ QueueUrl, WaitTimeSeconds: 10 })).Messages[0].Body, 'own')
})

test.run()
