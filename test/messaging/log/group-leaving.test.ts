/** A member leaves a group on a log while the last attempt of a record runs out. */
import * as assert from 'uvu/assert'
import { simulate } from '../../../sim/index.ts'
import { suite } from '../../helper/suite.ts'

const test = suite('log')

for (const mode of ['partitions', 'shared'] as const)
  test(`a member that leaves and its successor make one dead letter of a record (${mode})`, () =>
    simulate({ peers: 3 }, async (world) => {
      for (let leavesAfterMs = 0; leavesAfterMs < 300; leavesAfterMs += 20) {
        const name = `left-${leavesAfterMs}`
        const options = { mode, from: 'earliest', maxReceives: 1, leaseMs: 1_000 } as const
        const [first, second] = world.peers.map((peer) => peer.log<string>(name).group('work', options))
        await world.peers[0].log(name).create()
        await world.peers[0].log(name).append('bad')
        for await (const _ of first.consume()) {
          await world.sleep(leavesAfterMs)
          break
        }
        await first.drain()
        const next = second.consume()[Symbol.asyncIterator]().next()
        await world.sleep(2_000)
        await second.drain()
        assert.is((await next).value?.attempt, undefined, name)
        assert.is((await second.deadLetters()).length, 1, name)
      }
    }))

test.run()
