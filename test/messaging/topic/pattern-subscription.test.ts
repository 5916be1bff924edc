/** Many topics read as one, between simulated peers. */
import * as assert from 'uvu/assert'
import type { Message, Subscription } from '../../../node/index.ts'
import { type SimulatedPeer, simulate } from '../../../sim/index.ts'
import { codeOf, take, valuesOf } from '../../helper/mesh.ts'
import { suite } from '../../helper/suite.ts'

const test = suite('topic')

/** Everything that comes, until the subscription ends. */
function collect<T>(subscription: Subscription<T>): Message<T>[] {
  const all: Message<T>[] = []
  void (async () => {
    for await (const messages of subscription.batches()) all.push(...messages)
  })()
  return all
}

test('a pattern reads all topics that match, each in its order, and no others', () =>
  simulate({ peers: 2 }, async (world) => {
    const [a, b] = world.peers
    for (const name of ['orders.eu', 'orders.us', 'orders', 'stock.eu'])
      await a.topic(name).publishMany([1, 2, 3].map((value) => ({ value })))
    const messages = await take(b.topic<number>('orders.*').subscribe({ from: 'earliest' }), 6)
    for (const name of ['orders.eu', 'orders.us'])
      assert.equal(
        messages.filter(({ topic }) => topic === name).map(({ value }) => value),
        [1, 2, 3],
      )
  }))

test('what was published before is not delivered from the latest on, also of topics that were not heard of', () =>
  simulate({ peers: 3 }, async (world) => {
    const [a, , reader] = world.peers
    for (const name of ['orders.known', 'orders.resumed']) await a.topic(name).publish('past')
    await world.converged()
    await world.partition([reader])
    await world.sleep(15_000)
    await a.topic('orders.unheard').publish('past')
    await world.sleep(1_000)
    const subscription = reader.topic<string>('orders.*').subscribe()
    await reader.topic('orders.own').publish('own', { confirm: 0 })
    await world.sleep(1_000)
    await a.topic('orders.unheard').publish('new', { confirm: 0 })
    await world.heal()
    const got = collect(subscription)
    await world.until(() => got.length === 2)
    await a.topic('orders.known').publish('new')
    await world.sleep(10_000)
    assert.equal(got.map(({ topic, value }) => `${topic} ${value}`).sort(), [
      'orders.known new',
      'orders.own own',
      'orders.unheard new',
    ])
  }))

test('a publisher whose clock is behind is not taken for older than the subscription', () =>
  simulate({ peers: [{}, {}, { skewMs: -300_000 }] }, async (world) => {
    const [reader, , late] = world.peers as [SimulatedPeer, SimulatedPeer, SimulatedPeer]
    await world.sleep(5_000)
    const subscription = reader.topic<number>('orders.*').subscribe()
    await subscription.ready
    await late.topic('orders.new').publish(1)
    assert.equal(await valuesOf(subscription, 1), [1])
  }))

test('a name keeps a cursor for each topic, over a restart and on any peer, also for topics that turned up meanwhile', () =>
  simulate({ peers: 3 }, async (world) => {
    const [a, b, publisher] = world.peers
    const read = async (peer: SimulatedPeer, count: number) => {
      const subscription = peer.topic<number>('orders.*').subscribe({ name: 'billing' })
      await subscription.ready
      const messages = await take(subscription, count)
      for (const message of messages) await message.ack()
      await subscription.close()
      return messages.map(({ topic, value }) => `${topic} ${value}`).sort()
    }
    await publisher.topic('orders.eu').publish(0)
    await world.converged()
    const first = a.topic<number>('orders.*').subscribe({ name: 'billing' })
    await first.ready
    await first.close()
    await publisher.topic('orders.eu').publish(1)
    await publisher.topic('orders.us').publish(2)
    assert.equal(await read(a, 2), ['orders.eu 1', 'orders.us 2'])
    await a.restart()
    await publisher.topic('orders.us').publish(3)
    await publisher.topic('orders.asia').publish(4)
    assert.equal(await read(a, 2), ['orders.asia 4', 'orders.us 3'])
    await a.crash()
    await publisher.topic('orders.new').publish(5)
    await publisher.topic('orders.eu').publish(6)
    assert.equal(await read(b, 2), ['orders.eu 6', 'orders.new 5'])
  }))

test('a name is open once on a peer, for all topics that it may read', () =>
  simulate({ peers: 1 }, async (world) => {
    const [peer] = world.peers
    const subscribe = (topic: string, name = 'billing') => peer.topic(topic).subscribe({ name })
    const inUse = (topic: string, by: string) =>
      assert.throws(
        () => subscribe(topic),
        (error: Error) => error.message.includes(`named billing on ${by} is open`),
        topic,
      )
    const pattern = subscribe('orders.*')
    for (const topic of ['orders.*', 'orders.eu', '#.eu']) inUse(topic, 'orders.*')
    for (const other of [subscribe('stock.eu'), subscribe('orders.eu', 'audit')]) await other.close()
    await pattern.close()
    const plain = subscribe('orders.eu')
    inUse('orders.*', 'orders.eu')
    await plain.close()
    await subscribe('orders.*').close()
  }))

test('what makes no sense for many topics is refused, with what to do', () =>
  simulate({ peers: 1 }, async (world) => {
    const [peer] = world.peers
    const orders = peer.topic('orders.*')
    assert.throws(() => orders.subscribe({ from: 5 }), /offsets are those of one topic/)
    for (const from of ['first', new Date(Number.NaN)])
      assert.throws(() => orders.subscribe({ from } as object), /from is/)
    assert.is(await codeOf(orders.publish(1)), 'InvalidTopic')
    assert.is(await codeOf(orders.publishMany([{ value: 1 }])), 'InvalidTopic')
    assert.throws(() => orders.respond(() => 1), /is a pattern/)
    assert.throws(() => peer.queue('orders.*'), /is a pattern/)
    assert.is(await codeOf(peer.request('orders.*', 1)), 'InvalidTopic')
  }))

test('closing ends everything, also what is only being opened', () =>
  simulate({ peers: 2 }, async (world) => {
    const [a, b] = world.peers
    for (let i = 0; i < 20; i++) await a.topic(`orders.n${i}`).publish(i)
    const opening = b.topic('orders.*').subscribe({ name: 'billing' })
    await opening.close()
    const open = b.topic('orders.*').subscribe({ from: 'earliest' })
    const waiting = open.batches()[Symbol.asyncIterator]()
    while (!(await waiting.next()).done) await open.close()
    await world.sleep(1_000)
    const topics = (await b.topics()).filter(({ because }) => because.includes('subscribed'))
    assert.equal(topics, [])
  }))

test('a reader that was cut off goes on after the records it had last', () =>
  simulate({ peers: 1 }, async (world) => {
    const [peer] = world.peers
    for (const name of ['orders.a', 'orders.b'])
      await peer.topic(name).publishMany([1, 2, 3].map((value) => ({ value })))
    const [, second] = await take(peer.topic<number>('orders.a').subscribe({ from: 'earliest' }), 2)
    const { topic, feed, index, offset } = second as Message<number>
    const lost = { topic, feed, index, offset: offset + 1 }
    const options = { from: 'earliest', points: [lost, { topic, feed, index, offset }] } as const
    const messages = await take(peer.topic<number>('orders.*').subscribe(options), 4)
    assert.equal(messages.map((each) => `${each.topic} ${each.value}`).sort(), [
      'orders.a 3',
      'orders.b 1',
      'orders.b 2',
      'orders.b 3',
    ])
  }))

test('a peer that drains waits for the records in hand, and delivers no others', () =>
  simulate({ peers: 1 }, async (world) => {
    const [peer] = world.peers
    for (const name of ['orders.a', 'orders.b']) await peer.topic(name).publish(name)
    const subscription = peer.topic<string>('orders.*').subscribe({ name: 'billing', from: 'earliest' })
    const got: string[] = []
    const reading = (async () => {
      for await (const record of subscription) {
        got.push(record.value)
        await world.sleep(1_000)
        await record.ack()
      }
    })()
    await world.until(() => got.length === 1)
    await peer.drain()
    await reading
    assert.is(got.length, 1)
    await peer.restart()
    const rest = await valuesOf(peer.topic<string>('orders.*').subscribe({ name: 'billing' }), 1)
    assert.equal([...got, ...rest].sort(), ['orders.a', 'orders.b'])
  }))

test('an iteration that is left or aborted ends the subscription', () =>
  simulate({ peers: 1 }, async (world) => {
    const [peer] = world.peers
    await peer.topic('orders.a').publish(1)
    const stop = new AbortController()
    const subscribe = () => peer.topic('orders.*').subscribe({ name: 'billing', from: 'earliest', signal: stop.signal })
    for await (const _ of subscribe()) break
    const waiting = subscribe()[Symbol.asyncIterator]()
    assert.not((await waiting.next()).done)
    const next = waiting.next()
    stop.abort()
    assert.ok((await next).done)
    assert.ok((await subscribe()[Symbol.asyncIterator]().next()).done)
  }))

test('a deleted topic leaves the pattern, and joins again when it is made anew', () =>
  simulate({ peers: 3 }, async (world) => {
    const [a, b, publisher] = world.peers
    const eu = publisher.topic('orders.eu')
    const all = [a.topic('orders.*').subscribe(), b.topic('orders.*').subscribe({ name: 'billing' })]
    await Promise.all(all.map(({ ready }) => ready))
    const got = all.map(collect)
    await eu.publish(1)
    await world.until(() => got.every(({ length }) => length === 1))
    await eu.delete()
    await world.sleep(20_000)
    assert.not(
      (await a.topics()).some(({ name }) => name === 'orders.eu'),
      'the readers do not keep it',
    )
    await eu.publish(2)
    await publisher.topic('orders.us').publish(3)
    await world.until(() => got.every(({ length }) => length === 3))
    for (const each of got) assert.equal(each.map(({ value }) => value).sort(), [1, 2, 3])
  }))

test('a name that is deleted begins anew on all topics', () =>
  simulate({ peers: 2 }, async (world) => {
    const [a, b] = world.peers
    const subscribe = (peer: SimulatedPeer) => peer.topic('orders.*').subscribe({ name: 'billing' })
    const first = subscribe(a)
    await first.ready
    await a.topic('orders.eu').publish(1)
    await valuesOf(first, 1)
    const ended = codeOf(take(first, 1))
    await world.sleep(2_000)
    await b.topic('orders.*').deleteSubscription('billing')
    assert.is(await ended, 'SubscriptionDeleted')
    await world.sleep(2_000)
    const second = collect(subscribe(a))
    await world.sleep(5_000)
    await a.topic('orders.us').publish(2)
    await world.until(() => second.length > 0)
    await world.sleep(2_000)
    assert.equal(
      second.map(({ value }) => value),
      [2],
    )
  }))

test('a busy topic leaves the others their turns', () =>
  simulate({ peers: 1 }, async (world) => {
    const [peer] = world.peers
    const busy = peer.topic('orders.busy')
    for (let batch = 0; batch < 30; batch++)
      await busy.publishMany(Array.from({ length: 100 }, () => ({ value: 'busy' })))
    for (const name of ['orders.a', 'orders.b']) await peer.topic(name).publish('quiet')
    const subscription = peer.topic<string>('orders.*').subscribe({ from: 'earliest' })
    await subscription.ready
    const values = await valuesOf(subscription, 400)
    assert.is(values.filter((value) => value === 'quiet').length, 2)
  }))

test('topics that turn up later join from their first record on, wherever they are published', () =>
  simulate({ peers: 6 }, async (world) => {
    const [reader, ...others] = world.peers as SimulatedPeer[]
    const subscription = (reader as SimulatedPeer).topic<number>('orders.#').subscribe()
    const got = collect(subscription)
    await subscription.ready
    const count = 100
    for (let i = 0; i < count; i++) {
      const publisher = others[i % others.length] as SimulatedPeer
      await publisher.topic(`orders.n${i}`).publishMany([{ value: i }, { value: i }])
    }
    await world.until(() => got.length >= 2 * count)
    await world.sleep(5_000)
    assert.is(got.length, 2 * count)
    assert.is(new Set(got.map(({ id }) => id)).size, 2 * count)
  }))

test.run()
