/** Peers that stop, are removed, or are gone for good, in simulated time. */
import * as assert from 'uvu/assert'
import { codeOf } from '../../helper/mesh.ts'
import { suite } from '../../helper/suite.ts'
import { cutOff, on, withMesh } from '../claim/mesh.ts'

const test = suite('members')
const slow = { deadlineMs: 90_000 }
const logOn = (host, act) => on(host, (peer) => act(peer.log('accounts')))
const stateOn = async (host) => (await logOn(host, (log) => log.status())).state[0]
const remove = (host, name, options) => on(host, (peer) => peer.removePeer(name, options))

function withData(count, story) {
  return withMesh(count, async (mesh) => {
    const [first] = mesh.hosts
    await logOn(first, (log) => log.create())
    await logOn(first, (log) => log.appendMany([0, 1, 2].map((value) => ({ value, key: `k${value}` }))))
    await on(first, (peer) => peer.topic('news').publishMany([{ value: 'a' }, { value: 'b' }]))
    await on(first, (peer) => peer.queue('jobs').send('job'))
    await mesh.world.sleep(3_000)
    await story({ ...mesh, ids: mesh.hosts.map(({ peer }) => peer.id) })
  })
}

async function assertLogWorks(host) {
  assert.is((await logOn(host, (log) => log.latest('k2', { linearizable: true }))).value, 2)
  await logOn(host, (log) => log.append('more'))
  await on(host, (peer) => peer.log(`new-on-${host.name}`).create())
}

async function assertHasAll(host) {
  await assertLogWorks(host)
  assert.is((await host.peer.topics()).find(({ name }) => name === 'news').records, 2)
  assert.is((await on(host, (peer) => peer.queue('jobs').receive({ waitMs: 20_000 })))[0]?.value, 'job')
}

test(
  'a leader that stops in order hands over before it goes, and three voters stay three',
  () =>
    withData(3, async ({ world, hosts }) => {
      const { leader } = await stateOn(hosts[0])
      const leaving = hosts.find(({ peer }) => peer.id === leader)
      const other = hosts.find((host) => host !== leaving)
      const before = world.time.elapsed()
      await on(leaving, (peer) => peer.drain())
      assert.ok(world.time.elapsed() - before < 2_000)
      // The third voter may not have heard of the new leader yet.
      const states = await Promise.all(hosts.filter((host) => host !== leaving).map(stateOn))
      assert.ok(states.some((state) => state.leader !== undefined && state.leader !== leader))
      await leaving.stop()
      await world.sleep(90_000)
      assert.is((await stateOn(other)).voters.length, 3)
      assert.is((await other.peer.peers()).find(({ id }) => id === leader).state, 'stopped')
    }),
  slow,
)

test(
  'logs go on when all machines are replaced by orderly stops',
  () =>
    withData(3, async ({ world, hosts, add }) => {
      let last = hosts[0]
      for (const host of hosts) {
        last = await add()
        await world.sleep(3_000)
        await host.stop()
      }
      await assertHasAll(last)
      assert.equal(
        (await stateOn(last)).voters.map(({ isThere }) => isThere),
        [true, true, true],
      )
    }),
  slow,
)

test(
  'logs go on when five peers stop in order down to three',
  () =>
    withData(5, async ({ hosts }) => {
      for (const host of hosts.slice(0, 2)) await host.stop()
      await assertLogWorks(hosts[4])
    }),
  slow,
)

test(
  'peers that all stop at once do not wait for each other',
  () =>
    withData(3, async ({ world, hosts }) => {
      const before = world.time.elapsed()
      await Promise.all(hosts.map((host) => host.stop()))
      assert.ok(world.time.elapsed() - before < 3_000)
      for (const host of hosts) await host.start()
      await assertHasAll(hosts[1])
    }),
  slow,
)

test(
  'running peers are removed down to one, which has everything; they close and cannot start again',
  () =>
    withData(5, async ({ hosts, ids, until }) => {
      const last = hosts[4]
      for (const [at, id] of ids.slice(0, 4).entries()) await remove(at % 2 === 0 ? last : hosts[at], id)
      await until(async () => (await last.peer.friends()).length === 0)
      await assertHasAll(last)
      assert.equal(
        (await last.peer.peers()).map(({ id }) => id),
        [ids[4]],
      )
      assert.equal(await on(last, (peer) => peer.shortfalls()), [])
      assert.ok(hosts[0].events.some(({ type }) => type === 'removed'))
      hosts[0].crash('killed')
      assert.is(await codeOf(hosts[0].start()), 'PeerRemoved')
      const refusal = await remove(last, ids[4]).catch((error) => error)
      assert.equal([refusal.code, refusal.data.topics], ['RemovalRefused', ['jobs', 'news']])
    }),
  slow,
)

test(
  'a removal goes on after the peer was killed and started again',
  () =>
    withData(2, async ({ world, hosts: [a, b], ids }) => {
      assert.is(await codeOf(remove(b, ids[0], { timeoutMs: 1 })), 'RemovalTimeout')
      a.crash('killed')
      await a.start()
      await world.until(() => a.events.some(({ type }) => type === 'removed'), 30_000)
      await world.sleep(2_000)
      await assertHasAll(b)
    }),
  slow,
)

test(
  'a dead peer is listed with what it held, reported as a shortfall, and not dialled after its removal',
  () =>
    withData(3, async ({ world, hosts: [a, b, c], ids, until }) => {
      assert.equal(await on(a, (peer) => peer.shortfalls()), [])
      c.crash('killed')
      await until(async () => (await on(a, (peer) => peer.shortfalls())).length === 4, 5_000)
      await a.stop()
      await a.start()
      await until(async () => (await stateOn(a)).leader)
      const dead = (await on(a, (peer) => peer.peers())).find(({ id }) => id === ids[2])
      assert.equal(
        [dead.state, dead.topics, dead.votes.map(({ log, queue }) => queue ?? log).sort()],
        ['absent', ['jobs', 'news'], ['accounts', 'jobs']],
      )
      await remove(a, ids[2].slice(-6))
      await until(async () => (await on(b, (peer) => peer.shortfalls())).length === 0)
      await assertHasAll(b)
      // A peer that was removed in its absence learns of it when it dials the others.
      await c.start()
      await until(() => c.events.some(({ type }) => type === 'removed'), 60_000)
      await world.sleep(1_000)
    }),
  slow,
)

test(
  'removing a dead peer is refused while it has the only copy of a topic',
  () =>
    withMesh(
      2,
      async ({ world, hosts: [a, b] }) => {
        b.within(() => b.peer.topic('only-here').subscribe())
        await world.sleep(2_000)
        cutOff(world, b)
        await on(b, (peer) => peer.topic('only-here').publish(1, { confirm: 0 }))
        const { id } = b.peer
        b.crash('killed')
        await world.sleep(30_000)
        const refusal = await remove(a, id).catch((error) => error)
        assert.equal([refusal.code, refusal.data.topics], ['RemovalRefused', ['only-here']])
        assert.is(await codeOf(remove(a, 'nobody')), 'InvalidOption')
        await remove(a, id, { force: true })
        assert.is((await a.peer.peers()).length, 1)
      },
      { options: { keep: 0 } },
    ),
  slow,
)

test(
  'a log is recovered from the best copy, and voters that return drop what was given up',
  () =>
    withData(3, async ({ world, hosts: [a, b, c], ids, add, until }) => {
      assert.equal(await logOn(a, (log) => log.recover()), [])
      cutOff(world, a)
      await until(
        async () => (await codeOf(logOn(b, (log) => log.append('lost', { key: 'k2', timeoutMs: 10_000 })))) === 'none',
      )
      await world.sleep(1_000)
      b.crash('killed')
      c.crash('killed')
      cutOff(world)
      const fresh = await add()
      await world.sleep(15_000)
      assert.is(await codeOf(remove(a, ids[1])), 'RemovalRefused')
      const [{ missing, ...stuck }] = await logOn(fresh, (log) => log.recover({ dryRun: true }))
      assert.equal([stuck, missing.sort()], [{ partition: 0, end: 3 }, ids.slice(1).sort()])
      assert.is(await codeOf(logOn(a, (log) => log.append('early'))), 'NoMajority')
      await Promise.all([a, fresh].map((host) => logOn(host, (log) => log.recover())))
      assert.is((await logOn(a, (log) => log.append('after', { key: 'new' }))).offset, 3)
      await b.start()
      await c.start()
      await world.sleep(40_000)
      for (const host of [b, c, fresh]) {
        assert.is((await logOn(host, (log) => log.latest('new'))).offset, 3)
        assert.is((await logOn(host, (log) => log.latest('k2', { linearizable: true }))).value, 2)
      }
    }),
  slow,
)

test(
  'of members that are all removed at once, one is refused and keeps everything',
  () =>
    withData(3, async ({ world, hosts, ids }) => {
      const codes = await Promise.all(hosts.map((host, at) => codeOf(remove(host, ids[at]))))
      assert.equal(codes.toSorted(), ['RemovalRefused', 'none', 'none'])
      await world.sleep(5_000)
      await assertHasAll(hosts[codes.indexOf('RemovalRefused')])
    }),
  slow,
)

test(
  'removing a member that ran on after the others had stopped is refused',
  () =>
    withMesh(3, async ({ world, hosts: [a, b, c] }) => {
      await on(c, (peer) => peer.topic('jobs').publish(1))
      await world.sleep(2_000)
      const { id } = c.peer
      await a.stop()
      await b.stop()
      await on(c, (peer) => peer.topic('jobs').publish(2, { confirm: 0 }))
      await c.stop()
      await a.start()
      await b.start()
      await world.sleep(5_000)
      const refusal = await remove(a, id).catch((error) => error)
      assert.equal([refusal.code, refusal.data.topics], ['RemovalRefused', ['jobs']])
      await c.start()
      await world.sleep(10_000)
      c.crash('killed')
      await world.sleep(5_000)
      await remove(a, id)
      assert.is((await on(b, (peer) => peer.topics()))[0].records, 2)
    }),
  slow,
)

test.run()
