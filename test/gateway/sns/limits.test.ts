/** A request at each limit of SNS succeeds, and one above the limit is refused. */
import * as assert from 'uvu/assert'
import { limits } from '../../../node/base/limits.ts'
import { anybody } from '../../../node/broker/permissions.ts'
import { brokerOf } from '../../../node/gateway/contract.ts'
import { addSubscription } from '../../../node/gateway/sns/subscription.ts'
import { Topic } from '../../../node/gateway/sns/topic.ts'
import { suite } from '../../helper/suite.ts'
import { refusalOf } from '../sqs/endpoint.ts'
import { raw, servedBy } from './clients.ts'

const test = suite('sns')
const listOf = (length, itemOf) => Array.from({ length }, (_, at) => itemOf(at))
const slow = { deadlineMs: 120_000 }

test('names, messages, batches, tags and filter policies', async ({ use }) => {
  const at = await servedBy(use)
  const { sns } = at
  const TopicArn = await at.topic('orders')
  const SubscriptionArn = await at.subscribe(TopicArn, 'jobs')
  const batch = (texts) =>
    sns.publishBatch({ TopicArn, PublishBatchRequestEntries: texts.map((Message, id) => ({ Id: `${id}`, Message })) })
  const tag = (Tags) => sns.tagResource({ ResourceArn: TopicArn, Tags })
  const filter = (AttributeValue) =>
    sns.setSubscriptionAttributes({ SubscriptionArn, AttributeName: 'FilterPolicy', AttributeValue })
  const rows = [
    [(n) => at.topic('t'.repeat(n)), 256, /Topic Name/],
    [(n) => sns.publish({ TopicArn, Message: '"'.repeat(n) }), limits.snsMessageBytesMax, /too long/],
    [(n) => sns.publish({ TopicArn, Message: 'x', Subject: 's'.repeat(n) }), 100, /Subject/],
    [(n) => batch(['x', 'x'.repeat(n - 1)]), limits.snsMessageBytesMax, /^BatchRequestTooLong/],
    [(n) => batch(listOf(n, String)), limits.snsBatchEntriesMax, /^TooManyEntries/],
    [(n) => tag(listOf(n, (key) => ({ Key: `${key}`.padEnd(128, 'k'), Value: 'v'.repeat(256) }))), 50, /^TagLimit/],
    [(n) => filter(`{"a":["${'\\"'.repeat(10_000)}"]}`.padEnd(n)), limits.snsFilterBytesMax, /bytes/],
  ]
  for (const [call, max, message] of rows) {
    await call(max)
    assert.match(await refusalOf(call(max + 1)), message)
  }
  assert.match(await refusalOf(tag([{ Key: 'one more', Value: '' }])), /^TagLimit/)
})

test(
  'a publish reaches more queues than it writes to at a time',
  async ({ use }) => {
    const at = await servedBy(use)
    const TopicArn = await at.topic('orders')
    const names = listOf(limits.snsFanOutMax + 1, (n) => `q${n}`)
    await Promise.all(names.map((name) => at.subscribe(TopicArn, name, raw)))
    await at.sns.publish({ TopicArn, Message: 'x' })
    assert.equal(
      await Promise.all(names.map((name) => at.bodies(name, 1))),
      names.map(() => ['x']),
    )
  },
  slow,
)

test(
  'the filter policies and subscriptions of a topic, and the pages of their list',
  async ({ use }) => {
    const at = await servedBy(use)
    const TopicArn = await at.topic('orders')
    const filtered = { FilterPolicy: '{"a":[1]}' }
    // Most subscriptions are stored directly, because opening a thousand queues takes long.
    const call = { broker: brokerOf(at.peer, 'test'), user: anybody, place: { region: 'eu-west-1' } }
    const topic = new Topic(call, '/', 'orders')
    const fill = (name, count, attributes) =>
      Promise.all(listOf(count, (n) => addSubscription(topic, { queue: name + n, endpoint: '', user: '', attributes })))
    await fill('filtered', limits.snsFilterPoliciesMax - 1, filtered)
    await at.subscribe(TopicArn, 'a', filtered)
    assert.match(await refusalOf(at.subscribe(TopicArn, 'b', filtered)), /^FilterPolicyLimitExceeded/)
    await fill('plain', limits.snsSubscriptionsMax - limits.snsFilterPoliciesMax - 1, {})
    await at.subscribe(TopicArn, 'b')
    assert.match(await refusalOf(at.subscribe(TopicArn, 'c')), /^SubscriptionLimitExceeded/)
    const arns = new Set()
    let NextToken: string | undefined
    do {
      const page = await at.sns.listSubscriptionsByTopic({ TopicArn, NextToken })
      assert.is(page.Subscriptions.length, limits.snsPageMax)
      for (const { SubscriptionArn } of page.Subscriptions) arns.add(SubscriptionArn)
      NextToken = page.NextToken
    } while (NextToken)
    assert.is(arns.size, limits.snsSubscriptionsMax)
  },
  slow,
)

test.run()
