import { limits } from '../../../base/limits.ts'
import type { PeerId } from '../../../base/types.ts'

/** Stores a value for a member. If the map has too many members, the least recently updated member is evicted. */
export function remember<T>(members: Map<PeerId, T>, peer: PeerId, value: T): void {
  members.delete(peer)
  members.set(peer, value)
  if (members.size > limits.groupMembersMax) members.delete(members.keys().next().value as PeerId)
}
