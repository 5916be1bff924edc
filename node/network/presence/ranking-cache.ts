/**
 * Caches the highest-ranked peers of each topic. A full ranking hashes every peer, so the cache updates a ranking from
 * the peers that have changed since. That is enough, because a peer outside the top can only move up when a peer in
 * the top changes.
 */
import { limits } from '../../base/limits.ts'
import type { PeerId, TopicName } from '../../base/types.ts'
import { type Placed, rankReplicas } from './ranking.ts'

export interface RankedPeers {
  all(): Placed[]
  /** Returns undefined if the peer is absent or is a guest. */
  get(peer: PeerId): Placed | undefined
}

interface Ranking {
  readonly count: number
  readonly peers: PeerId[]
  /** The length of `#changed` when the ranking was computed. */
  readonly changes: number
}

export class RankingCache {
  readonly #ranked: RankedPeers
  readonly #rankings = new Map<TopicName, Ranking>()
  #changed: PeerId[] = []

  constructor(ranked: RankedPeers) {
    this.#ranked = ranked
  }

  get size(): number {
    return this.#rankings.size
  }

  top(topic: TopicName, count: number): PeerId[] {
    const known = this.#rankings.get(topic)
    const isUsable = known !== undefined && known.count >= count
    if (isUsable && known.changes === this.#changed.length) return known.peers.slice(0, count)
    const kept = isUsable ? known.count : count
    const contenders = (isUsable ? this.#contenders(known) : undefined) ?? this.#ranked.all()
    const peers = rankReplicas(topic, contenders).slice(0, kept)
    this.#rankings.set(topic, { count: kept, peers, changes: this.#changed.length })
    return peers.slice(0, count)
  }

  /** Call this when a peer joins or leaves, or when its role, zone or storage changes. */
  onChange(peer: PeerId): void {
    if (this.#rankings.size > 0 && this.#changed.push(peer) > limits.rankingChangesMax) this.clear()
  }

  clear(): void {
    this.#rankings.clear()
    this.#changed = []
  }

  /** Returns the only peers that can be in the top now, or undefined if any peer can. */
  #contenders({ peers, changes }: Ranking): Placed[] | undefined {
    const changed = new Set(this.#changed.slice(changes))
    if (peers.some((peer) => changed.has(peer))) return undefined
    return [...peers, ...changed].flatMap((peer) => this.#ranked.get(peer) ?? [])
  }
}
