/**
 * Sends a message from each protocol to each protocol, through each kind of address, and reports what the receiver sees.
 * The sender and the receiver use different nodes.
 */
import { randomUUID } from 'node:crypto'
import { once } from 'node:events'
import { connect } from 'amqplib'
import { connectAsync } from 'mqtt'
import rhea from 'rhea'
import { conditionOf, connectTo, eventOf, inboxOf } from '../gateway/amqp10/client.ts'
import { StompClient } from '../gateway/stomp/client.ts'
import type { TestTools } from '../helper/suite.ts'

/** Each listener's `HOST:PORT`. */
export type Node = Record<'amqp' | 'mqtt' | 'stomp', string>
type Use = TestTools['use']
/** A message goes to `exchange` with `key`, where `queue` is bound. Without an exchange, `key` is the queue. */
type Way = { exchange: string; key: string; queue: string }

const guest = { username: 'guest', password: 'guest' }
const stompTo = (use: Use, node: Node) =>
  StompClient.to(use, { address: node.stomp }, { login: 'guest', passcode: 'guest' })
const picked = (from: object, names: string) => Object.fromEntries(names.split(' ').map((name) => [name, from?.[name]]))
const stompAddressOf = ({ exchange, key }: Way) =>
  exchange === '' ? `/amq/queue/${key}` : exchange === 'amq.topic' ? `/topic/${key}` : `/exchange/${exchange}/${key}`

async function channelTo(use: Use, node: Node) {
  const connection = await connect(`amqp://${node.amqp}`, { noDelay: true })
  use(() => connection.close())
  return connection.createConfirmChannel()
}

async function mqttTo(use: Use, node: Node) {
  const client = await connectAsync(`mqtt://${node.mqtt}`, { ...guest, protocolVersion: 5, reconnectPeriod: 0 })
  use(() => client.endAsync())
  return client
}

async function outcomeOfSend(use: Use, node: Node, address: string, message: object): Promise<string | undefined> {
  const sender = (await connectTo(use, { address: node.amqp }, guest)).open_sender(address)
  await eventOf(sender, 'sendable', 'sender_close')
  if (sender.error) return conditionOf(sender)
  sender.send({ body: rhea.message.data_section(Buffer.from('hello')), ...message })
  return Promise.race(['accepted', 'released', 'rejected'].map((name) => once(sender, name).then(() => name)))
}

const senders: Record<string, (use: Use, node: Node, way: Way) => Promise<unknown>> = {
  async amqp(use, node, { exchange, key }) {
    const channel = await channelTo(use, node)
    const properties = { contentType: 'text/plain', correlationId: 'c-1', messageId: 'm-1', replyTo: 'answers' }
    channel.publish(exchange, key, Buffer.from('hello'), {
      ...properties,
      persistent: true,
      priority: 3,
      headers: { colour: 'red' },
    })
    await channel.waitForConfirms()
  },
  async amqp10(use, node, { exchange, key }) {
    const properties = {
      content_type: 'text/plain',
      correlation_id: 'c-1',
      message_id: 'm-1',
      reply_to: '/queues/answers',
    }
    const message = { ...properties, durable: true, priority: 3, application_properties: { colour: 'red' } }
    return outcomeOfSend(use, node, exchange === '' ? `/queues/${key}` : `/exchanges/${exchange}/${key}`, message)
  },
  async stomp(use, node, way) {
    const properties = {
      'content-type': 'text/plain',
      'correlation-id': 'c-1',
      'amqp-message-id': 'm-1',
      'reply-to': 'answers',
    }
    const headers = { ...properties, destination: stompAddressOf(way), persistent: 'true', priority: 3, colour: 'red' }
    await (await stompTo(use, node)).ask('SEND', headers, 'hello')
  },
  async mqtt(use, node, { key }) {
    const properties = { contentType: 'text/plain', userProperties: { colour: 'red' } }
    await (await mqttTo(use, node)).publishAsync(key.replaceAll('.', '/'), 'hello', { qos: 1, properties })
  },
}

/** Each resolves once it listens, with a function that waits for the message. */
const receivers: Record<string, (use: Use, node: Node, way: Way) => Promise<() => Promise<object>>> = {
  async amqp(use, node, { queue }) {
    const { promise, resolve } = Promise.withResolvers<object>()
    await (await channelTo(use, node)).consume(queue, (message) => {
      const { fields, properties, content } = message ?? {}
      const standard = picked(properties, 'contentType correlationId messageId replyTo deliveryMode priority')
      resolve({
        ...picked(fields, 'exchange routingKey'),
        ...standard,
        colour: properties?.headers?.colour,
        body: `${content}`,
      })
    })
    return () => promise
  },
  async amqp10(use, node, { queue }) {
    const inbox = await inboxOf(await connectTo(use, { address: node.amqp }, guest), `/queues/${queue}`)
    return async () => {
      const { message } = await inbox.next()
      return {
        ...picked(message, 'content_type correlation_id message_id reply_to durable priority'),
        colour: message.application_properties?.colour,
        ...picked(message.message_annotations, 'x-exchange x-routing-key'),
        body: `${message.body.content}`,
      }
    }
  },
  async stomp(use, node, way) {
    const client = await stompTo(use, node)
    await client.ask('SUBSCRIBE', { id: 's', destination: stompAddressOf(way) })
    return async () => {
      const { headers, text } = await client.next()
      const names =
        'destination subscription redelivered content-type correlation-id amqp-message-id reply-to persistent priority colour'
      return { ...picked(headers, names), body: text }
    }
  },
  async mqtt(use, node, { key }) {
    const client = await mqttTo(use, node)
    const arrival = once(client, 'message')
    await client.subscribeAsync(`${key.split('.')[0]}/+`, { qos: 1 })
    return async () => {
      const [topic, body, { qos, properties }] = await arrival
      return {
        topic,
        qos,
        contentType: properties?.contentType,
        colour: properties?.userProperties?.colour,
        body: `${body}`,
      }
    }
  },
}

type Play = (use: Use, here: Node, there: Node, name: string) => Promise<unknown>

function* plays(): Generator<[title: string, Play]> {
  for (const exchange of ['amq.topic', 'amq.direct', ''])
    for (const [from, send] of Object.entries(senders))
      for (const [to, listen] of Object.entries(receivers)) {
        if (exchange !== 'amq.topic' && (from === 'mqtt' || to === 'mqtt')) continue
        yield [
          `${from} to ${to} through '${exchange}'`,
          async (use, here, there, queue) => {
            const way = { exchange, queue, key: exchange === '' ? queue : `${queue}.paid` }
            const channel = await channelTo(use, there)
            await channel.assertQueue(queue)
            use(() => channel.deleteQueue(queue))
            if (exchange !== '') await channel.bindQueue(queue, exchange, way.key)
            const receive = await listen(use, there, way)
            return { outcome: await send(use, here, way), ...(await receive()) }
          },
        ]
      }
  for (const address of [
    '/queues/NAME',
    '/exchanges/NAME/key',
    '/exchanges/amq.direct/NAME',
    '/other/NAME',
    '/queues/a/b',
  ])
    yield [
      `amqp10 sends to the unknown ${address}`,
      (use, here, _, name) => outcomeOfSend(use, here, address.replace('NAME', name), {}),
    ]
  for (const destination of ['/amq/queue/NAME', '/exchange/NAME/key', '/temp-queue/NAME', '/other/NAME', '/topic/a/b'])
    yield [
      `stomp subscribes to the unknown ${destination}`,
      async (use, here, _, name) => {
        const client = await stompTo(use, here)
        client.write('SUBSCRIBE', { id: 's', destination: destination.replace('NAME', name) })
        return (await client.next('ERROR')).command
      },
    ]
  yield [
    'stomp asks through /temp-queue',
    async (use, here, there, name) => {
      const [asker, answerer] = [await stompTo(use, here), await stompTo(use, there)]
      await answerer.ask('SUBSCRIBE', { id: 's', destination: `/queue/${name}`, 'auto-delete': 'true' })
      await asker.ask('SEND', { destination: `/amq/queue/${name}`, 'reply-to': '/temp-queue/a' }, 'question')
      const destination = (await answerer.next()).headers['reply-to']
      await answerer.ask('SEND', { destination }, 'answer')
      const { headers, text } = await asker.next()
      return [destination.split('amq.gen')[0], headers.subscription, text]
    },
  ]
}

/** Resolves with the results by title. The generated names in them are replaced with `NAME`. */
export async function playDialect(nodes: readonly Node[]): Promise<Record<string, unknown>> {
  const results: Record<string, unknown> = {}
  for (const [at, [title, play]] of [...plays()].entries()) {
    const [name, endings] = [`q${randomUUID()}`, []]
    try {
      const result = await play(
        (end) => endings.push(end) && end,
        nodes[at % nodes.length],
        nodes[(at + 1) % nodes.length],
        name,
      )
      results[title] = JSON.parse(JSON.stringify(result ?? null).replaceAll(name, 'NAME'))
    } finally {
      for (const end of endings.reverse()) await end()
    }
  }
  return results
}
