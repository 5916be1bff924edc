/**
 * The entry point of the `sync` module, which replicates batches between peers.
 *
 * The module owns the protocol `/grapevine/sync/1`, with one stream for each linked friend, and the cluster's gossipsub
 * topics. `broadcast` sends new batches, `forwarding` passes them on, `comparison` finds missing batches, `replicator`
 * fetches and stores them, and `serve` answers friends' requests. Only verified batches reach a log (G6), and every
 * buffer that a friend can fill is bounded (G5). See docs/internals/store.md, "Replication".
 */

import { limits } from '../../base/limits.ts'
import type { Clock, Meter, Random, Timer, Tracer } from '../../base/ports.ts'
import type { FeedId, PeerId, TopicName } from '../../base/types.ts'
import type { Frame, FrameOf, FrontierEntry } from '../../base/wire/frame.ts'
import type { Batch, SignedHead } from '../../base/wire/head.ts'
import type { ForkProof } from '../../storage/feed/chain.ts'
import type { HybridClock } from '../../storage/feed/hlc.ts'
import { everyPaced, paced } from '../../storage/feed/paced.ts'
import { SteadyClock } from '../../storage/feed/steady.ts'
import type { TopicLog } from '../../storage/store/topic-log.ts'
import type { Host } from '../host/host.ts'
import type { Link } from '../host/link.ts'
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
   * `peer` has stored our feed up to batch `seq`. `isBusy` is true if the batch may have waited for that peer's CPU. It
   * is undefined if the confirmation came from a frontier rather than from a `stored` frame.
   */
  onConfirmed(peer: PeerId, topic: TopicName, feed: FeedId, seq: number, isBusy?: boolean): void
  /** This peer has stored batches of another peer. */
  onReplicated(topic: TopicName, author: PeerId): void
  onMisbehaved(peer: PeerId, reason: string): void
  onFork(topic: TopicName, proof: ForkProof): void
  onStorageError(topic: TopicName, error: unknown): void
  onFull(topic: TopicName): void
  /** A friend has reported whether it holds each of these topics. */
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
  /** Returns the other peers that are known to store the topic. */
  carriersOf(topic: TopicName): readonly PeerId[]
  /** Whether the peer is in this peer's zone. Such a friend is asked first for missing batches. */
  isNear?: (peer: PeerId) => boolean
  roundTripMsTo(peer: PeerId): number | undefined
  events: SyncEvents
}

/**
 * Limits digests to 0.1 % of a CPU. This is more than `paced` allows by default, because a friend that missed a batch
 * has to wait for the next digest.
 */
const digestRestFactor = 1_000
const tickMs = limits.stallMs / 3

export class Sync {
  readonly origins = new BatchOrigins()
  /** Counts the links that have closed. The last batches of a lost friend may have reached only other friends. */
  lostLinks = 0
  readonly #options: SyncOptions
  readonly #holdings = new Holdings()
  readonly #waiters: ConditionWaiters
  readonly #friends: LinkedFriends
  readonly #replicator: Replicator
  readonly #broadcast: Broadcast
  readonly #timers: Timer[]
  readonly #offDisconnect: () => void
  /** Checks all logs for damage and requests lost batches. Throttled by `paced`. */
  readonly #repair: () => void
  #sinceRepairMs = 0
  readonly #holderListeners = new Set<(topic: TopicName) => void>()

  constructor(options: SyncOptions) {
    this.#options = options
    const { clock, events, host, random, tracer } = options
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
    const pendingHeads = new PendingHeads(steady)
    const shared = { friends: this.#friends, holdings: this.#holdings, pendingHeads, tracer }
    this.#replicator = new Replicator({
      ...shared,
      ...events,
      clock,
      isNear: options.isNear,
      // Presence cards may omit a topic that a friend holds, so trust them only after all friends have answered.
      carriersOf: (topic) => (this.unanswered(topic).length > 0 ? undefined : options.carriersOf(topic)),
      onStored: (log, feed, arrivals) => this.#onStored(log, feed, arrivals),
      onIdle: (topic) => this.#waiters.check(topic),
    })
    // Randomise the period, so that friends do not all compare at the same moment.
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
      roundTripMsTo: options.roundTripMsTo,
      onMisbehaved,
    })
  }

  /** Makes this peer a carrier of the topic: it fetches and forwards every batch that is published to the topic. */
  carry(log: TopicLog): void {
    this.#holdings.hold(log, 'carry')
    this.#replicator.onCarry(log)
    this.#friends.compare(log.topic)
    this.#broadcast.gossip.subscribe(log.topic)
  }

  /** Lets friends fetch the log's batches, but fetches nothing into the log. */
  offer(log: TopicLog): void {
    this.#holdings.hold(log, 'offer')
    this.#friends.compare(log.topic)
  }

  release(topic: TopicName): void {
    const feeds = [...(this.#holdings.get(topic)?.log.feeds.keys() ?? [])]
    this.#broadcast.gossip.unsubscribe(topic)
    this.#holdings.release(topic)
    this.#replicator.release(topic, feeds)
    this.#broadcast.forwarding.forget(feeds)
    for (const { comparison, sendWindow } of this.#friends.all()) {
      comparison.forget(topic)
      sendWindow.forget(feeds)
    }
  }

  /**
   * Sends one of our batches, which need not be on disk yet, directly to all carriers of the topic. Returns the peers
   * that it was sent to. If a carrier is not connected, only `recipients.sure` get the batch. Set `isPatient` if we do
   * not need an immediate confirmation.
   */
  sendToCarriers(batch: Batch, isPatient: boolean, recipients?: Recipients): ReadonlySet<PeerId> {
    this.#options.tracer?.published?.(batch)
    return this.#broadcast.sendToCarriers(batch, isPatient, recipients)
  }

  /**
   * Announces one of our batches, once it is on disk, to all carriers that are not in `sent`. Sends directly if
   * possible, and otherwise by gossip.
   */
  announce(batch: Batch, sent: ReadonlySet<PeerId>): void {
    this.#broadcast.announce(batch, sent)
  }

  /** Stores a batch that the leader of a log has sent on the log's own stream, and that `checkPushed` has passed. */
  onLeaderBatch(leader: PeerId, head: SignedHead, body: Uint8Array | undefined): void {
    this.#broadcast.onLeaderBatch(leader, head, body)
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

  /** Returns the number of bytes received over the current connection with this peer. */
  receivedFrom(peer: PeerId): number {
    return this.#options.host.receivedFrom(peer)
  }

  /** Yields the topics that linked friends hold. A topic is repeated for each friend that holds it. */
  *topicsOfFriends(): Iterable<TopicName> {
    for (const { comparison } of this.#friends.all()) yield* comparison.topics()
  }

  /** Calls `act` when a friend newly reports that it holds a topic. Returns a function that removes the listener. */
  onHolder(act: (topic: TopicName) => void): () => void {
    this.#holderListeners.add(act)
    return () => this.#holderListeners.delete(act)
  }

  /** Returns the linked friends that are in sync with us on the topic, according to their last reports. */
  level(topic: TopicName): PeerId[] {
    return this.#friends.linksWhere((comparison) => comparison.isLevel(topic)).map(({ peer }) => peer)
  }

  /** Whether some feed of the topic has a gap: friends offer later batches, but none offers the next batch we need. */
  hasGap(topic: TopicName): boolean {
    return this.#replicator.fetch.scheduler.hasGap(topic)
  }

  /** Returns the highest known batch number of each feed of the topic that we have not fully stored yet. */
  targets(topic: TopicName): Map<FeedId, number> {
    return this.#replicator.targets(topic)
  }

  /** Counts how often received batches of the log were discarded. `targets` forgets the offers that they covered. */
  rewindsOf(log: TopicLog): number {
    return this.#replicator.rewindsOf(log)
  }

  /**
   * Waits until every currently linked friend has reported what it holds of the topic. If `level` is `'level'`, also
   * waits until we have stored all offered batches, apart from batches that friends fail to send. Resolves with false
   * if `timeoutMs` passes first.
   */
  async settled(topic: TopicName, timeoutMs: number, level: 'heard' | 'level'): Promise<boolean> {
    const { host } = this.#options
    this.#friends.compare(topic)
    const asked = this.friends()
    // Keep waiting for a friend that is connected but has no link, because its next link repeats the query.
    const hasAnswered = (peer: PeerId) =>
      this.#friends.get(peer)?.comparison.hasAnswered(topic) ?? host.connectionOf(peer) === undefined
    const done = () => asked.every(hasAnswered) && (level === 'heard' || this.#replicator.isComplete(topic))
    await this.#waiters.until(done, timeoutMs, topic)
    return done()
  }

  /** Returns the friends that have answered the latest call of `settled`. */
  answered(topic: TopicName): PeerId[] {
    return this.friends().filter((peer) => this.#friends.get(peer)?.comparison.hasAnswered(topic))
  }

  /** Returns the connected peers that have not yet reported what they hold of the topic. */
  unanswered(topic: TopicName): PeerId[] {
    const { host } = this.#options
    return host.connected().filter((peer) => this.#friends.get(peer)?.comparison.hasEverAnswered(topic) !== true)
  }

  /** Resolves when `done` returns true, or after `timeoutMs`. `done` is rechecked whenever a friend sends news. */
  until(done: () => boolean, timeoutMs: number): Promise<void> {
    return this.#waiters.until(done, timeoutMs)
  }

  /** Resolves all current waits, and makes future waits resolve at once. */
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
    this.lostLinks++
    this.#replicator.onLost(peer)
    this.#broadcast.forwarding.onLost(peer)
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
      case 'have':
        this.#broadcast.forwarding.onHave(friend, frame)
        break
      case 'graft':
      case 'prune':
        this.#broadcast.forwarding.onGraft(friend, frame)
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
    // A friend may store our batch before our own write has finished.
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
    // A log's replica tells the leader what it holds.
    if (arrivals.at(-1)?.isFromLeader !== true)
      this.#friends.get(last.author)?.confirmations.confirm(last, isPatient, isBusy())
    this.#options.events.onReplicated(topic, last.author)
    this.#broadcast.onStored(arrivals.at(-1) as Arrival)
    let bytes = 0
    const now = clock.now()
    for (const { batch, source, way, isFromLeader } of arrivals) {
      bytes += batch.body.length + batch.head.bytes.length
      if (!isFromLeader) this.origins.note(batch, source, now, way)
      meter?.arrived(now - batch.head.fields.time)
      tracer?.arrived(batch, source, now, way)
    }
    this.#replicator.fetch.onStored(topic, feed, bytes, seq)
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
