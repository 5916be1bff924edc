/** A producer and a consumer for each protocol, with the usual client libraries. */
import { spawn } from 'node:child_process'
import { type EventEmitter, once } from 'node:events'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { SQS } from '@aws-sdk/client-sqs'
import { Client as Stomp } from '@stomp/stompjs'
import amqp from 'amqplib'
import { Kafka, logLevel, Partitioners } from 'kafkajs'
import mqtt from 'mqtt'
import rhea, { type Delivery, type EventContext } from 'rhea'
import { inBatches } from '../batches.ts'

/** The `HOST:PORT` of each protocol on one peer. */
export type Ports = Record<'amqp' | 'sqs' | 'kafka' | 'mqtt' | 'stomp' | 'pulsar', string>

export interface Link {
  /** Settles when the link is broken. */
  ended: Promise<unknown>
  close(): unknown
}

export interface Producer extends Link {
  send(body: string): Promise<unknown>
}

export interface Client {
  /** `onNotice` gets what the peer says outside the result of a send. */
  produce(at: Ports, name: string, onNotice: (text: string) => void): Promise<Producer>
  consume(at: Ports, name: string, onBody: (body: string) => void): Promise<Link>
}

const prefetch = 500
const ignore = () => undefined

function overAmqp(type: 'classic' | 'quorum'): Client {
  const open = async (at: Ports, name: string) => {
    const connection = (await amqp.connect(`amqp://${at.amqp}`, { noDelay: true })).on('error', ignore)
    const channel = (await connection.createConfirmChannel()).on('error', ignore)
    const link = { ended: once(channel, 'close'), close: () => connection.close() }
    await channel.assertQueue(name, { arguments: { 'x-queue-type': type } })
    return { connection, channel, link }
  }
  return {
    async produce(at, name, onNotice) {
      const { connection, channel, link } = await open(at, name)
      connection.on('blocked', (reason) => onNotice(`blocked: ${reason}`))
      const send = (body: string) =>
        new Promise((resolve, reject) =>
          channel.sendToQueue(name, Buffer.from(body), { persistent: true }, (error) =>
            error ? reject(error) : resolve(0),
          ),
        )
      return { ...link, send }
    },
    async consume(at, name, onBody) {
      const { channel, link } = await open(at, name)
      await channel.prefetch(prefetch)
      await channel.consume(name, (message) => {
        if (message === null) {
          // The consumer was cancelled, and its link is opened again however the close ends.
          return void link.close().catch(ignore)
        }
        onBody(String(message.content))
        channel.ack(message)
      })
      return link
    },
  }
}

async function sqsQueue(at: Ports, QueueName: string): Promise<{ sqs: SQS; QueueUrl: string | undefined }> {
  const credentials = { accessKeyId: 'x', secretAccessKey: 'x' }
  // Under overload, the SDK would warn again and again that requests wait for its sockets.
  const requestHandler = { socketAcquisitionWarningTimeout: 3_600_000 }
  const sqs = new SQS({ endpoint: `http://${at.sqs}`, region: 'x', credentials, maxAttempts: 1, requestHandler })
  return { sqs, ...(await sqs.createQueue({ QueueName, Attributes: { VisibilityTimeout: '10' } })) } as never
}

const sqs: Client = {
  async produce(at, name) {
    const { sqs, QueueUrl } = await sqsQueue(at, name)
    const send = inBatches(10, async (bodies) => {
      const Entries = bodies.map((MessageBody, id) => ({ Id: String(id), MessageBody }))
      const [failed] = (await sqs.sendMessageBatch({ QueueUrl, Entries })).Failed ?? []
      if (failed !== undefined) throw new Error(failed.Message)
    })
    return { ended: new Promise(ignore), close: () => sqs.destroy(), send }
  },
  async consume(at, name, onBody) {
    const { sqs, QueueUrl } = await sqsQueue(at, name)
    let isOpen = true
    const poll = async () => {
      while (isOpen) {
        const { Messages = [] } = await sqs.receiveMessage({ QueueUrl, MaxNumberOfMessages: 10, WaitTimeSeconds: 2 })
        for (const { Body = '' } of Messages) onBody(Body)
        const Entries = Messages.map(({ ReceiptHandle }, id) => ({ Id: String(id), ReceiptHandle }))
        if (Entries.length > 0) await sqs.deleteMessageBatch({ QueueUrl, Entries })
      }
    }
    const close = () => {
      isOpen = false
    }
    return { ended: Promise.all(Array.from({ length: 4 }, poll)), close }
  },
}

async function kafkaWith(at: Ports, topic: string): Promise<Kafka> {
  const retry = { retries: 8, initialRetryTime: 100, maxRetryTime: 500, restartOnFailure: async () => false }
  const kafka = new Kafka({ brokers: [at.kafka], logLevel: logLevel.NOTHING, retry })
  const admin = kafka.admin()
  const configEntries = [{ name: 'retention.ms', value: '600000' }]
  await admin.createTopics({ topics: [{ topic, numPartitions: 3, configEntries }] }).finally(() => admin.disconnect())
  return kafka
}

const kafka: Client = {
  async produce(at, topic) {
    const producer = (await kafkaWith(at, topic)).producer({ createPartitioner: Partitioners.DefaultPartitioner })
    await producer.connect()
    const send = inBatches(500, (bodies) => producer.send({ topic, messages: bodies.map((value) => ({ value })) }))
    return { ended: new Promise(ignore), close: () => producer.disconnect(), send }
  },
  async consume(at, topic, onBody) {
    const times = { sessionTimeout: 6_000, heartbeatInterval: 500, maxWaitTimeInMs: 200 }
    const consumer = (await kafkaWith(at, topic)).consumer({ groupId: topic, ...times })
    const ended = new Promise((resolve) => consumer.on('consumer.crash', resolve))
    await consumer.subscribe({ topic, fromBeginning: true })
    await consumer.run({
      async eachBatch({ batch }) {
        for (const { value } of batch.messages) onBody(String(value))
      },
    })
    return { ended, close: () => consumer.disconnect() }
  },
}

async function mqttLink(client: mqtt.MqttClient): Promise<Link> {
  const events = client.on('error', ignore) as unknown as EventEmitter
  const ended = new Promise((resolve) => events.once('close', resolve))
  await Promise.race([once(events, 'connect'), ended])
  if (!client.connected) throw new Error('the connection was closed')
  return { ended, close: () => client.end(true) }
}

const overMqtt: Client = {
  async produce(at, name) {
    const client = mqtt.connect(`mqtt://${at.mqtt}`, { protocolVersion: 5, reconnectPeriod: 0 })
    return { ...(await mqttLink(client)), send: (body) => client.publishAsync(name, body, { qos: 1 }) }
  },
  async consume(at, name, onBody) {
    const session = { clientId: `${name}-${at.mqtt}`, clean: false, properties: { sessionExpiryInterval: 600 } }
    const client = mqtt.connect(`mqtt://${at.mqtt}`, { protocolVersion: 5, reconnectPeriod: 0, ...session })
    client.on('message', (_, body) => onBody(String(body)))
    const link = await mqttLink(client)
    await client.subscribeAsync(`$share/workers/${name}`, { qos: 1 })
    return link
  },
}

async function stompLink(at: Ports): Promise<{ client: Stomp; link: Link }> {
  const client = new Stomp({
    brokerURL: `ws://${at.stomp}`,
    reconnectDelay: 0,
    heartbeatIncoming: 0,
    heartbeatOutgoing: 0,
  })
  const ended = new Promise((_, reject) => {
    client.onStompError = ({ headers }) => reject(new Error(headers.message))
    client.onWebSocketClose = () => reject(new Error('the connection was closed'))
  })
  client.activate()
  await Promise.race([ended, new Promise((resolve) => Object.assign(client, { onConnect: resolve }))])
  return { client, link: { ended, close: () => client.deactivate({ force: true }) } }
}

const stomp: Client = {
  async produce(at, name) {
    const { client, link } = await stompLink(at)
    let receipts = 0
    const send = (body: string) =>
      new Promise((resolve) => {
        const receipt = String(receipts++)
        client.watchForReceipt(receipt, resolve)
        client.publish({ destination: `/queue/${name}`, body, headers: { receipt, persistent: 'true' } })
      })
    return { ...link, send }
  },
  async consume(at, name, onBody) {
    const { client, link } = await stompLink(at)
    const headers = { ack: 'client-individual', 'activemq.prefetchSize': String(prefetch) }
    client.subscribe(
      `/queue/${name}`,
      (message) => {
        onBody(message.body)
        if (client.connected) message.ack()
      },
      headers,
    )
    return link
  },
}

function amqp10Link(at: Ports): { connection: rhea.Connection; link: Link } {
  const { hostname: host, port } = new URL(`amqp://${at.amqp}`)
  const container = rhea.create_container().on('error', ignore)
  const connection = container.connect({ host, port: Number(port), reconnect: false, session_buffer_size: 100_000 })
  const ended = new Promise((resolve) => {
    for (const event of ['disconnected', 'connection_close', 'sender_close', 'receiver_close'])
      container.on(event, resolve)
  })
  return { connection, link: { ended, close: () => connection.close() } }
}

const amqp10: Client = {
  async produce(at, name) {
    const { connection, link } = amqp10Link(at)
    const sender = connection.open_sender(name)
    const open = new Map<Delivery | undefined, PromiseWithResolvers<void>>()
    const take = ({ delivery }: EventContext) =>
      [open.get(delivery), open.delete(delivery)][0] as PromiseWithResolvers<void>
    sender.on('accepted', (context) => take(context).resolve())
    sender.on('rejected', (context) =>
      take(context).reject(new Error(context.delivery?.remote_state?.error?.description)),
    )
    const send = (body: string) => {
      const outcome = Promise.withResolvers<void>()
      open.set(sender.send({ body, durable: true }), outcome)
      return outcome.promise
    }
    return { ...link, send }
  },
  async consume(at, name, onBody) {
    const { connection, link } = amqp10Link(at)
    connection
      .open_receiver({ source: name, credit_window: prefetch })
      .on('message', ({ message }) => onBody(message.body))
    return link
  },
}

async function pulsarLink(
  args: string[],
  onLine: (kind: string, rest: string) => void,
): Promise<Link & { write(line: string): void }> {
  const python = spawn('python3', [join(import.meta.dirname, 'pulsar_client.py'), ...args])
  const [lines, ended] = [createInterface(python.stdout), once(python, 'close')]
  python.stdin.on('error', ignore)
  python.stderr.resume()
  lines.on('line', (line) => onLine(line.slice(0, 1), line.slice(1)))
  await Promise.race([once(lines, 'line'), ended])
  return { ended, close: () => python.kill('SIGKILL'), write: (line) => void python.stdin.write(`${line}\n`) }
}

const pulsar: Client = {
  async produce(at, name, onNotice) {
    const open = new Map<string, PromiseWithResolvers<void>>()
    const link = await pulsarLink([at.pulsar, name, 'produce'], (kind, rest) => {
      const [id = '', result] = rest.split(' ')
      if (kind === '!') onNotice(rest)
      if (result === 'Result.Ok') open.get(id)?.resolve()
      else open.get(id)?.reject(new Error(result))
      open.delete(id)
    })
    const send = (body: string) => {
      const outcome = Promise.withResolvers<void>()
      open.set(body.slice(0, body.indexOf(' ')), outcome)
      link.write(body)
      return outcome.promise
    }
    return { ...link, send }
  },
  consume: (at, name, onBody) => pulsarLink([at.pulsar, name, 'consume'], (kind, body) => kind === '<' && onBody(body)),
}

export const clients = {
  'amqp-classic': overAmqp('classic'),
  'amqp-quorum': overAmqp('quorum'),
  sqs,
  kafka,
  mqtt: overMqtt,
  stomp,
  amqp10,
  pulsar,
} satisfies Record<string, Client>
export type ClientName = keyof typeof clients
