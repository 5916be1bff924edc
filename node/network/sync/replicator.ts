/** Replicates other peers' batches into our logs. Coordinates fetching, verifying, storing, repair and forks. */

import { sleep } from '../../base/async.ts'
import { limits } from '../../base/limits.ts'
import type { Clock, Tracer } from '../../base/ports.ts'
import type { FeedId, PeerId, TopicName, Way } from '../../base/types.ts'
import type { FrameOf, FrontierEntry } from '../../base/wire/frame.ts'
import type { Batch } from '../../base/wire/head.ts'
import type { ForkProof } from '../../storage/feed/chain.ts'
import { SteadyClock } from '../../storage/feed/steady.ts'
import type { TopicLog } from '../../storage/store/topic-log.ts'
import type { Link } from '../host/link.ts'
import { Fetch } from './fetch.ts'
import { Forks } from './forks.ts'
import type { Holdings } from './holdings.ts'
import { type Arrival, Ingest } from './ingest.ts'
import type { LinkedFriends } from './linked-friends.ts'
import type { PendingHeads } from './pending-heads.ts'
import { Repair } from './repair.ts'
import type { SyncEvents } from './sync.ts'

export interface ReplicatorOptions extends Omit<SyncEvents, 'onConfirmed' | 'onCompared'> {
  clock: Clock
  tracer: Tracer | undefined
  holdings: Holdings
  pendingHeads: PendingHeads
  friends: LinkedFriends
  isNear: ((peer: PeerId) => boolean) | undefined
  /** Returns all peers that store the topic, or undefined while some of them may still be unknown. */
  carriersOf(topic: TopicName): readonly PeerId[] | undefined
  /** Called with the batches of one commit, in order, once they are on disk. */
  onStored(log: TopicLog, feed: FeedId, arrivals: readonly Arrival[]): void
  onIdle(topic: TopicName): void
}

type ReplicatorFrame = FrameOf<'batch' | 'chunk' | 'end' | 'fork' | 'split'>

export class Replicator {
  readonly #options: ReplicatorOptions
  readonly #ingest: Ingest
  readonly fetch: Fetch
  readonly #repair: Repair
  readonly #forks: Forks
  /**
   * Topics in which a batch failed verification. Offers that arrived while the batch was queued were discarded, so
   * friends must be asked again.
   */
  readonly #rejected = new Set<TopicName>()
  #turn: Promise<void> | undefined
  /** Batches up to this time were not lost on their way, because the publisher did not know of the new replica. */
  readonly #newUntil = new WeakMap<TopicLog, number>()
  readonly #rewinds = new WeakMap<TopicLog, number>()

  constructor(options: ReplicatorOptions) {
    this.#options = options
    const { clock, holdings, pendingHeads, friends } = options
    const linkOf = (peer: PeerId) => friends.get(peer)?.link
    const onFork = (log: TopicLog, proof: ForkProof) =>
      void this.#forks.mark(log, proof).catch((error: unknown) => options.onStorageError(log.topic, error))
    this.#ingest = new Ingest({
      gathered: () => (options.clock.isSaturated?.() ? this.#endOfTurn() : undefined),
      onStored: options.onStored,
      onBad: options.onMisbehaved,
      onRewind: (log, feed, blame) => this.#rewind(log, feed, blame),
      onFork,
      onSuspect: (log, feed, seq, source) => {
        const link = linkOf(source)
        if (link !== undefined) this.#repair.probe(link, log, feed, seq)
      },
      onStorageError: (log, error) => options.onStorageError(log.topic, error),
      onFull: (log) => options.onFull(log.topic),
      onIdle: ({ topic }) => options.onIdle(topic),
    })
    this.fetch = new Fetch({
      clock: new SteadyClock(clock),
      linkOf,
      isNear: options.isNear,
      knownHead: (feed, seq) => pendingHeads.find(feed, seq)?.head,
      onBatch: (topic, batch, source, mayBegin) => {
        const log = holdings.get(topic)?.log
        options.tracer?.received?.(batch.head, source)
        if (log === undefined) return
        this.#ingest.offer(log, { batch, source, mayBegin, isPatient: false, way: this.#wayOf(log, batch) })
      },
    })
    this.#repair = new Repair({
      clock,
      onFork,
      friendsOf: (topic) => friends.linksWhere((comparison) => comparison.holds(topic)),
    })
    this.#forks = new Forks({
      tasks: options.clock.tasks,
      probe: (link, log, feed, seq) => this.#repair.probe(link, log, feed, seq),
      onProof: onFork,
      onFork: (log, proof) => {
        this.fetch.input({ type: 'stored', topic: log.topic, feed: proof.feed, seq: Number.MAX_SAFE_INTEGER })
        options.onFork(log.topic, proof)
      },
    })
  }

  /** Returns the number of the feed's newest batch that is being stored, whether received or our own. 0 if none. */
  arriving(topic: TopicName, feed: FeedId): number {
    const writing = this.#options.holdings.get(topic)?.log.newestPending(feed)
    return Math.max(this.#ingest.lastOf(topic, feed), writing?.head.fields.seq ?? 0)
  }

  targets(topic: TopicName): Map<FeedId, number> {
    const targets = this.fetch.scheduler.targets(topic)
    for (const [feed, last] of this.#ingest.targets(topic)) targets.set(feed, Math.max(last, targets.get(feed) ?? 0))
    return targets
  }

  rewindsOf(log: TopicLog): number {
    return this.#rewinds.get(log) ?? 0
  }

  /** Whether we have stored all batches that friends offer, apart from batches that they repeatedly fail to send. */
  isComplete(topic: TopicName): boolean {
    return !this.fetch.scheduler.expects(topic) && this.#ingest.targets(topic).size === 0
  }

  /** Fetches the feed up to batch `last`, apart from the newest batches whose bodies have come by gossip. */
  onOffer(peer: PeerId, topic: TopicName, feed: FeedId, last: number): void {
    this.#offer(peer, topic, { feed, base: 1, last: this.#lastLacking(feed, last) })
  }

  /** Call this when the peer begins to carry the log's topic. */
  onCarry(log: TopicLog): void {
    if (log.feeds.size === 0) this.#newUntil.set(log, this.#options.clock.now() + limits.gossipCalmMs)
  }

  #wayOf(log: TopicLog, { head: { feed, fields } }: Batch): Way {
    const isMissed = fields.time > (this.#newUntil.get(log) ?? 0)
    return isMissed && this.#options.pendingHeads.find(feed, fields.seq) === undefined ? 'repaired' : 'fetched'
  }

  #lastLacking(feed: FeedId, last: number): number {
    let seq = last
    while (this.#options.pendingHeads.isEarly(feed, seq)) seq--
    return seq
  }

  onBatch(peer: PeerId, batch: Batch, isPatient: boolean): void {
    const way = peer === batch.head.author ? 'pushed' : 'forwarded'
    const { feed, fields } = batch.head
    const held = this.#options.holdings.get(fields.topic)
    if (held?.mode !== 'carry') return
    // On a slow disk, unrequested batches must not fill the memory. Drop the body and fetch it later.
    if (this.#ingest.waitingBytes > limits.unaskedBytesMax)
      this.#offer(peer, fields.topic, { feed, base: 1, last: fields.seq })
    else this.#ingest.offer(held.log, { batch, source: peer, mayBegin: false, isPatient, way })
  }

  /** Returns false, and does nothing, unless the batch simply continues its feed. */
  appendIfNext(leader: PeerId, batch: Batch): boolean {
    const held = this.#options.holdings.get(batch.head.fields.topic)
    const arrival: Arrival = {
      batch,
      source: leader,
      mayBegin: false,
      isPatient: false,
      way: 'pushed',
      isFromLeader: true,
    }
    return held?.mode === 'carry' && this.#ingest.appendIfNext(held.log, arrival)
  }

  onEntry(link: Link, log: TopicLog, entry: FrontierEntry): void {
    this.#offer(link.peer, log.topic, entry)
    this.#forks.onEntry(link, log, entry)
  }

  /** Handles a fetch response or a fork proof. Throws `WireError`. */
  onFrame(peer: PeerId, frame: ReplicatorFrame): void {
    switch (frame.type) {
      case 'batch':
        if (!this.#repair.onBatchFrame(peer, frame)) this.fetch.onBatchFrame(peer, frame)
        break
      case 'chunk':
        if (!this.#repair.onChunkFrame(peer, frame)) this.fetch.onChunkFrame(peer, frame)
        break
      case 'end':
        if (!this.#repair.onEndFrame(peer, frame)) this.fetch.onEndFrame(peer, frame)
        break
      case 'fork':
      case 'split':
        if (!this.#forks.onProof(this.#options.holdings.get(frame.topic)?.log, frame))
          this.#options.onMisbehaved(peer, 'sent a proof of a fork that proves nothing')
        break
      default:
        frame satisfies never
    }
  }

  release(topic: TopicName, feeds: readonly FeedId[]): void {
    this.#ingest.release(topic)
    this.#repair.forget(feeds)
    this.fetch.input({ type: 'released', topic })
  }

  onLost(peer: PeerId): void {
    this.fetch.input({ type: 'lost', peer })
    this.#repair.onLost(peer)
  }

  /** Reassigns stalled wants. `sending` lists the friends that appear to be still serving a want. */
  retry(sending: readonly PeerId[]): void {
    for (const peer of sending) this.fetch.input({ type: 'sending', peer })
    this.fetch.input({ type: 'tick' })
  }

  /** Returns and clears the topics in which a batch failed verification. The caller must compare them again. */
  takeRejected(): TopicName[] {
    const topics = [...this.#rejected].filter((topic) => this.#options.holdings.get(topic) !== undefined)
    this.#rejected.clear()
    return topics
  }

  repair(periodMs: number): void {
    this.#repair.tend(this.#options.holdings.logs(), periodMs)
  }

  close(): void {
    this.#ingest.close()
  }

  #offer(peer: PeerId, topic: TopicName, { feed, base, last }: Pick<FrontierEntry, 'feed' | 'base' | 'last'>): void {
    const held = this.#options.holdings.get(topic)
    if (held?.mode !== 'carry') return
    const range = held.log.feeds.get(feed)
    if (range?.forked) return
    const here = Math.max(range?.last ?? 0, this.arriving(topic, feed))
    const carriers = base > here + 1 ? this.#options.carriersOf(topic) : undefined
    this.fetch.input({ type: 'offered', peer, topic, feed, base, last, held: here, ...(carriers && { carriers }) })
  }

  #endOfTurn(): Promise<void> {
    this.#turn ??= sleep(this.#options.clock, 0).then(() => {
      this.#turn = undefined
    })
    return this.#turn
  }

  #rewind(log: TopicLog, feed: FeedId, blame: PeerId | undefined): void {
    const held = log.feeds.get(feed)?.last ?? 0
    this.#rewinds.set(log, this.rewindsOf(log) + 1)
    this.fetch.input({ type: 'rewound', topic: log.topic, feed, held, ...(blame && { blame }) })
    if (blame !== undefined) this.#rejected.add(log.topic)
  }
}
