/** What each protocol does with a queue, for the table in `pairs.test.ts`. A new protocol adds a row to `rowMakers`. */
import {
  ChangeMessageVisibilityCommand,
  DeleteMessageCommand,
  GetQueueAttributesCommand,
  SendMessageCommand,
} from '@aws-sdk/client-sqs'
import rhea from 'rhea'
import { defaultNamespace, storedNameOf } from '../../node/base/wire/namespace.ts'
import { decodeMap } from '../../node/gateway/jms/primitives.ts'
import type { Peer } from '../../node/index.ts'
import { serveMqtt } from '../../node/mqtt.ts'
import { servePulsar } from '../../node/pulsar.ts'
import { createQueue } from '../helper/queue.ts'
import type { TestTools } from '../helper/suite.ts'
import { until } from '../helper/until.ts'
import { connectTo, eventOf, inboxOf, senderOf } from './amqp10/client.ts'
import * as amqp from './amqp091/endpoint.ts'
import { durable, TestClient } from './mqtt/client.ts'
import { ackTypes, at, propertiesOf } from './openwire/client.ts'
import * as openWire from './openwire/endpoint.ts'
import { batchOf, PulsarClient } from './pulsar/client.ts'
import * as sqs from './sqs/endpoint.ts'
import { StompClient, serverOf } from './stomp/client.ts'

type Use = TestTools['use']

export interface Taken {
  text: string
  amount: unknown
  /** The key of the record, if the message comes from a log. */
  key: unknown
  ack(): unknown
  /** Returns the message, so that the delivery counts as an attempt. */
  giveBack(): unknown
  /** Missing if the protocol cannot make a dead letter by itself. */
  reject?(): unknown
}

export interface Reader {
  /** Waits up to a second for a message. */
  poll(): Promise<Taken | undefined>
  close?(): unknown
}

/** `deadLetter` is the queue for messages that have failed once. */
export type Rules = { deadLetter?: string; expiresMs?: number }

export interface Row {
  /** Whether the protocol's properties have types. The other protocols send and receive `amount` as text. */
  isTyped?: boolean
  selects?: boolean
  /** Whether the protocol can read only the queues that it has declared. */
  readsOnlyItsOwn?: boolean
  expiresMsMin?: number
  /** Resolves with the name of the queue. */
  declare(name: string, rules?: Rules): Promise<string>
  /** Sends a text with the property `amount`, and resolves when the message is confirmed. */
  send(queue: string, text: string, amount: number): Promise<unknown>
  /** Starts a consumer for one message. */
  read(queue: string, selector?: string): Promise<Reader>
}

/** The JavaScript API and SQS know a queue such as `$share/g/jobs` by its stored name. */
export const stored = (queue: string) => storedNameOf(defaultNamespace, queue) as string

/** Most protocols create a queue by using it, and cannot give it rules. The JavaScript API adds them. */
async function addRules(peer: Peer, queue: string, { deadLetter, expiresMs }: Rules = {}): Promise<string> {
  const options = deadLetter === undefined ? {} : { maxReceives: 1, deadLetter: stored(deadLetter) }
  await createQueue(peer.queue(stored(queue), options))
  if (expiresMs !== undefined) await peer.queue(stored(queue)).configure({ expiresMs })
  return queue
}

const keyHeader = 'x-log-key'

const soon = <T>(take: () => T) => until(take, 500).catch(() => undefined)

async function apiRow(_: Use, peer: Peer): Promise<Row> {
  const queueOf = (name: string) => peer.queue<string>(stored(name), { codec: 'text' })
  return {
    selects: true,
    declare: (name, rules) => addRules(peer, name, rules),
    send: (queue, text, amount) => queueOf(queue).send(text, { headers: { amount: String(amount) } }),
    read: async (queue, where) => ({
      async poll() {
        const [got] = await queueOf(queue).receive({ waitMs: 500, where })
        if (got === undefined) return undefined
        const settle = { ack: () => got.ack(), giveBack: () => got.nack(), reject: () => got.reject() }
        return { text: got.value, amount: got.headers.amount, key: got.headers[keyHeader], ...settle }
      },
    }),
  }
}

async function amqp091Row(
  use: Use,
  peer: Peer,
): Promise<Row & { channel: Awaited<ReturnType<typeof amqp.channelTo>> }> {
  const channel = await amqp.channelTo(use, await amqp.endpointOf(use, peer))
  return {
    channel,
    isTyped: true,
    async declare(name, { deadLetter, expiresMs } = {}) {
      const route = {
        deadLetterExchange: '',
        deadLetterRoutingKey: deadLetter,
        arguments: { 'x-queue-type': 'quorum', 'x-delivery-limit': 0 },
      }
      return (await channel.assertQueue(name, { messageTtl: expiresMs, ...(deadLetter && route) })).queue
    },
    send(queue, text, amount) {
      channel.sendToQueue(queue, Buffer.from(text), { headers: { amount } })
      return channel.waitForConfirms()
    },
    read: async (queue) => ({
      async poll() {
        const got = await channel.get(queue)
        if (!got) return undefined
        const [giveBack, reject] = [() => channel.nack(got), () => channel.reject(got, false)]
        const { amount, [keyHeader]: key } = got.properties.headers
        return { text: got.content.toString(), amount, key, ack: () => channel.ack(got), giveBack, reject }
      },
    }),
  }
}

async function sqsRow(use: Use, peer: Peer) {
  const endpoint = await sqs.endpointOf(use, peer)
  const { client } = endpoint
  const policyOf = (dead: string) =>
    JSON.stringify({ deadLetterTargetArn: `arn:aws:sqs:eu-west-1:000000000000:${dead}`, maxReceiveCount: 1 })
  const row: Row = {
    expiresMsMin: 60_000,
    async declare(name, { deadLetter, expiresMs } = {}) {
      const retention = expiresMs && { MessageRetentionPeriod: String(expiresMs / 1_000) }
      await sqs.queueIn(endpoint, name, { ...retention, ...(deadLetter && { RedrivePolicy: policyOf(deadLetter) }) })
      return name
    },
    send(queue, MessageBody, amount) {
      const MessageAttributes = { amount: { DataType: 'Number', StringValue: String(amount) } }
      return client.send(new SendMessageCommand({ QueueUrl: stored(queue), MessageBody, MessageAttributes }))
    },
    read: async (queue) => ({
      async poll() {
        const asked = { MaxNumberOfMessages: 1, WaitTimeSeconds: 1, MessageAttributeNames: ['All'] }
        const [got] = await sqs.receiveFrom(endpoint, stored(queue), asked)
        if (got === undefined) return undefined
        const handle = { QueueUrl: stored(queue), ReceiptHandle: got.ReceiptHandle }
        const ack = () => client.send(new DeleteMessageCommand(handle))
        const giveBack = () => client.send(new ChangeMessageVisibilityCommand({ ...handle, VisibilityTimeout: 0 }))
        const { amount, [keyHeader]: key } = got.MessageAttributes
        return { text: got.Body, amount: amount.StringValue, key: key?.StringValue, ack, giveBack }
      },
    }),
  }
  const attributesOf = async (QueueUrl: string) =>
    (await client.send(new GetQueueAttributesCommand({ QueueUrl, AttributeNames: ['All'] }))).Attributes
  return { ...row, endpoint, attributesOf }
}

async function stompRow(use: Use, peer: Peer): Promise<Row> {
  const client = await StompClient.to(use, await serverOf(use, { peer }))
  let subscriptions = 0
  const read: Row['read'] = async (destination, selector = '') => {
    const id = String(++subscriptions)
    await client.ask('SUBSCRIBE', { destination, id, selector, ack: 'client', 'activemq.prefetchSize': 1 })
    return {
      async poll() {
        const got = await soon(() => client.frames.find(({ headers }) => headers.subscription === id))
        if (got === undefined) return undefined
        const { ack, amount, [keyHeader]: key } = got.headers
        const settle = (command: string) => () => client.ask(command, { id: ack })
        // STOMP returns a message by ending the subscription.
        return { text: got.text, amount, key, ack: settle('ACK'), giveBack: () => undefined, reject: settle('NACK') }
      },
      close: () => client.ask('UNSUBSCRIBE', { id }),
    }
  }
  return {
    selects: true,
    async declare(name, rules) {
      await (await read(name)).close?.()
      return addRules(peer, name, rules)
    },
    send: (destination, text, amount) => client.ask('SEND', { destination, amount, persistent: 'true' }, text),
    read,
  }
}

async function openWireRow(use: Use, peer: Peer): Promise<Row> {
  const client = await (await openWire.endpointOf(use, { peer })).connect()
  return {
    isTyped: true,
    selects: true,
    async declare(name, rules) {
      await client.request({ kind: 'DestinationInfo', destination: at(name) })
      return addRules(peer, name, rules)
    },
    send: (queue, text, amount) => client.send(queue, text, { properties: propertiesOf({ amount }) }),
    async read(queue, selector) {
      const consumer = await client.consume(queue, { prefetchSize: 1, selector })
      let got: Awaited<ReturnType<typeof consumer.poll>>
      return {
        async poll() {
          got = await consumer.poll(500)
          if (!got) return undefined
          const settle = (ackType: number) => () => consumer.ack(got, { ackType })
          const [ack, reject] = [settle(ackTypes.consumed), settle(ackTypes.poison)]
          const [amount, key] = ['amount', keyHeader].map((name) => decodeMap(got.properties).get(name)?.value)
          // OpenWire returns a message by closing the consumer.
          return { text: got.text, amount, key, ack, giveBack: () => undefined, reject }
        },
        close: () => consumer.close(got ?? undefined),
      }
    },
  }
}

async function amqp10Row(use: Use, peer: Peer): Promise<Row> {
  const connection = await connectTo(use, (await amqp.endpointOf(use, peer)).server)
  const send = await senderOf(connection)
  return {
    isTyped: true,
    selects: true,
    declare: (name, rules) => senderOf(connection, name).then(() => addRules(peer, name, rules)),
    send: (to, body, amount) => send({ to, body, durable: true, application_properties: { amount } }),
    async read(address, selector = '') {
      const source = { address, filter: rhea.filter.selector(selector) }
      const { link, arrived } = await inboxOf(connection, { source, credit_window: 0, autoaccept: false })
      link.add_credit(1)
      return {
        async poll() {
          const got = await soon(() => arrived.shift())
          if (got === undefined) return undefined
          const { body, application_properties: properties } = got.message
          // `rhea` merges the outcomes that one turn of the event loop gives to adjacent deliveries, even if they differ.
          const settle = (act: () => void) => () => new Promise((resolve) => setImmediate(() => resolve(act())))
          return {
            text: String(body.content ?? body),
            amount: properties.amount,
            key: properties[keyHeader],
            ack: settle(() => got.delivery.accept()),
            giveBack: settle(() => got.delivery.modified({ delivery_failed: true })),
            reject: settle(() => got.delivery.reject()),
          }
        },
        close() {
          link.close()
          return eventOf(link, 'receiver_close')
        },
      }
    },
  }
}

/** MQTT sends to a subject that is bound to the queue. The only queues that it reads are its shared subscriptions. */
async function mqttRow(use: Use, peer: Peer) {
  const { address } = use(await serveMqtt({ peer, listen: '127.0.0.1:0' }))
  const join = async (queue: string) => {
    const client = use(await TestClient.connect(address, durable(queue, { receiveMaximum: 1 })))
    await client.subscribe(queue)
    return client
  }
  const publish = async (queue: string, text: string, properties: object) => {
    // The queue of a shared subscription is bound to its filter already.
    const subject = queue.replace('$share/g/', '')
    if (subject === queue) await peer.subjects().bind(queue, subject)
    const client = use(await TestClient.connect(address))
    const reasonCode = await client.publish(subject, text, { properties })
    if (reasonCode) throw new Error(`the message got the reason code ${reasonCode}`)
    await client.disconnect()
  }
  const row: Row = {
    readsOnlyItsOwn: true,
    async declare(name, rules) {
      await (await join(`$share/g/${name}`)).disconnect()
      return addRules(peer, `$share/g/${name}`, rules)
    },
    send: (queue, text, amount) => publish(queue, text, { userProperties: { amount: String(amount) } }),
    async read(queue) {
      const client = await join(queue)
      return {
        async poll() {
          const got = await soon(() => client.inbox.find(({ cmd }) => cmd === 'publish'))
          if (got === undefined) return undefined
          const { amount, [keyHeader]: key } = got.properties.userProperties
          // MQTT returns a message by disconnecting.
          return {
            text: String(got.payload),
            amount,
            key,
            ack: () => client.acknowledge(got),
            giveBack: () => undefined,
          }
        },
        close: () => client.disconnect(),
      }
    },
  }
  return { ...row, publish, join }
}

/** Pulsar only sends, to a log that is bound to the queue. Nothing forwards the messages of a queue to a log. */
export async function pulsarSender(use: Use, peer: Peer): Promise<Pick<Row, 'send'>> {
  const { address } = use(await servePulsar({ peer, listen: '127.0.0.1:0' }))
  const client = await PulsarClient.open(use, address)
  const producers = new Map<string, Awaited<ReturnType<typeof client.producer>>>()
  return {
    async send(queue, value, amount) {
      if (!producers.has(queue)) {
        const topic = `log-${queue.replace('$share/g/', '')}`
        producers.set(queue, await client.producer(topic))
        await peer.log(topic).bind({ queue: stored(queue), from: 'earliest' })
      }
      const properties = [{ key: 'amount', value: String(amount) }]
      return producers.get(queue).send(batchOf([{ value, key: `key of ${value}`, properties }]))
    },
  }
}

export const rowMakers = {
  api: apiRow,
  amqp091: amqp091Row,
  sqs: sqsRow,
  stomp: stompRow,
  openwire: openWireRow,
  amqp10: amqp10Row,
  mqtt: mqttRow,
}
