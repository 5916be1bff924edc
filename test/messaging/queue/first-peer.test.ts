import * as assert from 'uvu/assert'
import { simulate } from '../../../sim/index.ts'
import { drain, numbers, valuesOf } from '../../broker/link/kit.ts'
import { suite } from '../../helper/suite.ts'

const test = suite('queue')

test('a first peer that has lost its disk, and has no address to join, sends to the log of a queue', () =>
  simulate({ peers: Array(3).fill({ production: true }) }, async (world) => {
    const [first, second] = world.peers
    await second.queue('jobs', { maxReceives: 3 }).stats()
    await first.wipe()
    await world.partition([first])
    await first.restart()
    const sending = first.queue('jobs').send(0, { timeoutMs: 60_000 })
    await world.sleep(3_000)
    await world.heal()
    await sending
    for (const n of numbers(3, 1)) await first.queue('jobs').send(n)
    assert.equal(valuesOf(await drain(second, 'jobs')), numbers(4))
  }))

test.run()
