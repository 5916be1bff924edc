/** Ranks peers as the replicas of a topic. See docs/architecture/topics.md. */
import { hash } from 'node:crypto'
import type { PeerId, TopicName } from '../types.ts'
import type { Card } from './card.ts'

/**
 * Sorts peers by rendezvous hashing, highest rank first. All peers that hold the same cards compute the same order.
 */
export function rankByHash(topic: TopicName, peers: readonly PeerId[]): PeerId[] {
  return peers
    .map((peer) => ({ peer, rank: hash('sha256', `${peer}\n${topic}`) }))
    .sort((a, b) => (a.rank < b.rank ? 1 : -1))
    .map(({ peer }) => peer)
}

/** Returns the peers in the order in which they become replicas of the topic. */
export function rankReplicas(topic: TopicName, cards: readonly Pick<Card, 'peer' | 'zone'>[]): PeerId[] {
  return rankByHash(
    topic,
    cards.map(({ peer }) => peer),
  )
}
