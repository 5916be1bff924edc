/** A peer in a process of its own, which runs the calls that `sites.ts` sends to it. */
import amqp from 'amqplib'
import { Kafka, logLevel, Partitioners } from 'kafkajs'
import { packaged } from '../helper/package.ts'

const { createPeer } = await import(packaged('node/index'))
const peer = await createPeer({ discover: false, mesh: 'sites', ...JSON.parse(process.argv[2]) })
const received: Record<string, unknown[]> = { topic: [], queue: [], log: [], kafka: [] }
const log = peer.log('ledger')
let channel: amqp.Channel
let kafka: Kafka

async function collect(name: string, messages: AsyncIterable<{ value: unknown; ack?(): unknown }>) {
  for await (const message of messages) {
    received[name].push(message.value)
    if (name === 'queue') await message.ack?.()
  }
}

const calls = {
  status: () => peer.status(),
  friends: () => peer.friends(),
  received: () => received,
  createLog: async (replicas?: number) => void (await peer.log('ledger', { replicas }).create()),
  rotate: (without: string[]) => peer.secret.rotate({ without }),
  async consume() {
    void collect('topic', peer.topic('news').subscribe({ from: 'earliest' }))
    void collect('queue', peer.queue('jobs').consume())
    void collect('log', log.read({ from: 'earliest' }))
    await peer.topic('square').respond((n: number) => n * n).ready
  },
  /** Resolves when a topic, a queue and a log have confirmed the number, and a request with it was answered. */
  async work(n: number) {
    await Promise.all([peer.topic('news').publish(n), peer.queue('jobs').send(n), log.append(n)])
    return peer.request('square', n)
  },
  async serve(host: string) {
    const [{ serveAmqp }, { serveKafka }] = [await import(packaged('node/amqp')), await import(packaged('node/kafka'))]
    const servers = [await serveAmqp({ peer, listen: `${host}:0` }), await serveKafka({ peer, listen: `${host}:0` })]
    channel = await (await amqp.connect(servers[0].endpoint)).createChannel()
    kafka = new Kafka({ brokers: [servers[1].address], logLevel: logLevel.NOTHING, retry: { retries: 20 } })
  },
  async answerRpc() {
    await channel.assertQueue('rpc')
    await channel.consume('rpc', (request) => {
      if (request === null) return
      channel.sendToQueue(request.properties.replyTo, Buffer.from(`hello ${request.content}`))
      channel.ack(request)
    })
  },
  async callRpc(text: string) {
    const { queue } = await channel.assertQueue('', { exclusive: true })
    const reply = Promise.withResolvers<string>()
    await channel.consume(queue, (message) => reply.resolve(String(message?.content)), { noAck: true })
    channel.sendToQueue('rpc', Buffer.from(text), { replyTo: queue })
    return reply.promise
  },
  async produce(values: string[]) {
    await peer.log('orders').create()
    const producer = kafka.producer({ createPartitioner: Partitioners.DefaultPartitioner })
    await producer.connect()
    await producer.send({ topic: 'orders', messages: values.map((value) => ({ value })) })
  },
  async joinGroup() {
    const consumer = kafka.consumer({ groupId: 'billing' })
    await consumer.connect()
    await consumer.subscribe({ topic: 'orders', fromBeginning: true })
    await consumer.run({ eachMessage: async ({ message }) => void received.kafka.push(String(message.value)) })
  },
}

process.on('message', async ({ id, name, argument }) => {
  try {
    process.send({ id, result: await calls[name](argument) })
  } catch (error) {
    process.send({ id, error: String(error) })
  }
})
process.on('disconnect', () => process.exit())
process.send({ id: 0 })
