/** The effect of each policy and query parameter of the admin API. */
import { setTimeout as sleep } from 'node:timers/promises'
import * as assert from 'uvu/assert'
import { anybody } from '../../../node/broker/permissions.ts'
import { brokerOf } from '../../../node/gateway/contract.ts'
import { policies, queryParameters } from '../../../node/gateway/pulsar-admin/options.ts'
import { testEffects } from '../../helper/effects.ts'
import { codeOf, eventsOf, peerOf } from '../../helper/mesh.ts'
import { suite } from '../../helper/suite.ts'
import { benchOf, eventually, fill, pathOf, servedOn, upTo } from './bench.ts'

const test = suite('pulsar admin options')
const schemaOf = (...names) => {
  const fields = names.map((name) => ({ name, type: 'int' }))
  return { name: 's', type: 4, data: Buffer.from(JSON.stringify({ type: 'record', name: 'R', fields })) }
}

/** Sets the policy in a new namespace, and observes the topic `t` in that namespace. */
const inNamespace =
  (observe, benchIn = (context) => context) =>
  async (given, context) => {
    const [bench, namespace] = [benchIn(context), `public/${context.name}`]
    const topic = `${namespace}/t`
    assert.is(await bench.admin(`PUT namespaces/${namespace}`), 204)
    for (const [name, value] of Object.entries(given)) {
      const { method = 'POST', topic: onTopic } = policies.rows[name]
      if (onTopic === 'only') await bench.admin(`PUT ${pathOf(topic)}`)
      const path = `${onTopic === 'only' ? pathOf(topic) : `namespaces/${namespace}`}/${name}`
      if (name === 'permissions') assert.is(await bench.admin(`POST ${path}/ann`, value), 204)
      else assert.is(await bench.admin(`${method} ${path}`, value), 204)
    }
    const log = bench.peer.namespace(context.name).log('t')
    return observe({ ...bench, namespace, topic, log, isSet: Object.keys(given).length > 0 })
  }
const second = (open) =>
  inNamespace(async (bench) => {
    await open(bench, 'a')
    return codeOf(open(bench, 'b'))
  })
const secondSchema = second(({ client, topic }, name) => client.producer(topic, { schema: schemaOf(name) }))
const unacked = (consumers) =>
  inNamespace(async ({ client, topic, subscription }) => {
    await fill(client, topic, ...upTo(10))
    const all = await Promise.all(upTo(consumers).map(() => client.consumer(topic, 's')))
    await eventually(() => all.some(({ received }) => received.length > 0))
    return (await subscription(topic)).unackedMessages
  })

/** Publishes ten messages, and counts those that two subscriptions have got after a while. */
const dispatched = inNamespace(async ({ client, topic, isSet }) => {
  const consumers = await Promise.all(['a', 'b'].map((name) => client.consumer(topic, name)))
  await fill(client, topic, ...upTo(10))
  const count = () => consumers.reduce((sum, { received }) => sum + received.length, 0)
  await eventually(() => count() >= (isSet ? 2 : 20))
  await sleep(1_000)
  return count() < 10 ? 'few' : count()
})
const slowRate = { dispatchThrottlingRateInMsg: 1, ratePeriodInSecond: 60 }

testEffects(test, policies, benchOf, {
  dispatchRate: [slowRate, dispatched, 'few', 20],
  subscriptionDispatchRate: [slowRate, dispatched, 'few', 20],
  // tools.test.ts waits for the deletion.
  subscriptionExpirationTime: [
    2,
    inNamespace(async ({ peer, name }) => brokerOf(peer, 'test').enter(anybody, name).logs.defaults.groupsUnusedMs),
    120_000,
    undefined,
  ],
  retention: [
    { retentionTimeInMinutes: 0, retentionSizeInMB: 0 },
    inNamespace(async ({ client, topic, admin, isSet }) => {
      await fill(client, topic, 'a')
      const count = async () => (await admin(`GET ${pathOf(topic)}/internalStats`)).numberOfEntries
      if (isSet) await eventually(async () => (await count()) === 0)
      return count()
    }),
    0,
    1,
  ],
  messageTTL: [
    '1',
    inNamespace(async ({ client, topic, subscription, isSet }) => {
      await client.consumer(topic, 's', { permits: 0 })
      await fill(client, topic, 'a')
      if (isSet) await eventually(async () => (await subscription(topic)).msgBacklog === 0)
      return (await subscription(topic)).totalMsgExpired
    }),
    1,
    0,
  ],
  backlogQuota: [
    { limit: '100', policy: 'producer_exception' },
    inNamespace(async ({ client, topic }) => {
      await client.consumer(topic, 's')
      await fill(client, topic, 'x'.repeat(1_000))
      return codeOf(client.producer(topic))
    }),
    'ProducerBlockedQuotaExceededException',
    'none',
  ],
  compactionThreshold: [
    1,
    inNamespace(async ({ client, topic }) => {
      await fill(client, topic, { key: 'k', value: 'old' }, { key: 'k', value: 'new' })
      return (await (await client.consumer(topic, 's', { type: 'exclusive', readsCompacted: true })).take(1))[0].text
    }),
    'new',
    'old',
  ],
  deduplication: [
    true,
    inNamespace(async ({ client, topic, stats }) => {
      await fill(client, topic, { value: 'a', sequenceId: 1 }, { value: 'a', sequenceId: 1 })
      return (await stats(topic)).msgInCounter
    }),
    1,
    2,
  ],
  maxProducersPerTopic: [1, second(({ client, topic }) => client.producer(topic)), 'ProducerBusy', 'none'],
  maxConsumersPerTopic: [1, second(({ client, topic }, name) => client.consumer(topic, name)), 'ConsumerBusy', 'none'],
  maxConsumersPerSubscription: [1, second(({ client, topic }) => client.consumer(topic, 's')), 'ConsumerBusy', 'none'],
  maxSubscriptionsPerTopic: [
    1,
    second(({ client, topic }, name) => client.consumer(topic, name)),
    'NotAllowedError',
    'none',
  ],
  maxUnackedMessagesPerConsumer: [3, unacked(1), 3, 10],
  maxUnackedMessagesPerSubscription: [3, unacked(2), 3, 10],
  maxMessageSize: [
    200,
    second(({ client, topic }, name) => fill(client, topic, name.repeat(name === 'a' ? 100 : 200))),
    'NotAllowedError',
    'none',
  ],
  maxTopicsPerNamespace: [
    1,
    second(({ client, topic }, name) => client.producer(topic + name)),
    'NotAllowedError',
    'none',
  ],
  autoTopicCreation: [
    { allowAutoTopicCreation: true, topicType: 'partitioned', defaultNumPartitions: 2 },
    inNamespace(async ({ client, topic }) => (await client.request('partitions', { topic })).partitions),
    2,
    0,
  ],
  autoSubscriptionCreation: [
    { allowAutoSubscriptionCreation: false },
    inNamespace(async ({ client, topic, admin }) => {
      await admin(`PUT ${pathOf(topic)}/subscription/a`)
      await Promise.all([client.consumer(topic, 'a'), client.consumer(topic, 'reader', { isDurable: false })])
      return codeOf(client.consumer(topic, 'b'))
    }),
    'SubscriptionNotFound',
    'none',
  ],
  subscriptionTypesEnabled: [
    ['Failover'],
    second(({ client, topic }, name) => client.consumer(topic, name, { type: name === 'a' ? 'failover' : 'shared' })),
    'NotAllowedError',
    'none',
  ],
  subscriptionAuthMode: [
    'Prefix',
    inNamespace(
      async ({ admin, connect, namespace, topic, endpoint }) => {
        await admin(`POST namespaces/${namespace}/permissions/ann`, ['consume'])
        await admin(`PUT ${pathOf(topic)}/subscription/bob-1`)
        const client = await connect({ token: 'ann:secret' })
        await client.consumer(topic, 'ann-1')
        const url = `${endpoint}/admin/v2/${pathOf(topic)}/subscription/bob-1/skip_all`
        const { status } = await fetch(url, { method: 'POST', headers: { authorization: 'Bearer ann:secret' } })
        return [await codeOf(client.consumer(topic, 'bob-1')), status]
      },
      ({ locked }) => locked,
    ),
    ['AuthorizationError', 401],
    ['none', 204],
  ],
  encryptionRequired: [
    true,
    inNamespace(async ({ client, topic }) => {
      const producer = await client.producer(topic, { isEncrypted: true })
      await producer.send({ value: 'secret', encryptionKeys: [Buffer.from('key')] })
      return [await codeOf(client.producer(topic)), await codeOf(producer.send('plain'))]
    }),
    ['MetadataError', 'NotAllowedError'],
    ['none', 'none'],
  ],
  properties: [
    { team: 'a' },
    inNamespace(({ admin, namespace }) => admin(`GET namespaces/${namespace}/properties`)),
    { team: 'a' },
    {},
  ],
  permissions: [
    ['produce'],
    inNamespace(
      async ({ admin, connect, topic }) => {
        await admin(`PUT ${pathOf(topic)}`)
        return codeOf((await connect({ token: 'ann:secret' })).producer(topic))
      },
      ({ locked }) => locked,
    ),
    'none',
    'AuthorizationError',
  ],
  schemaCompatibilityStrategy: ['ALWAYS_COMPATIBLE', secondSchema, 'none', 'IncompatibleSchema'],
  schemaAutoUpdateCompatibilityStrategy: ['AlwaysCompatible', secondSchema, 'none', 'IncompatibleSchema'],
  schemaValidationEnforced: [
    true,
    second(({ client, topic }, name) => client.producer(topic, { schema: name === 'a' ? schemaOf('a') : undefined })),
    'IncompatibleSchema',
    'none',
  ],
  isAllowAutoUpdateSchema: [
    false,
    inNamespace(({ client, topic }) => codeOf(client.producer(topic, { schema: schemaOf('a') }))),
    'IncompatibleSchema',
    'none',
  ],
})

const withQuery =
  (line, pick = (answer) => answer, body = undefined) =>
  async (given, { admin, name }) =>
    pick(await admin(`${line.replace('NEW', name)}?${new URLSearchParams(given)}`, body))
const t = pathOf('t')
const onNew = (observe) => async (given, bench) => {
  await bench.admin(`PUT ${pathOf(bench.name)}`, { a: '1', b: '2' })
  return observe(`?${new URLSearchParams(given)}`, pathOf(bench.name), bench)
}
const examined = async (given, { endpoint }) =>
  (await fetch(`${endpoint}/admin/v2/${t}/examinemessage?${new URLSearchParams(given)}`)).text()

async function filledBenchOf(tools) {
  const bench = await benchOf(tools)
  const { client, admin } = bench
  await client.consumer('t', 's', { permits: 0 })
  await fill(client, 't', { value: 'a', publishTime: 1_000 }, 'b', 'c')
  await admin(`PUT ${pathOf('parts')}/partitions`, 2)
  await admin('PUT namespaces/public/modes')
  await admin('PUT non-persistent/public/modes/n')
  await admin('POST namespaces/public/default/maxProducersPerTopic', 7)
  return bench
}

testEffects(test, queryParameters, filledBenchOf, {
  force: [
    'True',
    onNew(async (query, path, { client, admin, name }) => {
      await client.producer(name)
      return admin(`DELETE ${path}${query}`)
    }),
    204,
    412,
  ],
  applied: ['true', withQuery(`GET ${t}/maxProducers`), 7, 204],
  checkAllowAutoCreation: ['true', withQuery(`GET ${pathOf('NEW')}/partitions`), { partitions: 0 }, 404],
  perPartition: [
    'false',
    withQuery(`GET ${pathOf('parts')}/partitioned-stats`, (all) => Object.keys(all.partitions).length),
    0,
    2,
  ],
  subscriptionBacklogSize: [
    'false',
    withQuery(`GET ${t}/stats`, (all) => Math.sign(all.subscriptions.s.backlogSize)),
    -1,
    1,
  ],
  getEarliestTimeInBacklog: [
    'true',
    withQuery(`GET ${t}/stats`, (all) => all.earliestMsgPublishTimeInBacklogs),
    1_000,
    0,
  ],
  excludePublishers: ['true', withQuery(`GET ${t}/stats`, (all) => all.publishers.length), 0, 1],
  excludeConsumers: ['true', withQuery(`GET ${t}/stats`, (all) => all.subscriptions.s.consumers.length), 0, 1],
  mode: ['ALL', withQuery('GET namespaces/public/modes/topics'), ['non-persistent://public/modes/n'], []],
  backlogQuotaType: [
    'message_age',
    onNew(async (query, path, { admin }) => {
      await admin(`POST ${path}/backlogQuota${query}`, { limitSize: 5, limitTime: 5, policy: 'producer_exception' })
      return Object.keys(await admin(`GET ${path}/backlogQuotaMap`))
    }),
    ['message_age'],
    ['destination_storage'],
  ],
  messageTTL: [
    '60',
    onNew(async (query, path, { admin, peer, name }) => {
      await admin(`POST ${path}/messageTTL${query}`)
      return (await peer.log(name).settings()).ttlMs
    }),
    60_000,
    undefined,
  ],
  key: [
    'a',
    onNew(async (query, path, { admin }) => {
      await admin(`DELETE ${path}/properties${query}`)
      return admin(`GET ${path}/properties`)
    }),
    { b: '2' },
    {},
  ],
  initialPosition: ['earliest', examined, 'a', 'c'],
  messagePosition: ['2', examined, 'b', 'c'],
})

test('a refused policy accepts only what Grapevine does anyway, also in a new namespace', async (tools) => {
  const { admin } = await benchOf(tools)
  const set = (name, value) => admin(`POST namespaces/public/default/${name}`, value)
  const rateOf = (rate) => ({ publishThrottlingRateInMsg: rate, publishThrottlingRateInByte: -1 })
  assert.equal([await set('publishRate', rateOf(5)), await set('publishRate', rateOf(-1))], [501, 204])
  assert.equal([await set('replication', ['west']), await set('replication', ['standalone'])], [501, 204])
  assert.is(await admin('GET namespaces/public/default/publishRate'), 204)
  assert.is(await admin('PUT namespaces/public/n', { publishMaxMessageRate: { standalone: rateOf(5) } }), 412)
  assert.is(await admin('PUT namespaces/public/n', { message_ttl_in_seconds: 'x' }), 412)
  const given = {
    message_ttl_in_seconds: 60,
    backlog_quota_map: { message_age: { limitSize: -1, limitTime: 5, policy: 'producer_exception' } },
    schema_validation_enforced: true,
    deduplicationSnapshotIntervalSeconds: 9,
    replication_clusters: ['standalone'],
  }
  assert.is(await admin('PUT namespaces/public/n', { ...given, bundles: { numBundles: 4 }, unknown: 1 }), 204)
  const read = await admin('GET namespaces/public/n')
  assert.equal(Object.fromEntries(Object.keys(given).map((field) => [field, read[field]])), given)
  assert.is(await admin('PUT namespaces/public/copy', read), 204)
  assert.equal(await admin('GET namespaces/public/copy'), read)
})

test('other clusters of a new namespace are reported, and a strict peer refuses them', async ({ use }) => {
  const [peer, strict] = [await peerOf(use), await peerOf(use, { strict: true })]
  const events = eventsOf(peer)
  const create = async (on) =>
    (await servedOn(use, on)).admin('PUT namespaces/public/n', { replication_clusters: ['west'] })
  assert.equal([await create(peer), await create(strict)], [204, 412])
  await eventually(() =>
    events.some(({ type, option }) => type === 'option-unmet' && option === 'replication_clusters'),
  )
})

test.run()
