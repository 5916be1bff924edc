/** Chooses among several connections to the same peer. */
import type { Connection } from '@libp2p/interface'
import { limits } from '../../base/limits.ts'
import type { PeerId } from '../../base/types.ts'
import { isRelayed } from './address.ts'

/** Returns the open connections to a peer, the preferred connection first. Both sides compute the same order. */
export function preferredFirst(connections: readonly Connection[], self: PeerId, peer: PeerId): Connection[] {
  const lower = self < peer ? 'outbound' : 'inbound'
  const open = connections.filter(({ status, remotePeer }) => status === 'open' && remotePeer.toString() === peer)
  if (open.length < 2) return open
  return open.toSorted(
    (a, b) =>
      Number(isStale(a, open)) - Number(isStale(b, open)) ||
      Number(isRelayedConnection(a)) - Number(isRelayedConnection(b)) ||
      Number(b.direction === lower) - Number(a.direction === lower) ||
      a.timeline.open - b.timeline.open,
  )
}

export function isRelayedConnection({ remoteAddr }: Connection): boolean {
  return isRelayed(remoteAddr.toString())
}

/** Whether a much newer connection to the same peer exists, which means that the peer has lost `connection`. */
export function isStale(connection: Connection, others: readonly Connection[]): boolean {
  return others.some(({ timeline }) => timeline.open - connection.timeline.open > limits.staleMs)
}
