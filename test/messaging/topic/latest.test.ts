/** What a reader that begins with the latest takes for new, between simulated peers. */
import * as assert from 'uvu/assert'
import { type SimulatedPeer, simulate } from '../../../sim/index.ts'
import { valuesOf } from '../../helper/mesh.ts'
import { suite } from '../../helper/suite.ts'

const test = suite('topic')
const ordersOf = (peer: SimulatedPeer) => peer.topic<number>('orders')

test('what a peer publishes is new however far its clock is behind, and what was known is not', () =>
  simulate({ peers: [{}, {}, { skewMs: -3_600_000 }] }, async (world) => {
    const [a, b, late] = world.peers as [SimulatedPeer, SimulatedPeer, SimulatedPeer]
    await ordersOf(a).publishMany([{ value: 1 }, { value: 2 }])
    await world.converged()
    const plain = ordersOf(b).subscribe()
    const named = ordersOf(b).subscribe({ name: 'billing' })
    await Promise.all([plain.ready, named.ready])
    const work = ordersOf(b).group('work').consume()[Symbol.asyncIterator]()
    const worked = work.next()
    await world.sleep(10_000)
    await ordersOf(late).publish(3)
    assert.equal(await valuesOf(plain, 1), [3])
    assert.equal(await valuesOf(named, 1), [3])
    assert.is((await worked).value?.value, 3)
    await named.close()
    assert.equal(await valuesOf(ordersOf(a).subscribe({ name: 'billing' }), 1), [3], 'on another peer')
    await b.restart()
    assert.equal(await valuesOf(ordersOf(b).subscribe({ name: 'billing' }), 1), [3], 'after a restart')
  }))

test('what a peer publishes is new after its clock was set back and it began anew', () =>
  simulate({ peers: 3 }, async (world) => {
    const [a, b, publisher] = world.peers as [SimulatedPeer, SimulatedPeer, SimulatedPeer]
    const plain = ordersOf(a).subscribe()
    const named = ordersOf(b).subscribe({ name: 'billing' })
    await Promise.all([plain.ready, named.ready])
    await world.sleep(10_000)
    await publisher.setClock(-600_000)
    await publisher.restart()
    await ordersOf(publisher).publish(1)
    await world.sleep(20_000)
    await ordersOf(publisher).publish(2)
    assert.equal(await valuesOf(plain, 2), [1, 2])
    assert.equal(await valuesOf(named, 2), [1, 2])
  }))

test('what all publish is new after their clocks were set back', () =>
  simulate({ peers: 3 }, async (world) => {
    const [a, b] = world.peers as [SimulatedPeer, SimulatedPeer, SimulatedPeer]
    const plain = ordersOf(a).subscribe()
    await plain.ready
    const worked = ordersOf(a).group('work').consume()[Symbol.asyncIterator]().next()
    await world.sleep(10_000)
    for (const peer of world.peers) await peer.setClock(-300_000)
    await b.restart()
    await ordersOf(b).publish(1)
    assert.equal(await valuesOf(plain, 1), [1])
    assert.is((await worked).value?.value, 1)
  }))

test('a time that was asked for is one of the records, whatever clock they have it from', () =>
  simulate({ peers: [{}, {}, { skewMs: -300_000 }] }, async (world) => {
    const [a, b, late] = world.peers as [SimulatedPeer, SimulatedPeer, SimulatedPeer]
    await world.sleep(10_000)
    const from = new Date(Date.now() - 5_000)
    const plain = ordersOf(b).subscribe({ from })
    await plain.ready
    const worked = ordersOf(b).group('work', { from }).consume()[Symbol.asyncIterator]().next()
    await world.sleep(10_000)
    await ordersOf(late).publish(1)
    await world.sleep(1_000)
    await ordersOf(a).publish(2)
    assert.equal(await valuesOf(plain, 1), [2])
    assert.is((await worked).value?.value, 2)
  }))

test('what was published long ago is not new where the first friend has only what it published itself', () =>
  simulate({ peers: 4, seed: 1 }, async (world) => {
    for (const [i, peer] of world.peers.entries()) await ordersOf(peer).publish(i)
    await world.sleep(90_000)
    const held = await Promise.all(world.peers.map(async (peer) => (await peer.topics())[0]?.held))
    await world.partition(world.peers.filter((_, i) => held[i] === 'carry'))
    const reader = await world.addPeer()
    const plain = ordersOf(reader).subscribe()
    await plain.ready
    assert.is((await reader.friends()).length, 1)
    await world.heal()
    await world.sleep(30_000)
    await ordersOf(reader).publish(100)
    assert.equal(await valuesOf(plain, 1), [100])
  }))

test('what others published long ago is not new when they are back', () =>
  simulate({ peers: 4 }, async (world) => {
    const [a, b, c, d] = world.peers as [SimulatedPeer, SimulatedPeer, SimulatedPeer, SimulatedPeer]
    await ordersOf(a).publish(1)
    await world.sleep(5_000)
    await world.partition([a, b], [c, d])
    await d.restart()
    await ordersOf(d).publish(2)
    await world.sleep(90_000)
    const plain = ordersOf(a).subscribe()
    await plain.ready
    await world.heal()
    await world.sleep(30_000)
    await ordersOf(d).publish(3)
    assert.equal(await valuesOf(plain, 1), [3])
  }))

test.run()
