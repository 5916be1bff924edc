import * as assert from 'uvu/assert'
import { on, withMesh } from '../../cluster/claim/mesh.ts'
import { codeOf } from '../../helper/mesh.ts'
import { suite } from '../../helper/suite.ts'

const test = suite('queue')

test('a peer without a copy does not take silent friends for an empty queue', () =>
  withMesh(2, async ({ hosts, add }) => {
    await on(hosts[0], (peer) => peer.queue('jobs').send('job'))
    const guest = await add({ role: 'guest' })
    await on(guest, (peer) => peer.queue('other').send('job', { confirm: 1 }))
    for (const host of hosts) host.pause()
    assert.is(await codeOf(on(guest, (peer) => peer.queue('jobs').browse())), 'NoMajority')
  }))

test.run()
