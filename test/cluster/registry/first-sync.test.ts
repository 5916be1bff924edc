/** A simulated new peer whose first comparison of the registry takes several seconds. */
import * as assert from 'uvu/assert'
import { suite } from '../../helper/suite.ts'
import { on, withMesh } from '../claim/mesh.ts'

const test = suite('first sync')

test('a distant new peer waits for the users of the cluster', () =>
  withMesh(1, async ({ world, hosts: [old], add }) => {
    await on(old, (peer) => peer.users.add('billing', { password: 'a long password' }))
    world.network.setQuality(() => ({ delayMs: 600, jitterMs: 0 }))
    const users = await on(await add(), (peer) => peer.users.list())
    assert.equal(
      users.map(({ name }) => name),
      ['billing'],
    )
  }))

test('a distant new peer appends to an existing log', () =>
  withMesh(1, async ({ world, hosts: [old], add }) => {
    await on(old, (peer) => peer.log('ledger').create())
    world.network.setQuality(() => ({ delayMs: 400, jitterMs: 0 }))
    assert.is((await on(await add(), (peer) => peer.log('ledger').append('first'))).offset, 0)
  }))

test.run()
