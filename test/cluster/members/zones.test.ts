/** Simulated peers in zones: where replicas and voters are, and what a publish waits for. */
import * as assert from 'uvu/assert'
import { suite } from '../../helper/suite.ts'
import { cutOff, on, withMesh } from '../claim/mesh.ts'

const test = suite('zones')
const patient = { deadlineMs: 120_000 }

/** Starts one peer for each letter, in the zone with that name. */
function withZones([first, ...rest], story, options = {}) {
  const begin = async (mesh) => {
    for (const zone of rest) await mesh.add({ zone })
    await mesh.world.sleep(3_000)
    await story({ ...mesh, hosts: [...mesh.world.peers] })
  }
  return withMesh(1, begin, { options: { zone: first, ...options } })
}

/** Returns the zones of the members that pass the test, as sorted letters. */
async function zonesOf(host, passes) {
  const members = await on(host, (peer) => peer.peers())
  return members
    .filter(passes)
    .map(({ zone }) => zone)
    .sort()
    .join('')
}

const publish = (host, options) => on(host, (peer) => peer.topic('orders').publish('order', options))
const failureOf = (promise) =>
  promise.then(
    () => assert.unreachable(),
    (error) => error,
  )

function subscribe(host) {
  on(host, async (peer) => {
    for await (const _ of peer.topic('orders').subscribe());
  }).catch(() => undefined)
}

test(
  'replicas, voters and the council move when further zones join, and outlive the first zone',
  () =>
    withZones('aaa', async ({ hosts, add, until }) => {
      await publish(hosts[0])
      await on(hosts[0], (peer) => peer.log('ledger').create())
      await on(hosts[0], (peer) => peer.log('ledger').append('first'))
      const b = await add({ zone: 'b' })
      await add({ zone: 'c' })
      await until(async () => (await zonesOf(b, ({ votes }) => votes.length > 0)) === 'abc')
      await until(async () => (await zonesOf(b, ({ isArbiter }) => isArbiter)) === 'abc')
      await until(async () => (await zonesOf(b, ({ topics }) => topics.includes('orders'))).endsWith('abc'))
      for (const host of hosts) host.crash('power')
      assert.is((await on(b, (peer) => peer.log('ledger').append('second'))).offset, 1)
      await on(b, (peer) => peer.log('another').create())
      await until(async () => (await zonesOf(b, ({ state }) => state === 'absent')) === 'aaa', 60_000)
    }),
  patient,
)

test(
  'a copy in the own zone does not confirm a publish, until `auto` finds the other zones gone',
  () =>
    withZones('aab', async ({ world, hosts: [publisher, neighbour, far] }) => {
      subscribe(neighbour)
      await publish(publisher)
      cutOff(world, far)
      const error = await failureOf(publish(publisher, { timeoutMs: 2_000 }))
      assert.is(error.code, 'ConfirmTimeout')
      assert.match(error.message, 'no peer in another zone')
      await publish(publisher, { confirm: 0 })
      assert.is((await publish(publisher, { timeoutMs: 60_000 })).copies, 1)
      assert.is((await failureOf(publish(publisher, { confirm: 1, timeoutMs: 2_000 }))).code, 'ConfirmTimeout')
      cutOff(world)
      assert.is((await publish(publisher, { confirm: 1, timeoutMs: 60_000 })).copies, 2)
    }),
  patient,
)

for (const zones of ['aabc', 'abc'])
  test(
    `a zone that is cut off from two other zones confirms nothing (${zones})`,
    () =>
      withZones(zones, async ({ world, hosts }) => {
        const [publisher] = hosts
        await publish(publisher)
        cutOff(world, ...hosts.slice(0, -2))
        await world.sleep(90_000)
        assert.is((await failureOf(publish(publisher))).code, 'ConfirmTimeout')
        await publisher.stop()
        await publisher.start()
        assert.is((await failureOf(publish(publisher))).code, 'ConfirmTimeout')
        await publish(publisher, { confirm: 0 })
        const waiting = publish(publisher, { timeoutMs: 60_000 })
        cutOff(world)
        assert.ok((await waiting).copies > 0)
      }),
    patient,
  )

test('a zone confirms by itself once the peers of the other zones are removed', () =>
  withZones('abc', async ({ world, hosts: [publisher, ...others] }) => {
    const ids = others.map(({ peer }) => peer.id)
    for (const host of others) host.crash('power')
    await world.sleep(60_000)
    await failureOf(publish(publisher, { timeoutMs: 1_000 }))
    for (const id of ids) await on(publisher, (peer) => peer.removePeer(id, { force: true }))
    assert.is((await publish(publisher)).copies, 0)
  }))

test(
  'a publish finds a copy in another zone when the topic has only one keeper',
  () =>
    withZones(
      'aaaab',
      async ({ hosts }) => {
        const names = ['a', 'b', 'c', 'd', 'e', 'f']
        for (const name of names) await on(hosts[0], (peer) => peer.topic(name).publish('order'))
        const stored = await on(hosts[4], (peer) => peer.topics())
        assert.equal(
          stored
            .filter(({ records }) => records === 1)
            .map(({ name }) => name)
            .sort(),
          names,
        )
      },
      { keep: 1 },
    ),
  patient,
)

test(
  'a queue keeps working in one zone while the only other zone is down',
  () =>
    withZones('aab', async ({ world, hosts: [sender, worker, far], until }) => {
      let handled = 0
      on(worker, async (peer) => {
        for await (const message of peer.queue('jobs').consume()) {
          await message.ack()
          handled++
        }
      }).catch(() => undefined)
      await on(sender, (peer) => peer.queue('jobs').send('first'))
      await until(() => handled === 1)
      far.crash('power')
      await world.sleep(40_000)
      const begun = world.time.now()
      for (let sent = 2; sent <= 20; sent++) {
        await on(sender, (peer) => peer.queue('jobs').send('more'))
        await until(() => handled === sent)
      }
      assert.ok(world.time.now() - begun < 10_000)
    }),
  patient,
)

test(
  'voters reach a zone with one peer in a cluster in which not all peers are friends',
  () =>
    withZones('aaaaaaaaaaaabc', async ({ hosts, until }) => {
      const [first] = hosts
      await on(first, (peer) => peer.log('ledger', { partitions: 4 }).create())
      const zones = new Map(hosts.map(({ peer, options }) => [peer.id, options.zone]))
      const isSpread = ({ voters }) => new Set(voters.map(({ peer }) => zones.get(peer))).size === 3
      await until(async () => (await on(first, (peer) => peer.log('ledger').status())).state.every(isSpread))
    }),
  patient,
)

test(
  'a new subscriber fetches a topic from its own zone, although other zones offer the topic first',
  () =>
    withZones('aab', async ({ world, hosts: [publisher, , near], add }) => {
      for (let sent = 0; sent < 40; sent++)
        await on(publisher, (peer) => peer.topic('orders').publish(world.random.bytes(50_000)))
      const reader = await add({ zone: 'b', role: 'guest' })
      await world.sleep(5_000)
      world.network.setQuality((from) => ({ delayMs: from === near.name ? 10 : 5, jitterMs: 0 }))
      const bytes = { a: 0, b: 0 }
      world.network.onArrive = (from, to, { length }) => {
        if (to === reader.name) bytes[from === near.name ? 'b' : 'a'] += length
      }
      await on(reader, async (peer) => {
        for await (const { offset } of peer.topic('orders').subscribe({ from: 'earliest' })) if (offset === 39) break
      })
      assert.ok(bytes.a < bytes.b / 4, JSON.stringify(bytes))
    }),
  patient,
)

test.release(
  'every peer keeps appending while a cluster of twenty disconnects its surplus friends',
  () =>
    withZones('abcabcabcabcabcabcab', async ({ world, hosts }) => {
      await on(hosts[0], (peer) => peer.log('ledger').create())
      for (let round = 0; round < 10; round++) {
        const appended = await Promise.all(
          hosts.map((host) => on(host, (peer) => peer.log('ledger').append(round, { timeoutMs: 3_000 }))),
        )
        assert.is(Math.max(...appended.map(({ offset }) => offset)), 20 * round + 19)
        await world.sleep(3_000)
      }
    }),
  patient,
)

test.run()
