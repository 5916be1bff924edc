/** Two tenants on three peers: what each can reach through the protocols, and their quotas. */
import { SQS } from '@aws-sdk/client-sqs'
import { connect } from 'amqplib'
import { Kafka, logLevel } from 'kafkajs'
import * as assert from 'uvu/assert'
import { serveAmqp } from '../../node/amqp.ts'
import { storedNameOf } from '../../node/base/wire/namespace.ts'
import { serveKafka } from '../../node/kafka.ts'
import { serveMqtt } from '../../node/mqtt.ts'
import { serveOpenWire } from '../../node/openwire.ts'
import { serveSchemaRegistry } from '../../node/schema-registry.ts'
import { serveSqs } from '../../node/sqs.ts'
import { serveStomp } from '../../node/stomp.ts'
import { codeOf } from '../helper/mesh.ts'
import { suite } from '../helper/suite.ts'
import { until } from '../helper/until.ts'
import { connectionTo } from './amqp10/client.ts'
import { TestClient as MqttClient } from './mqtt/client.ts'
import { Client as OpenWireClient } from './openwire/client.ts'
import { PulsarClient } from './pulsar/client.ts'
import { adminOf, clusterOf, socketOf, statusOf, textsOf } from './pulsar-admin/client.ts'
import { StompClient } from './stomp/client.ts'

const test = suite('tenants')
const slow = { deadlineMs: 90_000 }
const all = { configure: '.*', write: '.*', read: '.*' }
const password = 'secret'
/** Both tenants have an SQS account with this number. */
const account = '111122223333'
const failureOf = (call) =>
  call.then(
    () => 'accepted',
    (error) => `${error.name}: ${error.message ?? error.description}`,
  )

/** Alice administers `acme` and works in `acme/shop`. Bob does the same in `zeta`. */
async function worldOf(use, quota = {}) {
  const cluster = await clusterOf(use)
  const [{ users, tenants, namespaces }, peer] = cluster.peers
  for (const [name, tenant] of [
    ['alice', 'acme'],
    ['bob', 'zeta'],
  ]) {
    await users.add(name, { password })
    await tenants.create(tenant, { administrators: [name], ...(tenant === 'acme' && quota) })
    await namespaces.create(`${tenant}/shop`)
    await users.setRights(name, `${tenant}/shop`, all)
    await users.add(`${name}-sqs`, { password, sqs: true })
    await users.setRights(`${name}-sqs`, `${tenant}/${account}`, all)
  }
  const hasTenants = async (each) =>
    (await each.tenants.list()).filter(({ administrators }) => administrators.length > 0).length === 2
  const knowsAll = async (each) => (await each.users.list()).filter(({ rights }) => rights.length > 0).length === 4
  for (const each of cluster.peers)
    await until(async () => (await knowsAll(each)) && (await hasTenants(each)), 10_000, 'the users and tenants')
  const serve = async (start) => use(await start({ peer, listen: '127.0.0.1:0' }))
  const pulsarOf = (name, at = 1) => PulsarClient.open(use, cluster.brokers[at], { token: `${name}:${password}` })
  return { ...cluster, serve, pulsarOf }
}

function sqsOf(use, { endpoint }, user) {
  const credentials = { accessKeyId: `${user}-sqs`, secretAccessKey: password }
  const client = new SQS({ endpoint, region: 'eu-west-1', credentials, maxAttempts: 1 })
  use(() => client.destroy())
  return client
}

async function amqpOf(use, { address }, user, namespace) {
  const connection = await connect(`amqp://${user}:${password}@${address}/${encodeURIComponent(namespace)}`)
  use(() => connection.close().catch(() => undefined))
  return (await connection.on('error', () => undefined).createConfirmChannel()).on('error', () => undefined)
}

test(
  "a tenant neither sees nor reaches another tenant's topics, schemas and stats",
  async ({ use }) => {
    const { peers, admins, serve, pulsarOf } = await worldOf(use)
    const topic = 'persistent://acme/shop/orders'
    const schema = { name: 'orders', type: 1, data: Buffer.alloc(0) }
    const [alice, bob] = [await pulsarOf('alice', 0), await pulsarOf('bob')]
    await alice.consumer(topic, 's', { permits: 0 })
    await (await alice.producer(topic)).send('private')
    await peers[0].namespace('acme/shop').queue('jobs', { codec: 'text' }).send('private')
    await (await pulsarOf('alice')).request('partitions', { topic })
    const stored = storedNameOf('acme/shop', 'orders')

    const registry = await serve(serveSchemaRegistry)
    const registryOf = (name) => async (path, body?) => {
      const headers = { authorization: `Basic ${btoa(`${name}:${password}`)}` }
      const method = body ? 'POST' : 'GET'
      const response = await fetch(`${registry.endpoint}/${path}`, { method, headers, body: JSON.stringify(body) })
      return response.ok ? response.json() : response.status
    }
    const { id } = await registryOf('alice')('subjects/orders-value/versions', { schema: '"string"' })
    assert.equal(await registryOf('alice')('subjects'), ['orders-value'])
    assert.equal(await registryOf('bob')('subjects'), [])
    for (const path of [`schemas/ids/${id}`, 'subjects/orders-value/versions', `subjects/${stored}-value/versions`])
      assert.is(await registryOf('bob')(path), 404, path)

    // The answer is the same for a topic that does not exist, so it reveals no names.
    for (const name of [topic, 'persistent://acme/shop/none', 'persistent://acme/none/none', stored]) {
      const requests = [
        bob.producer(name),
        bob.consumer(name, 's'),
        ...['lookup', 'partitions', 'getSchema'].map((command) => bob.request(command, { topic: name })),
        bob.request('addSchema', { topic: name, schema }),
      ]
      assert.equal(await Promise.all(requests.map(codeOf)), Array(6).fill('AuthorizationError'), name)
    }
    assert.is(await codeOf(bob.request('topics', { namespace: 'acme/shop' })), 'AuthorizationError')
    const watching = bob.request('watch', { watcherId: 1, namespace: 'acme/shop', pattern: '.*' })
    assert.is(await codeOf(watching), 'AuthorizationError')
    assert.is((await bob.request('topics', { namespace: 'zeta/shop' })).topics, undefined)

    const path = 'persistent/acme/shop/orders'
    const reads = [
      'stats',
      'partitioned-stats',
      'subscriptions',
      'lastMessageId',
      'subscription/s/position/1',
      'retention',
      'internalStats',
      'examinemessage',
      'messageid/0',
      'ledger/0/entry/0',
    ]
    const lines = [
      ...reads.map((end) => `GET ${path}/${end}`),
      ...['terminate', 'subscription/s/skip_all', 'subscription/s/resetcursor/0'].map((end) => `POST ${path}/${end}`),
      ...['unload', 'subscription/new'].map((end) => `PUT ${path}/${end}`),
      ...[`DELETE ${path}?force=true`, `DELETE ${path}/subscription/s?force=true`, `GET /lookup/v2/topic/${path}`],
      ...['POST namespaces/acme/shop/clearBacklog', 'GET namespaces/acme/shop/permissions', 'GET tenants/acme'],
    ]
    for (const line of lines) assert.is(await adminOf(admins[1], `bob:${password}`)(line), 401, line)
    for (const kind of [`producer/${path}`, `consumer/${path}/s`, `reader/${path}`]) {
      assert.is(await statusOf(socketOf(use, admins[2], `${kind}?token=bob:${password}`)), 403, kind)
      assert.is(await statusOf(socketOf(use, admins[2], kind)), 401, kind)
    }

    const { address } = await serve(serveKafka)
    const topicsOf = async (username) => {
      const sasl = { mechanism: 'plain', username, password }
      const admin = new Kafka({ brokers: [address], sasl, logLevel: logLevel.NOTHING, retry: { retries: 0 } }).admin()
      use(() => admin.disconnect())
      const offsets = await Promise.all(
        ['orders', stored].map((name) => failureOf(admin.fetchTopicMetadata({ topics: [name] }))),
      )
      return { names: await admin.listTopics(), found: offsets.map((each) => each === 'accepted') }
    }
    assert.equal(await topicsOf('bob'), { names: [], found: [false, false] })
    assert.equal(await topicsOf('alice'), { names: ['orders'], found: [true, false] })

    const [amqp, mqtt, stomp] = [await serve(serveAmqp), await serve(serveMqtt), await serve(serveStomp)]
    const logins = {
      'AMQP 0-9-1': (user) => amqpOf(use, amqp, user, 'acme/shop'),
      'AMQP 1.0': async (username) => {
        const connection = use(await connectionTo(amqp.address, { username, password, hostname: 'vhost:acme/shop' }))
        // The protocol refuses a connection by opening and closing it.
        const sender = connection.open_sender('jobs')
        await until(() => sender.sendable() || !connection.is_open(), 10_000, 'credit or the end')
        assert.ok(connection.is_open())
      },
      STOMP: async (login) => {
        const client = new StompClient(use, stomp.address)
        client.write('CONNECT', { 'accept-version': '1.2', login, passcode: password, host: 'vhost:acme/shop' })
        await until(() => client.frames.length > 0, 10_000, 'a frame')
        assert.is(client.frames[0].command, 'CONNECTED')
      },
      MQTT: async (user) => {
        const client = await MqttClient.connect(mqtt.address, { username: `acme/shop:${user}`, password })
        use(() => client.socket.destroy())
        assert.is(client.connack.reasonCode, 0)
      },
    }
    for (const [protocol, logIn] of Object.entries(logins)) {
      assert.is(await failureOf(logIn('alice')), 'accepted', protocol)
      assert.is.not(await failureOf(logIn('bob')), 'accepted', protocol)
    }
    for (const name of ['jobs', storedNameOf('acme/shop', 'jobs')])
      assert.match(await failureOf((await amqpOf(use, amqp, 'bob', 'zeta/shop')).checkQueue(name)), 'NOT_FOUND')

    const sqs = await serve(serveSqs)
    const { QueueUrl } = await sqsOf(use, sqs, 'alice').createQueue({ QueueName: 'jobs' })
    assert.is(QueueUrl, `${sqs.endpoint}/${account}/jobs`)
    assert.equal((await sqsOf(use, sqs, 'alice').listQueues({})).QueueUrls, [QueueUrl])
    assert.is((await sqsOf(use, sqs, 'bob').listQueues({})).QueueUrls, undefined)
    const receive = (url) => failureOf(sqsOf(use, sqs, 'bob').receiveMessage({ QueueUrl: url }))
    assert.match(await receive(QueueUrl), /^QueueDoesNotExist/)
    assert.match(await receive(`/000000000000/${storedNameOf(`acme/${account}`, 'jobs')}`), /^AccessDenied/)

    // A JMS client works in its user's namespace, so the same name is another queue for Bob.
    const openWire = await serve(serveOpenWire)
    await peers[1].namespace('zeta/shop').queue('jobs', { codec: 'text' }).send('own')
    for (const [userName, text] of [
      ['bob', 'own'],
      ['alice', 'private'],
    ]) {
      const client = use(await OpenWireClient.connect(openWire.address, { userName, password }))
      assert.equal(await (await client.consume('jobs')).take(1), [text])
    }

    const reader = await socketOf(use, admins[2], `reader/${path}?messageId=earliest`, {
      authorization: `Bearer alice:${password}`,
    })
    assert.equal(textsOf(await reader.take(1)), ['private'])
    const stats = await adminOf(admins[1], `alice:${password}`)(`GET ${path}/stats`)
    assert.equal([stats.msgInCounter, stats.subscriptions.s.msgBacklog], [1, 1])
  },
  slow,
)

test(
  "a tenant's administrator grants and revokes permissions in its namespaces",
  async ({ use }) => {
    const { peers, admins, pulsarOf } = await worldOf(use)
    await peers[1].users.add('carol', { password })
    const [alice, carol] = ['alice', 'carol'].map((name) => adminOf(admins[1], `${name}:${password}`))
    const [permissions, topic] = ['namespaces/acme/shop/permissions', 'persistent://acme/shop/t']
    assert.is(await alice(`POST ${permissions}/bob`, ['consume']), 401)
    assert.is(await alice(`POST ${permissions}/nobody`, ['consume']), 404)
    assert.is(await alice(`POST ${permissions}/carol`, ['produce']), 204)
    assert.equal((await alice(`GET ${permissions}`)).carol, ['produce'])
    const client = await pulsarOf('carol')
    assert.is(await codeOf(client.producer(topic)), 'AuthorizationError')
    assert.is(await alice('POST namespaces/acme/shop/autoTopicCreation', { allowAutoTopicCreation: true }), 204)
    await (await client.producer(topic)).send('allowed')
    assert.is(await codeOf(client.consumer(topic, 's')), 'AuthorizationError')
    assert.is((await carol('GET persistent/acme/shop/t/stats')).msgInCounter, 1)
    for (const line of [
      'PUT persistent/acme/shop/t/subscription/s',
      'DELETE persistent/acme/shop/t',
      `GET ${permissions}`,
    ])
      assert.is(await carol(line), 401, line)
    const socket = await socketOf(use, admins[1], `producer/persistent/acme/shop/t?token=carol:${password}`)
    assert.is(await alice(`DELETE ${permissions}/carol`), 204)
    await until(() => client.isClosed, 10_000, 'the end of the connection')
    assert.is(await socket.closed, 1001)
  },
  slow,
)

test(
  "the limits on connections and queues count all of a tenant's namespaces and peers",
  async ({ use }) => {
    const { peers, admins, serve, pulsarOf } = await worldOf(use, { maxConnections: 2, maxQueues: 1 })
    await peers[1].namespaces.create('acme/other')
    const amqp = await serve(serveAmqp)
    const channel = await amqpOf(use, amqp, 'alice', 'acme/other')
    const first = await pulsarOf('alice', 0)
    for (const name of ['shop/a', 'shop/b']) await first.producer(`persistent://acme/${name}`)
    const second = await pulsarOf('alice', 2)
    assert.match(await failureOf(second.producer('persistent://acme/shop/a')), 'quota')
    assert.match(await failureOf(second.consumer('persistent://acme/shop/a', 's')), 'quota')
    assert.is(await statusOf(socketOf(use, admins[1], `producer/persistent/acme/shop/a?token=alice:${password}`)), 412)
    assert.is.not(await failureOf(amqpOf(use, amqp, 'alice', 'acme/shop')), 'accepted')
    await (await (await pulsarOf('bob')).producer('persistent://zeta/shop/a')).send('unaffected')
    first.socket.destroy()
    await until(async () => (await codeOf(second.producer('persistent://acme/shop/a'))) === 'none', 10_000, 'a place')

    const sqs = await serve(serveSqs)
    await channel.assertQueue('one')
    assert.match(await failureOf(sqsOf(use, sqs, 'alice').createQueue({ QueueName: 'two' })), /limit|quota/i)
    await sqsOf(use, sqs, 'bob').createQueue({ QueueName: 'two' })
  },
  slow,
)

test(
  'a tenant over its rate waits in Pulsar, SQS and AMQP, while another tenant goes on',
  async ({ use }) => {
    const { peers, admins, serve, pulsarOf } = await worldOf(use, { maxBytesPerSecond: 1_000 })
    const large = 'x'.repeat(200_000)
    const [sqs, amqp] = [await serve(serveSqs), await serve(serveAmqp)]
    const sendersOf = async (user, namespace) => {
      const producer = await (await pulsarOf(user)).producer(`persistent://${namespace}/t`)
      const socket = await socketOf(use, admins[1], `producer/persistent/${namespace}/t?token=${user}:${password}`)
      const [client, channel] = [sqsOf(use, sqs, user), await amqpOf(use, amqp, user, namespace)]
      const { QueueUrl } = await client.createQueue({ QueueName: 'q' })
      await channel.assertQueue('q')
      const ask = (message) => new Promise((resolve) => socket.socket.once('message', resolve).send(message))
      return {
        pulsar: () => producer.send(large),
        webSocket: () => ask(JSON.stringify({ payload: large })),
        sqs: () => client.sendMessage({ QueueUrl, MessageBody: large }),
        amqp: () => new Promise((resolve) => channel.sendToQueue('q', Buffer.from(large), {}, resolve)),
      }
    }
    const [acme, zeta] = [await sendersOf('alice', 'acme/shop'), await sendersOf('bob', 'zeta/shop')]
    // A message costs 200 seconds of the rate, so no second message can be stored during this test.
    const finished = []
    for (const [protocol, send] of Object.entries(acme))
      send()
        .then(send)
        .then(
          () => finished.push(protocol),
          () => undefined,
        )
    for (let round = 0; round < 5; round++) await Promise.all(Object.values(zeta).map((send) => send()))
    assert.equal(finished, [])
    await peers[0].tenants.configure('acme', { maxBytesPerSecond: null })
    await until(() => finished.length === 4, 20_000, 'the senders to go on without the limit')
  },
  slow,
)

test(
  'a tenant over its storage is refused through SQS and Pulsar, until the limit is raised',
  async ({ use }) => {
    const { peers, serve, pulsarOf } = await worldOf(use, { maxStorageBytes: 1_000 })
    const sqs = sqsOf(use, await serve(serveSqs), 'alice')
    const { QueueUrl } = await sqs.createQueue({ QueueName: 'q' })
    const send = () => failureOf(sqs.sendMessage({ QueueUrl, MessageBody: crypto.randomUUID().repeat(20) }))
    await until(async () => (await send()).startsWith('OverLimit'), 20_000, 'the refusal')
    const client = await pulsarOf('alice')
    assert.is(await codeOf(client.producer('persistent://acme/shop/t')), 'ProducerBlockedQuotaExceededException')
    await (await (await pulsarOf('bob')).producer('persistent://zeta/shop/t')).send('unaffected')
    await peers[0].tenants.configure('acme', { maxStorageBytes: 1e9 })
    await until(async () => (await send()) === 'accepted', 20_000, 'a message')
    await (await client.producer('persistent://acme/shop/t')).send('accepted')
  },
  slow,
)

test(
  "a tenant's administrator cannot attract the messages of another tenant's Kafka clients by a grant",
  async ({ use }) => {
    const { peers, admins, serve } = await worldOf(use)
    const { users } = peers[0]
    const grant = (user) =>
      adminOf(admins[0], `alice:${password}`)(`POST namespaces/acme/shop/permissions/${user}`, ['produce'])
    await users.clearRights('bob', 'zeta/shop')
    assert.is(await grant('bob'), 401)
    await users.add('carol', { password })
    assert.is(await grant('carol'), 204)
    await users.setRights('carol', 'zeta/shop', all)

    const [kafka, registry] = [await serve(serveKafka), await serve(serveSchemaRegistry)]
    const sasl = { mechanism: 'plain', username: 'carol', password }
    const options = { brokers: [kafka.address], sasl, logLevel: logLevel.NOTHING, retry: { retries: 0 } }
    const producer = new Kafka(options).producer()
    use(() => producer.disconnect())
    assert.match(await failureOf(producer.connect()), 'Authentication')
    const headers = { authorization: `Basic ${btoa(`carol:${password}`)}` }
    assert.match(await (await fetch(`${registry.endpoint}/subjects`, { headers })).text(), 'several tenants')
    await users.clearRights('carol', 'acme/shop')
    assert.is(await failureOf(producer.connect()), 'accepted')
  },
  slow,
)

test.run()
