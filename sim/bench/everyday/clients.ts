/** One service of `load.ts` for each protocol. Both systems get the same client, unless they share no protocol. */
import { readFileSync } from 'node:fs'
import { Socket } from 'node:net'
import { join } from 'node:path'
import { AckPolicy, jetstream, jetstreamManager, RetentionPolicy } from '@nats-io/jetstream'
import { connect as connectNats } from '@nats-io/transport-node'
import { connect } from 'amqplib'
import { Kafka, logLevel } from 'kafkajs'
import { connectAsync } from 'mqtt'
import { connectPeer } from '../../../node/index.ts'
import type { QueueType } from '../systems/rabbitmq.ts'
import { type Received, Requests } from '../systems/sqs-client.ts'
import type { OpenService } from './load.ts'

const prefetch = 10

export function amqpService(type: QueueType): OpenService {
  return async ({ name, ports, onMessage, onError }) => {
    const open = async (port: number) =>
      (await connect(`amqp://127.0.0.1:${port}`, { noDelay: true })).on('error', onError)
    const connections = [await open(ports.sender), await open(ports.worker)] as const
    const [sender, worker] = [await connections[0].createConfirmChannel(), await connections[1].createChannel()]
    for (const channel of [sender, worker]) await channel.assertQueue(name, { arguments: { 'x-queue-type': type } })
    await worker.prefetch(prefetch)
    await worker.consume(name, (message) => {
      if (message === null) return onError(new Error(`the consumer of ${name} was cancelled`))
      onMessage(message.content.toString())
      worker.ack(message)
    })
    return {
      send: (text) =>
        new Promise<void>((resolve, reject) => {
          const onConfirm = (error: unknown) => (error ? reject(error) : resolve())
          sender.sendToQueue(name, Buffer.from(text), { persistent: true }, onConfirm)
        }),
      close: () => Promise.all(connections.map((connection) => connection.close())),
    }
  }
}

export const mqttService: OpenService = async ({ name, ports, onMessage, onError }) => {
  const open = async (role: keyof typeof ports) => {
    const options = { clientId: `${name}-${role}`, clean: role === 'sender', reconnectPeriod: 0 }
    const client = await connectAsync(`mqtt://127.0.0.1:${ports[role]}`, options)
    if (client.stream instanceof Socket) client.stream.setNoDelay(true)
    return client.on('error', onError)
  }
  const [sender, worker] = [await open('sender'), await open('worker')]
  await worker.on('message', (_, value) => onMessage(value.toString())).subscribeAsync(name, { qos: 1 })
  return {
    send: (text) => sender.publishAsync(name, text, { qos: 1 }),
    close: () => Promise.all([sender.endAsync(), worker.endAsync()]),
  }
}

export const sqsService: OpenService = async ({ name, ports, onMessage, onError }) => {
  const open = (port: number) => new Requests(`http://127.0.0.1:${port}`)
  const [sender, worker] = [open(ports.sender), open(ports.worker)]
  const { QueueUrl } = (await sender.ask('CreateQueue', { QueueName: name })) as { QueueUrl: string }
  let isOpen = true
  const work = async () => {
    while (isOpen) {
      const asked = { QueueUrl, MaxNumberOfMessages: prefetch, WaitTimeSeconds: 2 }
      const { Messages = [] } = (await worker.ask('ReceiveMessage', asked)) as Received
      for (const { Body } of Messages) onMessage(Body)
      const Entries = Messages.map(({ ReceiptHandle }, at) => ({ Id: String(at), ReceiptHandle }))
      if (Entries.length > 0) await worker.ask('DeleteMessageBatch', { QueueUrl, Entries })
    }
  }
  const working = work().catch(onError)
  return {
    send: (MessageBody) => sender.ask('SendMessage', { QueueUrl, MessageBody }),
    async close() {
      isOpen = false
      await working
      for (const requests of [sender, worker]) requests.close()
    },
  }
}

/** The worker's group commits its offset after each fetch. */
export const kafkaService: OpenService = async ({ name: topic, ports, servers, onMessage, onError }) => {
  const kafkaAt = (port: number) => new Kafka({ brokers: [`127.0.0.1:${port}`], logLevel: logLevel.NOTHING })
  const kafka = kafkaAt(ports.sender)
  const [admin, producer] = [kafka.admin(), kafka.producer()]
  await admin.createTopics({ topics: [{ topic, numPartitions: 1, replicationFactor: servers }] })
  await admin.disconnect()
  await producer.connect()
  const consumer = kafkaAt(ports.worker).consumer({ groupId: topic, maxWaitTimeInMs: 1_000 })
  consumer.on(consumer.events.CRASH, ({ payload }) => void (payload.restart || onError(payload.error)))
  const joined = new Promise((resolve) => consumer.on(consumer.events.GROUP_JOIN, resolve))
  await consumer.subscribe({ topic, fromBeginning: true })
  await consumer.run({ eachMessage: async ({ message }) => onMessage(String(message.value)) })
  await joined
  return {
    send: (value) => producer.send({ topic, messages: [{ value }] }),
    close: () => Promise.all([producer.disconnect(), consumer.disconnect()]),
  }
}

/** Needs a single server, whose token it reads. */
export const apiService: OpenService = async ({ name, ports, folder, onMessage, onError }) => {
  const token = readFileSync(join(folder, 'peer-0', 'token'), 'utf8').trim()
  const open = (port: number) => connectPeer({ api: `127.0.0.1:${port}`, token })
  const [sender, worker] = [await open(ports.sender), await open(ports.worker)]
  const [queue, records] = [sender.queue<string>(name), worker.queue<string>(name).consume({ concurrency: prefetch })]
  const work = async () => {
    for await (const record of records) {
      onMessage(record.value)
      record.ack().catch(onError)
    }
  }
  work().catch(onError)
  await worker.queue(name).stats()
  return { send: (text) => queue.send(text), close: () => Promise.all([sender.close(), worker.close()]) }
}

export const jetStreamService: OpenService = async ({ name, ports, onMessage, onError }) => {
  const open = (port: number) => connectNats({ servers: `127.0.0.1:${port}`, reconnect: false })
  const [sender, worker] = [await open(ports.sender), await open(ports.worker)]
  const [manager, stream] = [await jetstreamManager(sender), jetstream(sender)]
  await manager.streams.add({ name, subjects: [name], retention: RetentionPolicy.Workqueue })
  await manager.consumers.add(name, { durable_name: name, ack_policy: AckPolicy.Explicit })
  const messages = await (await jetstream(worker).consumers.get(name, name)).consume({ max_messages: prefetch })
  const work = async () => {
    for await (const message of messages) {
      onMessage(message.string())
      message.ackAck().catch(onError)
    }
  }
  work().catch(onError)
  return { send: (text) => stream.publish(name, text), close: () => Promise.all([sender.close(), worker.close()]) }
}
