/** Programs use three peers with KafkaJS. */

import { readFileSync } from 'node:fs'
import { isDeepStrictEqual } from 'node:util'
import kafkajs, { type KafkaConfig, type SASLOptions } from 'kafkajs'
import * as assert from 'uvu/assert'
import { certificates } from '../../gateway/certificates.ts'
import { suite, type TestTools } from '../../helper/suite.ts'
import { until } from '../../helper/until.ts'
import { clusterOf, createUser, overTls } from './cluster.ts'

const { AclOperationTypes, AclPermissionTypes, AclResourceTypes, ResourcePatternTypes } = kafkajs
const { CompressionTypes, Kafka, logLevel } = kafkajs
const test = suite('client')
const limits = { deadlineMs: 120_000 }
const waitMs = 60_000

function clientOf({ use }: TestTools, config: KafkaConfig) {
  const kafka = new Kafka({ logLevel: logLevel.NOTHING, ...config })
  const connected = async <C extends Pick<kafkajs.Admin, 'connect' | 'disconnect'>>(client: C) => {
    use(() => client.disconnect())
    await client.connect()
    return client
  }
  return {
    admin: () => connected(kafka.admin()),
    producer: (options: kafkajs.ProducerConfig) => connected(kafka.producer(options)),
    async member(groupId: string, topic: string) {
      const consumer = await connected(kafka.consumer({ groupId, heartbeatInterval: 200, maxWaitTimeInMs: 200 }))
      const member = { values: [] as string[], partitions: [] as number[] }
      consumer.on(consumer.events.GROUP_JOIN, ({ payload }) => {
        member.partitions = payload.memberAssignment[topic] ?? []
      })
      await consumer.subscribe({ topic, fromBeginning: true })
      await consumer.run({ eachMessage: async ({ message }) => void member.values.push(String(message.value)) })
      return member
    },
  }
}

test(
  'KafkaJS produces, shares a topic in a group and commits transactions',
  async (tools) => {
    const client = clientOf(tools, { brokers: (await clusterOf(tools)).brokers })
    const admin = await client.admin()
    await admin.createTopics({
      topics: [{ topic: 'orders', numPartitions: 4, replicationFactor: 3 }, { topic: 'bills' }],
    })
    const committed = async (groupId: string) => {
      const [topic] = await admin.fetchOffsets({ groupId, topics: ['orders'] })
      return topic?.partitions.reduce((sum, { offset }) => sum + Math.max(0, Number(offset)), 0)
    }
    const members = [await client.member('billing', 'orders'), await client.member('billing', 'orders')]
    await until(() => members.every(({ partitions }) => partitions.length === 2), waitMs)

    const values = Array.from({ length: 100 }, (_, at) => `order ${at}`)
    const messages = values.map((value) => ({ key: value, value }))
    await (await client.producer({ idempotent: true })).send({
      topic: 'orders',
      compression: CompressionTypes.GZIP,
      messages,
    })
    await until(async () => (await committed('billing')) === values.length, waitMs)
    assert.equal(members.flatMap((member) => member.values).sort(), values.sort())

    const producer = await client.producer({ transactionalId: 'biller', idempotent: true, maxInFlightRequests: 1 })
    for (const [value, offset] of [['first', '1'], ['aborted', '9'], ['last']] as const) {
      const transaction = await producer.transaction()
      await transaction.send({ topic: 'bills', messages: [{ value }] })
      if (offset !== undefined) {
        const topics = [{ topic: 'orders', partitions: [{ partition: 0, offset }] }]
        await transaction.sendOffsets({ consumerGroupId: 'copier', topics })
      }
      await (value === 'aborted' ? transaction.abort() : transaction.commit())
    }
    const reader = await client.member('reader', 'bills')
    await until(() => reader.values.includes('last'), waitMs)
    assert.equal(reader.values, ['first', 'last'])
    assert.is(await committed('copier'), 1)
  },
  limits,
)

test(
  'KafkaJS logs in over TLS with PLAIN and SCRAM, and is refused with a wrong password or without one',
  async (tools) => {
    const cluster = await clusterOf(tools, overTls)
    await createUser(cluster, 'alice')
    const config = { brokers: cluster.brokers, ssl: { ca: readFileSync(certificates.old.cert) } }
    const clientWith = (mechanism: string, password: string) =>
      clientOf(tools, { ...config, sasl: { mechanism, username: 'alice', password } as SASLOptions })
    const mechanisms = ['plain', 'scram-sha-256', 'scram-sha-512']
    for (const mechanism of mechanisms) {
      const producer = await clientWith(mechanism, 'password of alice').producer({})
      await producer.send({ topic: 'logins', messages: [{ value: mechanism }] })
      assert.match(await clientWith(mechanism, 'wrong').admin().then(String, String), 'Invalid username or password')
    }
    const anonymous = await clientOf(tools, { ...config, retry: { retries: 0 } }).admin()
    assert.match(await anonymous.listTopics().then(String, String), 'Closed connection')
    const reader = await clientWith('scram-sha-512', 'password of alice').member('audit', 'logins')
    await until(() => reader.values.length >= mechanisms.length, waitMs)
    assert.equal(reader.values, mechanisms)
  },
  limits,
)

test(
  'KafkaJS changes the entries for one type of resource without changing the others',
  async (tools) => {
    const cluster = await clusterOf(tools)
    await createUser(cluster, 'root', { isAdministrator: true })
    await createUser(cluster, 'alice')
    const sasl = { mechanism: 'plain', username: 'root', password: 'password of root' } as const
    const admin = await clientOf(tools, { brokers: cluster.brokers, sasl }).admin()
    const ofAlice = {
      principal: 'User:alice',
      host: '*',
      permissionType: AclPermissionTypes.ALLOW,
      resourcePatternType: ResourcePatternTypes.LITERAL,
    }
    const rightsBecome = (expected: object) =>
      until(async () => {
        const alice = (await cluster.peers[0]?.client.users.list())?.find(({ name }) => name === 'alice')
        return isDeepStrictEqual(alice?.rights, [{ namespace: '/', ...expected }])
      }, waitMs)

    await admin.deleteAcls({
      filters: [
        { ...ofAlice, resourceType: AclResourceTypes.TOPIC, resourceName: '*', operation: AclOperationTypes.ANY },
      ],
    })
    await rightsBecome({ configure: '', write: '^transaction:', read: '^group:' })
    await admin.createAcls({
      acl: [
        { ...ofAlice, resourceType: AclResourceTypes.GROUP, resourceName: 'billing', operation: AclOperationTypes.ALL },
      ],
    })
    const filter = { ...ofAlice, resourceType: AclResourceTypes.GROUP, operation: AclOperationTypes.ANY }
    const listed = async () => (await admin.describeAcls(filter)).resources.map(({ resourceName }) => resourceName)
    await until(async () => isDeepStrictEqual((await listed()).sort(), ['*', 'billing']), waitMs)
    await rightsBecome({ configure: '', write: '^transaction:', read: '^group:' })
  },
  limits,
)

test(
  'an idempotent producer continues in a topic that is deleted and created again',
  async (tools) => {
    const { brokers } = await clusterOf(tools)
    const client = clientOf(tools, { brokers })
    const [admin, producer] = [await client.admin(), await client.producer({ idempotent: true })]
    for (let round = 0; round < 2; round++) {
      await admin.createTopics({ topics: [{ topic: 'orders' }] })
      const [first] = await producer.send({ topic: 'orders', messages: [{ value: 'a' }, { value: 'b' }] })
      assert.is(first?.baseOffset, '0')
      await admin.deleteTopics({ topics: ['orders'] })
    }
  },
  limits,
)

test(
  'an entry for Create lets KafkaJS create a topic, but not change or delete it',
  async (tools) => {
    const cluster = await clusterOf(tools)
    await createUser(cluster, 'root', { isAdministrator: true })
    await createUser(cluster, 'alice', { allowed: '^other$' })
    const adminOf = (username: string) => {
      const sasl = { mechanism: 'plain', username, password: `password of ${username}` } as const
      return clientOf(tools, { brokers: cluster.brokers, sasl, retry: { retries: 0 } }).admin()
    }
    const [root, alice] = [await adminOf('root'), await adminOf('alice')]
    const entry = {
      principal: 'User:alice',
      host: '*',
      permissionType: AclPermissionTypes.ALLOW,
      resourceType: AclResourceTypes.TOPIC,
      resourcePatternType: ResourcePatternTypes.PREFIXED,
      resourceName: 'shop.',
    }
    const filter = { ...entry, operation: AclOperationTypes.ANY }
    const listed = async () =>
      (await root.describeAcls(filter)).resources.flatMap(({ acls }) => acls.map(({ operation }) => operation))
    const create = (topic: string) => alice.createTopics({ topics: [{ topic }], waitForLeaders: false })
    const isRefused = (call: Promise<unknown>) =>
      call.then(
        () => false,
        (error) => (error.errors?.[0] ?? error).type === 'TOPIC_AUTHORIZATION_FAILED',
      )

    await root.createAcls({ acl: [{ ...entry, operation: AclOperationTypes.CREATE }] })
    await until(async () => isDeepStrictEqual(await listed(), [AclOperationTypes.CREATE]), waitMs)
    await until(async () => !(await isRefused(create('shop.orders'))), waitMs)
    await until(async () => (await root.listTopics()).includes('shop.orders'), waitMs)
    assert.equal(await alice.listTopics(), [])
    assert.ok(await isRefused(create('bills')))
    assert.ok(await isRefused(alice.createPartitions({ topicPartitions: [{ topic: 'shop.orders', count: 2 }] })))
    assert.ok(await isRefused(alice.deleteTopics({ topics: ['shop.orders'] })))

    await root.deleteAcls({ filters: [filter] })
    await until(async () => (await listed()).length === 0 && (await isRefused(create('shop.bills'))), waitMs)
  },
  limits,
)

test.run()
