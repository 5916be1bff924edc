import { randomBytes } from 'node:crypto'
import * as assert from 'uvu/assert'
import type { Peer } from '../../../node/base/types.ts'
import { encodeAnnouncement } from '../../../node/base/wire/frame.ts'
import { simulate } from '../../../sim/index.ts'
import { World } from '../../../sim/world/world.ts'
import { codeOf, eventsOf, peerOf } from '../../helper/mesh.ts'
import { suite } from '../../helper/suite.ts'
import { until } from '../../helper/until.ts'
import { fakeFriendOf, sealed, topic } from './fake-friend.ts'

const test = suite('sync')

test('a message with another body than its head describes is refused, also where the batch is held already', async ({
  use,
}) => {
  const victim = await peerOf(use, { carry: [topic] })
  const fake = await fakeFriendOf(use, victim)
  const events = eventsOf(victim)
  const { head, body } = sealed(fake.feed(), 'one')
  await fake.gives({ head, body })
  const spoiled = new Uint8Array(body)
  spoiled[spoiled.length - 1] = (spoiled.at(-1) as number) ^ 1
  await fake.gossip(encodeAnnouncement({ head: head.bytes, body: spoiled }))
  const event = await until(() => events.find(({ type }) => type === 'misbehaved'), 3000, 'misbehaved')
  assert.match(JSON.stringify(event), /gossiped a body that is not the one of its head/)
})

test('if all peers are friends, nobody forwards a batch that its author sent to all', () =>
  simulate({ peers: 4, seed: 3 }, async (world) => {
    const [author, ...others] = world.peers
    const got = others.map(() => 0)
    for (const [i, peer] of others.entries())
      peer.run(async (running) => {
        for await (const _ of running.topic('news', { codec: 'bytes' }).subscribe()) got[i] = (got[i] ?? 0) + 1
      })
    const sent = async () => {
      const each = await Promise.all(world.peers.map((peer) => peer.status()))
      return each.reduce((sum, { bytes }) => sum + bytes.sent, 0)
    }
    await world.sleep(15_000)
    const [count, size] = [40, 3_000]
    const before = await sent()
    for (let i = 0; i < count; i++) await author.topic('news', { codec: 'bytes' }).publish(randomBytes(size))
    await world.until(() => got.every((each) => each === count))
    const copies = ((await sent()) - before) / (count * size) / others.length
    assert.ok(copies < 1.25, `${copies.toFixed(2)} copies for each who has it`)
  }))

test('friends store a batch while its author does, and the author gets it from them if its own disk fails', async () => {
  const world = new World({ seed: 5 })
  await world.run(async () => {
    const friend = world.addPeer({ carry: ['news'] })
    const author = world.addPeer({ join: [friend], carry: ['news'] })
    const [there, here] = [await friend.start(), await author.start()]
    const recordsOf = async (peer: Peer) => (await peer.topics()).find(({ name }) => name === 'news')?.records ?? 0
    const publish = (value: string) => author.within(() => here.topic('news').publish(value, { confirm: 1 }))
    await world.sleep(15_000)
    await publish('first')

    const heal = author.disk.slow({ operationMs: 1, syncMs: 2_000 })
    const slow = publish('slow')
    assert.ok(await world.until(async () => (await recordsOf(there)) === 2, 500))
    assert.is(await recordsOf(here), 1, 'it is not on the disk of its author yet')
    assert.is((await slow).copies, 1, 'the friend said that it has it before')
    heal()

    author.disk.spendReserve(Number.POSITIVE_INFINITY)
    author.disk.capacity = author.disk.used
    assert.is(await codeOf(publish('refused')), 'StorageFull')
    assert.ok(await world.until(async () => (await recordsOf(there)) === 3, 500))
    author.disk.capacity = Number.POSITIVE_INFINITY
    // The watermark lifts when the peer next measures its disk.
    await world.sleep(1_000)
    await publish('last')
    assert.ok(await world.until(async () => (await recordsOf(here)) === 4, 30_000))
    assert.is(await recordsOf(there), 4)
  })
})

test('a batch that a friend asks for while its author still writes it crosses once', async () => {
  const world = new World({ seed: 5 })
  await world.run(async () => {
    const friend = world.addPeer({ carry: ['news'] })
    const author = world.addPeer({ join: [friend], carry: ['news'] })
    await friend.start()
    const here = await author.start()
    author.disk.slow({ operationMs: 0.1, syncMs: 20 })
    const news = here.topic('news', { codec: 'bytes' })
    const size = 20_000
    /** Bytes sent for each published byte. */
    const copiesIn = async (ms: number) => {
      const before = (await here.status()).bytes.sent
      const end = world.time.now() + ms
      let count = 0
      for (; world.time.now() < end; count++) await author.within(() => news.publish(randomBytes(size), { confirm: 0 }))
      return ((await here.status()).bytes.sent - before) / (count * size)
    }
    // Gossip announces the first ones, and the friend asks for each.
    await copiesIn(10_000)
    const copies = await copiesIn(3_000)
    assert.ok(copies < 1.1, `${copies.toFixed(2)} copies`)
  })
})

test.run()
