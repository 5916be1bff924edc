/** A queue's rules hold whichever protocol has set them, and whichever protocol sends and receives. */
import { setTimeout as sleep } from 'node:timers/promises'
import {
  ChangeMessageVisibilityCommand,
  DeleteMessageCommand,
  GetQueueAttributesCommand,
  SendMessageCommand,
} from '@aws-sdk/client-sqs'
import * as assert from 'uvu/assert'
import { meshOf } from '../helper/mesh.ts'
import { suite } from '../helper/suite.ts'
import { until } from '../helper/until.ts'
import * as amqp from './amqp091/endpoint.ts'
import { endpointOf as openWireOf } from './openwire/endpoint.ts'
import * as sqs from './sqs/endpoint.ts'

const test = suite('gateway')
const slow = { deadlineMs: 120_000 }

/** Each protocol has a peer of its own, except that OpenWire shares the peer of the API. */
async function protocolsOf(use) {
  const peers = await meshOf(use, 3)
  const [api, amqpPeer, sqsPeer] = peers
  const channel = await amqp.channelTo(use, await amqp.endpointOf(use, amqpPeer))
  const endpoint = await sqs.endpointOf(use, sqsPeer)
  const jms = await (await openWireOf(use, { peer: api })).connect()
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
  const allSenders = { ...senders, openwire: (name, text) => jms.send(name, text) }
  return { api, channel, endpoint, jms, queueOf, senders: allSenders, receivers, sendThroughAll }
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

/** What each protocol does with a queue. A new protocol adds a row. */
function rowsOf({ channel, endpoint, jms, queueOf, api }) {
  const arnOf = (name) => `arn:aws:sqs:eu-west-1:000000000000:${name}`
  return {
    api: {
      expiresMs: 300,
      declare: (name) => queueOf(name).browse({ max: 0 }),
      declareWithDeadLetters: (name, deadLetter) => api.queue(name, { maxReceives: 1, deadLetter }).browse({ max: 0 }),
      declareExpiring: (name, expiresMs) => queueOf(name).configure({ expiresMs }),
      async take(name) {
        const [record] = await queueOf(name).receive({ waitMs: 500 })
        return record && { text: record.value, ack: () => record.ack(), giveBack: () => record.nack() }
      },
    },
    amqp: {
      expiresMs: 300,
      declare: (name) => channel.assertQueue(name),
      declareWithDeadLetters: (name, dead) =>
        channel.assertQueue(name, {
          deadLetterExchange: '',
          deadLetterRoutingKey: dead,
          arguments: { 'x-delivery-limit': 0 },
        }),
      declareExpiring: (name, messageTtl) => channel.assertQueue(name, { messageTtl }),
      async take(name) {
        const got = await channel.get(name)
        return got && { text: got.content.toString(), ack: () => channel.ack(got), giveBack: () => channel.nack(got) }
      },
    },
    // OpenWire creates a queue by using it, and cannot give it rules. The API adds them.
    openwire: {
      expiresMs: 300,
      declare: (name) => jms.request({ kind: 'DestinationInfo', destination: { kind: 'Queue', name } }),
      async declareWithDeadLetters(name, deadLetter) {
        await this.declare(name)
        await api.queue(name, { maxReceives: 1, deadLetter }).browse({ max: 0 })
      },
      async declareExpiring(name, expiresMs) {
        await this.declare(name)
        await queueOf(name).configure({ expiresMs })
      },
      async take(name) {
        const consumer = await jms.consume(name, { prefetchSize: 1 })
        const got = await consumer.poll(500)
        const close = () => consumer.close(got)
        return got ? { text: got.text, ack: () => consumer.ack(got).then(close), giveBack: close } : close()
      },
    },
    sqs: {
      // The shortest retention that SQS has.
      expiresMs: 60_000,
      declare: (name) => sqs.queueIn(endpoint, name),
      declareWithDeadLetters: (name, dead) =>
        sqs.queueIn(endpoint, name, {
          RedrivePolicy: JSON.stringify({ deadLetterTargetArn: arnOf(dead), maxReceiveCount: 1 }),
        }),
      declareExpiring: (name, ms) => sqs.queueIn(endpoint, name, { MessageRetentionPeriod: String(ms / 1_000) }),
      async take(QueueUrl) {
        const [got] = await sqs.receiveFrom(endpoint, QueueUrl, { MaxNumberOfMessages: 1, WaitTimeSeconds: 1 })
        const handle = { QueueUrl, ReceiptHandle: got?.ReceiptHandle }
        const ack = () => endpoint.client.send(new DeleteMessageCommand(handle))
        const giveBack = () =>
          endpoint.client.send(new ChangeMessageVisibilityCommand({ ...handle, VisibilityTimeout: 0 }))
        return got && { text: got.Body, ack, giveBack }
      },
    },
  }
}

test(
  'for each pair of protocols, one declares and the other sends, receives, dead-letters and expires on another peer',
  async ({ use }) => {
    const protocols = await protocolsOf(use)
    const rows = rowsOf(protocols)
    const names = Object.keys(rows)
    const pairs = names.flatMap((declarer) => names.filter((user) => user !== declarer).map((user) => [declarer, user]))
    let expiredAt = 0
    for (const [declarer, user] of pairs) {
      const name = `expiring-${declarer}-${user}`
      await rows[declarer].declareExpiring(name, rows[declarer].expiresMs)
      await protocols.senders[user](name, 'expired')
      expiredAt = Math.max(expiredAt, Date.now() + rows[declarer].expiresMs)
    }
    for (const [declarer, user] of pairs) {
      const [name, dead] = [`work-${declarer}-${user}`, `dead-${declarer}-${user}`]
      const next = (queue) => until(() => rows[user].take(queue), 20_000, `a message of ${queue}`)
      await rows[declarer].declare(dead)
      await rows[declarer].declareWithDeadLetters(name, dead)
      for (const [text, settle] of [
        ['good', 'ack'],
        ['poison', 'giveBack'],
      ]) {
        await protocols.senders[user](name, text)
        const message = await next(name)
        assert.is(message.text, text, name)
        await message[settle]()
      }
      assert.is((await next(dead)).text, 'poison', dead)
      assert.not.ok(await rows[user].take(name), name)
    }
    await sleep(expiredAt + 100 - Date.now())
    for (const [declarer, user] of pairs)
      assert.not.ok(await rows[user].take(`expiring-${declarer}-${user}`), `${declarer} ${user}`)
  },
  { deadlineMs: 240_000 },
)

test.run()
