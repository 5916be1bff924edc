/**
 * Determines which peers vote in the election of a council, and whether they have reached a quorum. This file does no
 * IO. Comments cite the rules in docs/internals/claims.md.
 */
import { hash } from 'node:crypto'
import { limits } from '../../base/limits.ts'
import type { PeerId } from '../../base/types.ts'
import { memoized } from '../../base/wire/maps.ts'
import type { KnownMember } from '../members/members.ts'
import type { Council, Verdict } from './message.ts'

export interface Election {
  readonly council: Council
  /** The members that this peer knows. */
  readonly known: readonly KnownMember[]
  /** The responses of the peers that have granted the request so far. */
  readonly agreed: ReadonlyMap<PeerId, Verdict>
  isLost(peer: PeerId, hasDisk: boolean): boolean
  /**
   * Whether the election may proceed without this peer although the peer is running, because it cannot be dialled or
   * cannot respond.
   */
  isExcused(peer: PeerId): boolean
}

export interface Electorate {
  readonly peers: readonly PeerId[]
  readonly hasQuorum: boolean
}

export function electorateOf(election: Election): Electorate {
  const { council, agreed, isLost } = election
  const { arbiters, inMemory, away = [] } = council
  // An arbiter that never had a table has forgotten nothing (rule 5).
  const remembers = (peer: PeerId, verdict = agreed.get(peer)) =>
    verdict?.hasTable !== false || (away.includes(peer) && verdict.isRestored === false)
  const able = arbiters.filter((peer) => !isLost(peer, !inMemory.includes(peer)) && remembers(peer))
  if (!isMajority(able.length, arbiters.length)) return wholeCluster(election)
  return { peers: able, hasQuorum: isMajority(able.filter((peer) => agreed.has(peer)).length, arbiters.length) }
}

/** The whole cluster elects the first council, and the successor of a council that has lost its majority (rule 7). */
function wholeCluster({ known, agreed, isLost, isExcused }: Election): Electorate {
  const union = new Map<PeerId, KnownMember>()
  for (const member of [...known, ...[...agreed.values()].flatMap((verdict) => verdict.known ?? [])])
    if (!union.get(member.peer)?.isPresent && !isLost(member.peer, true)) union.set(member.peer, member)
  const members = topRanked([...union.values()])
  const peers = members.map(({ peer }) => peer)
  const hasPresent = members.every(({ peer, isPresent }) => !isPresent || agreed.has(peer) || isExcused(peer))
  // A restored peer may have forgotten that it has elected a council, so it counts only in a unanimous election.
  const sure = peers.filter((peer) => agreed.has(peer) && agreed.get(peer)?.isRestored !== true)
  const isWon = isMajority(sure.length, peers.length) || (peers.length > 0 && peers.every((peer) => agreed.has(peer)))
  return { peers, hasQuorum: hasPresent && isWon }
}

/**
 * Returns the members that vote on behalf of a large cluster. They are chosen by a hash of their ids, so all peers
 * choose the same members.
 */
export function topRanked<T extends { peer: PeerId }>(members: readonly T[]): T[] {
  return rankedByHash(members).slice(0, limits.electorsMax)
}

const rankOf = memoized((peer: PeerId) => hash('sha256', `council\n${peer}`))

export function rankedByHash<T extends { peer: PeerId }>(members: readonly T[]): T[] {
  return members
    .map((member) => ({ member, rank: rankOf(member.peer) }))
    .sort((a, b) => (a.rank < b.rank ? -1 : 1))
    .map(({ member }) => member)
}

export function isMajority(count: number, of: number): boolean {
  return 2 * count > of
}
