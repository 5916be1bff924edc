/** Topics need no leader and no majority, so they work on every side that has two members' disks. */
import * as assert from 'uvu/assert'
import { simulate } from '../../../sim/index.ts'
import { refusal } from '../../helper/refusal.ts'
import { suite } from '../../helper/suite.ts'

const test = suite('topic')

test(
  'in 50 peers that are split into 30, 18 and 2, topics confirm and deliver on every side, and converge afterwards',
  () =>
    simulate({ peers: 50 }, async (world) => {
      const { peers } = world
      const sides = [peers.slice(0, 30), peers.slice(30, 48), peers.slice(48)]
      const heard = sides.map(() => ({ old: [], new: [] }))
      const listen = (topic) =>
        sides.forEach((side, at) => {
          side.at(-1).run(async (peer) => {
            for await (const { value } of peer.topic(topic).subscribe({ from: 'earliest' }))
              heard[at][topic].push(value)
          })
        })
      await peers[0].publish('old', 'before')
      await peers[0].exchange('orders', { type: 'fanout' })
      listen('old')
      await world.until(() => heard.every(({ old }) => old.length === 1))

      await world.partition(...sides)
      listen('new')
      for (const topic of ['old', 'new']) {
        const receipts = await Promise.all(sides.map(([first], at) => first.publish(topic, at, { timeoutMs: 120_000 })))
        for (const { copies } of receipts) assert.ok(copies >= 1)
      }
      await world.until(() => heard.every((side, at) => side.old.includes(at) && side.new.includes(at)))
      assert.equal(
        heard,
        sides.map((_, at) => ({ old: ['before', at], new: [at] })),
      )
      const declaring = await Promise.allSettled(
        sides.map(([first], at) => first.exchange(`side-${at}`, { type: 'fanout' })),
      )
      assert.ok(declaring.filter(({ status }) => status === 'fulfilled').length <= 1)
      assert.is((await refusal(sides[2][0].queue('jobs').send(1))).code, 'NoMajority')

      await world.heal()
      await world.until(() => heard.every((side) => side.old.length === 4 && side.new.length === 3), {
        withinMs: 300_000,
      })
      await world.converged({ withinMs: 300_000 })
    }),
  { deadlineMs: 400_000 },
)

test.run()
