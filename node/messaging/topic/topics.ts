/**
 * Owns the publishers and subscriptions of all topics on a peer, and shuts them down in the right order.
 * See docs/architecture.md, "The path of a record".
 */

import { sleep } from '../../base/async.ts'
import { closedError, GrapevineError } from '../../base/errors.ts'
import { limits } from '../../base/limits.ts'
import { checkWhere } from '../../base/message/where.ts'
import type { Clock, Meter, Random, StateDb } from '../../base/ports.ts'
import { diskErrors, expecting, operatingErrors } from '../../base/tasks.ts'
import type {
  CodecName,
  FeedId,
  Group,
  GroupOptions,
  PeerId,
  Receipt,
  RequestHandler,
  Responder,
  RespondOptions,
  StartPosition,
  Topic,
  TopicChange,
  TopicName,
  TopicSettings,
} from '../../base/types.ts'
import type { RecordInput } from '../../base/wire/body.ts'
import type { SigningKey } from '../../base/wire/key.ts'
import { isOwn, parseTopic, passingKindOf } from '../../base/wire/topic.ts'
import { type Deletion, parentOf, type TopicRegistry } from '../../cluster/registry/topics.ts'
import type { Presence } from '../../network/presence/presence.ts'
import type { Sync } from '../../network/sync/sync.ts'
import type { HybridClock } from '../../storage/feed/hlc.ts'
import { everyPaced } from '../../storage/feed/paced.ts'
import { FeedWriter } from '../../storage/feed/writer.ts'
import type { Codec } from './codec.ts'
import { Compaction } from './compaction.ts'
import { type Confirm, Confirmations, type ConfirmOptions, type ZoneRule } from './confirm.ts'
import type { CursorState } from './cursor.ts'
import { CursorCompaction } from './cursor-compaction.ts'
import { type SubscriptionSummary, subscriptionsOf } from './cursor-overview.ts'
import { BatchLinger } from './linger.ts'
import { findUnshared, forgetCursors, NamedCursor } from './named-cursor.ts'
import { patternIn } from './pattern.ts'
import { Patterns } from './patterns.ts'
import type { ReplicaPlacement } from './placement.ts'
import { Publisher } from './publisher.ts'
import type { SchemaGate } from './schema-gate.ts'
import { changed, settingsOf } from './settings.ts'
import { ackStall, type OnLimit, publishStall, type Stall, StallAlerts, unackedStall } from './stall-alerts.ts'
import { TopicSubscription } from './subscription.ts'
import { controlTopicOf, joinMs, type OpeningPattern, type OwnFeeds, SubscriptionStart } from './subscription-start.ts'
import { type FillRequest, TopicFill } from './table-fill.ts'
import { type InternalSubscribeOptions, PublicTopic } from './topic.ts'

export interface TopicsOptions {
  me: PeerId
  key: SigningKey
  state: StateDb
  isMemory: boolean
  sync: Sync
  presence: Presence
  placement: ReplicaPlacement
  registry: TopicRegistry
  gate: SchemaGate
  clock: Clock
  random: Random
  hybrid: HybridClock
  meter: Meter | undefined
  confirmTimeoutMs: number
  syncEveryMs: number
  onStorageError(topic: TopicName, error: unknown): void
  onLimit: OnLimit
  /**
   * Whether this peer looks for other peers. If so, having no friends just after the start does not mean it is alone.
   */
  discovers: boolean
  joins: boolean
  /** Returns the addresses in the `join` option, excluding this peer's own addresses. */
  joinAddresses(): string[]
  /** False if all of those addresses refuse connections. */
  mayReachJoin(): boolean
  // These are callbacks because groups and responders are built on topics, so this module cannot import them.
  group(topic: TopicName, name: string, options: GroupOptions, codec: Codec): Group<unknown>
  respond(topic: TopicName, codec: Codec, handler: RequestHandler, options: RespondOptions): Responder
}

/** For this long after the start, `confirm: 'auto'` waits for another peer even if none has been found yet. */
const discoveryMs = 1_500
/** How often requests to carry a topic are repeated. A peer may decline at first because it knows too few peers. */
const recheckMs = 500
/**
 * How many of our own feeds a topic remembers, so that a subscription from `latest` can recognise the feeds that began
 * while it was opening. The value is a guess.
 */
const begunMax = 1_000
/** The grace period for writes in progress after the drain timeout. The value is a guess. */
const lastWritesMs = 500
const shareTimeoutMs = 3_000
const forgetMs = 5_000

interface Publishing {
  publisher: Publisher
  confirmations: Confirmations
  linger: BatchLinger | undefined
  begun: readonly FeedId[]
}

interface OpenSubscription {
  topic: TopicName
  cursor: NamedCursor | undefined
  openedAt: number
}

export class Topics {
  readonly #options: TopicsOptions
  readonly #publishers = new Map<TopicName, Publishing>()
  /**
   * The publishers that are waiting for confirmations. Tracked separately, so that checks skip the many idle topics.
   */
  readonly #waiting = new Map<Confirmations, TopicName>()
  readonly #subscriptions = new Map<TopicSubscription<unknown>, OpenSubscription>()
  readonly #cursors = new Map<string, NamedCursor>()
  readonly #start: SubscriptionStart
  readonly #fill: TopicFill
  #hasHadFriend = false
  readonly #patterns: Patterns
  /** In the state `closing`, only the final acknowledgements are still written. */
  #state: 'open' | 'draining' | 'closing' | 'closed' = 'open'
  /** True while new subscriptions are refused. Handlers of records in flight can still publish and send requests. */
  #isFinishing = false
  #isDiscovering: boolean
  readonly #searched = Promise.withResolvers<void>()
  readonly #offs: (() => void)[]

  constructor(options: TopicsOptions) {
    this.#options = options
    const { clock, presence, placement, registry, discovers, joins } = options
    this.#isDiscovering = discovers
    this.#start = new SubscriptionStart({ ...options, ownFeeds: (topic) => this.#ownFeeds(topic) })
    this.#fill = new TopicFill({
      ...options,
      joined: (ended) => this.#start.joined(ended),
      unreached: () => (this.#hasHadFriend || options.sync.friends().length > 0 ? [] : options.joinAddresses()),
    })
    this.#patterns = new Patterns({
      ...options,
      start: this.#start,
      cursors: () => this.#cursors.values(),
      claimName: (pattern, name) => this.#claimName(pattern, name),
      releaseName: (cursor) => this.#releaseName(cursor),
      newCursor: (pattern, name) => this.#newCursor(pattern, name),
      subscribe: (topic, asked, codec, pattern) => this.#subscribe(topic, asked, codec, pattern),
    })
    const share = (control: TopicName, name: string, state: CursorState) => this.#share(control, name, state, 0)
    const stallAlerts = new StallAlerts(options.onLimit)
    const cursorCompaction = new CursorCompaction({
      placement,
      clock,
      share,
      deletedAt: (control, name) => registry.subscriptionDeletedAt(parentOf(control) ?? control, name),
    })
    const compaction = new Compaction({
      ...options,
      publish: (topic, record, confirm) =>
        this.append(topic, record, { confirm, timeoutMs: limits.confirmTimeoutMs, needsTopic: true }),
    })
    const timers = [
      clock.after(discoveryMs, () => {
        this.#isDiscovering = false
        this.recheck()
        clock.tasks.run('share saved cursors', this.#shareLeftovers(), operatingErrors)
      }),
      clock.after(joins ? joinMs : discoveryMs, () => this.#start.endJoining()),
      everyPaced(clock, recheckMs, () => this.recheck()),
      clock.every(recheckMs, () => stallAlerts.look(this.#findStalls(), recheckMs)),
      clock.every(limits.cursorSweepMs, () => clock.tasks.run('compact cursors', cursorCompaction.run())),
      everyPaced(clock, forgetMs, () => this.#forgetDeleted()),
      clock.every(limits.compactSweepMs, () => clock.tasks.run('compact topics', compaction.run())),
    ]
    this.#offs = [presence.onChange(() => this.recheck()), ...timers.map((timer) => () => timer.cancel())]
  }

  topic<T>(name: string, codec: Codec): Topic<T> {
    const pattern = patternIn(name)
    if (pattern === undefined) return this.own(parseTopic(name), codec, this.gate)
    return this.#patterns.topic(pattern, codec, {
      ...this.#partsOf(pattern.name),
      deleteSubscription: (its) => {
        checkName(its)
        return this.#patterns.deleteSubscription(pattern, its)
      },
    })
  }

  get gate(): SchemaGate {
    return this.#options.gate
  }

  get patterns(): Patterns {
    return this.#patterns
  }

  /** Like `topic`, but does not validate the name, so it also opens internal topics. Only `gate` applies schemas. */
  own<T>(topic: TopicName, codec: Codec, gate?: SchemaGate): PublicTopic<T> {
    return new PublicTopic<T>({
      ...this.#partsOf(topic),
      gate,
      name: topic,
      codec,
      publisher: () => this.#publisherOf(topic).publisher,
      subscribe: (options, its) => this.#subscribe(topic, options, its),
      respond: (handler, options) => this.#options.respond(topic, codec, handler, options),
      configure: (change, its) => this.#configure(topic, change, its),
      settings: () => settingsOf(this.#options.registry.settings(topic)),
      delete: () => this.#options.registry.delete(topic),
      deleteSubscription: (name) => {
        checkName(name)
        return this.#options.registry.deleteSubscription(topic, name)
      },
    })
  }

  #partsOf(topic: TopicName) {
    return {
      confirmTimeoutMs: this.#options.confirmTimeoutMs,
      breathe: () => this.#options.clock.breathe(),
      assertOpen: () => this.#assertOpen(),
      group: (name: string, options: GroupOptions, its: Codec) => this.#options.group(topic, name, options, its),
    }
  }

  /** Returns the topics that have an open subscription on this peer. */
  subscribed(): Set<TopicName> {
    return new Set(Array.from(this.#subscriptions.values(), ({ topic }) => topic))
  }

  subscriptions(topic: TopicName): Promise<SubscriptionSummary[]> {
    return subscriptionsOf(topic, { ...this.#options, topics: this })
  }

  async #configure(topic: TopicName, change: TopicChange, codec: CodecName): Promise<TopicSettings> {
    const { registry, placement, clock } = this.#options
    const settings = changed(registry.settings(topic), change, codec, clock.now())
    await registry.configure(topic, settings)
    // Ask the keepers to carry the topic, because other peers learn of an empty topic only from its carriers.
    await placement.openLog(topic)
    placement.seekCarriers(topic, 1)
    return settingsOf(settings)
  }

  /** Publishes an encoded record. Unlike `publish`, it also works while the peer drains. */
  append(topic: TopicName, record: RecordInput, confirmOptions: ConfirmOptions): Promise<Receipt> {
    if (this.#state === 'closing' || this.#state === 'closed') return Promise.reject(closedError())
    return this.#write(topic, record, confirmOptions)
  }

  latest(topic: TopicName, ended?: Promise<void>): ReturnType<SubscriptionStart['latest']> {
    return this.#start.latest(topic, ended)
  }

  get latestBy(): SubscriptionStart['latestBy'] {
    return this.#start.latestBy
  }

  meet(topic: TopicName, until: 'heard' | 'level', ended?: Promise<void>): Promise<void> {
    return this.#start.meet(topic, until, ended)
  }

  /** Like `fill`, for a topic that this peer already carries. */
  async catchUp(topic: TopicName): Promise<void> {
    const log = await this.#options.placement.openLog(topic)
    await this.fill({ log, wasCarried: true, ended: new Promise(() => undefined) })
  }

  /** Resolves when the log has everything that friends have. Rejects with `ReadTimeout`. */
  async fill(request: FillRequest): Promise<void> {
    await this.#fill.fill(request).catch((error) => {
      // Closing the peer ends all waits early, so report `PeerClosed` instead of a timeout.
      this.#assertOpen()
      throw error
    })
  }

  joined(): Promise<void> {
    return this.#start.joined()
  }

  /** Like `joined`, but ends as soon as `confirm: 'auto'` stops waiting for a first friend. */
  searched(): Promise<void> {
    this.#checkSearch()
    return this.#searched.promise
  }

  #checkSearch(): void {
    this.#hasHadFriend ||= this.#options.sync.friends().length > 0
    if (this.#hasHadFriend || !this.#mayFindPeer()) this.#searched.resolve()
  }

  #ownFeeds(topic: TopicName): OwnFeeds {
    const publishing = this.#publishers.get(topic)
    return { tip: publishing?.publisher.tip, begun: publishing?.begun ?? [] }
  }

  isHere(peer: PeerId): boolean {
    return this.#options.presence.card(peer) !== undefined
  }

  behindMs(peer: PeerId, stamp?: number): number {
    return this.#options.presence.behindMs(peer, stamp)
  }

  onConfirmed(peer: PeerId, topic: TopicName, feed: FeedId, seq: number, isBusy?: boolean): void {
    const known = this.#publishers.get(topic)
    if (isBusy !== undefined && known?.publisher.tip?.feed === feed) known.linger?.onStored(peer, seq, isBusy)
    known?.confirmations.onConfirmed(peer, feed, seq)
  }

  /**
   * Rechecks the waiting publishes. Call it when peers join or leave, because a publish may then have enough replicas
   * or need new carriers.
   */
  recheck(): void {
    this.#options.placement.zoneCopy.refresh()
    this.#checkSearch()
    for (const [confirmations, topic] of this.#waiting) {
      confirmations.recheck()
      if (confirmations.wanted > 0) this.#options.placement.seekCarriers(topic, confirmations.wanted)
    }
  }

  #findStalls(): Map<object, Stall> {
    const stalls = new Map<object, Stall>()
    for (const [subscription, { cursor }] of this.#subscriptions) {
      if (cursor === undefined) continue
      const { topic, name } = cursor
      const [acked, saved] = [subscription.ackedWhenFull, cursor.ackedWhenFull]
      if (acked !== undefined) stalls.set(subscription, unackedStall(topic, name, acked))
      if (saved !== undefined) stalls.set(cursor, ackStall(topic, name, saved))
    }
    for (const [confirmations, topic] of this.#waiting)
      if (confirmations.waiting >= limits.unconfirmedBatchesMax)
        stalls.set(confirmations, publishStall(topic, confirmations.ended))
    return stalls
  }

  /** Fails the subscriptions and publishes that began before a deletion. A later subscription recreates the topic. */
  async onDeleted({ topic, subscription: name, time }: Deletion): Promise<void> {
    const error =
      name === undefined
        ? new GrapevineError('TopicDeleted', `topic ${topic} was deleted`, { topic })
        : new GrapevineError('SubscriptionDeleted', `subscription ${name} on ${topic} was deleted`, { topic, name })
    if (name === undefined) this.#publishers.get(topic)?.confirmations.onDeleted(time, error)
    // A named subscription counts from its cursor's creation, which may precede the deletion even if it was opened
    // later.
    const isCurrent = ({ openedAt, cursor }: OpenSubscription) => (cursor?.since ?? openedAt) > time
    const isMeant = (each: OpenSubscription) =>
      each.topic === topic && (name === undefined || each.cursor?.name === name)
    const open = [...this.#subscriptions].filter(([, each]) => isMeant(each))
    for (const [subscription, each] of open) {
      if (isCurrent(each)) continue
      if (each.cursor !== undefined) {
        each.cursor.discard()
        // Release the name now, because closing the subscription may have to wait for other peers.
        this.#forgetName(each.cursor)
      }
      subscription.fail(error)
    }
    if (open.some(([, each]) => isCurrent(each))) await this.#options.registry.use(topic)
    const isGone = (each: string) => (name ?? each) === each && !this.#cursors.has(keyOf(topic, each))
    // A failure, as on a full disk, is harmless: the remaining cursors predate the deletion, so they are ignored.
    await forgetCursors(this.#options.state, topic, isGone).catch(expecting(...diskErrors))
  }

  /** Discards the idle publishers of deleted topics whose logs have been removed. */
  #forgetDeleted(): void {
    const { placement, registry } = this.#options
    for (const [topic, { publisher }] of this.#publishers)
      if (placement.openedLog(topic) === undefined && publisher.isIdle && registry.isDeleted(topic))
        this.#publishers.delete(topic)
  }

  async finish(): Promise<void> {
    this.#isFinishing = true
    const late = Promise.withResolvers<void>()
    const timer = this.#options.clock.after(limits.lastRecordMs, late.resolve)
    await Promise.all(this.#openSubscriptions().map((subscription) => subscription.finish(late.promise)))
    timer.cancel()
  }

  /** Refuses new publishes. Resolves when the pending publishes are confirmed, or shortly after `late` resolves. */
  async drain(late: Promise<void>): Promise<void> {
    if (this.#state === 'open') this.#state = 'draining'
    const tooLate = late.then(() => {
      this.#confirmNoMore()
      return sleep(this.#options.clock, lastWritesMs)
    })
    await Promise.race([this.#drain(), tooLate])
  }

  async #drain(): Promise<void> {
    const idle = () => Promise.all([...this.#publishers.values()].map(({ publisher }) => publisher.idle()))
    await idle()
    await Promise.all(this.#openSubscriptions().map((subscription) => subscription.close()))
    await idle()
  }

  /** Lists pattern subscriptions first, because they keep opening per-topic subscriptions until they are closed. */
  #openSubscriptions() {
    return [...this.#patterns.subscriptions(), ...this.#subscriptions.keys()]
  }

  #confirmNoMore(): void {
    for (const { confirmations } of this.#publishers.values()) confirmations.close()
  }

  async close(): Promise<void> {
    this.#state = 'closing'
    for (const off of this.#offs) off()
    this.#options.sync.endWaits()
    this.#confirmNoMore()
    const onFailed = this.#options.clock.tasks.reporting('close a subscription', operatingErrors)
    await Promise.all(this.#openSubscriptions().map((subscription) => subscription.close().catch(onFailed)))
    this.#state = 'closed'
    await Promise.all([...this.#publishers.values()].map(({ publisher }) => publisher.stop()))
  }

  #assertOpen(): void {
    if (this.#state === 'draining') throw drainingError()
    if (this.#state !== 'open') throw closedError()
  }

  #publisherOf(topic: TopicName): Publishing {
    const known = this.#publishers.get(topic)
    if (known !== undefined) return known
    const { placement, registry, clock, random, hybrid, key, sync, meter, isMemory } = this.#options
    const onWaits = (isWaiting: boolean) => {
      if (isWaiting) this.#waiting.set(confirmations, topic)
      else this.#waiting.delete(confirmations)
    }
    const zoneRule: ZoneRule = {
      isNeeded: (wait) => this.#needsOtherZone(topic, wait),
      isElsewhere: (peer) => placement.zoneCopy.isElsewhere(peer),
    }
    const confirmations = new Confirmations(clock, () => this.#autoNeed(topic), {
      isMemory,
      onWaits,
      zoneRule,
    })
    const linger = isOwn(topic) ? undefined : new BatchLinger(clock)
    const openLog = async () => {
      // A group's control topic is marked as used when a member opens the group, not when it publishes. Otherwise a
      // member's last messages would recreate a deleted group.
      if (passingKindOf(topic) !== '$groups.') await registry.use(topic)
      return placement.openLog(topic)
    }
    // Start a new feed after a group is deleted. Members wait for the earlier messages of each feed, and the deleted
    // messages would never arrive.
    const feedsEndedAt = () => (passingKindOf(topic) === '$groups.' ? registry.deletedAt(topic) : 0)
    const publisher = new Publisher({
      linger,
      feedsEndedAt,
      openLog: () => (registry.isDeleted(topic) ? undefined : placement.openedLog(topic)) ?? openLog(),
      isDeleted: () => registry.isDeleted(topic),
      newWriter: () => {
        const onFeed = (feed: FeedId) => {
          publishing.begun = publishing.begun.concat(feed).slice(-begunMax)
        }
        const started = Math.max(clock.now(), feedsEndedAt() + 1)
        const writer = new FeedWriter(key, topic, started, random.bytes(8), (feed) => {
          onFeed(feed)
          linger?.onFeed()
        })
        onFeed(writer.feed)
        return writer
      },
      stamp: () => {
        const stamp = hybrid.stamp()
        // Stamp the batch after the deletion time. Otherwise, if our clock is behind that of the deleting peer, new
        // records would count as deleted.
        return { ...stamp, time: Math.max(stamp.time, registry.deletedAt(topic) + 1) }
      },
      send: (batch, isPatient) => sync.sendToCarriers(batch, isPatient),
      announce: (batch, sent) => sync.announce(batch, sent),
      confirmations,
      meter,
      onFailed: (error) => this.#options.onStorageError(topic, error),
      seekCarriers: (need) => placement.seekCarriers(topic, need),
    })
    const publishing: Publishing = { publisher, confirmations, linger, begun: [] }
    this.#publishers.set(topic, publishing)
    this.#patterns.watch.onTopic(topic)
    return publishing
  }

  /**
   * Returns how many confirmations `auto` needs: 1 if another peer carries the topic, could carry it, or may still be
   * discovered, and 0 otherwise.
   */
  #autoNeed(topic: TopicName): number {
    const { sync, presence, placement } = this.#options
    if (placement.carriers(topic).length > 0 || this.#mayFindPeer()) return 1
    // A new friend whose presence card has not arrived yet is assumed not to be a guest.
    if (sync.friends().some((peer) => presence.card(peer)?.role !== 'guest')) return 1
    for (const card of presence.cards()) if (card.role !== 'guest') return 1
    return 0
  }

  /** `auto` stops waiting if the only other zone is absent. A number keeps waiting. */
  #needsOtherZone(topic: TopicName, { confirm, mayStayInZone }: ConfirmOptions): boolean {
    const { placement } = this.#options
    const { zoneCopy } = placement
    if (zoneCopy.others === 'none') return false
    if (mayStayInZone) return placement.carriers(topic).some((peer) => zoneCopy.isElsewhere(peer))
    return zoneCopy.others !== 'absent' || confirm !== 'auto' || this.#mayFindPeer()
  }

  /** Over a slow or lossy link, reaching a join address takes longer than `discoveryMs`. */
  #mayFindPeer(): boolean {
    return this.#isDiscovering || (!this.#hasHadFriend && this.#start.isJoining && this.#options.mayReachJoin())
  }

  #subscribe(
    topic: TopicName,
    options: InternalSubscribeOptions,
    codec: Codec,
    pattern?: OpeningPattern,
  ): TopicSubscription<unknown> {
    if (this.#isFinishing && !isOwn(topic)) throw drainingError()
    const from = checkFrom(options.from ?? 'latest')
    const { name, keepsOffsets = true } = options
    const selector = checkWhere(options.where)
    const cursor = name === undefined ? undefined : this.#claimName(topic, name, pattern)
    let carried: readonly TopicName[] = []
    const carry = async (each: TopicName) => {
      const log = await this.#options.placement.carry(each, 'subscribed')
      carried = carried.concat(each)
      return log
    }
    const currentCursor = () => (name === undefined ? undefined : this.#cursors.get(keyOf(topic, name)))
    const open = async (ended: Promise<void>) => {
      const wasCarried = this.#options.placement.isCarried(topic)
      const source = await this.#start.open({ topic, from, cursor, currentCursor, carry, ended, keepsOffsets, pattern })
      source.selector = selector
      source.copies = {
        areMade: () => this.#options.registry.settings(topic).compact !== undefined,
        deletedAt: () => this.#options.registry.deletedAt(topic),
      }
      if (options.marksEnd !== true) return source
      await this.fill({ log: source.log, wasCarried, ended })
      return { ...source, end: source.log.endOffset }
    }
    const onClose = async () => {
      this.#subscriptions.delete(subscription)
      try {
        if (cursor !== undefined) await this.#releaseName(cursor)
      } finally {
        for (const each of carried) this.#options.placement.drop(each, 'subscribed')
      }
    }
    const subscription = new TopicSubscription<unknown>(open, codec, options.signal, onClose, this.#options.clock.tasks)
    this.#subscriptions.set(subscription, { topic, cursor, openedAt: this.#options.clock.now() })
    return subscription
  }

  async #releaseName(cursor: NamedCursor): Promise<void> {
    try {
      await cursor.close()
    } finally {
      this.#forgetName(cursor)
    }
  }

  #forgetName(cursor: NamedCursor): void {
    const key = keyOf(cursor.topic, cursor.name)
    if (this.#cursors.get(key) === cursor) this.#cursors.delete(key)
  }

  /** Reserves a subscription name on a topic. `pattern` is set if a pattern subscription already holds the name. */
  #claimName(topic: TopicName, name: string, pattern?: OpeningPattern): NamedCursor {
    checkName(name)
    const key = keyOf(topic, name)
    const rival = this.#cursors.has(key) ? topic : pattern === undefined && this.#patterns.rivalOf(topic, name)
    if (rival) {
      throw new GrapevineError(
        'SubscriptionInUse',
        `a subscription named ${name} on ${rival} is open on this peer: close it first, or take another name`,
        { name, topic: rival },
      )
    }
    const cursor = this.#newCursor(topic, name)
    this.#cursors.set(key, cursor)
    return cursor
  }

  #newCursor(topic: TopicName, name: string): NamedCursor {
    const { state, clock, registry, onStorageError } = this.#options
    const share = (as: string, cursor: CursorState) =>
      this.#share(controlTopicOf(topic), as, cursor, this.#state === 'closing' ? 0 : 'auto').catch(
        expecting('ConfirmTimeout'),
      )
    return new NamedCursor({
      topic,
      name,
      db: state,
      clock,
      deletedAt: () => registry.subscriptionDeletedAt(topic, name),
      share,
      onFailed: (error) => onStorageError(topic, error),
      isOver: () => this.#state === 'closed',
    })
  }

  /** Shares acknowledgements that were saved but not shared before a crash. Open subscriptions share their own. */
  async #shareLeftovers(): Promise<void> {
    for (const [topic, name] of await findUnshared(this.#options.state)) {
      if (this.#state !== 'open') return
      if (!this.#cursors.has(keyOf(topic, name))) await this.#newCursor(topic, name).shareStored()
    }
  }

  async #share(control: TopicName, name: string, state: CursorState, confirm: Confirm): Promise<void> {
    if (this.#state === 'closed') throw closedError()
    const record = { value: Buffer.from(JSON.stringify(state)), key: name }
    await this.#write(control, record, { confirm, timeoutMs: shareTimeoutMs })
  }

  #write(topic: TopicName, record: RecordInput, confirmOptions: ConfirmOptions): Promise<Receipt> {
    return new Promise((resolve, reject) => {
      const onFailed = (_count: number, _bytes: number, error: unknown) => reject(error)
      this.#publisherOf(topic).publisher.enqueue(record, { ...confirmOptions, onDone: resolve, onFailed })
    })
  }

  /**
   * Returns the peers that may have records that we do not know of: friends that have not answered yet, and carriers
   * that have not reported the topic to us directly.
   */
  strangers(topic: TopicName): PeerId[] {
    const { sync, presence } = this.#options
    const holders = new Set(sync.holders(topic))
    return [...sync.unanswered(topic), ...presence.carriersOf(topic).filter((peer) => !holders.has(peer))]
  }
}

function checkName(name: string): void {
  if (/^[A-Za-z0-9._-]{1,249}$/.test(name)) return
  const sentence = `name ${JSON.stringify(name)} is not allowed: 1 to 249 of A-Z a-z 0-9 . _ -`
  throw new GrapevineError('InvalidOption', sentence, { option: 'name' })
}

function keyOf(topic: TopicName, name: string): string {
  return `${topic}/${name}`
}

function checkFrom(from: StartPosition): StartPosition {
  const valid =
    from === 'earliest' ||
    from === 'latest' ||
    (from instanceof Date && !Number.isNaN(from.getTime())) ||
    (Number.isSafeInteger(from) && (from as number) >= 0)
  if (valid) return from
  throw new GrapevineError(
    'InvalidOption',
    `from is ${String(from)}: it is 'earliest', 'latest', a Date or an offset from 0`,
    { option: 'from' },
  )
}

function drainingError(): GrapevineError {
  return new GrapevineError('PeerClosed', 'the peer is draining', {})
}
