/**
 * Finds peers through a DNS name that resolves to all of them, such as a headless service in Kubernetes. Once a peer
 * has been found, `node/network/friends` decides whether to stay connected to it. This file dials a known address again
 * only if the peer that was there has no live presence card, because a different peer may have the address now.
 * Dialling every address on every lookup would never end in a large cluster.
 */
import { isIPv6 } from 'node:net'
import { limits } from '../../base/limits.ts'
import type { Clock, Timer } from '../../base/ports.ts'
import type { JoinStatus, PeerId } from '../../base/types.ts'
import type { Discovery, OnFound } from './discovery.ts'
import type { Host } from './host.ts'
import { TwinError } from './transport.ts'

export interface DnsName {
  name: string
  port: number
}

/** Resolves a name to IP addresses. Rejects if the name has no address. */
export type Lookup = (name: string) => Promise<string[]>

export class DnsDiscovery implements Discovery {
  readonly #name: DnsName
  readonly #host: Pick<Host, 'dial' | 'id' | 'connected'>
  readonly #clock: Clock
  readonly #lookup: Lookup
  /** The peer that was last found at each address, and when. Includes our own address. */
  readonly #known = new Map<string, { peer: PeerId; at: number }>()
  #size = 0
  #failure: string | undefined
  #timer: Timer | undefined
  #onFound: OnFound = () => false
  firstLook: Promise<void> | undefined

  constructor(name: DnsName, host: Pick<Host, 'dial' | 'id' | 'connected'>, clock: Clock, lookup: Lookup) {
    this.#name = name
    this.#host = host
    this.#clock = clock
    this.#lookup = lookup
  }

  async start(_self: unknown, onFound: OnFound): Promise<void> {
    this.#onFound = onFound
    this.firstLook = this.#look()
    const onFailed = this.#clock.tasks.reporting('look up peers')
    this.#timer = this.#clock.every(limits.nameMs, () => void this.#look().catch(onFailed))
  }

  async stop(): Promise<void> {
    this.#timer?.cancel()
    this.#timer = undefined
  }

  get list(): { size: number; hasSelf: boolean } {
    return { size: this.#size, hasSelf: this.#known.values().some(({ peer }) => peer === this.#host.id) }
  }

  joins(): JoinStatus[] {
    const { name, port } = this.#name
    const address = `dns:${name}${port === limits.defaultPort ? '' : `:${port}`}`
    if (this.#failure !== undefined) return [{ address, state: 'failing', failure: this.#failure }]
    const connected = this.#host.connected()
    const isMet = [...this.#known.values()].some(({ peer }) => connected.includes(peer))
    return [{ address, state: isMet ? 'friend' : 'trying' }]
  }

  async #look(): Promise<void> {
    const { name, port } = this.#name
    let failure: string | undefined
    const found = await this.#lookup(name).catch((error): string[] => {
      failure = error.message
      return []
    })
    this.#failure = failure
    const addresses = found
      .slice(0, limits.nameAddressesMax)
      .map((ip) => `/${isIPv6(ip) ? 'ip6' : 'ip4'}/${ip}/tcp/${port}`)
    // A machine can have an address of each IP version.
    const ip6 = found.filter((ip) => isIPv6(ip)).length
    this.#size = Math.max(ip6, found.length - ip6)
    for (const address of this.#known.keys()) if (!addresses.includes(address)) this.#known.delete(address)
    await Promise.all(addresses.map((address) => this.#dial(address)))
  }

  async #dial(address: string): Promise<void> {
    const known = this.#known.get(address)
    const at = this.#clock.now()
    if (known !== undefined) {
      if (known.peer === this.#host.id || this.#host.connected().includes(known.peer)) return
      if (this.#onFound(known.peer, [address]) || at - known.at < limits.nameAgainMs) return
    }
    try {
      const peer = await this.#host.dial(address)
      this.#known.set(address, { peer, at })
      if (peer !== this.#host.id && this.#timer !== undefined) this.#onFound(peer, [address])
    } catch (error) {
      // libp2p refuses to dial our own peer id, which tells us that the address is ours. A `TwinError` means that
      // another process has our identity, and the host has already reported that.
      if (leadsToOurselves(error) || error instanceof TwinError) this.#known.set(address, { peer: this.#host.id, at })
      else this.#known.delete(address)
    }
  }
}

export function leadsToOurselves(error: unknown): boolean {
  return error instanceof Error && /dial self|self dial/i.test(error.message)
}

const dnsNamePattern =
  /^(?=.{1,253}$)[A-Za-z0-9_](?:[A-Za-z0-9_-]*[A-Za-z0-9_])?(?:\.[A-Za-z0-9_](?:[A-Za-z0-9_-]*[A-Za-z0-9_])?)*\.?$/

/** Parses `dns:NAME` or `dns:NAME:PORT`. */
export function parseDnsName(text: string): DnsName | undefined {
  const match = /^dns:([^:]+)(?::(\d{1,5}))?$/.exec(text)
  const [name = '', port] = [match?.[1], Number(match?.[2] ?? limits.defaultPort)]
  return dnsNamePattern.test(name) && port > 0 && port <= 65_535 ? { name, port } : undefined
}
