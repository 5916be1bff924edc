/** Simulated clusters in which the voters of a log do not all reach each other, or of which two peers fail. */
import * as assert from 'uvu/assert'
import { on, withMesh } from '../../cluster/claim/mesh.ts'
import { suite } from '../../helper/suite.ts'

const test = suite('log')
const slow = { deadlineMs: 120_000 }

for (const [seed, isSilent] of [
  [1, true],
  [2, false],
] as const)
  test(
    `a leader that is cut off from one voter hands over to the voter that reaches both, ${isSilent ? 'in silence' : 'after a reset'}`,
    () =>
      withMesh(
        3,
        async ({ world, hosts }) => {
          const stateOf = async (host) => (await on(host, (peer) => peer.log('events').status())).state[0]
          const append = (host) => on(host, (peer) => peer.log('events').append('record'))
          await on(hosts[0], (peer) => peer.log('events').create())
          await world.sleep(15_000)
          const { leader: id } = await stateOf(hosts[0])
          const leader = hosts.find(({ peer }) => peer.id === id)
          const [far, bridge] = hosts.filter((host) => host !== leader)
          const ends = [leader.name, far.name]
          world.network.setCut((from, to) => ends.includes(from) && ends.includes(to))
          if (!isSilent) world.network.reset(leader.name, far.name)
          const cutAt = world.time.now()
          await append(far)
          assert.ok(world.time.now() - cutAt < 10_000, `${world.time.now() - cutAt} ms`)
          const { term } = await stateOf(bridge)
          // The former leader appends most, which would otherwise win the leadership back.
          for (let second = 0; second < 40; second++) {
            await Promise.all([leader, leader, leader, leader, far].map(append))
            await world.sleep(1_000)
          }
          const after = await stateOf(bridge)
          assert.equal([after.leader, after.term], [bridge.peer.id, term])
        },
        { seed, options: { expectPeers: 3 } },
      ),
    slow,
  )

test(
  'among five peers, the coordinator survives the loss of two',
  () =>
    withMesh(3, async ({ world, hosts, add, until }) => {
      const list = (host) => on(host, (peer) => peer.transactions())
      const topic = await on(hosts[0], (peer) => peer.replicatedLog.coordination.open())
      const voters = () => hosts[0].peer.replicatedLog.votersOf(topic).length
      await until(() => voters() === 3)
      const [late] = [await add(), await add()]
      await until(() => voters() === 5)
      await world.sleep(2_000)
      for (const host of hosts.slice(0, 2)) host.crash('killed')
      await world.sleep(10_000)
      await until(() => late.peer.replicatedLog.leaderOf(topic))
      assert.equal(await list(late), [])
    }),
  slow,
)

test.run()
