/** Tenants of a queue take turns, so that one with many records does not delay the others. */
import * as assert from 'uvu/assert'
import type { Queue } from '../../../node/index.ts'
import { simulate } from '../../../sim/index.ts'
import { suite } from '../../helper/suite.ts'

const test = suite('queue')

async function next(queue: Queue<string>, max = 1): Promise<string[]> {
  const records = await queue.receive({ max, waitMs: 5_000 })
  for (const record of records) await record.ack()
  return records.map(({ value }) => value)
}

for (const peers of [1, 3])
  test(`a record is received soon, however many another tenant has sent before it, on ${peers} peers`, () =>
    simulate({ peers }, async (world) => {
      const queues = world.peers.map((peer) => peer.queue<string>('jobs'))
      const [first, last] = [queues[0], queues.at(-1)] as [Queue<string>, Queue<string>]
      await Promise.all(queues.map((queue) => queue.receive()))
      await Promise.all(Array.from({ length: 7_000 }, () => first.send('noisy', { tenant: 'a' })))
      await last.send('quiet', { tenant: 'b' })
      await last.send('other')
      await world.sleep(1_000)
      const values: string[] = []
      for (let i = 0; i < 5 * peers; i++) values.push(...(await next(queues[i % peers] as Queue<string>)))
      assert.ok(values.includes('quiet') && values.includes('other'), values.join(' '))
      assert.equal(await next(first, 10), Array(10).fill('noisy'))
    }))

test.run()
