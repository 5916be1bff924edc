/**
 * Decides which peers to dial and which friends to disconnect. `decide` is a pure function that runs after every change
 * and once a second. The rules are in docs/internals/mesh.md, "Choosing friends".
 */
import { limits } from '../../base/limits.ts'
import type { PeerId, TopicName } from '../../base/types.ts'
import { shortHash } from './short-hash.ts'

export interface FriendView {
  peer: PeerId
  since: number
  rttMs: number | undefined
  guest: boolean
  /** True if the friend dialled us soon after we had disconnected it. */
  hasReturned: boolean
  sharedTopics: number
  /** True if a log uses the connection, or if it carries a reservation or the connections of other peers. */
  isInUse?: boolean
}

export interface Need {
  topic: TopicName
  wanted: number
  carriers: readonly PeerId[]
  isCarried: boolean
  hasNoCarrier: boolean
}

export interface View {
  self: PeerId
  friends: readonly FriendView[]
  connections: number
  /** Live peers that are not friends, in random order. Includes guests only if there are very few other peers. */
  candidates: readonly PeerId[]
  /**
   * Known peers without a live presence card, in random order. They may have stopped, or be in a part of the cluster
   * that we are not connected to.
   */
  strangers: readonly Stranger[]
  joins: readonly Join[]
  needs: readonly Need[]
  dialling: ReadonlySet<PeerId | string>
  isReady: (target: PeerId | string) => boolean
  hasFailed: (peer: PeerId) => boolean
  trialDue: boolean
  lostTrialDue: boolean
  /** The number of further random candidates to dial, because peers were found dead. */
  probes?: number
  /** True if a peer has just appeared, so that the cluster may turn out larger than it seems. */
  isGrowing?: boolean
}

export interface Stranger {
  peer: PeerId
  from: 'found' | 'remembered'
  since: number
}

export interface Join {
  address: string
  reached: boolean
  live: boolean
}

export type Effect =
  | { type: 'dial'; peer: PeerId; why: 'topic' | 'few' | 'found' | 'trial' | 'lost' | 'probe' }
  | { type: 'join'; address: string }
  | { type: 'disconnect'; peer: PeerId }
  /** Reports that guests are being disconnected although there is no other peer that they could use. */
  | { type: 'guest-limit' }
  | BridgeNeed

/**
 * A topic needs a bridge. `peer` is the unreachable carrier to bridge to. If `peer` is undefined, any friend that
 * stores the topic is enough.
 */
export interface BridgeNeed {
  type: 'needs-bridge'
  topic: TopicName
  peer: PeerId | undefined
}

export function decide(view: View, now: number): Effect[] {
  const plan = new Plan(view)
  const needed = plan.dialCarriers()
  plan.dialJoins()
  plan.dialFound(now)
  plan.dialUntilEnough()
  plan.dialTrials()
  plan.dialProbes()
  return [...plan.effects, ...disconnectSurplus(view, needed, now), ...disconnectSurplusGuests(view, now)]
}

class Plan {
  readonly effects: Effect[] = []
  readonly #view: View
  readonly #friends: Set<PeerId>
  readonly #dialling: Set<PeerId | string>
  #slots: number

  constructor(view: View) {
    this.#view = view
    this.#friends = new Set(view.friends.map(({ peer }) => peer))
    this.#dialling = new Set(view.dialling)
    const room = limits.connectionsMax - limits.connectionsSpare - view.connections
    this.#slots = Math.max(0, Math.min(limits.dialsMax - view.dialling.size, room))
  }

  /** Dials the carriers that topics lack, and returns the friends that at least one topic needs. */
  dialCarriers(): Set<PeerId> {
    const needed = new Set<PeerId>()
    const short: { missing: number; open: PeerId[] }[] = []
    for (const need of this.#view.needs) {
      const friends = need.carriers.filter((peer) => this.#friends.has(peer))
      const wanted = Math.min(need.wanted, need.carriers.length)
      if (friends.length <= wanted) for (const peer of friends) needed.add(peer)
      // Fast path: all carriers are friends already. This is usual in a small cluster, which may have thousands of
      // topics.
      if (friends.length === need.carriers.length && friends.length === wanted && !need.hasNoCarrier) continue
      const next = need.isCarried ? this.#keepRingNeighbours(need, needed) : undefined
      this.#findBridgeNeed(need, friends, next)
      const dialling = need.carriers.filter((peer) => this.#dialling.has(peer)).length
      const missing = wanted - friends.length - dialling
      if (missing > 0) short.push({ missing, open: need.carriers.filter((peer) => this.#dialable(peer)) })
    }
    this.#dialMissing(short)
    return needed
  }

  dialJoins(): void {
    const few = this.#peerFriends() < limits.friendsMin
    for (const { address, reached, live } of this.#view.joins) {
      if (reached && live && !few) continue
      if (this.#slots === 0 || this.#dialling.has(address) || !this.#view.isReady(address)) continue
      this.#reserveSlot(address)
      this.effects.push({ type: 'join', address })
    }
  }

  /**
   * Dials discovered peers, which may belong to a part of the cluster that we are not connected to. If we have enough
   * friends, waits `limits.foundMs` first, because a newly started peer's card usually arrives through a friend.
   */
  dialFound(now: number): void {
    const few = this.#peerFriends() < limits.friendsMin
    for (const { peer, from, since } of this.#view.strangers) {
      if (from === 'found' && (few || now - since >= limits.foundMs)) this.#dial(peer, 'found')
    }
  }

  dialUntilEnough(): void {
    const mesh = this.#view.candidates.length + this.#peerFriends()
    const isSmall = mesh <= (this.#view.isGrowing ? limits.friendsMin : limits.friendsMax)
    const target = isSmall ? mesh : limits.friendsMin
    for (const peer of this.#view.candidates) {
      if (this.#peerFriends() + this.#diallingPeers() >= target) break
      this.#dial(peer, 'few')
    }
    for (const { peer, from } of this.#view.strangers) {
      if (this.#peerFriends() + this.#diallingPeers() >= limits.friendsMin) break
      if (from === 'remembered') this.#dial(peer, 'lost')
    }
  }

  dialTrials(): void {
    const { candidates, strangers, trialDue, lostTrialDue } = this.#view
    const one = trialDue ? candidates.find((peer) => this.#dialable(peer)) : undefined
    if (one !== undefined) this.#dial(one, 'trial')
    const lost = lostTrialDue ? strangers.find(({ peer }) => this.#dialable(peer)) : undefined
    if (lost !== undefined) this.#dial(lost.peer, 'lost')
  }

  dialProbes(): void {
    const { candidates, probes = 0 } = this.#view
    if (probes === 0) return
    for (const peer of candidates.filter((peer) => this.#dialable(peer)).slice(0, probes)) this.#dial(peer, 'probe')
  }

  #findBridgeNeed({ topic, carriers, hasNoCarrier }: Need, friends: readonly PeerId[], next: PeerId | undefined): void {
    const { hasFailed } = this.#view
    const missing = next !== undefined && hasFailed(next) ? next : undefined
    // If at most one carrier is our friend, any unreachable carrier calls for a bridge, because no other peer can know
    // that we need one.
    const other = friends.length < 2 ? carriers.find((peer) => !this.#friends.has(peer) && hasFailed(peer)) : undefined
    if (missing === undefined && other === undefined && !hasNoCarrier) return
    this.effects.push({ type: 'needs-bridge', topic, peer: missing ?? (friends.length === 0 ? other : undefined) })
  }

  /**
   * Keeps our neighbours in the topic's ring of carriers as friends. If our successor is not a friend, dials it, or the
   * next carrier in the ring while the successor is in back-off. Returns the successor if it is not a friend.
   */
  #keepRingNeighbours({ topic, carriers }: Need, needed: Set<PeerId>): PeerId | undefined {
    const { self } = this.#view
    const [next, last] = ringNeighbours(self, topic, carriers)
    // Fast path that avoids sorting the ring: the successor is already a friend.
    if (next !== undefined && this.#friends.has(next)) {
      needed.add(next)
      if (last !== undefined && this.#friends.has(last)) needed.add(last)
      return undefined
    }
    const after = ringAfter(self, topic, carriers)
    for (const peer of after) {
      if (this.#friends.has(peer)) needed.add(peer)
      else if (this.#dialable(peer)) this.#dial(peer, 'topic')
      else if (!this.#dialling.has(peer)) continue
      break
    }
    const before = after.at(-1)
    if (before !== undefined && this.#friends.has(before)) needed.add(before)
    return next
  }

  #dialMissing(short: { missing: number; open: PeerId[] }[]): void {
    const helps = new Map<PeerId, number>()
    for (const { open } of short) for (const peer of open) helps.set(peer, (helps.get(peer) ?? 0) + 1)
    // Prefer the candidates that help the most topics. The sort is stable, so ties stay in random order.
    const order = this.#view.candidates.filter((peer) => helps.has(peer))
    order.sort((a, b) => (helps.get(b) ?? 0) - (helps.get(a) ?? 0))
    for (const peer of order) {
      if (this.#slots === 0) return
      const helped = short.filter(({ missing, open }) => missing > 0 && open.includes(peer))
      if (helped.length === 0) continue
      this.#dial(peer, 'topic')
      for (const topic of helped) topic.missing--
    }
  }

  #dial(peer: PeerId, why: (Effect & { type: 'dial' })['why']): void {
    if (this.#slots === 0 || !this.#dialable(peer)) return
    this.#reserveSlot(peer)
    this.effects.push({ type: 'dial', peer, why })
  }

  #reserveSlot(target: PeerId | string): void {
    this.#dialling.add(target)
    this.#slots--
  }

  #dialable(peer: PeerId): boolean {
    return peer !== this.#view.self && !this.#friends.has(peer) && !this.#dialling.has(peer) && this.#view.isReady(peer)
  }

  #peerFriends(): number {
    return this.#view.friends.filter(({ guest }) => !guest).length
  }

  #diallingPeers(): number {
    return [...this.#dialling].filter((target) => !this.#friends.has(target as PeerId)).length
  }
}

function disconnectSurplus(view: View, needed: ReadonlySet<PeerId>, now: number): Effect[] {
  // Guests do not count towards `friendsMax`, because they are temporary and choose their own friends.
  const peers = view.friends.filter(({ guest, isInUse }) => !guest && !isInUse)
  const guests = view.friends.filter(({ guest }) => guest).length
  const room = limits.returnedMax + Math.max(0, limits.guestsMax - guests)
  const returned = peers.filter((friend) => friend.hasReturned).slice(0, room)
  const friends = peers.filter((friend) => !returned.includes(friend))
  const surplus = friends.length - limits.friendsMax
  if (surplus <= 0) return []
  const near = new Set(
    friends
      .filter(({ rttMs }) => rttMs !== undefined)
      .sort((a, b) => (a.rttMs as number) - (b.rttMs as number))
      .slice(0, limits.friendsNear)
      .map(({ peer }) => peer),
  )
  return friends
    .filter(({ peer, since }) => !needed.has(peer) && !near.has(peer) && now - since >= limits.friendshipMsMin)
    .sort((a, b) => a.sharedTopics - b.sharedTopics)
    .slice(0, surplus)
    .map(({ peer }) => ({ type: 'disconnect', peer }))
}

/**
 * Disconnects surplus guests. All peers may have the same guests, so the ranking depends on our own id, and each peer
 * disconnects different guests.
 */
function disconnectSurplusGuests({ self, friends, candidates }: View, now: number): Effect[] {
  const staying = friends.filter(({ guest, since }) => guest && now - since >= limits.friendshipMsMin)
  if (staying.length <= limits.guestsMax) return []
  const gone = staying
    .map(({ peer }) => ({ peer, rank: shortHash(`${self} ${peer}`) }))
    .sort((a, b) => a.rank - b.rank)
    .slice(limits.guestsMax)
    .map(({ peer }): Effect => ({ type: 'disconnect', peer }))
  const isOnly = candidates.length === 0 && friends.every(({ guest }) => guest)
  return isOnly ? [{ type: 'guest-limit' }, ...gone] : gone
}

/** Returns the carriers in ring order, starting with our successor. All carriers compute the same ring. */
export function ringAfter(self: PeerId, topic: TopicName, carriers: readonly PeerId[]): PeerId[] {
  const distanceTo = distancesFrom(self, topic)
  return carriers
    .map((peer) => ({ peer, distance: distanceTo(peer) }))
    .sort((a, b) => a.distance - b.distance || (a.peer < b.peer ? -1 : 1))
    .map(({ peer }) => peer)
}

function ringNeighbours(self: PeerId, topic: TopicName, carriers: readonly PeerId[]): [PeerId?, PeerId?] {
  const distanceTo = distancesFrom(self, topic)
  let [next, last] = [carriers[0], carriers[0]]
  let [least, most] = [Number.POSITIVE_INFINITY, Number.NEGATIVE_INFINITY]
  for (const peer of carriers) {
    const distance = distanceTo(peer)
    if (distance < least || (distance === least && peer < (next as PeerId))) [least, next] = [distance, peer]
    if (distance > most || (distance === most && peer > (last as PeerId))) [most, last] = [distance, peer]
  }
  return [next, last]
}

/**
 * Returns a function that computes a peer's distance from us on the topic's ring, which has 2^32 positions. A position
 * is the xor of two cached hashes, which is cheap even with many topics.
 */
function distancesFrom(self: PeerId, topic: TopicName): (peer: PeerId) => number {
  const turn = shortHash(topic)
  const own = (shortHash(self) ^ turn) >>> 0
  return (peer) => {
    const distance = (((shortHash(peer) ^ turn) >>> 0) - own) >>> 0
    // Peers at the same position are ordered by id. A peer with a lower id is just before us, and so is the farthest.
    return distance === 0 && peer < self ? 2 ** 32 : distance
  }
}
