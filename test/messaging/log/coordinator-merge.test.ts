/** Two clusters that each have a coordinator meet. */
import * as assert from 'uvu/assert'
import { on, withMesh } from '../../cluster/claim/mesh.ts'
import { codeOf } from '../../helper/mesh.ts'
import { suite } from '../../helper/suite.ts'
import { scopeOf } from './block-tools.ts'
import { begin, coordinatorAmong, valuesIn } from './transaction-tools.ts'

const test = suite('log coordinator merge')
const slow = { deadlineMs: 120_000 }

const member = { id: '', instance: null, generation: -1 }
const keyOf = (partition) => `${'a'.repeat(16)}.${partition}`
const timeoutMs = 900_000

function commit(host, group: string, numbers: number[]) {
  const offsets = numbers.map((offset, partition) => ({ partition: keyOf(partition), offset, metadata: '' }))
  return on(host, (peer) => scopeOf(peer).coordinator.forGroup(group, 'commit', { member, offsets }))
}

async function offsetsOf(host, group: string): Promise<number[]> {
  const request = { partitions: null }
  const { offsets } = await on(host, (peer) => scopeOf(peer).coordinator.forGroup(group, 'offsets', request))
  const byKey = new Map(offsets.map(({ partition, offset }) => [partition, offset]))
  return offsets.map((_, partition) => byKey.get(keyOf(partition)))
}

/** Runs a story with an older cluster of one peer, and a newer cluster of three. `meet` connects them. */
function withTwoClusters(story, seed = 1) {
  const run = async ({ world, hosts: [older], add, until }) => {
    await commit(older, 'both', [5, 50])
    const first = await add({ join: [] })
    const newer = [first, await add({ join: [first] }), await add({ join: [first] })]
    await until(async () => (await first.peer.peers()).length === 3)
    await world.sleep(1_000)
    const clusterIdOf = (host) => on(host, (peer) => scopeOf(peer).coordinator.clusterId())
    assert.is.not(await clusterIdOf(first), await clusterIdOf(older))
    const meet = async (host) => {
      await add({ join: [older, host] })
      await until(async () => (await clusterIdOf(host)) === (await clusterIdOf(older)))
    }
    await story({ world, older, newer, until, meet })
  }
  return withMesh(1, run, { seed })
}

test(
  'the surviving coordinator takes over the offsets, and keeps the lower one of two, before it answers a consumer',
  () =>
    withTwoClusters(async ({ world, older, newer: [a], meet }) => {
      const many = Array.from({ length: 2_500 }, (_, at) => at)
      await commit(a, 'both', [9, 20, 7])
      await commit(a, 'newer', many)
      await meet(a)
      assert.equal(await offsetsOf(a, 'both'), [5, 20, 7])
      assert.equal(await offsetsOf(a, 'newer'), many)
      const groups = await on(a, (peer) => scopeOf(peer).coordinator.groups())
      assert.equal(groups.map(({ group }) => group).sort(), ['both', 'newer'])

      await commit(a, 'both', [100, 100, 100])
      await world.sleep(5_000)
      older.crash('power')
      await older.start()
      await world.sleep(20_000)
      assert.equal(await offsetsOf(a, 'both'), [100, 100, 100])
      assert.equal(await offsetsOf(a, 'newer'), many)
    }),
  slow,
)

test(
  'the surviving coordinator aborts the open transactions, also if both coordinators know the id',
  () =>
    withTwoClusters(async ({ older, newer: [a, b], until, meet }) => {
      await on(older, (peer) => peer.log('other').create())
      await on(a, (peer) => peer.log('orders').create())
      const producer = a.peer.producer('newer', { timeoutMs })
      const kept = await begin(older, older.peer.producer('both', { timeoutMs }), 'other', 'kept')
      const alone = await begin(a, producer, 'orders', 'aborted')
      const rival = await begin(b, b.peer.producer('both', { timeoutMs }), 'orders', 'aborted')
      await meet(a)
      const isStable = async () => {
        const { stable, end } = await on(a, (peer) => scopeOf(peer).logs.find('orders', 'see').partition(0).bounds())
        return stable === end
      }
      await until(isStable, 60_000)
      const codes = [await alone.commit(), await rival.commit(), await kept.commit()]
      assert.equal(codes, ['TransactionAborted', 'ProducerFenced', 'none'])
      assert.is(await codeOf(on(a, (peer) => producer.transaction((tx) => tx.append(peer.log('orders'), 2)))), 'none')
      assert.equal([await valuesIn(older, 'orders'), await valuesIn(a, 'other')], [[2], ['kept']])
    }),
  slow,
)

test(
  'a superseded log without a majority delays requests only briefly, and is taken over after its recovery',
  () =>
    withTwoClusters(async ({ world, newer: [a, b, c], until, meet }) => {
      await commit(a, 'newer', [7])
      await world.sleep(2_000)
      for (const host of [b, c]) host.crash('power')
      await world.sleep(20_000)
      await meet(a)
      assert.equal(await offsetsOf(a, 'both'), [5, 50])
      const { name } = (await on(a, (peer) => peer.shortfalls())).find(({ name }) => name.startsWith('$coordinator@'))
      assert.is(await codeOf(on(a, (peer) => peer.log(name).delete())), 'InvalidTopic')
      assert.is((await on(a, (peer) => peer.log(name).recover())).length, 1)
      await until(async () => (await offsetsOf(a, 'newer'))[0] === 7)
    }),
  slow,
)

test(
  'a decided transaction is committed in its last partition, even if a coordinator crashes during the takeover',
  async () => {
    for (const [seed, crashAfterMs] of [0, 100, 200, 300, 450].entries())
      await withTwoClusters(async ({ world, older, newer, until, meet }) => {
        const coordinator = await coordinatorAmong(newer)
        const [a, voter] = newer.filter((host) => host !== coordinator)
        // Find a log whose only voter is not needed for the commit, so that a crash can delay the marker.
        let name = ''
        await until(async () => {
          name += 'x'
          await on(voter, (peer) => peer.log(name, { replicas: 1 }).create())
          await world.sleep(5_000)
          return (await on(a, (peer) => peer.log(name).status())).state[0].leader === voter.peer.id
        }, 120_000)
        const decided = await begin(a, a.peer.producer('newer', { timeoutMs }), name, 'committed')
        voter.crash('killed')
        assert.is(await decided.commit(), 'none')
        await meet(a)
        await world.sleep(crashAfterMs)
        const crashing = seed % 2 === 0 ? older : coordinator
        crashing.crash('power')
        await crashing.start()
        await world.sleep(15_000)
        await voter.start()
        const reading = valuesIn(a, name)
        const values = await Promise.race([reading, world.sleep(120_000)])
        assert.equal(values, ['committed'], `crash after ${crashAfterMs} ms`)
      }, seed + 1)
  },
  slow,
)

test.run()
