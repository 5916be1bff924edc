/** Issues and renews this peer's presence card. See docs/internals/mesh.md, "Presence cards". */
import { limits } from '../../base/limits.ts'
import type { Clock, Random, Timer } from '../../base/ports.ts'
import type { TopicName } from '../../base/types.ts'
import type { SigningKey } from '../../base/wire/key.ts'
import { type Card, contentDiffers, renewCard, type SignedCard, sameList, signCard } from './card.ts'
import { isLongLived, type Lifetime, lifetimeOf, longRenewMsOf, renewMsOf } from './lifetime.ts'

export interface OwnCardOptions
  extends Pick<Card, 'role' | 'version' | 'name' | 'zone' | 'storage' | 'joining' | 'lock'> {
  key: SigningKey
  clock: Clock
  random: Random
  addresses: () => string[]
  retention?: Pick<Card, 'maxAgeMs' | 'maxBytes' | 'relaxedAt'>
  onTwin?(): void
  onSetBack?(): void
}

/** Receives each new card of this peer. `isRenewal` is true if the content equals that of the previous card. */
export type OnIssue = (card: SignedCard, isRenewal: boolean) => void

/** The facts about the other peers that decide the lifetime and the content of this peer's card. */
interface Mesh {
  cards(): number
  members(): number
  isLarge(): boolean
  ranksFirst(topic: TopicName): boolean
  /** Called before the card that announces this peer's departure is signed. */
  onLeaving(): void
}

export class OwnCard {
  readonly #options: OwnCardOptions
  readonly #mesh: Mesh
  readonly #run: number
  readonly #issueListeners = new Set<OnIssue>()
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
  #isSetBack = false
  #outbids = 0
  #hasTwin = false
  #signed: SignedCard
  #isClosed = false
  #role: Card['role']
  #isLeaving = false
  #joining: Card['joining']
  #isAlone = false
  #lowSince: number | undefined

  constructor(options: OwnCardOptions, mesh: Mesh) {
    this.#options = options
    this.#mesh = mesh
    this.#role = options.role
    this.#joining = options.joining
    this.#run = Math.floor(options.clock.now())
    this.#signed = this.#sign(lifetimeOf(this.#renewMs(), false))
    this.#scheduleRenewal(false)
  }

  get signed(): SignedCard {
    return this.#signed
  }

  get role(): Card['role'] {
    return this.#role
  }

  get topics(): readonly TopicName[] {
    return this.#topics
  }

  get unlisted(): readonly TopicName[] {
    return this.#unlisted
  }

  onIssue(act: OnIssue): () => void {
    this.#issueListeners.add(act)
    return () => this.#issueListeners.delete(act)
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

  setLowOnDisk(isLow: boolean): void {
    this.#lowSince = isLow ? Math.floor(this.#options.clock.now()) : undefined
    this.#listed = undefined
    this.#issue()
  }

  setJoining(joining: Card['joining']): void {
    if (joining === this.#joining) return
    this.#joining = joining
    this.#listed = undefined
    this.#issue()
  }

  setAlone(isAlone: boolean): void {
    this.#isAlone = isAlone
    this.#listed = undefined
    this.#issue()
  }

  announceLeaving(isForGood: boolean): void {
    if (this.#isLeaving && (!isForGood || this.#role === 'guest')) return
    this.#isLeaving = true
    if (isForGood) this.#role = 'guest'
    this.#mesh.onLeaving()
    this.#issue()
  }

  /**
   * Call this when another peer holds a newer card of this peer, for example from a run whose clock was ahead. The next
   * card is then issued with an even later time.
   */
  outbid(issued: number): void {
    // The other peer does not show the card, so its claim may be false. The upper bound keeps a false claim from
    // exhausting the range of times. That bound grows with the clock, faster than the issue times of our cards, so a
    // restarted peer can still supersede its last card.
    if (issued <= this.#signed.card.issued || issued > this.#options.clock.now() + limits.timeMsMax / 2) return
    if (this.#outbid <= this.#signed.card.issued) this.#outbids++
    this.#outbid = Math.max(this.#outbid, issued)
    // The number of attempts is limited, because two processes with the same key would outbid each other for ever.
    if (this.#outbids <= limits.outbidsMax) this.#issueSoon()
  }

  /** Outbids a received card of this peer. If such cards keep arriving, another process has this peer's key. */
  onNewerCard(issued: number): void {
    this.outbid(issued)
    if (this.#outbids > limits.outbidsMax && !this.#hasTwin) {
      this.#hasTwin = true
      this.#options.onTwin?.()
    }
  }

  /** Answers a suspicion with a new card. `ageMs` is the age of the current card. */
  onSuspected(ageMs: number): void {
    this.#answer ??= this.#options.clock.after(Math.max(0, limits.suspectedCardMsMin - ageMs), () => this.#issue())
  }

  /** Issues a card at once. Until other peers learn of the change, they treat our time-limited messages as expired. */
  onClockSetBack(from: number): void {
    this.#outbid = Math.max(this.#outbid, from)
    this.#isSetBack = true
    this.#issueSoon()
  }

  /** A truncated card gives priority to the topics for which this peer ranks first, so the card must be rebuilt. */
  onRankingChanged(): void {
    this.#listed = undefined
  }

  checkLifetime(): void {
    if (!isLongLived(this.#signed.card) || this.#mesh.isLarge()) return
    // The mesh has shrunk, so peers notice a death only by expiry again.
    const { clock, random } = this.#options
    this.#earlyRenewal ??= clock.after(renewMsOf(this.#mesh.cards()) * random.float(), () => this.#issue())
  }

  farewell(): SignedCard {
    this.#signed = this.#sign({ ttlMs: 0 })
    return this.#signed
  }

  close(): void {
    this.#isClosed = true
    this.#cancelIssues()
  }

  #cancelIssues(): void {
    for (const timer of [this.#renewal, this.#issueTimer, this.#earlyRenewal, this.#answer]) timer?.cancel()
    this.#issueTimer = this.#earlyRenewal = this.#answer = undefined
  }

  #sign(lifetime: Lifetime): SignedCard {
    const { key, version, name, zone, storage, retention } = this.#options
    const before = this.#signed as SignedCard | undefined
    const time = this.#options.clock.now()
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
      storage,
      ...(this.#isLeaving && { isLeaving: true as const }),
      ...(this.#joining && { joining: this.#joining }),
      ...(this.#isAlone && { isAlone: true as const }),
      ...(this.#options.lock && { lock: this.#options.lock }),
      ...(this.#lowSince !== undefined && { lowSince: this.#lowSince }),
    }
    const draft = { addresses, role: this.#role, version, ...about, ...when, ...retention }
    const whole = signCard({ ...draft, topics: this.#topics }, key)
    this.#unlisted = []
    if (!whole.card.truncated) return whole
    // If all peers truncated the same sorted list, they would omit the same topics. Each peer therefore starts with the
    // topics for which it ranks first, so that every topic appears on some card.
    const { ours = [], theirs = [] } = Object.groupBy(this.#topics, (topic) =>
      this.#mesh.ranksFirst(topic) ? 'ours' : 'theirs',
    )
    const topics = [...ours, ...theirs]
    const signed = signCard({ ...draft, topics }, key)
    this.#unlisted = topics.slice(signed.card.topics.length)
    return signed
  }

  /** Coalesces many changes into one card. A large card is expensive to broadcast, so it waits for up to a second. */
  #issueSoon(): void {
    const wait = limits.cardCoalesceMs + this.#signed.bytes.length / 64
    this.#issueTimer ??= this.#options.clock.after(wait, () => this.#issue())
  }

  /** `isInRhythm` is true for the periodic renewal of a long-lived card. */
  #issue(isInRhythm = false): void {
    if (this.#isClosed) return
    this.#cancelIssues()
    const before = this.#signed.card
    this.#signed = this.#sign(lifetimeOf(this.#renewMs(), this.#issuesLongLived()))
    this.#scheduleRenewal(isLongLived(this.#signed.card) && !isInRhythm)
    for (const act of this.#issueListeners) act(this.#signed, !contentDiffers(before, this.#signed.card))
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
    this.#renewal = clock.after(this.#renewMs() * share, () => this.#issue(isLongLived(this.#signed.card)))
  }

  #renewMs(): number {
    return this.#issuesLongLived()
      ? longRenewMsOf(this.#mesh.cards(), this.#mesh.members())
      : renewMsOf(this.#mesh.cards())
  }

  /** No peer dials a guest or a peer without addresses. If its friends die with it, only expiry removes its card. */
  #issuesLongLived(): boolean {
    return this.#mesh.isLarge() && this.#role === 'peer' && this.#addresses().length > 0
  }
}
