/** The routes for subscriptions and stats, and the policies as Pulsar's clients see them, through three peers. */
import * as assert from 'uvu/assert'
import { encodeEntry, messagesOf } from '../../../node/base/wire/pulsar-entry.ts'
import { codeOf } from '../../helper/mesh.ts'
import { suite } from '../../helper/suite.ts'
import { until } from '../../helper/until.ts'
import { batchOf, PulsarClient } from '../pulsar/client.ts'
import { adminOf, clusterOf, socketOf, textsOf } from './client.ts'

const test = suite('pulsar admin')
const t = 'persistent/public/default/t'
const slow = { deadlineMs: 60_000 }

async function worldOf(use) {
  const { admins, brokers } = await clusterOf(use)
  const clients = await Promise.all(brokers.map((address) => PulsarClient.open(use, address)))
  const admin = adminOf(admins[2])
  const backlog = async () => (await admin(`GET ${t}/stats`)).subscriptions.s.msgBacklog
  return { admins, brokers, clients, admin, backlog }
}

test(
  'a subscription is moved by message ids within batches, and peeking leaves it alone',
  async ({ use }) => {
    const { admins, brokers, clients, admin, backlog } = await worldOf(use)
    assert.is(await admin(`PUT ${t}/subscription/s`), 204)
    const producer = await clients[0].producer('t')
    const ids = [await producer.send(batchOf(['a', 'b', 'c'])), await producer.send(batchOf(['d', 'e']))]
    const last = { ledgerId: ids[1].ledgerId, entryId: 3, partitionIndex: -1, batchIndex: 1, batchSize: 2 }
    assert.equal(await admin(`GET ${t}/lastMessageId`), last)
    const peek = async (position) => {
      const response = await fetch(`${admins[1]}/admin/v2/${t}/subscription/s/position/${position}`)
      return response.ok ? response.text() : response.status
    }
    const moves = [
      ['resetcursor', { ...ids[0], batchIndex: 1 }, 'b', 4],
      ['resetcursor', { ...ids[0], excluded: true }, 'd', 2],
      ['resetcursor/0', undefined, 'a', 5],
      ['expireMessages/3600', undefined, 'a', 5],
      ['skip/1', undefined, 'b', 4],
      ['expireMessages', { ...ids[1], batchIndex: 0 }, 'e', 1],
      ['skip_all', undefined, 404, 0],
      ['resetcursor', { ledgerId: -1, entryId: -1 }, 'a', 5],
    ]
    for (const [path, body, first, count] of moves) {
      assert.is(await admin(`POST ${t}/subscription/s/${path}`, body), 204, path)
      assert.equal([path, await peek(1), await backlog()], [path, first, count])
    }
    assert.equal([await peek(4), await peek(6)], ['d', 404])
    for (const path of ['skip/-1', 'skip/x', 'resetcursor', 'resetcursor/1.5'])
      assert.is(await admin(`POST ${t}/subscription/s/${path}`), 412, path)

    // A WebSocket's client acknowledges single messages of a batch.
    const first = await socketOf(use, admins[0], 'consumer/t/s?subscriptionType=Shared')
    const messages = await first.take(5)
    first.acknowledge([messages[1], messages[4]])
    await until(async () => (await backlog()) === 3, 10_000, 'the acknowledgements')
    assert.equal(await Promise.all([1, 2, 3, 4].map(peek)), ['a', 'c', 'd', 404])
    await first.close()
    const second = await socketOf(use, admins[1], 'consumer/t/s?subscriptionType=Shared')
    assert.equal(textsOf(await second.take(3)), ['a', 'c', 'd'])
    const reader = await socketOf(use, admins[2], `reader/t?messageId=${encodeURIComponent(messages[1].messageId)}`)
    assert.equal(textsOf(await reader.take(3)), ['c', 'd', 'e'])

    const port = new URL(brokers[2]).port
    assert.equal(await admin(`GET /lookup/v2/topic/${t}`), {
      brokerUrl: `pulsar://127.0.0.1:${port}`,
      brokerUrlTls: `pulsar+ssl://127.0.0.1:${port}`,
    })
    assert.is(await admin(`DELETE ${t}/subscription/s`), 412)
    assert.is(await admin(`DELETE ${t}`), 412)
    assert.is(await admin(`DELETE ${t}?force=true`), 204)
    assert.is(await reader.closed, 1011)
  },
  slow,
)

test(
  'a backlog quota refuses producers until the backlog is consumed, or evicts the backlog',
  async ({ use }) => {
    const { clients, admin, backlog } = await worldOf(use)
    const consumer = await clients[1].consumer('t', 's')
    const quota = (policy) => admin(`POST ${t}/backlogQuota`, { limitSize: 1_000, policy })
    const producer = await clients[0].producer('t')
    await producer.send('x'.repeat(5_000))
    assert.is(await quota('producer_exception'), 204)
    const opening = () => codeOf(clients[0].producer('t'))
    await until(async () => (await opening()) === 'ProducerBlockedQuotaExceededException', 20_000, 'the refusal')
    assert.is(await codeOf(producer.send('refused')), 'closed')
    assert.is(await quota('producer_request_hold'), 204)
    await until(async () => (await opening()) === 'ProducerBlockedQuotaExceededError', 20_000, 'the other refusal')
    await consumer.ack(await consumer.take(1))
    await until(async () => (await opening()) === 'none', 20_000, 'a producer')
    await consumer.close()
    assert.is(await quota('consumer_backlog_eviction'), 204)
    const next = await clients[2].producer('t')
    await next.send('y'.repeat(5_000))
    await next.send('kept')
    await until(async () => (await backlog()) === 1, 20_000, 'the eviction')
    assert.is((await (await clients[1].consumer('t', 's')).take(1))[0].text, 'kept')
  },
  slow,
)

test(
  'messages expire for subscriptions, and a terminated topic tells its consumers',
  async ({ use }) => {
    const { admins, clients, admin, backlog } = await worldOf(use)
    assert.is(await admin(`PUT ${t}/subscription/s`), 204)
    const producer = await clients[0].producer('t')
    await producer.send('old')
    assert.is(await admin('POST namespaces/public/default/messageTTL', 1), 204)
    await until(async () => (await backlog()) === 0, 20_000, 'the expiry')
    assert.is(await admin(`POST ${t}/messageTTL?messageTTL=3600`), 204)
    for (const each of admins)
      await until(async () => (await adminOf(each)(`GET ${t}/messageTTL`)) === 3_600, 10_000, 'the policy')
    await producer.send('new')
    const consumer = await clients[1].consumer('t', 's')
    const messages = await consumer.take(1)
    assert.is(messages[0].text, 'new')
    assert.is((await admin(`POST ${t}/terminate`)).entryId, 1)
    assert.is(await codeOf(producer.send('late')), 'TopicTerminatedError')
    assert.is(await codeOf(clients[2].producer('t')), 'TopicTerminatedError')
    await consumer.ack(messages)
    await until(() => clients[1].notices.some(({ name }) => name === 'reachedEnd'), 20_000, 'the end of the topic')
  },
  slow,
)

test(
  'messages are found by id, by time and by their place in the topic',
  async ({ use }) => {
    const { admins, clients, admin } = await worldOf(use)
    const get = (path) => fetch(`${admins[1]}/admin/v2/${path}`)
    const textOf = async (path) => get(path).then((response) => (response.ok ? response.text() : response.status))
    assert.is(await admin(`PUT ${t}/subscription/s`), 204)
    assert.is(await textOf(`${t}/examinemessage`), 412)
    const producer = await clients[0].producer('t')
    const batch = [{ value: 'a', key: 'k', properties: [{ key: 'p', value: 'v' }] }, 'b']
    const { ledgerId } = await producer.send(batchOf(batch, { publishTime: 1_000 }))
    await producer.send({ value: 'c', publishTime: 2_000 })

    const response = await get(`${t}/ledger/${ledgerId}/entry/0`)
    const metadata = { producerName: '', sequenceId: 0, publishTime: 0 }
    const count = Number(response.headers.get('X-Pulsar-num-batch-message'))
    const found = messagesOf(encodeEntry({ ...metadata, count }, await response.bytes()))
    const shown = found.map(({ value, key, properties }) => [`${value}`, key, properties?.[0].value])
    assert.equal(shown.flat(), ['a', 'k', 'v', 'b', undefined, undefined])
    const byId = [`${ledgerId}/entry/2`, `${ledgerId}/entry/1`, `${ledgerId}/entry/3`, `${ledgerId + 1}/entry/2`]
    assert.equal(await Promise.all(byId.map((id) => textOf(`${t}/ledger/${id}`))), ['c', 404, 404, 404])
    const examine = (query) => textOf(`${t}/examinemessage?initialPosition=${query}`)
    const places = ['latest', 'latest&messagePosition=2', 'earliest', 'earliest&messagePosition=2', 'other']
    assert.equal(await Promise.all(places.map(examine)), ['c', 'b', 'a', 'b', 412])
    const entryAt = async (time) => (await admin(`GET ${t}/messageid/${time}`)).entryId
    assert.equal(await Promise.all([0, 1_001, 3_000].map(entryAt)), [0, 2, 3])
    const { lastConfirmedEntry, cursors } = await admin(`GET ${t}/internalStats`)
    assert.equal([lastConfirmedEntry, cursors.s.markDeletePosition], [`${ledgerId}:2`, `${ledgerId}:-1`])
    assert.equal([await textOf('brokers/health'), await textOf('brokers/ready')], ['ok', 'ok'])
  },
  slow,
)

test(
  "a namespace's compaction threshold keeps the newest message of each key when acknowledged messages are removed",
  async ({ use }) => {
    const { peers, admins, brokers } = await clusterOf(use)
    const [admin, client] = [adminOf(admins[0]), await PulsarClient.open(use, brokers[0])]
    const namespace = 'namespaces/public/default'
    assert.is(await admin(`PUT ${namespace}/compactionThreshold`, 1_000), 204)
    assert.is(await admin(`GET ${namespace}/compactionThreshold`), 1_000)
    assert.is((await admin(`GET ${namespace}`)).compaction_threshold, 1_000)
    await admin(`POST ${namespace}/retention`, { retentionTimeInMinutes: 0, retentionSizeInMB: 0 })
    const producer = await client.producer('t')
    await producer.send({ value: 'kept', key: 'old' })
    for (let sent = 0; sent < 40; sent++) await producer.send({ value: Buffer.alloc(200_000), key: 'new' })
    const log = peers[1].log('t', { codec: 'bytes' })
    const firstTwo = async () => {
      const found = []
      for await (const { key, offset } of log.read({ from: 'earliest' })) if (found.push([key, offset]) === 2) break
      return found
    }
    await until(async () => (await firstTwo())[1][1] > 1, 40_000, 'the compaction')
    assert.equal((await firstTwo())[0], ['old', 0])
  },
  slow,
)

test.run()
