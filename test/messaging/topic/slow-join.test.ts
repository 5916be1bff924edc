/** What `confirm: 'auto'` waits for while a simulated peer is still dialling its join address. */
import * as assert from 'uvu/assert'
import { cutOff, on, withMesh } from '../../cluster/claim/mesh.ts'
import { suite } from '../../helper/suite.ts'

const test = suite('slow join')

async function publishAtStart(world, add, options) {
  const begun = world.time.now()
  const { copies } = await on(await add(options), (peer) => peer.topic('orders').publish('first'))
  return { copies, ms: world.time.now() - begun }
}

test('the first publish of a distant peer gets a copy', () =>
  withMesh(1, async ({ world, add }) => {
    world.network.setQuality(() => ({ delayMs: 300, jitterMs: 0 }))
    assert.is((await publishAtStart(world, add)).copies, 1)
  }))

test('a peer confirms alone after ten seconds if its join address is silent', () =>
  withMesh(1, async ({ world, hosts: [old], add }) => {
    cutOff(world, old)
    const { copies, ms } = await publishAtStart(world, add)
    assert.is(copies, 0)
    assert.ok(ms > 9_000 && ms < 11_000, `${ms} ms`)
  }))

test('the first publish gets a copy although the first dial times out', () =>
  withMesh(1, async ({ world, hosts: [old], add }) => {
    cutOff(world, old)
    const publishing = publishAtStart(world, add)
    await world.sleep(5_000)
    cutOff(world)
    assert.is((await publishing).copies, 1)
  }))

test('a refused dial does not lengthen the wait', () =>
  withMesh(1, async ({ world, hosts: [old], add }) => {
    await old.stop()
    const { copies, ms } = await publishAtStart(world, add, { join: [old] })
    assert.is(copies, 0)
    assert.ok(ms < 2_000, `${ms} ms`)
  }))

test.run()
