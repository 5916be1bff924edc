/** Groups on patterns, between simulated peers. */
import * as assert from 'uvu/assert'
import type { Group, GroupOptions, GroupRecord } from '../../../node/index.ts'
import { type SimulatedPeer, simulate } from '../../../sim/index.ts'
import { suite } from '../../helper/suite.ts'

const test = suite('group')
const values = (count: number) => Array.from({ length: count }, (_, value) => ({ value }))
const groupOf = (peer: SimulatedPeer, options?: GroupOptions) =>
  peer.topic<number>('orders.#').group('billing', options)

/** Acknowledges everything that comes, and lists it as `topic value`. */
function work(peer: SimulatedPeer, group: Group<number>, concurrency = 4): string[] {
  const got: string[] = []
  peer.run(async () => {
    for await (const record of group.consume({ concurrency })) {
      got.push(`${record.topic} ${record.value}`)
      await record.ack()
    }
  })
  return got
}

test('members share the records of all topics that match, also of those that turn up later', () =>
  simulate({ peers: 3 }, async (world) => {
    const [a, b, publisher] = world.peers
    await publisher.topic('orders.old').publish(0)
    await world.converged()
    const got = [a, b].map((peer) => work(peer, groupOf(peer)))
    await world.sleep(10_000)
    for (const name of ['old', 'eu', 'us', 'asia']) await publisher.topic(`orders.${name}`).publishMany(values(50))
    await world.until(() => got.flat().length >= 200)
    await world.sleep(10_000)
    const expected = ['old', 'eu', 'us', 'asia'].flatMap((name) =>
      values(50).map(({ value }) => `orders.${name} ${value}`),
    )
    assert.equal(got.flat().sort(), expected.sort())
    for (const each of got) assert.ok(each.length > 40, `one got ${each.length} of 200`)
    const { lag, members } = await groupOf(a).status()
    assert.equal([lag, members.length], [0, 2])
  }))

test('a topic that turned up while no member was there begins where the group did', () =>
  simulate({ peers: 3 }, async (world) => {
    const [a, b, publisher] = world.peers
    const first = work(a, groupOf(a))
    await world.sleep(5_000)
    await publisher.topic('orders.eu').publish(1)
    await world.until(() => first.length === 1)
    await world.sleep(2_000)
    await a.crash()
    await publisher.topic('orders.us').publish(2)
    await world.sleep(30_000)
    const second = work(b, groupOf(b))
    await world.until(() => second.length > 0)
    await world.sleep(10_000)
    assert.equal(second, ['orders.us 2'])
  }))

test('a consumer has no more records in hand than it asked for, over all topics, which take turns', () =>
  simulate({ peers: 1 }, async (world) => {
    const [peer] = world.peers
    for (const name of ['a', 'b', 'busy'])
      await peer.topic(`orders.${name}`).publishMany(values(name === 'busy' ? 500 : 5))
    const inHand: GroupRecord<number>[] = []
    const order: string[] = []
    peer.run(async () => {
      for await (const record of groupOf(peer, { from: 'earliest' }).consume({ concurrency: 6 })) {
        inHand.push(record)
        order.push(record.topic)
      }
    })
    await world.sleep(3_000)
    assert.is(inHand.length, 6)
    while (order.length < 60) {
      await inHand.shift()?.ack()
      await world.sleep(5)
      assert.ok(inHand.length <= 6, `${inHand.length} in hand`)
    }
    assert.is(order.filter((topic) => topic !== 'orders.busy').length, 10)
  }))

test('dead letters of all topics are listed and sent again, and are not consumed themselves', () =>
  simulate({ peers: 1 }, async (world) => {
    const [peer] = world.peers
    const group = groupOf(peer, { from: 'earliest', maxReceives: 1 })
    for (const name of ['a', 'b']) await peer.topic(`orders.${name}`).publish(1)
    const got: string[] = []
    let isBroken = true
    peer.run(async () => {
      for await (const record of group.consume()) {
        got.push(record.topic)
        await (isBroken ? record.nack() : record.ack())
      }
    })
    await world.until(async () => (await group.deadLetters()).length === 2)
    assert.equal((await group.deadLetters()).map(({ topic }) => topic).sort(), ['orders.a.dead', 'orders.b.dead'])
    isBroken = false
    assert.is(await group.redrive(), 2)
    await world.until(() => got.length === 4)
    await world.sleep(5_000)
    assert.equal(got.sort(), ['orders.a', 'orders.a', 'orders.b', 'orders.b'])
    assert.is((await group.status()).lag, 0)
  }))

test('a seek moves the groups of all topics', () =>
  simulate({ peers: 1 }, async (world) => {
    const [peer] = world.peers
    const group = groupOf(peer, { from: 'earliest' })
    for (const name of ['a', 'b']) await peer.topic(`orders.${name}`).publishMany(values(3))
    const got = work(peer, group)
    await world.until(() => got.length === 6)
    await group.seek('earliest')
    await world.until(() => got.length === 12)
  }))

test('events say which topic they are about', () =>
  simulate({ peers: 1 }, async (world) => {
    const [peer] = world.peers
    await peer.topic('orders.a').publish(1)
    const group = groupOf(peer, { from: 'earliest' })
    const topics = new Set<string | undefined>()
    peer.run(async () => {
      for await (const { topic } of group.events()) topics.add(topic)
    })
    work(peer, group)
    await peer.topic('orders.b').publish(1)
    await world.until(() => topics.size === 2)
    assert.equal([...topics].sort(), ['orders.a', 'orders.b'])
  }))

test('draining ends the consumers when their records are settled, and another may begin', () =>
  simulate({ peers: 1 }, async (world) => {
    const [peer] = world.peers
    const group = groupOf(peer, { from: 'earliest' })
    await peer.topic('orders.a').publishMany(values(2))
    const records = group.consume()[Symbol.asyncIterator]()
    const { value: first } = await records.next()
    const draining = group.drain()
    assert.ok((await records.next()).done)
    await first.ack()
    await draining
    const got = work(peer, group)
    await world.until(() => got.length === 1)
    assert.equal(got, ['orders.a 1'])
  }))

test('a deleted topic leaves the group, and joins again when it is made anew', () =>
  simulate({ peers: 2 }, async (world) => {
    const [a, publisher] = world.peers
    const got = work(a, groupOf(a))
    await world.sleep(2_000)
    await publisher.topic('orders.eu').publish(1)
    await world.until(() => got.length === 1)
    await publisher.topic('orders.eu').delete()
    await world.sleep(20_000)
    await publisher.topic('orders.eu').publish(2)
    await publisher.topic('orders.us').publish(3)
    await world.until(() => got.length === 3)
    assert.equal(got.sort(), ['orders.eu 1', 'orders.eu 2', 'orders.us 3'])
  }))

test('a peer closes at once while a group on a pattern is being opened', () =>
  simulate({ peers: 2 }, async (world) => {
    const [a, b] = world.peers
    await a.topic('orders.eu').publish(1)
    await world.partition([a], [b])
    const waiting = [
      groupOf(a).consume()[Symbol.asyncIterator]().next(),
      a.topic('orders.*').subscribe({ name: 'billing' })[Symbol.asyncIterator]().next(),
    ]
    const settled = Promise.allSettled(waiting)
    await world.sleep(10)
    const began = world.now
    await a.close()
    assert.ok(world.now - began < 3_000, `took ${world.now - began} ms`)
    await settled
  }))

test('a group with other settings is refused', () =>
  simulate({ peers: 2 }, async (world) => {
    const [a, b] = world.peers
    const got = work(a, a.topic<number>('orders.eu').group('billing', { type: 'key-shared', from: 'earliest' }))
    await a.topic('orders.eu').publish(1)
    await world.until(() => got.length === 1)
    await world.converged()
    const refused = await groupOf(b, { type: 'shared' })
      .consume()
      [Symbol.asyncIterator]()
      .next()
      .catch((error) => error)
    assert.equal([refused.code, refused.data.topic], ['GroupConflict', 'orders.eu'])
    const shared = work(b, groupOf(b, { type: 'key-shared' }))
    await a.topic('orders.us').publish(2)
    await world.until(() => shared.length === 1)
    assert.is(
      await groupOf(b, { type: 'failover' })
        .status()
        .catch(({ code }) => code),
      'GroupConflict',
    )
  }))

test.run()
