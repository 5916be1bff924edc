/** The effect of each optional field of a command, and of each query parameter of the WebSocket API. */

import { SignJWT } from 'jose'
import * as assert from 'uvu/assert'
import { commands } from '../../../node/gateway/pulsar/commands.ts'
import { commandFields, socketParameters } from '../../../node/gateway/pulsar/options.ts'
import { servePulsar } from '../../../node/pulsar.ts'
import { testEffects } from '../../helper/effects.ts'
import { codeOf, eventsOf, peerOf } from '../../helper/mesh.ts'
import { suite } from '../../helper/suite.ts'
import { benchOf, eventually, fill, pathOf, servedOn } from '../pulsar-admin/bench.ts'
import { statusOf, textsOf } from '../pulsar-admin/client.ts'
import { batchOf, PulsarClient } from './client.ts'

const test = suite('pulsar options')
const pairs = [{ key: 'team', value: 'a' }]
const [text, long] = [1, 9].map((type) => ({ name: 's', type, data: Buffer.alloc(0) }))
const firstOf = async (consumer) => (await consumer.take(1))[0]

/** Gives `observe` the option under its name in `commands.ts`. */
const field = (observe) => (given, bench) => {
  const fields = Object.entries(given).map(([name, value]) => [commandFields.rows[name].field, value])
  return observe(Object.fromEntries(fields), { ...bench, topic: bench.name })
}
const ofPublisher = (pick) =>
  field(async (fields, { client, topic, stats }) => {
    await client.producer(topic, fields)
    return pick(await stats(topic))
  })
const ofSubscription = (pick) =>
  field(async (fields, { client, topic, subscription }) => {
    await client.consumer(topic, 's', fields)
    return pick(await subscription(topic))
  })
/** Observes a consumer that has received the messages `a` and `b`. */
const holding = (observe, type = 'shared') =>
  field(async (fields, bench) => {
    const consumer = await bench.client.consumer(bench.topic, 's', { type })
    await fill(bench.client, bench.topic, { value: 'a', publishTime: 1_000 }, { value: 'b', publishTime: 2_000 })
    const [a, b] = await consumer.take(2)
    const backlog = async () => (await bench.subscription(bench.topic)).msgBacklog
    return observe(fields, { ...bench, consumer, a, b, backlog, isSet: Object.keys(fields).length > 0 })
  })
const begin = async (client) => (await client.request('newTransaction', { timeoutMs: 60_000 })).transaction
const afterSeek = (commandOf) =>
  holding(async (fields, { consumer, b, backlog }) => {
    await consumer.ask('seek', commandOf(fields, b))
    return backlog()
  })

testEffects(test, commandFields, benchOf, {
  'connect.feature_flags': [
    { renewsToken: true },
    field(async (fields, { peer }) => {
      const tokenKey = Buffer.alloc(32, 1)
      await using server = await servePulsar({ peer, listen: '127.0.0.1:0', tokenKey, users: { ann: 'secret' } })
      const claims = { sub: 'ann', exp: Date.now() / 1_000 + 9 }
      const token = await new SignJWT(claims).setProtectedHeader({ alg: 'HS256' }).sign(tokenKey)
      const client = await PulsarClient.open(undefined, server.address, { token, ...fields })
      await eventually(() => client.isClosed || client.notices.length > 0)
      client.socket.destroy()
      return client.notices.some(({ name }) => name === 'authChallenge')
    }),
    true,
    false,
  ],
  'connect.auth_data': [
    'ann:secret',
    field(({ authData }, { locked }) => codeOf(locked.connect({ token: authData }))),
    'none',
    'AuthenticationError',
  ],
  'connect.protocol_version': [
    15,
    field(async (fields, { connect }) => (await connect(fields)).greeting.version),
    15,
    21,
  ],
  'producer.producer_name': ['p', ofPublisher(({ publishers }) => publishers[0].producerName === 'p'), true, false],
  'producer.encrypted': [
    true,
    field(async (fields, { admin, client, name }) => {
      await admin(`PUT namespaces/public/${name}`, { encryption_required: true })
      return codeOf(client.producer(`public/${name}/t`, fields))
    }),
    'none',
    'MetadataError',
  ],
  'producer.metadata': [pairs, ofPublisher(({ publishers }) => publishers[0].metadata), { team: 'a' }, {}],
  'producer.schema': [
    text,
    field(async (fields, { client, topic }) => (await client.producer(topic, fields)).schemaVersion.length),
    8,
    0,
  ],
  'producer.user_provided_producer_name': [
    false,
    field(async (fields, { client, topic }) => {
      await client.producer(topic, { name: 'p' })
      return codeOf(client.producer(topic, { name: 'p', ...fields }))
    }),
    'none',
    'ProducerBusy',
  ],
  'producer.producer_access_mode': [
    1,
    field(async (fields, { client, topic }) => {
      await client.producer(topic, fields)
      return codeOf(client.producer(topic))
    }),
    'ProducerBusy',
    'none',
  ],
  'producer.topic_epoch': [
    0,
    field(async (fields, { client, topic }) => {
      await (await client.producer(topic, { accessMode: 1 })).close()
      return codeOf(client.producer(topic, { accessMode: 1, ...fields }))
    }),
    'ProducerFenced',
    'none',
  ],
  'producer.initial_subscription_name': [
    's',
    ofPublisher(({ subscriptions }) => Object.keys(subscriptions)),
    ['s'],
    [],
  ],
  'send.txnid_least_bits': [
    'open',
    field(async (fields, { client, topic }) => {
      const [producer, transaction] = [await client.producer(topic), await begin(client)]
      await producer.send('a', fields.transaction && { transaction })
      await client.request('endTransaction', { transaction, isAborted: true })
      await producer.send('b')
      return (await firstOf(await client.consumer(topic, 's'))).text
    }),
    'b',
    'a',
  ],
  'send.highest_sequence_id': [
    7,
    field(async (fields, { connect, topic }) => {
      const producer = await (await connect({ clientVersion: 'Pulsar-Java' })).producer(topic)
      await producer.send(batchOf(['a']), fields)
      return producer.lastReceipt().highestSequenceId
    }),
    7,
    undefined,
  ],
  'subscribe.consumer_name': ['c', ofSubscription(({ consumers }) => consumers[0].consumerName), 'c', ''],
  'subscribe.priority_level': [
    1,
    field(async (fields, { client, topic, subscription }) => {
      await client.consumer(topic, 's', { type: 'failover', name: 'first', ...fields })
      await client.consumer(topic, 's', { type: 'failover', name: 'second' })
      return (await subscription(topic)).activeConsumerName
    }),
    'second',
    'first',
  ],
  'subscribe.durable': [
    false,
    field(async (fields, { client, topic, admin }) => {
      await (await client.consumer(topic, 's', fields)).close()
      return admin(`GET ${pathOf(topic)}/subscriptions`)
    }),
    [],
    ['s'],
  ],
  'subscribe.start_message_id': [
    'second',
    holding(async (_, { client, topic, b, isSet }) => {
      const reader = await client.consumer(topic, 'r', { isDurable: false, start: isSet ? b.id : undefined })
      return (await firstOf(reader)).text
    }),
    'b',
    'a',
  ],
  'subscribe.metadata': [pairs, ofSubscription(({ consumers }) => consumers[0].metadata), { team: 'a' }, {}],
  'subscribe.read_compacted': [
    true,
    field(async (fields, { client, topic, admin }) => {
      await fill(client, topic, { key: 'k', value: 'old' }, { key: 'k', value: 'new' })
      await admin(`PUT ${pathOf(topic)}/compaction`)
      return (await firstOf(await client.consumer(topic, 's', { type: 'exclusive', ...fields }))).text
    }),
    'new',
    'old',
  ],
  'subscribe.schema': [
    long,
    field(async (fields, { client, topic }) => {
      await client.producer(topic, { schema: text })
      return codeOf(client.consumer(topic, 's', fields))
    }),
    'IncompatibleSchema',
    'none',
  ],
  'subscribe.initialPosition': [
    1,
    holding(async (fields, { client, topic, subscription }) => {
      await client.consumer(topic, 'new', { initialPosition: undefined, ...fields })
      return (await subscription(topic, 'new')).msgBacklog
    }),
    2,
    0,
  ],
  'subscribe.force_topic_creation': [
    false,
    field((fields, { client, topic }) => codeOf(client.consumer(topic, 's', fields))),
    'TopicNotFound',
    'none',
  ],
  'subscribe.start_message_rollback_duration_sec': [
    3_600,
    holding(async (fields, { client, topic, subscription }) => {
      await fill(client, topic, 'recent')
      await client.consumer(topic, 'r', { isDurable: false, initialPosition: 0, ...fields })
      return (await subscription(topic, 'r')).msgBacklog
    }),
    1,
    0,
  ],
  'subscribe.keySharedMeta': [
    { mode: 1, ranges: [{ start: 0, end: 9 }] },
    field(async (fields, { client, topic }) => {
      await client.consumer(topic, 's', { type: 'keys', ...fields })
      return codeOf(client.consumer(topic, 's', { type: 'keys', ...fields }))
    }),
    'ConsumerAssignError',
    'none',
  ],
  'subscribe.subscription_properties': [
    pairs,
    ofSubscription((each) => each.subscriptionProperties),
    { team: 'a' },
    {},
  ],
  'subscribe.consumer_epoch': [
    4,
    holding(async (fields, { client, topic }) => (await firstOf(await client.consumer(topic, 'new', fields))).epoch),
    4,
    undefined,
  ],
  'ack.message_id': [
    'first',
    holding(async (_, { consumer, a, backlog, isSet }) => {
      await consumer.ack(isSet ? [a] : [])
      return backlog()
    }),
    1,
    2,
  ],
  'ack.txnid_least_bits': [
    'open',
    holding(async (_, { client, consumer, a, backlog, isSet }) => {
      await consumer.ack([a], isSet && { transaction: await begin(client) })
      return backlog()
    }),
    2,
    1,
  ],
  'ack.request_id': [
    -7,
    holding(async (fields, { client, consumer, a, b }) => {
      const requestId = fields.requestId && -a.id.ledgerId
      client.write('ack', { consumerId: consumer.consumerId, type: 0, ids: [a.id], requestId })
      await consumer.ack([b])
      return client.notices.some((each) => each.name === 'ackResponse' && each.consumerId === consumer.consumerId)
    }),
    true,
    false,
  ],
  'redeliver.message_ids': [
    'second',
    holding(async (_, { consumer, b, isSet }) => {
      consumer.redeliver(isSet ? [b] : undefined)
      return (await firstOf(consumer)).text
    }),
    'b',
    'a',
  ],
  'redeliver.consumer_epoch': [
    4,
    holding(async (fields, { client, consumer }) => {
      client.write('redeliver', { consumerId: consumer.consumerId, ...fields })
      return (await firstOf(consumer)).epoch
    }, 'exclusive'),
    4,
    undefined,
  ],
  'seek.message_id': ['second', afterSeek(({ id }, b) => id && { id: b.id }), 1, 2],
  'seek.message_publish_time': [1_500, afterSeek((fields) => fields), 1, 2],
  'unsubscribe.force': [
    true,
    holding(async (fields, { client, topic }) =>
      codeOf((await client.consumer(topic, 's')).ask('unsubscribe', fields)),
    ),
    'none',
    'MetadataError',
  ],
  'partitions.metadata_auto_creation_enabled': [
    false,
    field((fields, { client, topic }) => codeOf(client.request('partitions', { topic, ...fields }))),
    'TopicNotFound',
    'none',
  ],
  'topics.mode': [
    1,
    holding(async (fields, { client, topic }) => {
      const { topics = [] } = await client.request('topics', { namespace: 'public/default', ...fields })
      return topics.some((each) => each.endsWith(topic))
    }),
    false,
    true,
  ],
  'getSchema.schema_version': [
    Buffer.from('0000000000000009', 'hex'),
    field(async (fields, { client, topic }) => {
      await client.producer(topic, { schema: text })
      return codeOf(client.request('getSchema', { topic, ...fields }))
    }),
    'TopicNotFound',
    'none',
  ],
  'newTransaction.txn_ttl_seconds': [
    1,
    field(async ({ timeoutMs }, { client, topic }) => {
      const { transaction } = await client.request('newTransaction', { timeoutMs: timeoutMs ? 2_000 : 60_000 })
      const [producer, consumer] = [await client.producer(topic), await client.consumer(topic, 's')]
      // On a slow machine, the transaction has timed out already.
      await codeOf(producer.send('a', { transaction }))
      await producer.send('b')
      if (timeoutMs === undefined) await client.request('endTransaction', { transaction })
      return (await firstOf(consumer)).text
    }),
    'b',
    'a',
  ],
  'endTransaction.txn_action': [
    true,
    field(async (fields, { client, topic }) => {
      const [producer, transaction] = [await client.producer(topic), await begin(client)]
      await Promise.all([producer.send('a', { transaction }), producer.send('b')])
      await client.request('endTransaction', { transaction, ...fields })
      return (await firstOf(await client.consumer(topic, 's'))).text
    }),
    'b',
    'a',
  ],
})

const ofConsumer =
  (pick, kind = 'consumer/NAME/s') =>
  async (given, { socket, stats, client, name }) => {
    await fill(client, name, 'a', 'b')
    await socket(kind.replace('NAME', name), given)
    return pick(Object.values((await stats(name)).subscriptions)[0])
  }
/** Observes a consumer of the messages `a` and `b`. */
const consuming =
  (observe, usual = {}, first = 'a') =>
  async (given, bench) => {
    const { socket, client, name } = bench
    await fill(client, name, first, 'b')
    const query = { subscriptionType: 'Shared', subscriptionInitialPosition: 'Earliest', ...usual, ...given }
    return observe(await socket(`consumer/${name}/s`, query), { ...bench, isSet: Object.keys(given).length > 0 })
  }
const refuse = (consumer, { messageId }) => consumer.send({ type: 'negativeAcknowledge', messageId })
const surplusOf = async (consumer, count) => {
  await consumer.settled()
  return consumer.received.length + count
}
/** Refuses `a` until it is a dead letter, and tells whether the topic has it. */
const buriedIn = (topicOf, usual) =>
  consuming(
    async (consumer, { name, stats, isSet }) => {
      const [a, b] = await consumer.take(2)
      consumer.acknowledge([b])
      refuse(consumer, a)
      refuse(consumer, await firstOf(consumer))
      const count = async (topic) => (await stats(topic)).msgInCounter ?? 0
      await eventually(
        async () => consumer.received.length + (await count(`${name}-s-DLQ`)) + (isSet ? await count('dead') : 0),
      )
      return isSet || topicOf(name) !== 'dead' ? count(topicOf(name)) : (await count(`${name}-s-DLQ`)) - 1
    },
    { negativeAckRedeliveryDelay: 1, ...usual },
  )
const partitionsUsed =
  (pick, more) =>
  async (given, { admin, socket, name }) => {
    await admin(`PUT ${pathOf(name)}/partitions`, 2)
    await (await socket(`producer/${name}`, given)).publish(['a', 'b'], more)
    return pick(
      Object.values((await admin(`GET ${pathOf(name)}/partitioned-stats`)).partitions).map((each) => each.msgInCounter),
    )
  }

testEffects(test, socketParameters, benchOf, {
  token: ['ann:secret', (given, { locked, name }) => statusOf(locked.socket(`producer/${name}`, given)), 101, 401],
  producerName: [
    'p',
    async (given, { socket, name }) => {
      await socket(`producer/${name}`, given)
      return statusOf(socket(`producer/${name}`, given))
    },
    409,
    101,
  ],
  initialSequenceId: [
    41,
    async (given, { socket, client, name }) => {
      await (await socket(`producer/${name}`, given)).publish(['a'])
      return (await firstOf(await client.consumer(name, 's'))).metadata.sequenceId
    },
    42,
    0,
  ],
  hashingScheme: ['Murmur3_32Hash', partitionsUsed((counts) => counts, { key: 'a' }), [2, 0], [0, 2]],
  messageRoutingMode: ['RoundRobinPartition', partitionsUsed((counts) => Math.max(...counts)), 1, 2],
  sendTimeoutMillis: [
    50,
    async (given, { socket, client, admin, name }) => {
      const [producer, consumer] = [await socket(`producer/${name}`, given), await client.consumer(name, 's')]
      await admin(`POST ${pathOf(name)}/backlogQuota`, { limit: 100, policy: 'producer_request_hold' })
      await fill(client, name, 'x'.repeat(1_000))
      const publishing = producer.publish(['held'])
      if (given.sendTimeoutMillis === undefined) await consumer.ack(await consumer.take(1))
      return (await publishing)[0].result
    },
    'send-error:8',
    'ok',
  ],
  subscriptionType: ['Failover', ofConsumer(({ type }) => type), 'Failover', 'Exclusive'],
  subscriptionMode: ['NonDurable', ofConsumer(({ durable }) => durable), false, true],
  subscriptionInitialPosition: ['Earliest', ofConsumer(({ msgBacklog }) => msgBacklog), 2, 0],
  receiverQueueSize: [1, consuming(async (consumer) => surplusOf(consumer, (await consumer.take(1)).length)), 1, 2],
  consumerName: ['c', ofConsumer(({ consumers }) => consumers[0].consumerName === 'c'), true, false],
  priorityLevel: [
    1,
    consuming(
      async (_, { socket, name, subscription }) => {
        await socket(`consumer/${name}/s`, { subscriptionType: 'Failover', consumerName: 'second' })
        return (await subscription(name)).activeConsumerName
      },
      { subscriptionType: 'Failover', consumerName: 'first' },
    ),
    'second',
    'first',
  ],
  pullMode: [
    true,
    consuming(async (consumer) => {
      consumer.send({ type: 'permit', permitMessages: 1 })
      await consumer.take(1)
      return surplusOf(consumer, 1)
    }),
    1,
    2,
  ],
  ackTimeoutMillis: [
    50,
    consuming(async (consumer, { isSet }) => (await consumer.take(isSet ? 3 : 2)).at(-1).redeliveryCount),
    1,
    0,
  ],
  negativeAckRedeliveryDelay: [
    1,
    consuming(async (consumer, { isSet }) => {
      refuse(consumer, (await consumer.take(2))[0])
      return surplusOf(consumer, isSet ? (await consumer.take(1)).length : 0)
    }),
    1,
    0,
  ],
  maxRedeliverCount: [1, buriedIn((name) => `${name}-s-DLQ`), 1, 0],
  deadLetterTopic: ['dead', buriedIn(() => 'dead', { maxRedeliverCount: 1 }), 1, 0],
  readerName: ['r', ofConsumer(({ consumers }) => consumers[0].consumerName === 'r', 'reader/NAME'), true, false],
  messageId: [
    'earliest',
    async (given, { socket, client, name }) => {
      await fill(client, name, 'old')
      const reader = await socket(`reader/${name}`, given)
      await fill(client, name, 'new')
      return textsOf(await reader.take(1))
    },
    ['old'],
    ['new'],
  ],
  cryptoFailureAction: [
    'DISCARD',
    consuming(
      async (consumer) => textsOf(await consumer.take(1)),
      {},
      { value: 'a', encryptionKeys: [Buffer.from('k')] },
    ),
    ['b'],
    ['a'],
  ],
})

test('only the Go client gets a schema for plain bytes', async ({ use }) => {
  const { client, connect } = await servedOn(use, await peerOf(use))
  const [go, request] = [await connect({ clientVersion: 'Pulsar Go 0.18' }), { topic: 't', version: Buffer.alloc(0) }]
  assert.is((await go.request('getSchema', request)).schema.type, 0)
  assert.is(await codeOf(client.request('getSchema', request)), 'TopicNotFound')
})

test('the table names only fields that the gateway decodes', () => {
  for (const [name, { field }] of Object.entries(commandFields.rows))
    if (field !== undefined) assert.ok(field in commands[name.split('.')[0]][1], name)
})

test("a proxy's original principal is reported, and a strict peer refuses it", async ({ use }) => {
  const [peer, strict] = [await peerOf(use), await peerOf(use, { strict: true })]
  const events = eventsOf(peer)
  const connect = async (to) => codeOf((await servedOn(use, to)).connect({ principal: 'ann' }))
  assert.equal([await connect(peer), await connect(strict)], ['none', 'NotAllowedError'])
  await eventually(() => events.some(({ type, option }) => type === 'option-unmet' && option.includes('principal')))
})

test.run()
