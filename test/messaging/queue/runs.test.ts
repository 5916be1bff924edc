/** With `runs`, one receive returns several records of a message group, in order, and nobody else has the group. */
import * as assert from 'uvu/assert'
import type { Queue, QueueRecord } from '../../../node/index.ts'
import { type SimulatedPeer, simulate } from '../../../sim/index.ts'
import { suite } from '../../helper/suite.ts'
import { valuesOf } from './jobs.ts'

const test = suite('queue')
const open = (peer: SimulatedPeer) => peer.queue<string>('steps', { fifo: true, visibilityMs: 5_000 })
const groupOf = ({ value }: QueueRecord<string>) => value.slice(0, 1)

test('a receive returns a run of one message group, which is free again when all of it is settled', () =>
  simulate({ peers: 1 }, async (world) => {
    const queue = open(world.peers[0])
    for (const value of ['a1', 'a2', 'a3', 'a4', 'a5']) await queue.send(value, { groupId: 'a' })
    const first = await queue.receive({ max: 3, runs: true, waitMs: 5_000 })
    assert.equal(valuesOf(first), ['a1', 'a2', 'a3'])
    const [a1, a2, a3] = first as [QueueRecord<string>, QueueRecord<string>, QueueRecord<string>]
    await a2.ack()
    await a1.nack()
    assert.equal(await queue.receive({ max: 10, runs: true, waitMs: 1_000 }), [], 'a3 is out')
    await a3.ack()
    const second = await queue.receive({ max: 10, runs: true, waitMs: 1_000 })
    assert.equal(valuesOf(second), ['a1', 'a4', 'a5'])
    await world.sleep(5_500)
    const third = await queue.receive({ max: 10, waitMs: 1_000 })
    assert.equal(valuesOf(third), ['a1'], 'one at a time for those who do not ask for more')
    for (const record of third) await record.ack()
    const last = await queue.receive({ max: 10, runs: true, waitMs: 1_000 })
    assert.equal(valuesOf(last), ['a4', 'a5'])
    for (const record of last) await record.ack()
    assert.is((await queue.stats()).records, 0)
  }))

test('each of many receivers has message groups of its own, and all stay in order', () =>
  simulate({ peers: 3 }, async (world) => {
    const queues = world.peers.map(open)
    await Promise.all(queues.map((queue) => queue.receive()))
    const groups = ['a', 'b', 'c', 'd', 'e']
    for (let i = 100; i < 130; i++)
      for (const groupId of groups) await (queues[0] as Queue<string>).send(`${groupId}${i}`, { groupId })
    const done: string[] = []
    const busy = new Set<string>()
    let longest = 0
    const work = async (queue: Queue<string>) => {
      for (;;) {
        const records = await queue.receive({ max: 10, runs: true, waitMs: 3_000 })
        if (records.length === 0) return
        longest = Math.max(longest, records.length)
        const mine = new Set(records.map(groupOf))
        for (const group of mine) {
          assert.not(busy.has(group), `${group} was with somebody else`)
          busy.add(group)
        }
        await world.sleep(20)
        for (const record of records) {
          done.push(record.value)
          // The next run may reach another peer before the answer to this acknowledgement is back.
          const isLast = record === records.findLast((other) => groupOf(other) === groupOf(record))
          if (isLast) busy.delete(groupOf(record))
          await record.ack()
        }
      }
    }
    await Promise.all([...queues, ...queues].map(work))
    for (const group of groups)
      assert.equal(
        done.filter((value) => value.startsWith(group)),
        Array.from({ length: 30 }, (_, i) => `${group}${100 + i}`),
      )
    assert.is(longest, 10)
  }))

test('a duplicate within a run is not received', () =>
  simulate({ peers: 1 }, async (world) => {
    const queue = open(world.peers[0])
    for (const [value, dedupId] of Object.entries({ a1: 'x', a2: 'x', a3: 'y' }))
      await queue.send(value, { groupId: 'a', dedupId })
    const values: string[] = []
    while (values.length < 2)
      for (const record of await queue.receive({ max: 10, runs: true, waitMs: 1_000 })) {
        values.push(record.value)
        await record.ack()
      }
    assert.equal(values, ['a1', 'a3'])
    assert.is((await queue.stats()).records, 0)
  }))

test.run()
