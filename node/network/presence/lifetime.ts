/** Decides how often a peer renews its card, and how long the card is valid. See docs/internals/mesh.md. */
import { limits } from '../../base/limits.ts'
import type { Card } from './card.ts'

export type Lifetime = Pick<Card, 'ttlMs' | 'longTtlMs'>

const renewalsMissedMax = 3

/** The renewal period of an ordinary card, for a peer that holds `cards` cards of other peers. */
export function renewMsOf(cards: number): number {
  return limits.cardRenewMs + limits.cardRenewPerPeerMs * cards
}

/** The renewal period of a long-lived card. It grows with the mesh, so the whole mesh renews at a constant rate. */
export function longRenewMsOf(cards: number, members: number): number {
  return renewMsOf(cards) + limits.longCardRenewPerPeerMs * (members - limits.smallMeshPeersMax)
}

export function lifetimeOf(renewMs: number, isLong: boolean): Lifetime {
  const ms = renewalsMissedMax * renewMs
  const ttlMs = Math.min(limits.cardTtlMsMax, ms)
  return isLong ? { ttlMs, longTtlMs: Math.min(limits.longCardTtlMsMax, ms) } : { ttlMs }
}

export function isLongLived(card: Lifetime | undefined): boolean {
  return card?.longTtlMs !== undefined
}

export function validMsOf({ ttlMs, longTtlMs }: Lifetime): number {
  return longTtlMs ?? ttlMs
}

/** How long a suspected peer has to issue a new card. Many peers may have to answer at once, as after a partition. */
export function suspicionMsOf(cards: number): number {
  return limits.suspicionMs + limits.suspicionPerPeerMs * cards
}
