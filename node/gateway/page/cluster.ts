/** Polls the state of the cluster's peers for the web console, and looks up a peer's name by its id. */
import type { ClusterInventory, Member, MeshPeer, PeerId } from '../../base/types.ts'
import { lastPolled, usePolled } from './state.ts'
import { shortId } from './text.ts'

export interface SeenPeer extends MeshPeer {
  /** The number of consecutive polls that the peer has not answered. */
  missed?: number
}

/**
 * A peer to display. `member` is set if the peer is a member of the cluster, and `seen` is set if the peer has answered
 * a recent poll. A guest has only `seen`.
 */
export interface KnownPeer {
  id: PeerId
  member: Member | undefined
  seen: SeenPeer | undefined
}

export const meshEveryMs = 2_000
const [membersPath, meshPath] = ['/v1/peers', '/v1/mesh?timeoutMs=1500']
/** A peer that misses more polls than this is dropped from the list. */
const missedMax = 2

export const useMembers = () => usePolled<Member[]>(membersPath, 4_000)

/**
 * Polls the state of all peers. Use this only in views that show the result, because every peer of the cluster has to
 * answer each poll.
 */
export const useMesh = () => usePolled(meshPath, meshEveryMs, withSlowPeers)

function withSlowPeers(found: SeenPeer[], before: SeenPeer[] = []): SeenPeer[] {
  const here = new Set<string>(found.map(({ id }) => id))
  const linked = new Set<string>(found.flatMap(({ friends }) => friends.map(({ id }) => id)))
  // A peer that has missed this poll stays in the list for a while, provided that another peer is connected to it.
  const slow = before.filter(({ id, missed = 0 }) => !here.has(id) && linked.has(id) && missed < missedMax)
  return [...found, ...slow.map((peer) => ({ ...peer, missed: (peer.missed ?? 0) + 1 }))]
}

/** Returns all members, including absent members, and the guests. */
export function useKnownPeers(): KnownPeer[] | undefined {
  const [members, mesh] = [useMembers(), useMesh()]
  if (members === undefined && mesh === undefined) return undefined
  const ids = new Set([...(members ?? []), ...(mesh ?? [])].map(({ id }) => id))
  return [...ids].map((id) => ({
    id,
    member: members?.find((each) => each.id === id),
    seen: mesh?.find((each) => each.id === id),
  }))
}

/**
 * Returns the name of a peer, or its shortened id if the name is unknown. If several peers have the same name, the
 * result is `NAME (SHORT_ID)`. That can happen because the default name is the host name.
 */
export function peerLabel(id: string): string {
  const members = lastPolled<Member[]>(membersPath) ?? []
  const listed = lastPolled<ClusterInventory>('/v1/inventory')?.peers ?? []
  const peers = [...members, ...(lastPolled<SeenPeer[]>(meshPath) ?? []), ...listed]
  const name = peers.find((each) => each.id === id && each.name)?.name
  if (name === undefined) return shortId(id)
  // If the peer is a member of the cluster, ignore guests with the same name. Otherwise the member's label would change
  // whenever such a guest connects or disconnects.
  const rivals = members.some((each) => each.id === id) ? members : peers
  return rivals.some((each) => each.name === name && each.id !== id) ? `${name} (${shortId(id)})` : name
}
