/** Finds peers that cannot dial each other because one has only IPv4 addresses and the other only IPv6 addresses. */
import type { Card } from '../presence/card.ts'

type Addressed = Pick<Card, 'addresses'>

// The patterns exclude loopback and IPv6 link-local addresses. A `/dns/` name may resolve to IPv4 and IPv6.
const ipv4 = /^\/(dns4?\/|ip4\/(?!127\.))/
const ipv6 = /^\/(dns6?\/|ip6\/(?!::1\/|fe80:))/

export function ipVersionOf({ addresses }: Addressed): 4 | 6 | 'both' | undefined {
  const hasIpv4 = addresses.some((address) => ipv4.test(address))
  if (addresses.some((address) => ipv6.test(address))) return hasIpv4 ? 'both' : 6
  return hasIpv4 ? 4 : undefined
}

export function needsDualStackRelay(own: Addressed, others: Iterable<Addressed>): boolean {
  const version = ipVersionOf(own)
  if (typeof version !== 'number') return false
  for (const card of others) if (ipVersionOf(card) === (version === 4 ? 6 : 4)) return true
  return false
}
