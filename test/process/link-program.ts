/**
 * The applications of `link-hosts.test.ts`, each beside its own peer. A site sends until the file `STOP` exists, and
 * never sends a value twice.
 *
 *   link-program.ts site NAME STOP
 *   link-program.ts hub
 */
import { existsSync } from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'
import { DeleteMessageBatchCommand, GetQueueUrlCommand, ReceiveMessageCommand, SQSClient } from '@aws-sdk/client-sqs'
import { connect } from 'amqplib'
import { Kafka, logLevel } from 'kafkajs'
import { connectAsync } from 'mqtt'
import { openHandle } from '../../node/gateway/sqs/receipt.ts'
import { parseReceipt } from '../../node/messaging/lending/client/delivered-record.ts'

const [role, name, stop] = process.argv.slice(2)
const say = (line) => process.stdout.write(`${JSON.stringify(line)}\n`)

/** The peer is killed now and then, so every session ends with an error. */
async function repeat(session) {
  for (; ; await sleep(300)) await session().catch((error) => say({ error: error.message }))
}

function sender(flow, open) {
  let next = 0
  return repeat(async () => {
    const { send, closed } = await open()
    for (; ; await sleep(50)) {
      if (existsSync(stop)) continue
      const value = `${name} ${next++}`
      say({ flow, sent: value })
      await Promise.race([send(value), closed.then(() => Promise.reject(new Error('the connection has ended')))])
      say({ flow, confirmed: value })
    }
  })
}

const closeOf = (client) => new Promise((resolve) => client.on('error', resolve).on('close', resolve))

async function openMqtt() {
  const client = await connectAsync('mqtt://127.0.0.1:1883', { reconnectPeriod: 0 }, false)
  return { send: (value) => client.publishAsync(`readings/${name}/heat`, value, { qos: 1 }), closed: closeOf(client) }
}

async function openAmqp() {
  const connection = await connect('amqp://127.0.0.1:5672')
  const closed = closeOf(connection)
  const channel = await connection.createConfirmChannel()
  const send = async (value) => {
    channel.sendToQueue('orders', Buffer.from(value), { persistent: true })
    await channel.waitForConfirms()
  }
  return { send, closed: Promise.race([closed, closeOf(channel)]) }
}

async function readKafka() {
  const kafka = new Kafka({ brokers: ['127.0.0.1:9092'], logLevel: logLevel.NOTHING })
  const consumer = kafka.consumer({ groupId: 'hub', sessionTimeout: 10_000 })
  const crashed = new Promise((resolve) =>
    consumer.on(consumer.events.CRASH, ({ payload }) => {
      say({ error: payload.error.message })
      if (!payload.restart) resolve()
    }),
  )
  await consumer.connect()
  await consumer.subscribe({ topic: 'readings', fromBeginning: true })
  const eachMessage = async ({ message }) =>
    void say({ flow: 'readings', at: Number(message.offset), stored: String(message.value) })
  await consumer.run({ eachMessage })
  await crashed
}

const credentials = { accessKeyId: 'local', secretAccessKey: 'local' }
const sqs = new SQSClient({ endpoint: 'http://127.0.0.1:9324', region: 'eu-west-1', credentials })

async function readSqs() {
  const { QueueUrl } = await sqs.send(new GetQueueUrlCommand({ QueueName: 'orders' }))
  for (;;) {
    const asked = { QueueUrl, MaxNumberOfMessages: 10, WaitTimeSeconds: 2, VisibilityTimeout: 15 }
    const { Messages = [] } = await sqs.send(new ReceiveMessageCommand(asked))
    // A receipt has the message's place in the queue's log.
    for (const { Body, ReceiptHandle } of Messages)
      say({ flow: 'orders', at: parseReceipt(openHandle('orders', ReceiptHandle).receipt).index, stored: Body })
    const Entries = Messages.map(({ ReceiptHandle }, at) => ({ Id: String(at), ReceiptHandle }))
    if (Entries.length > 0) await sqs.send(new DeleteMessageBatchCommand({ QueueUrl, Entries }))
  }
}

await Promise.all(
  role === 'hub' ? [repeat(readKafka), repeat(readSqs)] : [sender('readings', openMqtt), sender('orders', openAmqp)],
)
