import type { Facts } from './facts.ts'
import { type Finding, risk } from './finding.ts'

const openPort = 'Forward a port to the peer and restart the peer with --announce, or open the port in the firewall.'

export function routerFindings({ status, mesh = [] }: Facts): Finding[] {
  if (status?.reachability === undefined) return []
  const { id, reachability } = status
  const found: Finding[] = []
  if (reachability.state === 'unreachable')
    found.push(
      risk(
        'no-relay',
        'Other peers cannot dial this peer, and it has no relay.',
        'Check that a reachable peer is running. Or forward a port to this peer, and restart it with --announce.',
      ),
    )
  const relayed = mesh.find((peer) => peer.id === id)?.friends.filter(({ relay }) => relay !== undefined) ?? []
  if (relayed.length > 0 && reachability.relays.length === 1)
    found.push(
      risk(
        'one-relay',
        `This peer is behind a router and has only one relay, ${reachability.relays[0]}. Its relayed connections end if that relay fails.`,
        'Run a second peer at an address that all sites can reach.',
      ),
    )
  // Only peers that have answered through other friends are known to be running.
  for (const peer of reachability.unreached.filter((each) => mesh.some((seen) => seen.id === each.id))) {
    const what = `The peer ${peer.name ?? peer.id} is running, but this peer cannot connect to it: ${peer.reason}.`
    found.push(risk('peer-unreached', what, openPort))
  }
  return found
}
