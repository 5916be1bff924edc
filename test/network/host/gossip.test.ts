import { multiaddr } from '@multiformats/multiaddr'
import * as assert from 'uvu/assert'
import { limits } from '../../../node/base/limits.ts'
import { createHost, type Host } from '../../../node/network/host/host.ts'
import { HeadGossip } from '../../../node/network/sync/gossip.ts'
import { handClock } from '../../helper/clock.ts'
import { spy } from '../../helper/spy.ts'
import { suite } from '../../helper/suite.ts'
import { until } from '../../helper/until.ts'
import { ports } from '../friends/member.ts'
import { loopbackHost } from './loopback.ts'

const test = suite('host')
const topic = 'a topic'

/** The parts of the library these tests look into. */
interface Inside {
  topics: Map<string, Set<string>>
  streamsOutbound: Map<string, { rawStream: { abort(error: Error): void } }>
  sendRpc(peer: string, rpc: object): boolean
  onPeerDisconnected(peer: unknown): void
}

function inside(host: Host): Inside {
  return host.libp2p.services.pubsub as unknown as Inside
}

async function host(): Promise<Host> {
  const listen = ['/ip4/127.0.0.1/tcp/0']
  return createHost({ seed: ports.random.bytes(32), listen, mesh: 'm', ports, onRefused: () => undefined })
}

async function pair(use: <T extends { stop(): unknown }>(one: T) => T): Promise<[Host, Host, string[]]> {
  const [a, b] = [use(await host()), use(await host())]
  const heard: string[] = []
  for (const one of [a, b]) {
    one.gossipTopics.add(topic)
    one.libp2p.services.pubsub.subscribe(topic)
  }
  b.libp2p.services.pubsub.handleReceivedMessage = async (_from, { data }) => heard.push(Buffer.from(data).toString())
  await a.dial(b.addresses()[0] as string)
  await until(() => inside(a).topics.get(topic)?.has(b.id) && inside(b).topics.get(topic)?.has(a.id))
  return [a, b, heard]
}

function say(one: Host, text: string): Promise<unknown> {
  return one.libp2p.services.pubsub.publish(topic, Buffer.from(text))
}

test('subscriptions of others count only for topics we gossip ourselves', async ({ use }) => {
  const [a, b] = await pair(use)
  inside(a).sendRpc(b.id, {
    subscriptions: Array.from({ length: 1_000 }, (_, i) => ({ subscribe: true, topic: `spam ${i}` })),
    messages: [],
  })
  inside(a).sendRpc(b.id, { subscriptions: [{ subscribe: true, topic: 'later' }], messages: [] })
  await say(a, 'after the spam')
  await until(() => inside(b).topics.size === 1)
  b.gossipTopics.add('later')
  inside(a).sendRpc(b.id, { subscriptions: [{ subscribe: true, topic: 'later' }], messages: [] })
  await until(() => inside(b).topics.get('later')?.has(a.id))
  assert.equal([...inside(b).topics.keys()].sort(), [topic, 'later'])
})

test('a topic taken up later knows who had subscribed to it before, and who had left again', async ({ use }) => {
  const [a, b] = await pair(use)
  const say = (subscribe: boolean, ...names: string[]) =>
    inside(a).sendRpc(b.id, { subscriptions: names.map((name) => ({ subscribe, topic: name })), messages: [] })
  say(true, 'later', 'left', 'x'.repeat(100))
  say(false, 'left')
  b.gossipTopics.add('last')
  say(true, 'last')
  await until(() => inside(b).topics.has('last'))
  for (const name of ['later', 'left', 'x'.repeat(100)]) b.gossipTopics.add(name)
  assert.equal([...inside(b).topics.keys()].sort(), [topic, 'last', 'later'])

  // What we no longer take part in is not listened for, and yet not wrong when it becomes ours again.
  b.gossipTopics.delete('later')
  say(false, 'later')
  await until(() => !inside(b).topics.has('later'))
  b.gossipTopics.add('later')
  assert.not(inside(b).topics.has('later'))

  say(true, 'gone')
  await a.hangUp(b.id)
  await until(() => !inside(b).topics.get(topic)?.has(a.id))
  b.gossipTopics.add('gone')
  assert.not(inside(b).topics.has('gone'))
})

test('a gossip stream that died before the library listened to it is opened again', async ({ use }) => {
  const [a, b] = await pair(use)
  const dead = inside(a).streamsOutbound.get(b.id)
  assert.ok(dead)
  dead.rawStream.abort(new Error('a test'))
  await until(() => !inside(a).streamsOutbound.has(b.id))
  inside(a).streamsOutbound.set(b.id, dead)
  await until(() => {
    const stream = inside(a).streamsOutbound.get(b.id)
    return stream !== undefined && stream !== dead
  }, 6_000)
})

test('a gossip stream that died is opened again while the connection lives', async ({ use }) => {
  const [a, b, heard] = await pair(use)
  inside(a).streamsOutbound.get(b.id)?.rawStream.abort(new Error('a test'))
  await until(() => !inside(a).streamsOutbound.has(b.id))
  await until(() => inside(a).streamsOutbound.has(b.id), 6_000)
  // The library forgets the peer altogether after a read error.
  inside(b).onPeerDisconnected(a.libp2p.peerId)
  await until(() => inside(b).streamsOutbound.has(a.id) && inside(b).topics.get(topic)?.has(a.id), 6_000)
  await until(async () => {
    await say(a, `again ${ports.random.float()}`)
    return heard.length > 0
  })
  assert.is(a.libp2p.getConnections().length, 1)
})

test('an incoming gossip stream is reset only if the library has stopped reading it', async ({ use }) => {
  const clock = handClock()
  const a = await loopbackHost(use, { ports: { clock: { ...ports.clock, every: clock.every } } })
  const b = await loopbackHost(use)
  await b.dial(a.addresses()[0])
  const { streamsInbound } = a.libp2p.services.pubsub
  const { rawStream } = await until(() => streamsInbound.get(b.id))
  clock.pass(2 * limits.gossipTendMs)
  assert.is(rawStream.status, 'open')
  streamsInbound.delete(b.id)
  clock.pass(2 * limits.gossipTendMs)
  assert.is(rawStream.status, 'aborted')
})

test('the subscriptions of a disconnected peer are not replayed', async ({ use }) => {
  const [a, b, heard] = await pair(use)
  a.libp2p.services.pubsub.subscribe('later')
  await say(a, 'after the subscription')
  await until(() => heard.length > 0)
  await a.hangUp(b.id)
  await until(() => b.libp2p.services.pubsub.getPeers().length === 0)
  b.gossipTopics.add('later')
  assert.not(inside(b).topics.has('later'))
})

test('an idle gossipsub skips its heartbeats, and each kind of activity resumes them', async ({ use }) => {
  const clock = handClock()
  const { libp2p } = await loopbackHost(use, { ports: { clock } })
  const { pubsub } = libp2p.services
  const beats = async () => {
    const before = pubsub.heartbeatTicks
    await pubsub.heartbeat()
    return pubsub.heartbeatTicks > before
  }
  const activities = {
    subscribe: [topic],
    unsubscribe: [topic],
    handleReceivedRpc: [libp2p.peerId, { subscriptions: [], messages: [] }],
    onPeerConnected: [libp2p.peerId, { status: 'closed' }],
    onPeerDisconnected: [libp2p.peerId],
  }
  for (const [method, given] of Object.entries(activities)) {
    clock.stand(600_000)
    for (let i = 0; i < 10; i++) await beats()
    assert.not(await beats(), `idle before ${method}`)
    await pubsub[method](...given)
    assert.ok(await beats(), method)
  }
})

async function headGossipPair(use) {
  const [a, b] = [await loopbackHost(use), await loopbackHost(use)]
  const clock = handClock()
  const blamed = []
  const options = { clock, mesh: 'm', carriersOf: () => [b.id], onMisbehaved: (peer) => blamed.push(peer) }
  const [sender, receiver] = [a, b].map((host) => use(new HeadGossip({ ...options, host })))
  sender.watch(topic)
  receiver.subscribe(topic)
  await a.dial(b.addresses()[0])
  await until(() => inside(a).topics.size > 0 && inside(a).streamsOutbound.has(b.id))
  clock.stand(limits.gossipCalmMs)
  return { a, b, sender, blamed, clock }
}

test('subscribers are found without `getSubscribers`, which is too slow for every batch', async ({ use }) => {
  const { a, b, sender } = await headGossipPair(use)
  const lookups = spy(use, inside(a), 'getSubscribers')
  assert.equal(sender.connectedCarriers(topic), [b.id])
  assert.equal([...sender.subscribersOf(topic), ...sender.subscribersOf('without subscribers')], [b.id])
  assert.is(lookups.callCount(), 0)
})

test('the messages of one turn share an RPC, and gossipsub caches none of them', async ({ use }) => {
  const { a, b, sender, blamed, clock } = await headGossipPair(use)
  const rpcs = spy(use, inside(a), 'sendRpc')
  for (const text of ['one', 'two', 'two']) sender.send([b.id], { bytes: Buffer.from(text), fields: { topic } })
  clock.pass(1)
  await until(() => blamed.length === 3)
  assert.is(rpcs.calls.filter(({ arguments: [, rpc] }) => rpc.messages.length > 0).length, 1)
  assert.is(b.libp2p.services.pubsub.mcache.size, 0)
})

test('a peer that does not answer holds up no gossip stream to another peer', async ({ use }) => {
  const [a, b] = [await loopbackHost(use), await loopbackHost(use)]
  const silent = { status: 'open', direction: 'inbound', newStream: () => new Promise(() => undefined) }
  const remoteAddr = multiaddr('/ip4/127.0.0.1/tcp/1')
  a.libp2p.services.pubsub.onPeerConnected('silent', { ...silent, remoteAddr })
  await a.dial(b.addresses()[0])
  await until(() => inside(a).streamsOutbound.has(b.id))
})

test.run()
