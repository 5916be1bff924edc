import type { JoinStatus, PeerStatus } from '../types.ts'
import type { Facts } from './facts.ts'
import { type Finding, risk, wrong } from './finding.ts'

/** A running peer with another secret dials again within this time, because its back-off is at most 30 seconds. */
const retryMs = 45_000
const otherVersion = /protocol version/
const sameRelease = 'Stop all peers, those in memory first, and start them with the same release.'
const isLoopback = (address: string) => /^\/ip4\/127\.|^\/ip6\/::1\//.test(address)

export function connectionFindings({ status, mesh = [], at }: Facts): Finding[] {
  if (status === undefined) return []
  // A peer with a connection is part of the cluster, so an unreachable address may belong to a retired peer.
  const unreached = status.friends > 0 ? risk : wrong
  // The peer at an address may have connected by itself since the last dial failed.
  const friends = mesh.find(({ id }) => id === status.id)?.friends.map(({ id }) => id) ?? []
  const connected = mesh.flatMap(({ id, addresses }) => (friends.includes(id) ? addresses.map(withoutId) : []))
  const failing = status.joins.filter(({ state, address }) => state === 'failing' && !connected.includes(address))
  const found = [
    ...versionFindings(status, at),
    ...secretFindings(status, at),
    ...failing.map((join) => joinFinding(join, unreached)),
  ]
  if (status.friends > 0 || found.length > 0) return found
  // A member that waits for other members needs those, and no new peer.
  if (status.waiting !== undefined && status.joins.length === 0) return []
  const joinsRemote = status.joins.some(({ address }) => !isLoopback(address))
  if (mesh.length > 1 || !joinsRemote || !status.addresses.every(isLoopback)) return [aloneFinding(status)]
  return [
    aloneFinding(status),
    wrong(
      'loopback-only',
      'This peer joins peers on other machines, but they cannot connect to it, because it listens only on loopback.',
      'Restart the peer with --listen /ip4/0.0.0.0/tcp/4001 and a cluster secret in GRAPEVINE_MESH.',
    ),
  ]
}

/** A refusal that has not recurred has lost its cause. */
function recentRefusals(
  { troubles, joins }: PeerStatus,
  at: number,
  cause: RegExp,
): { address: string; reason: string }[] {
  const isJoined = (refused: string) =>
    joins.some(({ address, state }) => state === 'friend' && withoutId(address) === withoutId(refused))
  return troubles
    .flatMap((each) => (each.type === 'refused' && at - each.time < retryMs ? each : []))
    .filter(({ address, reason }) => cause.test(reason) && !isJoined(address))
}

function versionFindings(status: PeerStatus, at: number): Finding[] {
  const last = recentRefusals(status, at, otherVersion).at(-1)
  if (last === undefined) return []
  return [
    wrong(
      'other-protocol-version',
      `The peer at ${last.address} runs another release, so the two peers refuse each other.`,
      sameRelease,
    ),
  ]
}

function secretFindings(status: PeerStatus, at: number): Finding[] {
  const recent = recentRefusals(status, at, /secret/)
  const [certain, last] = [recent.findLast(({ reason }) => !isAmbiguous(reason)), recent.at(-1)]
  if (certain !== undefined)
    return [
      wrong(
        'other-mesh-secret',
        `The peer at ${certain.address} ${certain.reason}.`,
        'This is expected if a rotation of the secret has locked out one of the two peers. Otherwise, start both peers with the same cluster secret in GRAPEVINE_MESH, or join with an invite from `grapevine invite`.',
      ),
    ]
  if (last === undefined) return []
  return [
    risk(
      'handshake-broke-off',
      `A peer at ${last.address.replace(/\/tcp\/.*/, '')} began to connect, and broke off. It probably has another cluster secret.`,
      'If this finding stays, run `grapevine doctor` on that peer, which knows the reason.',
    ),
  ]
}

const withoutId = (address: string) => address.replace(/\/p2p\/\w+$/, '')

/** An incoming handshake also fails on bytes from a program that is no peer. */
function isAmbiguous(reason: string): boolean {
  return /broke off/.test(reason)
}

function aloneFinding({ joins, settings }: PeerStatus): Finding {
  if (joins.length > 0 || settings.discover)
    return risk(
      'alone',
      'This peer has found no other peer, so records are not replicated.',
      'Start a second peer with its own data directory, not with a copy of this one. On another machine, run `GRAPEVINE_JOIN=INVITE grapevine up` with the invite that `grapevine invite` prints here.',
    )
  return risk(
    'told-nobody',
    'This peer was started with --no-discovery and knows no other peer, so records are not replicated.',
    'Restart the peer without --no-discovery, or set GRAPEVINE_JOIN to the invite that `grapevine invite` prints on another peer.',
  )
}

function joinFinding({ address, failure = '' }: JoinStatus, finding: typeof risk): Finding {
  const ifRetired = 'If that peer no longer exists, take its address out of --join.'
  if (otherVersion.test(failure))
    return wrong('join-other-version', `This peer cannot join ${address}, which runs another release.`, sameRelease)
  if (/ECONNREFUSED/.test(failure))
    return finding(
      'join-refused',
      `No peer is listening at ${address}.`,
      `Check that the peer is running and uses that port: \`grapevine invite\` on its machine prints its addresses. ${ifRetired}`,
    )
  if (/timed? ?out|abort|EHOSTUNREACH|ENETUNREACH/i.test(failure))
    return finding(
      'join-unreachable',
      `The peer at ${address} does not respond.`,
      `Check the address and any firewall, and check that the peer does not listen only on loopback (--listen). ${ifRetired}`,
    )
  return finding(
    'join-failing',
    `This peer cannot join ${address}: ${failure}.`,
    /secret/.test(failure)
      ? 'Check the address, and start both peers with the same cluster secret in GRAPEVINE_MESH.'
      : `Check the address, and check that a peer of this cluster is running there. ${ifRetired}`,
  )
}
