/** A required schema refuses values through every protocol, and never costs a message that was accepted. */
import * as assert from 'uvu/assert'
import type { Peer } from '../../../node/index.ts'
import { serveKafka } from '../../../node/kafka.ts'
import { serveMqtt } from '../../../node/mqtt.ts'
import { connectTo, eventOf } from '../../gateway/amqp10/client.ts'
import * as amqp from '../../gateway/amqp091/endpoint.ts'
import { batchOf, KafkaClient } from '../../gateway/kafka/client.ts'
import { TestClient } from '../../gateway/mqtt/client.ts'
import { rowMakers } from '../../gateway/pair-rows.ts'
import { StompClient, serverOf } from '../../gateway/stomp/client.ts'
import { peerOf } from '../../helper/mesh.ts'
import { createQueue } from '../../helper/queue.ts'
import { refusal } from '../../helper/refusal.ts'
import { suite } from '../../helper/suite.ts'
import { until } from '../../helper/until.ts'

const test = suite('schema')
const [good, bad] = ['{"total":1}', '{"total":"one"}']
const namesField = /field total is not of type int/

async function requireSchema(peer: Peer, name: string): Promise<void> {
  const schema = { type: 'record', name: 'Order', fields: [{ name: 'total', type: 'int' }] }
  await peer.schemas().register(`${name}-value`, { format: 'avro', schema })
  await peer.schemas().setRequired(name, true)
}

async function contentsOf(peer: Peer, name: string, count: number): Promise<string[]> {
  const values: string[] = []
  const receive = async () => {
    for (const message of await peer.queue<string>(name, { codec: 'text' }).receive({ max: 10, waitMs: 200 })) {
      values.push(message.value)
      await message.ack()
    }
    return values.length >= count
  }
  await until(receive, 15_000, `${count} messages in ${name}`)
  return values
}

for (const protocol of ['sqs', 'openwire'] as const)
  test(`${protocol} refuses a value with the name of the field, and accepts the next value`, async ({ use }) => {
    const peer = await peerOf(use)
    const row = await rowMakers[protocol](use, peer)
    await row.declare('orders')
    await requireSchema(peer, 'orders')
    assert.match(await row.send('orders', bad, 1).then(String, (error) => error.message), namesField)
    await row.send('orders', good, 1)
    assert.equal(await contentsOf(peer, 'orders', 1), [good])
  })

test('AMQP 0-9-1 closes the channel with the name of the field', async ({ use }) => {
  const peer = await peerOf(use)
  const endpoint = await amqp.endpointOf(use, peer)
  const channel = await amqp.channelTo(use, endpoint)
  await channel.assertQueue('orders')
  await requireSchema(peer, 'orders')
  const failed = new Promise<Error>((resolve) => channel.on('error', resolve))
  channel.sendToQueue('orders', Buffer.from(good))
  await channel.waitForConfirms()
  channel.sendToQueue('orders', Buffer.from(bad))
  const { message } = await failed
  assert.match(message, 'PRECONDITION')
  assert.match(message, namesField)
  assert.equal(await contentsOf(peer, 'orders', 1), [good])
})

test('AMQP 1.0 rejects the delivery with the name of the field, and keeps the link', async ({ use }) => {
  const peer = await peerOf(use)
  await requireSchema(peer, 'orders')
  const connection = await connectTo(use, (await amqp.endpointOf(use, peer)).server)
  const sender = connection.open_sender('orders')
  await eventOf(sender, 'sendable')
  const refused = sender.send({ body: bad, durable: true })
  sender.send({ body: good, durable: true })
  await Promise.all([eventOf(sender, 'rejected'), eventOf(sender, 'accepted')])
  assert.match(refused.remote_state.error.description, namesField)
  assert.equal(await contentsOf(peer, 'orders', 1), [good])
})

test('STOMP refuses a value with the name of the field, and a refusal aborts its transaction', async ({ use }) => {
  const peer = await peerOf(use)
  await requireSchema(peer, 'orders')
  const server = await serverOf(use, { peer })
  const to = { destination: 'orders', persistent: 'true' }
  for (const headers of [to, { ...to, AMQ_SCHEDULED_DELAY: 1 }])
    assert.match(await (await StompClient.to(use, server)).refusalOf('SEND', headers, bad), namesField)
  const client = await StompClient.to(use, server)
  await client.ask('BEGIN', { transaction: 't' })
  for (const text of ['{"total":2}', bad]) await client.ask('SEND', { ...to, transaction: 't' }, text)
  assert.match(await client.refusalOf('COMMIT', { transaction: 't' }), namesField)
  await (await StompClient.to(use, server)).ask('SEND', to, good)
  assert.equal(await contentsOf(peer, 'orders', 1), [good])
})

test('MQTT refuses a value with the name of the field, but stores a will', async ({ use }) => {
  const peer = await peerOf(use)
  await createQueue(peer.queue('orders'))
  await peer.subjects().bind('orders', 'shop/orders')
  await requireSchema(peer, 'orders')
  const { address } = use(await serveMqtt({ peer, listen: '127.0.0.1:0' }))
  const will = { topic: 'shop/orders', payload: Buffer.from('gone'), qos: 1, retain: false } as const
  const client = use(await TestClient.connect(address, { will }))
  client.send({ cmd: 'publish', topic: 'shop/orders', payload: bad, qos: 1, messageId: 999, dup: false, retain: false })
  const refused = await client.next('puback')
  assert.is(refused.reasonCode, 0x99)
  assert.match(refused.properties.reasonString, namesField)
  assert.not(await client.publish('shop/orders', good))
  await client.close()
  assert.equal(await contentsOf(peer, 'orders', 2), [good, 'gone'])
})

test('Kafka refuses a whole batch with the name of the field, and accepts tombstones', async ({ use }) => {
  const peer = await peerOf(use)
  await peer.log('orders', { partitions: 1 }).create()
  await requireSchema(peer, 'orders')
  const client = use(await KafkaClient.connect(use(await serveKafka({ peer, listen: '127.0.0.1:0' })).address))
  const produce = async (...values: (string | null)[]) => {
    const records = batchOf(
      values.map((value) => ({ key: 'k', value })),
      { compression: 'gzip' },
    )
    const topicData = [{ name: 'orders', partitionData: [{ index: 0, records }] }]
    const { responses } = await client.send('produce', { acks: -1, timeoutMs: 10_000, topicData }, 9)
    return responses[0].partitionResponses[0]
  }
  const refused = await produce(good, bad)
  assert.is(refused.errorCode, 87)
  assert.match(refused.errorMessage, namesField)
  const { errorCode, baseOffset } = await produce(good, null)
  assert.equal([errorCode, Number(baseOffset)], [0, 0])
})

test('a value that does not fit aborts a transaction on logs', async ({ use }) => {
  const peer = await peerOf(use)
  const log = peer.log('orders', { partitions: 1 })
  await log.create()
  await requireSchema(peer, 'orders')
  const append = (...totals: unknown[]) =>
    peer.producer('shop').transaction(async (transaction) => {
      for (const total of totals) await transaction.append(log, { total })
    })
  assert.match((await refusal(append(1, 'two'))).message, namesField)
  await append(3)
  for await (const { value } of log.read({ from: 'earliest' })) return assert.equal(value, { total: 3 })
})

test('dead letters and redriven messages are stored although they do not fit', async ({ use }) => {
  const peer = await peerOf(use)
  const channel = await amqp.channelTo(use, await amqp.endpointOf(use, peer))
  await channel.assertExchange('failures', 'fanout')
  await channel.assertQueue('failed')
  await channel.bindQueue('failed', 'failures', '')
  await channel.assertQueue('routed', { deadLetterExchange: 'failures' })
  await channel.assertQueue('expiring', { deadLetterExchange: 'failures', messageTtl: 1 })
  for (const name of ['failed', 'dead']) await requireSchema(peer, name)
  const jobs = peer.queue<string>('jobs', { codec: 'text', deadLetter: 'dead' })
  for (const queue of [jobs, peer.queue<string>('routed', { codec: 'text' })]) {
    await queue.send('rejected')
    await (await queue.receive({ waitMs: 10_000 }))[0].reject()
  }
  channel.sendToQueue('expiring', Buffer.from('expired'))
  assert.equal((await contentsOf(peer, 'failed', 2)).sort(), ['expired', 'rejected'])
  await until(async () => (await jobs.stats()).dead === 1, 10_000, 'the dead letter')
  await requireSchema(peer, 'jobs')
  await jobs.redrive()
  assert.equal(await contentsOf(peer, 'jobs', 1), ['rejected'])
})

test('the dead letters of groups and of JMS consumers are stored although they do not fit', async ({ use }) => {
  const peer = await peerOf(use)
  await requireSchema(peer, 'dead')
  const options = { deadLetter: 'dead', from: 'earliest' } as const
  const log = peer.log<string>('events', { codec: 'text', partitions: 1 })
  await log.create()
  await log.append('of a log')
  const topic = peer.topic<string>('news', { codec: 'text' })
  await topic.publish('of a topic')
  for (const group of [log.group('g', options), topic.group('g', options)])
    for await (const record of group.consume()) {
      await record.reject()
      break
    }
  const jms = await rowMakers.openwire(use, peer)
  await jms.send(await jms.declare('jobs', { deadLetter: 'dead' }), 'of JMS', 1)
  const reader = await jms.read('jobs')
  await (await until(() => reader.poll(), 10_000, 'the message')).reject()
  assert.equal((await contentsOf(peer, 'dead', 3)).sort(), ['of JMS', 'of a log', 'of a topic'])
})

test('a scheduled message is delivered although its queue has come to require a schema', async ({ use }) => {
  const peer = await peerOf(use)
  const client = await StompClient.to(use, await serverOf(use, { peer }))
  const schedule = { AMQ_SCHEDULED_PERIOD: 200, AMQ_SCHEDULED_REPEAT: 1_000 }
  await client.ask('SEND', { destination: 'orders', persistent: 'true', ...schedule }, 'again')
  await requireSchema(peer, 'orders')
  const { length: before } = await contentsOf(peer, 'orders', 1)
  assert.is((await contentsOf(peer, 'orders', before + 3)).at(-1), 'again')
})

test("a log's binding makes a dead letter of a record that its queue refuses, and goes on", async ({ use }) => {
  const peer = await peerOf(use)
  const log = peer.log<string>('events', { codec: 'text', partitions: 1 })
  await log.create()
  await createQueue(peer.queue('orders'))
  await requireSchema(peer, 'orders')
  await log.bind({ queue: 'orders', from: 'earliest' })
  await log.appendMany([{ value: bad }, { value: good }])
  assert.equal(await contentsOf(peer, 'orders', 1), [good])
  assert.equal(await contentsOf(peer, 'events.dead', 1), [bad])
})

test.run()
