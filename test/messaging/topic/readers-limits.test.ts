/** The limits of a peer, and the readers of its topics and subjects. */
import { randomBytes } from 'node:crypto'
import { totalmem } from 'node:os'
import { connectAsync } from 'mqtt'
import * as assert from 'uvu/assert'
import { limits } from '../../../node/base/limits.ts'
import { serveMqtt } from '../../../node/mqtt.ts'
import { on, withMesh } from '../../cluster/claim/mesh.ts'
import { peerOf, take } from '../../helper/mesh.ts'
import { suite } from '../../helper/suite.ts'
import { until } from '../../helper/until.ts'

const test = suite('limits and readers')
const body = randomBytes(200_000)
const bytes = { codec: 'bytes' } as const

/** Returns how many records the topic took before it refused one, or `most`. */
async function fill(topic, most = 120): Promise<number> {
  for (let count = 0; count < most; count++) {
    const code = await topic.publish(body, { headers: { count: `${count}` } }).then(
      () => undefined,
      (error) => error.code,
    )
    if (code === undefined) continue
    assert.is(code, 'QueueTooLong')
    return count
  }
  return most
}

async function peerWithMemory(use, memoryBytes: number) {
  const { memoryShareMax } = limits
  Object.assign(limits, { memoryShareMax: memoryBytes / Math.min(totalmem(), process.constrainedMemory() || Infinity) })
  return peerOf(use).finally(() => Object.assign(limits, { memoryShareMax }))
}

/** Each reader is opened with `from: 'earliest'`. */
const durableReaders = {
  'a durable subscription': (topic) => topic.subscribe({ name: 'billing', from: 'earliest' }),
  'a group': (topic) => topic.group('billing', { from: 'earliest' }).consume(),
}

/** Acknowledges the next records, and returns the header `count` of each. */
async function consume(records, count: number): Promise<number[]> {
  const counts: number[] = []
  for await (const record of records) {
    await record.ack()
    if (counts.push(Number(record.headers.count)) === count) break
  }
  return counts.sort((a, b) => a - b)
}

const upTo = (count: number): number[] => Array.from({ length: count }, (_, at) => at)

for (const [reader, open] of Object.entries(durableReaders)) {
  test(
    `a peer in memory refuses records that it could keep only by dropping those of ${reader}`,
    async ({ use }) => {
      const topic = (await peerWithMemory(use, 8e6)).topic('orders', bytes)
      await fill(topic, 1)
      await consume(open(topic), 1)
      let count = 0
      // The peer learns in the background what the reader needs, and drops nothing meanwhile.
      const isRefused = async () =>
        (await topic.publish(body, { headers: { count: `${count}` } }).then(
          () => void count++,
          (error) => error.code,
        )) === 'QueueTooLong'
      await until(isRefused, 30_000)
      assert.equal(await consume(open(topic), count), upTo(count))
      await until(async () => (await fill(topic, 1)) === 1, 30_000)
    },
    { deadlineMs: 90_000 },
  )

  test(`with neverDrop, the peer's age limit waits for ${reader} on another peer`, () =>
    withMesh(
      3,
      async ({ world, hosts: [a, b], until }) => {
        const topicOf = (peer) => peer.topic('orders', bytes)
        await on(a, (peer) => fill(topicOf(peer), 1))
        await on(b, (peer) => consume(open(topicOf(peer)), 1))
        await on(a, (peer) => fill(topicOf(peer), 5))
        await world.sleep(90_000)
        assert.equal(await on(b, (peer) => consume(open(topicOf(peer)), 5)), upTo(5))
        await until(async () => (await a.peer.status()).removedByRetention === 6, 60_000)
      },
      { options: { neverDrop: true, retention: { maxAgeMs: 20_000 } } },
    ))

  test(`with neverDrop, the peer's size limit refuses records until ${reader} has caught up`, () =>
    withMesh(
      1,
      async ({ hosts: [a], until }) => {
        const topicOf = (peer) => peer.topic('orders', bytes)
        await on(a, (peer) => fill(topicOf(peer), 1))
        await on(a, (peer) => consume(open(topicOf(peer)), 1))
        const count = await on(a, (peer) => fill(topicOf(peer), 1_000))
        assert.ok(count < 1_000)
        assert.equal(await on(a, (peer) => consume(open(topicOf(peer)), count)), upTo(count))
        await until(async () => (await on(a, (peer) => fill(topicOf(peer), 1))) === 1)
      },
      { options: { neverDrop: true, retention: { maxBytes: 3e6 } } },
    ))

  test(`with neverDrop, a topic's own retention does not wait for ${reader}`, () =>
    withMesh(
      1,
      async ({ hosts: [a], until }) => {
        const topicOf = (peer) => peer.topic('orders', bytes)
        await on(a, (peer) => topicOf(peer).configure({ retention: { maxAgeMs: 20_000 } }))
        await on(a, (peer) => fill(topicOf(peer), 3))
        await on(a, (peer) => consume(open(topicOf(peer)), 1))
        await until(async () => (await a.peer.status()).removedByRetention === 3, 90_000)
      },
      { options: { neverDrop: true } },
    ))
}

test('a peer in memory waits for a slow subscription, and trims a topic without readers', async ({ use }) => {
  const peer = await peerWithMemory(use, 8e6)
  assert.is(await fill(peer.topic('unread', bytes)), 120)
  const topic = peer.topic('orders', bytes)
  const subscription = topic.subscribe()
  await subscription.ready
  const count = await fill(topic)
  assert.ok(count < 120)
  assert.equal(await consume(subscription, count), upTo(count))
})

test('a subscription is told if its peer could not fetch records before the others removed them', () =>
  withMesh(3, async ({ world, hosts: [a, b], until }) => {
    await on(a, (peer) => peer.topic('orders').configure({ retention: { maxAgeMs: 10_000 } }))
    const outcomes: unknown[] = []
    const reading = on(b, async (peer) => {
      for await (const { value } of peer.topic('orders').subscribe({ from: 'earliest' })) outcomes.push(value)
    }).catch(({ code }) => outcomes.push(code))
    const publish = (value: string) => on(a, (peer) => peer.topic('orders').publish(value))
    await publish('first')
    await until(() => outcomes.length === 1)
    world.network.setCut((from, to) => (from === b.name) !== (to === b.name))
    await publish('missed')
    await world.sleep(60_000)
    world.network.setCut(() => false)
    await world.sleep(40_000)
    await publish('last')
    await until(() => outcomes.length === 2, 60_000)
    assert.equal(outcomes, ['first', 'RecordsMissed'])
    await reading
  }))

test('a subscriber of subjects that falls behind the size limit is told, and a durable one gets everything', () =>
  withMesh(
    1,
    ({ hosts: [a], world }) =>
      on(a, async (peer) => {
        const subjects = peer.subjects(bytes)
        const [slow, durable] = [subjects.subscribe('t'), subjects.subscribe('t', { name: 'durable' })]
        await Promise.all([slow.ready, durable.ready])
        const count = await fill({ publish: (value, options) => subjects.publish('t', value, options) })
        assert.ok(count < 120)
        await world.sleep(60_000)
        assert.equal(await consume(durable, count), upTo(count))
        await world.sleep(60_000)
        assert.is(await consume(slow, count).catch(({ code }) => code), 'RecordsMissed')
      }),
    { options: { retention: { maxBytes: 20e6 } } },
  ))

test('a durable subscriber keeps the waiting messages that its new filter matches, and gets no others', async ({
  use,
  dir,
}) => {
  const subjects = (await peerOf(use, { data: dir() })).subjects()
  const register = async (filter: string) => {
    const subscription = subjects.subscribe(filter, { name: 'billing' })
    await subscription.ready
    await subscription.close()
  }
  await register('orders/eu')
  for (const subject of ['orders/eu', 'orders/us']) await subjects.publish(subject, 1)
  await register('orders/+')
  for (const subject of ['orders/us', 'refunds']) await subjects.publish(subject, 2)
  const subscription = subjects.subscribe('#', { name: 'billing' })
  await subscription.ready
  await subjects.publish('refunds', 3)
  const messages = await take(subscription, 3)
  assert.equal(
    messages.map(({ subject, value }) => `${subject} ${value}`),
    ['orders/eu 1', 'orders/us 2', 'refunds 3'],
  )
})

test('an MQTT client that replaces a filter by a wider one keeps its backlog', async ({ use, dir }) => {
  const peer = await peerOf(use, { data: dir() })
  const { endpoint } = use(await serveMqtt({ peer, listen: '127.0.0.1:0' }))
  const changed = Promise.withResolvers<void>()
  const received: string[] = []
  // The client acknowledges nothing until it has changed its filters, so two messages wait on the peer.
  const client = await connectAsync(endpoint, { protocolVersion: 5, properties: { receiveMaximum: 1 } })
  use(() => client.endAsync(true))
  const sendPacket = client._sendPacket.bind(client)
  client._sendPacket = (packet, done, ...rest) => {
    if (packet.cmd !== 'puback') return sendPacket(packet, done, ...rest)
    void changed.promise.then(() => sendPacket(packet))
    done?.()
  }
  client.on('message', (_, payload) => received.push(String(payload)))
  await client.subscribeAsync('orders/eu', { qos: 1 })
  for (const value of [1, 2, 3]) await peer.subjects().publish('orders/eu', value)
  await client.subscribeAsync('orders/#', { qos: 1 })
  await client.unsubscribeAsync('orders/eu')
  changed.resolve()
  await until(() => received.length === 3)
  assert.equal(received, ['1', '2', '3'])
})

test.run()
