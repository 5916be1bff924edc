/**
 * Uses of release 56184942 through every protocol. Each `write` leaves one message acknowledged and one open, where the
 * protocol can. Each `read` returns what a client then finds.
 */
import { once } from 'node:events'
import { resolve } from 'node:path'
import { pathToFileURL } from 'node:url'
import { SQS } from '@aws-sdk/client-sqs'
import amqplib from 'amqplib'
import { Kafka, Partitioners } from 'kafkajs'
import mqtt from 'mqtt'
import rhea from 'rhea'
import { Client as OpenWireClient, propertiesOf } from '../../gateway/openwire/client.ts'
import { PulsarClient } from '../../gateway/pulsar/client.ts'
import { StompClient } from '../../gateway/stomp/client.ts'
import { until } from '../../helper/until.ts'

export const load = (checkout, door) => import(pathToFileURL(resolve(checkout, `node/${door}.ts`)).href)

const order = { type: 'record', name: 'Order', fields: [{ name: 'id', type: 'int' }] }
const quorum = { arguments: { 'x-queue-type': 'quorum' } }

const http =
  ({ address }) =>
  async (method, path, body) => {
    const content = body && { body: JSON.stringify(body), headers: { 'content-type': 'application/json' } }
    const response = await fetch(`http://${address}${path}`, { method, ...content })
    const text = await response.text()
    if (!response.ok) throw new Error(`${path}: ${text}`)
    return text && JSON.parse(text)
  }

const protocols = {
  amqp: {
    server: ['amqp', 'serveAmqp'],
    async connect({ endpoint }, use) {
      const connection = await amqplib.connect(endpoint)
      use(() => connection.close())
      return connection.createConfirmChannel()
    },
    async write(channel) {
      await channel.assertExchange('shop', 'topic')
      await channel.assertQueue('rabbit', quorum)
      await channel.bindQueue('rabbit', 'shop', 'eu.*')
      for (const text of ['done', 'open']) channel.publish('shop', 'eu.a', Buffer.from(text), { headers: { n: 7 } })
      await channel.waitForConfirms()
      channel.ack(await until(() => channel.get('rabbit')))
      await channel.close()
    },
    async read(channel) {
      await channel.assertQueue('rabbit', quorum)
      const next = () => until(() => channel.get('rabbit', { noAck: true }), 30_000)
      const { content, fields, properties } = await next()
      channel.publish('shop', 'eu.b', Buffer.from('new'))
      return [`${content}`, fields.routingKey, properties.headers.n, `${(await next()).content}`]
    },
  },
  amqp10: {
    server: ['amqp', 'serveAmqp'],
    connect({ address }, use) {
      const connection = rhea.connect({ host: '127.0.0.1', port: address.split(':')[1], reconnect: false })
      use(() => Promise.all([once(connection, 'connection_close'), connection.close()]))
      return connection
    },
    async write(connection) {
      const sender = connection.open_sender('qpid')
      await once(sender, 'sendable')
      sender.send({ body: { items: [1, 'two'] }, durable: true, application_properties: { n: 7 } })
      await once(sender, 'accepted')
    },
    async read(connection) {
      const [{ message }] = await once(connection.open_receiver('qpid'), 'message')
      return [message.body, message.application_properties]
    },
  },
  sqs: {
    server: ['sqs', 'serveSqs'],
    connect({ endpoint }, use) {
      const sqs = new SQS({ endpoint, region: 'eu-west-1', credentials: { accessKeyId: 'a', secretAccessKey: 'a' } })
      use(() => sqs.destroy())
      return sqs
    },
    async write(sqs) {
      const Attributes = { FifoQueue: 'true', ContentBasedDeduplication: 'true' }
      const { QueueUrl } = await sqs.createQueue({ QueueName: 'post.fifo', Attributes, tags: { team: 'shop' } })
      for (const MessageBody of ['done', 'open']) await sqs.sendMessage({ QueueUrl, MessageBody, MessageGroupId: 'g' })
      const { Messages } = await sqs.receiveMessage({ QueueUrl, WaitTimeSeconds: 20 })
      await sqs.deleteMessage({ QueueUrl, ReceiptHandle: Messages[0].ReceiptHandle })
    },
    async read(sqs) {
      const { QueueUrl } = await sqs.getQueueUrl({ QueueName: 'post.fifo' })
      const { Messages } = await sqs.receiveMessage({ QueueUrl, WaitTimeSeconds: 20, AttributeNames: ['All'] })
      return [Messages[0].Body, Messages[0].Attributes.MessageGroupId, (await sqs.listQueueTags({ QueueUrl })).Tags]
    },
  },
  kafka: {
    server: ['kafka', 'serveKafka'],
    connect({ address }, use) {
      const kafka = new Kafka({ brokers: [address], logLevel: 0, retry: { retries: 10 } })
      return async (role, options) => {
        const client = kafka[role](options)
        await client.connect()
        use(() => client.disconnect())
        return client
      }
    },
    async write(open) {
      const createPartitioner = Partitioners.DefaultPartitioner
      await (await open('admin')).createTopics({ topics: [{ topic: 'clicks', numPartitions: 1 }] })
      const producer = await open('producer', { transactionalId: 'till', idempotent: true, createPartitioner })
      for (const value of ['done', 'aborted', 'open']) {
        const transaction = await producer.transaction()
        await transaction.send({ topic: 'clicks', compression: 1, messages: [{ key: 'ann', value }] })
        const topics = [{ topic: 'clicks', partitions: [{ partition: 0, offset: '1' }] }]
        if (value === 'done') await transaction.sendOffsets({ consumerGroupId: 'audit', topics })
        await (value === 'aborted' ? transaction.abort() : transaction.commit())
      }
    },
    async read(open) {
      const [consumer, read] = [await open('consumer', { groupId: 'audit', maxWaitTimeInMs: 100 }), []]
      await consumer.subscribe({ topic: 'clicks', fromBeginning: true })
      await consumer.run({ eachMessage: async ({ message }) => read.push(message) })
      const { key, value, offset } = await until(() => read[0], 30_000)
      return [`${key}`, `${value}`, offset]
    },
  },
  'schema-registry': {
    server: ['schema-registry', 'serveSchemaRegistry'],
    connect: http,
    async write(ask) {
      await ask('POST', '/subjects/orders-value/versions', { schema: JSON.stringify(order) })
      await ask('PUT', '/config/orders-value', { compatibility: 'FULL' })
    },
    async read(ask) {
      const { id, version, schema } = await ask('GET', '/subjects/orders-value/versions/latest')
      return [id, version, JSON.parse(schema), (await ask('GET', '/config/orders-value')).compatibilityLevel]
    },
  },
  stomp: {
    server: ['stomp', 'serveStomp'],
    connect: (server, use) => StompClient.to(use, server),
    write: (client) => client.ask('SEND', { destination: '/queue/stomp', persistent: 'true', n: 7 }, 'open'),
    async read(client) {
      await client.ask('SUBSCRIBE', { id: 1, destination: '/queue/stomp' })
      const { text, headers } = await client.next()
      return [text, headers.n]
    },
  },
  openwire: {
    server: ['openwire', 'serveOpenWire'],
    async connect({ address }, use) {
      const client = await OpenWireClient.connect(address, { clientId: 'desk' })
      use(() => client.close())
      return client
    },
    async write(client) {
      await (await client.consume('topic://news', { subscriptionName: 'all' })).close()
      await client.send('topic://news', 'missed')
      for (const n of [6, 7]) await client.send('jms', `number ${n}`, { properties: propertiesOf({ n }) })
    },
    read: async (client) => [
      await (await client.consume('topic://news', { subscriptionName: 'all' })).take(1),
      await (await client.consume('jms', { selector: 'n = 7' })).take(1),
    ],
  },
  mqtt: {
    server: ['mqtt', 'serveMqtt'],
    connect:
      ({ address }, use) =>
      (clientId) => {
        const client = mqtt.connect(`mqtt://${address}`, { clientId, clean: false, reconnectPeriod: 0 })
        use(() => client.endAsync())
        return client
      },
    async write(open) {
      const [lamp, hub] = [open('lamp'), open('hub')]
      await lamp.subscribeAsync('lamp/#', { qos: 1 })
      await lamp.endAsync()
      await hub.publishAsync('lamp/set', 'missed', { qos: 1 })
      await hub.publishAsync('door/state', 'retained', { qos: 1, retain: true })
    },
    async read(open) {
      const lamp = open('lamp')
      const [, missed] = await once(lamp, 'message')
      const [, retained] = await once(lamp.subscribe('door/#'), 'message')
      return [`${missed}`, `${retained}`]
    },
  },
  pulsar: {
    server: ['pulsar', 'servePulsar'],
    async connect({ address }, use) {
      const client = await PulsarClient.open(undefined, address)
      use(() => client.socket.destroy())
      return client
    },
    async write(client) {
      const topic = 'persistent://public/default/prices'
      const [consumer, producer] = [await client.consumer(topic, 'work'), await client.producer(topic)]
      for (const value of ['open', 'done', 'last']) await producer.send({ value, key: 'tea' })
      await consumer.ack((await consumer.take(3)).filter(({ text }) => text === 'done'))
      await consumer.close()
    },
    async read(client) {
      const consumer = await client.consumer('persistent://public/default/prices', 'work')
      return (await consumer.take(2)).map(({ key, text }) => `${key} ${text}`).sort()
    },
  },
  'pulsar-admin': {
    server: ['pulsar-admin', 'servePulsarAdmin'],
    connect: http,
    async write(ask) {
      await ask('PUT', '/admin/v2/namespaces/public/shop')
      await ask('POST', '/admin/v2/namespaces/public/shop/messageTTL', 600)
      await ask('PUT', '/admin/v2/persistent/public/shop/carts/partitions', 2)
    },
    read: async (ask) => [
      await ask('GET', '/admin/v2/namespaces/public/shop/messageTTL'),
      await ask('GET', '/admin/v2/persistent/public/shop/partitioned'),
    ],
  },
}

const native = {
  async write(peer) {
    await peer.tenants.create('acme', { maxBytesPerSecond: 5_000_000 })
    await peer.namespaces.create('acme/orders')
    for (const value of ['done', 'open']) await peer.queue('carts').send(value)
    const ack = await peer.queue('carts').receive({ max: 1, waitMs: 30_000 })
    await peer.commit({ send: [{ queue: 'invoices', value: 'committed' }], ack })
    await peer.schedules.add({ queue: 'reports', value: 'later' }, { delayMs: 86_400_000 })
    await peer.subjects().publish('home/temperature', 21.5, { retain: true })
  },
  async read(peer) {
    const found = [(await peer.tenants.get('acme')).namespaces, (await peer.schedules.list()).length]
    found.push(
      (await peer.queues())
        .map(({ name }) => name)
        .filter((name) => /^(carts|rabbit|stomp)$/.test(name))
        .sort(),
    )
    for (const name of ['carts', 'invoices']) {
      const [job] = await peer.queue(name).receive({ max: 1, waitMs: 30_000 })
      await job.ack()
      found.push(job.value)
    }
    for await (const { value } of peer.subjects().subscribe('home/#', { retained: true })) return [...found, value]
  },
}

/** Takes one step with every protocol, and returns a line for each. `client` makes the calls of the JavaScript API. */
export async function withEveryProtocol(step: 'write' | 'read', checkout, peer, client = peer): Promise<string[]> {
  const lines = []
  for (const [name, protocol] of Object.entries(protocols)) {
    const [door, serve] = protocol.server
    const server = await (await load(checkout, door))[serve]({ peer, listen: '127.0.0.1:0', anonymous: true })
    const ends = [() => server.close()]
    try {
      const connection = await protocol.connect(server, (end) => ends.unshift(end))
      lines.push(`${name} ${JSON.stringify(await protocol[step](connection))}`)
    } finally {
      for (const end of ends) await end()
    }
  }
  return [...lines, `native ${JSON.stringify(await native[step](client))}`]
}
