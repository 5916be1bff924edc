/** When a call on one peer has freed a record, the next receive on any other peer gets it without waiting. */
import * as assert from 'uvu/assert'
import type { Queue, QueueOptions, QueueRecord } from '../../../node/index.ts'
import { type SimulatedWorld, simulate } from '../../../sim/index.ts'
import { suite } from '../../helper/suite.ts'

const test = suite('queue')

type Queues = [Queue<string>, Queue<string>, Queue<string>]
type Story = (queues: Queues, round: number, world: SimulatedWorld<3>) => Promise<void>

/** Tells the story several times, and the peers change their parts. */
function inTurns(options: QueueOptions, story: Story): Promise<void> {
  return simulate({ peers: 3 }, async (world) => {
    const queues = world.peers.map((peer) => peer.queue<string>('jobs', { maxReceives: 0, ...options }))
    for (const queue of queues) await queue.browse({ max: 0 })
    for (let round = 0; round < 9; round++) {
      await story([0, 1, 2].map((step) => queues[(round + step) % 3]) as Queues, round, world)
      await world.sleep(1_200)
    }
  })
}

async function received(queue: Queue<string>, value: string, waitMs = 0): Promise<QueueRecord<string>> {
  const [record] = await queue.receive({ waitMs })
  assert.is(record?.value, value)
  return record as QueueRecord<string>
}

const fifo = { fifo: true, keepInFlight: true }

for (const keepInFlight of [true, false]) {
  const how = keepInFlight ? 'with' : 'without'
  test(`a record that was given back through another peer is there, ${how} keepInFlight`, () =>
    inTurns({ keepInFlight }, async ([a, b, c], round) => {
      await a.send(`${round}`)
      await c.byReceipt((await received(b, `${round}`, 20_000)).receipt).release()
      await (await received(a, `${round}`)).release()
      await (await received(c, `${round}`)).ack()
    }))
}

test('a record whose visibility timeout has just ended is there', () =>
  inTurns({ keepInFlight: true, visibilityMs: 2_000 }, async ([a, b, c], round, world) => {
    await a.send(`${round}`)
    await received(b, `${round}`, 20_000)
    await world.sleep(2_010)
    await (await received(c, `${round}`)).ack()
  }))

test('the next record of a message group is there when the one before is acknowledged', () =>
  inTurns(fifo, async ([a, b, c], round, world) => {
    for (const value of ['first', 'second']) await a.send(value, { groupId: `group-${round}` })
    const { receipt } = await received(b, 'first', 20_000)
    await world.sleep(2_000)
    await c.byReceipt(receipt).ack()
    await (await received(a, 'second')).ack()
  }))

test('a purge frees the message group of a record in flight, whose receiver may still acknowledge it', () =>
  inTurns({ ...fifo, visibilityMs: 900_000 }, async ([a, b, c], round) => {
    const groupId = `group-${round}`
    await a.send('stuck', { groupId })
    const stuck = await received(b, 'stuck', 20_000)
    await c.purge()
    await c.send('fresh', { groupId })
    const { ready, inFlight } = await c.stats()
    assert.equal({ ready, inFlight }, { ready: 1, inFlight: 0 })
    await (await received(a, 'fresh')).ack()
    await stuck.ack()
  }))

test('with keepInFlight, the first record of a run comes again while later ones are still out', () =>
  inTurns(fifo, async ([a, b, c], round, world) => {
    const run = async (queue: Queue<string>, waitMs = 0) => queue.receive({ max: 3, runs: true, waitMs })
    const valuesOf = (records: QueueRecord<string>[]) => records.map(({ value }) => value)
    for (const value of ['1', '2', '3', '4']) await a.send(value, { groupId: `group-${round}` })
    await world.sleep(1_000)
    const [first, second, third] = await run(b, 20_000)
    await third?.release()
    assert.equal(await run(c), [])
    await first?.release()
    const again = await run(c)
    assert.equal(valuesOf(again), ['1'])
    await again[0]?.ack()
    assert.equal(await run(a), [])
    await second?.ack()
    const rest = await run(a)
    assert.equal(valuesOf(rest), ['3', '4'])
    for (const record of rest) await record.ack()
  }))

test.run()
