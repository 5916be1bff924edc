/** The effects of the configs of topics, brokers and groups. */
import { setTimeout as sleep } from 'node:timers/promises'
import * as assert from 'uvu/assert'
import { blockHeaderOf } from '../../../node/base/wire/block.ts'
import { brokerOf } from '../../../node/gateway/contract.ts'
import { brokerConfigs, groupConfigs, topicConfigs } from '../../../node/gateway/kafka/options.ts'
import { testEffects } from '../../helper/effects.ts'
import { acquainted, meshOf, peerOf } from '../../helper/mesh.ts'
import { suite } from '../../helper/suite.ts'
import { until } from '../../helper/until.ts'
import { shareEffectsOfBrokers, shareEffectsOfGroups } from './share-effects.ts'
import {
  addressOf,
  addUser,
  alter,
  batchesOf,
  changeLimits,
  configsOf,
  connect,
  contentsOf,
  create,
  nameOfCode,
  offsetAt,
  produce,
} from './tools.ts'

const test = suite('kafka options')
const hour = 3_600_000

/** Each run has its own namespace, because the configs of brokers belong to a namespace. */
async function prepare({ use, dir }) {
  changeLimits(use, { logRetainMs: 100 })
  const peer = await peerOf(use, { data: dir() })
  const address = await addressOf(use, peer)
  const clientOf = async (name) => {
    await addUser(peer, name, { isAdministrator: true, namespace: name })
    return connect(use, address, name)
  }
  return { use, peer, clientOf }
}

/** Waits long for a change that the run expects, and briefly for one that it does not expect. */
async function happens(isExpected, hasHappened) {
  if (isExpected) await until(hasHappened, 30_000)
  else await sleep(1_500)
  return hasHappened()
}

const isGiven = (given) => Object.keys(given).length > 0
const compact = { 'cleanup.policy': 'compact' }
const eager = { ...compact, 'max.compaction.lag.ms': 1 }
const answerTo = (record) => (client) => produce(client, 't', [record()])
const text = Array.from({ length: 5_000 }, (_, at) => (at * at) % 1_009).join()

const isCompacted = (whenGiven) => async (client, given) => {
  await produce(client, 't', [
    { key: 'a', value: '1' },
    { key: 'a', value: '2' },
  ])
  return happens(isGiven(given) === whenGiven, async () => (await contentsOf(client, 't')) === 'a=2')
}
const expires = (records) => async (client, given) => {
  for (const record of records()) await produce(client, 't', [record])
  return happens(isGiven(given), async () => (await offsetAt(client, 't', -2)) > 0)
}
/** Where a batch has the byte of gzip's header that is 4 for the fastest level. */
const gzipSpeedAt = 69
const firstBatch = (observe) => async (client) => {
  await produce(client, 't', [{ value: text }])
  return observe((await batchesOf(client, 't'))[0])
}

/** For each config: its value, the other configs of the topic `t`, an observation, and its results with and without. */
const stories = {
  'cleanup.policy': ['compact', {}, answerTo(() => ({})), 'INVALID_RECORD', 'OK'],
  'retention.ms': [1_000, {}, expires(() => [{}]), true, false],
  'retention.bytes': [2 ** 21, {}, expires(() => Array(8).fill({ value: Buffer.alloc(700_000) })), true, false],
  'grapevine.retention.timestamp': ['record', {}, expires(() => [{ time: 1_000 }]), true, false],
  'min.compaction.lag.ms': [hour, { ...compact, 'segment.ms': 1 }, isCompacted(false), false, true],
  'max.compaction.lag.ms': [1, compact, isCompacted(true), true, false],
  'segment.ms': [1, compact, isCompacted(true), true, false],
  'min.cleanable.dirty.ratio': [
    '0.001',
    { ...compact, 'segment.ms': 1 },
    async (client, given) => {
      await produce(
        client,
        't',
        ['1', text].map((value) => ({ key: 'large', value })),
      )
      await until(async () => !(await contentsOf(client, 't')).startsWith('large=1 '), 30_000)
      await produce(
        client,
        't',
        ['1', '2'].map((value) => ({ key: 'a', value })),
      )
      return happens(isGiven(given), async () => !(await contentsOf(client, 't')).includes('a=1'))
    },
    true,
    false,
  ],
  'delete.retention.ms': [
    100,
    eager,
    async (client, given) => {
      await produce(client, 't', [{ key: 'a', value: '1' }, { key: 'a' }])
      return happens(isGiven(given), async () => (await contentsOf(client, 't')) === '')
    },
    true,
    false,
  ],
  'max.message.bytes': [100, {}, answerTo(() => ({ value: text })), 'MESSAGE_TOO_LARGE', 'OK'],
  'message.timestamp.type': [
    'LogAppendTime',
    {},
    async (client) => (await produce(client, 't', [{ time: 5 }])) && offsetAt(client, 't', 6),
    0,
    -1,
  ],
  'message.timestamp.after.max.ms': [
    3 * hour,
    {},
    answerTo(() => ({ time: Date.now() + 2 * hour })),
    'OK',
    'INVALID_TIMESTAMP',
  ],
  'message.timestamp.before.max.ms': [hour, {}, answerTo(() => ({ time: 5 })), 'INVALID_TIMESTAMP', 'OK'],
  'compression.type': [
    'snappy',
    {},
    async (client) => {
      await produce(client, 't', [{ key: 'a', value: '1' }], { compression: 'gzip' })
      return `${blockHeaderOf((await batchesOf(client, 't'))[0]).compression} ${await contentsOf(client, 't')}`
    },
    'snappy a=1',
    'gzip a=1',
  ],
  'compression.gzip.level': [
    1,
    { 'compression.type': 'gzip' },
    firstBatch((batch) => batch[gzipSpeedAt] === 4),
    true,
    false,
  ],
  'compression.zstd.level': [
    -1_000,
    { 'compression.type': 'zstd' },
    firstBatch(({ length }) => length > text.length / 2),
    true,
    false,
  ],
}

/** `configure` creates the topic `t`. */
function effectsOf(nameOf, configure) {
  const effects = Object.entries(stories).map(([config, [value, others, observe, ...expected]]) => {
    const run = async (given, { clientOf, name }) => {
      const client = await clientOf(name)
      await configure(client, given, others)
      return observe(client, given)
    }
    return [nameOf(config), [value, run, ...expected]]
  })
  const writeWithTwoOfThree = async (given, { use }) => {
    const peers = await meshOf(use, 3)
    await acquainted(peers)
    const client = await connect(use, await addressOf(use, peers[0]))
    await configure(client, given, {})
    await until(async () => (await peers[0].log('t').status()).state[0].voters.length === 3, 30_000)
    await peers[2].close()
    const expected = isGiven(given) ? 'NOT_ENOUGH_REPLICAS' : 'OK'
    await until(async () => (await produce(client, 't', [{}])) === expected, 30_000)
    return expected
  }
  return {
    ...Object.fromEntries(effects),
    'min.insync.replicas': [3, writeWithTwoOfThree, 'NOT_ENOUGH_REPLICAS', 'OK'],
  }
}

testEffects(
  test,
  topicConfigs,
  prepare,
  effectsOf(String, async (client, given, others) =>
    assert.is(await create(client, 't', { ...others, ...given }), 'OK'),
  ),
)

const asBroker = (observe) => async (given, context) => {
  const client = await context.clientOf(context.name)
  assert.is(await alter(client, 'broker', '', given), 'OK')
  return observe(client, context)
}
const created = async (client) =>
  (await client.send('createTopics', { topics: [{ name: 't', numPartitions: -1, replicationFactor: -1 }] })).topics[0]
const start = (client, transactionTimeoutMs) =>
  client.send('initProducerId', { transactionalId: 'p', transactionTimeoutMs, producerId: -1, producerEpoch: -1 })

const joinWith = (sessionTimeoutMs) =>
  asBroker(async (client) => {
    const join = { groupId: 'g', sessionTimeoutMs, protocolType: 'any', protocols: [{ name: 'any' }] }
    return nameOfCode((await client.send('joinGroup', join)).errorCode) !== 'INVALID_SESSION_TIMEOUT'
  })

testEffects(test, brokerConfigs, prepare, {
  // The topic exists before its default changes.
  ...effectsOf(
    (config) => topicConfigs.rows[config].synonym,
    async (client, given, others) => {
      await create(client, 't', others)
      assert.is(await alter(client, 'broker', '', given), 'OK')
    },
  ),
  ...shareEffectsOfBrokers,
  'group.min.session.timeout.ms': [5_999, joinWith(5_999), true, false],
  'group.max.session.timeout.ms': [1_800_001, joinWith(1_800_001), true, false],
  'num.partitions': [2, asBroker(async (client) => (await created(client)).numPartitions), 2, 1],
  'default.replication.factor': [1, asBroker(async (client) => (await created(client)).replicationFactor), 1, 3],
  'auto.create.topics.enable': [
    'false',
    asBroker(async (client) => {
      const { topics } = await client.send('metadata', { topics: [{ name: 't' }], allowAutoTopicCreation: true })
      return nameOfCode(topics[0].errorCode) === 'UNKNOWN_TOPIC_OR_PARTITION'
    }),
    true,
    false,
  ],
  'transaction.max.timeout.ms': [
    hour,
    asBroker(async (client) => {
      assert.is(nameOfCode((await start(client, hour + 1)).errorCode), 'INVALID_TRANSACTION_TIMEOUT')
      return nameOfCode((await start(client, hour)).errorCode)
    }),
    'OK',
    'INVALID_TRANSACTION_TIMEOUT',
  ],
})

const asMember = (observe) => async (given, context) => {
  const client = await context.clientOf(context.name)
  assert.is(await alter(client, 'group', 'g', given), 'OK')
  const beat = { groupId: 'g', memberId: 'm', rebalanceTimeoutMs: 1_000, subscribedTopicNames: [], topicPartitions: [] }
  return observe(await client.send('consumerGroupHeartbeat', beat), given, context)
}

testEffects(
  test,
  groupConfigs,
  (tools) => {
    changeLimits(tools.use, { coordinatorSessionMs: 300 })
    return prepare(tools)
  },
  {
    ...shareEffectsOfGroups,
    'consumer.heartbeat.interval.ms': [7_000, asMember(({ heartbeatIntervalMs }) => heartbeatIntervalMs), 7_000, 2_000],
    'consumer.session.timeout.ms': [
      60_000,
      asMember((_, given, { peer, name }) => {
        const broker = brokerOf(peer, 'test')
        const { coordinator } = broker.enter(broker.users.accounts.find(name), name)
        return happens(!isGiven(given), async () => (await coordinator.forGroup('g', 'describe', {})).state === 'Empty')
      }),
      false,
      true,
    ],
  },
)

test('configs that cannot have their effect are refused, and a default yields to the topic', async ({ use }) => {
  const peer = await peerOf(use, { strict: true })
  const client = await connect(use, await addressOf(use, peer))
  assert.is(await create(client, 'stricter', { 'unclean.leader.election.enable': 'true' }), 'OK')
  assert.is(await create(client, 't', { 'remote.storage.enable': 'true' }), 'INVALID_CONFIG')
  assert.is(await create(client, 't', { 'unclean.leader.election.enable': 'FALSE', 'retention.bytes': 2 ** 30 }), 'OK')
  assert.is(await alter(client, 'group', 'g', { 'streams.num.standby.replicas': 1 }), 'INVALID_CONFIG')
  assert.is(await alter(client, 'group', 'g', { 'consumer.session.timeout.ms': 60_001 }), 'INVALID_CONFIG')
  assert.is(await alter(client, 'broker', '', { 'log.dirs': '/x' }), 'INVALID_REQUEST')
  await peer.log('native').create()
  await peer.log('t').configure({ retention: { maxAgeMs: 2 * hour } })
  assert.is(await alter(client, 'broker', '', { 'log.retention.ms': hour, 'log.retention.bytes': 2 ** 22 }), 'OK')
  assert.equal((await peer.log('t').settings()).retention, { maxAgeMs: 2 * hour, maxBytes: 2 ** 30 })
  assert.equal((await peer.log('native').settings()).retention, {})
  await create(client, 'later')
  assert.equal((await peer.log('later').settings()).retention, { maxAgeMs: hour, maxBytes: 2 ** 22 })
  await alter(client, 'broker', '', { 'log.retention.ms': null })
  assert.equal(await configsOf(client, 'topic', 'later'), { 'retention.bytes': String(2 ** 22) })
  assert.equal(await configsOf(client, 'broker', ''), { 'log.retention.bytes': String(2 ** 22) })
})

test('a log keeps its unlimited retention until a client names retention.ms', async ({ use }) => {
  const peer = await peerOf(use)
  const client = await connect(use, await addressOf(use, peer))
  const retentionOf = async (name) => (await peer.log(name).settings()).retention
  const replaceConfigs = async (resourceName) => {
    const resources = [{ resourceType: 2, resourceName, configs: [{ name: 'compression.type', value: 'gzip' }] }]
    assert.is((await client.send('alterConfigs', { resources })).responses[0].errorCode, 0)
  }
  await peer.log('native').create()
  await replaceConfigs('native')
  await alter(client, 'topic', 'native', { 'segment.ms': hour })
  await alter(client, 'broker', '', { 'log.retention.ms': hour })
  await replaceConfigs('native')
  assert.equal(await retentionOf('native'), {})
  assert.is((await configsOf(client, 'topic', 'native'))['retention.ms'], '-1')
  await alter(client, 'topic', 'native', { 'retention.ms': null })
  assert.equal(await retentionOf('native'), { maxAgeMs: hour })
  // As in Kafka, the old request resets a config that a client has set.
  await create(client, 'topic', { 'retention.ms': -1 })
  await replaceConfigs('topic')
  assert.equal(await retentionOf('topic'), { maxAgeMs: hour })
})

test.run()
