/** A peer that cannot reach its cluster, in simulated time. */
import * as assert from 'uvu/assert'
import { refusal } from '../../helper/refusal.ts'
import { suite } from '../../helper/suite.ts'
import { on, withMesh } from '../claim/mesh.ts'

const test = suite('joining')
const create = (host, name) => on(host, (peer) => peer.log(name).create())
const isReady = (host) => on(host, (peer) => peer.isCaughtUp(15_000))

test('a new peer whose join address does not answer waits for its cluster instead of founding another', () =>
  withMesh(1, async ({ world, hosts: [first], add }) => {
    await create(first, 'orders')
    await on(first, (peer) => peer.log('orders').append('first'))
    await first.stop()
    const second = await add({ join: [first] })
    const error = await refusal(create(second, 'orders'))
    assert.equal([error.data.missing, await isReady(second)], [[first.address], false])
    await first.start()
    await world.sleep(30_000)
    await create(second, 'orders')
    assert.is((await on(second, (peer) => peer.log('orders').append('second'))).offset, 1)
    assert.equal([(await second.peer.logs()).length, await isReady(second)], [1, true])
  }))

test('a peer that has met its cluster, or that is in its own join list, does not wait', () =>
  withMesh(2, async ({ world, hosts: [first, second] }) => {
    await first.stop()
    await second.stop()
    await second.start()
    await create(second, 'orders')

    const join = []
    const seeds = [world.addPeer({ join }), world.addPeer({ join })]
    join.push(...seeds)
    await seeds[1].start()
    await create(seeds[1], 'orders')
    assert.equal([await isReady(second), await isReady(seeds[1])], [true, true])
  }))

test('a restarted peer is ready only when it has the records that it missed', () =>
  withMesh(2, async ({ world, hosts: [first, second] }) => {
    const publish = () =>
      on(first, (peer) => peer.topic('news', { codec: 'bytes' }).publish(world.random.bytes(500_000)))
    await publish()
    await second.stop()
    for (let count = 0; count < 10; count++) await publish()
    await second.start()
    assert.is(await on(second, (peer) => peer.isCaughtUp(1)), false)
    assert.is(await isReady(second), true)
    assert.is((await second.peer.topics()).find(({ name }) => name === 'news').records, 11)
  }))

test.run()
