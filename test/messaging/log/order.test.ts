import * as assert from 'uvu/assert'
import { Partition } from '../../../node/messaging/log/replica/partition.ts'
import { on, withMesh } from '../../cluster/claim/mesh.ts'
import { suite } from '../../helper/suite.ts'

const test = suite('log')

test('later appends do not overtake a request that the leader has missed', ({ use }) =>
  withMesh(1, async ({ world, hosts, add }) => {
    await on(hosts[0], (peer) => peer.log('ledger').create())
    const places = await on(await add({ role: 'guest' }), async (peer) => {
      const log = peer.log('ledger')
      await log.append('first')
      // A replica turns a request away while its write queue is full, or while it is not the leader yet.
      const { append } = Partition.prototype
      const restore = use(() => Object.assign(Partition.prototype, { append }))
      Partition.prototype.append = () => {
        restore()
        return false
      }
      const missed = log.append('second')
      await world.sleep(1)
      return Promise.all([missed, log.append('third')])
    })
    assert.equal(
      places.map(({ offset }) => offset),
      [1, 2],
    )
  }))

test.run()
