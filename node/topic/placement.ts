/**
 * Placement of replicas: which topics this peer carries, and why. Topics only published to here are held as `own`.
 * See docs/architecture/topics.md, "Which topics a peer carries".
 */
import { everyPaced } from '../feed/paced.ts'
import type { Friends } from '../friends/friends.ts'
import { limits } from '../limits.ts'
import type { Clock, StateDb, Timer } from '../ports.ts'
import type { Presence } from '../presence/presence.ts'
import { parentOf, type TopicRegistry } from '../registry/topics.ts'
import type { Store } from '../store/store.ts'
import type { RetentionRule, TopicLog } from '../store/topic-log.ts'
import type { Sync } from '../sync/sync.ts'
import type { PeerId, TopicName, TopicStatus } from '../types.ts'
import { passingKindOf } from '../wire/topic.ts'
import { Keepers } from './keepers.ts'
import { forgetOpened } from './message.ts'
import { Retention } from './retention.ts'
import type { OnLimit } from './stall-alerts.ts'

export type CarryReason = TopicStatus['because'][number]

export interface ReplicaPlacementOptions {
  me: PeerId
  store: Store
  sync: Sync
  presence: Presence
  friends: Friends
  registry: Pick<TopicRegistry, 'deletedAt' | 'isDeleted' | 'settings' | 'use'>
  clock: Clock
  keep: number
  retention: RetentionRule
  /** Since when we have removed no more than `retention` says, ms. */
  retainsSince: number
  bytesMax: number | undefined
  onCarrying(topic: TopicName, because: CarryReason): void
  onReleased(topic: TopicName): void
  onLimit: OnLimit
}

interface HeldTopic {
  log: TopicLog
  /** One entry for each reader or rule that wants the topic; empty: it is only published to here. */
  because: readonly CarryReason[]
  /** How many other peers should have what we publish. 0: we publish nothing. */
  copies: number
  bridgedAt: number
  /** Since when it has been a deleted control topic with late messages. */
  leftOverAt?: number | undefined
}

const noReasons: readonly CarryReason[] = []
const checkMs = 2_000
const leftOverMs = 10_000
/** A peer that starts with thousands of topics opens hundreds in this time. Its card waits longer than that anyway. */
const announceMs = 20
/** How often keepers are asked to carry topics that our card has no room for. */
const unlistedCheckMs = 30_000
/** Peers up to this rank carry a topic on request, for publishers that want more copies than there are keepers. */
const requestRankMax = 17
/** State entries of carried topics; the value says whether a publisher asked us for an extra copy. */
const carryPrefix = 'carry/'
const [plainMark, requestedMark] = [new Uint8Array(0), new Uint8Array([1])]
/** State entries of topics with readers that keep offsets. */
const offsetsPrefix = 'offsets/'

export class ReplicaPlacement {
  readonly #options: ReplicaPlacementOptions
  readonly #keepers: Keepers
  readonly #retention: Retention
  readonly #held = new Map<TopicName, HeldTopic>()
  readonly #opening = new Map<TopicName, Promise<HeldTopic>>()
  readonly #removing = new Map<TopicName, Promise<void>>()
  /** Topics with readers that keep offsets: the order of their records must not change. */
  readonly #withOffsets = new Set<string>()
  readonly #timers: readonly Timer[]
  #checkTimer: Timer | undefined
  #announceTimer: Timer | undefined
  readonly #offPresence: () => void
  #closed = false
  #endFullWarning: (() => void) | undefined

  constructor(options: ReplicaPlacementOptions) {
    this.#options = options
    const { clock, store, presence, registry, onLimit } = options
    this.#keepers = new Keepers({ ...options, settings: (topic) => registry.settings(topic) })
    this.#retention = new Retention({
      rule: options.retention,
      settings: (topic) => registry.settings(topic),
      totalBytesMax: options.bytesMax,
      logs: () => this.#logs(),
      clock,
      state: store.state,
      onLimit,
    })
    this.#timers = [
      everyPaced(clock, checkMs, () => this.#check()),
      clock.every(unlistedCheckMs, () => this.#requestKeepersOfUnlisted()),
    ]
    this.#offPresence = presence.onChange(() => this.#checkSoon())
  }

  /** Opens what is on disk: topics that were carried are carried again, others are offered as they are. */
  async resume(db: StateDb): Promise<void> {
    await this.#retention.resume()
    const marks = new Map<string, Uint8Array>()
    for await (const [key, mark] of db.iterator({ gte: carryPrefix, lt: `${carryPrefix}\uffff` }))
      marks.set(key.slice(carryPrefix.length), mark)
    for await (const key of db.keys({ gte: offsetsPrefix, lt: `${offsetsPrefix}\uffff` }))
      this.#withOffsets.add(key.slice(offsetsPrefix.length))
    for (const topic of this.#options.store.topics()) {
      const mark = marks.get(topic)
      if (mark !== undefined) await (mark.length > 0 ? this.carryExtraCopy(topic) : this.carry(topic, 'keeper'))
      // Published here in an earlier run: it may be the only copy. `#check` seeks carriers once peers are known.
      else if ((await this.openLog(topic)).batches > 0) this.#wantCopies(topic, 1)
    }
  }

  /** Opens the topic's log to publish to it. Others may fetch it; nothing is fetched into it. */
  async openLog(topic: TopicName): Promise<TopicLog> {
    return (await this.#open(topic)).log
  }

  /** The topic's log if it is open already, which spares each publish several turns of promises. */
  openedLog(topic: TopicName): TopicLog | undefined {
    return this.#removing.has(topic) ? undefined : this.#held.get(topic)?.log
  }

  async carry(topic: TopicName, because: CarryReason, mark = plainMark): Promise<TopicLog> {
    if (because === 'subscribed') await this.#options.registry.use(topic)
    const held = await this.#open(topic)
    // Several requests to keep the topic may have come while it was opened.
    if (because === 'keeper' && held.because.includes(because)) return held.log
    const isFirst = held.because.length === 0
    // A spread array would have room for 16 more entries, in each of thousands of topics.
    held.because = held.because.concat(because)
    if (isFirst && !this.#closed) {
      this.#options.sync.carry(held.log)
      this.#announceSoon()
      this.#options.onCarrying(topic, because)
      // Where this fails, as on a full disk, the next run only offers the topic to its keepers.
      await this.#options.store.state.put(`${carryPrefix}${topic}`, mark).catch(() => undefined)
    }
    return held.log
  }

  drop(topic: TopicName, because: CarryReason): void {
    const held = this.#held.get(topic)
    if (held === undefined) return
    const at = held.because.indexOf(because)
    if (at >= 0) held.because = held.because.toSpliced(at, 1)
    // We stand in until the keepers have it (`#check`).
    if (held.because.length === 0) held.because = ['keeper']
  }

  /** Keeps the log for readers that resume at offsets: a log fetched anew has other offsets. */
  async keepOffsets(topic: TopicName): Promise<void> {
    if (this.#withOffsets.has(topic)) return
    this.#withOffsets.add(topic)
    // Where this fails, as on a full disk, the next run may remove the topic before its reader is back.
    await this.#options.store.state.put(`${offsetsPrefix}${topic}`, plainMark).catch(() => undefined)
  }

  #wantCopies(topic: TopicName, count: number): void {
    const held = this.#held.get(topic)
    if (held === undefined || held.copies >= count) return
    held.copies = count
    this.#announceSoon()
  }

  /** Asks for carriers if fewer than `count` other peers, at least one, have copies of what we publish. */
  seekCarriers(topic: TopicName, count: number): void {
    if (!this.#held.has(topic)) return
    this.#wantCopies(topic, count)
    const carriers = this.carriers(topic)
    if (carriers.length >= count) return
    const keep = this.#keepers.countOf(topic)
    // One more than `count`, since we may be among them.
    for (const peer of this.#options.presence.keepersOf(topic, Math.max(keep, count + 1))) {
      if (peer === this.#options.me) void this.carryAsKeeper(topic)
      else if (!carriers.includes(peer)) this.#options.friends.requestCarry(peer, topic, count + 1 > keep)
    }
  }

  carriers(topic: TopicName): PeerId[] {
    return this.#keepers.carriers(topic)
  }

  /** How many peers are to keep the topic. */
  keepOf(topic: TopicName): number {
    return this.#keepers.countOf(topic)
  }

  /** The live peers that are to keep the topic. */
  keepersOf(topic: TopicName): PeerId[] {
    return this.#options.presence.keepersOf(topic, this.#keepers.countOf(topic))
  }

  async carryAsKeeper(topic: TopicName): Promise<void> {
    if (this.#closed || this.#options.keep === 0 || this.#held.get(topic)?.because.includes('keeper')) return
    await this.carry(topic, 'keeper').catch(() => undefined)
  }

  /**
   * Removes the records of a deleted topic, and then the topic unless somebody here has begun to use it anew. Without
   * `deleted`, it looks at every topic.
   */
  async onDeleted(deleted?: TopicName): Promise<void> {
    const { registry, store } = this.#options
    for (const [topic, held] of this.#held) {
      if (deleted !== undefined && !belongsTo(topic, deleted)) continue
      held.log.hideUpTo(registry.deletedAt(topic))
      if (!registry.isDeleted(topic)) continue
      held.copies = 0
      held.because = held.because.filter((reason) => reason === 'subscribed')
      if (this.#withOffsets.delete(topic)) await store.state.del(`${offsetsPrefix}${topic}`).catch(() => undefined)
    }
    await this.#retention.apply()
    this.#checkSoon()
  }

  /** Whether the topic was deleted and has no records since. */
  isDeleted(topic: TopicName): boolean {
    return this.#options.registry.isDeleted(topic) && this.#held.get(topic)?.log.isEmpty !== false
  }

  /** The latest time of what is here of the topic, with its groups and subscriptions, ms. */
  newestTime(topic: TopicName): number {
    const own = [...this.#held.values()].filter(({ log }) => log.topic === topic || parentOf(log.topic) === topic)
    return Math.max(0, ...own.map(({ log }) => log.newestTime))
  }

  endOffset(topic: TopicName): number {
    return this.#held.get(topic)?.log.endOffset ?? 0
  }

  isCarried(topic: TopicName): boolean {
    return (this.#held.get(topic)?.because.length ?? 0) > 0
  }

  held(): IterableIterator<[TopicName, Readonly<HeldTopic>]> {
    return this.#held.entries()
  }

  *#logs(): Iterable<TopicLog> {
    for (const { log } of this.#held.values()) yield log
  }

  known(): Set<TopicName> {
    const known = new Set([...this.#held.keys(), ...this.#options.presence.topics()])
    for (const topic of known) if (this.isDeleted(topic)) known.delete(topic)
    return known
  }

  readers(topic: TopicName): number {
    return this.#held.get(topic)?.because.filter((reason) => reason === 'subscribed').length ?? 0
  }

  async close(): Promise<void> {
    this.#closed = true
    for (const timer of this.#timers) timer.cancel()
    this.#checkTimer?.cancel()
    this.#announceTimer?.cancel()
    this.#offPresence()
    await Promise.allSettled([...this.#opening.values(), ...this.#removing.values()])
  }

  async #open(topic: TopicName): Promise<HeldTopic> {
    // The store must not open a folder that it is removing.
    await this.#removing.get(topic)
    const known = this.#held.get(topic)
    if (known !== undefined) return known
    const opening =
      this.#opening.get(topic) ??
      this.#options.store.open(topic).then((log) => {
        const held: HeldTopic = { log, because: noReasons, copies: 0, bridgedAt: Number.NEGATIVE_INFINITY }
        log.hideUpTo(this.#options.registry.deletedAt(topic))
        this.#held.set(topic, held)
        this.#opening.delete(topic)
        this.#retention.watch(log)
        if (!this.#closed) this.#options.sync.offer(log)
        return held
      })
    this.#opening.set(topic, opening)
    return opening.finally(() => this.#opening.delete(topic))
  }

  #announceSoon(): void {
    this.#announceTimer ??= this.#options.clock.after(announceMs, () => {
      this.#announceTimer = undefined
      const carried: TopicName[] = []
      const needs = new Map<TopicName, number>()
      for (const [topic, { because, copies }] of this.#held) {
        if (because.length > 0) carried.push(topic)
        if (because.length > 0 || copies > 0) needs.set(topic, Math.max(limits.carrierFriendsMin, copies))
      }
      this.#options.presence.setTopics(carried)
      this.#options.friends.setNeeds(needs)
    })
  }

  /** Another peer asks us to carry a topic; `extra`: in addition to its keepers. */
  onCarryRequest(topic: TopicName, extra: boolean): void {
    if (this.#closed || this.#held.size >= limits.topicsMax || !this.#keepers.includesUs(topic, requestRankMax)) return
    // A peer that has just started knows few others and may ask the wrong ones: these let go by themselves.
    // A late request for a deleted topic must not make us keep it for good.
    const isLasting = (extra || this.#options.keep === 0) && !this.#options.registry.isDeleted(topic)
    if (this.#keepers.includesUs(topic) || !isLasting) void this.carryAsKeeper(topic)
    else if (!this.isCarried(topic)) void this.carryExtraCopy(topic).catch(() => undefined)
  }

  /** Carriers of the topic reach each other only through us: it stays while they keep asking, whatever our rank. */
  async onBridgeRequest(topic: TopicName): Promise<void> {
    if (this.#closed || (!this.#held.has(topic) && this.#held.size >= limits.topicsMax)) return
    const held = await this.#open(topic)
    const isFirst = !this.#isBridge(held)
    held.bridgedAt = this.#options.clock.now()
    if (isFirst && held.because.length === 0) await this.carry(topic, 'keeper')
  }

  #isBridge({ bridgedAt }: HeldTopic): boolean {
    // `abs`, because the clock may have been set back since.
    return Math.abs(this.#options.clock.now() - bridgedAt) < 3 * limits.bridgeAskMs
  }

  /** The copy stays when the keepers have theirs, also after a restart. */
  carryExtraCopy(topic: TopicName): Promise<TopicLog> {
    return this.carry(topic, 'carried', requestedMark)
  }

  #checkSoon(): void {
    if (this.#closed) return
    this.#checkTimer ??= this.#options.clock.after(200, () => {
      this.#checkTimer = undefined
      this.#check()
    })
  }

  #check(): void {
    this.#becomeKeeper()
    for (const held of this.#held.values()) {
      const { topic } = held.log
      const isUnused = held.because.length === 0 || isOnlyKept(held)
      if ((this.isDeleted(topic) || this.#isLeftOver(held)) && isUnused && !held.log.isWriting) {
        this.#remove(topic, held)
        continue
      }
      // Again: at the time of publishing, the cards of possible keepers may not have been here yet.
      if (held.copies > 0 && this.carriers(topic).length === 0) this.seekCarriers(topic, held.copies)
      if (!isOnlyKept(held) || this.#isBridge(held) || !this.#keepers.canReplaceUs(topic)) continue
      if (held.copies > 0) {
        if (this.carriers(topic).length >= held.copies) this.#stopCarrying(topic, held)
      } else if (this.#withOffsets.has(topic) || !this.#keepers.retainAsLong(held.log)) this.#stopCarrying(topic, held)
      // A batch that is still being written is on no other peer, and would be lost with the log.
      else if (!held.log.isWriting) this.#remove(topic, held)
    }
    void this.#retention.apply()
  }

  /**
   * Whether a deleted control topic has only messages of peers that had not yet heard of the deletion. A peer that goes
   * on with the group says so in the registry, and has `leftOverMs` for that.
   */
  #isLeftOver(held: HeldTopic): boolean {
    const { registry, clock } = this.#options
    const { topic } = held.log
    const kind = passingKindOf(topic)
    const isControl = kind === '$groups.' || (kind === '$cursors.' && this.isDeleted(parentOf(topic) ?? topic))
    if (isControl && registry.isDeleted(topic)) held.leftOverAt ??= clock.now()
    else if (held.leftOverAt !== undefined) held.leftOverAt = undefined
    return held.leftOverAt !== undefined && Math.abs(clock.now() - held.leftOverAt) >= leftOverMs
  }

  #becomeKeeper(): void {
    // Topics that are being opened count as well: thousands may come with one card.
    let room = limits.topicsMax - this.#held.size - this.#opening.size
    this.#warnWhenFull(room <= 0)
    for (const topic of this.#options.presence.topics()) {
      if (room <= 0) break
      if (this.#held.get(topic)?.because.includes('keeper')) continue
      if (!this.#keepers.includesUs(topic) || this.#options.registry.isDeleted(topic)) continue
      if (!this.#held.has(topic) && !this.#opening.has(topic)) room--
      void this.carryAsKeeper(topic)
    }
  }

  #warnWhenFull(isFull: boolean): void {
    const reason = `This peer has ${limits.topicsMax} topics and takes up no more for others: these have fewer copies. Start more peers.`
    if (isFull) this.#endFullWarning ??= this.#options.onLimit('topicsMax', reason)
    else {
      this.#endFullWarning?.()
      this.#endFullWarning = undefined
    }
  }

  #requestKeepersOfUnlisted(): void {
    const { presence, sync, friends, me } = this.#options
    for (const topic of presence.unlisted())
      for (const peer of presence.keepersOf(topic, this.#keepers.countOf(topic)))
        if (peer !== me && !sync.isHolder(peer, topic)) friends.requestCarry(peer, topic, false)
  }

  /** Fetches no more of the topic, and keeps what is here. */
  #stopCarrying(topic: TopicName, held: HeldTopic): void {
    const { sync, store, onReleased } = this.#options
    held.because = noReasons
    sync.release(topic)
    sync.offer(held.log)
    this.#announceSoon()
    store.state
      .del(`${carryPrefix}${topic}`)
      .then(() => onReleased(topic))
      .catch(() => undefined)
  }

  #remove(topic: TopicName, held: HeldTopic): void {
    this.#held.delete(topic)
    forgetOpened(topic)
    this.#options.sync.release(topic)
    this.#announceSoon()
    const { store, sync, onReleased } = this.#options
    // A full disk refuses that. The topic stays then, and the next check tries again if it was deleted.
    const keep = () => {
      held.because = noReasons
      this.#held.set(topic, held)
      sync.offer(held.log)
    }
    const removing = store.state
      .del(`${carryPrefix}${topic}`)
      .then(() => store.remove(topic).then(() => onReleased(topic)), keep)
      .catch(() => undefined)
      .finally(() => this.#removing.delete(topic))
    this.#removing.set(topic, removing)
  }
}

function isOnlyKept({ because }: HeldTopic): boolean {
  return because.length > 0 && because.every((reason) => reason === 'keeper')
}

/** Whether `topic` is `owner`, or holds the state of its groups or subscriptions. */
function belongsTo(topic: TopicName | undefined, owner: TopicName): boolean {
  return topic !== undefined && (topic === owner || belongsTo(parentOf(topic), owner))
}
