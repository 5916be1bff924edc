/** After a short outage, friends talk again at once, and not when TCP tries again. */
import * as assert from 'uvu/assert'
import { simulate } from '../../../sim/index.ts'
import { suite } from '../../helper/suite.ts'

const test = suite('friends')

for (const cutMs of [3_500, 7_000])
  test(`after ${cutMs / 1_000} s without a network, a record arrives soon`, () =>
    simulate({ peers: 2 }, async (world) => {
      const [a, b] = world.peers
      const got: number[] = []
      b.run(async (peer) => {
        for await (const { value } of peer.topic<number>('news').subscribe()) got.push(value)
      })
      await world.sleep(3_000)
      for (let outage = 0; outage < 5; outage++) {
        await world.sleep(world.random() * 3_000)
        await world.partition([a])
        await a.topic<number>('news').publish(outage, { confirm: 0 })
        await world.sleep(cutMs)
        await world.heal()
        const healed = world.now
        await world.until(() => got.includes(outage))
        assert.ok(world.now - healed < 2_000, `outage ${outage}: after ${world.now - healed} ms`)
      }
    }))

test.run()
