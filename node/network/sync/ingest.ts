/**
 * Verifies and stores batches from other peers. All new batches from other peers enter a log through this file. Batches
 * that arrive during a commit share the next commit and its signature check.
 * See docs/internals/store.md, "Replication".
 */

import { limits } from '../../base/limits.ts'
import type { FeedId, PeerId, TopicName, Way } from '../../base/types.ts'
import { type Batch, headSigned, type SignedHead } from '../../base/wire/head.ts'
import { isLogHead } from '../../base/wire/log-head.ts'
import { isLogTopic } from '../../base/wire/topic.ts'
import {
  checkRange,
  type ForkProof,
  forkOf,
  linkFault,
  type RangeFault,
  type Tip,
  tipOf,
} from '../../storage/feed/chain.ts'
import type { FeedRange, TopicLog } from '../../storage/store/topic-log.ts'

export interface IngestEvents {
  onStored(log: TopicLog, feed: FeedId, arrivals: readonly Arrival[]): void
  onBad(source: PeerId, reason: string): void
  /** Fetching must restart after the last stored batch. `source` is the friend at fault, or undefined if none is. */
  onRewind(log: TopicLog, feed: FeedId, source: PeerId | undefined): void
  onFork(log: TopicLog, proof: ForkProof): void
  /** `source` may hold a different batch with this number than we do, which would prove a fork. */
  onSuspect(log: TopicLog, feed: FeedId, seq: number, source: PeerId): void
  onStorageError(log: TopicLog, error: unknown): void
  /** A new feed was refused because the topic has `limits.feedsPerTopicMax` feeds. Called once per run of refusals. */
  onFull(log: TopicLog): void
  onIdle(log: TopicLog): void
  /** Returns a promise if a feed's first batch should wait for others that have arrived with it. */
  gathered?(): Promise<void> | undefined
}

interface Queue {
  topic: TopicName
  feed: FeedId
  last: number
  arrivals: Arrival[]
}

export interface Arrival {
  batch: Batch
  source: PeerId
  /** Whether a gap before this batch is allowed, because friends have removed the preceding batches. */
  mayBegin: boolean
  /** Whether the author can do without an immediate confirmation. */
  isPatient: boolean
  way: Way
  /** Whether the leader of a log has sent the batch on the log's own stream. */
  isFromLeader?: boolean
}

export class Ingest {
  readonly #events: IngestEvents
  readonly #queues = new Map<string, Queue>()
  /** Heads whose write failed. Readers may have seen them already, so no different batch may take their numbers. */
  readonly #refused = new Map<string, readonly SignedHead[]>()
  readonly #full = new Set<TopicName>()
  #closed = false
  #waitingBytes = 0

  constructor(events: IngestEvents) {
    this.#events = events
  }

  /** Queues a batch. The caller must limit the queue, by requesting only so much or by checking `waitingBytes`. */
  offer(log: TopicLog, arrival: Arrival): void {
    if (this.#closed) return
    const key = `${log.topic}/${arrival.batch.head.feed}`
    const { feed, fields: head } = arrival.batch.head
    this.#waitingBytes += arrival.batch.body.length
    const queue = this.#queues.get(key)
    if (queue !== undefined) {
      queue.arrivals.push(arrival)
      queue.last = Math.max(queue.last, head.seq)
      log.flush()
      return
    }
    this.#queues.set(key, { topic: log.topic, feed, last: head.seq, arrivals: [arrival] })
    this.#work(log, key, feed).catch((error) => this.#events.onStorageError(log, error))
  }

  /**
   * Appends a log's batch without a queue, if it continues its feed. It comes from its author over an authenticated
   * connection, so only its place in the chain is checked.
   */
  appendIfNext(log: TopicLog, arrival: Arrival): boolean {
    const { batch } = arrival
    const { feed, fields, bytes } = batch.head
    if (this.#closed || !isLogHead(bytes) || this.#waitingBytes > limits.unaskedBytesMax) return false
    if (this.#queues.size > 0 && this.#queues.has(`${log.topic}/${feed}`)) return false
    const range = log.feeds.get(feed)
    if (range === undefined || range.forked) return false
    const pending = log.newestPending(feed)?.head
    if (linkFault(pending ? tipOf(pending) : tipIn(range), fields) !== undefined) return false
    this.#waitingBytes += batch.body.length
    log.append([batch]).then(
      () => {
        this.#waitingBytes -= batch.body.length
        this.#events.onStored(log, feed, [arrival])
      },
      (error) => {
        this.#waitingBytes -= batch.body.length
        this.#events.onStorageError(log, error)
        this.#events.onRewind(log, feed, undefined)
      },
    )
    return true
  }

  get waitingBytes(): number {
    return this.#waitingBytes
  }

  lastOf(topic: TopicName, feed: FeedId): number {
    return this.#queues.get(`${topic}/${feed}`)?.last ?? 0
  }

  targets(topic: TopicName): Map<FeedId, number> {
    const targets = new Map<FeedId, number>()
    for (const queue of this.#queues.values()) if (queue.topic === topic) targets.set(queue.feed, queue.last)
    return targets
  }

  release(topic: TopicName): void {
    this.#full.delete(topic)
    for (const queue of this.#queues.values()) if (queue.topic === topic) this.#uncount(queue.arrivals.splice(0))
  }

  close(): void {
    this.#closed = true
    for (const { arrivals } of this.#queues.values()) this.#uncount(arrivals.splice(0))
  }

  async #work(log: TopicLog, key: string, feed: FeedId): Promise<void> {
    const arrivals = this.#queues.get(key)?.arrivals ?? []
    try {
      const gathered = this.#events.gathered?.()
      if (gathered !== undefined) await gathered
      // `appendIfNext` may still be writing batches of this feed.
      if (isLogTopic(log.topic) && log.newestPending(feed) !== undefined) await log.idle()
      while (arrivals.length > 0 && !this.#closed) {
        const run = takeRun(arrivals)
        try {
          if (!(await this.#commit(log, key, feed, run))) this.#uncount(arrivals.splice(0))
        } finally {
          this.#uncount(run)
        }
      }
    } catch (error) {
      this.#events.onStorageError(log, error)
      this.#events.onRewind(log, feed, undefined)
    } finally {
      this.#uncount(arrivals.splice(0))
      this.#queues.delete(key)
      this.#events.onIdle(log)
    }
  }

  #uncount(arrivals: readonly Arrival[]): void {
    for (const { batch } of arrivals) this.#waitingBytes -= batch.body.length
  }

  /** Verifies and stores a run of batches. Resolves with false if the rest of the feed's queue must be discarded. */
  async #commit(log: TopicLog, key: string, feed: FeedId, run: Arrival[]): Promise<boolean> {
    const range = log.feeds.get(feed)
    if (range?.forked) return false
    const tip = range && tipIn(range)
    const fresh: Arrival[] = []
    for (const arrival of run) {
      if (tip !== undefined && arrival.batch.head.fields.seq <= tip.seq) await this.#compare(log, arrival)
      else fresh.push(arrival)
    }
    const first = fresh[0]
    if (first === undefined) return !log.feeds.get(feed)?.forked
    if (tip === undefined && log.feeds.size >= limits.feedsPerTopicMax) {
      if (!this.#full.has(log.topic)) this.#events.onFull(log)
      this.#full.add(log.topic)
      return false
    }
    if (tip === undefined) this.#full.delete(log.topic)
    if (tip === undefined && first.batch.head.fields.seq !== 1 && !first.mayBegin) {
      this.#events.onRewind(log, feed, undefined)
      return false
    }
    const { good, bad } = this.#verify(tip, fresh)
    if (good.length > 0) {
      const proof = this.#forkOf(key, good)
      if (proof !== undefined) {
        this.#events.onFork(log, proof)
        return false
      }
      try {
        await log.append(good, { isPatient: fresh.every(({ isPatient }) => isPatient) })
      } catch (error) {
        this.#setRefused(key, good)
        throw error
      }
      if (this.#refused.has(key)) this.#setRefused(key, [], good)
      this.#events.onStored(log, feed, fresh.slice(0, good.length))
    }
    if (bad !== undefined) this.#reject(log, feed, bad.arrival, bad.reason)
    return bad === undefined
  }

  /**
   * Verifies the whole run by its newest signature. If that fails, returns the longest prefix that an earlier signature
   * covers, and the batch that failed.
   */
  #verify(tip: Tip | undefined, run: Arrival[]): { good: Batch[]; bad?: { arrival: Arrival; reason: RangeFault } } {
    const batches = run.map((arrival) => arrival.batch)
    const begins = run[0]?.mayBegin === true && (batches[0]?.head.fields.seq ?? 0) > (tip?.seq ?? 0) + 1
    const after = begins ? undefined : tip
    // A gap may skip batches, but the batch after it must not reuse a record index.
    if (begins && (batches[0]?.head.fields.firstIndex ?? 0) < (tip?.nextIndex ?? 0))
      return { good: [], bad: { arrival: run[0] as Arrival, reason: 'index' } }
    let good = batches
    let bad: { arrival: Arrival; reason: RangeFault } | undefined
    for (let verdict = checkRange(after, good); !verdict.ok; verdict = checkRange(after, good)) {
      bad = { arrival: run[verdict.at] as Arrival, reason: verdict.reason }
      good = batches.slice(0, verdict.at)
    }
    return { good, ...(bad && { bad }) }
  }

  /** Remembers the heads of `refused`, and forgets previously refused heads up to the last batch of `stored`. */
  #setRefused(key: string, refused: readonly Batch[], stored: readonly Batch[] = refused): void {
    const last = stored.at(-1)?.head.fields.seq ?? 0
    const later = (this.#refused.get(key) ?? []).filter(({ fields: head }) => head.seq > last)
    const heads = [...refused.map(({ head }) => head), ...later].slice(0, limits.refusedHeadsMax)
    this.#refused.delete(key)
    if (heads.length > 0) this.#refused.set(key, heads)
    if (this.#refused.size > limits.refusedFeedsMax) this.#refused.delete(this.#refused.keys().next().value as string)
  }

  /** Returns a fork proof if one of these batches conflicts with a batch of the same number whose write failed. */
  #forkOf(key: string, batches: readonly Batch[]): ForkProof | undefined {
    for (const refused of this.#refused.get(key) ?? []) {
      const other = batches.find(({ head }) => head.fields.seq === refused.fields.seq)
      const proof = other && forkOf(refused, other.head)
      if (proof !== undefined) return proof
    }
    return undefined
  }

  #reject(log: TopicLog, feed: FeedId, arrival: Arrival, reason: RangeFault): void {
    const { batch, source } = arrival
    // A wrong body is always the sender's fault, because an honest friend verifies a body before storing it.
    if (reason === 'body' || isAuthorsFault(batch.head, source))
      this.#events.onBad(source, `sent a batch that does not verify (${reason})`)
    // Rewind synchronously. If the want ended first, the scheduler would ask the same friend again and again.
    this.#events.onRewind(log, feed, reason === 'order' ? undefined : source)
    this.#seekFork(log, feed, arrival, reason).catch((error) => this.#events.onStorageError(log, error))
  }

  async #seekFork(log: TopicLog, feed: FeedId, { batch, source }: Arrival, reason: RangeFault): Promise<void> {
    const { head } = batch
    const range = log.feeds.get(feed)
    const tip = range && (await log.head(feed, range.last))
    const proof = tip && forkOf(tip, head)
    if (proof !== undefined) this.#events.onFork(log, proof)
    // This head is not validly signed, so it proves nothing. The friend's previous batch may be signed, and would then
    // prove the fork.
    else if (reason === 'chain') this.#events.onSuspect(log, feed, head.fields.seq - 1, source)
  }

  /** Compares an arrival with the batch that we hold under the same number. A different signed head proves a fork. */
  async #compare(log: TopicLog, arrival: Arrival): Promise<void> {
    const { head } = arrival.batch
    const held = await log.head(head.feed, head.fields.seq)
    if (held === undefined || Buffer.compare(held.hash, head.hash) === 0) return
    const proof = forkOf(held, head)
    if (proof !== undefined) this.#events.onFork(log, proof)
    else if (isAuthorsFault(head, arrival.source))
      this.#events.onBad(arrival.source, 'sent a batch whose signature does not verify')
  }
}

/**
 * Whether the sender is the head's author and the signature is invalid. A relaying peer is never blamed, because an
 * author can give each friend a different version of its feed, which they pass on in good faith.
 */
function isAuthorsFault(head: SignedHead, source: PeerId): boolean {
  return head.author === source && !headSigned(head)
}

function tipIn({ last, hash, nextIndex }: FeedRange): Tip {
  return { seq: last, hash, nextIndex }
}

function takeRun(queue: Arrival[]): Arrival[] {
  let bytes = 0
  let count = 0
  for (const { batch, mayBegin } of queue) {
    // A run is verified as one chain, so a gap starts a new run.
    if (count > 0 && (mayBegin || bytes + batch.body.length > limits.commitBytesMax)) break
    bytes += batch.body.length
    count++
  }
  return queue.splice(0, count)
}
