/** Publishing to topics that nobody carries yet. */
import * as assert from 'uvu/assert'
import { simulate } from '../../../sim/index.ts'
import { suite } from '../../helper/suite.ts'

const test = suite('topic')

test('who published to a topic is not taken for somebody who keeps what others publish to it', () =>
  simulate({ peers: 2 }, async (world) => {
    const [a, b] = world.peers
    await world.sleep(5_000)
    await a.topic('orders').publish(1, { confirm: 0 })
    await world.sleep(5_000)
    const begun = world.now
    assert.is((await b.topic('orders').publish(2)).copies, 1)
    assert.ok(world.now - begun < 3_000, `${world.now - begun} ms`)
  }))

test('both of two that begin to publish at the same moment have their records kept', () =>
  simulate({ peers: 2 }, async (world) => {
    await world.sleep(5_000)
    const receipts = await Promise.all(world.peers.map((peer) => peer.topic('orders').publish(peer.name)))
    assert.equal(
      receipts.map(({ copies }) => copies),
      [1, 1],
    )
  }))

test('what nobody waits to have confirmed is kept by others as well', () =>
  simulate({ peers: 3 }, async (world) => {
    const [a, b] = world.peers
    await world.sleep(5_000)
    await a.topic('orders').publish('one', { confirm: 0 })
    await world.sleep(5_000)
    await a.crash()
    const got: unknown[] = []
    b.run(async () => {
      for await (const { value } of b.topic('orders').subscribe({ from: 'earliest' })) got.push(value)
    })
    await world.sleep(5_000)
    assert.equal(got, ['one'])
  }))

test('where nobody keeps topics, who publishes to one does not take it up and leave it again', () =>
  simulate({ peers: [{ name: 'ann', keep: 0 }] }, async (world) => {
    const [ann] = world.peers
    assert.ok(ann !== undefined)
    await ann.topic('orders').publish(1, { confirm: 0 })
    let taken = 0
    ann.run(async () => {
      for await (const { type } of ann.events()) if (type === 'carrying') taken++
    })
    await world.sleep(60_000)
    assert.ok(taken <= 1, `taken up ${taken} times`)
  }))

test('after a restart of all a topic is carried by as many as before', () =>
  simulate({ peers: 8 }, async (world) => {
    await world.sleep(5_000)
    for (const peer of world.peers) await peer.topic('orders').publish(peer.name)
    await world.sleep(20_000)
    const carriers = async () => (await world.peers[0].topics()).find(({ name }) => name === 'orders')?.carriers
    const before = await carriers()
    for (const peer of world.peers) {
      await peer.restart()
      // It knows few others yet, and may ask some that are not to keep it.
      await peer.topic('orders').publish(peer.name)
    }
    await world.sleep(60_000)
    assert.is(await carriers(), before)
    assert.ok((before ?? 0) <= 4, `${before} carry it`)
  }))

test('publishMany goes on when as much waits to be confirmed as may', () =>
  simulate({ peers: 2 }, async (world) => {
    await world.sleep(5_000)
    const values = Array(3_000).fill({ value: new Uint8Array(4_096) })
    const { copies } = await world.peers[0].topic('bulk', { codec: 'bytes' }).publishMany(values)
    assert.is(copies, 1)
  }))

test('peers find each other over a satellite', () =>
  simulate({ peers: 2, network: { delayMs: 350 } }, async (world) => {
    await world.sleep(10_000)
    assert.is((await world.peers[0].topic('orders').publish(1)).copies, 1)
  }))

test.run()
