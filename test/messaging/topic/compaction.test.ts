import * as assert from 'uvu/assert'
import type { Message, Peer } from '../../../node/base/types.ts'
import { type SimulatedPeer, type SimulatedWorld, simulate } from '../../../sim/index.ts'
import { sizes, suite } from '../../helper/suite.ts'

const test = suite('topic')

interface Price {
  amount: number
  filler: string
}

/** Values that do not compress, so that a few thousand fill several segments. */
function fillerOf(world: SimulatedWorld<number>, length = 3_000): string {
  return String.fromCharCode(...Array.from({ length }, () => 33 + Math.floor(world.random() * 90)))
}

/** Updates a few keys over and over, about 7 MB in all. */
async function update(world: SimulatedWorld<number>, peer: SimulatedPeer, times = 2_500, keys = 50): Promise<void> {
  const filler = fillerOf(world, 100_000)
  const all = Array.from({ length: times }, (_, i) => {
    const at = Math.floor(world.random() * 97_000)
    return { key: `hot-${i % keys}`, value: { amount: i, filler: filler.slice(at, at + 3_000) } }
  })
  for (let i = 0; i < times; i += 250) {
    await peer.topic<Price>('prices').publishMany(all.slice(i, i + 250))
    await world.sleep(100)
  }
}

const amounts = (entries: Iterable<[string, Price]>) =>
  [...entries].map(([key, { amount }]): [string, number] => [key, amount]).sort()
const bytesOf = async (peer: SimulatedPeer) => (await peer.topics()).find(({ name }) => name === 'prices')?.bytes ?? 0

test(
  'old records go on all peers, and the newest of each key stays the same record',
  () =>
    simulate({ peers: 3, seed: 1, limitMs: 3_600_000 }, async (world) => {
      const [a, b, c] = world.peers
      const had: string[] = []
      b.run(async (peer) => {
        for await (const { id } of peer.topic('prices').subscribe({ from: 'earliest' })) had.push(id)
      })
      await b.topic<Price>('prices').publish({ amount: 7, filler: '' }, { key: 'cold', headers: { from: 'shop' } })
      const [cold] = (await a.read<Price>('prices')) as [Message<Price>]
      const told = { ...cold.toJSON(), offset: 0 }
      // After the reader has begun.
      await a.topic('prices').configure({ compact: true })
      await update(world, a)
      const before = amounts(await a.topic<Price>('prices').table())
      await world.until(async () => (await bytesOf(c)) < 4e6, { withinMs: 300_000, what: 'compacted' })
      await world.sleep(60_000)
      for (const peer of [a, b, c])
        assert.ok((await bytesOf(peer)) < 4e6, `${await bytesOf(peer)} bytes on ${peer.name}`)
      const late = await world.addPeer({ name: 'late' })
      assert.equal(amounts(await late.topic<Price>('prices').table()), before)
      const records = await late.read<Price>('prices')
      const again = records.filter(({ key }) => key === 'cold').map((record) => ({ ...record.toJSON(), offset: 0 }))
      assert.equal(again, [told])
      assert.is(new Set(had).size, had.length, 'a reader that had the original does not get the copy')
      assert.is(had.length, 2_501)
    }),
  { deadlineMs: 120_000 },
)

test(
  'a group gets the newest record of a key once, also where only a copy is left',
  () =>
    simulate({ peers: 3, seed: 2, limitMs: 3_600_000 }, async (world) => {
      const [a, b, c] = world.peers
      const topic = a.topic<Price>('prices')
      await topic.configure({ compact: true })
      const early: string[] = []
      const consume = (name: string, into: string[]) => async (peer: Peer) => {
        for await (const record of peer.topic<Price>('prices').group(name, { from: 'earliest' }).consume()) {
          if (record.key === 'cold') into.push(`${record.id} ${record.publisher} ${JSON.stringify(record.headers)}`)
          await record.ack()
        }
      }
      b.run(consume('early', early))
      await topic.publish({ amount: 7, filler: '' }, { key: 'cold' })
      await update(world, a)
      await world.until(async () => (await bytesOf(c)) < 4e6, { withinMs: 300_000, what: 'compacted' })
      await world.sleep(60_000)
      const late: string[] = []
      c.run(consume('late', late))
      await world.until(() => late.length > 0, { withinMs: 60_000, what: 'the copy' })
      await world.sleep(10_000)
      assert.equal(late, early)
      assert.match(late[0] ?? '', `${a.id} {}`)
    }),
  { deadlineMs: 120_000 },
)

/** Crashes, power cuts and new disks at any moment, one peer at a time, while logs are compacted again and again. */
async function survive(seed: number): Promise<void> {
  await simulate({ peers: 4, seed, limitMs: 3_600_000 }, async (world) => {
    const pick = <T>(all: readonly T[]): T => all[Math.floor(world.random() * all.length)] as T
    const known = new Map<string, number>()
    await world.peers[0].topic('prices').configure({ compact: true })
    for (let round = 0; round < 6; round++) {
      const publisher = pick(world.peers)
      await publisher.publish('prices', { amount: round, filler: '' }, { key: `cold-${round}` })
      known.set(`cold-${round}`, round)
      await update(world, publisher, 1_000, 50 + round)
      for (const [key, { amount }] of await publisher.topic<Price>('prices').table()) known.set(key, amount)
      await world.sleep(world.random() * 60_000)
      const victim = pick(world.peers)
      await victim.crash(pick(['killed', 'power']))
      if (world.random() < 0.3) await victim.wipe()
      await world.sleep(world.random() * 40_000)
      await victim.restart()
      // Not until all hold the same, since each removes segments of its own.
      await world.connected()
      await world.sleep(20_000)
    }
    // The last of the keepers may have to publish copies by itself.
    const sizes = () => Promise.all(world.peers.map((peer) => bytesOf(peer)))
    const isShort = async () => (await sizes()).every((bytes) => bytes < 6e6)
    await world.until(isShort, { withinMs: 900_000, what: 'compacted' })
    const late = await world.addPeer({ name: 'late' })
    for (const peer of [...world.peers, late]) {
      const table = amounts(await peer.topic<Price>('prices').table())
      assert.equal(table, [...known].sort(), `${peer.name} with seed ${seed}`)
    }
  })
}

for (const [part, seed] of sizes(test, 1, 4))
  part(`no key loses its newest record to a crash during a compaction (seed ${seed})`, () => survive(seed), {
    deadlineMs: 120_000,
  })

const interruptions: Record<string, (peer: SimulatedPeer) => Promise<void>> = {
  'the peer closes': (peer) => peer.close(),
  'the topic is deleted': (peer) => peer.topic('prices').delete(),
  'the disk is full': (peer) => peer.fillDisk(),
}

for (const [name, interrupt] of Object.entries(interruptions))
  test(
    `a compaction gives up without ending the process when ${name}`,
    async ({ use }) => {
      const unhandled: unknown[] = []
      const note = (error: unknown) => unhandled.push(error)
      process.on('unhandledRejection', note)
      use(() => process.off('unhandledRejection', note))
      await simulate({ peers: 1, seed: 3, limitMs: 3_600_000 }, async (world) => {
        const [a] = world.peers
        const prices = a.topic<Price>('prices')
        for (let i = 0; i < 200; i++) await prices.publish({ amount: i, filler: '' }, { key: `cold-${i}` })
        // More than the cache holds, so compaction waits for the disk between two copies.
        const filler = fillerOf(world, 100_000)
        await prices.publishMany(
          Array.from({ length: 450 }, (_, amount) => ({ key: 'hot', value: { amount, filler: `${amount}${filler}` } })),
        )
        const before = amounts(await prices.table())
        await prices.configure({ compact: true })
        const records = async () => (await a.topics()).find(({ name }) => name === 'prices')?.records ?? 0
        while ((await records()) === 650) await world.sleep(1)
        assert.ok((await records()) < 850, 'copies are still being made')
        await interrupt(a)
        await world.sleep(60_000)
        if (name === 'the topic is deleted') assert.equal(await a.topics(), [])
        if (name !== 'the disk is full') return
        assert.equal(amounts(await prices.table()), before)
        await a.freeDisk()
        await world.until(async () => (await bytesOf(a)) < 5e6, { withinMs: 900_000, what: 'compacted' })
        assert.equal(amounts(await prices.table()), before)
      })
      assert.is(unhandled.length, 0, String(unhandled[0]))
    },
    { deadlineMs: 120_000 },
  )

test(
  'a member that was away for days does not bring a deleted key back',
  () =>
    simulate({ peers: 2, limitMs: 7_200_000 }, async (world) => {
      const [a, b] = world.peers
      await a.topic('prices').configure({ compact: true })
      await b.publish('prices', { amount: 1 }, { key: 'gone' })
      await b.close()
      await a.publish('prices', null, { key: 'gone' })
      await a.setClock(3 * 86_400_000)
      // A peer distrusts a jump of its clock for an hour.
      await world.sleep(3_700_000)
      await update(world, a)
      await world.until(async () => (await bytesOf(a)) < 4e6, { withinMs: 600_000, what: 'compacted' })
      await b.setClock(3 * 86_400_000)
      await b.restart()
      await world.sleep(60_000)
      const keys = amounts(await b.topic<Price>('prices').table()).map(([key]) => key)
      assert.equal([keys.length, keys.includes('gone')], [50, false])
    }),
  { deadlineMs: 120_000 },
)

test.run()
