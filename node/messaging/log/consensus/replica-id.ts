/**
 * A replica's id consists of its peer id and the random id of its data directory. A peer whose disk was wiped therefore
 * gets a new replica id. It must not vote as the old replica, because it has forgotten that replica's earlier votes.
 */
import type { PeerId } from '../../../base/types.ts'
import { WireError } from '../../../base/wire/error.ts'
import { publicKeyOf } from '../../../base/wire/key.ts'
import { interned, memoized } from '../../../base/wire/maps.ts'

declare const brand: unique symbol
export type ReplicaId = string & { readonly [brand]: 'ReplicaId' }

const shape = /^[A-Za-z0-9]{40,64}\/[0-9a-f]{16}$/

export function replicaIdOf(peer: PeerId, folder: string): ReplicaId {
  return interned(`${peer}/${folder}` as ReplicaId)
}

export const peerOf = memoized((replica: ReplicaId) => interned(replica.slice(0, replica.indexOf('/')) as PeerId))

/** Validates a replica id that another peer sent. Throws `WireError`. */
export function readReplicaId(text: string): ReplicaId {
  if (!shape.test(text)) throw new WireError('invalid replica id')
  publicKeyOf(peerOf(text as ReplicaId))
  return interned(text as ReplicaId)
}
