/** Definitions: export and apply, through the API and the command line. */

import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { SNS } from '@aws-sdk/client-sns'
import { SQS } from '@aws-sdk/client-sqs'
import { connect } from 'amqplib'
import { Kafka, logLevel } from 'kafkajs'
import * as assert from 'uvu/assert'
import { parse } from 'yaml'
import { applyDefinitions, definitionsOf } from '../../node/index.ts'
import { serve } from '../../node/serve.ts'
import { startCluster } from '../../node/testing.ts'
import { peerOf } from '../helper/mesh.ts'
import { Neighbourhood, ok } from '../helper/process.ts'
import { suite } from '../helper/suite.ts'
import { until } from '../helper/until.ts'

const test = suite('definitions')
const slow = { deadlineMs: 180_000 }
const rights = { configure: '.*', write: '.*', read: '.*' }
const record = (name, fields) => ({ format: 'avro', schema: { type: 'record', name, fields } })
const sqsAt = (endpoint, accessKeyId = 'x', secretAccessKey = 'x') =>
  new SQS({ endpoint, region: 'x', credentials: { accessKeyId, secretAccessKey } })
const snsAt = (endpoint, accessKeyId = 'x', secretAccessKey = 'x') =>
  new SNS({ endpoint, region: 'x', credentials: { accessKeyId, secretAccessKey } })
const kafkaAt = (url, sasl) => new Kafka({ brokers: [new URL(url).host], sasl, logLevel: logLevel.NOTHING })
const long = 'é'.repeat(120)

async function call(method, url, body) {
  const headers = { 'content-type': 'application/json', authorization: `Basic ${btoa('a:a')}` }
  const response = await fetch(url, { method, headers, body: JSON.stringify(body) })
  const text = await response.text()
  assert.ok(response.ok, `${url}: ${text}`)
  return text && JSON.parse(text)
}

/** Creates every kind of object, through the protocol that usually does. */
async function fill(use, { env, members: [{ peer, serves }] }) {
  const channel = await use(await connect(env.AMQP_URL)).createChannel()
  await channel.assertExchange('rest', 'fanout', { internal: true, durable: false })
  await channel.assertExchange('shop', 'topic', { alternateExchange: 'rest' })
  await channel.assertExchange(long, 'headers')
  await channel.assertQueue('orders', { messageTtl: 600_000, deadLetterExchange: long, maxPriority: 5 })
  await channel.assertQueue(long, { arguments: { 'x-queue-type': 'quorum', 'x-delivery-limit': 7 } })
  await channel.bindQueue('orders', 'shop', 'order.#')
  await channel.bindQueue(long, long, '', { 'x-match': 'any', size: 1 })
  await channel.bindExchange(long, 'shop', 'big.*')
  await channel.bindQueue((await channel.assertQueue('', { exclusive: true })).queue, 'shop', 'temporary')
  const sqs = sqsAt(serves.sqs)
  await sqs.createQueue({
    QueueName: 'mail.fifo',
    Attributes: { FifoQueue: 'true', DelaySeconds: '0' },
    tags: { a: 'b' },
  })
  await sqs.createQueue({ QueueName: 'inbox' })
  const sns = snsAt(serves.sqs)
  const { TopicArn } = await sns.createTopic({ Name: 'letters' })
  const Attributes = { RawMessageDelivery: 'true' }
  await sns.subscribe({ TopicArn, Protocol: 'sqs', Endpoint: 'arn:aws:sqs:x:000000000000:inbox', Attributes })
  const admin = kafkaAt(serves.kafka).admin()
  use(() => admin.disconnect())
  const configEntries = [{ name: 'cleanup.policy', value: 'compact' }]
  await admin.createTopics({ topics: [{ topic: 'prices', numPartitions: 2, configEntries }] })
  const [rabbitmq, pulsar] = [`${env.RABBITMQ_MANAGEMENT_URL}/api`, `${env.PULSAR_ADMIN_URL}/admin/v2`]
  await call('PUT', `${rabbitmq}/policies/%2F/short`, { pattern: '^ord', definition: { 'max-length': 90 } })
  await peer.tenants.create('acme', { administrators: ['ann'], maxQueues: 9 })
  await peer.namespaces.create('acme/eu', { maxConnections: 5 })
  await call('POST', `${pulsar}/namespaces/acme/eu/messageTTL`, 3_600)
  await call('PUT', `${pulsar}/persistent/acme/eu/clicks/partitions`, 2)
  await call('PUT', `${pulsar}/persistent/acme/eu/clicks/subscription/the%20billing`)
  const options = { fifo: true, visibilityMs: 4_000, maxReceives: 2, deadLetter: 'failed', maxLength: 50 }
  await peer.namespace('acme/eu').queue('jobs', options).configure({ backoffMs: 20, paused: true })
  await peer.subjects().bind('alarms', 'home/#', { where: "level = 'high'" })
  await peer.topic('news').configure({ retention: { maxRecords: 10 }, keep: 2 })
  await peer.log('prices').bind({ exchange: 'shop', route: 'price' })
  const schemas = peer.schemas()
  await schemas.register('gone', { format: 'json', schema: {} })
  await schemas.delete('gone')
  await schemas.register('z-money', record('Money', [{ name: 'cents', type: 'int' }]))
  const references = [{ name: 'Money', subject: 'z-money', version: 1 }]
  await schemas.setCompatibility('none', 'sales-value')
  await schemas.register('sales-value', { ...record('Sale', [{ name: 'sum', type: 'Money' }]), references })
  await call('POST', `${env.SCHEMA_REGISTRY_URL}/subjects/sales-value/versions`, { schema: '"string"' })
  await call('PUT', `${env.SCHEMA_REGISTRY_URL}/mode/z-money`, { mode: 'READONLY' })
  await schemas.setRequired('sales', true)
  await peer.users.add('ann', { password: 'secret', sqs: true, administrator: true })
  await peer.users.setRights('ann', '/', rights)
  await call('PUT', `${rabbitmq}/user-limits/ann/max-connections`, { value: 40 })
  const acl = { namespace: '/', user: 'ann', host: '*', resource: 'topic', name: 'hr', operation: 'read' }
  await peer.broker.users.addAcl({ ...acl, isPrefix: true, isAllowed: false })
}

test(
  'an export, applied through three peers at once, makes the same cluster',
  async ({ use }) => {
    const source = use(await startCluster({ peers: 3 }))
    await fill(use, source)
    const definitions = await definitionsOf(source.members[0].peer)
    const sections = `format tenants namespaces policies queues exchanges bindings subjectBindings topics logs
      subscriptions logBindings schemaSettings schemas requiredSchemas users permissions acls parameters`
    assert.equal(Object.keys(definitions), sections.split(/\s+/))
    assert.equal(await definitionsOf(source.members[2].peer), definitions)
    assert.equal(await applyDefinitions({ peer: source.members[1].peer, definitions }), { changes: [] })

    const peers = use(await startCluster({ peers: 3, serve: [] })).members.map(({ peer }) => peer)
    const { changes } = await applyDefinitions({ peer: peers[0], definitions, dryRun: true })
    assert.is(changes.length, Object.values(definitions).flat().length - 1)
    assert.equal(await definitionsOf(peers[0]), { format: 2 })
    await Promise.all(peers.map((peer) => applyDefinitions({ peer, definitions })))
    for (const peer of peers) assert.equal(await definitionsOf(peer), definitions)
    assert.equal(await applyDefinitions({ peer: peers[1], definitions }), { changes: [] })

    const [amqp, kafka, sqs] = await Promise.all(
      ['amqp', 'kafka', 'sqs'].map(async (protocol, at) =>
        use(await serve(peers[at], { protocol, listen: '127.0.0.1:0' })),
      ),
    )
    const channel = await use(await connect(`amqp://ann:secret@${amqp.address}`)).createConfirmChannel()
    await channel.assertQueue(long, { arguments: { 'x-queue-type': 'quorum', 'x-delivery-limit': 7 } })
    channel.publish('shop', 'order.new', Buffer.from('1'))
    for (const size of [1, '1']) channel.publish('shop', 'big.box', Buffer.from('2'), { headers: { size } })
    await channel.waitForConfirms()
    for (const queue of ['orders', long]) assert.is((await channel.checkQueue(queue)).messageCount, 1)
    const admin = kafkaAt(kafka.endpoint, { mechanism: 'scram-sha-512', username: 'ann', password: 'secret' }).admin()
    use(() => admin.disconnect())
    const resources = [{ type: 2, name: 'prices', configNames: ['cleanup.policy'] }]
    assert.is((await admin.describeConfigs({ resources })).resources[0].configEntries[0].configValue, 'compact')
    const client = sqsAt(sqs.endpoint, 'ann', 'secret')
    const { QueueUrl } = await client.getQueueUrl({ QueueName: 'mail.fifo' })
    await client.sendMessage({ QueueUrl, MessageBody: 'hi', MessageGroupId: 'g', MessageDeduplicationId: '1' })
    assert.is((await client.receiveMessage({ QueueUrl, WaitTimeSeconds: 20 })).Messages[0].Body, 'hi')
    assert.equal((await client.listQueueTags({ QueueUrl })).Tags, { a: 'b' })
    const TopicArn = 'arn:aws:sns:x:000000000000:letters'
    await snsAt(sqs.endpoint, 'ann', 'secret').publish({ TopicArn, Message: 'raw' })
    assert.is((await client.receiveMessage({ QueueUrl: 'inbox', WaitTimeSeconds: 20 })).Messages[0].Body, 'raw')
    const framed = Uint8Array.of(0, 0, 0, 0, 3, 14)
    assert.equal(await peers[2].schemas().decode('sales', [{ value: framed }]), ['{"sum":{"cents":7}}'])
    const { settings } = await peers[2].namespace('acme/eu').queue('jobs', { fifo: true }).stats()
    assert.equal([settings.visibilityMs, settings.maxReceives, settings.maxLength], [4_000, 2, 50])
    assert.is(settings.deadLetter, 'failed')
  },
  slow,
)

const shop = `x-patient: &patient { visibilityMs: 30000, maxReceives: 9 }
queues:
  - { <<: *patient, name: orders, maxLength: 2, overflow: reject-publish }
logs:
  - { name: events, partitions: 2, compact: true }
subscriptions:
  - { log: events, name: billing, from: earliest }
schemas:
  - { subject: events-value, format: avro, schema: '"int"' }
users:
  - { name: ann, password: one }
permissions:
  - { user: ann, read: '.*' }
`

test(
  'a second file changes only what it names, and a reset restores the first',
  async ({ use }) => {
    const { members, reset } = use(await startCluster({ serve: [], definitions: parse(shop, { merge: true }) }))
    const [{ peer }] = members
    const apply = async (text) => (await applyDefinitions({ peer, definitions: parse(text, { merge: true }) })).changes
    assert.equal(await apply(shop), [])
    const queue = peer.queue('orders')
    for (const value of [1, 2]) await queue.send(value)
    assert.is(await queue.send(3).catch(({ code }) => code), 'QueueTooLong')
    const more = `{ queues: [{ name: orders, maxLength: 3 }], logs: [{ name: events, partitions: 3 }],
      users: [{ name: ann, password: two }] }`
    const shown = (await apply(more)).map(({ action, name, fields }) => `${action} ${name} ${fields}`)
    assert.equal(shown, ['change orders maxLength', 'change events partitions', 'change ann password'])
    await queue.send(3)
    const { ready, settings } = await queue.stats()
    assert.equal([ready, settings.maxLength, settings.maxReceives], [3, 3, 9])
    assert.equal([(await peer.logs())[0].partitions, (await peer.log('events').settings()).compact], [3, true])
    assert.equal(await apply(more), [])
    await reset()
    assert.equal([await apply(shop), (await peer.queue('orders').stats()).ready], [[], 0])
  },
  slow,
)

test('SQS receives from a queue that a reset has defined again', async ({ use }) => {
  const { members, reset } = use(await startCluster({ serve: ['sqs'], definitions: { queues: [{ name: 'jobs' }] } }))
  const sqs = sqsAt(members[0].serves.sqs)
  for (const MessageBody of 'abc') {
    await sqs.sendMessage({ QueueUrl: 'jobs', MessageBody })
    assert.is((await sqs.receiveMessage({ QueueUrl: 'jobs', WaitTimeSeconds: 5 })).Messages[0].Body, MessageBody)
    await reset()
  }
})

test("a policy from a file has RabbitMQ's keys in the management API", async ({ use }) => {
  const policies = [{ name: 'short', pattern: '^a', maxLength: 5, maxReceives: 3, deadLetter: { exchange: 'dead' } }]
  const { env } = use(await startCluster({ serve: ['rabbitmq-api'], definitions: { policies } }))
  const definition = { 'max-length': 5, 'delivery-limit': 2, 'dead-letter-exchange': 'dead' }
  assert.equal(await call('GET', `${env.RABBITMQ_MANAGEMENT_URL}/api/policies`), [
    { vhost: '/', name: 'short', pattern: '^a', definition, priority: 0, 'apply-to': 'queues' },
  ])
})

test(
  'AMQP and SQS clients find the settings of a file, and cannot contradict them',
  async ({ use }) => {
    const definitions = parse(`queues:
      - { name: plain }
      - { name: short, maxLength: 1000, overflow: reject-publish }
      - { name: mail, maxReceives: 3, deadLetterQueue: failed, visibilityMs: 2000 }
      - { name: votes, maxReceives: 4 }
      - { name: sums.fifo, fifo: true }`)
    const { env, members } = use(await startCluster({ peers: 3, serve: ['amqp', 'sqs'], definitions }))
    const [{ peer, serves }] = members
    const connection = use(await connect(env.AMQP_URL))
    const channel = await connection.createConfirmChannel()
    await channel.assertQueue('plain')
    for (const text of 'ab') channel.sendToQueue('plain', Buffer.from(text))
    await channel.waitForConfirms()
    for (let i = 0; i < 8; i++) {
      const message = await channel.get('plain')
      assert.is(String(message.content), 'a')
      channel.nack(message)
    }
    await channel.assertQueue('short', { maxLength: 1_000 })
    await channel.assertQueue('votes', { arguments: { 'x-queue-type': 'quorum' } })
    const other = (await connection.createChannel()).on('error', () => {})
    assert.is(await other.assertQueue('short', { maxLength: 2 }).catch(({ code }) => code), 406)

    const sqs = sqsAt(serves.sqs)
    const RedrivePolicy = '{"deadLetterTargetArn":"arn:aws:sqs:x:000000000000:failed","maxReceiveCount":3}'
    const failed = await sqs.createQueue({ QueueName: 'failed' })
    const { QueueUrl } = await sqs.createQueue({
      QueueName: 'mail',
      Attributes: { RedrivePolicy, VisibilityTimeout: '2' },
    })
    assert.equal((await sqs.listDeadLetterSourceQueues(failed)).queueUrls, [QueueUrl])
    const refusal = await sqs.createQueue({ QueueName: 'mail', Attributes: { VisibilityTimeout: '9' } }).catch(String)
    assert.match(refusal, 'different value for attribute VisibilityTimeout')
    const Attributes = { FifoQueue: 'true', ContentBasedDeduplication: 'true' }
    const sums = await sqs.createQueue({ QueueName: 'sums.fifo', Attributes })
    await sqs.sendMessage({ QueueUrl: sums.QueueUrl, MessageBody: '1', MessageGroupId: 'g' })

    assert.equal(await applyDefinitions({ peer, definitions }), { changes: [] })
    const stale = { queues: [{ name: 'failed', expiresMs: 60_000 }, { name: 'more' }] }
    assert.match(await applyDefinitions({ peer, definitions: stale }).catch(String), 'a client has declared the queue')
    const { changes } = await applyDefinitions({ peer, definitions: stale, skipConflicts: true })
    assert.equal(
      changes.map(({ action }) => action),
      ['skip', 'create'],
    )
    await channel.assertExchange('shop', 'topic')
    const exported = {
      exchanges: [{ name: 'shop', vhost: '/', type: 'direct', durable: true }],
      queues: ['short', 'new'].map((name) => ({ name, vhost: '/', durable: true, arguments: { 'x-max-length': 2 } })),
    }
    assert.match(await applyDefinitions({ peer, definitions: exported }).catch(String), 'exists with other settings')
    const { imported } = await applyDefinitions({ peer, definitions: exported, skipConflicts: true })
    assert.equal([imported.queues, imported.skipped.map(({ name }) => name)], [1, ['shop', 'short']])
  },
  slow,
)

test(
  'a mistake anywhere changes nothing, and the error names its place',
  async ({ use }) => {
    const [{ peer }] = use(await startCluster({ serve: [], definitions: parse(shop, { merge: true }) })).members
    const before = await definitionsOf(peer)
    const twice = { name: 'a', type: 'direct' }
    const wrong = {
      quees: { quees: [] },
      format: { format: 3 },
      'queues[0].maxLenght': { queues: [{ name: 'a', maxLenght: 1 }] },
      'queues[0].name': { queues: [{ name: 'a'.repeat(256) }] },
      'queues[0].visibilityMs': { queues: [{ name: 'a', visibilityMs: 1 }] },
      'queues[0].fifo': { queues: [{ name: 'orders', fifo: true }] },
      'policies[0].pattern': { policies: [{ name: 'a', pattern: '(' }] },
      'exchanges[1]': { exchanges: [twice, twice] },
      'bindings[0].source': { bindings: [{ source: 'none', queue: 'orders' }] },
      'bindings[0].headers': { exchanges: [twice], bindings: [{ source: 'a', queue: 'orders', headers: { a: 'b' } }] },
      'subjectBindings[0]': { subjectBindings: [{ filter: 'a', queue: 'orders', selector: 'a =' }] },
      'logs[0].partitions': { logs: [{ name: 'events', partitions: 1 }] },
      'subscriptions[0].log': { subscriptions: [{ log: 'none', name: 'a' }] },
      'schemas[0]': { schemas: [{ subject: 'a', format: 'avro', schema: '"integer"' }] },
      'schemas[1]': { schemas: ['"int"', '"string"'].map((schema) => ({ subject: 'a', format: 'avro', schema })) },
      'requiredSchemas[0].name': { requiredSchemas: [{ name: 'orders' }] },
      'users[0].password': { users: [{ name: 'bob', password: 1234 }] },
      'users[0].sqs': { users: [{ name: 'ann', sqs: true }] },
      'permissions[0].read': { permissions: [{ user: 'ann', read: '(' }] },
      'parameters[0].value': { parameters: [{ kind: 'userLimit', names: ['ann', 'max-channels'], value: 'a' }] },
    }
    for (const [place, more] of Object.entries(wrong)) {
      const error = await applyDefinitions({ peer, definitions: { tenants: [{ name: 'new' }], ...more } }).catch(
        (e) => e,
      )
      assert.equal([error.code, error.data?.option], ['InvalidOption', place], error.stack)
    }
    assert.equal(await definitionsOf(peer), before)
  },
  slow,
)

test(
  'three peers start with one file, which outlives a kill',
  async (tools) => {
    const here = new Neighbourhood(tools)
    const fileOf = (name, text) => {
      writeFileSync(join(here.root, name), text)
      return join(here.root, name)
    }
    const file = fileOf('shop.yaml', Buffer.from(`\ufeff${shop.replaceAll('\n', '\r\n')}`, 'utf16le'))
    const start = (more) => Promise.all(['a', 'b', 'c'].map((name) => here.up(name, ['--expect-peers', '3', ...more])))
    const first = await start(['--definitions', file])
    const exported = String((await ok(first[0].run(['export']))).stdout)
    assert.is(parse(exported).logs[0].partitions, 2)
    await Promise.all(first.map((peer) => peer.kill()))
    const [a, b] = await start([])
    await until(async () => String((await b.run(['export'])).stdout) === exported, 60_000)
    assert.match((await ok(a.run(['apply', fileOf('again.yaml', exported)]))).stderr, 'made 0 changes')
    const bad = await a.run(['apply', fileOf('bad.yaml', shop.replace('partitions: 2', 'partitions: two'))])
    assert.equal(
      [bad.code, /bad\.yaml:5: logs\[0\]\.partitions: expected number/.test(bad.stderr)],
      [2, true],
      bad.stderr,
    )
    const rabbitmq = fileOf('rabbit.json', JSON.stringify({ queues: [{ name: 'old', vhost: '/', durable: true }] }))
    assert.match((await ok(a.run(['apply', rabbitmq, '--dry-run']))).stderr, 'would import 0 exchanges, 1 queue')
    assert.is(String((await a.run(['export'])).stdout), exported)
    await ok(a.run(['apply', rabbitmq]))
    assert.match(String((await b.run(['export'])).stdout), 'name: old')
  },
  slow,
)

test('an export of format 1 keeps the defaults of its queues, and its engines are ignored', async ({ use }) => {
  const peer = await peerOf(use)
  const namespaces = [{ name: 'shop', queueEngine: 'log' }]
  const queues = [{ name: 'jobs', engine: 'classic', quorum: true }]
  await applyDefinitions({ peer, definitions: { format: 1, namespaces, queues } })
  assert.equal(await peer.queue('jobs').configure(), { maxReceives: 0, keepPlace: true })
})

test('a queue in a file takes the settings of `peer.queue()`', async ({ use }) => {
  const peer = await peerOf(use)
  const settings = { deadLetter: 'failed', visibilityMs: 5_000, backoffMs: 100, paused: true, fifo: true }
  const definitions = { queues: [{ name: 'jobs', ...settings }, { name: 'plain' }] }
  await applyDefinitions({ peer, definitions })
  assert.equal(await peer.queue('jobs').configure(), settings)
  assert.equal(await peer.queue('plain').configure(), {})
  assert.equal((await applyDefinitions({ peer, definitions })).changes, [])
})

test.run()
