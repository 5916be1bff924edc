/** What ends with a subscription, a peer or an iteration, and what does not. */
import * as assert from 'uvu/assert'
import { EventStream } from '../../../node/base/events.ts'
import type { Message, Subscription } from '../../../node/base/types.ts'
import { simulate } from '../../../sim/index.ts'
import { valuesOf } from '../../helper/mesh.ts'
import { refusal } from '../../helper/refusal.ts'
import { suite } from '../../helper/suite.ts'

const test = suite('topic')
const numbers = (count: number, from = 0) => Array.from({ length: count }, (_, i) => ({ value: from + i }))

test('whoever ends a subscription is handed nothing more of it, and its name can be taken at once', () =>
  simulate({ peers: 1 }, async (world) => {
    const [a] = world.peers
    const topic = a.topic<number>('orders')
    await topic.publishMany(numbers(300))
    const had: number[] = []
    const read = async (subscription: Subscription<number>) => {
      for await (const message of subscription) {
        had.push(message.value)
        await world.sleep(5)
        await message.ack()
      }
    }
    const first = topic.subscribe({ name: 'billing', from: 'earliest' })
    a.run(() => read(first))
    await world.sleep(100)
    await first.close()
    const until = had.length
    assert.ok(until > 0 && until < 100, `${until}`)
    a.run(() => read(topic.subscribe({ name: 'billing' })))
    await world.until(() => had.at(-1) === 299)
    assert.equal([...new Set(had)].length, 300)
    assert.ok(had.length <= 301, 'but for the one that was being worked on')
  }))

test('an acknowledgement that comes after its subscription was closed takes back none of the next one', () =>
  simulate({ peers: 1 }, async (world) => {
    const [a] = world.peers
    const topic = a.topic<number>('orders')
    await topic.publishMany(numbers(10))
    const old = topic.subscribe({ name: 'billing', from: 'earliest' })
    const first: Message<number> = (await old[Symbol.asyncIterator]().next()).value
    await old.close()
    const next = topic.subscribe({ name: 'billing' })
    await first.ack()
    let done = 0
    a.run(async () => {
      // Of the first process only.
      if (done > 0) return
      for await (const message of next) {
        await message.ack()
        if (++done === 9) await first.ack()
      }
    })
    await world.until(() => done === 9)
    await world.sleep(10)
    await a.crash()
    await a.restart()
    const again: number[] = []
    a.run(async () => {
      for await (const { value } of a.topic<number>('orders').subscribe({ name: 'billing' })) again.push(value)
    })
    await world.sleep(20_000)
    assert.equal(again, [])
  }))

test('a peer that drains gives whoever works on a record the time to acknowledge it, and nothing more to do', () =>
  simulate({ peers: 1 }, async (world) => {
    const [a] = world.peers
    const topic = a.topic<number>('orders')
    await topic.publishMany(numbers(3))
    const done: number[] = []
    a.run(async (peer) => {
      for await (const message of peer.topic<number>('orders').subscribe({ name: 'billing', from: 'earliest' })) {
        await world.sleep(600)
        await peer.topic<number>('bills').publish(message.value)
        await message.ack()
        done.push(message.value)
      }
      done.push(Number.NaN)
    })
    await world.until(() => done.length === 1)
    await world.sleep(200)
    const begun = world.now
    await a.drain()
    await a.close()
    assert.equal(done, [0, 1, Number.NaN])
    assert.ok(world.now - begun < 1_000, `it took ${world.now - begun} ms`)
  }))

test('a peer that drains does not wait for a record that is acknowledged, and nobody subscribes any more', () =>
  simulate({ peers: 1 }, async (world) => {
    const [a] = world.peers
    const topic = a.topic<number>('orders')
    await topic.publishMany(numbers(3))
    for await (const message of topic.subscribe({ name: 'billing', from: 'earliest' })) {
      await message.ack()
      const begun = world.now
      const draining = a.drain()
      assert.throws(() => topic.subscribe(), /the peer is draining/)
      await draining
      assert.ok(world.now - begun < 1_000, `it took ${world.now - begun} ms`)
    }
  }))

test('a peer that drains waits for each record of a batch, also while another reader has none, and once more', () =>
  simulate({ peers: 1 }, async (world) => {
    const [a] = world.peers
    const topic = a.topic<number>('orders')
    await topic.publishMany(numbers(3))
    const subscription = topic.subscribe({ name: 'billing', from: 'earliest' })
    const [busy, idle] = [subscription.batches(), subscription].map((each) => each[Symbol.asyncIterator]())
    const batch = ((await busy?.next())?.value ?? []) as Message<number>[]
    const waiting = idle?.next()
    await batch[2]?.ack()
    const begun = world.now
    const draining = Promise.all([a.drain(), a.drain()])
    await world.sleep(500)
    for (const message of batch) await message.ack()
    await draining
    assert.ok(world.now - begun >= 500 && world.now - begun < 1_500, `it took ${world.now - begun} ms`)
    assert.ok((await waiting)?.done)
  }))

test('a peer that drains waits only so long for whoever never asks for the next record', () =>
  simulate({ peers: 1 }, async (world) => {
    const [a] = world.peers
    const topic = a.topic<number>('orders')
    await topic.publishMany(numbers(3))
    const reader = topic.subscribe({ name: 'billing', from: 'earliest' })[Symbol.asyncIterator]()
    await reader.next()
    const begun = world.now
    await a.drain()
    assert.ok(world.now - begun < 6_000, `it took ${world.now - begun} ms`)
    assert.ok((await reader.next()).done)
  }))

test('a peer that drains waits for confirmations as long as it is told to, and the record stays on its way', () =>
  simulate({ peers: 2 }, async (world) => {
    const [a, b] = world.peers
    await world.partition([a], [b])
    await world.sleep(20_000)
    const lost = refusal(a.topic('orders').publish(1, { confirm: 1, timeoutMs: 600_000 }))
    await world.sleep(100)
    const begun = world.now
    a.run(async (peer) => {
      if (world.now - begun < 1_000) await peer.drain({ timeoutMs: 2_000 })
    })
    const { code, message } = await lost
    assert.is(code, 'PeerClosed')
    assert.match(message, 'stays on its way')
    assert.ok(Math.abs(world.now - begun - 2_000) < 100, `it took ${world.now - begun} ms`)
    await a.close()
    await world.heal()
    await a.restart()
    const [had] = await valuesOf(b.topic('orders').subscribe({ from: 'earliest' }), 1)
    assert.is(had, 1)
  }))

test('a peer whose disk is full ends in its time, whatever is to be acknowledged and handed over', () =>
  simulate({ peers: 2 }, async (world) => {
    const [a] = world.peers
    const topic = a.topic<number>('orders')
    await topic.publishMany(numbers(10))
    const reader = topic.subscribe({ name: 'billing', from: 'earliest' })[Symbol.asyncIterator]()
    const worker = topic.group('work', { from: 'earliest' }).consume()[Symbol.asyncIterator]()
    const [message, record] = [(await reader.next()).value, (await worker.next()).value]
    await a.fillDisk()
    for (const settled of [message?.ack(), record?.ack(), topic.publish(11)]) settled?.catch(() => undefined)
    const begun = world.now
    await a.drain()
    await a.close()
    assert.ok(world.now - begun < 10_000, `it took ${world.now - begun} ms`)
  }))

test('a publishMany that waits for room ends with its peer', () =>
  simulate({ peers: 1 }, async (world) => {
    const [a] = world.peers
    const topic = a.topic<Uint8Array>('orders', { codec: 'bytes' })
    // Each waits by itself: no more are written then.
    const lost = (i: number) => ({ confirm: 1, timeoutMs: 600_000 + i })
    for (let i = 0; i < 1_000; i++) topic.publish(new Uint8Array(1), lost(i)).catch(() => undefined)
    await world.sleep(1_000)
    for (let i = 0; i < 5; i++) topic.publish(new Uint8Array(15 * 2 ** 20), lost(i)).catch(() => undefined)
    const many = refusal(topic.publishMany([{ value: new Uint8Array(1) }], { confirm: 0 }))
    await world.sleep(100)
    await a.close()
    assert.is((await many).code, 'PeerClosed')
  }))

test('events come from now on, to all who wait, and end with what they tell of', async () => {
  const events = new EventStream<string>()
  events.emit('while it starts')
  assert.is((await events.listen().next()).value, 'while it starts')
  events.emit('long ago')
  const listener = events.listen()
  const both = Promise.all([listener.next(), listener.next()])
  events.emit('one')
  events.emit('two')
  assert.equal(
    (await both).map(({ value }) => value),
    ['one', 'two'],
  )
  events.close()
  assert.ok((await events.listen().next()).done)
})

test.run()
