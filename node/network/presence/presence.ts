/**
 * Tracks the peers of the cluster and the topics that each peer stores. Every peer periodically announces itself with a
 * signed presence card. This class holds the cards of other peers, `own-card` issues this peer's card, and
 * `friends/card-broadcast` forwards the cards. See docs/internals/mesh.md, "Presence cards".
 */
import { limits } from '../../base/limits.ts'
import type { Timer } from '../../base/ports.ts'
import type { PeerId, TopicName } from '../../base/types.ts'
import { peerIdOf } from '../../base/wire/key.ts'
import { setBounded } from '../../base/wire/maps.ts'
import { type Card, contentDiffers, openCard, openRenewal, peekCard, type SignedCard } from './card.ts'
import { isLongLived, suspicionMsOf, validMsOf } from './lifetime.ts'
import { type OnIssue, OwnCard, type OwnCardOptions } from './own-card.ts'
import { type Placed, rankByHash } from './ranking.ts'
import { RankingCache } from './ranking-cache.ts'

export interface HeldCard {
  readonly card: Card
  readonly bytes: Uint8Array
  readonly ageMs: number
}

// `renewed`: the card has no new content, so forwarding it is not urgent. `partial`: the card renews a card that this
// peer does not have. `old`: the card's peer has already issued a newer card.
export type Accepted =
  | { outcome: 'new' | 'renewed' | 'known' | 'partial'; peer: PeerId }
  | { outcome: 'old'; peer: PeerId; newest: number }

export interface PresenceOptions extends OwnCardOptions {
  onLimit?(limit: 'cardsMax' | 'cardTopicsMax', reason: string): void
}

interface Row {
  readonly card: Card
  readonly bytes: Uint8Array
  /** `card` lists only some of the peer's topics, because the table has reached `limits.cardTopicsMax`. */
  readonly isCut: boolean
  /** The time at which the card was issued, by this peer's clock. */
  readonly issuedAt: number
  readonly from: PeerId | undefined
  /** The estimate of how far the other peer's clock is behind this peer's clock. */
  behindMs: number
  /** The same estimate from this card alone. It is too high if the card was delayed in transit. */
  readonly cardBehindMs: number
  /** Set if the other peer's clock was set back. Its records carry this timestamp until its clock has caught up. */
  readonly frozenAt: number | undefined
}

interface Forgotten extends Pick<Row, 'behindMs' | 'frozenAt'> {
  readonly issued: number
  readonly until: number
  /** The last card of the peer announced a clean shutdown. */
  readonly hasLeft: boolean
  readonly wasLongLived: boolean
}

export class Presence {
  readonly #options: PresenceOptions
  readonly #id: PeerId
  readonly #rows = new Map<PeerId, Row>()
  readonly #carriers = new Map<TopicName, Set<PeerId>>()
  #topicCount = 0
  /** Peers that were dropped from the table. Only a card that is newer than `issued` adds such a peer again. */
  readonly #forgotten = new Map<PeerId, Forgotten>()
  /** The time left for each suspected peer. Counted in sweeps, so that a pause of this process does not use it up. */
  readonly #suspected = new Map<PeerId, number>()
  /** The number of rows that are not guests. */
  #members = 0
  readonly #rankings = new RankingCache({
    all: () => [this.#id, ...this.#rows.keys()].flatMap((peer) => this.#placed(peer) ?? []),
    get: (peer) => this.#placed(peer),
  })
  readonly #changeListeners = new Set<(peer: PeerId) => void>()
  readonly #sweep: Timer
  readonly #own: OwnCard
  readonly #reachedLimits = new Set<string>()
  #lookedAt: number
  #isClosed = false

  constructor(options: PresenceOptions) {
    this.#options = options
    this.#id = peerIdOf(options.key.publicKey)
    this.#lookedAt = options.clock.now()
    this.#own = new OwnCard(options, {
      cards: () => this.size,
      members: () => this.#members,
      isLarge: () => this.isLarge,
      ranksFirst: (topic) => this.keepersOf(topic, 1)[0] === this.#id,
      onLeaving: () => this.#invalidateRanking(this.#id),
    })
    this.#sweep = options.clock.every(limits.cardSweepMs, () => this.#expire())
  }

  self(): Card {
    return this.#own.signed.card
  }

  signed(): SignedCard {
    return this.#own.signed
  }

  /** Returns the topics that did not fit on this peer's card. */
  unlisted(): readonly TopicName[] {
    return this.#own.unlisted
  }

  *cards(): Iterable<Card> {
    for (const row of this.#rows.values()) yield row.card
  }

  card(peer: PeerId): Card | undefined {
    return this.#rows.get(peer)?.card
  }

  /** The number of cards of other peers. */
  get size(): number {
    return this.#rows.size
  }

  /** Whether the mesh is large. */
  get isLarge(): boolean {
    return this.#members > limits.smallMeshPeersMax
  }

  /** Whether the peer announced a clean shutdown and has not returned since. */
  hasLeft(peer: PeerId): boolean {
    return this.#forgotten.get(peer)?.hasLeft === true
  }

  setLowOnDisk(isLow: boolean): void {
    this.#own.setLowOnDisk(isLow)
  }

  setJoining(joining: Card['joining']): void {
    this.#own.setJoining(joining)
  }

  setAlone(isAlone: boolean): void {
    this.#own.setAlone(isAlone)
  }

  /** Announces that this peer is about to stop. A peer that leaves permanently becomes a guest. */
  announceLeaving({ isForGood }: { isForGood: boolean }): void {
    this.#own.announceLeaving(isForGood)
  }

  /** Returns the connected peer that delivered the newest card of `peer`, and that therefore has a route to `peer`. */
  wayTo(peer: PeerId): PeerId | undefined {
    return this.#rows.get(peer)?.from
  }

  /**
   * Returns how far the peer's clock is behind ours. Returns 0 if `stamp`, the time of one of the peer's records, shows
   * that a clock has been corrected since the estimate.
   */
  behindMs(peer: PeerId, stamp = 0): number {
    const { behindMs = 0, frozenAt } = this.#known(peer) ?? {}
    const isLater = stamp > this.#now() - behindMs + limits.clockAheadMsMax
    // The stamp only has to be near `frozenAt`. The peer noticed its clock change up to one sweep late, and its stamps
    // also advance with the stamps of other peers.
    const isFrozen =
      frozenAt !== undefined && stamp > frozenAt - 2 * limits.cardSweepMs && stamp < frozenAt + limits.clockAheadMsMax
    return isLater && !isFrozen ? 0 : behindMs
  }

  carriersOf(topic: TopicName): PeerId[] {
    return [...(this.#carriers.get(topic) ?? [])]
  }

  topics(): Set<TopicName> {
    return new Set([...this.#own.topics, ...this.#carriers.keys()])
  }

  /**
   * Returns the `count` live peers that rank highest for the topic, which can include this peer. Guests are not ranked.
   */
  keepersOf(topic: TopicName, count: number): PeerId[] {
    // Clearing the cache is what drops the rankings of deleted topics.
    const rankingsMax = Math.min(limits.topicsMax, 2 * (this.#carriers.size + this.#own.topics.length) + 100)
    if (this.#rankings.size > rankingsMax) this.#rankings.clear()
    return this.#rankings.top(topic, count)
  }

  #placed(peer: PeerId): Placed | undefined {
    const { zone, storage } = this.#options
    const card = peer === this.#id ? { peer, role: this.#own.role, zone, storage } : this.card(peer)
    return card?.role === 'peer' ? card : undefined
  }

  /**
   * Sorts peers by rendezvous hashing, highest rank first. All peers that hold the same cards compute the same order.
   */
  ranked(topic: TopicName, peers: readonly PeerId[]): PeerId[] {
    return rankByHash(topic, peers)
  }

  setTopics(topics: Iterable<TopicName>): void {
    this.#own.setTopics(topics)
  }

  setRelayed(addresses: readonly string[]): void {
    this.#own.setRelayed(addresses)
  }

  checkAddresses(): void {
    this.#own.checkAddresses()
  }

  forget(peer: PeerId): void {
    const row = this.#rows.get(peer)
    if (row !== undefined) this.#drop(row)
  }

  /**
   * Notes that the peer may have died since the card `issued`. Returns the card that is now suspected, or undefined if
   * the suspicion is known or outdated. If the suspect is this peer, it answers with a new card.
   */
  suspect(peer: PeerId, issued: number): Card | undefined {
    const held = this.held(peer)
    if (held === undefined || !isLongLived(held.card) || held.card.issued > issued) return undefined
    if (this.#isClosed || this.#suspected.has(peer)) return undefined
    if (peer === this.#id) {
      this.#own.onSuspected(held.ageMs)
      return undefined
    }
    this.#suspected.set(peer, suspicionMsOf(this.size))
    return held.card
  }

  /** Whether this peer has dropped a long-lived card of the peer, and refuses the card `issued` for that reason. */
  hasDropped(peer: PeerId, issued: number): boolean {
    const forgotten = this.#forgotten.get(peer)
    return forgotten?.wasLongLived === true && forgotten.issued >= issued
  }

  /**
   * Call this when this peer was cut off from all peers. Its failed dials then said nothing about the other peers, so
   * it accepts their long-lived cards again.
   */
  withdrawSuspicions(): void {
    this.#suspected.clear()
    for (const [peer, { wasLongLived, hasLeft }] of this.#forgotten)
      if (wasLongLived && !hasLeft) this.#forgotten.delete(peer)
  }

  /** Calls `act` when the card of another peer is added, changed or dropped. Returns a function that unsubscribes. */
  onChange(act: (peer: PeerId) => void): () => void {
    this.#changeListeners.add(act)
    return () => this.#changeListeners.delete(act)
  }

  onIssue(act: OnIssue): () => void {
    return this.#own.onIssue(act)
  }

  held(peer: PeerId): HeldCard | undefined {
    if (peer === this.#id) {
      const { issued, time = issued } = this.#own.signed.card
      return { ...this.#own.signed, ageMs: Math.max(0, this.#now() - time) }
    }
    const row = this.#rows.get(peer)
    return row && { card: row.card, bytes: row.bytes, ageMs: Math.max(0, this.#now() - row.issuedAt) }
  }

  *heldCards(): Iterable<HeldCard> {
    for (const peer of [this.#id, ...this.#rows.keys()]) {
      const held = this.held(peer)
      if (held !== undefined) yield held
    }
  }

  wants(peer: PeerId, issued: number): boolean {
    if (peer === this.#id) return issued > this.#own.signed.card.issued
    return issued > this.#newestOf(peer)
  }

  #newestOf(peer: PeerId): number {
    return this.#rows.get(peer)?.card.issued ?? this.#forgotten.get(peer)?.issued ?? -1
  }

  #known(peer: PeerId): Pick<Row, 'behindMs' | 'frozenAt'> | undefined {
    return this.#rows.get(peer) ?? this.#forgotten.get(peer)
  }

  outbid(issued: number): void {
    this.#own.outbid(issued)
  }

  accept(given: Uint8Array, ageMs: number, isRenewal = false, from?: PeerId): Accepted {
    const { peer, issued, time, run } = peekCard(given)
    const issuedAt = this.#now() - Math.min(Math.max(0, ageMs), limits.longCardTtlMsMax)
    const behindMs = Math.max(0, issuedAt - time)
    if (!this.wants(peer, issued)) {
      const newest = this.#newestOf(peer)
      // The peer has restarted with its clock set back. Update the estimate now, because its records may arrive before
      // its next card. An old card of the current run was merely delayed, and says nothing about the clock.
      const known = this.#known(peer)
      const isDelayed = run !== undefined && run === this.#rows.get(peer)?.card.run
      if (newest > issued && peer === from && !isDelayed && known !== undefined) known.behindMs = behindMs
      return newest > issued ? { outcome: 'old', peer, newest } : { outcome: 'known', peer }
    }
    const row = this.#rows.get(peer)
    const opened = isRenewal
      ? row && openRenewal(given, row.bytes, row.isCut ? undefined : row.card.topics)
      : openCard(given)
    if (opened === undefined) return { outcome: 'partial', peer }
    const { card: whole, bytes } = opened
    if (peer === this.#id) {
      this.#own.onNewerCard(issued)
      return { outcome: 'known', peer }
    }
    const before = row?.card
    const room = limits.cardTopicsMax - this.#topicCount + (before?.topics.length ?? 0)
    // Truncate the topics but keep the peer. A dropped peer would return with its next renewal and evict another peer.
    const card =
      whole.topics.length <= room ? whole : { ...whole, topics: whole.topics.slice(0, room), truncated: true }
    if (card !== whole) {
      const reason = `The peers of the cluster store more than ${limits.cardTopicsMax} topics in total, so this peer cannot track where further topics are stored. Use fewer topics, for example by using keys within one topic.`
      this.#warn('cardTopicsMax', reason)
    }
    // The answer to a suspicion counts as new, because it must reach all peers quickly.
    const isSame = before !== undefined && card.ttlMs > 0 && !contentDiffers(before, card) && !this.#suspected.has(peer)
    // After a clock is set back, `issued` stands still until the clock has caught up, and so do the times of records.
    const frozenAt = card.time === undefined ? undefined : issued
    // Of the last two cards, the less delayed card gives the better estimate, unless the clock was set back. Cards that
    // a network partition has delayed arrive together, so they count as one card.
    const isBurst = row !== undefined && Math.abs(issuedAt - row.issuedAt) < limits.cardBurstMs
    const earlierMs = isBurst ? row.behindMs : row?.cardBehindMs
    const leastMs = frozenAt === undefined ? Math.min(behindMs, earlierMs ?? behindMs) : behindMs
    this.#put({
      card,
      bytes,
      isCut: card !== whole,
      issuedAt,
      from,
      behindMs: leastMs,
      cardBehindMs: behindMs,
      frozenAt,
    })
    return { outcome: isSame ? 'renewed' : 'new', peer }
  }

  /** Issues the last card of this peer, which tells all other peers to forget this peer. */
  farewell(): SignedCard {
    this.close()
    return this.#own.farewell()
  }

  close(): void {
    this.#isClosed = true
    this.#sweep.cancel()
    this.#own.close()
  }

  #now(): number {
    return this.#options.clock.now()
  }

  #put(row: Row): void {
    const { peer, topics, ttlMs } = row.card
    const before = this.#rows.get(peer)
    // A renewal shares the topic array of the previous card, so the possibly long list need not be indexed again.
    const isListed = before?.card.topics === topics
    if (before !== undefined && !isListed) this.#unlist(before)
    this.#count(row, 1)
    if (ranksDifferently(before, row)) this.#invalidateRanking(peer)
    this.#count(before, -1)
    this.#suspected.delete(peer)
    this.#forgotten.delete(peer)
    // Deleting before setting keeps the map in the order in which the cards arrived.
    this.#rows.delete(peer)
    this.#rows.set(peer, row)
    if (!isListed) this.#list(row)
    if (ttlMs === 0 || row.issuedAt + validMsOf(row.card) <= this.#now()) this.#drop(row, before?.card)
    else if (before === undefined || contentDiffers(before.card, row.card)) this.#notify(peer)
    if (this.#rows.size > limits.cardsMax) {
      this.#drop(this.#rows.values().next().value as Row)
      const reason = `The cluster has more than ${limits.cardsMax} peers, so this peer cannot track the topics of all of them. Split the cluster into several clusters with different secrets.`
      this.#warn('cardsMax', reason)
    }
  }

  #warn(limit: 'cardsMax' | 'cardTopicsMax', reason: string): void {
    if (this.#reachedLimits.has(limit)) return
    this.#reachedLimits.add(limit)
    this.#options.onLimit?.(limit, reason)
  }

  /** `last` is the last valid card of the peer. Other peers may hold that card until it expires. */
  #drop(row: Row, last: Card = row.card): void {
    const { peer, issued, ttlMs } = row.card
    this.#rows.delete(peer)
    this.#suspected.delete(peer)
    if (isRanked(row)) this.#invalidateRanking(peer)
    this.#count(row, -1)
    this.#unlist(row)
    this.#forgotten.delete(peer)
    const { behindMs, frozenAt } = row
    const until = this.#now() + Math.max(limits.cardTtlMsMax, validMsOf(last))
    const wasLongLived = isLongLived(last)
    const forgotten = { issued, behindMs, frozenAt, until, hasLeft: ttlMs === 0, wasLongLived }
    setBounded(this.#forgotten, peer, forgotten, limits.cardsMax)
    this.#notify(peer)
  }

  #count(row: Row | undefined, step: 1 | -1): void {
    if (row === undefined || !isRanked(row)) return
    this.#members += step
  }

  #invalidateRanking(peer: PeerId): void {
    this.#rankings.onChange(peer)
    this.#own.onRankingChanged()
  }

  #list({ card }: Row): void {
    this.#topicCount += card.topics.length
    for (const topic of card.topics) {
      const carriers = this.#carriers.get(topic) ?? new Set()
      this.#carriers.set(topic, carriers.add(card.peer))
    }
  }

  #unlist({ card }: Row): void {
    this.#topicCount -= card.topics.length
    for (const topic of card.topics) {
      const carriers = this.#carriers.get(topic)
      carriers?.delete(card.peer)
      if (carriers?.size === 0) this.#carriers.delete(topic)
    }
  }

  #notify(peer: PeerId): void {
    for (const act of this.#changeListeners) act(peer)
  }

  /**
   * Checks whether this peer's clock was set back. Each sweep calls it. Call it directly if you cannot wait for a
   * sweep.
   */
  look(): void {
    const now = this.#now()
    if (now < this.#lookedAt) {
      this.#own.onClockSetBack(this.#lookedAt)
      this.#setBack(this.#lookedAt - now)
    }
    this.#lookedAt = now
  }

  #expire(): void {
    this.look()
    const now = this.#now()
    for (const row of [...this.#rows.values()]) if (row.issuedAt + validMsOf(row.card) <= now) this.#drop(row)
    for (const [peer, leftMs] of this.#suspected) {
      if (leftMs > 0) this.#suspected.set(peer, leftMs - limits.cardSweepMs)
      else this.forget(peer)
    }
    for (const [peer, { until }] of this.#forgotten) if (until <= now) this.#forgotten.delete(peer)
    this.#own.checkLifetime()
    // After the clock has jumped ahead, a new friend would refuse our card until its next renewal.
    const { card, ageMs } = this.held(this.#id) as HeldCard
    if (ageMs >= validMsOf(card)) this.#own.onSuspected(ageMs)
  }

  /**
   * Moves the issue times of all cards back with the clock. Otherwise dead peers would not expire until it caught up.
   */
  #setBack(byMs: number): void {
    const now = this.#now()
    for (const [peer, row] of this.#rows) {
      if (row.issuedAt <= now) continue
      const behindMs = Math.max(0, row.behindMs - byMs)
      const cardBehindMs = Math.max(0, row.cardBehindMs - byMs)
      this.#rows.set(peer, { ...row, issuedAt: Math.min(now, row.issuedAt - byMs), behindMs, cardBehindMs })
    }
  }
}

function isRanked(row: Row | undefined): boolean {
  return row?.card.role === 'peer'
}

function ranksDifferently(before: Row | undefined, row: Row): boolean {
  if (before === undefined || !isRanked(before) || !isRanked(row)) return isRanked(before) !== isRanked(row)
  return before.card.zone !== row.card.zone || before.card.storage !== row.card.storage
}
