/** A queue's rules hold whichever protocol has set them, and whichever protocol sends and receives. */
import { GetQueueAttributesCommand, SendMessageCommand } from '@aws-sdk/client-sqs'
import * as assert from 'uvu/assert'
import { meshOf } from '../helper/mesh.ts'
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
  const queueOf = (name) => api.queue(name, { codec: 'text' })
  const senders = {
    api: (name, text) => queueOf(name).send(text),
    amqp: (name, text) => channel.sendToQueue(name, Buffer.from(text)) && channel.waitForConfirms(),
    sqs: (QueueUrl, MessageBody) => endpoint.client.send(new SendMessageCommand({ QueueUrl, MessageBody })),
  }
  const receivers = {
    api: async (name) => (await queueOf(name).receive({ waitMs: 500 })).map(({ value }) => value),
    amqp: async (name) => [await channel.get(name)].flatMap((got) => (got ? got.content.toString() : [])),
    sqs: async (name) => (await sqs.receiveFrom(endpoint, name, { WaitTimeSeconds: 1 })).map(({ Body }) => Body),
  }
  const sendThroughAll = async (name) => {
    const isKnown = ({ broker }) => broker.catalog.rulesOf(name) !== undefined
    await until(() => peers.every(isKnown), 10_000, 'the rules')
    for (const [protocol, send] of Object.entries(senders)) await send(name, protocol)
  }
  return { channel, endpoint, queueOf, receivers, sendThroughAll }
}

async function threeFrom(receive, name) {
  const texts = []
  await until(async () => texts.push(...(await receive(name))) >= 3, 30_000, `three messages from ${name}`)
  return texts.sort()
}

test(
  'the messages of every sender expire into the dead-letter queue, where every protocol receives them',
  async ({ use }) => {
    const { channel, receivers, sendThroughAll } = await protocolsOf(use)
    for (const [protocol, receive] of Object.entries(receivers)) {
      const [name, dead] = [`short-${protocol}`, `dead-${protocol}`]
      await channel.assertQueue(dead)
      await channel.assertQueue(name, { messageTtl: 200, deadLetterExchange: '', deadLetterRoutingKey: dead })
      await sendThroughAll(name)
      assert.equal(await threeFrom(receive, dead), ['amqp', 'api', 'sqs'], protocol)
    }
  },
  slow,
)

test(
  'the delay of an SQS queue holds for every sender, and SQS reports a delay that the API has set',
  async ({ use }) => {
    const { endpoint, queueOf, receivers, sendThroughAll } = await protocolsOf(use)
    const QueueUrl = await sqs.queueIn(endpoint, 'later', { DelaySeconds: '600' })
    await sendThroughAll('later')
    await until(async () => (await queueOf('later').stats()).delayed === 3, 10_000, 'three delayed messages')
    for (const receive of Object.values(receivers)) assert.equal(await receive('later'), [])
    await queueOf('later').configure({ delayMs: 1_000, expiresMs: 3_600_000 })
    const asked = new GetQueueAttributesCommand({
      QueueUrl,
      AttributeNames: ['DelaySeconds', 'MessageRetentionPeriod'],
    })
    const attributes = async () => (await endpoint.client.send(asked)).Attributes
    await until(async () => (await attributes()).DelaySeconds === '1', 10_000, 'the new delay')
    assert.is((await attributes()).MessageRetentionPeriod, '3600')
  },
  slow,
)

test.run()
