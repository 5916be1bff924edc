/**
 * Tracks the peers of the cluster and the topics that each peer stores. Every peer periodically announces itself with a
 * signed presence card. This class holds the cards of other peers and issues this peer's card. It sends nothing itself:
 * `friends/card-broadcast` forwards the cards. See docs/architecture/topics.md, "Presence cards".
 */
import { limits } from '../limits.ts'
import type { Clock, Random, Timer } from '../ports.ts'
import type { PeerId, TopicName } from '../types.ts'
import { peerIdOf, type SigningKey } from '../wire/key.ts'
import { type Card, openCard, openRenewal, peekCard, renewCard, type SignedCard, signCard } from './card.ts'
import {
  isLongLived,
  type Lifetime,
  lifetimeOf,
  longRenewMsOf,
  renewMsOf,
  suspicionMsOf,
  validMsOf,
} from './lifetime.ts'
import { knowsZones, type Placed, rankByHash } from './ranking.ts'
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

export interface PresenceOptions {
  key: SigningKey
  role: 'peer' | 'guest'
  version: string
  name?: string
  zone?: string
  storage?: Card['storage']
  clock: Clock
  random: Random
  addresses: () => string[]
  retention?: Pick<Card, 'maxAgeMs' | 'maxBytes' | 'relaxedAt'>
  onTwin?(): void
  onSetBack?(): void
  onLimit?(limit: 'cardsMax' | 'cardTopicsMax', reason: string): void
}

/** Receives each new card of this peer. `isRenewal` is true if the content equals that of the previous card. */
type OnIssue = (card: SignedCard, isRenewal: boolean) => void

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
  readonly #run: number
  readonly #rows = new Map<PeerId, Row>()
  readonly #carriers = new Map<TopicName, Set<PeerId>>()
  #topicCount = 0
  /** Peers that were dropped from the table. Only a card that is newer than `issued` adds such a peer again. */
  readonly #forgotten = new Map<PeerId, Forgotten>()
  /** The time left for each suspected peer. Counted in sweeps, so that a pause of this process does not use it up. */
  readonly #suspected = new Map<PeerId, number>()
  /** The number of rows that are not guests, and how many of those run an earlier release. */
  readonly #members = { all: 0, earlier: 0 }
  readonly #rankings = new RankingCache({
    all: () => [this.#id, ...this.#rows.keys()].flatMap((peer) => this.#placed(peer) ?? []),
    get: (peer) => this.#placed(peer),
  })
  readonly #changeListeners = new Set<(peer: PeerId) => void>()
  readonly #issueListeners = new Set<OnIssue>()
  readonly #sweep: Timer
  #renewal: Timer | undefined
  #issueTimer: Timer | undefined
  #earlyRenewal: Timer | undefined
  #answer: Timer | undefined
  #topics: TopicName[] = []
  /** The topics and addresses on this peer's card. Undefined if the next card must be built from scratch. */
  #listed: { topics: TopicName[]; addresses: string[] } | undefined
  #unlisted: readonly TopicName[] = []
  #relayed: readonly string[] = []
  /**
   * The next card must be issued after this time, because other peers hold a card with this time. That card comes from
   * an earlier run, or from before the clock was set back.
   */
  #outbid = 0
  #lookedAt: number
  #isSetBack = false
  #outbids = 0
  #hasTwin = false
  readonly #reachedLimits = new Set<string>()
  #own: SignedCard
  #isClosed = false
  #role: Card['role']
  #isLeaving = false

  constructor(options: PresenceOptions) {
    this.#options = options
    this.#id = peerIdOf(options.key.publicKey)
    this.#role = options.role
    this.#lookedAt = options.clock.now()
    this.#run = Math.floor(this.#lookedAt)
    this.#own = this.#sign(lifetimeOf(this.#renewMs(), false))
    this.#scheduleRenewal(false)
    this.#sweep = options.clock.every(limits.cardSweepMs, () => this.#expire())
  }

  self(): Card {
    return this.#own.card
  }

  signed(): SignedCard {
    return this.#own
  }

  /** Returns the topics that did not fit on this peer's card. */
  unlisted(): readonly TopicName[] {
    return this.#unlisted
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

  /** Whether the mesh is large, and all of its members understand suspicions. */
  get isLarge(): boolean {
    return this.#members.all > limits.smallMeshPeersMax && this.#members.earlier === 0
  }

  /** Whether the peer announced a clean shutdown and has not returned since. */
  hasLeft(peer: PeerId): boolean {
    return this.#forgotten.get(peer)?.hasLeft === true
  }

  /** Announces that this peer is about to stop. A peer that leaves permanently becomes a guest. */
  announceLeaving({ isForGood }: { isForGood: boolean }): void {
    if (this.#isLeaving && (!isForGood || this.#role === 'guest')) return
    this.#isLeaving = true
    if (isForGood) this.#role = 'guest'
    this.#invalidateRanking(this.#id)
    this.#issue()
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
    return new Set([...this.#topics, ...this.#carriers.keys()])
  }

  /**
   * Returns the `count` live peers that rank highest for the topic, which can include this peer. Guests are not ranked.
   */
  keepersOf(topic: TopicName, count: number): PeerId[] {
    // Clearing the cache is what drops the rankings of deleted topics.
    const rankingsMax = Math.min(limits.topicsMax, 2 * (this.#carriers.size + this.#topics.length) + 100)
    if (this.#rankings.size > rankingsMax) this.#rankings.clear()
    return this.#rankings.top(topic, count)
  }

  #placed(peer: PeerId): Placed | undefined {
    const { zone, storage } = this.#options
    const card = peer === this.#id ? { peer, role: this.#role, zone, storage } : this.card(peer)
    return card?.role === 'peer' ? card : undefined
  }

  /**
   * Sorts peers by rendezvous hashing, highest rank first. All peers that hold the same cards compute the same order.
   */
  ranked(topic: TopicName, peers: readonly PeerId[]): PeerId[] {
    return rankByHash(topic, peers)
  }

  setTopics(topics: Iterable<TopicName>): void {
    const sorted = [...new Set(topics)].sort()
    if (sorted.length === this.#topics.length && sorted.every((topic, i) => topic === this.#topics[i])) return
    this.#topics = sorted
    this.#issueSoon()
  }

  /** Sets the addresses at which relays reach this peer. */
  setRelayed(addresses: readonly string[]): void {
    if (sameList(addresses, this.#relayed)) return
    this.#relayed = addresses
    this.#issueSoon()
  }

  /** Issues a new card if this peer's addresses have changed. */
  checkAddresses(): void {
    if (this.#listed !== undefined && !sameList(this.#listed.addresses, this.#addresses())) this.#issueSoon()
  }

  #addresses(): string[] {
    return [...this.#options.addresses().slice(0, limits.addressesPerCardMax - this.#relayed.length), ...this.#relayed]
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
      const waitMs = Math.max(0, limits.suspectedCardMsMin - held.ageMs)
      this.#answer ??= this.#options.clock.after(waitMs, () => this.#issue())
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
    this.#issueListeners.add(act)
    return () => this.#issueListeners.delete(act)
  }

  held(peer: PeerId): HeldCard | undefined {
    if (peer === this.#id) {
      const { issued, time = issued } = this.#own.card
      return { ...this.#own, ageMs: Math.max(0, this.#now() - time) }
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
    if (peer === this.#id) return issued > this.#own.card.issued
    return issued > this.#newestOf(peer)
  }

  #newestOf(peer: PeerId): number {
    return this.#rows.get(peer)?.card.issued ?? this.#forgotten.get(peer)?.issued ?? -1
  }

  #known(peer: PeerId): Pick<Row, 'behindMs' | 'frozenAt'> | undefined {
    return this.#rows.get(peer) ?? this.#forgotten.get(peer)
  }

  /**
   * Call this when another peer holds a newer card of this peer, for example from a run whose clock was ahead. The next
   * card is then issued with an even later time.
   */
  outbid(issued: number): void {
    // The other peer does not show the card, so its claim may be false. The upper bound keeps a false claim from
    // exhausting the range of times. That bound grows with the clock, faster than the issue times of our cards, so a
    // restarted peer can still supersede its last card.
    if (issued <= this.#own.card.issued || issued > this.#now() + limits.timeMsMax / 2) return
    if (this.#outbid <= this.#own.card.issued) this.#outbids++
    this.#outbid = Math.max(this.#outbid, issued)
    // The number of attempts is limited, because two processes with the same key would outbid each other for ever.
    if (this.#outbids <= limits.outbidsMax) this.#issueSoon()
  }

  accept(given: Uint8Array, ageMs: number, isRenewal = false, from?: PeerId): Accepted {
    const { peer, issued, time } = peekCard(given)
    const issuedAt = this.#now() - Math.min(Math.max(0, ageMs), limits.longCardTtlMsMax)
    const behindMs = Math.max(0, issuedAt - time)
    if (!this.wants(peer, issued)) {
      const newest = this.#newestOf(peer)
      // The peer has restarted with its clock set back. Update the estimate now, because its records may arrive before
      // its next card.
      const known = this.#known(peer)
      if (newest > issued && peer === from && known !== undefined) known.behindMs = behindMs
      return newest > issued ? { outcome: 'old', peer, newest } : { outcome: 'known', peer }
    }
    const row = this.#rows.get(peer)
    const opened = isRenewal
      ? row && openRenewal(given, row.bytes, row.isCut ? undefined : row.card.topics)
      : openCard(given)
    if (opened === undefined) return { outcome: 'partial', peer }
    const { card: whole, bytes } = opened
    if (peer === this.#id) {
      this.outbid(issued)
      if (this.#outbids > limits.outbidsMax && !this.#hasTwin) {
        this.#hasTwin = true
        this.#options.onTwin?.()
      }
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
    // Of the last two cards, the less delayed card gives the better estimate, unless the clock was set back.
    const leastMs = frozenAt === undefined ? Math.min(behindMs, row?.cardBehindMs ?? behindMs) : behindMs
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
    this.#own = this.#sign({ ttlMs: 0 })
    this.close()
    return this.#own
  }

  close(): void {
    this.#isClosed = true
    this.#sweep.cancel()
    this.#cancelIssues()
  }

  #cancelIssues(): void {
    for (const timer of [this.#renewal, this.#issueTimer, this.#earlyRenewal, this.#answer]) timer?.cancel()
    this.#issueTimer = this.#earlyRenewal = this.#answer = undefined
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
    this.#forgotten.set(peer, { issued, behindMs, frozenAt, until, hasLeft: ttlMs === 0, wasLongLived })
    if (this.#forgotten.size > limits.cardsMax) this.#forgotten.delete(this.#forgotten.keys().next().value as PeerId)
    this.#notify(peer)
  }

  #count(row: Row | undefined, step: 1 | -1): void {
    if (row === undefined || !isRanked(row)) return
    this.#members.all += step
    if (!knowsZones(row.card)) this.#members.earlier += step
  }

  #invalidateRanking(peer: PeerId): void {
    // A single peer of an earlier release changes the order of all peers. See `knowsZones`.
    if (this.#members.earlier > 0 || !knowsZones(this.self())) this.#rankings.clear()
    else this.#rankings.onChange(peer)
    // A truncated card gives priority to the topics for which this peer ranks first, so the card must be rebuilt.
    this.#listed = undefined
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
      // Issue a card at once. Until other peers learn of the change, they treat our time-limited messages as expired.
      this.#outbid = Math.max(this.#outbid, this.#lookedAt)
      this.#isSetBack = true
      this.#issueSoon()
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
    if (!isLongLived(this.#own.card) || this.isLarge) return
    // The mesh has shrunk, or a peer of an earlier release has joined. That peer notices a death only by expiry.
    const { clock, random } = this.#options
    this.#earlyRenewal ??= clock.after(renewMsOf(this.size) * random.float(), () => this.#issue())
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

  #sign(lifetime: Lifetime): SignedCard {
    const { key, version, name, zone, storage, retention } = this.#options
    const before = this.#own as SignedCard | undefined
    const time = this.#now()
    const issued = Math.max(time, (before?.card.issued ?? 0) + 1, this.#outbid + 1)
    const when = { issued, ...(issued > time && { time }), ...lifetime }
    const addresses = this.#addresses()
    const isSame = this.#listed?.topics === this.#topics && sameList(this.#listed.addresses, addresses)
    if (before !== undefined && isSame) return renewCard(before, when, key)
    this.#listed = { topics: this.#topics, addresses }
    const about = {
      run: this.#run,
      ...(name && { name }),
      ...(zone && { zone }),
      ...(storage && { storage }),
      ...(this.#isLeaving && { isLeaving: true as const }),
    }
    const draft = { addresses, role: this.#role, version, ...about, ...when, ...retention }
    const whole = signCard({ ...draft, topics: this.#topics }, key)
    this.#unlisted = []
    if (!whole.card.truncated) return whole
    // If all peers truncated the same sorted list, they would omit the same topics. Each peer therefore starts with the
    // topics for which it ranks first, so that every topic appears on some card.
    const { ours = [], theirs = [] } = Object.groupBy(this.#topics, (topic) =>
      this.keepersOf(topic, 1)[0] === this.#id ? 'ours' : 'theirs',
    )
    const topics = [...ours, ...theirs]
    const signed = signCard({ ...draft, topics }, key)
    this.#unlisted = topics.slice(signed.card.topics.length)
    return signed
  }

  /** Coalesces many changes into one card. A large card is expensive to broadcast, so it waits for up to a second. */
  #issueSoon(): void {
    const wait = limits.cardCoalesceMs + this.#own.bytes.length / 64
    this.#issueTimer ??= this.#options.clock.after(wait, () => this.#issue())
  }

  /** `isInRhythm` is true for the periodic renewal of a long-lived card. */
  #issue(isInRhythm = false): void {
    if (this.#isClosed) return
    this.#cancelIssues()
    const before = this.#own.card
    this.#own = this.#sign(lifetimeOf(this.#renewMs(), this.#issuesLongLived()))
    this.#scheduleRenewal(isLongLived(this.#own.card) && !isInRhythm)
    for (const act of this.#issueListeners) act(this.#own, !contentDiffers(before, this.#own.card))
    if (!this.#isSetBack) return
    this.#isSetBack = false
    this.#options.onSetBack?.()
  }

  /**
   * Spreads the renewal over the last tenth of the period, so that the peers do not all renew at once. An event can
   * make all peers issue a long-lived card together, so the renewal of such a card is spread over the whole period.
   */
  #scheduleRenewal(isAnyTime: boolean): void {
    const { clock, random } = this.#options
    const share = isAnyTime ? random.float() : 0.9 + random.float() / 10
    this.#renewal = clock.after(this.#renewMs() * share, () => this.#issue(isLongLived(this.#own.card)))
  }

  #renewMs(): number {
    return this.#issuesLongLived() ? longRenewMsOf(this.size, this.#members.all) : renewMsOf(this.size)
  }

  /** No peer dials a guest or a peer without addresses. If its friends die with it, only expiry removes its card. */
  #issuesLongLived(): boolean {
    return this.isLarge && this.#role === 'peer' && this.#addresses().length > 0
  }
}

function isRanked(row: Row | undefined): boolean {
  return row?.card.role === 'peer'
}

function ranksDifferently(before: Row | undefined, row: Row): boolean {
  if (before === undefined || !isRanked(before) || !isRanked(row)) return isRanked(before) !== isRanked(row)
  return before.card.zone !== row.card.zone || before.card.storage !== row.card.storage
}

function contentDiffers(a: Card, b: Card): boolean {
  const same =
    a.role === b.role &&
    a.version === b.version &&
    a.name === b.name &&
    a.zone === b.zone &&
    a.storage === b.storage &&
    a.isLeaving === b.isLeaving &&
    a.run === b.run &&
    a.truncated === b.truncated &&
    a.maxAgeMs === b.maxAgeMs &&
    a.maxBytes === b.maxBytes &&
    a.relaxedAt === b.relaxedAt &&
    (a.time === undefined) === (b.time === undefined) &&
    sameList(a.topics, b.topics) &&
    sameList(a.addresses, b.addresses)
  return !same
}

function sameList(a: readonly string[], b: readonly string[]): boolean {
  return a === b || (a.length === b.length && a.every((text, i) => text === b[i]))
}
