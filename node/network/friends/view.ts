/** Collects the input for `policy.ts`. Lists are shuffled here, so that the policy needs no randomness of its own. */

import { limits } from '../../base/limits.ts'
import type { Random } from '../../base/ports.ts'
import type { PeerId, TopicName } from '../../base/types.ts'
import type { Host } from '../host/host.ts'
import type { Card } from '../presence/card.ts'
import type { Presence } from '../presence/presence.ts'
import { randomSample } from './card-broadcast.ts'
import type { Dialler } from './dialler.ts'
import type { FriendTable } from './friend-table.ts'
import type { FriendView, Need, View } from './policy.ts'

export interface ViewSources {
  host: Host
  cards: Presence
  friendTable: FriendTable
  dialler: Dialler
  needs: ReadonlyMap<TopicName, number>
  random: Random
  isInUse(peer: PeerId): boolean
}

export function viewOf(sources: ViewSources): Omit<View, 'dialling' | 'trialDue' | 'lostTrialDue'> {
  const { host, friendTable, dialler, random } = sources
  const now = host.clock.now()
  const isFriend = (peer: PeerId) => friendTable.get(peer) !== undefined
  const shuffled = <T>(items: T[]) => randomSample(items, items.length, random)
  return {
    self: host.id,
    friends: shuffled(friendsOf(sources)),
    connections: host.connected().length,
    candidates: candidatesOf(sources, shuffled),
    strangers: shuffled(dialler.strangers(isFriend)),
    joins: dialler.joins(isFriend),
    needs: needsOf(sources),
    isReady: (target) => dialler.backoff.ready(target, now),
    hasFailed: (peer) => dialler.backoff.hasFailed(peer),
  }
}

function sharedTopics({ cards, needs }: ViewSources, peer: PeerId): number {
  return cards.card(peer)?.topics.filter((topic) => needs.has(topic)).length ?? 0
}

function friendsOf(sources: ViewSources): FriendView[] {
  const staying = sources.friendTable.all().filter(({ leavingReason }) => leavingReason === undefined)
  return staying.map(({ peer, since, rttMs, hasReturned }) => ({
    peer,
    since,
    rttMs,
    hasReturned,
    guest: sources.cards.card(peer)?.role === 'guest',
    sharedTopics: sharedTopics(sources, peer),
    isInUse: sources.isInUse(peer),
  }))
}

/** Returns the carriers of our topics and some random members, because the policy runs too often to shuffle all. */
function sampledCards({ cards, needs, random }: ViewSources): Set<Card> {
  const members = [...cards.cards()].filter(({ role }) => role === 'peer')
  const carriers = [...needs.keys()].flatMap((topic) => cards.carriersOf(topic))
  const sample = randomSample(members, limits.candidatesSampled, random)
  return new Set([...sample, ...carriers.flatMap((peer) => cards.card(peer) ?? [])])
}

function candidatesOf(sources: ViewSources, shuffled: (peers: PeerId[]) => PeerId[]): PeerId[] {
  const { cards, friendTable } = sources
  // A peer with few friends may be able to reach only a few peers, so it considers all peers.
  const isSampled =
    cards.isLarge && cards.size > 4 * limits.candidatesSampled && friendTable.all().length >= limits.friendsMin
  const peers: PeerId[] = []
  const guests: PeerId[] = []
  for (const { peer, role, addresses } of isSampled ? sampledCards(sources) : cards.cards()) {
    if (friendTable.get(peer) === undefined && addresses.length > 0) (role === 'guest' ? guests : peers).push(peer)
  }
  const lonely = peers.length + friendTable.all().length < limits.friendsMin
  return lonely ? [...shuffled(peers), ...shuffled(guests)] : shuffled(peers)
}

/** Guests are left out of the carriers to connect to, because guests choose their own friends. */
function needsOf({ cards, needs }: ViewSources): Need[] {
  const { topics, truncated } = cards.self()
  const carried = new Set(topics)
  return [...needs].map(([topic, wanted]) => {
    const carriers = cards.carriersOf(topic)
    return {
      topic,
      wanted,
      carriers: carriers.filter((peer) => cards.card(peer)?.role === 'peer'),
      isCarried: carried.has(topic),
      // If our own card is truncated, other peers' cards may be truncated too, and may omit a topic that they store.
      hasNoCarrier: carriers.length === 0 && !carried.has(topic) && !truncated,
    }
  })
}
