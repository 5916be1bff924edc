/** With `keepInFlight`, a record stays out for its whole visibility timeout, whatever happens to its peer. */
import * as assert from 'uvu/assert'
import type { QueueOptions } from '../../../node/index.ts'
import { type SimulatedPeer, simulate } from '../../../sim/index.ts'
import { suite } from '../../helper/suite.ts'

const test = suite('queue')
const open = (peer: SimulatedPeer, options: QueueOptions = {}) =>
  peer.queue<number>('jobs', { visibilityMs: 60_000, keepInFlight: true, ...options })

for (const comesBack of [false, true])
  test(`a record that is out for a minute comes again after that, though its peer was killed${comesBack ? ' and started again' : ''}`, () =>
    simulate({ peers: 3 }, async (world) => {
      const [a, b, c] = world.peers
      await Promise.all(world.peers.map((peer) => open(peer).receive()))
      for (let i = 0; i < 30; i++) await open(b).send(i)
      const records = await open(a).receive({ max: 10, waitMs: 5_000 })
      const received = world.now
      const extended = records.pop()
      await extended?.extend(120_000)
      await records.pop()?.nack()
      await records.shift()?.ack()
      await world.sleep(200)
      await a.crash()
      if (comesBack) await a.restart()
      const others: number[] = []
      while (others.length < 30 - records.length - 2) {
        const more = await open(c).receive({ max: 30, waitMs: 20_000 })
        for (const record of more) {
          others.push(record.value)
          await record.ack()
        }
      }
      assert.ok(world.now - received < 20_000, `the others came after ${world.now - received} ms`)
      const again: number[] = []
      while (again.length < records.length) {
        for (const record of await open(b).receive({ max: 10, waitMs: 70_000 })) {
          assert.ok(world.now - received >= 59_900, `${record.value} came again after ${world.now - received} ms`)
          assert.is(record.attempt, 2)
          again.push(record.value)
          await record.ack()
        }
      }
      assert.ok(world.now - received < 64_000, `${world.now - received} ms`)
      assert.equal(again.sort(), records.map(({ value }) => value).sort())
      const [last] = await open(b).receive({ waitMs: 70_000 })
      assert.is(last?.value, extended?.value)
      assert.ok(world.now - received >= 119_900 && world.now - received < 124_000, `${world.now - received} ms`)
    }))

test('the time of a record that waited for its consumer begins when that takes it, also for the next holder', () =>
  simulate({ peers: 3 }, async (world) => {
    const [a, b] = world.peers
    await Promise.all(world.peers.map((peer) => open(peer).receive()))
    await b.drain()
    for (let i = 0; i < 2; i++) await open(a).send(i)
    const records = open(a).consume({ concurrency: 2 })[Symbol.asyncIterator]()
    await records.next()
    await world.sleep(8_000)
    const { value: second } = await records.next()
    const taken = world.now
    await world.sleep(1_000)
    await a.crash()
    await b.restart()
    for (let value: number | undefined; value !== second?.value; )
      for (const record of await open(b).receive({ waitMs: 70_000 })) {
        value = record.value
        await record.ack()
      }
    assert.ok(world.now - taken >= 59_000, `it came again after ${world.now - taken} ms`)
  }))

test('peers that are restarted one after the other, in order or not, repeat no work that is in hand', () =>
  simulate({ peers: 3 }, async (world) => {
    const received: string[] = []
    await Promise.all(world.peers.map((peer) => open(peer).receive()))
    for (let i = 0; i < 30; i++) await open(world.peers[i % 3] as SimulatedPeer).send(i)
    while (received.length < 30)
      for (const peer of world.peers)
        for (const { receipt } of await open(peer).receive({ max: 4, waitMs: 1_000 })) received.push(receipt)
    for (const [i, peer] of world.peers.entries()) {
      if (i === 1) await peer.close()
      await peer.restart()
      await world.sleep(6_000)
    }
    for (const peer of world.peers) assert.equal(await open(peer).receive({ max: 10, waitMs: 3_000 }), [])
    for (const [i, receipt] of received.entries())
      await open(world.peers[i % 3] as SimulatedPeer)
        .byReceipt(receipt)
        .ack()
    for (const peer of world.peers) assert.is((await open(peer).stats()).records, 0)
  }))

test('a record that is refused or put back comes again at once, also after its peer has left', () =>
  simulate({ peers: 2 }, async (world) => {
    const [a, b] = world.peers
    await open(a).send(1)
    const [record] = await open(a).receive({ waitMs: 5_000 })
    await record?.nack()
    await a.drain()
    await a.close()
    const closed = world.now
    const [again] = await open(b).receive({ waitMs: 30_000 })
    assert.is(again?.attempt, 2)
    assert.ok(world.now - closed < 12_000, `${world.now - closed} ms`)
  }))

test('a queue with `maxReceives` 0 never moves a record to the dead letters', () =>
  simulate({ peers: 2, limitMs: 3_600_000 }, async (world) => {
    const [a, b] = world.peers
    await open(a, { maxReceives: 0 }).send(1)
    for (let time = 1; time <= 1_010; time++) {
      const [record] = await open(a).receive({ waitMs: 20_000 })
      assert.is(record?.attempt, time)
      await record?.nack()
    }
    const { settings, records, dead } = await open(b).stats()
    assert.equal([settings.maxReceives, records, dead], [0, 1, 0])
    await open(b, { maxReceives: 3 }).stats()
    await world.until(async () => (await open(a).stats()).dead === 1)
  }))

for (const skewMs of [20_000, -20_000])
  test(`a visibility timeout keeps its length under a new leader, with clocks ${skewMs} ms apart`, async () => {
    for (const victim of [0, 1, 2])
      await simulate({ peers: [{}, { skewMs }, { skewMs: 2 * skewMs }, { role: 'guest' }] }, async (world) => {
        const queue = open(world.peers[3])
        await world.sleep(15_000)
        await queue.send(1)
        await queue.receive({ waitMs: 5_000 })
        const receivedAt = world.now
        await world.peers[victim].crash('power')
        const [again] = await queue.receive({ waitMs: 120_000 })
        assert.is(again.attempt, 2)
        const tookMs = world.now - receivedAt
        // A leader whose clock is behind cannot tell how long the election took, and does not count that time.
        assert.ok(tookMs > 59_000 && tookMs < 70_000, `${tookMs} ms`)
      })
  })

test.run()
