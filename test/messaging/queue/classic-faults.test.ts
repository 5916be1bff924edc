import * as assert from 'uvu/assert'
import { simulate } from '../../../sim/index.ts'
import { suite } from '../../helper/suite.ts'
import { range, takeAll, valuesOf } from './engines.ts'

const test = suite('queue')

test('a queue with a quorum delivers again when its lost voter is removed', () =>
  simulate({ peers: 3 }, async (world) => {
    const [a, b] = world.peers
    const got = []
    for (const each of [a, b])
      each.run(async (peer) => {
        for await (const job of peer.queue('jobs', { quorum: true }).consume())
          await job.ack().then(() => got.push(job.value))
      })
    await world.sleep(20_000)
    const { id } = b
    await b.crash()
    await world.sleep(10_000)
    await a.queue('jobs', { quorum: true }).send(1)
    await world.sleep(20_000)
    assert.equal(got, [])
    await a.removePeer(id, { force: true })
    await world.until(() => got.length === 1, { withinMs: 30_000 })
  }))

test('a crash does not use up the attempts of messages beyond the concurrency', () =>
  simulate({ peers: 1 }, async (world) => {
    const [a] = world.peers
    await a.topic('jobs').publishMany(range(2_000).map((value) => ({ value })))
    const seen = new Set()
    a.run(async (peer) => {
      if (seen.size > 0) return
      for await (const job of peer.queue('jobs', { maxReceives: 1 }).consume({ concurrency: 32 }))
        if (seen.add(job.value).size <= 1_000) void job.ack()
    })
    await world.until(() => seen.size === 1_032)
    await world.sleep(100)
    await a.crash().then(() => a.restart())
    for (const value of valuesOf(await takeAll(a.queue('jobs'), { waitMs: 15_000 }))) seen.add(value)
    assert.is(seen.size, 2_000)
  }))

test.run()
