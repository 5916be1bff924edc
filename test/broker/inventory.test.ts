/** The inventory and the metrics, with clients of several protocols that have left their backlogs behind. */

import { connect } from 'node:net'
import { isDeepStrictEqual } from 'node:util'
import { CreateQueueCommand, ReceiveMessageCommand, SQSClient } from '@aws-sdk/client-sqs'
import { Kafka, logLevel, Partitioners } from 'kafkajs'
import { connectAsync } from 'mqtt'
import * as assert from 'uvu/assert'
import { brokerOf } from '../../node/gateway/contract.ts'
import { connectPeer, startGateway } from '../../node/index.ts'
import { serve } from '../../node/serve.ts'
import { simulate } from '../../sim/index.ts'
import { channelTo, endpointOf } from '../gateway/amqp091/endpoint.ts'
import { addressesOf, codeOf, friendly, peerOf } from '../helper/mesh.ts'
import { suite } from '../helper/suite.ts'
import { until } from '../helper/until.ts'

const test = suite('inventory')

async function eventually(read, expected) {
  await until(async () => isDeepStrictEqual(await read(), expected), 20_000).catch(async () =>
    assert.equal(await read(), expected),
  )
}

async function backlogsOf(peer) {
  const { queues, subscriptions, sessions } = await peer.inventory()
  const all = [...queues, ...subscriptions, ...sessions].filter(
    ({ backlog, oldestAgeMs }) => backlog && oldestAgeMs >= 0,
  )
  return Object.fromEntries(all.map(({ namespace, name, backlog }) => [`${namespace} ${name}`, backlog]))
}

const values = (count) => Array.from({ length: count }, (_, value) => ({ value }))

async function leaveKafkaGroup(use, peer) {
  const { address } = use(await serve(peer, { protocol: 'kafka', listen: '127.0.0.1:0' }))
  const kafka = new Kafka({ brokers: [address], logLevel: logLevel.NOTHING })
  const [admin, producer] = [kafka.admin(), kafka.producer({ createPartitioner: Partitioners.DefaultPartitioner })]
  await Promise.all([admin.connect(), producer.connect()])
  await producer.send({ topic: 'orders', messages: values(10).map(() => ({ value: '1', partition: 0 })) })
  await admin.setOffsets({ groupId: 'billing', topic: 'orders', partitions: [{ partition: 0, offset: '3' }] })
  await Promise.all([admin.disconnect(), producer.disconnect()])
}

test(
  'every peer lists every backlog, with its consumers, also after a restart of the whole cluster',
  async ({ use, dir }) => {
    const folders = [dir(), dir(), dir()]
    const start = async () => {
      const first = await peerOf(use, { data: folders[0], expectPeers: 3 })
      const join = await addressesOf(first)
      const peers = [
        first,
        await peerOf(use, { data: folders[1], join }),
        await peerOf(use, { data: folders[2], join }),
      ]
      for (const peer of peers) await friendly(peer, 2)
      return peers
    }
    const [a, b, c] = await start()
    await a.namespaces.create('shop', { maxQueues: 5 })
    const [sender, worker] = [
      await channelTo(use, await endpointOf(use, a), '/shop'),
      await channelTo(use, await endpointOf(use, b), '/shop'),
    ]
    await sender.assertQueue('my jobs')
    await sender.assertQueue('empty')
    await sender.assertQueue('quorum', { arguments: { 'x-queue-type': 'quorum' } })
    for (const queue of ['my jobs', 'quorum']) for (const _ of values(5)) sender.sendToQueue(queue, Buffer.from('1'))
    await sender.waitForConfirms()

    await a.log('orders', { partitions: 2 }).create()
    await a.log('orders').group('audit').seek('earliest')
    await leaveKafkaGroup(use, b)
    await a.topic('events').group('mail', { from: 'earliest' }).status()
    const named = a.topic('events').subscribe({ name: 'archive', from: 'earliest' })
    await a.topic('events').publishMany(values(4))
    for await (const record of named) {
      await record.ack()
      break
    }
    const mqtt = use(await serve(c, { protocol: 'mqtt', listen: '127.0.0.1:0' }))
    const device = await connectAsync(mqtt.endpoint, { clientId: 'lamp', clean: false })
    await device.subscribeAsync({ 'home/#': { qos: 1 }, 'home/+': { qos: 1 } })
    await device.endAsync()
    for (const subject of ['home/a', 'away/b', 'home/c']) await a.subjects().publish(subject, 1)
    await a.schemas().register('orders-value', { format: 'json', schema: '{"type":"number"}' })

    const expected = {
      'shop my jobs': 5,
      'shop quorum': 5,
      '/ audit': 10,
      '/ kafka:billing': 7,
      '/ mail': 4,
      '/ archive': 3,
      '/ mqtt/lamp': 2,
    }
    const guest = await peerOf(use, { role: 'guest', join: await addressesOf(a) })
    for (const peer of [a, b, c, guest]) await eventually(() => backlogsOf(peer), expected)
    assert.equal(
      (await guest.topics()).filter(({ held }) => held !== 'none'),
      [],
      'a reader fetches no messages',
    )
    await a.subjects().publish('home/d', 1)
    expected['/ mqtt/lamp']++

    await worker.prefetch(2)
    for (const queue of ['my jobs', 'quorum']) await worker.consume(queue, () => undefined, { consumerTag: queue })
    const gateway = use(await startGateway({ peer: c }))
    const remote = use(await connectPeer({ api: gateway.address, token: gateway.token }))
    const held = async () =>
      (await remote.inventory({ namespace: 'shop' })).queues.map(({ name, ready, inFlight, consumers }) => [
        `${name} ${ready} ${inFlight}`,
        ...consumers.map((each) => [
          each.peer,
          each.name,
          each.address.split(':')[0],
          each.prefetch,
          each.unacknowledged,
        ]),
      ])
    await eventually(held, [
      ['empty 0 0'],
      ['my jobs 3 2', [b.id, 'my jobs', '127.0.0.1', 2, 2]],
      ['quorum 3 2', [b.id, 'quorum', '127.0.0.1', 2, 2]],
    ])
    const shop = await remote.inventory({ namespace: 'shop' })
    assert.equal([shop.logs, shop.subscriptions, shop.sessions, shop.schemas], [[], [], [], []])
    assert.equal(shop.connections.map(({ peer }) => peer).sort(), [a.id, b.id].sort())
    assert.equal(shop.quotas, [{ kind: 'namespace', name: 'shop', limit: 'maxQueues', used: 3, max: 5 }])
    assert.equal(
      shop.queues.slice(1).map(({ copies }) => copies),
      [3, 3],
    )
    const { logs, schemas, peers } = await c.inventory()
    assert.equal(
      logs.map(({ name, records, backlog, copies }) => [name, records, backlog, copies]),
      [['orders', 10, 10, 3]],
    )
    assert.equal(
      schemas.map(({ subject }) => subject),
      ['orders-value'],
    )
    assert.equal(
      peers.map(({ state, disk }) => [state, disk.freeBytes > 0]),
      values(3).map(() => ['running', true]),
    )
    assert.is(await codeOf(remote.inventory({ namespace: '' })), 'InvalidOption')
    assert.is(await codeOf(c.inventory({ vhost: 'shop' })), 'InvalidOption')

    await worker.close()
    await Promise.all([a, b, c, guest].map((peer) => peer.close()))
    for (const peer of await start()) {
      await eventually(() => backlogsOf(peer), expected)
      const lines = (await peer.metrics()).split('\n')
      for (const line of [
        'queue_records{queue="vhost-shop.my_20jobs",state="ready"} 5',
        'queue_consumers{queue="vhost-shop.quorum"} 0',
        'log_group_lag_records{log="orders",group="kafka:billing"} 7',
        'group_lag_records{topic="events",group="mail"} 4',
        'subscription_lag_records{topic="events",subscription="archive"} 3',
        'session_backlog_records{vhost="/",session="mqtt/lamp"} 3',
      ])
        assert.ok(lines.includes(`grapevine_${line}`), line)
    }
  },
  { deadlineMs: 120_000 },
)

test('a count follows delays, acknowledgements and purges', async ({ use }) => {
  const peer = await peerOf(use)
  const queue = peer.queue('jobs')
  const counts = async () => {
    const [{ ready, inFlight, delayed, oldestAgeMs }] = (await peer.inventory()).queues
    return [ready, inFlight, delayed, oldestAgeMs !== undefined]
  }
  await queue.send(0, { delayMs: 600_000 })
  assert.equal(await counts(), [0, 0, 1, false])
  await Promise.all(values(10_000).map(({ value }) => queue.send(value)))
  assert.equal(await counts(), [10_000, 0, 1, true])
  const [job] = await queue.receive({ waitMs: 10_000 })
  await eventually(counts, [9_999, 1, 1, true])
  await job.ack()
  await eventually(counts, [9_999, 0, 1, true])

  await queue.purge()
  await eventually(counts, [0, 0, 0, false])
})

test('the rates of a deleted log are forgotten', async ({ use }) => {
  const peer = await peerOf(use)
  const flows = async () => (await brokerOf(peer, 'api').inventory.list('logFlows')).length
  await peer.log('orders').create()
  await peer.log('orders').append(1)
  assert.is(await flows(), 1)
  await peer.log('orders').delete()
  assert.is(await flows(), 0)
})

test('the quota of queues also counts those that an application has made', async ({ use }) => {
  const peer = await peerOf(use)
  await peer.namespaces.create('shop', { maxQueues: 2 })
  const mail = peer.namespace('shop').queue('mail')
  await mail.send(1)
  await (await mail.receive({ waitMs: 10_000 }))[0].reject()
  await eventually(async () => (await mail.stats()).dead, 1)
  const channel = await channelTo(use, await endpointOf(use, peer), '/shop')
  await channel.assertQueue('first')
  assert.equal(
    (await peer.inventory()).quotas.map(({ used }) => used),
    [2],
  )
  channel.on('error', () => undefined)
  assert.is(await channel.assertQueue('second').catch(({ code }) => code), 406)
})

test('the consumers of other protocols are listed with what they hold', async ({ use }) => {
  const peer = await peerOf(use)
  const open = async (protocol) => use(await serve(peer, { protocol, listen: '127.0.0.1:0' }))
  const credentials = { accessKeyId: 'any', secretAccessKey: 'any' }
  const sqs = new SQSClient({ endpoint: (await open('sqs')).endpoint, region: 'us-east-1', credentials })
  use(() => sqs.destroy())
  const { QueueUrl } = await sqs.send(new CreateQueueCommand({ QueueName: 'polled' }))
  for (const name of ['polled', 'pushed']) for (const { value } of values(3)) await peer.queue(name).send(value)
  await sqs.send(new ReceiveMessageCommand({ QueueUrl, WaitTimeSeconds: 10 }))

  const stomp = connect(Number((await open('stomp')).address.split(':')[1]), '127.0.0.1').resume()
  use(() => stomp.destroy())
  stomp.write('CONNECT\naccept-version:1.2\nhost:/\n\n\0')
  stomp.write('SUBSCRIBE\nid:1\ndestination:/queue/pushed\nack:client\nactivemq.prefetchSize:2\n\n\0')

  const mqtt = await connectAsync((await open('mqtt')).endpoint, { clientId: 'lamp' })
  use(() => mqtt.endAsync(true))
  await mqtt.subscribeAsync('$share/lamps/home/#', { qos: 1 })

  const log = peer.log('orders')
  await log.create()
  await log.appendMany(values(3))
  const records = log.group('mail', { mode: 'shared', from: 'earliest' }).consume()[Symbol.asyncIterator]()
  await (await records.next()).value.ack()
  const { value: held } = await records.next()

  const listed = async () => {
    const { queues, subscriptions } = await peer.inventory()
    return [...queues, ...subscriptions].map(({ name, backlog, consumers }) => [
      `${name} ${backlog}`,
      ...consumers.map(({ protocol, address, unacknowledged }) => [
        protocol.split(' ')[0],
        address?.split(':')[0],
        unacknowledged,
      ]),
    ])
  }
  const ofQueues = [
    ['$share/lamps/home/# 0', ['MQTT', '127.0.0.1', 0]],
    ['ActiveMQ.DLQ 0'],
    ['polled 3', ['SQS', '127.0.0.1', 1]],
    ['pushed 3', ['STOMP', '127.0.0.1', 2]],
  ]
  await eventually(listed, [...ofQueues, ['mail 2', ['grapevine', undefined, 1]]])
  await held.ack()
  await records.return()
  await eventually(listed, [...ofQueues, ['mail 1']])
})

const inventoryOf = (peer) => new Promise((resolve) => peer.run(async (own) => resolve(await own.inventory())))

test('a full peer does not count as a copy while the others go on', () =>
  simulate({ peers: 3, seed: 1 }, async (world) => {
    const [a, b] = world.peers
    await a.queue('jobs').send(1)
    await a.log('events', { partitions: 1 }).create()
    const copies = async () => {
      await world.sleep(10_000)
      const { queues, logs } = await inventoryOf(a)
      return [queues.find(({ name }) => name === 'jobs').copies, logs[0].copies]
    }
    assert.equal(await copies(), [3, 3])
    await b.fillDisk()
    assert.equal(await copies(), [2, 2])
    const shortfalls = await new Promise((resolve) => a.run(async (own) => resolve(await own.shortfalls())))
    assert.equal(shortfalls.map(({ name, queue = name, has }) => `${queue} ${has}`).sort(), ['events 2', 'jobs 2'])
    await b.freeDisk()
    assert.equal(await copies(), [3, 3])
  }))

test('a peer that is cut off from the replicas reports no backlog, instead of 0', () =>
  simulate({ peers: 5, seed: 1 }, async (world) => {
    const [a] = world.peers
    const names = Array.from({ length: 8 }, (_, at) => `jobs-${at}`)
    for (const name of names) await a.queue(name).send(1)
    for (const name of names) await a.log(`log-${name}`, { partitions: 1 }).create()
    await world.sleep(10_000)
    const last = world.peers.at(-1)
    const before = await inventoryOf(last)
    assert.equal(new Set(before.logs.map(({ backlog }) => backlog)), new Set([0]))
    await world.partition([last])
    await world.sleep(60_000)
    const { queues, logs } = await inventoryOf(last)
    const backlogs = queues.filter(({ name }) => names.includes(name)).map(({ backlog }) => backlog)
    assert.ok(backlogs.includes(undefined) && !backlogs.includes(0), JSON.stringify(backlogs))
    const unknown = logs.filter(({ records }) => records === undefined)
    assert.ok(unknown.length > 0 && unknown.every(({ backlog }) => backlog === undefined))
  }))

test.run()
