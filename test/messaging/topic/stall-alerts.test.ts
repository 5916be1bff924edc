/** What stops at a limit for good says so, and is no trouble any more once it goes on. */
import * as assert from 'uvu/assert'
import { limits } from '../../../node/base/limits.ts'
import type { Message, PeerEvent, TopicName } from '../../../node/base/types.ts'
import { type Stall, StallAlerts } from '../../../node/messaging/topic/stall-alerts.ts'
import { type SimulatedPeer, simulate } from '../../../sim/index.ts'
import { suite } from '../../helper/suite.ts'

const test = suite('topic')
const texts = (count: number) => Array.from({ length: count }, () => ({ value: 'x' }))

test('work that stands still is told of once, and again only when it had gone on', () => {
  const told: string[] = []
  const stallAlerts = new StallAlerts((limit) => {
    told.push(limit)
    return () => told.push('over')
  })
  const work = {}
  const topic = 'orders' as TopicName
  const at = (step: number): Map<object, Stall> =>
    new Map([[work, { limit: 'unackedMax', topic, reason: '', step, patienceMs: 1_000 }]])
  const look = (found: Map<object, Stall>, times = 1) => {
    for (let i = 0; i < times; i++) stallAlerts.look(found, 500)
  }
  // Slow is not still.
  for (let step = 0; step < 10; step++) look(at(step), 2)
  assert.equal(told, [])
  for (let step = 10; step < 20; step++) look(at(step), 10)
  assert.equal(told, ['unackedMax'], 'nor is one step now and then a going on')
  look(new Map(), 10)
  assert.equal(told, ['unackedMax', 'over'])
  look(at(20), 10)
  assert.equal(told, ['unackedMax', 'over', 'unackedMax'])
  for (let step = 21; step < 31; step++) look(at(step))
  assert.equal(told, ['unackedMax', 'over', 'unackedMax', 'over'])
})

type Reached = Extract<PeerEvent, { type: 'limit-reached' }>
const toldBy = (peer: SimulatedPeer) => peer.history.filter((event): event is Reached => event.type === 'limit-reached')
const troublesOf = async (peer: SimulatedPeer) => (await peer.status()).troubles.map(({ type }) => type)

test('a reader that acknowledges nothing stops at the limit, the peer says so, and the next acknowledgement lets it go on', () =>
  simulate({ peers: 1 }, async (world) => {
    const [a] = world.peers
    const topic = a.topic<string>('readings', { codec: 'text' })
    await topic.publishMany(texts(limits.unackedMax + 1))
    const had: Message<string>[] = []
    a.run(async () => {
      for await (const batch of topic.subscribe({ name: 'alarms', from: 'earliest' }).batches()) had.push(...batch)
    })
    await world.until(() => toldBy(a).length > 0)
    assert.is(had.length, limits.unackedMax)
    assert.match(
      toldBy(a)[0]?.reason ?? '',
      /^Subscription alarms on readings gets nothing more: 100000 .*\. Acknowledge /,
    )
    await world.sleep(20_000)
    assert.is(toldBy(a).length, 1, 'once')
    assert.equal(await troublesOf(a), ['limit-reached'])
    await had[0]?.ack()
    await world.until(() => had.length > limits.unackedMax)
    // The last one fills it again.
    await had[1]?.ack()
    await world.sleep(15_000)
    assert.equal(await troublesOf(a), [])
    assert.is(toldBy(a).length, 1)
  }))

test('a reader that leaves out every other record is told why its acknowledgement waits', () =>
  simulate({ peers: 1 }, async (world) => {
    const [a] = world.peers
    const topic = a.topic<string>('readings', { codec: 'text' })
    await topic.publishMany(texts(2 * limits.ackRangesMax + 10))
    let had = 0
    a.run(async () => {
      for await (const record of topic.subscribe({ name: 'alarms', from: 'earliest' })) {
        if (had++ % 2 === 1) void record.ack()
        if (had % 1_000 === 0) await world.sleep(1)
      }
    })
    await world.until(() => toldBy(a).length > 0)
    assert.is(toldBy(a)[0]?.limit, 'ackRangesMax')
  }))

test('a topic on which nobody confirms anything for long says why nothing more is published', () =>
  simulate({ peers: 1 }, async (world) => {
    const [a] = world.peers
    const topic = a.topic<number>('orders')
    for (let i = 0; i <= limits.unconfirmedBatchesMax; i++) {
      // Each waits by itself.
      topic.publish(i, { confirm: 1, timeoutMs: 600_000 + i }).catch(() => undefined)
    }
    await world.sleep(20_000)
    assert.equal(toldBy(a), [])
    await world.until(() => toldBy(a).length > 0)
    assert.is(toldBy(a)[0]?.limit, 'unconfirmedBatchesMax')
    await world.addPeer()
    await world.until(async () => (await troublesOf(a)).length === 0, { withinMs: 120_000 })
  }))

test('a reader that is slower than retention is told what it missed', () =>
  simulate({ peers: [{ retention: { maxBytes: 2 ** 20 } }] }, async (world) => {
    const [a] = world.peers as [SimulatedPeer]
    const topic = a.topic<Uint8Array>('orders', { codec: 'bytes' })
    const reader = topic.subscribe({ from: 'earliest' })[Symbol.asyncIterator]()
    const fill = async () => {
      for (let i = 0; i < 80; i++) await topic.publish(crypto.getRandomValues(new Uint8Array(60_000)))
    }
    await fill()
    await reader.next()
    await fill()
    await world.sleep(10_000)
    assert.is(await reader.next().catch(({ code }) => code), 'RecordsMissed')
    await world.until(() => toldBy(a).length > 0)
    assert.match(toldBy(a)[0]?.reason ?? '', /^A subscription to orders missed records/)
  }))

test('a reader that comes back after retention removed what it had not read is told so', () =>
  simulate({ peers: [{ retention: { maxBytes: 2 ** 20 } }] }, async (world) => {
    const [a] = world.peers as [SimulatedPeer]
    const topic = a.topic<Uint8Array>('orders', { codec: 'bytes' })
    const publish = async (count: number) => {
      for (let i = 0; i < count; i++) await topic.publish(crypto.getRandomValues(new Uint8Array(60_000)))
    }
    const read = async () => {
      for await (const record of topic.subscribe({ name: 'billing', from: 'earliest' })) return await record.ack()
    }
    await publish(3)
    await read()
    await publish(3)
    await read()
    assert.equal(toldBy(a), [])
    await publish(80)
    await world.sleep(10_000)
    await read()
    assert.match(toldBy(a)[0]?.reason ?? '', /^Subscription billing on orders missed records/)
    await a.restart()
    await publish(1)
    await read()
    assert.is(toldBy(a).length, 1, 'of the same records once')
  }))

test.run()
