import { createHash } from 'node:crypto'
import type { JoinStatus, PeerId } from '../../base/types.ts'

/**
 * Called when a peer is discovered, and again when its addresses change. Returns whether we hold a live presence card
 * of the peer.
 */
export type OnFound = (peer: PeerId, addresses: string[]) => boolean

/** Keeps apart the clusters that share a secret only because they belong to one account. */
export interface Separation {
  /** The members of the cluster whose data this peer holds. Empty while it holds none. */
  members(): PeerId[]
  /** Whether the peer was told which cluster to join, and so must not choose one. */
  readonly hasJoin: boolean
  /** Reports a peer of another cluster. The returned function withdraws the report. */
  onApart(peer: PeerId, addresses: string[]): () => void
}

export interface Discovery {
  /** Never rejects. If the discovery mechanism is unavailable, it simply finds no peers. */
  start(self: { id: PeerId; addresses: string[] }, onFound: OnFound): Promise<void>
  stop(): Promise<void>
  /** Returns the status of each DNS name in the `join` option. */
  joins?(): JoinStatus[]
  /** The number of addresses that the DNS name has, and whether one of them is this peer's. */
  readonly list?: { readonly size: number; readonly hasSelf: boolean }
  /**
   * Resolves when the peers of the first lookup have been dialled. Set only if `start` does not wait for that lookup.
   */
  readonly firstLook?: Promise<void> | undefined
}

/** Returns a hash that identifies the cluster in public without revealing the cluster secret. */
export function tagOf(mesh: string): string {
  return createHash('sha256').update('grapevine rendezvous 1\n').update(mesh).digest('hex').slice(0, 32)
}
