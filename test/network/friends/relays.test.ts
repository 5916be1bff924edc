/** Simulated peers behind routers. `test/process/routers.test.ts` has real routers and hole punching. */
import { multiaddr } from '@multiformats/multiaddr'
import * as assert from 'uvu/assert'
import { limits } from '../../../node/base/limits.ts'
import { Relays } from '../../../node/network/friends/relays.ts'
import { limitRelayBuffers } from '../../../node/network/host/wide/relay-buffers.ts'
import { drawPlan, runPlan } from '../../../sim/index.ts'
import { on, withMesh } from '../../cluster/claim/mesh.ts'
import { suite } from '../../helper/suite.ts'

const test = suite('relays')
const patient = { deadlineMs: 120_000 }

const friendOf = async (host, other) =>
  (await on(host, (peer) => peer.friends())).find(({ id }) => id === other.peer.id)

function withRouters({ reachable, hidden, strain = undefined }, story) {
  const begin = async ({ world, add, until }) => {
    const names = Array.from({ length: hidden }, (_, at) => `site${at}`)
    for (const name of names) world.network.behindRouters.add(name)
    const [relays, sites] = [[], []]
    for (let at = 0; at < reachable; at++) relays.push(await add({ join: relays.slice(0, 1) }))
    for (const name of names) sites.push(await add({ name, join: relays.slice(0, 1) }))
    await story({ world, relays, sites, until })
  }
  return withMesh(0, begin, { strain })
}

test(
  'a log goes on within 15 seconds when a relay loses power',
  () =>
    withRouters({ reachable: 2, hidden: 3 }, async ({ world, relays, sites: [a, b, c], until }) => {
      await until(async () => (await friendOf(a, b))?.relay && (await friendOf(b, c))?.relay)
      await on(a, (peer) => peer.log('ledger').create())
      await on(b, (peer) => peer.log('ledger').append('first'))
      await world.sleep(15_000)
      const { relay } = await friendOf(a, b)
      relays.find(({ peer }) => peer.id === relay).crash('power')
      const since = world.time.now()
      const appended = await Promise.all([a, b, c].map((host) => on(host, (peer) => peer.log('ledger').append('next'))))
      assert.equal(appended.map(({ offset }) => offset).sort(), [1, 2, 3])
      await until(async () => ![relay, undefined].includes((await friendOf(a, b))?.relay))
      assert.ok(world.time.now() - since < 15_000, `took ${world.time.now() - since} ms`)
    }),
  patient,
)

test(
  'a relayed connection outlasts many renewals of its reservation',
  () => {
    const strain = { bounds: { reservationMs: 10_000, dialBackEveryMs: 1_000 } }
    return withRouters({ reachable: 1, hidden: 2, strain }, async ({ world, sites: [a, b], until }) => {
      await until(async () => (await friendOf(a, b))?.relay)
      await world.sleep(5_000)
      const before = a.events.length
      await world.sleep(40_000)
      assert.equal(a.events.slice(before), [])
    })
  },
  patient,
)

test(
  'peers reconnect as soon as they can after a long outage of their only relay',
  () =>
    withRouters({ reachable: 1, hidden: 3 }, async ({ world, relays: [relay], sites: [a, b, c], until }) => {
      const areConnected = async () => (await friendOf(a, b)) && (await friendOf(b, c)) && (await friendOf(a, c))
      await until(areConnected)
      relay.crash('killed')
      await world.sleep(60_000)
      assert.is((await on(a, (peer) => peer.status())).reachability.state, 'unreachable')
      await relay.start()
      await until(async () => (await on(relay, (peer) => peer.friends())).length === 3, 60_000)
      await until(areConnected, 8_000)
    }),
  patient,
)

test('a peer behind a router reconnects within seconds after an orderly restart of its only relay', () =>
  withRouters({ reachable: 1, hidden: 1 }, async ({ world, relays: [relay], sites: [site], until }) => {
    await until(async () => (await on(site, (peer) => peer.status())).reachability.state === 'relayed')
    await relay.stop()
    await world.sleep(2_000)
    await relay.start()
    await until(() => friendOf(site, relay), 8_000)
  }))

test('a peer moves one of its two reservations to a relay in another zone', () =>
  withMesh(0, async ({ world, add, until }) => {
    world.network.behindRouters.add('shop')
    const near = [await add({ zone: 'a' }), await add({ zone: 'a' })]
    const shop = await add({ name: 'shop', zone: 'shop' })
    const relays = async () => (await on(shop, (peer) => peer.status())).reachability.relays
    await until(async () => (await relays()).length === 2)
    const far = await add({ zone: 'b', join: near })
    await until(async () => (await relays()).includes(far.peer.id), 60_000)
  }))

test('a neighbour at the same site does not make a peer without relays count as reachable', async () => {
  const connections = {
    cloud: { status: 'open', remoteAddr: multiaddr('/dns4/cloud.example.org/tcp/4001') },
    neighbour: { status: 'open', remoteAddr: multiaddr('/ip4/192.168.1.3/tcp/4001') },
  }
  const relays = new Relays({
    host: { clock: { now: () => 0 }, connectionOf: (peer) => connections[peer] },
    wide: { isDialledRemotely: () => true, isReachableFrom: async (from) => from === connections.neighbour },
    cards: {
      self: () => ({ role: 'peer', addresses: [] }),
      cards: () => [],
      card: () => undefined,
      setRelayed: () => undefined,
    },
    friendTable: { all: () => Object.keys(connections).map((peer) => ({ peer })) },
    onChange: () => undefined,
  })
  relays.update()
  await Promise.resolve()
  connections.cloud.status = 'closed'
  connections.cloud = undefined
  relays.update()
  assert.is(relays.state(), 'unreachable')
})

test('a relay pauses a sender while the receiver is behind, and passes on a reset', async () => {
  const stream = () =>
    Object.assign(new EventTarget(), {
      readStatus: 'readable',
      send: () => true,
      pause() {
        this.readStatus = 'paused'
      },
      resume() {
        this.readStatus = 'readable'
      },
      abort(error) {
        this.error = error
      },
    })
  const [source, destination] = [stream(), stream()]
  const server = {
    stopHop: async () => destination,
    async handleConnect(hop) {
      await this.stopHop()
      hop.stream.unwrap()
    },
  }
  limitRelayBuffers(server)
  await server.handleConnect({ stream: { unwrap: () => source } })
  const data = new Uint8Array(limits.relayBufferBytesMax / 2)
  const receive = () => source.dispatchEvent(Object.assign(new Event('message'), { data })) && source.readStatus
  assert.equal([receive(), receive(), receive()], ['readable', 'readable', 'paused'])
  const forward = () => destination.send(data) && source.readStatus
  assert.equal([forward(), forward(), forward()], ['paused', 'paused', 'readable'])
  const error = new Error('reset')
  source.dispatchEvent(Object.assign(new Event('close'), { error }))
  assert.is(destination.error, error)
})

test(
  'a relay refuses reservations above its limit',
  () =>
    withRouters({ reachable: 1, hidden: 3, strain: { bounds: { reservationsMax: 2 } } }, async ({ world, sites }) => {
      await world.sleep(15_000)
      const statuses = await Promise.all(sites.map((host) => on(host, (peer) => peer.status())))
      assert.equal(statuses.map(({ reachability }) => reachability.state).sort(), ['relayed', 'relayed', 'unreachable'])
    }),
  patient,
)

test(
  'a run with routers has no violation, and is the same each time',
  async () => {
    const plan = drawPlan(2, { peers: 4, seconds: 15, workload: ['pubsub', 'log'], faults: ['router', 'kill'] })
    assert.ok(plan.peers.filter(({ router }) => router).length >= 2)
    const [first, second] = [await runPlan(plan), await runPlan(plan)]
    assert.equal(first.violations, [])
    assert.is(second.trace, first.trace)
  },
  patient,
)

test.run()
