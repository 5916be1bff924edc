/** Every peer counts what receivers can get, and knows who has what. */
import * as assert from 'uvu/assert'
import type { Queue, QueueOptions } from '../../../node/index.ts'
import { type SimulatedPeer, simulate } from '../../../sim/index.ts'
import { suite } from '../../helper/suite.ts'

const test = suite('queue')

const open = (peer: SimulatedPeer, options: QueueOptions = {}) => peer.queue<string>('jobs', options)

async function countsOf(queue: Queue<string>): Promise<number[]> {
  const { ready, inFlight, delayed } = await queue.stats()
  return [ready, inFlight, delayed]
}

for (const [kind, options, sent] of [
  ['a queue', {}, () => ({})],
  ['a message group', { fifo: true }, () => ({ groupId: 'site' })],
  ['several message groups', { fifo: true }, (i: number) => ({ groupId: `site-${i}`, dedupScope: 'queue' as const })],
] as const)
  test(`duplicates in ${kind} are not counted, browsed or purged as records`, () =>
    simulate({ peers: 3 }, async (world) => {
      const queues = world.peers.map((peer) => open(peer, options))
      const [a, b] = queues as [Queue<string>, Queue<string>]
      const send = async (dedupId: string) => {
        for (let i = 0; i < 9; i++) await queues[i % 3]?.send('page', { dedupId, ...sent(i) })
        await world.sleep(1_000)
      }
      await send('one')
      for (const queue of queues) assert.equal(await countsOf(queue), [1, 0, 0])
      assert.is((await b.browse()).length, 1)
      assert.is((await world.peers[2].queues()).find(({ name }) => name === 'jobs')?.records, 1)
      await (await a.receive({ waitMs: 20_000 }))[0]?.ack()
      await send('one')
      for (const queue of queues) assert.equal(await countsOf(queue), [0, 0, 0])
      await send('two')
      assert.is(await b.purge(), 1)
      await send('two')
      assert.equal(await countsOf(a), [1, 0, 0])
    }))

test('duplicates take no room in a queue with a length', () =>
  simulate({ peers: 1 }, async (world) => {
    const queue = open(world.peers[0], { maxLength: 2 })
    await queue.send('kept')
    for (let i = 0; i < 5; i++) await queue.send('repeated', { dedupId: 'one' })
    await world.sleep(10_000)
    const records = await queue.receive({ max: 10, waitMs: 5_000 })
    assert.equal(records.map(({ value }) => value).sort(), ['kept', 'repeated'])
  }))

test('with keepInFlight, all peers count records in flight at once, and after a restart', () =>
  simulate({ peers: 3 }, async (world) => {
    const queueOf = (peer: SimulatedPeer) => open(peer, { keepInFlight: true, visibilityMs: 600_000 })
    const [a, b] = world.peers
    const assertAll = async (expected: number[]) => {
      for (const peer of world.peers) assert.equal(await countsOf(queueOf(peer)), expected)
    }
    for (let i = 0; i < 6; i++) await queueOf(a).send(`${i}`)
    await queueOf(a).send('later', { delayMs: 900_000 })
    for (let i = 0; i < 2; i++) await queueOf(b).receive({ waitMs: 20_000 })
    await world.sleep(100)
    await assertAll([4, 2, 1])
    for (const peer of world.peers) await peer.crash()
    for (const peer of world.peers) await peer.restart()
    await assertAll([4, 2, 1])
    await queueOf(a).receive({ waitMs: 30_000 })
    await world.sleep(100)
    await assertAll([3, 3, 1])
  }))

test('every peer knows when a visibility timeout is over, wherever it was extended', () =>
  simulate({ peers: 3 }, async (world) => {
    const queues = world.peers.map((peer) => open(peer, { keepInFlight: true, visibilityMs: 2_000, maxReceives: 0 }))
    await Promise.all(queues.map((queue) => queue.receive()))
    await queues[0]?.send('slow')
    for (const [at, receiver] of queues.entries()) {
      const [record] = await receiver.receive({ waitMs: 20_000 })
      const { receipt = '' } = record ?? {}
      const assertOver = async (isOver: boolean) => {
        for (const queue of queues) assert.equal(await countsOf(queue), isOver ? [1, 0, 0] : [0, 1, 0])
      }
      await world.sleep(100)
      await assertOver(false)
      await record?.extend(5_000)
      await world.sleep(4_000)
      await assertOver(false)
      await queues[(at + 1) % 3]?.byReceipt(receipt).extend(5_000)
      await world.sleep(4_000)
      await assertOver(false)
      await world.sleep(1_500)
      await assertOver(true)
    }
  }))

test.run()
