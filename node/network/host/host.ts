/**
 * Wraps libp2p and owns the connections. Only peers with the same cluster secret can connect. The host never dials on
 * its own initiative, because `node/network/friends` chooses the peers. See docs/internals/mesh.md, "Connections and
 * encryption".
 *
 * - Start-up: assemble, gossipsub, muxer, transport, noise. library and self-test check the libp2p internals.
 * - Dialling: dials, address, deadline, preference.
 * - Streams of frames: link, backpressure.
 * - Routers and proxies: wide.
 * - Finding peers: discovery, implemented by rendezvous, mdns and dns-discovery.
 */

import type { Connection } from '@libp2p/interface'
import { peerIdFromString } from '@libp2p/peer-id'
import { type Multiaddr, multiaddr } from '@multiformats/multiaddr'
import { raceSignal, within } from '../../base/async.ts'
import { GrapevineError } from '../../base/errors.ts'
import { limits } from '../../base/limits.ts'
import type { Clock, Timer } from '../../base/ports.ts'
import type { PeerId } from '../../base/types.ts'
import { interned } from '../../base/wire/maps.ts'
import { SteadyClock } from '../../storage/feed/steady.ts'
import { dialableAddresses, isRelayed, isWebSocket, peerOf, relayOf, withoutPeerId } from './address.ts'
import { assemble, type HostLibp2p, stopAfterFailure, stopLibp2p } from './assemble.ts'
import { DialQueue, type DialQueueOptions } from './dials.ts'
import { GossipTopics } from './gossip-topics.ts'
import { repairGossipStreams } from './gossipsub.ts'
import { LibraryError } from './library.ts'
import type { HostOptions } from './options.ts'
import { isRelayedConnection, isStale, preferredFirst } from './preference.ts'
import type { Traffic, TrafficOf } from './transport.ts'
import { WideHost } from './wide/wide-host.ts'

export type Direction = 'inbound' | 'outbound'
export type Off = () => void

export interface Host {
  readonly id: PeerId
  readonly libp2p: HostLibp2p
  /** Never runs backwards, even if the system clock does, because the timeouts for friends are measured with it. */
  readonly clock: Clock
  /**
   * The gossipsub topics that this peer has joined. Modules add their topics here, and all other topics are ignored.
   */
  readonly gossipTopics: Set<string>
  /** Undefined if the network has no routers to pass, as in most simulations. */
  readonly wide: WideHost | undefined
  /** Whether a peer needs a cluster secret to connect. */
  readonly hasSecret: boolean
  announced(): string[]
  /** Returns the announced addresses, followed by the listen addresses. */
  addresses(): string[]
  /** Sets where the host looks up the addresses of a relay that is not connected yet. */
  setAddressBook(addressesOf: (peer: PeerId) => readonly string[]): void
  connected(): PeerId[]
  /** Returns the preferred connections that run through a relay. */
  relayedConnections(): Connection[]
  /** Returns the connection to a peer. If there are several connections, both sides choose the same one. */
  connectionOf(peer: PeerId): Connection | undefined
  /**
   * Connects to `target`, which is either a multiaddr or the id of a peer that listens at one of `addresses`. Resolves
   * with the peer's id, and does so immediately if the peer is already connected.
   */
  dial(target: PeerId | string, addresses?: readonly string[], timeoutMs?: number): Promise<PeerId>
  /** Opens a direct connection, even if the peer is already connected through a relay. */
  dialDirect(peer: PeerId, addresses: readonly string[]): Promise<void>
  /**
   * Opens a new connection to a peer whose current connection has gone silent. If data arrives on the old connection in
   * the meantime, the old connection is kept instead. `address` is used unless this peer dialled the old connection
   * directly.
   */
  reconnect(peer: PeerId, address: string | undefined): Promise<void>
  hangUp(peer: PeerId): Promise<void>
  onConnect(act: (peer: PeerId) => void): Off
  onDisconnect(act: (peer: PeerId) => void): Off
  /** Returns the total bytes sent and received, including the overhead of encryption and framing. */
  traffic(): Traffic
  /** Returns the bytes received on the current connection to the peer, including the bytes of an incomplete frame. */
  receivedFrom(peer: PeerId): number
  stop(): Promise<void>
}

/**
 * Starts the host. Throws `ListenFailed` if it cannot listen on an address. IPv6 addresses are allowed to fail on a
 * machine without IPv6.
 */
export async function createHost(options: HostOptions): Promise<Host> {
  const traffic: Traffic = { sent: 0, received: 0 }
  const trafficOf: TrafficOf = new WeakMap()
  const gossipTopics = new GossipTopics()
  const libp2p = await assemble({ ...options, traffic, trafficOf, gossipTopics })
  const host = new Libp2pHost(libp2p, options, gossipTopics)
  try {
    await host.start()
  } catch (error) {
    await stopAfterFailure(libp2p)
    if (error instanceof LibraryError) throw error
    // libp2p's error message is a page of stack traces. Extract the one line with the operating system's reason.
    const why = /listen E[^\n]*/.exec(textOf(error))?.[0] ?? textOf(error)
    const message = `cannot listen on ${options.listen.join(', ')}: ${why}; choose a free port (or 0) and an address of this machine`
    throw new GrapevineError('ListenFailed', message, { addresses: [...options.listen] }, error)
  }
  return host
}

class Libp2pHost implements Host {
  readonly id: PeerId
  readonly libp2p: HostLibp2p
  readonly clock: Clock
  readonly gossipTopics: Set<string>
  readonly wide: WideHost | undefined
  readonly #options: HostOptions
  readonly #traffic: Traffic
  readonly #trafficOf: TrafficOf
  readonly #dials: DialQueue
  /** A second queue, because dials in the first queue wait for connections to their relays. */
  readonly #directDials: DialQueue
  #addressBook: (peer: PeerId) => readonly string[] = () => []
  #gossipRepair: Timer | undefined
  readonly #onOpen: (event: CustomEvent<Connection>) => void
  #stopped: Promise<void> | undefined

  constructor(libp2p: HostLibp2p, options: HostOptions, gossipTopics: Set<string>) {
    const { traffic, trafficOf } = libp2p.services.parts.watch
    const { wideArea: area, random } = options.ports
    const clock = new SteadyClock(options.ports.clock)
    this.#options = options
    this.id = interned(libp2p.peerId.toString() as PeerId)
    this.libp2p = libp2p
    this.clock = clock
    this.gossipTopics = gossipTopics
    this.#traffic = traffic
    this.#trafficOf = trafficOf
    const dialling: DialQueueOptions = {
      clock,
      dial: (address, signal) => this.#dialAddress(address, signal),
      receivedFrom: (address) => trafficOf.get(address)?.received,
    }
    this.#dials = new DialQueue(dialling)
    this.#directDials = new DialQueue(dialling)
    const most = (addresses: string[]) => addresses.slice(0, limits.addressesPerCardMax)
    const addresses = () => ({ announce: most(this.announced()), listen: most(this.#listening()) })
    const directConnectionOf = (peer: PeerId) => this.#directConnectionOf(peer)
    this.wide = area && new WideHost({ libp2p, area, clock, random, addresses, directConnectionOf })
    this.#onOpen = ({ detail }) => {
      const peer = detail.remotePeer.toString() as PeerId
      this.#dials.reached(peer, detail.remoteAddr)
      clock.after(limits.duplicateMs, () => this.#closeDuplicates(peer))
    }
  }

  async start(): Promise<void> {
    const { libp2p, clock } = this
    if (this.#options.listen.some(isWebSocket)) await this.wide?.loadWebSockets()
    await this.wide?.start()
    await libp2p.start()
    this.#gossipRepair = repairGossipStreams(libp2p.services.pubsub, clock, () => libp2p.getConnections())
    libp2p.addEventListener('connection:open', this.#onOpen)
  }

  get hasSecret(): boolean {
    return this.#options.mesh !== ''
  }

  addresses(): string[] {
    return [...new Set([...this.announced(), ...this.#listening()])]
  }

  setAddressBook(addressesOf: (peer: PeerId) => readonly string[]): void {
    this.#addressBook = addressesOf
  }

  announced(): string[] {
    return (this.#options.announce ?? []).map((address) => `${multiaddr(withoutPeerId(address))}/p2p/${this.id}`)
  }

  /**
   * Avoids libp2p's `getMultiaddrs`, which omits public addresses until AutoNAT has confirmed them. Grapevine peers do
   * not run AutoNAT.
   */
  #listening(): string[] {
    const known = this.libp2p.services.parts.addressManager.getAddressesWithMetadata()
    const ours = known.filter(({ verified, type }) => verified || type === 'transport')
    return ours.map(({ multiaddr }) => `${multiaddr}/p2p/${this.id}`)
  }

  connected(): PeerId[] {
    // Avoids libp2p's `getPeers`, which parses every peer id again.
    return [...new Set(this.libp2p.getConnections().map(({ remotePeer }) => remotePeer.toString() as PeerId))]
  }

  connectionOf(peer: PeerId): Connection | undefined {
    return this.#preferred(peer)[0]
  }

  relayedConnections(): Connection[] {
    const isPreferred = (each: Connection) => this.connectionOf(each.remotePeer.toString() as PeerId) === each
    return this.libp2p.getConnections().filter((each) => isRelayedConnection(each) && isPreferred(each))
  }

  #directConnectionOf(peer: PeerId): Connection | undefined {
    return this.#preferred(peer).find((connection) => !isRelayedConnection(connection))
  }

  async dial(
    target: PeerId | string,
    addresses: readonly string[] = [],
    timeoutMs: number = limits.dialTimeoutMs,
  ): Promise<PeerId> {
    const wanted = target.startsWith('/')
      ? [multiaddr(target)]
      : dialableAddresses(target as PeerId, addresses, this.addresses().map(withoutPeerId))
    const peer = peerOf(wanted[0] as Multiaddr)
    if (peer !== undefined && this.connectionOf(peer) !== undefined) return peer
    const connection = await within(this.clock, timeoutMs, (signal) => this.#dials.dial(peer, wanted, signal))
    return connection.remotePeer.toString() as PeerId
  }

  async dialDirect(peer: PeerId, addresses: readonly string[]): Promise<void> {
    if (this.#directConnectionOf(peer) !== undefined) return
    const direct = addresses.filter((address) => !isRelayed(address))
    const wanted = dialableAddresses(peer, direct, this.addresses().map(withoutPeerId))
    await within(this.clock, limits.dialTimeoutMs, (signal) => this.#directDials.dial(peer, wanted, signal))
  }

  /** Dials one address directly, bypassing libp2p's dial queue. Only `/dnsaddr` needs that queue, which resolves it. */
  #dialAddress(address: Multiaddr, signal: AbortSignal): Promise<Connection> {
    const { transportManager } = this.libp2p.services.parts
    const { wide } = this
    const text = address.toString()
    const relay = relayOf(text)
    if (wide !== undefined && relay !== undefined) return this.#dialRelayed(wide, relay, address, signal)
    const dial = () => transportManager.dial(address, { signal })
    if (wide !== undefined && isWebSocket(text)) return wide.loadWebSockets().then(dial)
    return transportManager.dialTransportForMultiaddr(address) ? dial() : this.libp2p.dial(address, { signal })
  }

  async #dialRelayed(wide: WideHost, relay: PeerId, address: Multiaddr, signal: AbortSignal): Promise<Connection> {
    if (relay === this.id) throw new Error('its relay is this peer, to which it is not connected')
    const given = withoutPeerId(address.toString())
    const connecting = this.dialDirect(relay, [...(given === '' ? [] : [given]), ...this.#addressBook(relay)])
    await raceSignal(connecting, signal).catch((cause: unknown) => {
      throw new Error(`its relay ${relay} cannot be reached`, { cause })
    })
    return wide.circuits.dial(address, signal)
  }

  async reconnect(peer: PeerId, given: string | undefined): Promise<void> {
    const old = this.connectionOf(peer)
    const isDialled = old?.direction === 'outbound' && this.wide?.hasOwnAddress(old) !== false
    const to = isDialled ? old.remoteAddr.toString() : given
    if (old === undefined || to === undefined) return
    const before = this.#trafficOf.get(old.timeline)?.received
    const address = multiaddr(isRelayed(to) ? to : `${withoutPeerId(to)}/p2p/${peer}`)
    const unreached = new AbortController()
    // Abort early only if no transport connection was made. A peer that accepted the connection may just be busy, and
    // it would report an aborted handshake as a refused peer.
    const calling = this.clock.after(limits.redialEveryMs, () => {
      if (!this.#trafficOf.has(address)) unreached.abort(new Error(`${address} does not answer`))
    })
    try {
      const connection = await within(this.clock, limits.silentMs, (signal) =>
        this.#dialAddress(address, AbortSignal.any([signal, unreached.signal])),
      )
      const isSilent = this.#trafficOf.get(old.timeline)?.received === before
      const useless = isSilent ? old : connection
      useless.abort(new Error('replaced by another connection'))
    } finally {
      calling.cancel()
    }
  }

  async hangUp(peer: PeerId): Promise<void> {
    await within(this.clock, limits.hangUpMs, (signal) => this.libp2p.hangUp(peerIdFromString(peer), { signal }))
  }

  onConnect(act: (peer: PeerId) => void): Off {
    return this.#on('peer:connect', act)
  }

  onDisconnect(act: (peer: PeerId) => void): Off {
    return this.#on('peer:disconnect', act)
  }

  #on(event: 'peer:connect' | 'peer:disconnect', act: (peer: PeerId) => void): Off {
    const listener = ({ detail }: { detail: { toString(): string } }) => act(detail.toString() as PeerId)
    this.libp2p.addEventListener(event, listener)
    return () => this.libp2p.removeEventListener(event, listener)
  }

  traffic(): Traffic {
    return { ...this.#traffic }
  }

  receivedFrom(peer: PeerId): number {
    const connection = this.connectionOf(peer)
    return (connection && this.#trafficOf.get(connection.timeline)?.received) ?? 0
  }

  stop(): Promise<void> {
    this.#stopped ??= this.#stop()
    return this.#stopped
  }

  async #stop(): Promise<void> {
    this.#gossipRepair?.cancel()
    this.#dials.close()
    this.#directDials.close()
    this.libp2p.removeEventListener('connection:open', this.#onOpen)
    await this.wide?.stop()
    await stopLibp2p(this.libp2p)
  }

  #preferred(peer: PeerId): Connection[] {
    // libp2p finds a peer by the text of its id, and parsing that text would cost more than the search.
    return preferredFirst(this.libp2p.getConnections(peer as never), this.id, peer)
  }

  #closeDuplicates(peer: PeerId): void {
    if (this.#stopped !== undefined) return
    const [first, ...others] = this.#preferred(peer)
    for (const connection of others) {
      if (this.id > peer && !isStale(connection, [first as Connection])) continue
      within(this.clock, limits.hangUpMs, (signal) => connection.close({ signal })).catch((error) =>
        connection.abort(error),
      )
    }
  }
}

function textOf(error: unknown): string {
  return error instanceof Error ? error.message : String(error)
}
