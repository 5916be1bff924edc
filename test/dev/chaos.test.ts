/** Each fault has its effect, and none breaks a guarantee. */
import { once } from 'node:events'
import { SQS } from '@aws-sdk/client-sqs'
import { connect } from 'amqplib'
import { Kafka, logLevel, Partitioners } from 'kafkajs'
import * as assert from 'uvu/assert'
import { Dice } from '../../node/dev/chaos/dice.ts'
import { startCluster } from '../../node/testing.ts'
import { received, textsOf } from '../gateway/amqp091/endpoint.ts'
import { suite } from '../helper/suite.ts'
import { until } from '../helper/until.ts'

const test = suite('dev')
const slow = { deadlineMs: 120_000 }
const numbers = Array.from({ length: 20 }, (_, at) => `${at}`)

async function channelOf(use, { env }) {
  const connection = (await connect(env.AMQP_URL)).on('error', () => undefined)
  use(() => connection.close().catch(() => undefined))
  return connection.createConfirmChannel()
}

test('a seed repeats its choices, and each period has one fault', () => {
  const strikes = (seed) => {
    const dice = new Dice(seed, ['duplicate'], () => {})
    return [...Array(50).keys()].filter(() => dice.strikes('duplicate', 'q', '') || dice.strikes('slow', 'q', ''))
  }
  assert.equal(strikes(7), strikes(7))
  assert.not.equal(strikes(7), strikes(8))
  assert.equal(
    strikes(7).map((at) => Math.floor(at / 10)),
    [0, 1, 2, 3, 4],
  )
})

test(
  'SQS: a standard queue repeats and reorders, and a FIFO queue does neither',
  async ({ use }) => {
    const seen = new Set()
    const chaos = ['duplicate', 'reorder', 'lost-confirm']
    const { env } = use(await startCluster({ serve: ['sqs'], chaos, onFault: ({ fault }) => seen.add(fault) }))
    const credentials = { accessKeyId: 'a', secretAccessKey: 'b' }
    const sqs = new SQS({ endpoint: env.AWS_ENDPOINT_URL_SQS, region: 'x', credentials, maxAttempts: 5 })
    use(() => sqs.destroy())
    const pass = async (QueueName, Attributes, more) => {
      const { QueueUrl } = await sqs.createQueue({ QueueName, Attributes })
      for (const MessageBody of numbers) await sqs.sendMessage({ QueueUrl, MessageBody, ...more })
      const bodies = []
      for (;;) {
        const { Messages: [message] = [] } = await sqs.receiveMessage({ QueueUrl, WaitTimeSeconds: 1 })
        if (message === undefined && new Set(bodies).size === numbers.length) return bodies
        if (message === undefined) continue
        bodies.push(message.Body)
        await sqs.deleteMessage({ QueueUrl, ReceiptHandle: message.ReceiptHandle })
      }
    }
    const standard = await pass('jobs')
    assert.ok(standard.length >= numbers.length + 4)
    assert.not.equal([...new Set(standard)], numbers)
    assert.equal([...seen].sort(), chaos.toSorted())
    assert.equal(
      await pass('jobs.fifo', { FifoQueue: 'true', ContentBasedDeduplication: 'true' }, { MessageGroupId: 'g' }),
      numbers,
    )
  },
  slow,
)

test(
  'AMQP: a duplicate is marked, and neither a transaction nor a consumer without acks gets one',
  async ({ use }) => {
    const cluster = use(await startCluster({ serve: ['amqp'], chaos: ['duplicate'] }))
    const channel = await channelOf(use, cluster)
    const fill = async (queue) => {
      await channel.assertQueue(queue)
      for (const text of numbers) channel.sendToQueue(queue, Buffer.from(text))
      await channel.waitForConfirms()
    }
    await fill('jobs')
    const got = []
    await channel.consume('jobs', (message) => got.push(message) && channel.ack(message))
    await until(() => got.length === 22, 30_000)
    assert.equal(textsOf(got.filter(({ fields }) => !fields.redelivered)), numbers)

    await fill('once')
    const once = []
    await channel.consume('once', (message) => once.push(message), { noAck: true })
    await until(() => once.length >= 20, 30_000)
    await fill('moved')
    const mover = await use(await connect(cluster.env.AMQP_URL)).createChannel()
    const [select, commit] = [0x005a000a, 0x005a0014]
    await mover.rpc(select, {}, select + 1)
    await received(mover, 'moved', 20)
    mover.ackAll()
    await mover.rpc(commit, {}, commit + 1)
    assert.equal([textsOf(once), (await channel.checkQueue('moved')).messageCount], [numbers, 0])
  },
  slow,
)

test(
  'Kafka: an idempotent producer stores each record once although confirmations are lost',
  async ({ use }) => {
    let faults = 0
    const { env, members } = use(
      await startCluster({ serve: ['kafka'], chaos: ['lost-confirm'], onFault: () => faults++ }),
    )
    const kafka = new Kafka({ brokers: [env.KAFKA_BOOTSTRAP_SERVERS], logLevel: logLevel.NOTHING })
    const producer = kafka.producer({ idempotent: true, createPartitioner: Partitioners.DefaultPartitioner })
    use(() => producer.disconnect())
    await producer.connect()
    for (const value of numbers) await producer.send({ topic: 't', messages: [{ value }] })
    assert.equal([faults >= 2, (await members[0].peer.log('t').status()).state[0].end], [true, 20])
  },
  slow,
)

test(
  'faults can be injected one by one, and a killed peer comes back with its messages',
  async ({ use }) => {
    const cluster = use(await startCluster({ serve: ['amqp'], chaos: [] }))
    const post = (fault) =>
      fetch(`http://${cluster.env.GRAPEVINE_API}/v1/dev/chaos/${fault}`, {
        method: 'POST',
        headers: { authorization: `Bearer ${cluster.env.GRAPEVINE_TOKEN}` },
      })
    assert.is((await post('flood')).status, 400)
    let channel = await channelOf(use, cluster)
    await channel.assertQueue('jobs')
    const send = (text) => new Promise((resolve) => channel.sendToQueue('jobs', Buffer.from(text), {}, resolve))
    await post('lost-confirm')
    assert.equal([String(await send('a')), await send('b')], ['Error: message nacked', null])
    cluster.inject('slow')
    const sentAt = Date.now()
    await send('c')
    assert.ok(Date.now() - sentAt >= 190)
    for (const fault of ['disconnect', 'kill']) {
      const [closed, before] = [once(channel, 'close'), cluster.members[0].peer]
      cluster.inject(fault)
      await closed
      if (fault === 'kill') await until(() => cluster.members[0].peer !== before, 30_000)
      channel = await until(() => channelOf(use, cluster).catch(() => undefined), 30_000)
    }
    assert.equal(textsOf(await received(channel, 'jobs', 3)), ['a', 'b', 'c'])
    assert.throws(() => cluster.inject('flood'), /takes one of/)
  },
  slow,
)

test.run()
