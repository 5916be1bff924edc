import { type Multiaddr, multiaddr } from '@multiformats/multiaddr'
import { limits } from '../../base/limits.ts'
import type { PeerId } from '../../base/types.ts'

const addressesMax = 3 * limits.addressesPerCardMax

/**
 * Returns the addresses at which `peer` can be dialled, and throws if there are none. `own` lists our own listen
 * addresses, which are left out. Another peer may announce the same address, such as 127.0.0.1 or a container bridge,
 * and dialling that address would only reach ourselves.
 */
export function dialableAddresses(
  peer: PeerId,
  addresses: readonly string[],
  own: readonly string[] = [],
): Multiaddr[] {
  const found: Multiaddr[] = []
  const others = addresses.filter((text) => !own.includes(withoutPeerId(text)))
  for (const text of others.slice(0, addressesMax)) {
    const address = addressOf(text)
    if (address === undefined) continue
    const named = peerOf(address)
    if (named === undefined) found.push(address.encapsulate(`/p2p/${peer}`))
    else if (named === peer) found.push(address)
  }
  if (found.length === 0 && others.length < addresses.length)
    throw new Error(`the known address of peer ${peer} now belongs to this peer: get a new invite`)
  if (found.length === 0) throw new Error(`no address is known for peer ${peer}`)
  return found
}

export function addressOf(text: string): Multiaddr | undefined {
  try {
    return multiaddr(text)
  } catch {
    // Each protocol of an address has its own parser and its own errors, which all mean an invalid address.
    return undefined
  }
}

export function isLoopback(text: string): boolean {
  const [first] = addressOf(text)?.getComponents() ?? []
  const value = first?.value ?? ''
  return (
    (first?.name === 'ip4' && value.startsWith('127.')) ||
    (first?.name === 'ip6' && value === '::1') ||
    value === 'localhost' ||
    first?.name === 'memory'
  )
}

/** Unlike `isLoopback`, this is false in the simulator, where every peer has its own machine. */
export function isOnThisMachine(text: string): boolean {
  return isLoopback(text) && !text.startsWith('/memory/')
}

export function isWebSocket(text: string): boolean {
  return !isRelayed(text) && /\/wss?(\/|$)/.test(text)
}

export function isRelayed(text: string): boolean {
  return text.includes('/p2p-circuit')
}

/** The address leaves out the relay's own addresses, because every peer has them from the relay's presence card. */
export function relayedAddress(relay: PeerId, peer: PeerId): string {
  return `/p2p/${relay}/p2p-circuit/p2p/${peer}`
}

export function relayOf(text: string): PeerId | undefined {
  return /\/p2p\/(\w+)\/p2p-circuit/.exec(text)?.[1] as PeerId | undefined
}

export function peerOf(address: Multiaddr): PeerId | undefined {
  return address.getComponents().findLast((part) => part.name === 'p2p')?.value as PeerId | undefined
}

export function withoutPeerId(address: string): string {
  return address.split('/p2p/', 1)[0] ?? ''
}

/** Returns the host part of a multiaddr, such as `/ip4/192.168.1.20`. */
export function machineOf(address: string): string {
  return address.split(/\/(?:tcp|p2p)\//, 1)[0] ?? ''
}

/**
 * Returns `addresses` with the address of the current connection first. An inbound connection does not come from the
 * peer's listen port, so in that case the peer's listen address on the same machine comes first.
 */
export function connectedFirst(peer: PeerId, remote: Multiaddr, addresses: readonly string[]): string[] {
  const relay = relayOf(remote.toString())
  const connected = relay ? relayedAddress(relay, peer) : `${withoutPeerId(remote.toString())}/p2p/${peer}`
  const first =
    addresses.find((address) => address === connected) ??
    addresses.find((address) => !relay && machineOf(address) === machineOf(connected)) ??
    connected
  return [first, ...addresses.filter((address) => address !== first)]
}
