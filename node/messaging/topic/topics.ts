/**
 * Owns the publishers and subscriptions of all topics on a peer, and shuts them down in the right order.
 * See docs/internals/overview.md, "The path of a record".
 */

import { sleep } from '../../base/async.ts'
import { closedError, GrapevineError } from '../../base/errors.ts'
import { limits } from '../../base/limits.ts'
import type { Meter, Random, StateDb } from '../../base/ports.ts'
import { operatingErrors } from '../../base/tasks.ts'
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
  Topic,
  TopicChange,
  TopicName,
  TopicSettings,
} from '../../base/types.ts'
import type { RecordInput } from '../../base/wire/body.ts'
import type { SigningKey } from '../../base/wire/key.ts'
import { parseTopic, schedulesTopic } from '../../base/wire/topic.ts'
import type { Joining } from '../../cluster/members/joining.ts'
import type { SecondDisk } from '../../cluster/members/second-disk.ts'
import type { RegistryExchange } from '../../cluster/registry/exchange.ts'
import { type Deletion, parentOf, type TopicRegistry } from '../../cluster/registry/topics.ts'
import type { View } from '../../cluster/registry/view.ts'
import type { Friends } from '../../network/friends/friends.ts'
import type { HybridClock } from '../../storage/feed/hlc.ts'
import { everyPaced } from '../../storage/feed/paced.ts'
import type { Codec } from './codec.ts'
import { Compaction } from './compaction.ts'
import type { ConfirmOptions } from './confirm.ts'
import type { CursorState } from './cursor.ts'
import { CursorCompaction } from './cursor-compaction.ts'
import { cursorsOf, type SubscriptionSummary, subscriptionsOf } from './cursor-overview.ts'
import { FullWriter } from './full-writer.ts'
import { patternIn } from './pattern.ts'
import type { Patterns } from './patterns.ts'
import type { ReplicaPlacement, ReplicaPlacementOptions } from './placement.ts'
import type { RecordWriter } from './publisher.ts'
import { Publishers } from './publishers.ts'
import type { Fullness } from './retention.ts'
import type { SchemaGate } from './schema-gate.ts'
import { type LengthLimit, Sender } from './sender.ts'
import { changed, settingsOf } from './settings.ts'
import { StallAlerts } from './stall-alerts.ts'
import { joinMs, SubscriptionStart } from './subscription-start.ts'
import { checkName, drainingError, Subscriptions } from './subscriptions.ts'
import { type FillRequest, TopicFill } from './table-fill.ts'
import { PublicTopic } from './topic.ts'
import type { Traffic } from './traffic.ts'

/** Records for the topic go to the queue's log. The log's leader copies them to the topic while it has readers. */
export interface TopicOfLogQueue {
  /** The feed that the copies name as their origin. */
  readonly feed: FeedId
  /** Resolves with the number of that feed's newest batch. */
  announceReader(awaitsCopies: boolean): Promise<number>
}

export interface TopicsOptions
  extends Pick<ReplicaPlacementOptions, 'me' | 'sync' | 'presence' | 'members' | 'clock' | 'onLimit'> {
  key: SigningKey
  state: StateDb
  isMemory: boolean
  placement: ReplicaPlacement
  registry: TopicRegistry
  gate: SchemaGate
  friends: Pick<Friends, 'requestCarry' | 'keep' | 'reach'>
  secondDisk: SecondDisk
  joining: Joining
  view: View
  lengthLimitOf(topic: TopicName): LengthLimit | undefined
  exchange: Pick<RegistryExchange, 'wasEverLevel' | 'isFetching'>
  traffic: Traffic
  isQueue(topic: TopicName): boolean
  /** Returns an error while the topic takes no new records, for example because disk space is short. */
  refusalOf(topic: TopicName): Error | undefined
  /** Returns undefined unless the topic has the name of a queue that is on a log. */
  logQueueOf(topic: TopicName): TopicOfLogQueue | undefined
  /** Returns the writer of a queue. With `creates`, the first write gives the queue its log. */
  queueWriterOf(topic: TopicName, creates: boolean): RecordWriter | undefined
  logQueueNames(): TopicName[]
  random: Random
  hybrid: HybridClock
  meter: Meter | undefined
  confirmTimeoutMs: number
  syncEveryMs: number
  onStorageError(topic: TopicName, error: unknown): void
  /**
   * Whether this peer looks for other peers. If so, having no friends just after the start does not mean it is alone.
   */
  discovers: boolean
  joins: boolean
  /** On a restored peer, resolves when the acknowledgements in the control topic are up to date. */
  restoring?(control: TopicName): Promise<void> | undefined
  /** Whether this peer was restored, and delivers nothing until it meets another member. */
  awaitsMember?(): boolean
  /** Returns the addresses in the `join` option, excluding this peer's own addresses. */
  joinAddresses(): string[]
  /** False if all of those addresses refuse connections. */
  mayReachJoin(): boolean
  friendIds(): PeerId[]
  // These are callbacks because groups and responders are built on topics, so this module cannot import them.
  group(topic: TopicName, name: string, options: GroupOptions, codec: Codec): Group<unknown>
  respond(topic: TopicName, codec: Codec, handler: RequestHandler, options: RespondOptions): Responder
}

/** For this long after the start, `confirm: 'auto'` waits for another peer even if none has been found yet. */
const discoveryMs = 1_500
/** How often requests to carry a topic are repeated. A peer may decline at first because it knows too few peers. */
const recheckMs = 500
/** The grace period for writes in progress after the drain timeout. The value is a guess. */
const lastWritesMs = 500
const forgetMs = 5_000

const whyFull: Record<Fullness, string> = {
  unacknowledged: "has reached this peer's size limit: send again after consumers have acknowledged some messages",
  unsent:
    "has reached this peer's size limit with records that no other replica has: send again after this peer has reconnected",
  memory:
    "takes no more messages, because undelivered ones fill this peer's memory: send again after consumers have acknowledged some, or give the peer a data directory",
}

export class Topics {
  readonly publishers: Publishers
  readonly readers: Subscriptions
  readonly #options: TopicsOptions
  readonly #start: SubscriptionStart
  readonly #fill: TopicFill
  #hasHadFriend = false
  /** In the state `closing`, only the final acknowledgements are still written. */
  state: 'open' | 'draining' | 'closing' | 'closed' = 'open'
  #isDiscovering: boolean
  readonly #searched = Promise.withResolvers<void>()
  readonly #offs: (() => void)[]
  readonly traffic: Traffic

  constructor(options: TopicsOptions) {
    this.traffic = options.traffic
    this.#options = options
    const { clock, presence, placement, registry, discovers, joins } = options
    this.#isDiscovering = discovers
    this.#start = new SubscriptionStart({ ...options, ownFeeds: (topic) => this.publishers.ownFeeds(topic) })
    this.#fill = new TopicFill({
      ...options,
      joined: (ended) => this.#start.joined(ended),
      unreached: () => (this.#hasHadFriend || options.sync.friends().length > 0 ? [] : options.joinAddresses()),
    })
    const onTopic = (topic: TopicName) => this.patterns.watch.onTopic(topic)
    this.publishers = new Publishers({ ...options, onTopic, mayFindPeer: () => this.#mayFindPeer() })
    this.readers = new Subscriptions(this, this.#start, options)
    const share = (control: TopicName, name: string, state: CursorState) =>
      this.readers.share(control, name, state, { confirm: 0 })
    const stalls = () => new Map([...this.readers.stalls(), ...this.publishers.stalls()])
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
        clock.tasks.run('share saved cursors', this.readers.shareLeftovers(), operatingErrors)
      }),
      clock.after(joins ? joinMs : discoveryMs, () => this.#start.endJoining()),
      everyPaced(clock, recheckMs, () => this.recheck()),
      clock.every(recheckMs, () => stallAlerts.look(stalls(), recheckMs)),
      clock.every(limits.cursorSweepMs, () => clock.tasks.run('compact cursors', cursorCompaction.run())),
      everyPaced(clock, forgetMs, () => this.publishers.forgetDeleted()),
      clock.every(limits.compactSweepMs, () => clock.tasks.run('compact topics', compaction.run())),
    ]
    this.#offs = [
      presence.onChange(() => this.recheck()),
      options.view.watch(() => this.publishers.recheck()),
      ...timers.map((timer) => () => timer.cancel()),
    ]
  }

  topic<T>(name: string, codec: Codec): Topic<T> {
    const pattern = patternIn(name)
    if (pattern === undefined) return this.own(parseTopic(name), codec, this.gate)
    return this.patterns.topic(pattern, codec, {
      ...this.#partsOf(pattern.name),
      deleteSubscription: (its) => {
        checkName(its)
        return this.patterns.deleteSubscription(pattern, its)
      },
    })
  }

  get gate(): SchemaGate {
    return this.#options.gate
  }

  get patterns(): Patterns {
    return this.readers.patterns
  }

  /** Like `topic`, but does not validate the name, so it also opens internal topics. Only `gate` applies schemas. */
  own<T>(topic: TopicName, codec: Codec, gate?: SchemaGate): PublicTopic<T> {
    return new PublicTopic<T>({
      ...this.#partsOf(topic),
      gate,
      name: topic,
      codec,
      limit: () => this.#options.lengthLimitOf(topic),
      writer: () => this.#limited(topic, this.#writerOf(topic), gate === undefined),
      subscribe: (options, its) => this.readers.subscribe(topic, options, its),
      respond: (handler, options) => this.#options.respond(topic, codec, handler, options),
      configure: (change, its) => this.#configure(topic, change, its),
      delete: () => this.#options.registry.delete(topic),
      deleteSubscription: (name) => {
        checkName(name)
        return this.#options.registry.deleteSubscription(topic, name)
      },
    })
  }

  /** Returns a sender to the writer that `choose` returns at the time of each send. */
  sender<T>(name: TopicName, codec: Codec, choose: () => RecordWriter, gate?: SchemaGate): Sender<T> {
    const writer = () => this.#limited(name, choose(), gate === undefined)
    return new Sender<T>({ ...this.#partsOf(name), name, codec, gate, writer })
  }

  /** A publish to the name of a queue must reach that queue. */
  #writerOf(topic: TopicName, isQueue = topic === schedulesTopic): RecordWriter {
    return this.#options.queueWriterOf(topic, isQueue) ?? this.publishers.of(topic).publisher
  }

  /** Only Grapevine's own records can pass the size limit of the peer. */
  #limited(topic: TopicName, writer: RecordWriter, isInternal = true): RecordWriter {
    const refusal = this.#options.refusalOf(topic)
    if (refusal !== undefined) return new FullWriter(writer, refusal, isInternal)
    const fullness = this.#options.placement.fullnessOf(topic)
    if (fullness === undefined) return writer
    const message = `${topic} ${whyFull[fullness]}`
    return new FullWriter(writer, new GrapevineError('QueueTooLong', message, { queue: topic }), isInternal)
  }

  #partsOf(topic: TopicName) {
    return {
      confirmTimeoutMs: this.#options.confirmTimeoutMs,
      breathe: () => this.#options.clock.breathe(),
      settings: () => settingsOf(this.#options.registry.settings(topic)),
      assertOpen: () => this.#assertOpen(),
      group: (name: string, options: GroupOptions, its: Codec) => this.#options.group(topic, name, options, its),
    }
  }

  subscriptions(topic: TopicName, withAges?: boolean): Promise<SubscriptionSummary[]> {
    return subscriptionsOf(topic, { ...this.#options, topics: this }, withAges)
  }

  /** Returns the shared cursors of a topic's subscriptions, by name. Rejects with `ReadTimeout`. */
  cursors(topic: TopicName): ReturnType<typeof cursorsOf> {
    return cursorsOf(topic, { ...this.#options, topics: this })
  }

  async #configure(topic: TopicName, change: TopicChange, codec: CodecName): Promise<TopicSettings> {
    const { registry, placement, clock, view } = this.#options
    const waiting = view.current()
    if (waiting !== undefined) await waiting
    const settings = changed(registry.settings(topic), change, codec, clock.now())
    await registry.configure(topic, settings)
    // Ask the keepers to carry the topic, because other peers learn of an empty topic only from its carriers.
    await placement.openLog(topic)
    placement.seekCarriers(topic, 1)
    return settingsOf(settings)
  }

  /** Publishes an encoded record. Unlike `publish`, it also works while the peer drains. `isQueue` creates a queue. */
  append(topic: TopicName, record: RecordInput, confirmOptions: ConfirmOptions, isQueue?: true): Promise<Receipt> {
    if (this.state === 'closing' || this.state === 'closed') return Promise.reject(closedError())
    return this.publishers.write(topic, record, confirmOptions, this.#limited(topic, this.#writerOf(topic, isQueue)))
  }

  /** Resolves when what this peer has written to a control topic is confirmed like a publish. */
  confirmAcks(control: TopicName): Promise<void> {
    const { confirmTimeoutMs: timeoutMs } = this.#options
    return this.publishers.confirm(control, { confirm: 'auto', isReplicated: true, timeoutMs })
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

  restoring(control: TopicName): Promise<void> | undefined {
    return this.#options.restoring?.(control)
  }

  get awaitsMember(): boolean {
    return this.#options.awaitsMember?.() === true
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

  isHere(peer: PeerId): boolean {
    return this.#options.presence.card(peer) !== undefined
  }

  behindMs(peer: PeerId, stamp?: number): number {
    return this.#options.presence.behindMs(peer, stamp)
  }

  /**
   * Rechecks the waiting publishes. Call it when peers join or leave, because a publish may then have enough replicas
   * or need new carriers.
   */
  recheck(): void {
    this.#options.placement.zoneCopy.refresh()
    this.#options.joining.update()
    this.#checkSearch()
    this.publishers.recheck()
  }

  /** Fails the subscriptions and publishes that began before a deletion. A later subscription recreates the topic. */
  async onDeleted(deletion: Deletion): Promise<void> {
    const { topic, subscription: name } = deletion
    const error =
      name === undefined
        ? new GrapevineError('TopicDeleted', `topic ${topic} was deleted`, { topic })
        : new GrapevineError('SubscriptionDeleted', `subscription ${name} on ${topic} was deleted`, { topic, name })
    if (name === undefined) this.publishers.onDeleted(deletion, error)
    await this.readers.onDeleted(deletion, error)
  }

  /** Refuses new publishes. Resolves when the pending publishes are confirmed, or shortly after `late` resolves. */
  async drain(late: Promise<void>): Promise<void> {
    if (this.state === 'open') this.state = 'draining'
    const tooLate = late.then(() => {
      this.publishers.confirmNoMore()
      return sleep(this.#options.clock, lastWritesMs)
    })
    await Promise.race([this.#drain(), tooLate])
  }

  async #drain(): Promise<void> {
    const idle = () => Promise.all(this.publishers.all().map((publisher) => publisher.idle()))
    await idle()
    await Promise.all(this.readers.all().map((subscription) => subscription.close()))
    await idle()
  }

  async close(): Promise<void> {
    this.state = 'closing'
    for (const off of this.#offs) off()
    this.#options.sync.endWaits()
    this.publishers.confirmNoMore()
    const onFailed = this.#options.clock.tasks.reporting('close a subscription', operatingErrors)
    await Promise.all(this.readers.all().map((subscription) => subscription.close().catch(onFailed)))
    this.state = 'closed'
    await Promise.all(this.publishers.all().map((publisher) => publisher.stop()))
  }

  #assertOpen(): void {
    if (this.state === 'draining') throw drainingError()
    if (this.state !== 'open') throw closedError()
  }

  /** Over a slow or lossy link, reaching a join address takes longer than `discoveryMs`. */
  #mayFindPeer(): boolean {
    return this.#isDiscovering || (!this.#hasHadFriend && this.#start.isJoining && this.#options.mayReachJoin())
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
