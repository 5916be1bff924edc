/** Ranks peers as the replicas of a topic. See docs/internals/topics.md, "Placement". */
import { hash } from 'node:crypto'
import type { PeerId, TopicName } from '../../base/types.ts'
import type { Card } from './card.ts'

export type Placed = Pick<Card, 'peer' | 'zone' | 'storage'>

/**
 * Sorts peers by rendezvous hashing, highest rank first. All peers that hold the same cards compute the same order.
 */
export function rankByHash(topic: TopicName, peers: readonly PeerId[]): PeerId[] {
  return peers
    .map((peer) => ({ peer, rank: hash('sha256', `${peer}\n${topic}`) }))
    .sort((a, b) => (a.rank < b.rank ? 1 : -1))
    .map(({ peer }) => peer)
}

/**
 * Returns the peers in the order in which they become replicas of the topic. Peers with a disk come before peers in
 * memory.
 */
export function rankReplicas(topic: TopicName, cards: readonly Placed[]): PeerId[] {
  const hasDisks = cards.some(({ storage }) => storage === 'disk')
  const tiers = Object.groupBy(cards, ({ storage }) => (hasDisks && storage === 'memory' ? 'last' : 'first'))
  return [tiers.first ?? [], tiers.last ?? []].flatMap((tier) => {
    const ranked = rankByHash(
      topic,
      tier.map(({ peer }) => peer),
    )
    return spreadOverZones(ranked, tier)
  })
}

/**
 * Returns the best peer of each zone, then the second best of each zone, and so on. A peer without a zone counts as a
 * zone of its own.
 */
function spreadOverZones(ranked: PeerId[], cards: readonly Placed[]): PeerId[] {
  if (cards.every(({ zone }) => zone === undefined)) return ranked
  const zones = new Map(cards.map(({ peer, zone }) => [peer, zone]))
  const taken = new Map<string, number>()
  const rounds: PeerId[][] = []
  for (const peer of ranked) {
    const zone = zones.get(peer)
    const round = zone === undefined ? 0 : (taken.get(zone) ?? 0)
    if (zone !== undefined) taken.set(zone, round + 1)
    rounds[round] ??= []
    rounds[round].push(peer)
  }
  return rounds.flat()
}
