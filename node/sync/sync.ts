/**
 * How batches travel between peers: the door of this room.
 *
 * Owns the protocol `/grapevine/sync/1`, with one stream for each linked friend, and the gossipsub topics of the
 * mesh. `broadcast` sends and announces new batches, `comparison` finds what is missing, `replicator` fetches and
 * stores it, `serve` sends what friends ask for. Only batches that verify reach a log (G6), and all that a friend
 * can fill is bounded (G5). See docs/architecture/batches.md, "How batches travel".
 */
import type { ForkProof } from '../feed/chain.ts'
import type { HybridClock } from '../feed/hlc.ts'
import { everyPaced, paced } from '../feed/paced.ts'
import { SteadyClock } from '../feed/steady.ts'
import type { Host } from '../host/host.ts'
import type { Link } from '../host/link.ts'
import { limits } from '../limits.ts'
import type { Clock, Meter, Random, Timer, Tracer } from '../ports.ts'
import type { TopicLog } from '../store/topic-log.ts'
import type { FeedId, PeerId, TopicName } from '../types.ts'
import type { Frame, FrameOf, FrontierEntry } from '../wire/frame.ts'
import type { Batch } from '../wire/head.ts'
import { Broadcast, type Recipients } from './broadcast.ts'
import { ConditionWaiters } from './condition-waiters.ts'
import { Holdings } from './holdings.ts'
import type { Arrival } from './ingest.ts'
import { type Friend, LinkedFriends } from './linked-friends.ts'
import { BatchOrigins } from './origins.ts'
import { PendingHeads } from './pending-heads.ts'
import { Replicator } from './replicator.ts'

export interface SyncEvents {
  /**
   * `peer` has our feed on its disk up to `seq`. `isBusy`: our batch may have waited for its processor; undefined if
   * it does not confirm each batch at once.
   */
  onConfirmed(peer: PeerId, topic: TopicName, feed: FeedId, seq: number, isBusy?: boolean): void
  onMisbehaved(peer: PeerId, reason: string): void
  onFork(topic: TopicName, proof: ForkProof): void
  onStorageError(topic: TopicName, error: unknown): void
  onFull(topic: TopicName): void
  /** A friend has said what it holds of these topics. */
  onCompared(topics: readonly { topic: TopicName; held: boolean }[]): void
}

export interface SyncOptions {
  host: Host
  mesh: string
  clock: Clock
  random: Random
  hybrid: HybridClock
  meter: Meter | undefined
  tracer: Tracer | undefined
  isBusy: () => boolean
  /** Other peers that are known to carry the topic. */
  carriersOf(topic: TopicName): readonly PeerId[]
  events: SyncEvents
}

/** Friends that missed something wait for this. It takes 0.1 % of the processor at most. */
const digestRestFactor = 1_000
const tickMs = limits.stallMs / 3

export class Sync {
  readonly origins = new BatchOrigins()
  readonly #options: SyncOptions
  readonly #holdings = new Holdings()
  readonly #waiters: ConditionWaiters
  readonly #friends: LinkedFriends
  readonly #pendingHeads: PendingHeads
  readonly #replicator: Replicator
  readonly #broadcast: Broadcast
  readonly #timers: Timer[]
  readonly #offDisconnect: () => void
  /** Looks for damage in all logs. */
  readonly #repair: () => void
  #sinceRepairMs = 0
  readonly #holderListeners = new Set<(topic: TopicName) => void>()

  constructor(options: SyncOptions) {
    this.#options = options
    const { clock, events, host, random } = options
    const { onMisbehaved } = events
    this.#waiters = new ConditionWaiters(clock)
    this.#friends = new LinkedFriends({
      host,
      clock,
      holdings: this.#holdings,
      onOpen: (peer) => this.#onOpen(peer),
      onClose: (peer) => this.#onClose(peer),
      onFrame: (friend, frame) => this.#onFrame(friend, frame),
      onEntry: (link, log, entry) => this.#onEntry(link, log, entry),
      onMisbehaved,
    })
    this.#offDisconnect = host.onDisconnect(() => this.#waiters.check())
    const steady = new SteadyClock(clock)
    this.#repair = paced(clock, () => {
      this.#replicator.repair(this.#sinceRepairMs)
      this.#sinceRepairMs = 0
    })
    this.#pendingHeads = new PendingHeads(steady)
    const shared = { friends: this.#friends, holdings: this.#holdings, pendingHeads: this.#pendingHeads }
    this.#replicator = new Replicator({
      ...shared,
      ...events,
      clock,
      // Cards may lack a topic that friends hold.
      carriersOf: (topic) => (this.unanswered(topic).length > 0 ? undefined : options.carriersOf(topic)),
      onStored: (log, feed, arrivals) => this.#onStored(log, feed, arrivals),
      onIdle: (topic) => this.#waiters.check(topic),
    })
    // Each peer has its own period, so that friends do not all ask at the same moment.
    const digestMs = limits.digestMs * (0.75 + 0.5 * random.float())
    this.#timers = [
      everyPaced(clock, digestMs, () => this.#onDigestTime(), digestRestFactor),
      clock.every(tickMs, () => this.#onTick()),
    ]
    this.#broadcast = new Broadcast({
      ...shared,
      host,
      mesh: options.mesh,
      clock: steady,
      replicator: this.#replicator,
      carriersOf: options.carriersOf,
      onMisbehaved,
    })
  }

  /** Fetches and forwards everything that is published to the topic. */
  carry(log: TopicLog): void {
    this.#holdings.hold(log, 'carry')
    this.#friends.compare(log.topic)
    this.#broadcast.join(log.topic)
  }

  /** Offers what the log holds and fetches nothing. */
  offer(log: TopicLog): void {
    this.#holdings.hold(log, 'offer')
    this.#friends.compare(log.topic)
  }

  release(topic: TopicName): void {
    const feeds = [...(this.#holdings.get(topic)?.log.feeds.keys() ?? [])]
    this.#broadcast.leave(topic)
    this.#holdings.release(topic)
    this.#replicator.release(topic, feeds)
    for (const { comparison, sendWindow } of this.#friends.all()) {
      comparison.forget(topic)
      sendWindow.forget(feeds)
    }
  }

  /**
   * Sends a batch of ours, which may not be on disk yet, directly to all carriers of the topic. Returns them; none
   * if one is not connected to us. `isPatient`: we do not wait to hear that it is stored.
   */
  sendToCarriers(batch: Batch, isPatient: boolean, recipients?: Recipients): ReadonlySet<PeerId> {
    return this.#broadcast.sendToCarriers(batch, isPatient, recipients)
  }

  /** Tells all carriers except `sent` of a batch of ours that is on disk: directly if possible, else by gossip. */
  announce(batch: Batch, sent: ReadonlySet<PeerId>): void {
    this.#broadcast.announce(batch, sent)
  }

  friends(): PeerId[] {
    return this.#friends.all().map(({ link }) => link.peer)
  }

  holders(topic: TopicName): PeerId[] {
    return this.#friends.linksWhere((comparison) => comparison.holds(topic)).map(({ peer }) => peer)
  }

  isHolder(peer: PeerId, topic: TopicName): boolean {
    return this.#friends.get(peer)?.comparison.holds(topic) === true
  }

  /** Bytes that came over the present connection with this peer. */
  receivedFrom(peer: PeerId): number {
    return this.#options.host.receivedFrom(peer)
  }

  /** Topics of which linked friends hold something. */
  *topicsOfFriends(): Iterable<TopicName> {
    for (const { comparison } of this.#friends.all()) yield* comparison.topics()
  }

  /** Calls `act` when a friend says that it holds a topic, and had not said so before. */
  onHolder(act: (topic: TopicName) => void): () => void {
    this.#holderListeners.add(act)
    return () => this.#holderListeners.delete(act)
  }

  /** Linked friends that hold the same of the topic as we do, by what they last said. */
  level(topic: TopicName): PeerId[] {
    return this.#friends.linksWhere((comparison) => comparison.isLevel(topic)).map(({ peer }) => peer)
  }

  /** Whether friends offer something of the topic and none offers what comes before it. */
  hasGap(topic: TopicName): boolean {
    return this.#replicator.hasGap(topic)
  }

  /** Last known batch of each feed of the topic that lacks something here. */
  targets(topic: TopicName): Map<FeedId, number> {
    return this.#replicator.targets(topic)
  }

  /**
   * Resolves when every friend linked now has said what it holds of the topic, or after `timeoutMs`. With `level`,
   * also when everything they offered is here, except what they fail to send. Returns false after `timeoutMs`.
   */
  async settled(topic: TopicName, timeoutMs: number, level: 'heard' | 'level'): Promise<boolean> {
    const { host } = this.#options
    this.#friends.compare(topic)
    const asked = this.friends()
    // Over a new link, a friend is asked again.
    const hasAnswered = (peer: PeerId) =>
      this.#friends.get(peer)?.comparison.hasAnswered(topic) ?? host.connectionOf(peer) === undefined
    const done = () => asked.every(hasAnswered) && (level === 'heard' || this.#replicator.isComplete(topic))
    await this.#waiters.until(done, timeoutMs, topic)
    return done()
  }

  /** Connected peers that have not yet said what they hold of the topic. */
  unanswered(topic: TopicName): PeerId[] {
    const { host } = this.#options
    return host.connected().filter((peer) => this.#friends.get(peer)?.comparison.hasEverAnswered(topic) !== true)
  }

  /** Resolves when `done` holds, which is checked whenever a friend says something, or after `timeoutMs`. */
  until(done: () => boolean, timeoutMs: number): Promise<void> {
    return this.#waiters.until(done, timeoutMs)
  }

  /** Ends all waiting, now and later. */
  endWaits(): void {
    this.#waiters.end()
  }

  async close(): Promise<void> {
    this.#offDisconnect()
    this.#broadcast.close()
    for (const timer of this.#timers) timer.cancel()
    this.#replicator.close()
    await this.#friends.close()
    this.#waiters.check()
  }

  #onOpen(peer: PeerId): void {
    this.origins.onLinked(peer)
    this.#waiters.check()
  }

  #onClose(peer: PeerId): void {
    this.#replicator.onLost(peer)
    this.origins.onLost(peer)
    this.#waiters.check()
  }

  #onFrame(friend: Friend, frame: Frame): void {
    const { peer } = friend.link
    switch (frame.type) {
      case 'digest':
        this.#tellNewHolders(friend, frame)
        friend.comparison.onDigest(frame)
        this.#options.events.onCompared(frame.prints)
        for (const { topic } of frame.prints) this.#waiters.check(topic)
        break
      case 'buckets':
        friend.comparison.onBuckets(frame)
        break
      case 'frontier':
        friend.comparison.onFrontier(frame)
        this.#waiters.check(frame.topic)
        break
      case 'want':
        if (!friend.server.onWant(frame)) this.#options.events.onMisbehaved(peer, 'asks for more than it may at once')
        break
      case 'more':
        friend.server.onMore(frame)
        break
      case 'cancel':
        friend.server.onCancel(frame.id)
        break
      case 'pushed':
        this.#broadcast.onPushed(peer, frame)
        break
      case 'stored':
        friend.sendWindow.onStored(frame.feed, frame.seq)
        this.#onConfirmed(peer, frame.topic, frame.feed, frame.seq, frame.isBusy)
        break
      case 'batch':
      case 'chunk':
      case 'fork':
      case 'split':
        this.#replicator.onFrame(peer, frame)
        break
      case 'end':
        this.#replicator.onFrame(peer, frame)
        this.#waiters.check()
        break
      default:
        frame satisfies never
    }
  }

  #tellNewHolders({ comparison }: Friend, { prints }: FrameOf<'digest'>): void {
    for (const { topic, held } of prints)
      if (held && !comparison.holds(topic)) for (const act of this.#holderListeners) act(topic)
  }

  #onEntry(link: Link, log: TopicLog, entry: FrontierEntry): void {
    this.#onConfirmed(link.peer, log.topic, entry.feed, entry.last)
    this.#replicator.onEntry(link, log, entry)
  }

  #onConfirmed(peer: PeerId, topic: TopicName, feed: FeedId, seq: number, isBusy?: boolean): void {
    const log = this.#holdings.get(topic)?.log
    const range = log?.feeds.get(feed)
    // A friend may store our batch before we do.
    const writing = log?.newestPending(feed)?.head
    const last = writing?.fields.seq ?? range?.last ?? 0
    if ((writing ?? range)?.author === this.#options.host.id)
      this.#options.events.onConfirmed(peer, topic, feed, Math.min(seq, last), isBusy)
  }

  #onStored({ topic }: TopicLog, feed: FeedId, arrivals: readonly Arrival[]): void {
    const last = arrivals.at(-1)?.batch.head
    if (last === undefined) return
    const { clock, hybrid, isBusy, meter, tracer } = this.#options
    const { seq, time, tick } = last.fields
    hybrid.observe({ time, tick })
    const isPatient = arrivals.every((arrival) => arrival.isPatient)
    this.#friends.get(last.author)?.confirmations.confirm(last, isPatient, isBusy())
    this.#pendingHeads.onStored(topic, feed, seq)
    let bytes = 0
    const now = clock.now()
    for (const { batch, source } of arrivals) {
      bytes += batch.body.length + batch.head.bytes.length
      this.origins.note(batch, source, now)
      meter?.arrived(now - batch.head.fields.time)
      tracer?.arrived(batch, source, now)
    }
    this.#replicator.onStored(topic, feed, bytes, seq)
    this.#waiters.check(topic)
  }

  #onDigestTime(): void {
    for (const { comparison } of this.#friends.all()) comparison.sendChanges()
  }

  #onTick(): void {
    this.#replicator.retry(this.#friends.sending())
    for (const topic of this.#replicator.takeRejected()) this.#friends.compare(topic)
    for (const { confirmations } of this.#friends.all()) confirmations.sendDelayed()
    this.#sinceRepairMs += tickMs
    this.#repair()
  }
}
