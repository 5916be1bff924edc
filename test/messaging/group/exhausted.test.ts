/** A record that comes back from its last attempt is a dead letter at once, not when a consumer next asks. */
import * as assert from 'uvu/assert'
import type { Queue, QueueOptions, QueueRecord } from '../../../node/index.ts'
import { type SimulatedPeer, type SimulatedWorld, simulate } from '../../../sim/index.ts'
import { suite } from '../../helper/suite.ts'

const test = suite('group')

const queueOf = (peer: SimulatedPeer, options: QueueOptions = {}) =>
  peer.queue<number>('jobs', { maxReceives: 2, ...options })

async function left(queue: Queue<number>): Promise<[records: number, dead: number]> {
  const { records, dead } = await queue.stats()
  return [records, dead]
}

async function receiveOne(queue: Queue<number>): Promise<QueueRecord<number>> {
  const [record] = await queue.receive({ waitMs: 20_000 })
  assert.ok(record, 'there is a record')
  return record
}

/** Everybody's queue is open, and takes part. */
async function openAll({ peers }: SimulatedWorld<3>, options: QueueOptions = {}): Promise<void> {
  for (const peer of peers) await queueOf(peer, options).receive()
  for (const peer of peers) await queueOf(peer, options).stats()
}

const lastTimes: Record<string, (record: QueueRecord<number>) => Promise<void>> = {
  refused: (record) => record.nack(),
  'refused for a while': (record) => record.nack({ delayMs: 60_000 }),
  released: (record) => record.release(),
}
for (const [how, settle] of Object.entries(lastTimes))
  test(`a record that is ${how} at its last attempt is a dead letter by then`, () =>
    simulate({ peers: 1 }, async (world) => {
      const queue = queueOf(world.peers[0])
      await queue.send(1)
      await (await receiveOne(queue)).nack()
      assert.equal(await left(queue), [1, 0])
      await settle(await receiveOne(queue))
      assert.equal(await left(queue), [0, 1])
    }))

test('a record whose last visibility timeout ends is a dead letter, though nobody asks for more', () =>
  simulate({ peers: 1 }, async (world) => {
    const queue = queueOf(world.peers[0], { visibilityMs: 1_000, maxReceives: 1 })
    await queue.send(1)
    await receiveOne(queue)
    await world.sleep(900)
    assert.equal(await left(queue), [1, 0])
    await world.sleep(300)
    assert.equal(await left(queue), [0, 1])
  }))

test('a dead letter is there on whatever peer the record was refused the last time', () =>
  simulate({ peers: 3 }, async (world) => {
    await openAll(world)
    for (const peer of world.peers) {
      const [, before] = await left(queueOf(peer))
      await queueOf(peer).send(1)
      for (let i = 0; i < 2; i++) await (await receiveOne(queueOf(peer))).nack()
      assert.equal(await left(queueOf(peer)), [0, before + 1], peer.name)
      for (const each of world.peers) {
        const isThere = async () => String(await left(queueOf(each))) === String([0, before + 1])
        await world.until(isThere, { withinMs: 50, what: `${each.name} knows it, a hop later` })
      }
    }
  }))

test('a record that dies with its last receiver becomes a dead letter, though nobody asks for more', () =>
  simulate({ peers: 3 }, async (world) => {
    const options = { maxReceives: 1, visibilityMs: 1_000 }
    await openAll(world, options)
    const [a, b, c] = world.peers.map((peer) => queueOf(peer, options)) as [Queue<number>, Queue<number>, Queue<number>]
    for (let i = 0; i < 12; i++) await a.send(i)
    for (let count = 0; count < 12; ) count += (await b.receive({ max: 12, waitMs: 5_000 })).length
    await world.peers[1].crash()
    await world.until(async () => `${await left(c)}` === '0,12', { withinMs: 12_000 })
  }))

test('the last record of a consumer that has ended becomes a dead letter when it is refused or its time is over', () =>
  simulate({ peers: 2 }, async (world) => {
    const [a, b] = world.peers
    const jobs = a.topic<number>('jobs')
    const group = jobs.group('work', { maxReceives: 1, leaseMs: 2_000, from: 'earliest' })
    const dead = async () => (await b.read('jobs.dead')).length
    for (const [at, refuses] of [true, false].entries()) {
      await jobs.publish(at)
      for await (const record of group.consume()) {
        if (refuses) queueMicrotask(() => void record.nack())
        break
      }
      await world.until(async () => (await dead()) === at + 1, { withinMs: refuses ? 500 : 2_500 })
      assert.is((await group.status()).lag, 0)
    }
  }))

test('a record becomes a dead letter when fewer attempts are allowed than it had', () =>
  simulate({ peers: 2 }, async (world) => {
    const [a, b] = world.peers
    const queue = queueOf(a, { maxReceives: 5 })
    await queue.send(1)
    for (let i = 0; i < 3; i++) await (await receiveOne(queue)).nack()
    await queueOf(b, { maxReceives: 3 }).stats()
    await world.until(async () => (await queue.stats()).dead === 1, { withinMs: 1_000 })
  }))

test.run()
