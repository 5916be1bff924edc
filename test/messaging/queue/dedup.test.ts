/** Deduplication ids after a purge, and in all message groups of a queue. */
import * as assert from 'uvu/assert'
import type { Queue } from '../../../node/index.ts'
import { simulate } from '../../../sim/index.ts'
import { suite } from '../../helper/suite.ts'

const test = suite('queue')

async function drain(queue: Queue<string>): Promise<string[]> {
  const values: string[] = []
  for (;;) {
    const records = await queue.receive({ max: 10, waitMs: 2_000 })
    if (records.length === 0) return values.sort()
    for (const record of records) {
      values.push(record.value)
      await record.ack()
    }
  }
}

for (const fifo of [false, true])
  test(`an id that was used before a purge is free after it${fifo ? ', with fifo as well' : ''}`, () =>
    simulate({ peers: 3 }, async (world) => {
      const [a, b, c] = world.peers
      const queues = [a, b, c].map((peer) => peer.queue<string>('jobs', { fifo }))
      const [qa, qb, qc] = queues as [Queue<string>, Queue<string>, Queue<string>]
      const group = fifo ? { groupId: 'g' } : {}
      await Promise.all(queues.map((queue) => queue.receive()))
      for (let id = 0; id < 20; id++) await qa.send(`old ${id}`, { dedupId: String(id), ...group })
      const [held] = await qb.receive({ waitMs: 5_000 })
      await held?.ack()
      await qc.purge()
      for (let id = 0; id < 20; id++)
        for (const queue of [qb, qa]) await queue.send(`new ${id}`, { dedupId: String(id), ...group })
      assert.equal(await drain(qa), Array.from({ length: 20 }, (_, id) => `new ${id}`).sort())
      await b.restart()
      for (let id = 0; id < 20; id++) await qc.send(`late ${id}`, { dedupId: String(id), ...group })
      assert.equal(await drain(b.queue<string>('jobs', { fifo })), [])
    }))

test('an id counts in all message groups of a queue if its sender says so', () =>
  simulate({ peers: 3 }, async (world) => {
    const queues = world.peers.map((peer) => peer.queue<string>('jobs', { fifo: true }))
    const [qa, qb, qc] = queues as [Queue<string>, Queue<string>, Queue<string>]
    await Promise.all(queues.map((queue) => queue.receive()))
    for (let id = 0; id < 10; id++)
      for (const [i, queue] of queues.entries())
        await queue.send(`${id} ${i}`, { groupId: `g${id}-${i}`, dedupId: `id ${id}`, dedupScope: 'queue' })
    const first = Array.from({ length: 10 }, (_, id) => `${id} 0`)
    assert.equal(await drain(qb), first)
    await qc.send('late', { groupId: 'other', dedupId: 'id 3', dedupScope: 'queue' })
    await qc.send('own', { groupId: 'other', dedupId: 'id 3' })
    assert.equal(await drain(qa), ['own'])
    await world.sleep(300_000)
    await qc.send('free', { groupId: 'other', dedupId: 'id 3', dedupScope: 'queue' })
    assert.equal(await drain(qa), ['free'])
    assert.is((await qa.stats()).records, 0)
  }))

test.run()
