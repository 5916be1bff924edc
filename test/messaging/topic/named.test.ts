/** Subscriptions with a name on several peers, between simulated ones. */
import { randomBytes } from 'node:crypto'
import * as assert from 'uvu/assert'
import { limits } from '../../../node/base/limits.ts'
import type { Subscription } from '../../../node/index.ts'
import { type SimulatedPeer, type SimulatedWorld, simulate } from '../../../sim/index.ts'
import { take, valuesOf } from '../../helper/mesh.ts'
import { suite } from '../../helper/suite.ts'

const test = suite('topic')
const carriers = Array.from({ length: 3 }, () => ({ carry: ['orders'] }))

const numbers = (from: number, to: number) => Array.from({ length: to - from }, (_, i) => from + i)
const ordersOf = (peer: SimulatedPeer) => peer.topic<number>('orders')

async function publish(peer: SimulatedPeer, from: number, to: number): Promise<void> {
  for (const n of numbers(from, to)) await ordersOf(peer).publish(n, { confirm: 0 })
}

/** All that comes until nothing has for a while; leaves the subscription open. */
async function restOf(world: SimulatedWorld, subscription: Subscription<number>): Promise<number[]> {
  const values: number[] = []
  void (async () => {
    for (;;) values.push(...(await valuesOf(subscription, 1)))
  })().catch(() => undefined)
  for (let before = -1; before < values.length; await world.sleep(5_000)) before = values.length
  return values.sort((x, y) => x - y)
}

/** `a` has acknowledged 10 of 30 records when `b`, which has them all and never heard of the subscription, opens it too. */
async function openApart(world: SimulatedWorld, from: 'latest' | number) {
  const [a, b] = world.peers as [SimulatedPeer, SimulatedPeer]
  await publish(a, 0, 30)
  await world.converged()
  await world.partition([b])
  const here = ordersOf(a).subscribe({ name: 'billing', from: 'earliest' })
  for (const message of await take(here, 10)) await message.ack()
  await world.sleep(2_000)
  const there = ordersOf(b).subscribe({ name: 'billing', from })
  await there.ready
  return { a, b, here, there }
}

for (const from of ['latest', 30] as const)
  test(`whoever opens a name from ${from} on while it is cut off takes nothing from the others`, () =>
    simulate({ peers: carriers }, async (world) => {
      const { a, b, here, there } = await openApart(world, from)
      await publish(b, 30, 32)
      const own = await take(there, 2)
      // The acknowledgement needs a second disk, so it resolves only after the partition.
      const acknowledged = own[0]?.ack()
      await world.sleep(1_000)
      await world.heal()
      await acknowledged
      await world.converged()
      assert.equal(await restOf(world, there), numbers(10, 30), 'it has what it had left out, and nothing twice')
      await here.close()
      await there.close()
      for (const peer of [a, b]) {
        const again = ordersOf(peer).subscribe({ name: 'billing' })
        assert.equal(await restOf(world, again), [...numbers(10, 30), 31], peer.name)
        await again.close()
      }
    }))

test('what was acknowledged just before a peer closes is known to the others', () =>
  simulate({ peers: carriers }, async (world) => {
    const [a, b] = world.peers as [SimulatedPeer, SimulatedPeer]
    await publish(a, 0, 10)
    await world.converged()
    const here = ordersOf(a).subscribe({ name: 'billing', from: 'earliest' })
    const messages = await take(here, 10)
    await world.sleep(5_000)
    for (const message of messages) await message.ack()
    await a.close()
    assert.equal(await restOf(world, ordersOf(b).subscribe({ name: 'billing' })), [])
  }))

test('what was acknowledged just before a peer crashes is known to the others once it is back, though it does not open the name', () =>
  simulate({ peers: carriers }, async (world) => {
    const [a, b] = world.peers as [SimulatedPeer, SimulatedPeer]
    await publish(a, 0, 10)
    await world.converged()
    const messages = await take(ordersOf(a).subscribe({ name: 'billing', from: 'earliest' }), 10)
    await world.sleep(5_000)
    for (const message of messages) await message.ack()
    await a.crash()
    await a.restart()
    await world.sleep(5_000)
    assert.equal(await restOf(world, ordersOf(b).subscribe({ name: 'billing' })), [])
  }))

test('who opens a name before the feeds of its topic are here forgets nothing that others acknowledged', ({ use }) =>
  simulate({ peers: carriers }, async (world) => {
    const [a] = world.peers as [SimulatedPeer]
    for (const peer of world.peers) await peer.topic('orders').publish(randomBytes(200_000).toString('hex'))
    for (const message of await take(ordersOf(a).subscribe({ name: 'billing', from: 'earliest' }), 3))
      await message.ack()
    await world.converged()
    const { feedsPerTopicMax } = limits
    use({ close: () => Object.assign(limits, { feedsPerTopicMax }) })
    Object.assign(limits, { feedsPerTopicMax: 2 })
    const late = await world.addPeer()
    for (const peer of world.peers) if (peer !== late) await world.link(peer, late, { bytesPerSecond: 20_000 })
    const again = valuesOf(ordersOf(late).subscribe({ name: 'billing' }), 1).then(() => 'again')
    assert.is(await Promise.race([again, world.sleep(100_000)]), undefined)
    assert.is((await late.topics()).find(({ name }) => name === 'orders')?.records, 2)
  }))

const backlogs = [
  ['an offset', () => 3, numbers(3, 20)],
  ['a time', (first: number) => new Date(first), numbers(0, 20)],
] as const
for (const [what, from, backlog] of backlogs)
  test(`a backlog from ${what} on outlives whoever opens the name with a clock that is behind`, () =>
    simulate({ peers: carriers.map((peer, i) => ({ ...peer, skewMs: i === 1 ? -3_600_000 : 0 })) }, async (world) => {
      const [a, b] = world.peers as [SimulatedPeer, SimulatedPeer]
      await publish(a, 0, 20)
      const [first] = await take(ordersOf(a).subscribe({ from: 'earliest' }), 1)
      await world.converged()
      await world.partition([b])
      const here = ordersOf(a).subscribe({ name: 'billing', from: from(first?.time as number) })
      await here.ready
      await here.close()
      const there = ordersOf(b).subscribe({ name: 'billing' })
      await there.ready
      await world.heal()
      await world.converged()
      assert.equal(await restOf(world, there), backlog, 'who left it out has it')
      await there.close()
      const again = ordersOf(a).subscribe({ name: 'billing' })
      assert.equal(await restOf(world, again), backlog)
      await again.close()
    }))

test('the name of a subscription must be a string', () =>
  simulate({ peers: 1 }, async (world) => {
    const opening = async () => take(ordersOf(world.peers[0]).subscribe({ name: 7 }), 1)
    assert.is(await opening().catch(({ code }) => code), 'InvalidOption')
  }))

test.run()
