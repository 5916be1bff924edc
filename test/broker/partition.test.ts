/** Users under partitions and crashes, in simulated time. */
import * as assert from 'uvu/assert'
import { simulate } from '../../sim/index.ts'
import { refusal } from '../helper/refusal.ts'
import { suite } from '../helper/suite.ts'

const test = suite('broker')

test(
  'a removal holds on the side of a partition that missed it, and users survive a crash',
  () =>
    simulate({ peers: 3, seed: 1 }, async (world) => {
      const [a, b, c] = world.peers
      for (const name of ['ann', 'bob']) await a.users.add(name, { password: 'one' })
      await world.sleep(5_000)
      await world.partition([a], [b, c])
      await b.users.remove('ann')
      await b.users.setRights('bob', 'left', { read: '.*' })
      await c.users.setRights('bob', 'right', { read: '.*' })
      for (const change of [a.users.setPassword('ann', 'two'), a.users.setRights('ann', '/', { read: '.*' })].map(
        refusal,
      ))
        assert.is((await change).code, 'NoMajority')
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
