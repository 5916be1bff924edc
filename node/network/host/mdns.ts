/**
 * Finds peers in the local networks by multicast DNS (github.com/libp2p/specs, discovery/mdns). This file queries each
 * network interface separately, whereas @libp2p/mdns 12 uses only the interface with the default route.
 */
import { limits } from '../../base/limits.ts'
import type { Timer } from '../../base/ports.ts'
import type { PeerId } from '../../base/types.ts'
import { addressOf, isLoopback, machineOf, peerOf } from './address.ts'
import { type Discovery, type OnFound, tagOf } from './discovery.ts'
import type { Host } from './host.ts'
import { type DnsAnswer, type MulticastDns, multicastDns, type Network, networks } from './multicast-dns.ts'

const networksMs = 2_000
const textBytesMax = 255
const addressPrefix = 'dnsaddr='

export class MdnsDiscovery implements Discovery {
  readonly #service: string
  readonly #host: Host
  readonly #sockets = new Map<string, MulticastDns>()
  readonly #timers: Timer[] = []
  #onFound: OnFound = () => false

  constructor(mesh: string, host: Host) {
    this.#service = `_grapevine-${tagOf(mesh)}._udp.local`
    this.#host = host
  }

  async start(_self: unknown, onFound: OnFound): Promise<void> {
    const { clock } = this.#host
    this.#onFound = onFound
    this.#updateNetworks()
    const askAll = () => {
      for (const dns of this.#sockets.values()) this.#ask(dns)
    }
    this.#timers.push(
      clock.every(networksMs, () => this.#updateNetworks()),
      clock.every(limits.multicastMs, askAll),
    )
  }

  async stop(): Promise<void> {
    for (const timer of this.#timers.splice(0)) timer.cancel()
    const all = [...this.#sockets.values()]
    this.#sockets.clear()
    await Promise.all(all.map((dns) => new Promise<void>((resolve) => dns.destroy(resolve))))
  }

  #updateNetworks(): void {
    const there = new Map(networks().map((network) => [JSON.stringify(network), network]))
    for (const [key, dns] of this.#sockets) {
      if (there.has(key)) continue
      this.#sockets.delete(key)
      dns.destroy()
    }
    for (const [key, network] of there) if (!this.#sockets.has(key)) this.#sockets.set(key, this.#open(network))
  }

  #open(network: Network): MulticastDns {
    const dns = multicastDns(network)
    dns.on('query', ({ questions }) => {
      if (!questions.some(({ name }) => name === this.#service)) return
      const answers = answersOf(this.#service, this.#host, network)
      if (answers.length > 0) dns.respond(answers)
    })
    dns.on('response', ({ answers, additionals }) => this.#onResponse([...answers, ...additionals]))
    // Ignore errors. Another program may own the port, or the network may have disappeared.
    dns.on('error', () => undefined)
    this.#ask(dns)
    return dns
  }

  #ask(dns: MulticastDns): void {
    dns.query([{ name: this.#service, type: 'PTR' }])
  }

  #onResponse(answers: DnsAnswer[]): void {
    if (!answers.some(({ type, name }) => type === 'PTR' && name === this.#service)) return
    const addresses = answers
      .filter(({ type, name }) => type === 'TXT' && name.endsWith(`.${this.#service}`))
      .flatMap(({ data }) => data)
      .map(String)
      .filter((text) => text.startsWith(addressPrefix))
      .map((text) => text.slice(addressPrefix.length))
      .slice(0, limits.addressesPerCardMax)
    const peer = addresses.map(peerNamedIn).find((found) => found !== undefined)
    if (peer !== undefined && peer !== this.#host.id) this.#onFound(peer, addresses)
  }
}

function peerNamedIn(text: string): PeerId | undefined {
  const address = addressOf(text)
  return address && peerOf(address)
}

function answersOf(service: string, host: Pick<Host, 'id' | 'addresses'>, network: Network): DnsAnswer[] {
  const name = `${host.id}.${service}`
  const texts = addressesFor(network, host.addresses())
    .map((address) => addressPrefix + address)
    .filter((text) => text.length <= textBytesMax)
    .slice(0, limits.addressesPerCardMax)
  if (texts.length === 0) return []
  const common = { class: 'IN', ttl: 120 }
  return [
    { type: 'PTR', name: service, data: name, ...common },
    { type: 'TXT', name, data: texts, ...common },
  ]
}

/**
 * Returns the addresses to announce on a network. libp2p does not list self-assigned addresses (169.254…). So if no
 * listen address belongs to the network, the port of the loopback address is announced with our IP address on that
 * network.
 */
export function addressesFor({ at }: Network, addresses: readonly string[]): string[] {
  const outside = addresses.filter((address) => !isLoopback(address))
  const here = outside.filter((address) => machineOf(address) === at)
  const instead =
    here.length > 0 ? [] : addresses.filter(isLoopback).map((address) => address.replace(machineOf(address), at))
  return [...new Set([...here, ...instead, ...outside])]
}
