/** Redelivered records come in log order in an `exclusive` or `failover` group, and otherwise in the order of their key. */
import * as assert from 'uvu/assert'
import type { GroupOptions, GroupRecord } from '../../../node/index.ts'
import { type SimulatedPeer, simulate } from '../../../sim/index.ts'
import { suite } from '../../helper/suite.ts'
import { numbers } from './shift.ts'

const test = suite('group')

type Settle = (record: GroupRecord<number>) => Promise<unknown>

/** Settles records one after the other; resolves with their values in the order in which they came. */
async function worked(records: AsyncIterable<GroupRecord<number>>, settle: Settle, last: number): Promise<number[]> {
  const values: number[] = []
  for await (const record of records) {
    values.push(record.value)
    await settle(record)
    if (record.value === last && record.attempt > 0) break
  }
  return values
}

const groupOf = (peer: SimulatedPeer, options: GroupOptions) =>
  peer.topic<number>('jobs').group('work', { from: 'earliest', ...options })

/** Does that with the first of this value, and acknowledges all others. */
const once = (value: number, act: Settle): Settle => {
  let isOver = false
  return (record) => {
    if (isOver || record.value !== value) return record.ack()
    isOver = true
    return act(record)
  }
}

for (const type of ['exclusive', 'failover'] as const)
  for (const concurrency of [1, 4, 64]) {
    test(`a refused record of an ${type} group comes again before those behind it, with concurrency ${concurrency}`, () =>
      simulate({ peers: 2 }, async (world) => {
        const [a] = world.peers
        await a.topic<number>('jobs').publishMany(numbers(8))
        const records = groupOf(a, { type }).consume({ concurrency })
        const refuse = once(2, (record) => record.nack())
        assert.equal(await worked(records, refuse, 7), [0, 1, 2, 2, 3, 4, 5, 6, 7])
      }))

    test(`a delayed record of an ${type} group holds up those behind it, with concurrency ${concurrency}`, () =>
      simulate({ peers: 2 }, async (world) => {
        const [a] = world.peers
        await a.topic<number>('jobs').publishMany(numbers(6))
        const records = groupOf(a, { type }).consume({ concurrency })
        let refusedAt = 0
        const refuse = once(2, async (record) => {
          refusedAt = world.now
          await record.nack({ delayMs: 3_000 })
        })
        assert.equal(await worked(records, refuse, 5), [0, 1, 2, 2, 3, 4, 5])
        assert.ok(world.now - refusedAt >= 3_000, `${world.now - refusedAt} ms`)
      }))
  }

test('a record of a failover group that is not acknowledged in time comes before new ones', () =>
  simulate({ peers: 2 }, async (world) => {
    const [a] = world.peers
    await a.topic<number>('jobs').publishMany(numbers(8))
    const records = groupOf(a, { type: 'failover', leaseMs: 1_000 }).consume({ concurrency: 4 })
    const sleep = once(2, () => world.sleep(1_500))
    assert.equal(await worked(records, sleep, 7), [0, 1, 2, 2, 3, 4, 5, 6, 7])
  }))

test('a member that takes a failover group over goes on in log order', () =>
  simulate({ peers: 3 }, async (world) => {
    const [a, b] = world.peers
    const had: [string, number][] = []
    for (const one of [a, b])
      one.run(async (peer) => {
        const group = peer.topic<number>('jobs').group('work', { type: 'failover', from: 'earliest' })
        for await (const record of group.consume({ concurrency: 4 })) {
          had.push([one.name, record.value])
          if (record.value === 3) await new Promise(() => undefined)
          await record.ack()
        }
      })
    await a.topic<number>('jobs').publishMany(numbers(6))
    await world.until(() => had.length === 4)
    const [first] = had.at(-1) as [string, number]
    await world.peer(first).crash()
    await world.until(() => had.length === 5, { what: 'the other one has the record' })
    assert.equal(
      had.map(([, value]) => value),
      [0, 1, 2, 3, 3],
    )
  }))

test('a refused record of a key comes again before the next of that key, and holds up no other key', () =>
  simulate({ peers: 2 }, async (world) => {
    const [a] = world.peers
    await a.topic<number>('jobs').publishMany(numbers(8, 0, (value) => (value % 2 === 0 ? 'even' : 'odd')))
    const records = groupOf(a, { type: 'key-shared' }).consume({ concurrency: 4 })
    const refuse = once(2, (record) => record.nack({ delayMs: 2_000 }))
    const values = await worked(records, refuse, 6)
    assert.equal(
      values.filter((value) => value % 2 === 0),
      [0, 2, 2, 4, 6],
    )
    assert.ok(values.indexOf(7) < values.lastIndexOf(2), `${values}`)
  }))

test('a refused record of a message group comes again before the next one, on any peer', () =>
  simulate({ peers: 3 }, async (world) => {
    const [a, b, c] = world.peers
    const queue = (peer: SimulatedPeer) => peer.queue<number>('jobs', { fifo: true })
    for (const peer of world.peers) await queue(peer).receive()
    for (const value of [0, 1, 2]) await queue(a).send(value, { groupId: 'one' })
    const values: number[] = []
    const refuse = once(1, (record) => record.nack())
    for (let turn = 0; values.length < 4; turn++) {
      const peer = [a, b, c][turn % 3] as SimulatedPeer
      for (const record of await queue(peer).receive({ max: 10, waitMs: 1_000 })) {
        values.push(record.value)
        await refuse(record)
      }
    }
    assert.equal(values, [0, 1, 1, 2])
  }))

test.run()
