/** Clusters that grow and are rebalanced, in simulated time. */
import * as assert from 'uvu/assert'
import { findingsOf } from '../../../node/base/diagnosis/diagnosis.ts'
import { codeOf } from '../../helper/mesh.ts'
import { suite } from '../../helper/suite.ts'
import { on, withMesh } from '../claim/mesh.ts'

const test = suite('rebalance')
const slow = { deadlineMs: 90_000 }
const partitions = 10
const balanceOn = (host) => on(host, (peer) => peer.balance())
const rebalance = (host, options) => on(host, (peer) => peer.rebalance(options))
const loadsOn = async (host, field) => (await balanceOn(host)).peers.map(({ now }) => now[field]).sort()
const isDone = (host) => async () => (await balanceOn(host)).moves.length === 0
const storedOn = ({ disk }) => new Set(disk.paths().flatMap((path) => /^topics\/[^/]*logs[^/]*/.exec(path) ?? [])).size
const logOn = (host, act) => on(host, (peer) => act(peer.log('orders', { codec: 'bytes' })))

function appendToAll(host, world, bytes = 10) {
  const append = (log, partition) => log.append(world.random.bytes(bytes), { partition })
  return logOn(host, (log) => Promise.all(Array.from({ length: partitions }, (_, at) => append(log, at))))
}

/** Three peers with a log, and two peers that joined afterwards. */
function withGrown(story) {
  return withMesh(3, async (mesh) => {
    const { world, hosts, add } = mesh
    await on(hosts[0], (peer) => peer.log('orders', { partitions, codec: 'bytes' }).create())
    await appendToAll(hosts[0], world, 10_000)
    const all = [...hosts, await add(), await add()]
    await world.sleep(5_000)
    await story({ ...mesh, hosts: all })
  })
}

test(
  'a rebalance spreads replicas and leaders, deletes the old copies, and can be reversed by a removal',
  () =>
    withGrown(async ({ world, hosts, until }) => {
      const [first, , , fourth, fifth] = hosts
      const causesOf = async () => findingsOf({ at: 0, balance: await balanceOn(first) }).map(({ cause }) => cause)
      assert.equal(await causesOf(), ['uneven-load'])
      assert.is(await codeOf(rebalance(first, { bytesPerSecond: 0 })), 'InvalidOption')
      const { peers } = await rebalance(fifth, { dryRun: true })
      assert.ok(peers.every(({ planned }) => planned.replicas === 6 && planned.leaders === 2))
      await world.sleep(10_000)
      assert.equal(await loadsOn(first, 'replicas'), [0, 0, 10, 10, 10])
      assert.equal(hosts.map(storedOn), [10, 10, 10, 0, 0], 'only a rebalance copies partitions, at its rate')

      await appendToAll(fifth, world)
      await rebalance(fourth)
      fourth.crash('killed')
      await world.sleep(3_000)
      await fourth.start()
      await until(isDone(first), 60_000)
      await until(() => hosts.every((host) => storedOn(host) === 6))
      assert.equal([await loadsOn(first, 'leaders'), await causesOf()], [[2, 2, 2, 2, 2], []])
      assert.equal((await rebalance(first)).moves, [])
      await world.sleep(1_000)
      for (const { copies } of (await logOn(first, (log) => log.status())).state) assert.is(copies.length, 3)

      // The founder must neither fetch its former partitions again nor begin them anew.
      first.crash('killed')
      await first.start()
      await world.sleep(40_000)
      assert.equal([storedOn(first), await loadsOn(first, 'leaders')], [6, [2, 2, 2, 2, 2]])
      // The fifth peer still takes the former leaders for the leaders.
      assert.ok((await appendToAll(fifth, world)).every(({ offset }) => offset === 2))

      const ids = [fourth.peer.id, fifth.peer.id]
      fifth.crash('killed')
      await world.sleep(90_000)
      const { state } = await logOn(first, (log) => log.status())
      assert.ok(state.every(({ voters }) => voters.filter(({ isThere }) => isThere).length === 3))
      for (const id of ids) await on(first, (peer) => peer.removePeer(id))
      await until(isDone(first), 60_000)
      assert.equal(await loadsOn(first, 'replicas'), [10, 10, 10])
      assert.ok((await appendToAll(first, world)).every(({ offset }) => offset === 3))
    }),
  slow,
)

test(
  'the rate spaces the moves, a cancellation ends them, and a reader keeps its copy',
  () =>
    withGrown(async ({ world, hosts, until }) => {
      const [first] = hosts
      const { moves } = await rebalance(first, { bytesPerSecond: 100 })
      const copying = moves.filter(({ bytes }) => bytes > 0)
      assert.ok(copying.length > 1)
      for (const [at, { startsAt }] of [...copying.entries()].slice(1))
        assert.ok(Math.abs(startsAt - copying[at - 1].startsAt - 10 * copying[at - 1].bytes) <= 1)
      await world.sleep(30_000)
      assert.is((await balanceOn(first)).moves.length, copying.length - 1)
      await rebalance(hosts[1], { cancel: true })
      const before = await loadsOn(first, 'replicas')
      await world.sleep(150_000)
      assert.equal([await loadsOn(first, 'replicas'), (await balanceOn(first)).moves], [before, []])

      const read = []
      const reading = logOn(first, async (log) => {
        for await (const record of log.read({ from: 'earliest' })) if (read.push(record) === 2 * partitions) return
      })
      await rebalance(first)
      await until(isDone(first), 60_000)
      await world.sleep(20_000)
      assert.is(storedOn(first), partitions)
      await appendToAll(hosts[4], world)
      await reading
    }),
  slow,
)

test(
  'retention and compaction also apply to the copies of peers that do not vote',
  () =>
    withMesh(3, async ({ world, hosts, until }) => {
      const keeping = Object.entries({ orders: { retention: { maxBytes: 3_000_000 } }, stock: { compact: true } })
      const onBoth = (act) =>
        on(hosts[0], (peer) =>
          Promise.all(keeping.map(([name, its]) => act(peer.log(name, { replicas: 1, codec: 'bytes', ...its })))),
        )
      await onBoth((log) => log.create())
      for (let count = 0; count < 24; count++, await world.sleep(2_000))
        await onBoth((log) => log.append(world.random.bytes(500_000), { key: 'one' }))
      const isSmall = async (host) => (await on(host, (peer) => peer.status())).bytes.stored < 8_000_000
      await until(async () => (await Promise.all(hosts.map(isSmall))).every(Boolean))
    }),
  slow,
)

test.run()
