/** Claims of whole peers, in simulated time. */
import * as assert from 'uvu/assert'
import { electorateOf } from '../../../node/cluster/claim/electorate.ts'
import { suite } from '../../helper/suite.ts'
import { cutOff, on, withMesh } from './mesh.ts'

const test = suite('claim')
const slow = { deadlineMs: 60_000 }
const claim = (host, name, more = {}) =>
  on(host, (peer) => peer.claims.claim(name, { value: host.name, timeoutMs: 30_000, ...more }))

test(
  'of peers that claim a name at once one wins, and all name the same owner',
  () =>
    withMesh(5, async ({ hosts }) => {
      for (const name of ['first', 'second', 'third']) {
        const results = await Promise.all(hosts.map((host) => claim(host, name)))
        assert.equal(results.map(({ outcome }) => outcome).sort(), ['lost', 'lost', 'lost', 'lost', 'won'])
        assert.is(new Set(results.map(({ owner }) => JSON.stringify(owner))).size, 1)
      }
    }),
  slow,
)

for (const seed of [1, 2, 3, 4])
  test(
    `peers that compete over slow links elect their first council in time (seed ${seed})`,
    () => {
      const story = async ({ world, hosts }) => {
        world.network.setQuality(() => ({ delayMs: 60, jitterMs: 200 }))
        const results = await Promise.all(hosts.map((host) => claim(host, host.name, { timeoutMs: 8_000 })))
        assert.equal(new Set(results.map(({ outcome }) => outcome)), new Set(['won']))
      }
      return withMesh(3, story, {
        seed,
        options: { production: true, expectPeers: 3, mesh: 'the secret of the slow cluster' },
      })
    },
    slow,
  )

test(
  'a claimant that backs off is not starved by peers that keep claiming the same name',
  () =>
    withMesh(5, async ({ world, hosts: [owner, ...others] }) => {
      await claim(owner, 'name')
      world.network.setQuality(() => ({ delayMs: 1, jitterMs: 1 }))
      const endsAt = world.time.elapsed() + 20_000
      const outcomes = new Set()
      const poll = async (host) => {
        while (world.time.elapsed() < endsAt) {
          outcomes.add((await claim(host, 'name', { timeoutMs: 5_000 })).outcome)
          await world.sleep(50)
        }
      }
      await Promise.all(others.map(poll))
      assert.equal([...outcomes], ['lost'])
    }),
  slow,
)

for (const lost of [0, 1])
  for (const awayMs of [1_000, 30_000])
    test(`a first council that missed a member for ${awayMs} ms survives the loss of member ${lost}`, () =>
      withMesh(3, async ({ world, hosts }) => {
        await hosts[2].crash()
        await world.sleep(awayMs)
        const { owner } = await claim(hosts[0], 'name')
        await hosts[lost].crash()
        await hosts[2].start()
        assert.equal((await claim(hosts[2], 'name')).owner, owner)
        assert.is((await claim(hosts[1 - lost], 'other')).outcome, 'won')
      }))

test('an arbiter without a table votes for a successor only if it has forgotten nothing', () => {
  const hasQuorum = (away, isRestored) => {
    const agreed = new Map(Object.entries({ a: { hasTable: true }, c: { hasTable: false, isRestored } }))
    const council = { arbiters: ['a', 'b', 'c'], inMemory: [], away }
    return electorateOf({ council, agreed, isLost: () => false }).hasQuorum
  }
  const verdicts = [hasQuorum(['c'], false), hasQuorum(['c'], true), hasQuorum(['c'], undefined), hasQuorum([], false)]
  assert.equal(verdicts, [true, false, false, false])
})

test(
  'a new name costs one round trip',
  () =>
    withMesh(3, async ({ world, hosts }) => {
      await claim(hosts[0], 'first')
      await world.sleep(5_000)
      world.network.setQuality(() => ({ delayMs: 30, jitterMs: 0 }))
      const before = world.time.elapsed()
      assert.is((await claim(hosts[1], 'second')).outcome, 'won')
      assert.ok(world.time.elapsed() - before < 120)
    }),
  slow,
)

test(
  'a new name costs one round trip between distant peers too',
  () =>
    withMesh(3, async ({ world, hosts }) => {
      await claim(hosts[0], 'first')
      world.network.setQuality(() => ({ delayMs: 200, jitterMs: 0 }))
      await world.sleep(30_000)
      const before = world.time.elapsed()
      assert.is((await claim(hosts[1], 'second')).outcome, 'won')
      assert.ok(world.time.elapsed() - before < 600)
    }),
  slow,
)

test(
  'the minority side of a partition gets no answer, and the majority goes on',
  () =>
    withMesh(3, async ({ world, hosts: [a, b, c] }) => {
      await claim(a, 'first')
      cutOff(world, a)
      const [alone, together] = await Promise.all([claim(a, 'name'), claim(b, 'name')])
      assert.equal([alone.outcome, together.outcome], ['unknown', 'won'])
      assert.equal([...alone.missing].sort(), [b.peer.id, c.peer.id].sort())
      cutOff(world)
      assert.is((await claim(a, 'name', { timeoutMs: 90_000 })).owner.value, b.name)
    }),
  slow,
)

test(
  'a claim survives a power cut of all peers, and the replacement of all peers',
  () =>
    withMesh(3, async ({ hosts, add, until }) => {
      const { owner } = await claim(hosts[0], 'name')
      for (const host of hosts) host.crash('power')
      for (const host of hosts) await host.start()
      assert.equal((await claim(hosts[2], 'name')).owner, owner)
      let last = hosts[0]
      for (const host of hosts) {
        last = await add()
        await until(async () => (await host.peer.friends()).length === 3)
        await host.stop()
      }
      assert.equal(await claim(last, 'name'), { outcome: 'lost', owner })
    }),
  slow,
)

test(
  'each later owner has a higher token, also after the council has forgotten the name',
  () =>
    withMesh(
      3,
      async ({ world, hosts }) => {
        let before = 0
        for (let round = 0; round < 6; round++) {
          const host = hosts[round % 3]
          for (const name of ['name', `a-${round}`, `b-${round}`]) {
            const { outcome, owner, release } = await claim(host, name)
            assert.is(outcome, 'won')
            if (name === 'name') assert.ok(owner.token > before)
            if (name === 'name') before = owner.token
            await host.within(release)
          }
          await world.sleep(2_000)
        }
        const { state } = await hosts[0].copy()
        assert.ok(state.filter(([key]) => key.startsWith('claim/slot/')).length <= 6)
      },
      { strain: { bounds: { claimsReleasedMax: 4 } } },
    ),
  slow,
)

test(
  'a lease holds whatever the clocks of others say, and ends for its holder before another peer wins',
  () =>
    withMesh(3, async ({ world, hosts: [a, b, c] }) => {
      const held = await claim(a, 'lock', { leaseMs: 4_000 })
      b.skewMs += 3_600_000
      c.skewMs += 3_600_000
      for (let i = 0; i < 5; i++) {
        assert.is((await claim(b, 'lock', { leaseMs: 4_000 })).outcome, 'lost')
        await world.sleep(3_000)
      }
      assert.not.ok(held.ended.aborted)
      cutOff(world, a)
      const since = world.time.elapsed()
      let next = await claim(b, 'lock', { leaseMs: 4_000 })
      for (; next.outcome !== 'won' && world.time.elapsed() < since + 8_000; await world.sleep(100))
        next = await claim(b, 'lock', { leaseMs: 4_000 })
      assert.is(next.outcome, 'won')
      assert.ok(held.ended.aborted)
      assert.ok(next.owner.token > held.owner.token)
    }),
  slow,
)

test(
  'claims go on when the arbiters that are gone for good have been removed',
  () =>
    withMesh(3, async ({ hosts: [a, b, c] }) => {
      await claim(a, 'old')
      const ids = [b.peer.id, c.peer.id]
      b.crash('killed')
      c.crash('killed')
      assert.is((await claim(a, 'early')).outcome, 'unknown')
      for (const id of ids) await on(a, (peer) => peer.removePeer(id))
      assert.is((await claim(a, 'new')).outcome, 'won')
      assert.is((await claim(a, 'old')).outcome, 'lost')
    }),
  slow,
)

test(
  'peers in memory go on when the other arbiters have closed, or have been dead for a minute',
  () =>
    withMesh(
      3,
      async ({ hosts: [a, b, c] }) => {
        await claim(a, 'old')
        b.crash('killed')
        await c.stop()
        assert.is((await claim(a, 'new', { timeoutMs: 90_000 })).outcome, 'won')
      },
      { options: { ephemeral: true } },
    ),
  slow,
)

test(
  'the first claim waits for a majority of the expected peers',
  () =>
    withMesh(
      2,
      async ({ hosts: [a], add }) => {
        assert.equal(await claim(a, 'name', { timeoutMs: 10_000 }), {
          outcome: 'unknown',
          missing: ['the other members'],
        })
        const claiming = claim(a, 'name')
        await add()
        assert.is((await claiming).outcome, 'won')
      },
      { options: { expectPeers: 5 } },
    ),
  slow,
)

test(
  'a restarted peer does not take itself for the whole mesh that it remembers',
  () =>
    withMesh(3, async ({ hosts }) => {
      for (const host of hosts) host.crash('killed')
      await hosts[0].start()
      assert.is((await claim(hosts[0], 'name')).outcome, 'unknown')
      await hosts[1].start()
      assert.is((await claim(hosts[0], 'name', { timeoutMs: 60_000 })).outcome, 'won')
    }),
  slow,
)

test.run()
