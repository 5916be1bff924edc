/** The limits that the manual states for Pulsar's clients, each just below and just above its value. */
import * as assert from 'uvu/assert'
import { limits } from '../../../node/base/limits.ts'
import { encodeEntry } from '../../../node/base/wire/pulsar-entry.ts'
import { encodeFrame, withChecksum } from '../../../node/gateway/pulsar/frames.ts'
import { servePulsar } from '../../../node/pulsar.ts'
import { codeOf, peerOf } from '../../helper/mesh.ts'
import { suite } from '../../helper/suite.ts'
import { batchOf } from '../pulsar/client.ts'
import { eventually, fill, pathOf, pick, servedOn, settlesAt, storiesOf, textsOf, upTo } from './bench.ts'

const test = suite('pulsar limits')
const together = storiesOf(test)
const [KiB, MiB] = [2 ** 10, 2 ** 20]

async function oneOf({ use }) {
  return { ...(await servedOn(use, await peerOf(use))), use }
}

/** Sends a frame of `size` bytes. */
function sendFrame({ producerId, name, send }, size) {
  const metadata = { producerName: name, sequenceId: 0, publishTime: 1 }
  const empty = withChecksum(encodeEntry(metadata, Buffer.alloc(0)))
  const overhead = encodeFrame('send', { producerId, sequenceId: 0 }, empty).readUInt32BE()
  return send({ ...metadata, value: Buffer.alloc(size - overhead) })
}

together('with the stated values', oneOf, {
  async 'each limit admits its own value and refuses the next'({ connect }, t) {
    const client = await connect()
    const around = async (limit, open) => [await codeOf(open(limit)), (await codeOf(open(limit + 1))) !== 'none']
    const rangesOf = (length) => Array.from({ length }, (_, start) => ({ start, end: start }))
    const propertiesOf = (size) => [{ key: 'k', value: 'v'.repeat(size - 1) }]
    const watch = (watcherId) => client.request('watch', { watcherId, namespace: 'public/default', pattern: 'none' })
    await Promise.all(upTo(limits.pulsarWatchersMax - 1).map((id) => watch(Number(id))))
    const cases = [
      [limits.logSubscriptionCharsMax, (size) => client.consumer(t, 's'.repeat(size))],
      [limits.logSubscriptionCharsMax, (size) => client.producer(t, { name: 'p'.repeat(size) })],
      [limits.pulsarPropertyCharsMax, (size) => client.consumer(t, 'c', { properties: propertiesOf(size) })],
      [limits.pulsarPropertyCharsMax, (size) => client.producer(t, { properties: propertiesOf(size) })],
      [
        limits.pulsarPropertyCharsMax,
        (size) => client.consumer(t, 'p', { subscriptionProperties: propertiesOf(size) }),
      ],
      [
        limits.pulsarRangesMax,
        (size) => client.consumer(t, `k${size}`, { type: 'keys', keyShared: { mode: 1, ranges: rangesOf(size) } }),
      ],
      [limits.pulsarTransactionMsMax, (timeoutMs) => client.request('newTransaction', { timeoutMs })],
      [limits.pulsarWatchersMax, watch],
    ]
    for (const [limit, open] of cases) assert.equal(await around(limit, open), ['none', true], `${open}`)
  },

  async 'a subscription has at most 400 consumers'({ connect }, t) {
    const client = await connect()
    await Promise.all(upTo(limits.logGroupMembersMax).map(() => client.consumer(t, 's', { permits: 0 })))
    assert.is(await codeOf(client.consumer(t, 's')), 'ConsumerBusy')
  },

  async 'a message has 5 MiB, or the size that the operator has set'({ peer, use }, t) {
    for (const maxMessageBytes of [undefined, 64 * KiB]) {
      const [size, topic] = [maxMessageBytes ?? 5 * MiB, `${t}-${maxMessageBytes}`]
      const { client, connect, socket } = await servedOn(use, peer, undefined, { maxMessageBytes })
      assert.is(client.greeting.maxMessageSize, size)
      const producer = await (await connect()).producer(topic)
      await sendFrame(producer, size + 10 * KiB)
      assert.is(await sendFrame(producer, size + 10 * KiB + 1).catch(String), 'Error: the connection is closed')
      const responses = await (await socket(`producer/${topic}`)).publish(['x'.repeat(size), 'x'.repeat(size + 1)])
      assert.equal(responses.map(({ result }) => result === 'ok').sort(), [false, true])
    }
    const serving = (maxMessageBytes) => servePulsar({ peer, listen: '127.0.0.1:0', maxMessageBytes }).then(use)
    const codes = await Promise.all([64 * KiB - 1, 5 * MiB, 5 * MiB + 1].map((size) => codeOf(serving(size))))
    assert.equal(codes, ['InvalidOption', 'none', 'InvalidOption'])
  },

  async 'a larger record of another protocol comes in chunks'({ peer, use }, t) {
    const { client } = await servedOn(use, peer, undefined, { maxMessageBytes: 64 * KiB })
    const consumer = await client.consumer(t, 's')
    // The rest is the message's metadata.
    for (const size of [64 * KiB - 28, 64 * KiB - 27]) await peer.log(t, { codec: 'bytes' }).append(Buffer.alloc(size))
    assert.equal(
      (await consumer.take(3)).map(({ value, metadata }) => [value.length, metadata.chunks]),
      [
        [64 * KiB - 28, undefined],
        [32 * KiB, 2],
        [32 * KiB - 27, 2],
      ],
    )
  },

  async 'a shared consumer has 50,000 unacknowledged messages, or up to 100,000'({ client, admin, subscription }, t) {
    await client.consumer(t, 's', { permits: 200_000, onMessage() {} })
    const batch = batchOf(Array(7_142).fill(''))
    const half = [...Array(7).fill(batch), ...upTo(6)]
    await fill(client, t, ...half, ...half, 'beyond')
    const state = async () => pick((await subscription(t)).consumers[0], 'unackedMessages blockedConsumerOnUnackedMsgs')
    await settlesAt(state, [50_000, true])
    await admin(`POST ${pathOf(t)}/maxUnackedMessagesOnConsumer`, 100_001)
    await settlesAt(state, [100_000, true])
  },

  async 'a WebSocket has 1,000 unacknowledged messages'({ client, socket }, t) {
    const consumer = await socket(`consumer/${t}/s`)
    await fill(client, t, batchOf(upTo(1_001)))
    const messages = await consumer.take(1_000)
    await consumer.settled()
    assert.equal(consumer.received, [])
    consumer.acknowledge(messages.slice(0, 1))
    await consumer.take(1)
  },

  async 'peeking reaches across 100 gaps'({ client, endpoint }, t) {
    const consumer = await client.consumer(t, 's')
    await fill(client, t, ...upTo(202))
    await consumer.ack((await consumer.take(202)).filter((_, at) => at % 2 === 1))
    const peek = (at) => fetch(`${endpoint}/admin/v2/${pathOf(t)}/subscription/s/position/${at}`)
    assert.equal([await (await peek(100)).text(), (await peek(101)).status], ['198', 404])
  },

  async 'the secret for tokens has 32 bytes'({ peer, use }) {
    const serving = (size) => servePulsar({ peer, listen: '127.0.0.1:0', tokenKey: Buffer.alloc(size, 'k') }).then(use)
    assert.equal([await codeOf(serving(31)), await codeOf(serving(32))], ['InvalidOption', 'none'])
  },
})

/** The stated values would take minutes. */
function lowered(tools) {
  const changed = { pulsarHandlesMax: 4, logDelayedMax: 3, logRegistersMax: 20, pulsarTransactionsMax: 2 }
  const before = Object.fromEntries(Object.keys(changed).map((name) => [name, limits[name]]))
  Object.assign(limits, changed)
  tools.use(() => void Object.assign(limits, before))
  return oneOf(tools)
}

together('with lowered values', lowered, {
  async 'the producers and consumers of a connection'({ connect }, t) {
    const client = await connect()
    const [first] = await Promise.all([client.producer(t), client.producer(t), client.consumer(t, 's')])
    await client.consumer(t, 's')
    assert.equal(
      [await codeOf(client.producer(t)), await codeOf(client.consumer(t, 's'))],
      Array(2).fill('NotAllowedError'),
    )
    await first.close()
    await client.producer(t)
  },

  async 'later messages wait behind the most delayed messages'({ connect, admin, subscription }, t) {
    const client = await connect()
    const [consumer, producer] = [await client.consumer(t, 's'), await client.producer(t)]
    const later = { value: 'later', deliverAt: Date.now() + 3_600_000 }
    for (const message of [later, later, 'passes', later]) await producer.send(message)
    await eventually(async () => (await subscription(t)).msgDelayed === 3)
    await producer.send('waits')
    assert.equal(pick(await subscription(t), 'msgBacklog unackedMessages'), [5, 1])
    await admin(`POST ${pathOf(t)}/subscription/s/skip/1`)
    assert.equal(textsOf(await consumer.take(2)), ['passes', 'waits'])
  },

  async 'each subscription takes two registers of its partition'({ admin }, t) {
    const statuses = []
    for (const name of upTo(11)) statuses.push(await admin(`PUT ${pathOf(t)}/subscription/s${name}`))
    assert.equal(statuses, [...Array(10).fill(204), 409])
  },

  async 'the open transactions of a peer'({ client }) {
    const begin = () => codeOf(client.request('newTransaction', { timeoutMs: 60_000 }))
    assert.equal([await begin(), await begin(), await begin()], ['none', 'none', 'TooManyRequests'])
  },
})

test.run()
