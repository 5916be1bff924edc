import { createSocket } from 'node:dgram'
import { networkInterfaces } from 'node:os'
import make from 'multicast-dns'

/** The maximum number of networks to query. A machine with many container bridges can have more. */
const networksMax = 32

export interface Network {
  /** Our IP address on this network as a multiaddr prefix, such as `/ip4/192.168.1.20`. */
  at: string
  interface: string
  family: 4 | 6
}

export interface MulticastDns {
  query(questions: { name: string; type: 'PTR' }[]): void
  respond(answers: DnsAnswer[]): void
  on(event: 'query', act: (packet: { questions: { name: string }[] }) => void): void
  on(event: 'response', act: (packet: { answers: DnsAnswer[]; additionals: DnsAnswer[] }) => void): void
  on(event: 'error', act: (error: Error) => void): void
  destroy(done?: () => void): void
}

export interface DnsAnswer {
  type: string
  name: string
  class?: string
  ttl?: number
  data: unknown
}

export function networks(): Network[] {
  const found: Network[] = []
  for (const [name, addresses = []] of Object.entries(networkInterfaces())) {
    const outside = addresses.filter(({ internal }) => !internal)
    const four = outside.find(({ family }) => family === 'IPv4')
    if (four !== undefined) found.push({ at: `/ip4/${four.address}`, interface: four.address, family: 4 })
    // Skip link-local addresses. They need a scope id, which @libp2p/tcp drops.
    const six = outside.find(({ family, address }) => family === 'IPv6' && !address.startsWith('fe80:'))
    if (six?.family !== 'IPv6') continue
    const scope = process.platform === 'win32' ? six.scopeid : name
    found.push({ at: `/ip6/${six.address}`, interface: `::%${scope}`, family: 6 })
  }
  return found.slice(0, networksMax)
}

export function multicastDns({ interface: its, family }: Network): MulticastDns {
  const [type, ip, bind] =
    family === 4 ? (['udp4', '224.0.0.251', '0.0.0.0'] as const) : (['udp6', 'ff02::fb', '::'] as const)
  const socket = createSocket({ type, reuseAddr: true, ipv6Only: family === 6 })
  return make({ type, ip, bind, interface: its, socket }) as unknown as MulticastDns
}
