/** The order of a queue with strict priorities, while its only consumer takes over from other peers. */
import * as assert from 'uvu/assert'
import type { QueueRecord } from '../../../node/index.ts'
import { type SimulatedPeer, type SimulatedWorld, simulate } from '../../../sim/index.ts'
import { suite } from '../../helper/suite.ts'

const test = suite('queue')

const values = Array.from({ length: 100 }, (_, i) => i)
const jobs = (peer: SimulatedPeer) => peer.queue<number>('jobs', { strictPriority: true, visibilityMs: 300_000 })

/** Starts a consumer that acknowledges nothing. */
function consume(peer: SimulatedPeer): { records: QueueRecord<number>[]; stop(): void } {
  const records: QueueRecord<number>[] = []
  const stopping = new AbortController()
  peer.run(async () => {
    for await (const record of jobs(peer).consume({ concurrency: 100, signal: stopping.signal })) records.push(record)
  })
  return { records, stop: () => stopping.abort() }
}

/** The first peer's consumer leaves with the oldest message in flight, so that peer keeps one slot. */
async function moveConsumer(world: SimulatedWorld) {
  const [a, b] = world.peers
  const first = consume(a)
  await jobs(a).send(-1)
  await world.until(() => first.records.length === 1)
  first.stop()
  await a.topic<number>('jobs').publishMany(values.map((value) => ({ value })))
  return { oldest: first.records[0], records: consume(b).records }
}

test('a consumer on another peer waits for the last slot of a consumer that has left', () =>
  simulate({ peers: 2 }, async (world) => {
    const { oldest, records } = await moveConsumer(world)
    await world.sleep(2_000)
    await oldest.ack()
    await world.until(() => records.length === values.length)
    const received = records.map(({ value }) => value)
    assert.equal(received, values)
  }))

test('a consumer does not wait for ever for a slot with a message in flight', () =>
  simulate({ peers: 2 }, async (world) => {
    const { records } = await moveConsumer(world)
    await world.sleep(10_000)
    assert.ok(records.length > values.length / 2)
  }))

test.run()
