/** The stats and policies of topics through three peers, alone and together with other features. */
import { deflateSync } from 'node:zlib'
import * as assert from 'uvu/assert'
import { limits } from '../../../node/base/limits.ts'
import { anybody } from '../../../node/broker/permissions.ts'
import { brokerOf } from '../../../node/gateway/contract.ts'
import { parseTopicName } from '../../../node/gateway/pulsar/names.ts'
import { Topics } from '../../../node/gateway/pulsar/topics.ts'
import { codeOf } from '../../helper/mesh.ts'
import { suite } from '../../helper/suite.ts'
import { batchOf } from '../pulsar/client.ts'
import {
  begin,
  benchOf,
  eventually,
  fill,
  pathOf,
  pick,
  settlesAt,
  storiesOf,
  textsOf,
  threeOf,
  upTo,
} from './bench.ts'
import { socketOf } from './client.ts'

const test = suite('pulsar stats')
const together = storiesOf(test)

together('through three peers', threeOf, {
  async 'counters and rates cover all peers and protocols, and outlast consumers and seeks'([a, b, c], t) {
    const consumer = await b.client.consumer(t, 's', { subscriptionProperties: [{ key: 'k', value: 'v' }] })
    const batch = batchOf(upTo(5))
    const zipped = { ...batch, value: deflateSync(batch.value), compression: 2, uncompressedSize: batch.value.length }
    await fill(a.client, t, 'x'.repeat(1_000), batch, zipped)
    await c.peer.log(t).append('native')
    const messages = await consumer.take(12)
    await consumer.ack(messages.slice(0, 1))
    const stats = await eventually(async () => {
      const now = await c.stats(t)
      return now.subscriptions.s.unackedMessages === 11 && now
    })
    const { s } = stats.subscriptions
    assert.equal(pick(stats, 'msgInCounter msgOutCounter'), [12, 12])
    assert.equal(pick(s, 'msgOutCounter msgBacklog unackedMessages'), [12, 11, 11])
    assert.equal(pick(s.consumers[0], 'msgOutCounter bytesOutCounter'), [12, stats.bytesOutCounter])
    for (const bytes of pick(stats, 'bytesInCounter bytesOutCounter')) assert.ok(bytes > 1_000 && bytes < 3_000, bytes)
    const times = [stats.lastPublishTimestamp, ...pick(s, 'lastConsumedTimestamp lastAckedTimestamp')]
    assert.ok(times.every((time) => Number.isInteger(time) && time > 0))
    await eventually(async () => {
      await fill(a.client, `${t}-busy`, 'a')
      const reader = await b.client.consumer(`${t}-busy`, 's')
      await reader.ack(await reader.take(1))
      const [now, own] = [await c.stats(`${t}-busy`), await reader.ask('consumerStats')]
      await reader.close()
      const rates = [now, now.publishers.at(-1)].flatMap((each) => pick(each, 'msgRateIn msgThroughputIn'))
      return [...rates, ...pick(now.subscriptions.s, 'msgRateOut messageAckRate'), own.rate].every((rate) => rate > 0)
    })
    await consumer.ask('seek', { time: 0 })
    await (await a.client.consumer(t, 's')).take(12)
    assert.equal(pick(await b.subscription(t), 'msgOutCounter subscriptionProperties'), [24, { k: 'v' }])
    await c.admin(`DELETE ${pathOf(t)}/subscription/s?force=true`)
    await c.admin(`PUT ${pathOf(t)}/subscription/s`)
    assert.equal(pick(await b.subscription(t), 'msgOutCounter subscriptionProperties'), [0, {}])
  },

  async 'markers are not counted, and peeking shows only committed messages'([a, b, c], t) {
    await c.admin(`PUT ${pathOf(t)}/subscription/s`)
    const producer = await a.client.producer(t)
    for (const outcome of ['aborted', 'committed', 'open']) {
      const transaction = await begin(a.client)
      await producer.send(outcome, { transaction })
      if (outcome !== 'open')
        await a.client.request('endTransaction', { transaction, isAborted: outcome === 'aborted' })
    }
    const peek = async (at) => {
      const response = await fetch(`${b.endpoint}/admin/v2/${pathOf(t)}/subscription/s/position/${at}`)
      return response.ok ? response.text() : response.status
    }
    await eventually(async () => (await peek(1)) !== 404)
    assert.equal([await peek(1), await peek(2), (await c.stats(t)).msgInCounter], ['committed', 404, 3])
    assert.equal([await peek(limits.pulsarPeekMax), await peek(limits.pulsarPeekMax + 1)], [404, 412])
  },

  async 'skipping and clearing remove delayed messages from the stats'([a, b, c], t) {
    const consumer = await b.client.consumer(t, 's')
    const later = { value: 'later', deliverAt: Date.now() + 3_600_000 }
    await fill(a.client, t, later, later, later, 'now')
    await consumer.take(1)
    const counts = async () => pick(await c.subscription(t), 'msgBacklog msgDelayed msgBacklogNoDelayed')
    await settlesAt(counts, [4, 3, 1])
    await c.admin(`POST ${pathOf(t)}/subscription/s/skip/1`)
    await settlesAt(counts, [3, 2, 1])
    await c.admin(`POST ${pathOf(t)}/subscription/s/skip_all`)
    assert.equal([...(await counts()), (await c.subscription(t)).backlogSize], [0, 0, 0, 0])
  },

  async 'the compacted view leaves out aborted messages and duplicates, and is not counted'([a, b, c], t) {
    await a.admin(`PUT ${pathOf(t)}`)
    await a.admin(`POST ${pathOf(t)}/deduplicationEnabled`, true)
    const [producer, transaction] = [await a.client.producer(t), await begin(a.client)]
    const batch = batchOf(
      [
        { key: 'a', value: 'old' },
        { key: 'a', value: 'kept' },
      ],
      { sequenceId: 1 },
    )
    await producer.send({
      ...batch,
      value: deflateSync(batch.value),
      compression: 2,
      uncompressedSize: batch.value.length,
    })
    await producer.send({ key: 'a', value: 'duplicate', sequenceId: 1 })
    await producer.send({ key: 'a', value: 'aborted', sequenceId: 2 }, { transaction })
    await a.client.request('endTransaction', { transaction, isAborted: true })
    await producer.send({ key: 'b', value: 'last', sequenceId: 9 })
    await eventually(async () => (await a.admin(`GET ${pathOf(t)}/lastMessageId`)).entryId === 4)
    await b.admin(`PUT ${pathOf(t)}/compaction`)
    const reader = await b.client.consumer(t, 's', { type: 'exclusive', readsCompacted: true })
    assert.equal(textsOf(await reader.take(2)), ['kept', 'last'])
    const stats = await c.stats(t)
    assert.equal([stats.msgInCounter, stats.msgOutCounter, Object.keys(stats.subscriptions)], [4, 3, ['s']])
  },

  async 'the stats of partitions add up'([a, b, c], t) {
    await a.admin(`PUT ${pathOf(t)}/partitions`, { partitions: 2, properties: { team: 'a' } })
    await b.admin(`PUT ${pathOf(t)}/subscription/s`)
    await fill(a.client, `${t}-partition-0`, { value: 'a', publishTime: 2_000 })
    await fill(b.client, `${t}-partition-1`, { value: 'b', publishTime: 1_000 }, 'c')
    const stats = await c.admin(`GET ${pathOf(t)}/partitioned-stats?getEarliestTimeInBacklog=true`)
    assert.equal(pick(stats.subscriptions.s, 'msgBacklog earliestMsgPublishTimeInBacklog'), [3, 1_000])
    assert.is(stats.msgInCounter, 3)
    assert.is(
      stats.lastPublishTimestamp,
      Math.max(...Object.values(stats.partitions).map((each) => each.lastPublishTimestamp)),
    )
    assert.equal(await c.admin(`GET ${pathOf(t)}/properties`), { team: 'a' })
    assert.is(await c.admin(`PUT ${pathOf(t)}-partition-1/compaction`), 204)
    const firstOf = async (at) => {
      await fill(c.client, `${t}-partition-${at}`, 'later')
      const reader = await c.client.consumer(`${t}-partition-${at}`, 'r', { type: 'exclusive', readsCompacted: true })
      return (await reader.take(1))[0].text
    }
    assert.equal([await firstOf(0), await firstOf(1)], ['a', 'later'])
  },

  async 'limits count the consumers of all peers, and reach connected consumers'([a, b, c], t) {
    await a.admin(`PUT ${pathOf(t)}`)
    await a.admin(`POST ${pathOf(t)}/maxConsumers`, 2)
    for (const each of [b, c]) await eventually(async () => (await each.admin(`GET ${pathOf(t)}/maxConsumers`)) === 2)
    const opened = await Promise.allSettled(
      [a, b, c].map(({ client }, at) => client.consumer(t, `s${at}`, { permits: 0 })),
    )
    assert.equal(opened.map(({ reason }) => reason?.code).sort(), ['ConsumerBusy', undefined, undefined])
    const at = opened.findIndex(({ value }) => value)
    await [a, b, c][at].admin(`POST ${pathOf(t)}/maxUnackedMessagesOnConsumer`, 2)
    await fill(a.client, t, ...upTo(5))
    opened[at].value.flow(10)
    await opened[at].value.take(2)
    const first = async () => (await c.subscription(t, `s${at}`)).consumers[0] ?? {}
    await settlesAt(async () => pick(await first(), 'unackedMessages blockedConsumerOnUnackedMsgs'), [2, true])
    await b.admin(`DELETE ${pathOf(t)}/maxUnackedMessagesOnConsumer`)
    await opened[at].value.take(3)
  },

  async 'policies that are set together all take effect'(all, t) {
    const [a] = all
    const quotaOf = (limitSize, limitTime, policy) => ({ limitSize, limitTime, policy })
    const [size, age] = [quotaOf(5_000, -1, 'producer_exception'), quotaOf(-1, 60, 'consumer_backlog_eviction')]
    for (const path of [`namespaces/public/${t}`, pathOf(t)]) {
      await a.admin(`PUT ${path}`)
      for (const { admin } of all) await eventually(async () => (await admin(`GET ${path}/messageTTL`)) === 204)
      const changes = [
        [`POST ${path}/backlogQuota`, size],
        [`POST ${path}/backlogQuota?backlogQuotaType=message_age`, age],
        [`POST ${path}/messageTTL`, 99],
        ...upTo(3).map((key) => [`PUT ${path}/properties`, { [key]: key }]),
        [`POST ${path}/maxConsumersPerSubscription`, 7],
      ]
      const statuses = await Promise.all(changes.map((change, at) => all[at % 3].admin(...change)))
      assert.equal(
        statuses,
        changes.map(() => 204),
      )
      const read = ({ admin }) =>
        Promise.all(
          ['backlogQuotaMap', 'messageTTL', 'properties', 'maxConsumersPerSubscription'].map((name) =>
            admin(`GET ${path}/${name}`),
          ),
        )
      const expected = [{ destination_storage: size, message_age: age }, 99, { 0: '0', 1: '1', 2: '2' }, 7]
      for (const each of all) await settlesAt(() => read(each), expected)
    }
  },

  async "a namespace's rules reach the logs of other protocols once they are set again"([a, b], t) {
    await a.admin(`PUT namespaces/public/${t}`)
    const [plain, own] = [
      a.peer.namespace(t).log('plain'),
      a.peer.namespace(t).log('own', { retention: { maxAgeMs: 86_400_000 } }),
    ]
    await Promise.all([plain.create(), own.create()])
    await plain.append(1)
    // An earlier release has stored the rules without their marks.
    await brokerOf(a.peer, '')
      .enter(anybody, t)
      .logs.setDefaults({ acknowledged: { maxAgeMs: 0 }, backlog: { action: 'evict', maxBytes: 1 } })
    assert.equal(await plain.settings(), { retention: {} })
    await a.admin(`POST namespaces/public/${t}/retention`, { retentionTimeInMinutes: 0, retentionSizeInMB: 0 })
    await eventually(
      async () => (await b.admin(`GET ${pathOf(`public/${t}/plain`)}/internalStats`)).numberOfEntries === 0,
    )
    assert.equal([(await plain.settings()).backlog, (await own.settings()).acknowledged], [undefined, undefined])
    await a.admin(`PUT ${pathOf(`public/${t}/own`)}/subscription/s`)
    await a.admin(`POST namespaces/public/${t}/backlogQuota`, { limit: 100, policy: 'producer_exception' })
    await eventually(async () => (await codeOf(own.append('x'.repeat(200)))) === 'BacklogFull')
  },

  async 'the quotas on size and age act differently'([a], t) {
    await a.admin(`PUT ${pathOf(t)}/subscription/s`)
    await fill(a.client, t, 'x'.repeat(1_000))
    await a.admin(`POST ${pathOf(t)}/backlogQuota`, { limitSize: 100, policy: 'producer_exception' })
    await eventually(async () => (await codeOf(a.client.producer(t))) !== 'none')
    await a.admin(`POST ${pathOf(t)}/backlogQuota?backlogQuotaType=message_age`, {
      limitTime: 1,
      policy: 'consumer_backlog_eviction',
    })
    await eventually(async () => (await codeOf(a.client.producer(t))) === 'none')
  },
})

together('through one peer', async (tools) => ({ ...(await benchOf(tools)), use: tools.use }), {
  async 'subscriptions are the same only if their names are equal'({ client, admin }, t) {
    const names = ['a', 'A', 'a ', 'a/b', 'a%2Fb', 'a+b', 'a b', 'pulsar:a', 'pulsar:a b', 'kafka:a', 'é', 'e\u0301']
    await fill(client, t, 'm')
    for (const name of names) await (await client.consumer(t, name, { type: 'exclusive' })).take(1)
    assert.is(
      await codeOf(client.consumer(`persistent://public/default/${t}`, 'a', { type: 'exclusive' })),
      'ConsumerBusy',
    )
    for (const [at, name] of names.entries()) {
      assert.equal((await admin(`GET ${pathOf(t)}/subscriptions`)).sort(), names.slice(at).sort())
      assert.is(
        await admin(`DELETE ${pathOf(t)}/subscription/${encodeURIComponent(encodeURIComponent(name))}?force=true`),
        204,
      )
    }
  },

  async 'a user who has lost the right to read receives nothing more'({ locked, use }, t) {
    const { peer, endpoint } = locked
    await peer.users.setRights('root', '/', { write: '.*' })
    const [client, headers] = [await locked.connect({ token: 'ann:secret' }), { authorization: 'Bearer ann:secret' }]
    const [consumer, seeker] = [await client.consumer(t, 's'), await client.consumer(t, 'seeker', { permits: 0 })]
    const pulling = await socketOf(use, endpoint, `consumer/${t}/pull?pullMode=true`, headers)
    const reading = await socketOf(use, endpoint, `reader/${t}`, headers)
    pulling.send({ type: 'permit', permitMessages: 1 })
    await fill(locked.client, t, batchOf(['a', 'b']))
    await Promise.all([consumer.take(2), pulling.take(1), reading.take(2)])
    await peer.users.setRights('ann', '/', { read: 'other', write: 'other' })
    assert.is.not(await codeOf(seeker.ask('seek', { time: 0 })), 'none')
    pulling.send({ type: 'permit', permitMessages: 1 })
    await fill(locked.client, t, 'secret')
    await Promise.all([pulling.closed, reading.closed])
    await eventually(() => client.notices.some((each) => each.consumerId === consumer.consumerId))
    assert.equal(
      [consumer, pulling, reading].flatMap(({ received }) => received),
      [],
    )
    assert.is(await codeOf(client.consumer(t, 's')), 'AuthorizationError')
    assert.is((await fetch(`${endpoint}/admin/v2/${pathOf(t)}/subscription/s/position/1`, { headers })).status, 401)
    const watching = { watcherId: 1, namespace: 'public/default', pattern: 'persistent://public/default/.*' }
    assert.is((await client.request('watch', watching)).topics, undefined)
  },

  async 'the Go client learns of a termination when it creates its producer again'({ connect, admin }, t) {
    const client = await connect({ clientVersion: 'Pulsar Go v0' })
    const producer = await client.producer(t)
    await admin(`POST ${pathOf(t)}/terminate`)
    assert.equal(
      [await codeOf(producer.send('late')), await codeOf(client.producer(t))],
      ['closed', 'TopicTerminatedError'],
    )
  },

  async 'clients that use a new topic together create it one at a time'({ peer }, t) {
    const scope = brokerOf(peer, '').enter(anybody, '/')
    let claims = 0
    const create = scope.logs.create.bind(scope.logs)
    scope.logs.create = (...given) => {
      if (scope.logs.idOf(t) === undefined) claims++
      return create(...given)
    }
    const broker = { enter: () => scope }
    await Promise.all(upTo(20).map(() => new Topics(broker, anybody).create(parseTopicName(t), 0)))
    assert.is(claims, 1)
  },

  async 'messages with the same delay, such as chunks, stay in order when they become due'({ client }, t) {
    // The speed of the machine decides how many messages are sent.
    const [consumer, producer] = [await client.consumer(t, 's', { permits: 1_000_000 }), await client.producer(t)]
    const sent = []
    for (let round = 0; round < 3; round++)
      for (const deliverAt = Date.now() + 150; Date.now() < deliverAt + 150; ) {
        sent.push(String(sent.length))
        await producer.send({ value: sent.at(-1), deliverAt })
      }
    assert.equal(
      textsOf(await consumer.take(sent.length))
        .filter((text, at) => text !== sent[at])
        .slice(0, 5),
      [],
    )
  },

  async 'a namespace that does not exist has no topics'({ client, admin }) {
    assert.is((await client.request('topics', { namespace: 'public/missing' })).topics, undefined)
    assert.is(await admin('GET namespaces/public/missing/topics'), 404)
  },

  async 'only a new connection can repeat the end of a transaction'({ client, connect }) {
    const transaction = await begin(client)
    const end = (each) => codeOf(each.request('endTransaction', { transaction, isAborted: false }))
    assert.equal(
      [await end(client), await end(client), await end(await connect())],
      ['none', 'TransactionNotFound', 'none'],
    )
  },

  async 'a deleted schema cannot be read, unless another API has registered it'({ client, admin, peer }, t) {
    await peer.schemas().register(`${t}-value`, { format: 'avro', schema: '"int"' })
    await admin(`DELETE schemas/public/default/${t}/schema`)
    const { schemaVersion } = await client.producer(t, { schema: { name: t, type: 1, data: Buffer.alloc(0) } })
    const read = (version) => codeOf(client.request('getSchema', { topic: t, version }))
    assert.is(await read(schemaVersion), 'none')
    await admin(`DELETE schemas/public/default/${t}/schema`)
    assert.equal([await read(schemaVersion), await read(Buffer.alloc(8))], ['TopicNotFound', 'none'])
  },

  async 'a ping is answered while messages and requests wait'({ connect, admin }, t) {
    const client = await connect()
    const [producer] = [await client.producer(t), await client.consumer(t, 's')]
    await producer.send('x'.repeat(1_000))
    await admin(`POST ${pathOf(t)}/backlogQuota`, { limit: 100, policy: 'producer_request_hold' })
    let isAnswered = false
    Promise.any([producer.send('held'), producer.close()]).then(
      () => (isAnswered = true),
      () => undefined,
    )
    client.write('ping', {})
    await eventually(() => client.notices.some(({ name }) => name === 'pong'))
    assert.not.ok(isAnswered)
  },
})

test.run()
