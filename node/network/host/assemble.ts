/** Creates the libp2p node and applies Grapevine's limits to it. */
import { createHash } from 'node:crypto'
import type { GossipSub } from '@chainsafe/libp2p-gossipsub'
import { privateKeyFromRaw } from '@libp2p/crypto/keys'
import type { Libp2p } from '@libp2p/interface'
import { createLibp2p, type ServiceFactoryMap } from 'libp2p'
import { limits } from '../../base/limits.ts'
import { signingKeyOf } from '../../base/wire/key.ts'
import type { GossipTopics } from './gossip-topics.ts'
import { boundedGossipsub } from './gossipsub.ts'
import { requireParts } from './library.ts'
import { tunedYamux } from './muxer.ts'
import type { HostOptions } from './options.ts'
import {
  type ConnectionWatch,
  rateLimited,
  type Traffic,
  type TrafficOf,
  watchEncrypters,
  watchTransports,
} from './transport.ts'

export type Components = Parameters<ServiceFactoryMap[string]>[0]

interface Parts extends Pick<Components, 'addressManager' | 'transportManager'> {
  /** For the transports and services that are added after the start. */
  components: Components
  watch: ConnectionWatch
}

const partsUsed = [
  'addressManager.getAddressesWithMetadata',
  'transportManager.add',
  'transportManager.dial',
  'transportManager.dialTransportForMultiaddr',
]

export type HostLibp2p = Libp2p<{ pubsub: GossipSub; parts: Parts }>

export interface LibraryOptions extends HostOptions {
  traffic: Traffic
  trafficOf: TrafficOf
  gossipTopics: GossipTopics
}

/**
 * A private part of libp2p. If a version of libp2p lacks it, the only effect is that the process exits a second later.
 */
interface Internals {
  _updatePeerStoreAddresses?: { stop?(): void }
}

type Stoppable = Pick<Libp2p, 'stop'> & { services: { parts: Pick<Parts, 'addressManager'> } }

/** Stops libp2p, and cancels a libp2p timer that would keep the process alive for another second. */
export async function stopLibp2p(libp2p: Stoppable): Promise<void> {
  try {
    await libp2p.stop()
  } finally {
    const { addressManager } = libp2p.services.parts as { addressManager: Internals }
    addressManager._updatePeerStoreAddresses?.stop?.()
  }
}

export async function stopAfterFailure(libp2p: Stoppable): Promise<void> {
  try {
    await stopLibp2p(libp2p)
  } catch {
    // Ignore this error, so that the caller reports the error that made the start fail.
  }
}

function prologueOf(mesh: string): Uint8Array {
  return Buffer.concat([Buffer.from('grapevine mesh 1\n'), createHash('sha256').update(mesh).digest()])
}

export async function assemble(options: LibraryOptions): Promise<HostLibp2p> {
  const { ports } = options
  const network = ports.network(prologueOf(options.mesh))
  const watch: ConnectionWatch = {
    traffic: options.traffic,
    trafficOf: options.trafficOf,
    onRefused: rateLimited(ports.clock, options.onRefused),
    onHandshakeFailed: options.onHandshakeFailed,
    onTwin: options.onTwin ?? (() => undefined),
    encrypted: new WeakSet(),
    twins: new WeakSet(),
    wrongPeers: new WeakSet(),
    cutOff: new WeakSet(),
  }
  const libp2p = await createLibp2p({
    start: false,
    logger: network.logger,
    // Pass the public key too. libp2p would otherwise derive it in JavaScript, which takes 30 ms in a new process.
    privateKey: privateKeyFromRaw(Buffer.concat([options.seed, signingKeyOf(options.seed).publicKey])),
    addresses: { listen: [...options.listen] },
    transports: watchTransports(network.transports ?? [], watch),
    connectionEncrypters: watchEncrypters(network.connectionEncrypters ?? [], watch),
    streamMuxers: [tunedYamux(ports.clock)],
    connectionManager: {
      maxConnections: limits.connectionsMax,
      maxIncomingPendingConnections: limits.handshakesMax,
      inboundConnectionThreshold: limits.handshakesPerSecondMax,
      inboundUpgradeTimeout: limits.dialTimeoutMs,
      maxParallelDials: limits.dialsMax,
      maxDialQueueLength: limits.connectionsMax,
      dialTimeout: limits.dialTimeoutMs,
      addressDialTimeout: limits.addressDialMs,
      maxPeerAddrsToDial: limits.addressesPerCardMax,
    },
    // `node/network/friends` detects dead peers. libp2p's connection monitor would open a new stream for each ping.
    connectionMonitor: { enabled: false },
    services: {
      pubsub: boundedGossipsub(options.gossipTopics, ports.clock),
      // Expose internal components. They are wrapped in a plain object, because libp2p starts every service and
      // would otherwise start the components a second time.
      parts: (components): Parts => {
        const { addressManager, transportManager } = components
        requireParts('libp2p', { addressManager, transportManager }, partsUsed)
        return { addressManager, transportManager, components, watch }
      },
    },
  })
  // libp2p notes the protocol of every new stream. Nothing reads those notes, and they would stay for ever.
  libp2p.peerStore.merge = async () => undefined as never
  return libp2p as HostLibp2p
}
