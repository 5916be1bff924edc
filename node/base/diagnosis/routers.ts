import type { PeerId, Reachability } from '../types.ts'
import type { Facts } from './facts.ts'
import { type Finding, peerText, risk } from './finding.ts'

export function routerFindings(facts: Facts): Finding[] {
  const { status, mesh = [] } = facts
  if (status?.reachability === undefined) return []
  const { id, reachability } = status
  const usesRelays = mesh.find((peer) => peer.id === id)?.friends.some(({ relay }) => relay !== undefined)
  // Only peers that have answered through other friends are known to be running.
  const unreached = reachability.unreached.filter((each) => mesh.some((seen) => seen.id === each.id))
  return [
    ...dialFindings(reachability),
    ...(usesRelays ? relayFindings(reachability.relays, facts) : []),
    ...unreached.map((peer) =>
      risk(
        'peer-unreached',
        `The peer ${peer.name ?? peer.id} is running, but this peer cannot connect to it: ${peer.reason}.`,
        'Forward a port to the peer and restart the peer with --announce, or open the port in the firewall.',
      ),
    ),
  ]
}

function dialFindings({ state, failingAddresses }: Reachability): Finding[] {
  const found: Finding[] = []
  if (state === 'unreachable')
    found.push(
      risk(
        'no-relay',
        'Other peers cannot dial this peer, and it has no relay.',
        'Check that a reachable peer is running. Or forward a port to this peer, and restart it with --announce.',
      ),
    )
  if (failingAddresses !== undefined)
    found.push(
      risk(
        'announce-failing',
        `This peer announces ${failingAddresses.join(', ')}, but another peer could not connect there.`,
        'Check the value of --announce, the forwarded port and the firewall.',
      ),
    )
  return found
}

function relayFindings([first, ...others]: readonly PeerId[], { status, members = [] }: Facts): Finding[] {
  if (first === undefined) return []
  const memberOf = (peer: PeerId | undefined) => members.find(({ id }) => id === peer)
  if (others.length === 0)
    return [
      risk(
        'one-relay',
        `This peer needs relays and has only one relay, ${peerText(memberOf(first) ?? { id: first })}. Its relayed connections end if that relay fails.`,
        'Run a second peer at an address that all sites can reach.',
      ),
    ]
  const zone = memberOf(first)?.zone
  if (zone === undefined || zone === memberOf(status?.id)?.zone) return []
  if (others.some((relay) => memberOf(relay)?.zone !== zone)) return []
  return [
    risk(
      'one-relay-zone',
      `All relays of this peer are in zone ${zone}. Its relayed connections end if that zone fails, which can stop logs.`,
      'Run a peer in another zone at an address that all sites can reach.',
    ),
  ]
}
