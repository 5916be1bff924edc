/**
 * Replica placement: decides which topics this peer carries (fetches and stores in full), and tracks why. A topic that
 * this peer only publishes to is held as `own`, which means that no other peer's batches are fetched into it.
 * See docs/internals/topics.md, "Placement".
 */

import { inParallel } from '../../base/async.ts'
import { limits } from '../../base/limits.ts'
import type { StateDb, Timer } from '../../base/ports.ts'
import { diskErrors, expecting, operatingErrors, type Tasks } from '../../base/tasks.ts'
import type { PeerId, TopicName, TopicStatus } from '../../base/types.ts'
import { isLogTopic, passingKindOf } from '../../base/wire/topic.ts'
import { parentOf, type TopicRegistry } from '../../cluster/registry/topics.ts'
import type { Friends } from '../../network/friends/friends.ts'
import type { Presence } from '../../network/presence/presence.ts'
import { everyPaced } from '../../storage/feed/paced.ts'
import type { Store } from '../../storage/store/store.ts'
import type { RetentionRule, TopicLog } from '../../storage/store/topic-log.ts'
import { type Candidates, Keepers, requestRankMax } from './keepers.ts'
import { forgetOpened } from './message.ts'
import { type Fullness, Retention, type RetentionOptions } from './retention.ts'
import type { OnLimit } from './stall-alerts.ts'
import { Unsent, type UnsentOptions } from './unsent.ts'
import type { ZoneCopy } from './zone-copy.ts'

export type CarryReason = TopicStatus['because'][number]

export interface ReplicaPlacementOptions
  extends Pick<RetentionOptions, 'neverDrop' | 'isSpared' | 'queuedBytes' | 'neededFrom' | 'unreadFrom' | 'damage'>,
    Pick<UnsentOptions, 'me' | 'sync' | 'members' | 'clock' | 'joining'> {
  store: Store
  presence: Presence
  friends: Friends
  zoneCopy: ZoneCopy
  registry: Pick<TopicRegistry, 'deletedAt' | 'isDeleted' | 'settings' | 'use'>
  keep: number
  /** Returns the peers on which an operator has placed a partition of a log. */
  placedOf(topic: TopicName): readonly PeerId[] | undefined
  retention: RetentionRule
  /** The time in ms since which this peer's retention has been no stricter than `retention`. */
  retainsSince: number
  bytesMax: number | undefined
  onCarrying(topic: TopicName, because: CarryReason): void
  onReleased(topic: TopicName): void
  onLimit: OnLimit
}

interface HeldTopic {
  log: TopicLog
  /** The reasons for carrying the topic, one for each reader or rule. Empty if this peer only publishes to it. */
  because: readonly CarryReason[]
  /** How many other peers should store the records that we publish. 0 if we do not publish to the topic. */
  copies: number
  bridgedAt: number
  /** When `#isLeftOver` first saw that this is a deleted control topic. */
  leftOverAt?: number | undefined
}

const noReasons: readonly CarryReason[] = []
const checkMs = 2_000
const leftOverMs = 10_000
/**
 * The delay that groups topic changes into one announcement. A starting peer opens hundreds of topics in this time, and
 * its presence card is delayed for longer than this anyway.
 */
const announceMs = 20
/** Voters know each other without presence cards, so a series of new logs is announced only this often. */
const announceLogsMs = 1_000
/** How often we ask keepers to carry the topics that they would not find by themselves. */
const unlistedCheckMs = 30_000
/** The key prefix of carried topics in the state database. The value says whether this is a requested extra replica. */
const carryPrefix = 'carry/'
const [plainMark, requestedMark] = [new Uint8Array(0), new Uint8Array([1])]
/** The key prefix of topics whose readers may have saved offsets. */
const offsetsPrefix = 'offsets/'

export class ReplicaPlacement {
  readonly zoneCopy: ZoneCopy
  readonly unsent: Unsent
  readonly retention: Retention
  readonly #tasks: Tasks
  readonly #options: ReplicaPlacementOptions
  readonly #keepers: Keepers
  readonly #held = new Map<TopicName, HeldTopic>()
  readonly #opening = new Map<TopicName, Promise<HeldTopic>>()
  readonly #removing = new Map<TopicName, Promise<void>>()
  /**
   * Topics whose readers may have saved offsets. Their logs must be kept, because a refetched log has other offsets.
   */
  readonly #withOffsets = new Set<string>()
  readonly #timers: readonly Timer[]
  #checkTimer: Timer | undefined
  #announceTimer: Timer | undefined
  /** Runs for `announceLogsMs` after a log was announced. */
  #logsPause: { timer: Timer; hasNews: boolean } | undefined
  readonly #offPresence: () => void
  #closed = false
  #endFullWarning: (() => void) | undefined

  constructor(options: ReplicaPlacementOptions) {
    this.#options = options
    this.#tasks = options.clock.tasks
    this.zoneCopy = options.zoneCopy
    const { clock, store, presence, registry } = options
    this.#keepers = new Keepers({
      ...options,
      settings: (topic) => registry.settings(topic),
      isCarried: (topic) => this.isCarried(topic),
    })
    this.unsent = new Unsent({
      ...options,
      state: store.state,
      keepers: this.#keepers,
      logOf: (topic) => this.openedLog(topic),
    })
    this.retention = new Retention({
      ...options,
      unsent: this.unsent,
      rule: options.retention,
      settings: (topic) => registry.settings(topic),
      onMemory: (isOverfull) => store.space.setTight(isOverfull),
      totalBytesMax: options.bytesMax,
      logs: () => this.#logs(),
      state: store.state,
    })
    this.#timers = [
      everyPaced(clock, checkMs, () => this.#check()),
      clock.every(unlistedCheckMs, () => this.#remindKeepers()),
    ]
    this.#offPresence = presence.onChange(() => this.#checkSoon())
  }

  /** Opens all topics on disk. Carried topics are carried again, and the rest are only offered to friends. */
  async resume(db: StateDb): Promise<void> {
    await this.retention.resume()
    await this.unsent.resume()
    const marks = new Map<string, Uint8Array>()
    for await (const [key, mark] of db.iterator({ gte: carryPrefix, lt: `${carryPrefix}\uffff` }))
      marks.set(key.slice(carryPrefix.length), mark)
    for await (const key of db.keys({ gte: offsetsPrefix, lt: `${offsetsPrefix}\uffff` }))
      this.#withOffsets.add(key.slice(offsetsPrefix.length))
    await inParallel(this.#options.store.topics(), limits.topicsOpenedAtOnce, async (topic) => {
      const mark = marks.get(topic)
      if (mark !== undefined) await (mark.length > 0 ? this.carryExtraCopy(topic) : this.carry(topic, 'keeper'))
      // We published to this topic in an earlier run, and may hold the only copy. `#check` looks for carriers once
      // other peers are known.
      else if ((await this.openLog(topic)).batches > 0) this.#wantCopies(topic, 1)
    })
  }

  /** Opens the topic's log for publishing. Other peers can fetch from it, but this call fetches nothing into it. */
  async openLog(topic: TopicName): Promise<TopicLog> {
    return (await this.#open(topic)).log
  }

  /** Returns the topic's log if it is already open. Being synchronous saves each publish several promise ticks. */
  openedLog(topic: TopicName): TopicLog | undefined {
    return this.#removing.has(topic) ? undefined : this.#held.get(topic)?.log
  }

  async carry(topic: TopicName, because: CarryReason, mark = plainMark): Promise<TopicLog> {
    if (because === 'subscribed') await this.#options.registry.use(topic)
    const held = await this.#open(topic, 'carry')
    // Several requests to keep the topic may have arrived while it was being opened. Record the reason only once.
    if (because === 'keeper' && held.because.includes(because)) return held.log
    const isFirst = held.because.length === 0
    // `concat` allocates the exact size. A spread would reserve 16 more entries in each of thousands of topics.
    held.because = held.because.concat(because)
    if (isFirst && !this.#closed) {
      this.#options.sync.carry(held.log)
      if (isLogTopic(topic)) this.#announceLogs()
      else this.#announceSoon()
      this.#options.onCarrying(topic, because)
      // If this write fails, as on a full disk, the next run merely offers the topic to its keepers.
      await this.#options.store.state.put(`${carryPrefix}${topic}`, mark).catch(expecting(...diskErrors))
    }
    return held.log
  }

  drop(topic: TopicName, because: CarryReason): void {
    const held = this.#held.get(topic)
    if (held === undefined) return
    const at = held.because.indexOf(because)
    if (at >= 0) held.because = held.because.toSpliced(at, 1)
    // Keep acting as a keeper until `#check` finds that the real keepers have all records.
    if (held.because.length === 0) held.because = ['keeper']
  }

  /** Removes a topic that nothing here uses. The caller must know that its keepers have all records. */
  discard(topic: TopicName): void {
    const held = this.#held.get(topic)
    if (held === undefined || this.#closed || this.#isBridge(held)) return
    if (held.because.length === 0 || isOnlyKept(held)) this.#remove(topic, held)
  }

  /** Prevents the log's removal for readers that resume at an offset, because a refetched log has other offsets. */
  async keepOffsets(topic: TopicName): Promise<void> {
    if (this.#withOffsets.has(topic)) return
    this.#withOffsets.add(topic)
    // If this write fails, as on a full disk, the next run may remove the topic before its reader returns.
    await this.#options.store.state.put(`${offsetsPrefix}${topic}`, plainMark).catch(expecting(...diskErrors))
  }

  #wantCopies(topic: TopicName, count: number): void {
    const held = this.#held.get(topic)
    if (held === undefined || held.copies >= count) return
    held.copies = count
    this.#announceSoon()
  }

  /** Asks more peers to carry the topic if fewer than `count` other peers carry it. `count` is at least 1. */
  seekCarriers(topic: TopicName, count: number, among: Candidates = 'replicas'): void {
    if (!this.#held.has(topic)) return
    this.#wantCopies(topic, count)
    if (this.#keepers.seek(topic, count, among) && !this.#held.get(topic)?.because.includes('keeper'))
      this.#tasks.run('keep a topic', this.carryAsKeeper(topic))
  }

  carriers(topic: TopicName): PeerId[] {
    return this.#keepers.carriers(topic)
  }

  /** Returns the topic's replication factor. */
  keepOf(topic: TopicName): number {
    return this.#keepers.countOf(topic)
  }

  /** Returns the live peers that are assigned to replicate the topic. */
  keepersOf(topic: TopicName): PeerId[] {
    return this.#keepers.top(topic)
  }

  async carryAsKeeper(topic: TopicName): Promise<void> {
    if (this.#closed || this.#options.keep === 0 || this.#held.get(topic)?.because.includes('keeper')) return
    await this.carry(topic, 'keeper').catch(expecting(...operatingErrors))
  }

  /**
   * Removes the records of a deleted topic, and then the topic itself, unless this peer has started to use it again. If
   * `deleted` is undefined, checks every topic.
   */
  async onDeleted(deleted?: TopicName): Promise<void> {
    const { registry, store } = this.#options
    for (const [topic, held] of this.#held) {
      if (deleted !== undefined && !belongsTo(topic, deleted)) continue
      held.log.hideUpTo(registry.deletedAt(topic))
      if (!registry.isDeleted(topic)) continue
      held.copies = 0
      held.because = held.because.filter((reason) => reason === 'subscribed')
      if (this.#withOffsets.delete(topic))
        await store.state.del(`${offsetsPrefix}${topic}`).catch(expecting(...diskErrors))
    }
    await this.retention.apply()
    this.#checkSoon()
  }

  /** Whether the topic was deleted and has received no records since. */
  isDeleted(topic: TopicName): boolean {
    return this.#options.registry.isDeleted(topic) && this.#held.get(topic)?.log.isEmpty !== false
  }

  /** Returns the latest timestamp (ms) stored here for the topic, including its groups' and subscriptions' state. */
  newestTime(topic: TopicName): number {
    const own = [...this.#held.values()].filter(({ log }) => log.topic === topic || parentOf(log.topic) === topic)
    return Math.max(0, ...own.map(({ log }) => log.newestTime))
  }

  /** This peer's size limit for each topic. */
  get topicBytesMax(): number {
    const { retention, bytesMax } = this.#options
    return Math.min(retention.maxBytes ?? Number.POSITIVE_INFINITY, bytesMax ?? Number.POSITIVE_INFINITY)
  }

  isFull(topic: TopicName): boolean {
    return this.fullnessOf(topic) !== undefined
  }

  fullnessOf(topic: TopicName): Fullness | undefined {
    const log = this.#held.get(topic)?.log
    return log && this.retention.fullnessOf(log)
  }

  sparedEnd(log: TopicLog): number {
    return this.retention.sparedEnd(log)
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

  /** Whether this peer or another peer has the topic. */
  has(topic: TopicName): boolean {
    return (this.#held.has(topic) || this.#options.presence.carriersOf(topic).length > 0) && !this.isDeleted(topic)
  }

  known(isWanted = (_topic: TopicName): boolean => true): Set<TopicName> {
    const topics = [...this.#held.keys(), ...this.#options.presence.topics()]
    return new Set(topics.filter((topic) => isWanted(topic) && !this.isDeleted(topic)))
  }

  async close(): Promise<void> {
    this.#closed = true
    for (const timer of this.#timers) timer.cancel()
    this.#checkTimer?.cancel()
    this.#announceTimer?.cancel()
    this.#logsPause?.timer.cancel()
    this.#offPresence()
    await Promise.allSettled([...this.#opening.values(), ...this.#removing.values()])
    await this.unsent.save()
  }

  /** Each mode makes the friends compare the topic, so a topic that will be carried is not offered first. */
  async #open(topic: TopicName, mode: 'offer' | 'carry' = 'offer'): Promise<HeldTopic> {
    // Wait for a removal in progress, because the store must not open a directory that it is removing.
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
        this.retention.watch(log)
        if (!this.#closed && mode === 'offer') this.#options.sync.offer(log)
        return held
      })
    this.#opening.set(topic, opening)
    return opening.finally(() => this.#opening.delete(topic))
  }

  #announceLogs(): void {
    if (this.#logsPause !== undefined) {
      this.#logsPause.hasNews = true
      return
    }
    const timer = this.#options.clock.after(announceLogsMs, () => {
      const hasNews = this.#logsPause?.hasNews
      this.#logsPause = undefined
      if (hasNews) this.#announceLogs()
    })
    this.#logsPause = { timer, hasNews: false }
    this.#announceSoon()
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

  /** Handles another peer's request to carry a topic. `extra` asks for a replica in addition to the keepers. */
  onCarryRequest(topic: TopicName, extra: boolean): void {
    if (this.#closed || this.#held.size >= limits.topicsMax) return
    const { me, presence } = this.#options
    if (!this.#keepers.includesUs(topic, requestRankMax) && !presence.keepersOf(topic, requestRankMax).includes(me))
      return
    // A peer that has just started knows few peers and may ask the wrong peers. So an ordinary request makes us a
    // temporary keeper, and we drop the topic once the real keepers have it. A late request for a deleted topic is also
    // temporary.
    const isLasting = (extra || this.#options.keep === 0) && !this.#options.registry.isDeleted(topic)
    if (this.#keepers.includesUs(topic) || !isLasting) this.#tasks.run('keep a topic', this.carryAsKeeper(topic))
    else if (!this.isCarried(topic)) this.#tasks.run('carry a topic', this.carryExtraCopy(topic), operatingErrors)
  }

  /**
   * Carries a topic whose carriers can reach each other only through us. We keep the topic, regardless of our rank, for
   * as long as they repeat the request.
   */
  async onBridgeRequest(topic: TopicName): Promise<void> {
    if (this.#closed || (!this.#held.has(topic) && this.#held.size >= limits.topicsMax)) return
    const held = await this.#open(topic)
    const isFirst = !this.#isBridge(held)
    held.bridgedAt = this.#options.clock.now()
    if (isFirst && held.because.length === 0) await this.carry(topic, 'keeper')
  }

  #isBridge({ bridgedAt }: HeldTopic): boolean {
    // Uses the absolute difference, because the clock may have been set back.
    return Math.abs(this.#options.clock.now() - bridgedAt) < 3 * limits.bridgeAskMs
  }

  /** Carries the topic permanently: this replica stays even when the keepers have the topic, and across restarts. */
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
      // Ask again, because the presence cards of possible keepers may not have arrived when we published.
      if (held.copies > 0 && !this.unsent.hasReplica(topic)) this.seekCarriers(topic, held.copies)
      if (!isOnlyKept(held) || this.#isBridge(held) || !this.#keepers.canReplaceUs(topic)) continue
      if (held.copies > 0) {
        if (this.carriers(topic).length >= held.copies) this.#stopCarrying(topic, held)
      } else if (this.#withOffsets.has(topic) || !this.#keepers.retainAsLong(held.log)) this.#stopCarrying(topic, held)
      // A batch that is still being written may be on no other peer, and would be lost with the log.
      else if (!held.log.isWriting) this.#remove(topic, held)
    }
    this.unsent.update(this.#logs())
    this.#tasks.run('apply retention', this.retention.apply())
  }

  /**
   * Whether this is a deleted control topic that holds only late messages, from peers that had not yet learned of the
   * deletion. A peer that really continues the group has `leftOverMs` to record that in the registry.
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
    // Count the topics that are still opening, because a single presence card may list thousands.
    let room = limits.topicsMax - this.#held.size - this.#opening.size
    this.#warnWhenFull(room <= 0)
    for (const topic of this.#options.presence.topics()) {
      if (room <= 0) break
      if (this.#held.get(topic)?.because.includes('keeper')) continue
      if (!this.#keepers.includesUs(topic) || this.#options.registry.isDeleted(topic)) continue
      if (!this.#held.has(topic) && !this.#opening.has(topic)) room--
      this.#tasks.run('keep a topic', this.carryAsKeeper(topic))
    }
  }

  #warnWhenFull(isFull: boolean): void {
    const reason = `This peer has ${limits.topicsMax} topics and cannot replicate any more, so further topics have fewer replicas. Start more peers.`
    if (isFull) this.#endFullWarning ??= this.#options.onLimit('topicsMax', reason)
    else {
      this.#endFullWarning?.()
      this.#endFullWarning = undefined
    }
  }

  #remindKeepers(): void {
    const { presence, sync, me } = this.#options
    if (presence.size === 0) return
    for (const topic of presence.unlisted())
      for (const peer of this.#keepers.top(topic))
        if (peer !== me && !sync.isHolder(peer, topic)) this.#keepers.request(peer, topic, false)
  }

  /** Stops fetching the topic, but keeps the stored records. */
  #stopCarrying(topic: TopicName, held: HeldTopic): void {
    const { sync, store, onReleased } = this.#options
    held.because = noReasons
    sync.release(topic)
    sync.offer(held.log)
    this.#announceSoon()
    const releasing = store.state.del(`${carryPrefix}${topic}`).then(() => onReleased(topic))
    this.#tasks.run('release a topic', releasing, diskErrors)
  }

  #remove(topic: TopicName, held: HeldTopic): void {
    this.#held.delete(topic)
    forgetOpened(topic)
    this.unsent.forget(topic)
    this.#options.sync.release(topic)
    this.#announceSoon()
    const { store, sync, onReleased } = this.#options
    // Deleting the key fails on a full disk. The topic is then kept, and the next check retries if it was deleted.
    const keep = () => {
      held.because = noReasons
      this.#held.set(topic, held)
      sync.offer(held.log)
    }
    const removing = store.state
      .del(`${carryPrefix}${topic}`)
      // Whatever prevents the write, keeping the log loses nothing.
      .then(() => store.remove(topic).then(() => onReleased(topic)), keep)
      .catch(this.#tasks.reporting('remove a topic', diskErrors))
      .finally(() => this.#removing.delete(topic))
    this.#removing.set(topic, removing)
  }
}

function isOnlyKept({ because }: HeldTopic): boolean {
  return because.length > 0 && because.every((reason) => reason === 'keeper')
}

/** Whether `topic` is `owner` itself, or a control topic of one of its groups or subscriptions. */
function belongsTo(topic: TopicName | undefined, owner: TopicName): boolean {
  return topic !== undefined && (topic === owner || belongsTo(parentOf(topic), owner))
}
