/** An in-memory libp2p transport that behaves like TCP. See docs/internals/simulator.md, "The simulated world". */

import type {
  Connection,
  CreateListenerOptions,
  DialTransportOptions,
  Listener,
  ListenerEvents,
  MultiaddrConnection,
} from '@libp2p/interface'
import { serviceCapabilities, type Transport, TypedEventEmitter, transportSymbol } from '@libp2p/interface'
import { type Multiaddr, multiaddr } from '@multiformats/multiaddr'
import { ConnectionEnd, type ConnectionInit } from './connection.ts'
import type { Rng } from './random.ts'
import type { Actor, VirtualTime, VirtualTimer } from './time.ts'

/** TCP's initial timeout before it retries a connection attempt, as on Linux. The timeout doubles with each retry. */
const firstCallMs = 1_000
/** With more jitter, the rarer heartbeats of an idle world would count as silence. */
const soundJitterMs = 400

/** One direction of a simulated link. */
export interface LinkQuality {
  delayMs: number
  jitterMs: number
  bytesPerSecond: number
  /** The fraction of packets that are lost. TCP sends a lost packet again, so a loss only delays the connection. */
  loss?: number
}

export interface NetworkOptions {
  time: VirtualTime
  random: Rng
  quality: LinkQuality
  /** The sender must wait when this many bytes are in flight on a connection. */
  bufferBytes?: number
  resetAfterMs?: number
}

/** A simulated process, from start to end. It listens at `/memory/NAME`, and for links at `/memory/NAME:links`. */
export type SimHost = Actor

interface Listening {
  host: SimHost
  accept(connection: MultiaddrConnection): void
}

export class SimNetwork {
  readonly time: VirtualTime
  readonly random: Rng
  readonly bufferBytes: number
  readonly resetAfterMs: number
  quality: LinkQuality
  bytes = 0
  peakInFlight = 0
  onArrive: ((from: string, to: string, bytes: Uint8Array) => void) | undefined
  /** Called for each new connection. The function that it returns is called when an end of the connection closes. */
  onConnect: ((from: string, to: string) => () => void) | undefined
  /** A hook that can modify outgoing bytes in place, to simulate a hostile peer. */
  onSend: ((from: string, to: string, bytes: Uint8Array) => void) | undefined
  /** The hosts that can dial, but cannot be dialled. Their routers change ports, so hole punching fails. */
  readonly behindRouters = new Set<string>()
  readonly #listening = new Map<string, Listening>()
  readonly #ends = new Set<ConnectionEnd>()
  #cut: (from: string, to: string) => boolean = () => false
  #qualityOf: (from: string, to: string) => Partial<LinkQuality> = () => ({})

  constructor({ time, random, quality, bufferBytes = 256 * 1024, resetAfterMs = 30_000 }: NetworkOptions) {
    this.time = time
    this.random = random
    this.quality = quality
    this.bufferBytes = bufferBytes
    this.resetAfterMs = resetAfterMs
  }

  /** Replaces the set of cut links. Links that are no longer cut deliver the data that they held back. */
  setCut(cut: (from: string, to: string) => boolean): void {
    this.time.onActivity()
    this.#cut = cut
    for (const end of [...this.#ends]) end.onLinkChange()
  }

  setQuality(qualityOf: (from: string, to: string) => Partial<LinkQuality>): void {
    this.#qualityOf = qualityOf
  }

  isCut(from: string, to: string): boolean {
    return this.#cut(from, to)
  }

  /** Whether the link delivers all data, and at a nearly constant delay. */
  isSound(from: string, to: string): boolean {
    const { loss = 0, jitterMs } = this.qualityOf(from, to)
    return !this.isCut(from, to) && loss === 0 && jitterMs <= soundJitterMs
  }

  qualityOf(from: string, to: string): LinkQuality {
    return { ...this.quality, ...this.#qualityOf(from, to) }
  }

  /** Closes all connections between two hosts with an error, as a router with a full table does. */
  reset(a: string, b: string): void {
    this.time.onActivity()
    for (const end of [...this.#ends]) if (end.from === a && end.to === b) end.breakNow()
  }

  /** Silently drops all further data on the connections between two hosts, as if a router had forgotten them. */
  silence(a: string, b: string): void {
    this.time.onActivity()
    for (const end of [...this.#ends]) {
      if (end.from !== a || end.to !== b) continue
      end.goSilent()
      end.other?.goSilent()
    }
  }

  /** Returns the open connections as [dialler, listener] pairs. */
  connections(): [string, string][] {
    return [...this.#ends].filter((end) => end.direction === 'outbound').map((end) => [end.from, end.to])
  }

  /** Ends a host's connections. `killed` resets them. After `power`, the other side is not notified. */
  crash(host: SimHost, how: 'killed' | 'power'): void {
    host.dead = true
    for (const [name, { host: its }] of this.#listening) if (its.name === host.name) this.#listening.delete(name)
    for (const end of [...this.#ends]) {
      if (end.from !== host.name) continue
      this.#ends.delete(end)
      if (how === 'killed') end.resetOther()
      else end.other?.goSilent()
    }
  }

  /** @internal */
  transport(
    host: SimHost,
  ): (components: { logger: { forComponent(name: string): ConnectionInit['log'] } }) => Transport {
    return (components) => {
      const log = components.logger.forComponent('grapevine:sim')
      return {
        [transportSymbol]: true,
        [Symbol.toStringTag]: 'grapevine/sim',
        [serviceCapabilities]: ['@libp2p/transport'],
        dial: (address, options) =>
          this.#dial(host, address, options as DialTransportOptions & { signal?: AbortSignal }, log),
        createListener: (options) => this.#listener(host, options, log),
        listenFilter: (addresses) => addresses,
        dialFilter: (addresses) => addresses.filter((address) => nameOf(address) !== undefined),
      } as Transport
    }
  }

  /**
   * Resolves if the address accepts a connection from the host.
   * @internal
   */
  async probe(host: SimHost, address: Multiaddr, signal: AbortSignal): Promise<void> {
    await this.#handshake(host, nameOf(address) ?? '', signal)
  }

  async #dial(
    host: SimHost,
    address: Multiaddr,
    options: DialTransportOptions & { signal?: AbortSignal },
    log: ConnectionInit['log'],
  ): Promise<Connection> {
    const name = nameOf(address)
    if (name === undefined) throw new Error('not an address in this network')
    await this.#handshake(host, name, options.signal)
    const listening = this.#listening.get(name)
    if (listening === undefined || host.dead) throw new Error(`connection refused by ${name}`)
    const here = new ConnectionEnd(this, { log, remoteAddr: address, direction: 'outbound' }, host, listening.host)
    const there = new ConnectionEnd(
      this,
      { log, remoteAddr: multiaddr(`/memory/${host.name}`), direction: 'inbound' },
      listening.host,
      host,
    )
    here.other = there
    there.other = here
    this.#ends.add(here).add(there)
    for (const end of [here, there]) end.addEventListener('close', () => this.#ends.delete(end))
    const onClose = this.onConnect?.(host.name, listening.host.name)
    if (onClose !== undefined) for (const end of [here, there]) end.addEventListener('close', onClose)
    this.time.as(listening.host, () => listening.accept(there))
    try {
      return await options.upgrader.upgradeOutbound(here, options)
    } catch (error) {
      here.abort(error instanceof Error ? error : new Error(String(error)))
      throw error
    }
  }

  /**
   * Simulates the TCP handshake, which takes one round trip. The connection is refused if the host is not listening.
   * While the link is cut in either direction, or a router drops it, the handshake is retried with TCP's back-off.
   */
  #handshake(host: SimHost, name: string, signal: AbortSignal | undefined): Promise<void> {
    return new Promise((resolve, reject) => {
      const abandon = () => {
        this.time.clear(timer)
        reject(signal?.reason instanceof Error ? signal.reason : new Error('the dial was abandoned'))
      }
      const end = () => {
        signal?.removeEventListener('abort', abandon)
        if (this.#listening.has(name)) resolve()
        else reject(new Error(`connection refused by ${name}`))
      }
      const call = (pauseMs: number): VirtualTimer => {
        const to = name.replace(/:links$/, '')
        if (!this.behindRouters.has(to) && !this.isCut(host.name, to) && !this.isCut(to, host.name))
          return this.time.set(end, this.delay(host.name, to) + this.delay(to, host.name))
        return this.time.set(() => {
          timer = call(2 * pauseMs)
        }, pauseMs)
      }
      let timer = call(firstCallMs)
      if (signal?.aborted) abandon()
      else signal?.addEventListener('abort', abandon, { once: true })
    })
  }

  #listener(host: SimHost, options: CreateListenerOptions, log: ConnectionInit['log']): Listener {
    const emitter = new TypedEventEmitter<ListenerEvents>()
    const controller = new AbortController()
    let address: Multiaddr | undefined
    const name = () => (address && nameOf(address)?.endsWith(':links') ? `${host.name}:links` : host.name)
    return Object.assign(emitter, {
      listen: async (at: Multiaddr) => {
        address = at
        const accept = (connection: MultiaddrConnection) => {
          options.upgrader.upgradeInbound(connection, { signal: controller.signal }).catch((error) => {
            log('inbound upgrade failed - %e', error)
            connection.abort(error)
          })
        }
        this.#listening.set(name(), { host, accept })
        queueMicrotask(() => emitter.safeDispatchEvent('listening'))
      },
      getAddrs: () => (address === undefined ? [] : [address]),
      updateAnnounceAddrs: () => undefined,
      close: async () => {
        if (this.#listening.get(name())?.host === host) this.#listening.delete(name())
        controller.abort()
        queueMicrotask(() => emitter.safeDispatchEvent('close'))
      },
    }) as unknown as Listener
  }

  delay(from: string, to: string): number {
    const { delayMs, jitterMs } = this.qualityOf(from, to)
    return delayMs + jitterMs * this.random.float()
  }
}

function nameOf(address: Multiaddr): string | undefined {
  const [first] = address.getComponents()
  return first?.name === 'memory' ? first.value : undefined
}
