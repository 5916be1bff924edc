/** A peer that has found no other. */
import * as assert from 'uvu/assert'
import { simulate } from '../../../sim/index.ts'
import { suite } from '../../helper/suite.ts'

const test = suite('topic')

test('whoever is alone waits for others no longer because the clock was set back', () =>
  simulate({ peers: 1 }, async (world) => {
    const [a] = world.peers
    await a.setClock(-3_600_000)
    await world.sleep(15_000)
    const begun = world.now
    assert.is((await a.topic('orders').publish(1)).copies, 0)
    await a.topic('orders').subscribe().ready
    assert.ok(world.now - begun < 1_000)
  }))

test('a peer that others join waits for them when it begins anew', () =>
  simulate({ peers: 2 }, async (world) => {
    const [a] = world.peers
    await a.publish('orders', 1)
    await world.sleep(10_000)
    await a.restart()
    assert.is((await a.topic('orders').publish(2)).copies, 1)
  }))

test('whoever closes a subscription does not wait for others to be found first', () =>
  simulate({ peers: 2 }, async (world) => {
    const [a, b] = world.peers
    await a.crash()
    await b.restart()
    const begun = world.now
    await b.topic('orders').subscribe({ name: 'billing' }).close()
    assert.ok(world.now - begun < 2_000)
  }))

test.run()
