/** What is confirmed, or was given back, is there for whoever asks next, on whatever peer and without a wait. */
import * as assert from 'uvu/assert'
import type { Queue, QueueOptions, QueueRecord, ReceiveOptions, SendOptions } from '../../../node/index.ts'
import { type SimulatedPeer, type SimulatedWorld, simulate } from '../../../sim/index.ts'
import { refusal } from '../../helper/refusal.ts'
import { suite } from '../../helper/suite.ts'

const test = suite('queue')

const queueOf = (peer: SimulatedPeer, options: QueueOptions = {}) =>
  peer.queue<number>('jobs', { maxReceives: 1_000, ...options })

async function openAll({ peers }: Pick<SimulatedWorld, 'peers'>, options?: QueueOptions): Promise<void> {
  for (const peer of peers) await queueOf(peer, options).receive()
}

async function theOne(queue: Queue<number>, what: string, options?: ReceiveOptions): Promise<QueueRecord<number>> {
  const records = await queue.receive(options)
  assert.is(records.length, 1, what)
  return records[0] as QueueRecord<number>
}

const kinds: [name: string, queue: QueueOptions, send: SendOptions][] = [
  ['queue', {}, {}],
  ['fifo queue', { fifo: true }, { groupId: 'one' }],
]
for (const [name, options, sent] of kinds)
  for (const peers of [2, 3])
    test(`in a ${name} of ${peers} peers each record is received at once where another peer sent or returned it`, () =>
      simulate({ peers, seed: peers }, async (world) => {
        await openAll(world, options)
        for (let turn = 0; turn < 40; turn++) {
          const [a, b, c] = [0, 1, 2].map((i) => queueOf(world.peers[(turn + i) % peers] as SimulatedPeer, options))
          assert.ok(a && b && c)
          // Whoever would take more at once must not keep what the next one asks for.
          const many = turn % 2 === 0 ? {} : { max: 10 }
          await a.send(turn, sent)
          await world.sleep([0, 5, 20, 50][turn % 4] as number)
          await (await theOne(b, `sent in turn ${turn}`, many)).nack()
          await (await theOne(c, `refused in turn ${turn}`, many)).release()
          const record = await theOne(a, `released in turn ${turn}`, many)
          assert.equal([record.value, record.attempt], [turn, 3])
          await record.ack()
          assert.equal(await b.receive(), [])
        }
      }))

test('a waiting receiver gets a record after one sync of the disk, and that counts though the process is killed then', () =>
  simulate({ peers: 1 }, async (world) => {
    const [a] = world.peers
    const jobs = queueOf(a)
    await jobs.receive()
    // A sync takes 2 ms on average.
    const tookMs: number[] = []
    for (let turn = 0; turn < 50; turn++) {
      const receiving = jobs.receive({ waitMs: 10_000 })
      await world.sleep(20)
      const sentAt = world.now
      void jobs.send(turn)
      const [record] = await receiving
      tookMs.push(world.now - sentAt)
      await record?.ack()
    }
    const mean = tookMs.reduce((sum, ms) => sum + ms, 0) / tookMs.length
    assert.ok(mean < 3, `${mean} ms`)
    await jobs.send(50)
    await jobs.receive()
    await a.crash()
    await a.restart()
    const [again] = await queueOf(a).receive({ waitMs: 60_000 })
    assert.equal([again?.value, again?.attempt], [50, 2])
  }))

test('in a settled mesh, the first record of a new queue is received on another peer at once', () =>
  simulate({ peers: 3 }, async (world) => {
    await world.sleep(20_000)
    for (let turn = 0; turn < 20; turn++) {
      const [a, b] = [0, 1 + (turn % 2)].map((i) => world.peers[(turn + i) % 3] as SimulatedPeer)
      assert.ok(a && b)
      await a.queue(`new-${turn}`).send(turn)
      const sent = world.now
      const [record] = await b.queue(`new-${turn}`).receive({ waitMs: 10_000 })
      assert.is(record?.value, turn)
      assert.ok(world.now - sent < 300, `${world.now - sent} ms in turn ${turn}`)
      await record?.ack()
    }
  }))

test('of several peers that open a new queue at the same moment, each record is received by one', () =>
  simulate({ peers: 4 }, async (world) => {
    await world.sleep(20_000)
    for (let turn = 0; turn < 5; turn++) {
      const name = `new-${turn}`
      const sent = Array.from({ length: 20 }, (_, value) => value)
      for (const value of sent) await world.peers[turn % 4]?.queue(name).send(value)
      const got: unknown[] = []
      const receiveAll = async (peer: SimulatedPeer) => {
        for (;;) {
          const records = await peer.queue(name).receive({ max: 3, waitMs: 1_000 })
          if (records.length === 0) return
          got.push(...records.map(({ value }) => value))
          await Promise.all(records.map((record) => record.ack()))
        }
      }
      const began = world.now
      await Promise.all(
        world.peers.map(async (peer, i) => {
          await world.sleep(i * turn * 5)
          await receiveAll(peer)
        }),
      )
      assert.equal(
        got.sort((x, y) => Number(x) - Number(y)),
        sent,
        `turn ${turn}`,
      )
      assert.ok(world.now - began < 5_000, `${world.now - began} ms in turn ${turn}`)
    }
  }))

test('an empty receive takes one round trip, and writes nothing', () =>
  simulate({ peers: 3 }, async (world) => {
    await openAll(world)
    await world.sleep(30_000)
    const [a, b] = world.peers
    const { stored } = (await a.status()).bytes
    const begun = world.now
    for (let i = 0; i < 100; i++) assert.equal(await queueOf(b).receive(), [])
    assert.ok(world.now - begun < 100 * 60, `${world.now - begun} ms for a hundred`)
    assert.is((await a.status()).bytes.stored, stored)
  }))

test('a friend that stands still keeps an empty receive waiting for half a second at most', () =>
  simulate({ peers: 3 }, async (world) => {
    await openAll(world)
    const [a, , c] = world.peers
    await c.pause()
    const begun = world.now
    assert.equal(await queueOf(a).receive(), [])
    assert.ok(world.now - begun < 700, `${world.now - begun} ms`)
  }))

test('what is confirmed elsewhere is removed by a purge as well', () =>
  simulate({ peers: 3 }, async (world) => {
    await openAll(world)
    const [a, b, c] = world.peers
    for (let turn = 1; turn < 20; turn++) {
      await queueOf(a).send(turn)
      assert.is(await queueOf(b).purge(), 1)
      assert.equal(await queueOf(c).receive(), [])
    }
  }))

test('a record whose time is over on one peer is there for others then, and not seconds later', () =>
  simulate({ peers: 3 }, async (world) => {
    const options = { visibilityMs: 1_000 }
    await openAll(world, options)
    for (let turn = 0; turn < 9; turn++) {
      const [a, b, c] = [0, 1, 2].map((i) => queueOf(world.peers[(turn + i) % 3] as SimulatedPeer, options))
      assert.ok(a && b && c)
      await a.send(turn)
      const first = await theOne(b, `turn ${turn}`)
      const received = world.now
      const [second] = await c.receive({ waitMs: 5_000 })
      const took = world.now - received
      assert.ok(took >= 950 && took < 1_300, `${took} ms in turn ${turn}`)
      assert.equal([second?.value, second?.attempt], [turn, 2])
      assert.is((await refusal(first.ack())).code, 'LeaseLost')
      await second?.ack()
    }
  }))

test('what comes for somebody who asks no more is there for others', () =>
  simulate({ peers: 2 }, async (world) => {
    await openAll(world)
    const [a, b] = world.peers
    for (let turn = 0; turn < 20; turn++) {
      const stop = new AbortController()
      const asked = queueOf(a).receive({ max: 10, waitMs: 60_000, signal: stop.signal })
      await queueOf(b).send(turn)
      await world.sleep(turn)
      stop.abort()
      const had = await asked.catch(() => [])
      const [record] = had.length > 0 ? had : await queueOf(b).receive({ waitMs: 1_000 })
      assert.is(record?.value, turn)
      await record?.ack()
    }
  }))

test.run()
