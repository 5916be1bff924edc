/**
 * The part of the host that connects peers across the internet: `dial-back` finds out whether this peer is reachable,
 * `circuits` relays connections, `hole-punch` replaces them with direct connections, and `websocket` passes proxies.
 * `node/network/friends` decides when to use each of them. See docs/internals/mesh.md.
 */
import type { Connection } from '@libp2p/interface'
import { within } from '../../../base/async.ts'
import { limits } from '../../../base/limits.ts'
import type { Clock, Random, WideArea } from '../../../base/ports.ts'
import type { PeerId } from '../../../base/types.ts'
import { isOnThisMachine, isRelayed } from '../address.ts'
import type { HostLibp2p } from '../assemble.ts'
import { watchTransport, watchUpgrader } from '../transport.ts'
import { Circuits } from './circuits.ts'
import { answerDialBack, askDialBack, type DialBackRequest, dialBackProtocol } from './dial-back.ts'
import { HolePunch, holePunchProtocol } from './hole-punch.ts'

export interface WideHostOptions {
  libp2p: HostLibp2p
  area: WideArea
  clock: Clock
  random: Random
  addresses(): DialBackRequest
  directConnectionOf(peer: PeerId): Connection | undefined
}

export class WideHost {
  readonly #options: WideHostOptions
  readonly circuits: Circuits
  readonly holePunch: HolePunch
  readonly #stopped = new AbortController()
  #webSockets: Promise<void> | undefined
  #observed: string | undefined

  constructor(options: WideHostOptions) {
    const { libp2p, area, clock, random, directConnectionOf } = options
    const { components, transportManager, watch } = libp2p.services.parts
    this.#options = options
    const upgrader = watchUpgrader(components.upgrader, watch)
    this.circuits = new Circuits({ components, clock, upgrader, load: area.relayLibrary, directConnectionOf })
    this.holePunch = new HolePunch({
      clock,
      random,
      upgrader: components.upgrader,
      transportFor: (address) => transportManager.dialTransportForMultiaddr(address),
      observed: () => this.#observed,
      stopped: this.#stopped.signal,
    })
    libp2p.addEventListener('peer:disconnect', ({ detail }) => this.circuits.onDisconnect(detail))
  }

  async start(): Promise<void> {
    const { libp2p, area, clock } = this.#options
    const server = { clock, probe: area.probe, startRelay: () => this.circuits.startServer() }
    const few = { maxInboundStreams: 2 }
    await libp2p.handle(dialBackProtocol, (stream, connection) => answerDialBack(server, stream, connection), few)
    await libp2p.handle(holePunchProtocol, (stream, connection) => this.holePunch.answer(stream, connection), few)
  }

  /** The public IP address of this peer's router as a multiaddr, if a friend that cannot dial back has reported it. */
  get observed(): string | undefined {
    return this.#observed
  }

  /** Whether this peer opened the connection by dialling an address on another machine, as other peers could too. */
  isDialledRemotely(connection: Connection): boolean {
    const address = connection.remoteAddr.toString()
    return connection.direction === 'outbound' && !isOnThisMachine(address) && this.hasOwnAddress(connection)
  }

  /** False for a relayed or punched connection, whose remote address is not an address at which the peer listens. */
  hasOwnAddress(connection: Connection): boolean {
    return !isRelayed(connection.remoteAddr.toString()) && !this.holePunch.isPunched(connection)
  }

  /** Resolves with whether the friend at the other end can dial this peer. Rejects if the friend does not answer. */
  async isReachableFrom(connection: Connection): Promise<boolean> {
    const { clock, addresses } = this.#options
    const answer = await within(clock, limits.dialTimeoutMs, (signal) => askDialBack(connection, addresses(), signal))
    if (!answer.isReachable) this.#observed = answer.observed ?? this.#observed
    return answer.isReachable
  }

  /** Starts a friend's relay server. A failed dial-back starts that server, so the request lists no addresses. */
  async startRelayAt(connection: Connection): Promise<void> {
    const request = { listen: [], announce: [] }
    await within(this.#options.clock, limits.dialTimeoutMs, (signal) => askDialBack(connection, request, signal))
  }

  loadWebSockets(): Promise<void> {
    const { components, transportManager, watch } = this.#options.libp2p.services.parts
    this.#webSockets ??= this.#options.area
      .webSockets?.()
      .then((create) => transportManager.add(watchTransport(create(components), watch)))
    return this.#webSockets ?? Promise.resolve()
  }

  stop(): Promise<void> {
    this.#stopped.abort(new Error('the host has stopped'))
    return this.circuits.stop()
  }
}
