/** Times that the product promises, in simulated time. Tests with real processes check only the outcomes. */
import * as assert from 'uvu/assert'
import { type SimulatedPeer, type SimulatedWorld, simulate } from '../../sim/index.ts'
import { codeOf } from '../helper/mesh.ts'
import { suite } from '../helper/suite.ts'

const test = suite('deadlines')

async function assertWithin(world: Pick<SimulatedWorld, 'now'>, ms: number, act: () => Promise<unknown>) {
  const begun = world.now
  await act()
  assert.ok(world.now - begun < ms, `took ${world.now - begun} ms instead of less than ${ms}`)
}

test('a carrier confirms within two round trips, also after it was killed', () =>
  simulate({ peers: [{ carry: ['orders'] }, {}] }, async (world) => {
    const [carrier, publisher] = world.peers as [SimulatedPeer, SimulatedPeer]
    const publish = () => publisher.publish('orders', 1, { confirm: 1 })
    for (const _ of ['first run', 'second run']) {
      await publish()
      // By the comparison of frontiers, a confirmation would take half a second on average.
      for (let i = 0; i < 15; i++) await assertWithin(world, 100, publish)
      await carrier.restart()
      await world.connected()
    }
  }))

test('a new peer has a friend within 5 s', () =>
  simulate({ peers: 1 }, (world) => assertWithin(world, 5_000, () => world.addPeer().then(() => world.connected()))))

test('a damaged record is repaired within 10 s of the start', () =>
  simulate({ peers: 3 }, async (world) => {
    const [a, b] = world.peers
    for (let i = 0; i < 20; i++) await a.publish('orders', 'x'.repeat(i), { confirm: 2 })
    await world.sleep(5_000)
    await b.close()
    assert.ok(await b.corrupt())
    await assertWithin(world, 10_000, async () => {
      await b.restart()
      await world.until(() => b.history.some(({ type }) => type === 'damage-repaired'))
    })
    assert.is((await b.read('orders')).length, 20)
  }))

test('workers that begin together do the first job within 1.5 s', () =>
  simulate({ peers: 5 }, async (world) => {
    const [sender, ...workers] = world.peers
    for (let job = 0; job < 40; job++) await sender.queue('jobs').send(job, { confirm: 0 })
    const done: number[] = []
    for (const worker of workers)
      worker.run(async (peer) => {
        for await (const job of peer.queue<number>('jobs').consume()) await job.ack().then(() => done.push(job.value))
      })
    await assertWithin(world, 1_500, () => world.until(() => done.length > 0))
    await world.until(() => done.length === 40)
    assert.is(new Set(done).size, 40)
  }))

test('closing does not wait for confirmations that will not come', () =>
  simulate({ peers: 1 }, async (world) => {
    const [peer] = world.peers
    const waiting = codeOf(peer.publish('orders', 1, { confirm: 5 }))
    await world.sleep(100)
    await assertWithin(world, 2_000, () => peer.close())
    assert.is(await waiting, 'PeerClosed')
  }))

test('a peer stops within the 10 s of `docker stop` although its friend, a consumer and a handler hang', () =>
  simulate({ peers: 2 }, async (world) => {
    const [peer, friend] = world.peers
    const orders = peer.topic<number>('orders')
    await peer.topic('prices').respond(() => new Promise(() => undefined)).ready
    await peer.queue('jobs').send(1)
    await orders.publish(1)
    await orders.group('work', { from: 'earliest' }).consume()[Symbol.asyncIterator]().next()
    await orders.subscribe({ name: 'billing', from: 'earliest' })[Symbol.asyncIterator]().next()
    await peer.queue('jobs').receive({ waitMs: 20_000 })
    friend.request('prices', 1, { timeoutMs: 60_000 }).catch(() => undefined)
    await world.sleep(2_000)
    await friend.pause()
    const lost = codeOf(orders.publish(2, { confirm: 1, timeoutMs: 120_000 }))
    await world.sleep(500)
    await assertWithin(world, 10_000, async () => {
      await peer.drain()
      await peer.close()
    })
    assert.is(await lost, 'PeerClosed')
  }))

test.run()
