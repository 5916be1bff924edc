/**
 * Clients that use a quorum queue and a FIFO queue through each peer, and retry after every failure. As a program, this
 * file takes the peers' URLs as JSON, and prints its events.
 */
import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'
import { SQS } from '@aws-sdk/client-sqs'
import { connect } from 'amqplib'
import { certificates } from '../gateway/certificates.ts'

const [quorum, fifo] = ['orders', 'steps.fifo']
const everyMs = 200
/** The certificate of the tests does not name the hosts. */
const tls = { ca: readFileSync(certificates.old.cert), checkServerIdentity: () => undefined }

/** `state` can change: `{ isSending, isReceiving, isOver }`. An id is `QUEUE/SENDER/NUMBER`. */
function startTraffic(places, state, onEvent): Promise<unknown> {
  const repeat = async (flag, step) => {
    while (!state.isOver) {
      if (state[flag]) await step().catch((error) => onEvent({ type: 'failed', text: error.message }))
      await sleep(everyMs)
    }
  }
  const clients = places.flatMap(({ amqp, sqs }, at) => [
    ...overAmqp(amqp, at, { state, repeat, onEvent }),
    ...overSqs(sqs, at, { repeat, onEvent }),
  ])
  return Promise.all(clients)
}

function overAmqp(address, sender, { state, repeat, onEvent }) {
  let number = 0
  const withChannel = async (work) => {
    const connection = await connect(address, { noDelay: true, ...tls })
    connection.on('error', () => undefined)
    try {
      const channel = (await connection.createConfirmChannel()).on('error', () => undefined)
      await channel.assertQueue(quorum, { arguments: { 'x-queue-type': 'quorum' } })
      await work(channel)
    } finally {
      connection.close().catch(() => undefined)
    }
  }
  const send = async (channel) => {
    for (; state.isSending; number++) {
      const id = `${quorum}/${sender}/${number}`
      channel.sendToQueue(quorum, Buffer.from(id), { persistent: true })
      await channel.waitForConfirms()
      onEvent({ type: 'confirmed', id })
      await sleep(everyMs)
    }
  }
  const consume = async (channel) => {
    await channel.prefetch(20)
    await channel.consume(quorum, (message) => {
      if (message === null) return onEvent({ type: 'cancelled' })
      onEvent({ type: 'received', id: String(message.content) })
      channel.ack(message)
    })
    await once(channel, 'close')
  }
  return [repeat('isSending', () => withChannel(send)), repeat('isReceiving', () => withChannel(consume))]
}

function overSqs(address, sender, { repeat, onEvent }) {
  const { username, password, origin } = new URL(address)
  const credentials = { accessKeyId: username || 'test', secretAccessKey: password || 'test' }
  const sqs = new SQS({
    endpoint: origin,
    requestHandler: { httpsAgent: tls },
    region: 'us-east-1',
    credentials,
    maxAttempts: 1,
  })
  let [number, QueueUrl] = [0, undefined]
  const send = async () => {
    const Attributes = { FifoQueue: 'true', VisibilityTimeout: '8' }
    QueueUrl ??= (await sqs.createQueue({ QueueName: fifo, Attributes })).QueueUrl
    const id = `${fifo}/${sender}/${number}`
    await sqs.sendMessage({ QueueUrl, MessageBody: id, MessageGroupId: `g${sender}`, MessageDeduplicationId: id })
    onEvent({ type: 'confirmed', id })
    number++
  }
  const receive = async () => {
    const askedAt = performance.now()
    const { Messages = [] } = await sqs.receiveMessage({ QueueUrl, MaxNumberOfMessages: 10, WaitTimeSeconds: 1 })
    for (const { Body: id } of Messages) onEvent({ type: 'received', id, askedAt })
    for (const { Body: id, ReceiptHandle } of Messages) {
      await sqs.deleteMessage({ QueueUrl, ReceiptHandle })
      onEvent({ type: 'deleted', id, at: performance.now() })
    }
  }
  return [repeat('isSending', send), repeat('isReceiving', receive)]
}

export class TrafficLedger {
  readonly confirmed = new Set<string>()
  readonly received = new Set<string>()
  readonly wrong: string[] = []
  readonly failures = new Set<string>()
  readonly #deletedAt = new Map<string, number>()
  readonly #counts = new Map<string, number>()

  readonly add = ({ type, id, at, askedAt, text }) => {
    if (type === 'confirmed') {
      this.confirmed.add(id)
      this.#counts.set(id.replace(/\/\d+$/, ''), Number(id.split('/')[2]) + 1)
    }
    if (type === 'failed') this.failures.add(text)
    if (type === 'cancelled') this.wrong.push('a consumer was cancelled')
    if (type === 'deleted' && !this.#deletedAt.has(id)) this.#deletedAt.set(id, at)
    if (type !== 'received') return
    const [queue, sender, number] = id.split('/')
    const before = `${queue}/${sender}/${number - 1}`
    if (queue === fifo && number > 0 && !this.received.has(before)) this.wrong.push(`${id} overtook ${before}`)
    if (askedAt > this.#deletedAt.get(id)) this.wrong.push(`${id} was delivered after its deletion`)
    this.received.add(id)
  }

  /** Returns how many messages one sender has had confirmed, for each queue. */
  progressOf(sender: number): Record<string, number> {
    return Object.fromEntries([quorum, fifo].map((queue) => [queue, this.#counts.get(`${queue}/${sender}`) ?? 0]))
  }

  /** Returns a check that passes when all six senders have `count` further confirmations. */
  sendsMore(count = 2): () => boolean {
    const known = new Set(this.confirmed)
    return () => {
      const bySender = Map.groupBy(this.confirmed.difference(known), (id) => id.replace(/\d+$/, ''))
      return [...bySender.values()].filter(({ length }) => length >= count).length === 6
    }
  }

  /** Returns a check that passes when all messages that are confirmed by now have arrived. */
  receivesAll(): () => boolean {
    const known = new Set(this.confirmed)
    return () => known.isSubsetOf(this.received)
  }
}

if (import.meta.main)
  await startTraffic(JSON.parse(process.argv[2]), { isSending: true, isReceiving: true }, (event) =>
    process.stdout.write(`${JSON.stringify(event)}\n`),
  )
