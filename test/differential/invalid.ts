/**
 * Generates requests that RabbitMQ may refuse: every type of queue with every flag and argument, and single requests
 * with a mistake. The outcome of a request is `ok`, or the reply code and what the broker has closed.
 */
import { randomUUID } from 'node:crypto'
import { type ConfirmChannel, connect } from 'amqplib'

type Request = (channel: ConfirmChannel, name: string) => PromiseLike<unknown>

const types = ['classic', 'quorum', 'stream']
const flags = [{}, { durable: false }, { exclusive: true }, { autoDelete: true }]
const queueArguments = {
  'x-message-ttl': [60_000, -1, '5', 2 ** 40],
  'x-expires': [600_000, 0, 2 ** 40],
  'x-max-length': [5, -1],
  'x-max-length-bytes': [5_000, 'many'],
  'x-overflow': ['drop-head', 'reject-publish', 'reject-publish-dlx', 'other'],
  'x-dead-letter-exchange': ['dlx', 7],
  'x-dead-letter-routing-key': ['key'],
  'x-dead-letter-strategy': ['at-least-once', 'other'],
  'x-delivery-limit': [3, 'three'],
  'x-consumer-timeout': [600_000],
  'x-max-priority': [5, 256],
  'x-single-active-consumer': [true, 'yes'],
  'x-queue-mode': ['lazy', 'other'],
  'x-queue-version': [2, 3],
  'x-max-in-memory-length': [5, -1],
  'x-max-in-memory-bytes': [5_000],
  'x-queue-leader-locator': ['balanced', 'other'],
  'x-quorum-initial-group-size': [1, 0],
  'x-max-age': ['7D', 'week'],
  'x-stream-max-segment-size-bytes': [1_000_000, -1],
  'x-stream-filter-size-bytes': [32, 1],
  'x-initial-cluster-size': [1, 0],
  'x-unknown': [1],
}

const declare = (channel: ConfirmChannel, name: string, type: string, more: object = {}) =>
  channel.assertQueue(name, { arguments: { 'x-queue-type': type, ...more } })
const consume = (channel: ConfirmChannel, name: string, options: object = {}) =>
  channel.consume(name, () => {}, options)
const publish = (channel: ConfirmChannel, exchange: string, options: object) => {
  channel.publish(exchange, 'key', Buffer.alloc(1), options)
  return channel.waitForConfirms()
}

/** These requests follow the declaration of a queue of each type, and a prefetch limit. */
const onQueues: Record<string, Request> = {
  get: (channel, name) => channel.get(name),
  purge: (channel, name) => channel.purgeQueue(name),
  'delete if unused': (channel, name) => channel.deleteQueue(name, { ifUnused: true }),
  'delete if empty': (channel, name) => channel.deleteQueue(name, { ifEmpty: true }),
  'declare as another type': (channel, name) =>
    declare(channel, name, 'quorum').then(() => declare(channel, name, 'stream')),
  'bind to the default exchange': (channel, name) => channel.bindQueue(name, '', 'key'),
  'bind with an unknown x-match': (channel, name) => channel.bindQueue(name, 'amq.headers', '', { 'x-match': 'some' }),
  consume: (channel, name) => consume(channel, name),
  'consume without acknowledgements': (channel, name) => consume(channel, name, { noAck: true }),
  'consume without a prefetch limit': (channel, name) => channel.prefetch(0).then(() => consume(channel, name)),
  'consume with a global prefetch limit': (channel, name) =>
    channel.prefetch(5, true).then(() => consume(channel, name)),
  'consume exclusively': (channel, name) => consume(channel, name, { exclusive: true }),
  'consume with a text as priority': (channel, name) => consume(channel, name, { arguments: { 'x-priority': 'high' } }),
  'consume from an offset': (channel, name) => consume(channel, name, { arguments: { 'x-stream-offset': 'first' } }),
  'consume from an invalid offset': (channel, name) =>
    consume(channel, name, { arguments: { 'x-stream-offset': 'x' } }),
  'consume twice with one tag': (channel, name) =>
    consume(channel, name, { consumerTag: 'a' }).then(() => consume(channel, name, { consumerTag: 'a' })),
}

const single: Record<string, Request> = {
  'a queue of an unknown type': (channel, name) => declare(channel, name, 'other'),
  'a queue with a reserved name': (channel, name) => channel.assertQueue(`amq.${name}`),
  'an exchange with a reserved name': (channel, name) => channel.assertExchange(`amq.${name}`, 'direct'),
  'an exchange of an unknown type': (channel, name) => channel.assertExchange(name, 'other'),
  'an exchange with a number as alternate': (channel, name) =>
    channel.assertExchange(name, 'direct', { arguments: { 'alternate-exchange': 7 } }),
  'amq.topic without durable': (channel) => channel.assertExchange('amq.topic', 'topic', { durable: false }),
  'amq.topic with auto-delete': (channel) => channel.assertExchange('amq.topic', 'topic', { autoDelete: true }),
  'amq.topic as internal': (channel) => channel.assertExchange('amq.topic', 'topic', { internal: true }),
  'delete amq.topic': (channel) => channel.deleteExchange('amq.topic'),
  'delete a missing exchange with a reserved name': (channel, name) => channel.deleteExchange(`amq.${name}`),
  'consume from a missing queue': (channel, name) => consume(channel, name),
  'consume direct replies with acknowledgements': (channel) => consume(channel, 'amq.rabbitmq.reply-to'),
  'consume direct replies twice': (channel) =>
    consume(channel, 'amq.rabbitmq.reply-to', { noAck: true }).then(() =>
      consume(channel, 'amq.rabbitmq.reply-to', { noAck: true }),
    ),
  'publish to a missing exchange': (channel, name) => publish(channel, name, {}),
  'publish with a negative expiration': (channel) => publish(channel, '', { expiration: '-1' }),
  'publish with an expiration of decades': (channel) => publish(channel, '', { expiration: `${2 ** 40}` }),
  'publish with a text as CC': (channel) => publish(channel, '', { headers: { CC: 'a' } }),
  'publish with a direct reply-to and no consumer': (channel) =>
    publish(channel, '', { replyTo: 'amq.rabbitmq.reply-to' }),
  'acknowledge an unknown tag': (channel) => {
    channel.ack({ fields: { deliveryTag: 7 } })
    return channel.prefetch(1)
  },
}

function* invalidRequests(): Generator<[title: string, request: Request]> {
  yield* Object.entries(single)
  for (const type of types) {
    const typed = { arguments: { 'x-queue-type': type } }
    for (const flag of flags)
      yield [`${type} ${JSON.stringify(flag)}`, (channel, name) => channel.assertQueue(name, { ...flag, ...typed })]
    yield [
      `${type} without a name`,
      (channel) => channel.assertQueue('', typed).then(({ queue }) => channel.deleteQueue(queue)),
    ]
    for (const [argument, values] of Object.entries(queueArguments))
      for (const value of values)
        yield [
          `${type} ${argument}=${JSON.stringify(value)}`,
          (channel, name) => declare(channel, name, type, { [argument]: value }),
        ]
    for (const [title, request] of Object.entries(onQueues))
      yield [
        `${type}: ${title}`,
        async (channel, name) => {
          await declare(channel, name, type)
          await channel.prefetch(5)
          await request(channel, name)
        },
      ]
  }
}

async function outcomeOf(url: string, request: Request): Promise<string> {
  const name = `invalid-${randomUUID()}`
  const connection = await connect(url, { noDelay: true })
  const channel = await connection.createConfirmChannel()
  const outcome = Promise.withResolvers<string>()
  channel.on('error', ({ code }) => outcome.resolve(`${code} channel`))
  connection.on('error', () => {})
  connection.on('close', (error) => outcome.resolve(`${error?.code} connection`))
  // A request that fails has closed the channel or the connection, whose event has the code.
  request(channel, name).then(
    () => outcome.resolve('ok'),
    () => {},
  )
  const result = await outcome.promise
  if (result.endsWith('connection')) return result
  await (await connection.createChannel()).deleteQueue(name)
  await connection.close()
  return result
}

/** Sends each request on a connection of its own, to the nodes in turn. */
export async function playInvalid(urls: readonly string[]): Promise<Record<string, string>> {
  const outcomes: Record<string, string> = {}
  for (const [at, [title, request]] of [...invalidRequests()].entries())
    outcomes[title] = await outcomeOf(urls[at % urls.length], request)
  return outcomes
}
