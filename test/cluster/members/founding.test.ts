/** Which peers found a cluster, and what happens when clusters that were founded apart merge. */
import * as assert from 'uvu/assert'
import { simulate } from '../../../sim/index.ts'
import { refusal } from '../../helper/refusal.ts'
import { suite } from '../../helper/suite.ts'
import { cutOff, on, withMesh } from '../claim/mesh.ts'
import { assertHas, setUp, write } from './writes.ts'

const test = suite('founding')
const listOf = (...names) => names.map((name) => ({ address: `/memory/${name}` }))
const writes = (host) =>
  on(host, (peer) => [
    peer.topic('news').publish(1),
    peer.queue('jobs').send(1),
    peer.log('ledger').create(),
    peer.subjects().publish('a', 1),
  ])

async function assertWaits(host) {
  const errors = await Promise.all(writes(host).map(refusal))
  for (const { code, message } of errors) assert.match(code, /ConfirmTimeout|NoMajority/, message)
  assert.match(errors[0].message, 'waits until a member admits it')
}

for (const kind of [{}, { ephemeral: true }]) {
  const what = kind.ephemeral ? 'in memory' : 'with disks'

  test(`peers ${what} that are on their own list found a cluster only with a majority of it`, () =>
    withMesh(0, async ({ add }) => {
      const start = (name) => add({ ...kind, name, join: listOf('a', 'b', 'c', 'd', 'e') })
      const [a] = [await start('a'), await start('b')]
      await assertWaits(a)
      assert.match((await a.peer.status()).waiting, 'needs a majority of its 5 peers, and has 2')
      await start('c')
      await Promise.all(writes(a))
    }))

  test(`peers ${what} whose list is partial wait for a majority of the expected peers`, () =>
    withMesh(0, async ({ add }) => {
      const a = await add({ ...kind, name: 'a', join: listOf('a'), expectPeers: 3 })
      await assertWaits(a)
      await add({ ...kind, name: 'b', join: listOf('a', 'b'), expectPeers: 3 })
      await Promise.all(writes(a))
    }))

  test(`peers ${what} that reach only each other wait for the member that they were told to join`, () =>
    withMesh(0, async ({ world, add }) => {
      const b = await add({ ...kind, name: 'b', join: listOf('a') })
      const c = await add({ ...kind, name: 'c', join: listOf('b') })
      await Promise.all([assertWaits(b), assertWaits(c)])
      await add({ ...kind, name: 'a', join: [] })
      await world.sleep(60_000)
      await Promise.all(writes(c))
    }))

  test(`two peers ${what} that name each other found a cluster`, () =>
    withMesh(0, async ({ add }) => {
      const a = await add({ ...kind, name: 'a', join: listOf('b') })
      await add({ ...kind, name: 'b', join: listOf('a') })
      await Promise.all(writes(a))
    }))
}

test('a restart does not admit a peer, and a list of one is a cluster of one', () =>
  withMesh(0, async ({ add }) => {
    const a = await add({ name: 'a', join: listOf('a', 'b', 'c') })
    await a.stop()
    await a.start()
    await assertWaits(a)
    await Promise.all(writes(await add({ name: 'z', join: listOf('z') })))
  }))

test('a guest confirms only on the disks of members', () =>
  withMesh(1, async ({ world, add }) => {
    const guest = await add({ role: 'guest' })
    await Promise.all(writes(guest))
    cutOff(world, guest)
    await world.sleep(120_000)
    assert.is((await refusal(on(guest, (peer) => peer.topic('news').publish(2)))).code, 'ConfirmTimeout')
  }))

for (const size of [1, 3])
  test(`a merge of two clusters of ${size} drains the queue that loses its name, and keeps the log that does`, () =>
    withMesh(0, async ({ world, add, until }) => {
      const sides = []
      for (const side of ['left', 'right']) {
        const first = await add({ join: [] })
        for (let more = 1; more < size; more++) await add({ join: [first] })
        await world.sleep(3_000)
        await on(first, async (peer) => {
          const jobs = peer.queue('jobs')
          for (const job of ['done', 1, 2]) await jobs.send(`${side} ${job}`)
          await (await jobs.receive({ waitMs: 5_000 }))[0].ack()
          await peer.log('ledger').create()
          await peer.log('ledger').append(side)
        })
        sides.push(first)
      }
      await add({ join: sides })
      await until(async () => (await sides[1].peer.logs()).length === 2, 60_000)
      await world.sleep(30_000)
      await on(sides[1], async (peer) => {
        await peer.queue('jobs').send('after')
        const left = await peer.queue('jobs').browse()
        assert.equal(
          left.map(({ value }) => value),
          ['left 1', 'left 2', 'right 1', 'right 2', 'after'],
        )
        const { name } = (await peer.logs()).find(({ isReadOnly }) => isReadOnly)
        for await (const { value } of peer.log(name).read({ from: 'earliest' })) return assert.is(value, 'right')
      })
    }))

test('consumers, polls and event readers of a queue that loses its name go on with the other queue', () =>
  withMesh(0, async ({ world, add, until }) => {
    const left = await add({ join: [] })
    await world.sleep(3_000)
    await on(left, (peer) => peer.queue('jobs', { maxReceives: 0 }).stats())
    const right = await add({ join: [] })
    await world.sleep(3_000)
    const seen = []
    const stop = new AbortController()
    const work = async (jobs) => {
      for await (const job of jobs.consume({ where: "kind = 'consumed'", signal: stop.signal })) {
        seen.push(job.value)
        await job.ack()
      }
    }
    const poll = async (jobs) => {
      while (!seen.includes('polled'))
        for (const job of await jobs.receive({ where: "kind = 'polled'", waitMs: 20_000 })) seen.push(job.value)
    }
    const watch = async (jobs) => {
      for await (const { type, peer } of jobs.events()) if (type === 'joined' && peer === left.peer.id) break
    }
    const jobs = await on(right, (peer) => peer.queue('jobs', { maxReceives: 0 }))
    await on(right, () => jobs.stats())
    const running = on(right, () => Promise.all([work(jobs), poll(jobs), watch(jobs)]))
    await world.sleep(3_000)
    await add({ join: [left, right] })
    await world.sleep(60_000)
    await on(left, async (peer) => {
      for (const kind of ['consumed', 'polled', 'other']) await peer.queue('jobs').send(kind, { headers: { kind } })
      await peer.queue('jobs').consume({ where: "kind = 'other'", signal: stop.signal }).next()
    })
    await until(() => seen.length === 2, 30_000)
    await world.sleep(1_000)
    stop.abort()
    await running
    assert.equal(seen.sort(), ['consumed', 'polled'])
  }))

test('a server takes over what a peer in memory has confirmed before it', () =>
  simulate({ peers: [{ ephemeral: true }] }, async (world) => {
    const [app] = world.peers
    await setUp(app)
    await write(app, 'before')
    const server = await world.addPeer()
    await world.sleep(20_000)
    await app.crash()
    await write(server, 'after')
    await assertHas(server, ['before', 'after'])
  }))

test.run()
