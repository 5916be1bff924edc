/** `grapevine/testing`, and the listeners on which it is built. */
import { request } from 'node:http'
import { createConnection } from 'node:net'
import { connect } from 'amqplib'
import { Kafka, logLevel, Partitioners } from 'kafkajs'
import mqtt from 'mqtt'
import * as assert from 'uvu/assert'
import { startGateway } from '../../node/index.ts'
import { ports, serve } from '../../node/serve.ts'
import { startCluster } from '../../node/testing.ts'
import { codeOf, peerOf } from '../helper/mesh.ts'
import { suite } from '../helper/suite.ts'
import { until } from '../helper/until.ts'

const test = suite('dev')
const slow = { deadlineMs: 90_000 }
const kafkaAt = (url) => new Kafka({ brokers: [new URL(url).host], logLevel: logLevel.NOTHING })
const json = async (url, body) => (await fetch(url, body && { method: 'POST', body: JSON.stringify(body) })).json()

function statusOf(address, path, headers) {
  return new Promise((resolve, reject) => {
    const onResponse = (response) => resolve(response.resume().statusCode)
    request(`http://${address}${path}`, { headers }, onResponse).on('error', reject).end()
  })
}

test(
  'a reset empties every peer, and an open connection goes on working',
  async ({ use }) => {
    const { env, members, reset } = use(await startCluster({ peers: 3 }))
    const [a, b, c] = members.map(({ peer }) => peer)
    const channel = await use(await connect(members[1].serves.amqp)).createConfirmChannel()
    const kafka = kafkaAt(members[2].serves.kafka)
    const [lister, producer] = [kafka.admin(), kafka.producer({ createPartitioner: Partitioners.DefaultPartitioner })]
    for (const client of [lister, producer]) use(() => client.disconnect())
    await producer.connect()
    const stomp = new URL(members[1].serves.stomp)
    const named = createConnection(Number(stomp.port), stomp.hostname)
    use(() => named.destroy())
    let frames = ''
    named.on('data', (data) => (frames += data)).write('CONNECT\naccept-version:1.2\nclient-id:ann\n\n\0')
    await until(() => frames.includes('CONNECTED'))
    const contents = async (peer) => [
      await peer.queues(),
      await peer.topics(),
      await peer.logs(),
      await peer.exchanges(),
      await peer.schedules.list(),
      await peer.users.list(),
      await peer.subjects().retained('#'),
      (await peer.namespaces.list()).slice(1),
      (await lister.listGroups()).groups,
      await json(`${env.SCHEMA_REGISTRY_URL}/subjects`),
    ]
    for (const round of [1, 2]) {
      assert.is((await channel.assertQueue('jobs', { maxLength: round })).messageCount, 0)
      await channel.assertQueue('votes', { arguments: { 'x-queue-type': 'quorum' } })
      await channel.assertExchange('shop', round === 1 ? 'topic' : 'fanout')
      for (const queue of ['jobs', 'votes']) channel.sendToQueue(queue, Buffer.from('1'))
      await channel.waitForConfirms()
      assert.is((await channel.checkQueue('votes')).messageCount, 1)
      // An admin client of KafkaJS fails once a topic that it has used is gone.
      const admin = kafka.admin()
      use(() => admin.disconnect())
      await admin.createTopics({ topics: [{ topic: 'orders' }] })
      assert.is((await producer.send({ topic: 'orders', messages: [{ value: '1' }] }))[0].baseOffset, '0')
      await admin.setOffsets({ groupId: 'billing', topic: 'orders', partitions: [{ partition: 0, offset: '1' }] })
      assert.is((await json(`${env.SCHEMA_REGISTRY_URL}/subjects/a/versions`, { schema: '"int"' })).id, 1)
      const device = await mqtt.connectAsync(env.MQTT_URL, { clientId: 'd', clean: false, reconnectPeriod: 0 })
      use(() => device.end(true))
      assert.not(device.connackPacket.sessionPresent)
      await device.publishAsync('state', 'on', { qos: 1, retain: true })
      await c.topic('news').publish(round, { confirm: 2 })
      await c.namespace('other').queue('jobs').send(round)
      await b.schedules.add({ queue: 'jobs', value: 1 }, { delayMs: 600_000 })
      await b.users.add('ann', { password: 'secret' })
      await reset()
      for (const peer of [a, b, c]) assert.equal((await contents(peer)).flat(), [])
    }
    named.write('SEND\ndestination:/queue/after\nreceipt:1\n\n\0')
    await until(() => /RECEIPT|ERROR/.test(frames))
    assert.not.match(frames, 'ERROR')
  },
  slow,
)

test("RabbitMQ's definitions take effect, or cause a warning", async ({ use }) => {
  const queue = (name, more) => ({ name, vhost: '/', durable: true, ...more })
  const definitions = {
    queues: [queue('plain', { durable: false }), queue('other', { arguments: { 'x-queue-type': 'other' } })],
    users: [{ name: 'ann', password: 'secret', tags: [] }],
    permissions: [{ user: 'ann', vhost: '/', configure: '', write: '', read: '' }],
    topic_permissions: [{ user: 'ann', vhost: '/', exchange: 'amq.topic', write: '^$', read: '^$' }],
  }
  const { env, warnings } = use(await startCluster({ serve: ['amqp'], definitions }))
  assert.equal(warnings, [
    'skipped queue other: the queue type other is not supported',
    'passwords and permissions are not checked: use `grapevine up` to test them',
  ])
  const channel = await use(await connect(`amqp://ann:wrong@${new URL(env.AMQP_URL).host}`)).createConfirmChannel()
  await channel.bindQueue('plain', 'amq.topic', 'a')
  channel.publish('amq.topic', 'a', Buffer.from('1'))
  await channel.waitForConfirms()
  assert.is((await channel.checkQueue('plain')).messageCount, 1)
  assert.match(await startCluster({ serve: [], definitions, strict: true }).catch(String), 'skipped queue other')
})

test('wrong options are refused', async ({ dir }) => {
  const wrong = [{ peers: 0 }, { peers: 8 }, { serve: ['nats'] }, { bind: 'here' }, { port: 1 }, { data: '.' }]
  for (const options of wrong) assert.is(await codeOf(startCluster(options)), 'InvalidOption', JSON.stringify(options))
  const options = { data: dir(), serve: [] }
  await (await startCluster({ ...options, peers: 2 })).close()
  assert.match(await startCluster(options).catch(String), 'at least 2')
})

test('beyond loopback, each protocol needs one word for anonymous clients, and one for plain text', async ({ use }) => {
  const peer = await peerOf(use)
  // This address belongs to no machine, so only a listener that passes the checks gets as far as `ListenFailed`.
  const listen = '192.0.2.1:0'
  for (const protocol of Object.keys(ports)) {
    const outcomes = [
      {},
      { plain: true },
      { anonymous: true },
      { plain: true, users: { a: 'b' } },
      { plain: true, anonymous: true },
    ]
    const codes = await Promise.all(outcomes.map((options) => codeOf(serve(peer, { protocol, listen, ...options }))))
    const [refused, passed] = ['InvalidOption', 'ListenFailed']
    assert.equal(codes, [refused, refused, protocol === 'sqs' ? passed : refused, passed, passed], protocol)
  }
  const codes = [false, true].map((plain) => codeOf(startGateway({ peer, listen, plain })))
  assert.equal(await Promise.all(codes), ['InvalidOption', 'ListenFailed'])
})

test('an anonymous listener keeps out web pages, and leaves the other listeners closed', async ({ use }) => {
  const peer = await peerOf(use)
  await peer.users.add('ann', { password: 'secret' })
  const paths = {
    sqs: '/?Action=ListQueues',
    'rabbitmq-api': '/api/queues',
    'schema-registry': '/subjects',
    'pulsar-admin': '/admin/v2/tenants',
  }
  for (const [protocol, path] of Object.entries(paths)) {
    const open = use(await serve(peer, { protocol, listen: '127.0.0.1:0', anonymous: true })).address
    const closed = use(await serve(peer, { protocol, listen: '127.0.0.1:0' })).address
    const statuses = [
      await statusOf(open, path),
      await statusOf(open, path, { origin: 'http://shop.example' }),
      await statusOf(open, path, { host: 'shop.example' }),
      await statusOf(closed, path),
    ]
    assert.equal(
      statuses.map((status) => status === 200),
      [true, false, false, false],
      protocol,
    )
  }
})

test('Kafka and Pulsar name the listeners that match the one through which the client came', async ({ use }) => {
  const { members } = use(await startCluster({ peers: 3, serve: ['kafka', 'pulsar', 'pulsar-admin'] }))
  const outer = { name: 'outer', listen: '127.0.0.1:0' }
  const servers = []
  for (const { peer } of members)
    servers.push(use(await serve(peer, { ...outer, protocol: 'kafka', advertise: 'localhost' })))
  const brokersAt = async (url) => {
    const admin = kafkaAt(url).admin()
    const { brokers } = await admin.describeCluster().finally(() => admin.disconnect())
    return brokers.map(({ host, port }) => `${host}:${port}`).sort()
  }
  const outerAddresses = servers.map(({ address }) => address.replace('127.0.0.1', 'localhost')).sort()
  await until(async () => (await brokersAt(servers[0].endpoint)).length === 3)
  assert.equal(await brokersAt(servers[0].endpoint), outerAddresses)
  assert.equal(await brokersAt(members[0].serves.kafka), members.map(({ serves }) => new URL(serves.kafka).host).sort())

  const [{ peer, serves }] = members
  use(await serve(peer, { ...outer, protocol: 'pulsar', advertise: 'pulsar.example:1' }))
  const { endpoint } = use(await serve(peer, { ...outer, protocol: 'pulsar-admin' }))
  const lookUp = async (url) => (await json(`${url}/lookup/v2/topic/persistent/public/default/t`)).brokerUrl
  assert.equal(
    [await lookUp(endpoint), await lookUp(serves['pulsar-admin'])],
    ['pulsar://pulsar.example:1', serves.pulsar],
  )
})

test.run()
