/**
 * Configures gossipsub with limits, and works around its faults. See docs/internals/mesh.md, "Connections and
 * encryption".
 */
import { type GossipSub, type GossipSubComponents, gossipsub, StrictNoSign } from '@chainsafe/libp2p-gossipsub'
import { type Connection, type PeerId as LibPeerId, type Stream, serviceDependencies } from '@libp2p/interface'
import { limits } from '../../base/limits.ts'
import type { Clock, Timer } from '../../base/ports.ts'
import type { Components } from './assemble.ts'
import type { GossipTopics } from './gossip-topics.ts'
import { Heartbeat } from './heartbeat.ts'
import { requireParts } from './library.ts'

interface Internals {
  allowedTopics: Set<string> | null
  status: { heartbeatTimeout?: NodeJS.Timeout }
  streamsOutbound: Map<string, { rawStream: Stream }>
  streamsInbound: Map<string, { rawStream: Stream }>
  handleReceivedRpc(from: LibPeerId, rpc: Rpc): Promise<void>
  handleReceivedSubscription(from: LibPeerId, topic: string, subscribe: boolean): boolean
  handleReceivedMessage(): Promise<void>
  onPeerConnected(peer: LibPeerId, connection: Connection): void
  onPeerDisconnected(peer: LibPeerId): void
  createOutboundStream(peer: LibPeerId, connection: Connection): Promise<void>
  [serviceDependencies]: string[]
  heartbeat(): Promise<void>
  subscribe(topic: string): void
  unsubscribe(topic: string): void
  stop(): Promise<void>
}
const parts = [
  'allowedTopics',
  'status',
  'streamsOutbound',
  'streamsInbound',
  'handleReceivedRpc',
  'handleReceivedSubscription',
  'handleReceivedMessage',
  'onPeerConnected',
  'onPeerDisconnected',
  'createOutboundStream',
  'heartbeat',
  // `node/network/sync` uses the next three parts.
  'topics',
  'mesh',
  'sendRpc',
]

interface Rpc {
  subscriptions?: { topic?: string; subscribe?: boolean }[]
}

export function boundedGossipsub(
  allowedTopics: GossipTopics,
  clock: Clock,
): (components: GossipSubComponents & Pick<Components, 'events'>) => GossipSub {
  const create = gossipsub({
    globalSignaturePolicy: StrictNoSign,
    allowedTopics,
    fallbackToFloodsub: false,
    doPX: false,
    // `node/network/friends` decides which connections to close, so tags are unused. Each tag would cost a peer store
    // write.
    tagMeshPeers: false,
    // The mesh carries a feed's first batches, until its tree has formed.
    D: 4,
    Dlo: 3,
    Dhi: 6,
    Dscore: 1,
    Dout: 1,
    // gossipsub's default back-off times are meant for networks of thousands of peers.
    pruneBackoff: 10_000,
    unsubcribeBackoff: 2_000,
    idontwantMaxMessages: 512,
    maxInboundStreams: 4,
    maxOutboundStreams: 4,
    maxInboundDataLength: limits.gossipRpcBytesMax,
    maxOutboundBufferSize: limits.gossipBufferBytesMax,
    maxTopicBytesPerPeer: limits.gossipTopicBytesMax,
    decodeRpcLimits: {
      maxSubscriptions: limits.topicsMax,
      maxMessages: 5_000,
      maxIhaveMessageIDs: 5_000,
      maxIwantMessageIDs: 5_000,
      maxControlMessages: 5_000,
      maxIdontwantMessageIDs: 512,
      maxPeerInfos: 0,
    },
    // Do not penalise peers for sharing an IP address, because many peers may run on one host. Tolerate a few GRAFT
    // messages during back-off, because they come from races rather than attacks.
    scoreParams: { IPColocationFactorWeight: 0, behaviourPenaltyThreshold: 6 },
  })
  return (components) => {
    const pubsub = create(components)
    const inner = pubsub as unknown as Internals
    requireParts('@chainsafe/libp2p-gossipsub', pubsub, parts)
    // The library copies the list once, so it would ignore the topics that we join later.
    inner.allowedTopics = allowedTopics
    // `node/network/sync` replaces this method, and no message may be forwarded before that.
    inner.handleReceivedMessage = async () => undefined
    keepOtherSubscriptions(inner, allowedTopics)
    beatWhileActive(inner, clock)
    meetAtOnce(inner, components.events)
    const stop = inner.stop.bind(pubsub)
    inner.stop = async () => {
      const { status } = inner
      await stop()
      // This timer would keep a finished process alive for up to a second.
      clearTimeout(status.heartbeatTimeout)
    }
    return pubsub
  }
}

/**
 * Opens a stream on each new connection. The library would first wait for the identify protocol, although all peers of
 * a cluster speak gossipsub, and would then open the streams to all peers one after another.
 */
function meetAtOnce(inner: Internals, events: Components['events']): void {
  inner[serviceDependencies] = []
  events.addEventListener('connection:open', ({ detail }) => inner.onPeerConnected(detail.remotePeer, detail))
  events.addEventListener('peer:disconnect', ({ detail }) => inner.onPeerDisconnected(detail))
  const create = inner.createOutboundStream.bind(inner)
  const opening = new Map<string, Promise<void>>()
  inner.createOutboundStream = async (peer, connection) => {
    const id = peer.toString()
    const earlier = opening.get(id) ?? Promise.resolve()
    const opened = earlier.then(async () => {
      await create(peer, connection)
      if (opening.get(id) === opened) opening.delete(id)
    })
    opening.set(id, opened)
  }
}

function beatWhileActive(inner: Internals, clock: Clock): void {
  const heartbeat = new Heartbeat(clock, inner.heartbeat.bind(inner))
  inner.heartbeat = async () => void (await heartbeat.beat())
  const noting = <A extends unknown[], R>(act: (...given: A) => R) => {
    const bound = act.bind(inner)
    return (...given: A) => {
      heartbeat.onActivity()
      return bound(...given)
    }
  }
  inner.handleReceivedRpc = noting(inner.handleReceivedRpc)
  inner.subscribe = noting(inner.subscribe)
  inner.unsubscribe = noting(inner.unsubscribe)
  inner.onPeerConnected = noting(inner.onPeerConnected)
  inner.onPeerDisconnected = noting(inner.onPeerDisconnected)
}

/** Remembers the subscriptions that gossipsub ignores, and replays them to gossipsub when we join their topic. */
function keepOtherSubscriptions(inner: Internals, topics: GossipTopics): void {
  const receive = inner.handleReceivedRpc.bind(inner)
  inner.handleReceivedRpc = async (from, rpc) => {
    for (const { topic, subscribe = false } of rpc.subscriptions ?? []) {
      if (topic === undefined || topics.has(topic)) continue
      topics.onSubscription(from, topic, subscribe)
      // If we joined this topic earlier and have left it, gossipsub may still list the peer as a subscriber.
      if (!subscribe) inner.handleReceivedSubscription(from, topic, false)
    }
    await receive(from, rpc)
  }
  const disconnected = inner.onPeerDisconnected.bind(inner)
  inner.onPeerDisconnected = (peer) => {
    topics.onDisconnect(peer)
    disconnected(peer)
  }
  topics.onJoin = (peer, topic) => inner.handleReceivedSubscription(peer, topic, true)
}

/**
 * gossipsub never reopens a dead outgoing stream, and stops reading an incoming stream after an error although the
 * other peer keeps writing.
 */
export function repairGossipStreams(pubsub: GossipSub, clock: Clock, connections: () => Iterable<Connection>): Timer {
  const inner = pubsub as unknown as Internals
  const attempts = new Map<string, { at: number; times: number }>()
  let orphans = new Set<Stream>()
  return clock.every(limits.gossipTendMs, () => {
    const now = clock.now()
    const open = [...connections()].filter(({ status }) => status === 'open')
    orphans = resetOrphans(orphans, unreadStreams(inner, pubsub.protocols, open))
    const withoutStream = new Map<string, Connection>()
    for (const connection of open) {
      const peer = connection.remotePeer.toString()
      const status = inner.streamsOutbound.get(peer)?.rawStream.status
      if (status === 'open' || status === 'closing') continue
      inner.streamsOutbound.delete(peer)
      withoutStream.set(peer, connection)
    }
    for (const peer of attempts.keys()) if (!withoutStream.has(peer)) attempts.delete(peer)
    for (const [peer, connection] of withoutStream) {
      const earlier = attempts.get(peer)
      // On first sight, only note the peer, because gossipsub is probably opening the stream already.
      if (earlier === undefined) attempts.set(peer, { at: now, times: 0 })
      else if (now - earlier.at >= Math.min(limits.backoffMsMax, limits.gossipTendMs * 2 ** earlier.times)) {
        attempts.set(peer, { at: now, times: earlier.times + 1 })
        inner.onPeerConnected(connection.remotePeer, connection)
      }
    }
  })
}

function unreadStreams(
  inner: Internals,
  protocols: readonly string[],
  connections: readonly Connection[],
): Set<Stream> {
  const found = new Set<Stream>()
  for (const { remotePeer, streams } of connections) {
    const read = inner.streamsInbound.get(remotePeer.toString())?.rawStream
    for (const stream of streams) {
      if (stream.direction === 'inbound' && protocols.includes(stream.protocol) && stream !== read) found.add(stream)
    }
  }
  return found
}

/**
 * Resets the streams that were unread in two consecutive checks, and returns the remaining unread streams. One check is
 * not enough, because every new stream is unread for a moment.
 */
function resetOrphans(before: ReadonlySet<Stream>, now: ReadonlySet<Stream>): Set<Stream> {
  const rest = new Set<Stream>()
  for (const stream of now) {
    if (before.has(stream)) stream.abort(new Error('nobody reads this stream'))
    else rest.add(stream)
  }
  return rest
}
