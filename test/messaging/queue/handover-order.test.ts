/** The order of a queue, while its only consumer or its sender moves to another peer. */
import * as assert from 'uvu/assert'
import type { QueueRecord } from '../../../node/index.ts'
import { type SimulatedPeer, type SimulatedWorld, simulate } from '../../../sim/index.ts'
import { suite } from '../../helper/suite.ts'
import { valuesOf } from './jobs.ts'

const test = suite('queue')

const values = Array.from({ length: 100 }, (_, i) => i)
const jobs = (peer: SimulatedPeer, setting = 'strictPriority') =>
  peer.queue<number>('jobs', { [setting]: true, visibilityMs: 300_000 })

/** Starts a consumer that acknowledges nothing. */
function consume(peer: SimulatedPeer, setting?: string): { records: QueueRecord<number>[]; stop(): void } {
  const records: QueueRecord<number>[] = []
  const stopping = new AbortController()
  peer.run(async () => {
    for await (const record of jobs(peer, setting).consume({ concurrency: 100, signal: stopping.signal }))
      records.push(record)
  })
  return { records, stop: () => stopping.abort() }
}

/** The first peer's consumer leaves with the oldest message in flight. */
async function moveConsumer(world: SimulatedWorld) {
  const [a, b] = world.peers
  const first = consume(a)
  await jobs(a).send(-1)
  await world.until(() => first.records.length === 1)
  first.stop()
  await a.topic<number>('jobs').publishMany(values.map((value) => ({ value })))
  return { oldest: first.records[0], records: consume(b).records }
}

test('a consumer on another peer goes on in order while a consumer that has left still has a message', () =>
  simulate({ peers: 2 }, async (world) => {
    const { oldest, records } = await moveConsumer(world)
    await world.until(() => records.length === values.length, { withinMs: 2_000 })
    await oldest.ack()
    const received = records.map(({ value }) => value)
    assert.equal(received, values)
  }))

// JMS queues have both settings, and plain AMQP queues only `keepPlace`.
for (const setting of ['strictPriority', 'keepPlace'])
  for (const apartMs of [1_500, 4_500])
    test(`${setting}: a consumer keeps the order after two peers that die ${apartMs} ms apart`, () =>
      simulate({ peers: 3 }, async (world) => {
        const [a, b, c] = world.peers
        const first = consume(a, setting)
        await jobs(a, setting).send(-1)
        await Promise.all([jobs(b, setting).stats(), jobs(c, setting).stats(), world.sleep(3_000)])
        await first.records[0].ack()
        await a.crash()
        first.stop()
        consume(b, setting)
        await c.topic<number>('jobs').publishMany(values.map((value) => ({ value })))
        await world.sleep(apartMs)
        await b.crash()
        await a.restart()
        const { records } = consume(c, setting)
        await world.until(() => records.length === values.length)
        assert.equal(valuesOf(records), values)
      }))

test('a sender that moves off a dead peer does not overtake what only a third peer has', () =>
  simulate({ peers: 3 }, async (world) => {
    const [a, , c] = world.peers
    const { records } = consume(c)
    await jobs(c).send(0)
    await jobs(a).send(1)
    await world.sleep(20_000)
    await world.link(a, c, { bytesPerSecond: 1_000_000 })
    await jobs(a).send(Array.from({ length: 40_000 }, () => world.random()))
    await jobs(a).send(2)
    await a.crash()
    await world.until(async () => (await c.friends()).length === 1)
    await jobs(c).send(3)
    await world.until(() => records.length === 5)
    assert.equal(valuesOf(records).filter(Number.isInteger), [0, 1, 2, 3])
  }))

test('messages that are on their way to a consumer do not overtake those that it gives back unread', () =>
  simulate({ peers: 2 }, async (world) => {
    const received: number[] = []
    world.peers[0].run(async (peer) => {
      const queue = jobs(peer)
      const consumer = queue.consume({ concurrency: 100 })
      await queue.send(0)
      await world.sleep(3_000)
      await queue.send(1, { confirm: 0 })
      await world.sleep(2)
      // A gateway does this when its client lowers the prefetch.
      consumer.limit(50)
      for await (const { value } of consumer) received.push(value)
    })
    await world.until(() => received.length === 2)
    assert.equal(received, [0, 1])
  }))

test.run()
