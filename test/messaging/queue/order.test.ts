/** A queue has one order, whatever the clocks of its senders say. */
import * as assert from 'uvu/assert'
import { simulate } from '../../../sim/index.ts'
import { suite } from '../../helper/suite.ts'
import { range, takeAll, valuesOf } from './jobs.ts'

const test = suite('queue')
const patient = { deadlineMs: 60_000 }

const kinds = { 'a queue': {}, 'a FIFO group': { groupId: 'g' }, 'a sticky group': { stickyGroup: 'g' } }
for (const [kind, options] of Object.entries(kinds))
  test(
    `a new peer delivers ${kind} in order, across restarts and senders`,
    () =>
      simulate({ peers: [{}, { skewMs: 20_000 }, {}] }, async (world) => {
        const fifo = 'groupId' in options
        const send = (peer, value) => peer.queue('jobs', { fifo }).send(value, options)
        const [a, b] = world.peers
        for (const value of range(30)) {
          await send(world.peers[value % 3], value)
          await world.sleep(100)
        }
        await b.restart()
        for (const value of range(30, 30)) {
          if (value % 10 === 5) await a.crash().then(() => a.restart())
          await send(a, value)
        }
        const late = await world.addPeer()
        assert.equal(valuesOf(await takeAll(late.queue('jobs', { fifo }), { waitMs: 10_000 })), range(60))
      }),
    patient,
  )

test(
  'a new queue takes the records of its topic in the order of their times',
  () =>
    simulate({ peers: 2 }, async (world) => {
      const [a, b] = world.peers
      await world.partition([a], [b])
      for (const part of range(16)) {
        const values = range(1_000, part * 1_000).map((value) => ({ value }))
        await world.peers[part % 2].topic('jobs').publishMany(values, { confirm: 0 })
        await world.sleep(100)
      }
      await world.heal()
      await world.connected()
      await world.converged()
      const wrong = valuesOf(await takeAll(b.queue('jobs'))).map((value, at) => value !== at)
      assert.equal([wrong.length, wrong.indexOf(true)], [16_000, -1])
      assert.is((await b.queue('jobs').stats()).records, 0)
    }),
  patient,
)

test('a clock that is set back by an hour does not reorder a queue', () =>
  simulate({ peers: 1 }, async ({ peers: [a] }) => {
    for (const value of range(6)) {
      if (value === 3) {
        await a.setClock(-3_600_000)
        await a.crash().then(() => a.restart())
      }
      await a.queue('jobs').send(value)
    }
    assert.equal(valuesOf(await takeAll(a.queue('jobs'))), range(6))
  }))

test.run()
