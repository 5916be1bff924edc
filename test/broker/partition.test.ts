/** Users under partitions and crashes, in simulated time. */
import * as assert from 'uvu/assert'
import { simulate } from '../../sim/index.ts'
import { suite } from '../helper/suite.ts'

const test = suite('broker')

test(
  'a removal wins over later changes on the other side of a partition, and users survive a crash',
  () =>
    simulate({ peers: 3, seed: 1 }, async (world) => {
      const [a, b, c] = world.peers
      for (const name of ['ann', 'bob']) await a.users.add(name, { password: 'one' })
      await world.sleep(5_000)
      await world.partition([a], [b, c])
      await a.users.remove('ann')
      await a.users.setRights('bob', 'left', { read: '.*' })
      await world.sleep(5_000)
      await c.users.setPassword('ann', 'two')
      await c.users.setRights('ann', '/', { read: '.*' })
      await c.users.setRights('bob', 'right', { read: '.*' })
      await world.heal()
      await world.sleep(60_000)
      await b.users.add('ann')
      await world.sleep(5_000)
      for (const peer of world.peers) await peer.crash()
      for (const peer of world.peers) {
        await peer.restart()
        const users = await peer.users.list()
        assert.equal(
          users.map(({ name, hasPassword, rights }) => [name, hasPassword, rights.map(({ namespace }) => namespace)]),
          [
            ['ann', false, []],
            ['bob', true, ['left', 'right']],
          ],
        )
      }
    }),
  { deadlineMs: 60_000 },
)

test.run()
