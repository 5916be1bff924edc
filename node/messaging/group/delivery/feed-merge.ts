/**
 * Merges the feeds of a queue by their senders' clocks. The reader goes through the log in the order of arrival, and
 * asks before each batch whether an older batch has arrived later. The merge keeps one position for each unread feed.
 */
import { limits } from '../../../base/limits.ts'
import type { Clock } from '../../../base/ports.ts'
import type { FeedId } from '../../../base/types.ts'
import { bisect } from '../../../base/wire/bisect.ts'
import type { SignedHead } from '../../../base/wire/head.ts'
import type { TopicRegistry } from '../../../cluster/registry/topics.ts'
import type { Sync } from '../../../network/sync/sync.ts'
import type { StoredBatch, TopicLog } from '../../../storage/store/topic-log.ts'
import type { Topics } from '../../topic/topics.ts'

interface MergeParts {
  /** The wall clock. */
  readonly clock: Clock
  readonly topics: Pick<Topics, 'behindMs'>
  readonly registry: Pick<TopicRegistry, 'deletedAt'>
  readonly sync: Pick<Sync, 'targets' | 'until' | 'settled' | 'lostLinks'>
}

/** The first unread batch of a feed. */
interface Front {
  readonly feed: FeedId
  readonly seq: number
  readonly stamp: number
}

/** The state of one pass over the log. */
interface Merging {
  /** Newest first. */
  readonly fronts: Front[]
  readonly listed: Set<FeedId>
  /** The batches of each feed that were read ahead of the reader, and the offset at which they end. */
  readonly early: Map<FeedId, { from: number; to: number; end: number }>
  listedAt: number
}

/** A stamp is a time in ms, whose fraction has room for this many ticks of the hybrid clock. */
const ticksMax = 2_048
/** Delivery starts although older messages may be missing, if none of them has arrived for this long (guess). */
const stallMs = 1_500

export class FeedMerge {
  readonly #log: TopicLog
  readonly #parts: MergeParts
  #merging: Merging | undefined
  #restarts = 0
  /** The last catch-up gave up with this many batches missing. The next waits only if that has changed. */
  #stalledAt = 0
  #lostLinks: number
  #newest = 0
  #hasWrongClock = false

  constructor(log: TopicLog, parts: MergeParts) {
    this.#log = log
    this.#parts = parts
    this.#lostLinks = parts.sync.lostLinks
  }

  /** Returns the batch's sort key. After a clock was far off, all batches get one key, and keep their arrival order. */
  stampOf({ author, fields: { topic, time, tick } }: SignedHead): number {
    const { clock, topics, registry } = this.#parts
    this.#newest = Math.max(this.#newest, time)
    this.#hasWrongClock ||= Math.max(this.#newest - clock.now(), topics.behindMs(author, time)) > limits.clockAheadMsMax
    if (this.#hasWrongClock) return Number.MAX_VALUE
    // A sender moves its times past the queue's last deletion, and the ticks of such a time are in no order.
    return time <= registry.deletedAt(topic) + 1 ? time : time + Math.min(tick, ticksMax - 1) / ticksMax
  }

  /** Returns a merge for another reader of the same log. */
  another(): FeedMerge {
    return new FeedMerge(this.#log, this.#parts)
  }

  /** Call this when the reader returns to an earlier offset. */
  restart(): void {
    this.#restarts++
    this.#merging = undefined
  }

  /** Waits for the other feeds that this peer is fetching now, because they may be older than `feed`. */
  async #catchUp(feed: FeedId): Promise<void> {
    const [log, { sync }] = [this.#log, this.#parts]
    // A client of a dead peer goes on through another peer, and must not overtake its own confirmed messages.
    if (this.#lostLinks !== sync.lostLinks) {
      this.#lostLinks = sync.lostLinks
      await sync.settled(log.topic, stallMs, 'heard')
    }
    const wanted = [...sync.targets(log.topic)].filter(([other]) => other !== feed)
    const missing = () =>
      wanted.reduce((sum, [id, last]) => sum + Math.max(0, last - (log.feeds.get(id)?.last ?? 0)), 0)
    for (let left = missing(); left > 0 && left !== this.#stalledAt; left = missing()) {
      await sync.until(() => missing() === 0, stallMs)
      this.#stalledAt = missing() === left ? left : 0
    }
  }

  /** Whether `older` has returned this batch. Call this once for each batch that the reader passes. */
  wasEarly({ batch: { head }, offset, nextOffset }: StoredBatch): boolean {
    const early = this.#merging?.early.get(head.feed)
    if (nextOffset >= this.#log.endOffset) this.#merging = undefined
    return early !== undefined && offset < early.end && head.fields.seq >= early.from && head.fields.seq <= early.to
  }

  /** Returns the oldest unread batch behind `at` in the log, if that batch was sent before `at`. */
  async older(at: StoredBatch, isNewFeed: boolean): Promise<StoredBatch | undefined> {
    const [log, restarts] = [this.#log, this.#restarts]
    if (isNewFeed || this.#lostLinks !== this.#parts.sync.lostLinks) await this.#catchUp(at.batch.head.feed)
    if (log.feeds.size < 2 || at.nextOffset >= log.endOffset || this.#hasWrongClock || this.#restarts !== restarts)
      return undefined
    this.#merging ??= { fronts: [], listed: new Set(), early: new Map(), listedAt: 0 }
    const merging = this.#merging
    try {
      await this.#listAll(merging, at.nextOffset)
      return await this.#takeOlder(merging, at)
    } catch (error) {
      // A batch may count as read although the reader never got it. Reading a batch twice does no harm.
      this.restart()
      throw error
    }
  }

  async #listAll(merging: Merging, offset: number): Promise<void> {
    const log = this.#log
    if (merging.listedAt === log.endOffset) return
    merging.listedAt = log.endOffset
    for (const [feed, { last }] of log.feeds)
      if (!merging.listed.has(feed) && (log.offsetOf(feed, last) ?? 0) >= offset)
        await this.#list(merging, feed, offset)
  }

  async #takeOlder(merging: Merging, at: StoredBatch): Promise<StoredBatch | undefined> {
    const log = this.#log
    const { fronts, listed, early } = merging
    const stamp = this.stampOf(at.batch.head)
    while ((fronts.at(-1)?.stamp ?? stamp) < stamp && !this.#hasWrongClock && log.isWhole) {
      const { feed, seq } = fronts.pop() as Front
      listed.delete(feed)
      const offset = log.offsetOf(feed, seq) ?? 0
      const batch = offset >= at.nextOffset ? await log.read(feed, seq) : undefined
      const [known, nextOffset] = [early.get(feed), offset + (batch?.head.fields.count ?? 0)]
      const from = known !== undefined && log.firstFrom(feed, known.to + 1) === seq ? known.from : seq
      if (batch !== undefined) early.set(feed, { from, to: seq, end: Math.max(nextOffset, known?.end ?? 0) })
      await this.#list(merging, feed, at.nextOffset, seq)
      if (batch !== undefined) return { batch, offset, nextOffset }
    }
    return undefined
  }

  /** Lists the feed's first batch from `offset` on that follows the batch `after`. */
  async #list(
    { fronts, listed, early }: Merging,
    feed: FeedId,
    offset: number,
    after = early.get(feed)?.to ?? 0,
  ): Promise<void> {
    const log = this.#log
    const isPassed = (seq: number) => (log.offsetOf(feed, log.firstFrom(feed, seq)) ?? offset) < offset
    const seq = log.firstFrom(feed, bisect(after + 1, (log.feeds.get(feed)?.last ?? 0) + 1, isPassed))
    const head = await log.head(feed, seq)
    if (head === undefined) return
    const stamp = this.stampOf(head)
    const place = bisect(0, fronts.length, (i) => (fronts[i] as Front).stamp > stamp)
    fronts.splice(place, 0, { feed, seq, stamp })
    listed.add(feed)
  }
}
