/** Where dead letters go, how long they stay, and what a record says of its earlier receives. */
import * as assert from 'uvu/assert'
import { simulate } from '../../../sim/index.ts'
import { refusal } from '../../helper/refusal.ts'
import { suite } from '../../helper/suite.ts'

const test = suite('queue')

test('dead letters are moved to another queue', () =>
  simulate({ peers: 2 }, async (world) => {
    const [a, b] = world.peers
    const jobs = a.queue<number>('jobs', { maxReceives: 1 })
    for (let i = 0; i < 3; i++) await jobs.send(i)
    for (const record of await jobs.receive({ max: 3, waitMs: 5_000 })) await record.nack()
    assert.is((await refusal(jobs.redrive({ to: 'jobs.dead' }))).code, 'InvalidOption')
    assert.is((await refusal(jobs.redrive({ to: 'a b' }))).code, 'InvalidTopic')
    assert.is((await refusal(jobs.redrive({ to: 'second.chance' }))).code, 'InvalidOption')
    await a.queue('second.chance').configure({ maxReceives: 3 })
    assert.is(await b.queue('jobs').redrive({ to: 'second.chance', max: 2 }), 2)
    const moved = await a.queue<number>('second.chance').receive({ max: 10, waitMs: 5_000 })
    assert.is(moved.length, 2)
    for (const record of moved) await record.ack()
    assert.is(await jobs.redrive(), 1)
    assert.is((await jobs.receive({ waitMs: 5_000 })).length, 1)
  }))

test('a dead letter expires when its record would have, or later, if the sender wants that', () =>
  simulate({ peers: 1 }, async (world) => {
    const [a] = world.peers
    const jobs = a.queue<string>('jobs', { maxReceives: 1 })
    await jobs.send('short', { expiresMs: 30_000, expiresDead: true })
    await jobs.send('later', { expiresMs: 30_000, expiresDead: 60_000 })
    await jobs.send('never', { expiresMs: 30_000 })
    for (const record of await jobs.receive({ max: 3, waitMs: 5_000 })) await record.nack()
    assert.is((await jobs.stats()).dead, 3)
    const left = async () => {
      await world.sleep(30_000)
      const letters = await a.queue<string>('jobs.dead').receive({ max: 3, waitMs: 1_000 })
      for (const letter of letters) await letter.release()
      return letters.map(({ value }) => value).sort()
    }
    assert.equal(await left(), ['later', 'never'])
    assert.equal(await left(), ['never'])
  }))

test('a record says when it was received for the first time, on each peer and after a restart', () =>
  simulate({ peers: 3 }, async (world) => {
    const [a, b, c] = world.peers
    const options = { visibilityMs: 2_000, maxReceives: 0 }
    await Promise.all(world.peers.map((peer) => peer.queue<number>('jobs', options).receive()))
    await a.queue<number>('jobs', options).send(1)
    const [first] = await a.queue<number>('jobs', options).receive({ waitMs: 5_000 })
    const received = Date.now()
    assert.ok(Math.abs((first?.firstReceivedAt ?? 0) - received) < 200, `${first?.firstReceivedAt} at ${received}`)
    await b.restart()
    for (const peer of [b, c, a]) {
      const [again] = await peer.queue<number>('jobs', options).receive({ waitMs: 20_000 })
      assert.ok(Math.abs((again?.firstReceivedAt ?? 0) - received) < 200, `${again?.firstReceivedAt} at ${received}`)
    }
  }))

test('browsing finds what a count has just found, also before its commit', () =>
  simulate({ peers: 3 }, async (world) => {
    for (const peer of world.peers) await peer.queue('jobs').stats()
    for (const [at, one] of world.peers.entries())
      for (const other of world.peers.slice(at + 1)) await world.link(one, other, { delayMs: 100 })
    for (const [at, peer] of world.peers.entries()) {
      const sending = peer.queue('jobs').send(at)
      while ((await peer.queue('jobs').stats()).ready <= at) await world.sleep(1)
      assert.is((await peer.queue('jobs').browse()).length, at + 1)
      await sending
    }
  }))

test.run()
