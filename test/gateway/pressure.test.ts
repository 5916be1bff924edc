/** What the publishers and consumers of each protocol experience at the watermarks. */
import { createConnection } from 'node:net'
import { setTimeout as sleep } from 'node:timers/promises'
import { SQS } from '@aws-sdk/client-sqs'
import { Kafka, logLevel, Partitioners } from 'kafkajs'
import mqtt from 'mqtt'
import * as assert from 'uvu/assert'
import { limits } from '../../node/base/limits.ts'
import { connectPeer, startGateway } from '../../node/index.ts'
import { usedMemoryBytes } from '../../node/network/host/memory.ts'
import { serve } from '../../node/serve.ts'
import { memoryDisk } from '../../node/storage/store/memory.ts'
import { codeOf, peerOf, peerOn } from '../helper/mesh.ts'
import { suite } from '../helper/suite.ts'
import { until } from '../helper/until.ts'
import { connectTo, received } from './amqp091/endpoint.ts'
import { RawClient } from './amqp091/raw-client.ts'
import { endpointOf, refusalOf } from './openwire/endpoint.ts'

const test = suite('gateway')
const MiB = 2 ** 20
const listen = '127.0.0.1:0'

async function machineOf(use, options = {}, ports = {}) {
  const { clientBlockedMs } = limits
  limits.clientBlockedMs = 100
  use(() => Object.assign(limits, { clientBlockedMs }))
  const machine = { freeBytes: 1_000 * MiB, memoryBytes: 0 }
  const room = {
    measure: async () => ({ freeBytes: machine.freeBytes, totalBytes: 1_000 * MiB }),
    spendReserve: async () => false,
    keepReserve: async () => {},
  }
  const disk = { ...memoryDisk(), isMemory: false, room }
  const memory = () => ({ memoryBytes: machine.memoryBytes, memoryBytesMax: 1_000 * MiB })
  const peer = await peerOn(use, { disk, memory, ...ports }, options)
  const leave = async (bytes) => {
    machine.freeBytes = bytes
    return (await peer.status()).state
  }
  const open = async (protocol) => use(await serve(peer, { protocol, listen }))
  return { machine, peer, leave, open }
}

async function amqpOf(use, open) {
  const connection = await connectTo(use, { server: await open('amqp') })
  const heard = []
  connection.on('blocked', (reason) => heard.push(reason)).on('unblocked', () => heard.push('go on'))
  const channel = await connection.createConfirmChannel()
  await channel.assertQueue('jobs')
  const send = (count) => {
    for (let sent = 0; sent < count; sent++) channel.sendToQueue('jobs', Buffer.from('job'))
    return channel.waitForConfirms()
  }
  return { connection, channel, heard, send }
}

test('the watermark is a tenth of a small disk unless it is set, and lifts a quarter higher', async ({ use }) => {
  for (const [options, mark] of [
    [{}, 100 * MiB],
    [{ minFreeBytes: 400 * MiB }, 400 * MiB],
  ]) {
    const { leave, peer } = await machineOf(use, options)
    assert.equal([await leave(mark), await leave(mark - 1), await leave(1.25 * mark - 1)], ['open', 'full', 'full'])
    assert.is(await codeOf(peer.topic('news').publish(1)), 'StorageFull')
    assert.is(await leave(1.25 * mark), 'open')
    await peer.topic('news').publish(2)
    assert.equal((await peer.status()).troubles, [])
  }
})

test('an AMQP publisher waits for disk space and loses nothing, while its other channel consumes', async ({ use }) => {
  const { leave, open } = await machineOf(use)
  const { connection, channel, heard, send } = await amqpOf(use, open)
  await send(5)
  await leave(0)
  const sending = send(5)
  await until(() => heard.length > 0)
  const other = await connection.createChannel()
  for (const message of await received(other, 'jobs', 5)) other.ack(message)
  assert.is((await other.checkQueue('jobs')).messageCount, 0)
  await leave(1_000 * MiB)
  await sending
  assert.equal([heard, (await channel.checkQueue('jobs')).messageCount], [['low on disk', 'go on'], 5])
})

test('publishers go on when the disk has room, without waiting for a measurement of the memory', async ({
  use,
  dir,
}) => {
  const { leave, open } = await machineOf(use, { data: dir() }, { memory: undefined })
  const { heard, send } = await amqpOf(use, open)
  await leave(0)
  const sending = send(1)
  await until(() => heard.length > 0)
  await leave(1_000 * MiB)
  await sending
  assert.equal(heard, ['low on disk', 'go on'])
})

test('a blocked AMQP client cannot close before its messages are stored', async ({ use }) => {
  const { amqpCloseMs } = limits
  limits.amqpCloseMs = 50
  use(() => Object.assign(limits, { amqpCloseMs }))
  const { leave, open, peer } = await machineOf(use)
  const client = await RawClient.to(use, (await open('amqp')).address)
  await client.open()
  await client.ask('queue.declare', { queue: 'jobs', durable: true })
  await leave(0)
  client.publish('jobs', '1')
  client.send('connection.close', {}, 0)
  const closing = client.next('connection.close-ok')
  assert.is(await Promise.race([closing, sleep(300, 'waits')]), 'waits')
  await leave(1_000 * MiB)
  await closing
  await until(async () => (await peer.queue('jobs').stats()).ready === 1)
})

test('an AMQP publisher waits while the process is above its memory watermark', async ({ use }) => {
  const { machine, peer, open } = await machineOf(use, { maxMemoryBytes: 100 * MiB })
  const { heard, send } = await amqpOf(use, open)
  machine.memoryBytes = 100 * MiB + 1
  await until(async () => (await peer.status()).troubles.some(({ limit }) => limit === 'memoryWatermarkShare'))
  const sending = send(1)
  await until(() => heard.length > 0)
  machine.memoryBytes = 90 * MiB
  await sending
  assert.equal([heard, (await peer.status()).troubles], [['low on memory', 'go on'], []])
})

test('above the memory watermark, HTTP requests are refused and streams wait, while consumers go on', async ({
  use,
}) => {
  const { machine, peer, open } = await machineOf(use, { maxMemoryBytes: 100 * MiB })
  const credentials = { accessKeyId: 'x', secretAccessKey: 'x' }
  const sqs = new SQS({ endpoint: (await open('sqs')).endpoint, region: 'x', credentials, maxAttempts: 1 })
  use(() => sqs.destroy())
  const { QueueUrl } = await sqs.createQueue({ QueueName: 'mail' })
  const { address, token } = use(await startGateway({ peer }))
  const client = use(await connectPeer({ api: address, token }))
  const headers = { authorization: `Bearer ${token}`, 'content-type': 'application/json' }
  const body = '{"topic":"news","value":"1"}'
  const statuses = async () => [
    (await sqs.sendMessage({ QueueUrl, MessageBody: '1' }).catch((error) => error)).$metadata.httpStatusCode,
    (await fetch(`http://${address}/v1/records`, { method: 'POST', headers, body })).status,
  ]
  await client.log('orders').create()
  const stream = () => [client.topic('news').publish(1), client.log('orders').append(1)]
  assert.equal(await statuses(), [200, 200])
  await client.queue('jobs').send(1)
  machine.memoryBytes = 100 * MiB + 1
  await until(async () => (await peer.status()).troubles.length > 0)
  assert.equal(await statuses(), [503, 503])
  assert.equal(await codeOf(client.subjects().publish('home', 1)), 'StorageFull')
  const job = { queue: 'jobs', value: 2 }
  assert.equal(await codeOf(client.commit({ send: [job] })), 'StorageFull')
  assert.equal(await codeOf(client.schedules.add(job, { delayMs: 1 })), 'StorageFull')
  await client.commit({ ack: await client.queue('jobs').receive({ waitMs: 20_000 }) })
  await Promise.all(stream())
  const waiting = stream()
  assert.is(await Promise.race([...waiting, sleep(300, 'waits')]), 'waits')
  const [{ ReceiptHandle }] = (await sqs.receiveMessage({ QueueUrl, WaitTimeSeconds: 20 })).Messages
  await sqs.deleteMessage({ QueueUrl, ReceiptHandle })
  machine.memoryBytes = 90 * MiB
  await Promise.all(waiting)
  assert.equal(await statuses(), [200, 200])
})

test("RabbitMQ's management API reports both watermarks as alarms, and refuses messages", async ({ use }) => {
  const { machine, peer, leave, open } = await machineOf(use, { maxMemoryBytes: 100 * MiB })
  const { address } = await open('rabbitmq-api')
  const get = (path) => fetch(`http://${address}/api/${path}`, { headers: { authorization: `Basic ${btoa('a:b')}` } })
  const expect = async (resource) => {
    const [node] = await (await get('nodes')).json()
    assert.equal([node.mem_alarm, node.disk_free_alarm], [resource === 'memory', resource === 'disk'])
    assert.equal([node.mem_limit, node.disk_free_limit], [100 * MiB, 100 * MiB])
    for (const path of ['alarms', 'local-alarms']) {
      const answer = await get(`health/checks/${path}`)
      const expected = resource ? [503, [{ node: peer.id, resource }]] : [200, undefined]
      assert.equal([answer.status, (await answer.json()).alarms], expected)
    }
  }
  await leave(0)
  await expect('disk')
  await leave(1_000 * MiB)
  await expect(undefined)
  machine.memoryBytes = 100 * MiB + 1
  await until(async () => (await peer.status()).troubles.length > 0)
  await expect('memory')
  const refused = await fetch(`http://${address}/api/exchanges/%2F/amq.direct/publish`, {
    method: 'POST',
    headers: { authorization: `Basic ${btoa('a:b')}`, 'content-type': 'application/json' },
    body: JSON.stringify({ properties: {}, routing_key: 'a', payload: '1', payload_encoding: 'string' }),
  })
  assert.match(await refused.text(), 'low on memory')
})

test('the memory watermark of a real process lifts after a purge, although the allocator keeps the memory', async ({
  use,
}) => {
  const maxMemoryBytes = usedMemoryBytes() + 150 * MiB
  const peer = await peerOf(use, { maxMemoryBytes })
  const { channel, heard } = await amqpOf(use, async (protocol) => use(await serve(peer, { protocol, listen })))
  const allocated = () => Array.from({ length: 3_000 }, () => Buffer.alloc(100_000, 1))
  const kept = allocated()
  // A later allocation keeps the allocator from shrinking its heap.
  const last = Buffer.alloc(100_000, 1)
  await until(async () => {
    // The garbage of earlier tests counted towards the watermark, and may be gone by now.
    if (usedMemoryBytes() < maxMemoryBytes) kept.push(...allocated())
    return (await peer.status()).troubles.length > 0
  })
  channel.sendToQueue('jobs', last)
  await until(() => heard.length > 0)
  kept.length = 0
  await channel.waitForConfirms()
  assert.equal(heard, ['low on memory', 'go on'])
})

test('the publishers of the other protocols are refused in a way that lets them try again', async ({ use }) => {
  const { leave, open } = await machineOf(use)
  const credentials = { accessKeyId: 'x', secretAccessKey: 'x' }
  const sqs = new SQS({ endpoint: (await open('sqs')).endpoint, region: 'x', credentials, maxAttempts: 1 })
  use(() => sqs.destroy())
  const { QueueUrl } = await sqs.createQueue({ QueueName: 'mail' })
  const device = await mqtt.connectAsync((await open('mqtt')).endpoint, { protocolVersion: 5, reconnectPeriod: 0 })
  use(() => device.end(true))
  const kafka = new Kafka({ brokers: [(await open('kafka')).address], logLevel: logLevel.NOTHING })
  const [admin, createPartitioner] = [kafka.admin(), Partitioners.DefaultPartitioner]
  await admin.createTopics({ topics: [{ topic: 'orders' }] }).finally(() => admin.disconnect())
  const producer = kafka.producer({ createPartitioner, retry: { retries: 0 } })
  use(() => producer.disconnect())
  await producer.connect()
  const { hostname, port } = new URL((await open('stomp')).endpoint)
  const overStomp = () =>
    new Promise((resolve, reject) => {
      const socket = createConnection(Number(port), hostname).on('error', reject)
      use(() => socket.destroy())
      socket.write('CONNECT\naccept-version:1.2\n\n\0SEND\ndestination:/queue/work\nreceipt:1\n\n\0')
      socket.on('data', (data) => {
        const [, kind, message] = /(RECEIPT|ERROR)(?:.*message:([^\n]*))?/s.exec(data) ?? []
        if (kind !== undefined) (kind === 'ERROR' ? reject : resolve)(new Error(message))
      })
    })
  const sendAll = () =>
    Promise.allSettled([
      sqs.sendMessage({ QueueUrl, MessageBody: '1' }),
      device.publishAsync('state', 'on', { qos: 1 }),
      producer.send({ topic: 'orders', messages: [{ value: '1' }] }),
      overStomp(),
    ]).then((all) => all.map(({ reason }) => reason))
  const none = new Array(4).fill(undefined)
  assert.equal(await sendAll(), none)
  await leave(0)
  const [ofSqs, ofMqtt, ofKafka, ofStomp] = await sendAll()
  assert.equal([ofSqs.$metadata.httpStatusCode, ofMqtt.code, ofKafka.cause.type], [503, 0x97, 'KAFKA_STORAGE_ERROR'])
  assert.match(ofStomp.message, 'low on disk')
  const [{ ReceiptHandle }] = (await sqs.receiveMessage({ QueueUrl, WaitTimeSeconds: 20 })).Messages
  await sqs.deleteMessage({ QueueUrl, ReceiptHandle })
  await leave(1_000 * MiB)
  assert.equal(await sendAll(), none)
})

test('an OpenWire producer gets the exception of ActiveMQ, while its connection consumes', async ({ use }) => {
  const { leave, peer } = await machineOf(use)
  const client = await (await endpointOf(use, { peer })).connect()
  await client.send('jobs', 'first')
  await leave(0)
  assert.match(await refusalOf(client.send('jobs', 'refused')), /ResourceAllocationException.*low on disk/)
  const consumer = await client.consume('jobs')
  assert.equal(await consumer.take(1), ['first'])
  await leave(1_000 * MiB)
  await client.send('jobs', 'second')
  assert.equal(await consumer.take(1), ['second'])
})

test.run()
