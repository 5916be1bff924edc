/** STOMP and AMQP 1.0 share queues, properties and queue rules with the other protocols, each on its own peer. */
import { SendMessageCommand } from '@aws-sdk/client-sqs'
import rhea from 'rhea'
import * as assert from 'uvu/assert'
import { acquainted, meshOf } from '../helper/mesh.ts'
import { suite } from '../helper/suite.ts'
import { until } from '../helper/until.ts'
import { connectTo, inboxOf, senderOf } from './amqp10/client.ts'
import * as amqp from './amqp091/endpoint.ts'
import * as sqs from './sqs/endpoint.ts'
import { StompClient, serverOf } from './stomp/client.ts'

const test = suite('gateway')

/** Each row sends a text with the property `amount`, and receives `[text, amount]`. A new protocol adds a row. */
async function rowsOf(use) {
  const peers = await meshOf(use, 3)
  await acquainted(peers)
  const [first, second, third] = peers
  const channel = await amqp.channelTo(use, await amqp.endpointOf(use, first))
  const endpoint = await sqs.endpointOf(use, first)
  const stomp = await StompClient.to(use, await serverOf(use, { peer: second }))
  const connection = await connectTo(use, (await amqp.endpointOf(use, third)).server)
  const send = await senderOf(connection)
  const queueOf = (name) => first.queue(name, { codec: 'text' })
  const polled = (take) => (name) => until(() => take(name), 20_000, `a message of ${name}`)
  const rows = {
    api: {
      send: (name, text, amount) => queueOf(name).send(text, { headers: { amount: String(amount) } }),
      receive: polled(async (name) => {
        const [record] = await queueOf(name).receive({ waitMs: 500 })
        await record?.ack()
        return record && [record.value, record.headers.amount]
      }),
    },
    amqp: {
      isTyped: true,
      send: (name, text, amount) => {
        channel.sendToQueue(name, Buffer.from(text), { headers: { amount } })
        return channel.waitForConfirms()
      },
      receive: polled(async (name) => {
        const got = await channel.get(name, { noAck: true })
        return got && [got.content.toString(), got.properties.headers.amount]
      }),
    },
    sqs: {
      send: (QueueUrl, MessageBody, amount) => {
        const MessageAttributes = { amount: { DataType: 'Number', StringValue: String(amount) } }
        return endpoint.client.send(new SendMessageCommand({ QueueUrl, MessageBody, MessageAttributes }))
      },
      receive: polled(async (name) => {
        const asked = { MaxNumberOfMessages: 1, WaitTimeSeconds: 1, MessageAttributeNames: ['All'] }
        const [got] = await sqs.receiveFrom(endpoint, name, asked)
        return got && [got.Body, got.MessageAttributes.amount.StringValue]
      }),
    },
    stomp: {
      send: (destination, text, amount) => stomp.ask('SEND', { destination, amount, persistent: 'true' }, text),
      async receive(destination, selector = '', isPoison = false) {
        await stomp.ask('SUBSCRIBE', { destination, id: 's', ack: 'client-individual', selector })
        const { text, headers } = await stomp.next()
        await stomp.ask(isPoison ? 'NACK' : 'ACK', { id: headers.ack })
        await stomp.ask('UNSUBSCRIBE', { id: 's' })
        return [text, headers.amount]
      },
    },
    amqp10: {
      isTyped: true,
      send: (to, body, amount) => send({ to, body, durable: true, application_properties: { amount } }),
      async receive(address, selector = '', isPoison = false) {
        const inbox = await inboxOf(connection, {
          source: { address, filter: rhea.filter.selector(selector) },
          autoaccept: false,
        })
        const { message, delivery } = await inbox.next()
        delivery[isPoison ? 'reject' : 'accept']()
        inbox.link.close()
        return [message.body, message.application_properties.amount]
      },
    },
  }
  return { rows, channel }
}

test(
  'STOMP and AMQP 1.0 exchange messages with each protocol, select them, and obey the rules of a declared queue',
  async ({ use }) => {
    const { rows, channel } = await rowsOf(use)
    const amountFor = (from, to) => (rows[from].isTyped && rows[to].isTyped ? 500 : '500')
    await channel.assertQueue('dead')
    const rules = { deadLetterExchange: '', deadLetterRoutingKey: 'dead' }
    for (const ours of ['stomp', 'amqp10']) {
      await channel.assertQueue(ours, rules)
      for (const other of Object.keys(rows)) {
        await rows[other].send(ours, 'small', 5)
        await rows[other].send(ours, `ünï ${other}`, 500)
        const selected = await rows[ours].receive(ours, 'amount > 100')
        assert.equal(selected, [`ünï ${other}`, amountFor(other, ours)], `${other} to ${ours}`)

        const back = `${ours}-${other}`
        await rows[ours].send(back, 'ünï', 500)
        assert.equal(await rows[other].receive(back), ['ünï', amountFor(ours, other)], back)
      }
      await rows[ours].send(ours, 'poison', 1)
      await rows[ours].receive(ours, 'amount = 1', true)
      assert.is((await rows.amqp.receive('dead'))[0], 'poison')

      await channel.assertQueue(`short-${ours}`, { ...rules, messageTtl: 200 })
      await rows[ours].send(`short-${ours}`, 'expired', 1)
      assert.is((await rows.amqp.receive('dead'))[0], 'expired')
    }
  },
  { deadlineMs: 120_000 },
)

test.run()
