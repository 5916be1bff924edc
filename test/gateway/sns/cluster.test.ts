/** Three peers in processes of their own serve the same topics, also after all of them were killed. */
import * as assert from 'uvu/assert'
import { Neighbourhood } from '../../helper/process.ts'
import { suite } from '../../helper/suite.ts'
import { until } from '../../helper/until.ts'
import { clientsAt, raw } from './clients.ts'

const test = suite('sns')

async function start(here, use) {
  const args = [
    '--expect-peers',
    '3',
    '--listen',
    '/ip4/127.0.0.1/tcp/0',
    '--no-discovery',
    '--serve',
    'sqs=127.0.0.1:0',
  ]
  const first = await here.up('a', args)
  const others = await Promise.all(['b', 'c'].map((name) => here.up(name, [...args, '--join', first.addresses[0]])))
  const peers = [first, ...others]
  for (const peer of peers) await until(async () => (await peer.client.friends()).length === 2, 60_000, 'two friends')
  return { peers, clients: peers.map(({ events }) => clientsAt(use, events[0].serves.sqs)) }
}

test(
  'concurrent changes all take effect, and they and the confirmed messages survive kill -9',
  async (tools) => {
    const here = new Neighbourhood(tools)
    const before = await start(here, tools.use)
    let [a, b, c] = before.clients
    const TopicArn = await a.topic('orders.fifo')
    const SubscriptionArn = await b.subscribe(TopicArn, 'red.fifo')
    await c.subscribe(TopicArn, 'all', raw)
    const setting = (AttributeName, AttributeValue) => ({ TopicArn, SubscriptionArn, AttributeName, AttributeValue })
    await Promise.all([
      a.sns.setTopicAttributes(setting('DisplayName', 'Orders')),
      b.sns.setTopicAttributes(setting('ContentBasedDeduplication', 'true')),
      ...[a, b, c].map(({ sns }, at) =>
        sns.tagResource({ ResourceArn: TopicArn, Tags: [{ Key: `${at}`, Value: '' }] }),
      ),
      a.sns.setSubscriptionAttributes(setting('RawMessageDelivery', 'true')),
      b.sns.setSubscriptionAttributes(setting('FilterPolicy', '{"red":[true]}')),
      c.sns.setSubscriptionAttributes(setting('FilterPolicyScope', 'MessageBody')),
    ])
    const hasAll = async ({ sns }) => {
      const { Attributes } = await sns.getTopicAttributes({ TopicArn })
      const { Tags } = await sns.listTagsForResource({ ResourceArn: TopicArn })
      const own = (await sns.getSubscriptionAttributes({ SubscriptionArn })).Attributes
      const topic = [Attributes.DisplayName, Attributes.ContentBasedDeduplication, Attributes.SubscriptionsConfirmed]
      return (
        [...topic, Tags.length, own.RawMessageDelivery, own.FilterPolicyScope].join() ===
        'Orders,true,2,3,true,MessageBody'
      )
    }
    for (const each of [a, b, c]) await until(() => hasAll(each), 20_000, 'all changes')
    const bodyOf = (n) => JSON.stringify({ n, red: n !== 1 })
    const publish = ({ sns }, n) => sns.publish({ TopicArn, Message: bodyOf(n), MessageGroupId: 'g' })
    for (const [n, each] of [a, b, c].entries()) await publish(each, n)
    await publish(b, 0)
    await Promise.all(before.peers.map((peer) => peer.kill()))

    ;[a, b, c] = (await start(here, tools.use)).clients
    for (const each of [a, b, c]) assert.ok(await hasAll(each))
    await publish(a, 2)
    await publish(c, 3)
    assert.equal(await b.bodies('red.fifo', 3), [0, 2, 3].map(bodyOf))
    assert.equal((await a.bodies('all', 4)).sort(), [0, 1, 2, 3].map(bodyOf))
    await a.sns.unsubscribe({ SubscriptionArn })
    await until(async () => (await c.sns.listSubscriptions({})).Subscriptions.length === 1, 20_000, 'the removal')
  },
  { deadlineMs: 180_000 },
)

test.run()
