import * as assert from 'uvu/assert'
import { isError } from '../../../node/base/errors.ts'
import type { Queue, Subscription } from '../../../node/base/types.ts'
import { simulate } from '../../../sim/index.ts'
import { peerOf } from '../../helper/mesh.ts'
import { refusal } from '../../helper/refusal.ts'
import { suite } from '../../helper/suite.ts'

const test = suite('registry')

test('a deleted topic is gone on all peers, and empty when it is used again', () =>
  simulate({ peers: 3, seed: 1 }, async (world) => {
    const [a, b, c] = world.peers
    for (let i = 0; i < 20; i++) await a.publish('orders', i)
    await world.converged()
    await b.topic('orders').delete()
    const isGone = async () =>
      (await Promise.all(world.peers.map((peer) => peer.topics()))).every((topics) => topics.length === 0)
    await world.until(isGone, { withinMs: 10_000, what: 'no peer knows the topic' })
    await c.publish('orders', 'new')
    for (const peer of world.peers) {
      const values = (await peer.read('orders')).map(({ value }) => value)
      assert.equal(values, ['new'])
    }
  }))

test('what reads or consumes a topic ends when it is deleted, and may begin again', () =>
  simulate({ peers: 2, seed: 2 }, async (world) => {
    const [a, b] = world.peers
    const failure = async (reading: AsyncIterable<unknown>) => {
      try {
        for await (const _ of reading);
      } catch (error) {
        return isError(error) ? error.code : error
      }
      return undefined
    }
    const plain = failure(a.topic('orders').subscribe())
    const named = failure(b.topic('orders').subscribe({ name: 'mail' }))
    const group = failure(b.topic('orders').group('workers').consume())
    const queue = failure(b.queue('orders').consume())
    await a.publish('orders', 'old')
    await world.sleep(3_000)
    await a.topic('orders').delete()
    assert.equal(await Promise.all([plain, named, group, queue]), Array(4).fill('TopicDeleted'))
    const again = b.topic('orders').subscribe({ name: 'mail', from: 'earliest' })
    await again.ready
    await a.publish('orders', 'new')
    for await (const { value } of again) {
      assert.is(value, 'new')
      break
    }
  }))

test('a peer that was away deletes its copy when it is back, and keeps what was published since', () =>
  simulate({ peers: 3, seed: 3 }, async (world) => {
    const [a, b, c] = world.peers
    for (let i = 0; i < 20; i++) await a.publish('orders', i)
    await world.converged()
    await c.crash()
    await a.topic('orders').delete()
    await world.sleep(60_000)
    await b.publish('orders', 'new')
    await c.restart()
    await world.converged()
    assert.equal(
      (await c.read('orders')).map(({ value }) => value),
      ['new'],
    )
    assert.equal(
      (await c.topics()).map(({ records }) => records),
      [1],
    )
  }))

test('a deleted group ends its consumers, and begins anew under the same name', () =>
  simulate({ peers: 2, seed: 4 }, async (world) => {
    const [a, b] = world.peers
    const group = () => b.topic<number>('orders').group('workers', { from: 'earliest' })
    const take = async (count: number) => {
      const values: number[] = []
      for await (const record of group().consume()) {
        values.push(record.value)
        await record.ack()
        if (values.length === count) return values
      }
      return values
    }
    await a.publish('orders', 1)
    await a.publish('orders', 2)
    assert.equal((await take(2)).sort(), [1, 2])
    const waiting = refusal(take(1))
    await world.sleep(3_000)
    await a.topic('orders').group('workers').delete()
    assert.is((await waiting).code, 'GroupDeleted')
    assert.equal((await take(2)).sort(), [1, 2], 'the new group knows nothing of what was done')
    assert.is((await a.topics()).length, 1, 'the topic stays')
  }))

test('a deleted subscription begins anew under its name, on any peer', () =>
  simulate({ peers: 2, seed: 6 }, async (world) => {
    const [a, b] = world.peers
    const mail = () => b.topic<number>('orders').subscribe({ name: 'mail', from: 'earliest' })
    const take = async (subscription: Subscription<number>) => {
      for await (const record of subscription) {
        await record.ack()
        return record.value
      }
      return undefined
    }
    await a.publish('orders', 1)
    assert.is(await take(mail()), 1)
    const waiting = refusal(take(mail()))
    await world.sleep(3_000)
    await a.topic('orders').deleteSubscription('mail')
    assert.is((await waiting).code, 'SubscriptionDeleted')
    assert.is(await take(mail()), 1, 'nothing counts as acknowledged')
    assert.is(await take(a.topic<number>('orders').subscribe({ name: 'other', from: 'earliest' })), 1)
  }))

test('a reader whose name was deleted can take it again at once', () =>
  simulate({ peers: 3, seed: 7 }, async (world) => {
    const [a, b] = world.peers
    const mail = () => b.topic<number>('orders').subscribe({ name: 'mail', from: 'earliest' })
    const take = async () => {
      for await (const record of mail()) return record.value
      return undefined
    }
    await a.publish('orders', 1)
    // Cut off from the carrier, it is still finding its start.
    await world.partition([a])
    const opening = refusal(take())
    await world.sleep(100)
    await b.topic('orders').deleteSubscription('mail')
    assert.is((await opening).code, 'SubscriptionDeleted')
    const again = take()
    await world.heal()
    assert.is(await again, 1)
  }))

test('a subscription that went on without knowing of its deletion ends when it hears of that', () =>
  simulate({ peers: 3, seed: 9 }, async (world) => {
    const [a, b] = world.peers
    const take = async () => {
      for await (const record of b.topic<number>('orders').subscribe({ name: 'mail', from: 'earliest' })) {
        await record.ack()
        return record.value
      }
      return undefined
    }
    await a.publish('orders', 1)
    assert.is(await take(), 1)
    await world.partition([b])
    await a.topic('orders').deleteSubscription('mail')
    await world.sleep(1_000)
    const unaware = refusal(take())
    await world.sleep(1_000)
    await world.heal()
    assert.is((await unaware).code, 'SubscriptionDeleted')
    assert.is(await take(), 1)
  }))

test('a deletion also takes records of a publisher whose clock is ahead', () =>
  simulate({ peers: 2, seed: 10 }, async (world) => {
    const [a, b] = world.peers
    await a.setClock(300_000)
    await a.publish('orders', 'old')
    await world.converged()
    await b.topic('orders').delete()
    await b.publish('orders', 'new')
    for (const peer of world.peers)
      assert.equal(
        (await peer.read('orders')).map(({ value }) => value),
        ['new'],
      )
  }))

test('a peer with a full disk can read a deleted topic that is used again', () =>
  simulate({ peers: 2, seed: 11 }, async (world) => {
    const [a, b] = world.peers
    await a.publish('orders', 'old')
    await world.converged()
    await a.topic('orders').delete()
    await world.sleep(5_000)
    await b.fillDisk()
    const subscription = b.topic('orders').subscribe()
    await subscription.ready
    await b.freeDisk()
    // Half of the cluster was full, so `a` blocks its publishers until it hears of the room.
    await world.sleep(1_000)
    await a.publish('orders', 'new')
    for await (const { value } of subscription) {
      assert.is(value, 'new')
      break
    }
  }))

test('a peer removes a deleted topic once its disk has room again', () =>
  simulate({ peers: 2, seed: 12 }, async (world) => {
    const [a, b] = world.peers
    await b.fillDisk()
    // Empty: its deletion frees no room.
    await a.topic('orders').configure({ keep: 2 })
    const isCarried = async () => (await b.topics()).some(({ held }) => held === 'carry')
    await world.until(isCarried, { withinMs: 10_000, what: 'the peer keeps the topic' })
    await a.topic('orders').delete()
    await world.sleep(5_000)
    await b.freeDisk()
    const released = () => b.history.filter(({ type }) => type === 'released').length > 0
    await world.until(released, { withinMs: 10_000, what: 'the topic is removed' })
  }))

test('acknowledgements that a full disk could not forget do not count after a deletion', () =>
  simulate({ peers: 3, seed: 8 }, async (world) => {
    const [a, b] = world.peers
    const take = async () => {
      for await (const record of b.topic<number>('orders').subscribe({ name: 'mail', from: 'earliest' })) {
        await record.ack()
        return record.value
      }
      return undefined
    }
    await a.publish('orders', 1)
    await a.publish('orders', 2)
    assert.is(await take(), 1)
    // The disk is overdrawn by more than the peer's reserve.
    await b.fillDisk(-(2 ** 30))
    await a.topic('orders').deleteSubscription('mail')
    await world.sleep(1_000)
    assert.is((await refusal(take())).code, 'StorageFull', 'it begins anew, which takes room')
    await b.freeDisk()
    assert.is(await take(), 1)
    assert.is(await take(), 2)
    await b.restart()
    await a.publish('orders', 3)
    assert.is(await take(), 3, 'what was acknowledged since counts')
  }))

test('a peer is told what it had published to a topic that was deleted while it was cut off', () =>
  simulate({ peers: 3, seed: 5 }, async (world) => {
    const [a, b, c] = world.peers
    await a.publish('orders', 'old')
    await world.converged()
    await world.partition([c])
    const unheard = refusal(c.publish('orders', 'unheard', { confirm: 1, timeoutMs: 600_000 }))
    await world.sleep(1_000)
    await a.topic('orders').delete()
    await world.heal()
    assert.is((await unheard).code, 'TopicDeleted')
    const isTold = () => c.history.some(({ type }) => type === 'topic-deleted')
    await world.until(isTold, { withinMs: 10_000, what: 'the publisher is told' })
    const [told] = c.history.filter((event) => event.type === 'topic-deleted')
    assert.equal([told?.records, told?.own, told?.by], [2, 1, a.id])
    assert.equal((await b.read('orders')).length, 0)
  }))

for (const [title, useBefore] of Object.entries({
  'a queue that is made anew delivers as soon as a new one': (queue: Queue<unknown>) => queue.receive(),
  'so it does if its last consumer ended just before the deletion': async (queue: Queue<unknown>) => {
    await queue.send('first')
    for await (const job of queue.consume()) {
      await job.ack()
      break
    }
  },
}))
  test(title, async ({ use }) => {
    const peer = await peerOf(use)
    await useBefore(peer.queue('jobs'))
    await peer.queue('jobs').delete()
    const began = Date.now()
    await peer.queue('jobs').send('again')
    assert.is((await peer.queue('jobs').receive()).length, 1)
    assert.ok(Date.now() - began < 5_000)
  })

test.run()
