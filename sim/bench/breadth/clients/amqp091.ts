/** AMQP 0-9-1. A queue is a quorum queue, a topic is a fanout exchange with one such queue, and a log is a stream. */
import { type ChannelModel, type ConsumeMessage, connect } from 'amqplib'
import { type Client, type Echo, type Lane, prefetch, type Target } from '../client.ts'

const directReplies = 'amq.rabbitmq.reply-to'

export async function openAmqp091({ port }: Target): Promise<Required<Omit<Client, 'subject'>>> {
  const open = () => connect(`amqp://127.0.0.1:${port}`, { noDelay: true })
  const senders = await open()
  const workers = await open()
  const channel = await senders.createConfirmChannel()
  const publisher = (exchange: string, key: string) => (body: string) =>
    new Promise<void>((resolve, reject) => {
      const onConfirm = (error: unknown) => (error ? reject(error) : resolve())
      channel.publish(exchange, key, Buffer.from(body), { persistent: true }, onConfirm)
    })
  const laneOf = (type: string, start: object): Lane => ({
    declare: (name) => channel.assertQueue(name, { arguments: { 'x-queue-type': type } }),
    sender: (name) => publisher('', name),
    async consume(name, inbox) {
      const worker = await workers.createChannel()
      await worker.prefetch(prefetch)
      const onMessage = (message: ConsumeMessage | null) => {
        if (message === null) return inbox.fail(new Error('the server cancelled the consumer'))
        worker.ack(message)
        inbox.take(message.content.toString())
      }
      await worker.consume(name, onMessage, { arguments: start })
      return () => worker.close()
    },
  })
  const queue = laneOf('quorum', {})
  return {
    queue,
    topic: {
      ...queue,
      async declare(name) {
        await channel.assertExchange(name, 'fanout')
        await queue.declare(name)
        await channel.bindQueue(name, name, '')
      },
      sender: (name) => publisher(name, ''),
    },
    log: laneOf('stream', { 'x-stream-offset': 'first' }),
    responder: (name) => echoDirectly(senders, workers, name),
  }
}

/** Transient requests in an exclusive queue, with direct replies. */
async function echoDirectly(callers: ChannelModel, workers: ChannelModel, name: string): Promise<Echo> {
  const caller = await callers.createChannel()
  const worker = await workers.createChannel()
  let onReply: (body: string) => void
  const onRequest = (message: ConsumeMessage | null) =>
    message && worker.sendToQueue(message.properties.replyTo, message.content)
  await worker.assertQueue(name, { durable: false, exclusive: true })
  await worker.consume(name, onRequest, { noAck: true })
  await caller.consume(directReplies, (message) => onReply(String(message?.content)), { noAck: true })
  return {
    request: (body) =>
      new Promise((resolve) => {
        onReply = resolve
        caller.sendToQueue(name, Buffer.from(body), { replyTo: directReplies })
      }),
    stop: () => Promise.all([caller.close(), worker.close()]),
  }
}
