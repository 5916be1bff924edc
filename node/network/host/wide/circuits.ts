/**
 * Runs the relay server and the relay transport of @libp2p/circuit-relay-v2. Each is started on first use. See
 * docs/internals/mesh.md, "Relays".
 *
 * The library would dial, redial and choose relays by itself. `node/network/friends` does that here, so the library
 * gets stand-ins for libp2p's connection manager and peer store.
 */
import type { CircuitRelayService } from '@libp2p/circuit-relay-v2'
import {
  type Connection,
  type PeerId as LibPeerId,
  start,
  stop,
  type Transport,
  type Upgrader,
} from '@libp2p/interface'
import { peerIdFromString } from '@libp2p/peer-id'
import type { Multiaddr } from '@multiformats/multiaddr'
import { limits } from '../../../base/limits.ts'
import type { Clock, WideArea } from '../../../base/ports.ts'
import type { PeerId } from '../../../base/types.ts'
import type { Components } from '../assemble.ts'
import { requireParts } from '../library.ts'
import { limitRelayBuffers } from './relay-buffers.ts'
import { takeOverExpiry } from './reservation-expiry.ts'

const library = '@libp2p/circuit-relay-v2'
const relayProtocols = '/libp2p/circuit/relay/'

interface RelayTransport extends Transport {
  reservationStore: {
    relayFilter: { has(): boolean; add(): void }
    addRelay(relay: LibPeerId, type: 'configured'): Promise<unknown>
    cancelReservations(): void
  }
}

export interface CircuitsOptions {
  components: Components
  clock: Clock
  /** The upgrader that counts bytes and reports failed handshakes, as for every other transport. */
  upgrader: Upgrader
  load: WideArea['relayLibrary']
  directConnectionOf(peer: PeerId): Connection | undefined
}

export class Circuits {
  readonly #options: CircuitsOptions
  #starting: { server?: Promise<CircuitRelayService>; transport?: Promise<RelayTransport> } = {}
  #server: CircuitRelayService | undefined
  #isStopped = false

  constructor(options: CircuitsOptions) {
    this.#options = options
  }

  async startServer(): Promise<void> {
    this.#starting.server ??= this.#startServer()
    await this.#starting.server
  }

  /** Makes or renews a reservation with a relay to which this peer has a direct connection. */
  async reserve(relay: PeerId): Promise<void> {
    const { reservationStore } = await this.#transport()
    await reservationStore.addRelay(peerIdFromString(relay), 'configured')
    // Cancel only the library's own renewal timer, which would compare the relay's clock with this peer's clock.
    reservationStore.cancelReservations()
  }

  /** Dials a relayed address. This peer must have a direct connection to the relay. */
  async dial(address: Multiaddr, signal: AbortSignal): Promise<Connection> {
    const transport = await this.#transport()
    return transport.dial(address, { signal, upgrader: this.#options.upgrader })
  }

  /** Whether the peer has a reservation here, or a relayed connection runs over the direct connection to the peer. */
  isInUse(peer: PeerId): boolean {
    if (this.#starting.server === undefined && this.#starting.transport === undefined) return false
    const connection = this.#options.directConnectionOf(peer)
    if (connection === undefined) return false
    if (this.#server?.reservations.has(connection.remotePeer)) return true
    return connection.streams.some(({ protocol }) => protocol?.startsWith(relayProtocols))
  }

  /** Frees the reservation of a disconnected peer, which the library would keep until the reservation expires. */
  onDisconnect(peer: LibPeerId): void {
    this.#server?.reservations.delete(peer)
  }

  async stop(): Promise<void> {
    this.#isStopped = true
    for (const started of await Promise.allSettled(Object.values(this.#starting)))
      if (started.status === 'fulfilled') await stop(started.value)
  }

  #transport(): Promise<RelayTransport> {
    this.#starting.transport ??= this.#startTransport()
    return this.#starting.transport
  }

  async #startServer(): Promise<CircuitRelayService> {
    const { circuitRelayServer } = await this.#options.load()
    const server = circuitRelayServer({
      hopTimeout: limits.dialTimeoutMs,
      maxInboundHopStreams: limits.relayedPerPeerMax,
      maxOutboundStopStreams: limits.relayedPerPeerMax,
      // The default limits (two minutes and 128 KiB per connection) are meant for relaying strangers.
      reservations: {
        applyDefaultLimit: false,
        maxReservations: limits.reservationsMax,
        reservationTtl: limits.reservationMs,
      },
    })(this.#components())
    requireParts(library, server, ['handleConnect', 'stopHop', 'reservationStore.reserve'])
    limitRelayBuffers(server)
    takeOverExpiry(server, this.#options.clock)
    await start(server)
    this.#server = server
    return server
  }

  async #startTransport(): Promise<RelayTransport> {
    const { circuitRelayTransport } = await this.#options.load()
    const transport = circuitRelayTransport({
      maxInboundStopStreams: limits.relayedPerPeerMax,
      reservationConcurrency: limits.connectionsMax,
      reservationCompletionTimeout: limits.dialTimeoutMs,
    })(this.#components()) as RelayTransport
    requireParts(library, transport, ['reservationStore.relayFilter', 'reservationStore.cancelReservations'])
    // The library would never again ask a relay that refused the protocol once, for example while it was stopping.
    transport.reservationStore.relayFilter = { has: () => false, add: () => undefined }
    await start(transport)
    return transport
  }

  #components(): never {
    if (this.#isStopped) throw new Error('the host has stopped')
    const { components, upgrader, directConnectionOf } = this.#options
    const { peerId, privateKey, logger, events, registrar, connectionGater } = components
    const getConnections = (peer: LibPeerId): Connection[] => {
      const connection = directConnectionOf(peer.toString() as PeerId)
      return connection === undefined ? [] : [connection]
    }
    const openConnection = async (peer: LibPeerId): Promise<Connection> => {
      const [connection] = getConnections(peer)
      if (connection === undefined) throw new Error(`the relay ${peer} is not connected`)
      return connection
    }
    return {
      ...{ peerId, privateKey, logger, events, registrar, connectionGater, upgrader },
      connectionManager: { getConnections, openConnection },
      peerStore: { merge: async () => undefined, all: async () => [] },
      addressManager: { getAddresses: () => [] },
      transportManager: { listen: async () => undefined },
    } as never
  }
}
