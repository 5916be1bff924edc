/** Pulsar's WebSocket API through three peers. The statuses and the fields are those of Pulsar 4.0.7. */
import { deflateSync } from 'node:zlib'
import * as assert from 'uvu/assert'
import { Turns } from '../../../node/messaging/log/access/turns.ts'
import { suite } from '../../helper/suite.ts'
import { until } from '../../helper/until.ts'
import { PulsarClient } from '../pulsar/client.ts'
import { adminOf, clusterOf, socketOf, statusOf, textsOf } from './client.ts'

const test = suite('pulsar websocket')
const topics = 'persistent/public/default'
const numbers = (length: number, from = 0) => Array.from({ length }, (_, at) => String(from + at))

function backlogIs(admin, topic: string, count: number, kind = 'stats') {
  const has = async () => (await admin(`GET ${topics}/${topic}/${kind}`)).subscriptions.s.msgBacklog === count
  return until(has, 10_000, `a backlog of ${count}`)
}

test('a producer whose peer stalls while it gets its turn is asked again, and not refused', async ({ use }) => {
  const { admins } = await clusterOf(use)
  await (await socketOf(use, admins[0], 'producer/t')).publish(['first'])
  const { run } = Turns.prototype
  use(() => {
    Turns.prototype.run = run
  })
  Turns.prototype.run = function (topic, { issue, send }) {
    Turns.prototype.run = run
    const stalling = async () => {
      const issued = await issue()
      Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 2_200)
      return issued
    }
    return run.call(this, topic, { issue: stalling, send })
  }
  const [receipt] = await (await socketOf(use, admins[0], 'producer/t')).publish(['second'])
  assert.is(Turns.prototype.run, run, 'the peer has stalled')
  assert.is(receipt.result, 'ok')
})

test('a producer, a consumer and readers use one topic through different peers', async ({ use }) => {
  const { admins, peers } = await clusterOf(use)
  const [a, b, c] = admins
  const consumer = await socketOf(use, b, 'consumer/t/s?receiverQueueSize=2&consumerName=me')
  const producer = await socketOf(use, a, 'producer/t')
  const eventTime = '2020-01-02T03:04:05.006Z'
  const receipts = await producer.publish(numbers(5), { key: 'k', properties: { a: 'b' }, eventTime })
  assert.equal(
    receipts.map(({ result, context }) => `${result} ${context}`),
    numbers(5).map((each) => `ok ${each}`),
  )
  const [first, second] = await consumer.take(2)
  const { publishTime, ...rest } = first
  const expected = { payload: 'MA==', properties: { a: 'b' }, redeliveryCount: 0, eventTime, key: 'k' }
  assert.equal(rest, { messageId: receipts[0].messageId, ...expected })
  assert.is(new Date(publishTime).toJSON(), publishTime)
  await consumer.settled()
  assert.equal(consumer.received, [], 'the window is full')
  consumer.acknowledge([second])
  assert.equal(textsOf(await consumer.take(1)), ['2'])
  assert.is(await statusOf(socketOf(use, c, 'consumer/t/s')), 409)
  await consumer.close()
  const admin = adminOf(c)
  await until(async () => (await admin(`GET ${topics}/t/stats`)).subscriptions.s.consumers.length === 0, 10_000, 'it')
  const next = await socketOf(use, c, 'consumer/t/s?pullMode=true')
  next.acknowledge([first])
  await backlogIs(admin, 't', 3)
  assert.equal(next.received, [], 'nothing was pulled')
  next.send({ type: 'permit', permitMessages: 2 })
  assert.equal(textsOf(await next.take(2)), ['2', '3'])

  assert.is(await admin(`POST ${topics}/t/subscription/s/resetcursor/0`), 204)
  next.send({ type: 'permit', permitMessages: 5 })
  const again = await next.take(5)
  assert.equal(textsOf(again), numbers(5))
  const reader = await socketOf(use, b, `reader/t?messageId=${encodeURIComponent(receipts[2].messageId)}`)
  assert.equal(textsOf(await reader.take(2)), ['3', '4'])
  const early = await socketOf(use, c, 'reader/t?messageId=earliest&receiverQueueSize=1')
  for (const text of numbers(5)) {
    const messages = await early.take(1)
    assert.equal(textsOf(messages), [text])
    early.acknowledge(messages)
  }

  // A record that is larger than a Pulsar message reaches the gateway in chunks.
  const large = Buffer.alloc(6_000_000, 'large')
  await peers[0].log('t', { codec: 'bytes' }).append(large)
  assert.ok(textsOf(await reader.take(1))[0] === large.toString())
  assert.is((await admin(`POST ${topics}/t/terminate`)).entryId, 5)
  assert.is((await producer.publish(['late']))[0].result, 'send-error:8')
  assert.is(await statusOf(socketOf(use, c, 'producer/t')), 503)
  next.send({ type: 'isEndOfTopic' })
  assert.equal(await next.take(1), [{ endOfTopic: false }])
  const atEnd = async () => {
    reader.send({ type: 'isEndOfTopic' })
    return (await reader.take(1))[0].endOfTopic
  }
  await until(atEnd, 15_000, 'the end of the topic')
})

test('refused and forgotten messages come again, and then become dead letters', async ({ use }) => {
  const [a, b, c] = (await clusterOf(use)).admins
  const options = 'subscriptionType=Shared&negativeAckRedeliveryDelay=10&maxRedeliverCount=1'
  const consumer = await socketOf(use, b, `consumer/t/s?${options}`)
  const forgetful = await socketOf(use, c, 'consumer/t/other?ackTimeoutMillis=50')
  const letters = await socketOf(use, c, 'consumer/t-s-DLQ/s')
  const producer = await socketOf(use, a, 'producer/t')
  await producer.publish(['poison'], { key: 'k', properties: { a: 'b' } })
  for (const count of [0, 1]) {
    const [{ messageId, redeliveryCount }] = await consumer.take(1)
    assert.is(redeliveryCount, count)
    consumer.send({ type: 'negativeAcknowledge', messageId })
  }
  const [{ key, properties }] = await letters.take(1)
  const { ORIGIN_MESSAGE_ID: origin, ...others } = properties
  assert.equal([key, others], ['k', { a: 'b', REAL_TOPIC: 'persistent://public/default/t', REAL_SUBSCRIPTION: 's' }])
  assert.match(origin, /^\d+:0:-1$/)
  await backlogIs(adminOf(a), 't', 0)
  assert.equal(consumer.received, [])
  assert.equal(textsOf(await forgetful.take(3)), ['poison', 'poison', 'poison'])
  await producer.publish(['later'], { deliverAfterMs: 3_600_000 })
  await producer.publish(['now'])
  assert.equal(textsOf(await consumer.take(1)), ['now'])
})

test('a partitioned topic keeps the order of each key, also in a partition that is added', async ({ use }) => {
  const [a, b, c] = (await clusterOf(use)).admins
  const admin = adminOf(c)
  assert.is(await admin(`PUT ${topics}/p/partitions`, 2), 204)
  const consumer = await socketOf(use, b, 'consumer/p/s?subscriptionType=Key_Shared&receiverQueueSize=50')
  consumer.socket.on('message', (data) => consumer.acknowledge([JSON.parse(String(data))]))
  const producer = await socketOf(use, a, 'producer/p')
  for (const key of ['a', 'b']) await producer.publish(numbers(200), { key })
  const messages = await consumer.take(400)
  for (const key of ['a', 'b']) assert.equal(textsOf(messages.filter((each) => each.key === key)), numbers(200))
  await backlogIs(admin, 'p', 0, 'partitioned-stats')
  // Java's hash of `b` is 98.
  const reader = await socketOf(use, c, 'reader/p-partition-0?messageId=earliest')
  assert.equal([...new Set((await reader.take(200)).map(({ key }) => key))], ['b'])
  assert.is(await adminOf(a)(`POST ${topics}/p/partitions`, 3), 204)
  await (await socketOf(use, a, 'producer/p-partition-2')).publish(['new'])
  assert.equal(textsOf(await consumer.take(1)), ['new'])
  await backlogIs(admin, 'p', 0, 'partitioned-stats')
})

test(
  'a consumer and a producer go on when another peer closes',
  async ({ use }) => {
    const { admins, peers } = await clusterOf(use)
    const consumer = await socketOf(use, admins[1], 'consumer/t/s?subscriptionType=Shared')
    const producer = await socketOf(use, admins[2], 'producer/t')
    await producer.publish(numbers(3))
    consumer.acknowledge((await consumer.take(3)).slice(0, 2))
    await backlogIs(adminOf(admins[2]), 't', 1)
    await peers[0].close()
    const confirmed = (await producer.publish(numbers(3, 3))).map(({ result }) => result)
    assert.equal(confirmed, ['ok', 'ok', 'ok'])
    assert.equal(textsOf(await consumer.take(3)), numbers(3, 3))
    await consumer.close()
    const next = await socketOf(use, admins[2], 'consumer/t/s?subscriptionType=Shared')
    assert.equal(textsOf(await next.take(4)).sort(), numbers(4, 2))
    next.send({ type: 'unsubscribe' })
    const isGone = async () => (await adminOf(admins[1])(`GET ${topics}/t/subscriptions`)).length === 0
    await until(isGone, 10_000, 'the end of the subscription')
  },
  { deadlineMs: 60_000 },
)

test('chunks are joined and decompressed, and repeated sequence ids are dropped', async ({ use }) => {
  const { admins, brokers } = await clusterOf(use)
  const admin = adminOf(admins[0])
  const consumer = await socketOf(use, admins[1], 'consumer/t/s?receiverQueueSize=1')
  const producer = await (await PulsarClient.open(use, brokers[2])).producer('t')
  const text = numbers(100).join()
  const packed = deflateSync(text)
  const shared = { uuid: 'u', chunks: 3, sequenceId: 0, compression: 2, uncompressedSize: text.length }
  const parts = [packed.subarray(0, 20), packed.subarray(20, 40), packed.subarray(40)]
  // The producer begins again after two chunks, and then repeats a chunk, as it does when it reconnects.
  for (const chunk of [0, 1, 0, 1, 1, 2]) await producer.send({ ...shared, chunk, value: parts[chunk] })
  const messages = await consumer.take(1)
  assert.equal(textsOf(messages), [text])
  consumer.acknowledge(messages)
  await backlogIs(admin, 't', 0)

  assert.is(await admin(`POST ${topics}/t/deduplicationEnabled`, true), 204)
  const runs = { '&initialSequenceId=-1': ['a', 'b'], '&initialSequenceId=0': ['b again', 'c'], '': ['d'] }
  for (const [query, texts] of Object.entries(runs)) {
    const named = await socketOf(use, admins[0], `producer/t?producerName=till${query}`)
    assert.ok((await named.publish(texts)).every(({ result }) => result === 'ok'))
    await named.close()
    const isFree = async () => (await admin(`GET ${topics}/t/stats`)).publishers.length === 1
    await until(isFree, 10_000, "the producer's name")
  }
  consumer.socket.on('message', (data) => consumer.acknowledge([JSON.parse(String(data))]))
  consumer.acknowledge(consumer.received)
  assert.equal(textsOf(await consumer.take(4)), ['a', 'b', 'c', 'd'])
})

test('bad input gets an error, and other clients go on', async ({ use }) => {
  const [a] = (await clusterOf(use)).admins
  const refused = {
    'consumer/t/s?subscriptionType=Bad': 400,
    'consumer/t/s?ackTimeoutMillis=soon': 400,
    'reader/t?messageId=zz': 400,
    'consumer/t': 404,
    'producer/persistent/no/no/t': 404,
    'producer/persistent/a%2Fb/c/t': 412,
  }
  for (const [path, status] of Object.entries(refused)) assert.is(await statusOf(socketOf(use, a, path)), status, path)
  assert.is(await statusOf(socketOf(use, a, 'producer/t', { origin: 'http://example.com' })), 403)
  const producer = await socketOf(use, a, 'producer/t')
  for (const text of ['{x', '', '{"payload":"!!!"}', '{}', '{"payload":"","eventTime":"soon"}'])
    producer.socket.send(text)
  producer.socket.send('{"payload":', { fin: false })
  producer.socket.ping()
  producer.socket.send('"aGk="}')
  const results = (await producer.take(6)).map(({ result }) => result.replace('send-error:', ''))
  assert.equal(results, ['3', '3', '7', '7', '7', 'ok'])
  assert.is((await producer.publish(['x'.repeat(6_000_000)]))[0].result, 'send-error:8')
  const consumer = await socketOf(use, a, 'consumer/t/s')
  consumer.send({ messageId: 'nonsense' })
  assert.is(await consumer.closed, 1007)
  assert.is((await producer.publish(['fine']))[0].result, 'ok')
  producer.socket.send(Buffer.alloc(11_000_000))
  assert.is(await producer.closed, 1009)
})

test.run()
