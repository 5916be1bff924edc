/** What `confirm: 'auto'` waits for while a simulated peer is still dialling its join address. */
import * as assert from 'uvu/assert'
import { cutOff, on, withMesh } from '../../cluster/claim/mesh.ts'
import { refusal } from '../../helper/refusal.ts'
import { suite } from '../../helper/suite.ts'

const test = suite('slow join')

async function publishAtStart(add, options) {
  return on(await add(options), (peer) => peer.topic('orders').publish('first'))
}

test('the first publish of a distant peer gets a copy', () =>
  withMesh(1, async ({ world, add }) => {
    world.network.setQuality(() => ({ delayMs: 300, jitterMs: 0 }))
    assert.is((await publishAtStart(add)).copies, 1)
  }))

test('a peer confirms nothing while its join address is silent', () =>
  withMesh(1, async ({ world, hosts: [old], add }) => {
    cutOff(world, old)
    assert.match((await refusal(publishAtStart(add))).message, 'waits until a member admits it')
  }))

test('the first publish gets a copy although the first dial times out', () =>
  withMesh(1, async ({ world, hosts: [old], add }) => {
    cutOff(world, old)
    const publishing = publishAtStart(add)
    await world.sleep(5_000)
    cutOff(world)
    assert.is((await publishing).copies, 1)
  }))

test('a peer confirms nothing while its join address refuses connections', () =>
  withMesh(1, async ({ hosts: [old], add }) => {
    await old.stop()
    assert.match((await refusal(publishAtStart(add, { join: [old] }))).message, 'connection refused')
  }))

test.run()
