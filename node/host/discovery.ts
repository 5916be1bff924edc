import { createHash } from 'node:crypto'
import type { JoinStatus, PeerId } from '../types.ts'

/** Called again when a peer's addresses change. Returns whether the peer has a live card. */
export type OnFound = (peer: PeerId, addresses: string[]) => boolean

export interface Discovery {
  /** Never rejects: a place that cannot be used finds nobody. */
  start(self: { id: PeerId; addresses: string[] }, onFound: OnFound): Promise<void>
  stop(): Promise<void>
  /** State of the names that we were told to join. */
  joins?(): JoinStatus[]
  /** Resolves when the peers that could be found at the start have been dialled, if that is after `start`. */
  readonly firstLook?: Promise<void> | undefined
}

/** Names a mesh in public without giving its secret away. */
export function tagOf(mesh: string): string {
  return createHash('sha256').update('grapevine rendezvous 1\n').update(mesh).digest('hex').slice(0, 32)
}
