/**
 * The progress of a group: which records are done (acknowledged), and how often each unacknowledged record has been
 * delivered. Pure. This is a state-based CRDT (Shapiro and others 2011). See docs/internals/queues.md, "Progress".
 */
import { limits } from '../../../base/limits.ts'
import type { FeedId } from '../../../base/types.ts'
import { countDoneIn, type DoneRanges, isDone, markDone, overlapsAny } from '../../topic/done-ranges.ts'
import { DeliveryCounts } from './delivery-counts.ts'
import { bySlot, Indexes, type Placed } from './indexes.ts'

/**
 * The wire format of one feed's progress. A record is acknowledged in any of these cases:
 * - Its index is below `all`.
 * - Its index is below the value `low` of its slot.
 * - Its index is within one of the `ranges` of its slot.
 */
export interface FeedProgress {
  all: number
  slots: [slot: number, low: number, ranges: [number, number][]][]
  /** Set if the queue was purged. The purge removed all records before this index. */
  purged?: number | undefined
}

export interface ProgressState {
  feeds: Record<string, FeedProgress>
  attempts: Attempt[]
  /** For each entry of `attempts`, the wall-clock time of the first delivery, or 0 if unknown. */
  times?: number[] | undefined
  unused?: Attempt[] | undefined
}

export type Attempt = [slot: number, feed: FeedId, index: number, count: number]

export interface Ack extends Placed {
  readonly from: number
}

interface Feed {
  all: number
  purged: number
  slots: Map<number, DoneRanges>
  attempts: Map<number, DeliveryCounts>
  /** For each record index, the number of attempts that were announced but not made. */
  unused: Map<number, { slot: number; times: number }>
}

export class Progress {
  readonly #known = new Map<FeedId, Feed>()
  #attempts = 0
  #hasForgotten = false
  #unused = 0
  /**
   * The acknowledgements that have not been applied yet. They are collected until the progress is next read. Applying
   * them together merges many acknowledgements into a few ranges.
   */
  #acks: Ack[] = []

  addAck(ack: Ack): void {
    this.#acks.push(ack)
    if (this.#acks.length >= limits.groupWorkMax) this.#settle()
  }

  isDone(slot: number, feed: FeedId, index: number): boolean {
    const known = this.#feeds.get(feed)
    if (known === undefined) return false
    if (index < known.all) return true
    const done = known.slots.get(slot)
    return done !== undefined && isDone(done, index)
  }

  /**
   * Marks the slot's records with indexes in [from, to) as acknowledged. The call is ignored if the slot would need
   * more than `limits.groupRangesMax` separate ranges. That happens only if a member is faulty.
   */
  done(slot: number, feed: FeedId, from: number, to: number): void {
    const known = this.#feedOf(feed)
    if (known === undefined || to <= known.all) return
    const done = known.slots.get(slot) ?? { low: known.all, ranges: [] }
    known.slots.set(slot, done)
    if (!markDone(done, from, to, limits.groupRangesMax)) return
    this.#forget(known.attempts.get(slot), from, to)
    this.#forgetUnused(known, from, to, slot)
  }

  doneBefore(feed: FeedId, index: number): void {
    const known = this.#feedOf(feed)
    if (known === undefined || index <= known.all) return
    known.all = index
    for (const [slot, done] of known.slots) {
      markDone(done, 0, index)
      if (done.low === index && done.ranges.length === 0) known.slots.delete(slot)
    }
    for (const attempts of known.attempts.values()) this.#forget(attempts, 0, index)
    this.#forgetUnused(known, 0, index)
  }

  purgeBefore(feed: FeedId, index: number): void {
    this.doneBefore(feed, index)
    const known = this.#feedOf(feed)
    if (known !== undefined) known.purged = Math.max(known.purged, index)
  }

  isPurged(feed: FeedId, index: number): boolean {
    return index < (this.#feeds.get(feed)?.purged ?? 0)
  }

  doneBeforeOf(feed: FeedId): number {
    return this.#feeds.get(feed)?.all ?? 0
  }

  /**
   * Returns an index `to` such that all of the feed's records in the range [from, to) are acknowledged. `slots` is the
   * number of slots in the group.
   */
  doneInAllSlots(feed: FeedId, slots: number, from = 0): number {
    const known = this.#feeds.get(feed)
    if (known?.slots.size !== slots) return known?.all ?? 0
    const ends = Array.from(known.slots.values(), ({ low, ranges }) =>
      Math.max(low, ranges.findLast(([begin]) => begin <= from)?.[1] ?? 0),
    )
    const to = Math.min(...ends)
    if (from === 0) this.doneBefore(feed, to)
    return Math.max(known.all, to)
  }

  /**
   * Returns the number of acknowledged ranges in the feed. That number determines how much space the feed takes in a
   * snapshot.
   */
  rangesOf(feed: FeedId): number {
    let count = 0
    for (const { ranges } of this.#feeds.get(feed)?.slots.values() ?? []) count += ranges.length
    return count
  }

  /**
   * Returns a number that grows whenever a record in [from, to) is acknowledged. The marks of adjacent ranges add up.
   * Returns NaN, which equals nothing, if a record may be in flight or the low watermark has reached the range.
   */
  markOf(feed: FeedId, from: number, to: number): number {
    const known = this.#feeds.get(feed)
    if (known === undefined) return 0
    if (known.all > from) return Number.NaN
    for (const counts of known.attempts.values()) if (counts.size > 0 && counts.mayHaveAny(from, to)) return Number.NaN
    let mark = 0
    for (const done of known.slots.values()) mark += countDoneIn(done, from, to)
    return mark
  }

  get redelivered(): number {
    let sum = 0
    for (const { attempts } of this.#feeds.values())
      for (const counts of attempts.values()) for (const [, count] of counts.entries()) if (count > 1) sum++
    return sum
  }

  /** Whether any delivery count has been evicted because of `limits.groupAttemptsMax`. */
  get hasForgotten(): boolean {
    return this.#hasForgotten
  }

  /**
   * Whether the number of stored delivery counts is near or at its limit, `limits.groupAttemptsMax`. Each record that
   * is delivered but not acknowledged has one delivery count. Beyond the limit, the oldest delivery counts are evicted.
   */
  get isForgetting(): boolean {
    const enough = 0.9 * limits.groupAttemptsMax
    if (this.#attempts < enough) return false
    let open = 0
    for (const { attempts } of this.#feeds.values())
      for (const counts of attempts.values()) for (const _ of counts.entries()) open++
    return open >= enough
  }

  attempts(slot: number, feed: FeedId, index: number): number {
    return Math.max(0, this.announcedAttempts(slot, feed, index) - this.unusedAttempts(feed, index))
  }

  /** Returns the slot of a record that has been delivered but not acknowledged, or undefined for any other record. */
  slotOf(feed: FeedId, index: number): number | undefined {
    for (const [slot, counts] of this.#feeds.get(feed)?.attempts ?? []) if (counts.get(index) > 0) return slot
    return undefined
  }

  firstAttemptAt(slot: number, feed: FeedId, index: number): number | undefined {
    return this.#feeds.get(feed)?.attempts.get(slot)?.firstAt(index)
  }

  announcedAttempts(slot: number, feed: FeedId, index: number): number {
    return this.#feeds.get(feed)?.attempts.get(slot)?.get(index) ?? 0
  }

  unusedAttempts(feed: FeedId, index: number): number {
    // Fast path: this runs for every record, and there are usually no unused attempts.
    if (this.#unused === 0) return 0
    return this.#feeds.get(feed)?.unused.get(index)?.times ?? 0
  }

  /**
   * Sets the number of unused attempts of a record. This number is stored for at most `limits.groupAttemptsMax`
   * records. Beyond that limit, a record's unused attempts are treated as real deliveries.
   */
  setUnused(slot: number, feed: FeedId, index: number, times: number): void {
    const known = this.#feedOf(feed)
    if (known === undefined || this.isDone(slot, feed, index) || this.unusedAttempts(feed, index) >= times) return
    if (!known.unused.has(index)) {
      if (this.#unused >= limits.groupAttemptsMax) return
      this.#unused++
    }
    known.unused.set(index, { slot, times })
  }

  /**
   * Raises the delivery count of these records to `count`. At most `limits.groupAttemptsMax` records have a stored
   * delivery count. Beyond that limit, the oldest delivery counts are evicted. A record that loses its delivery count
   * may be delivered more often than `maxReceives` allows.
   */
  addAttempts(slot: number, feed: FeedId, indexes: Indexes, count: number, firstAt = 0): void {
    const known = this.#feedOf(feed)
    if (known === undefined) return
    const attempts = known.attempts.get(slot) ?? new DeliveryCounts()
    known.attempts.set(slot, attempts)
    const before = attempts.size
    for (const some of openOf(indexes, known.slots.get(slot) ?? { low: known.all, ranges: [] }))
      attempts.add(some, count, firstAt)
    this.#attempts += attempts.size - before
    while (this.#attempts > limits.groupAttemptsMax) {
      this.#forgetOldest()
      this.#hasForgotten = true
    }
  }

  /** When the number of feeds is near its limit, forgets the oldest feeds that are no longer in the log. */
  forgetGone(isHere: (feed: FeedId) => boolean): void {
    for (const [feed, { attempts, unused }] of this.#feeds) {
      if (this.#feeds.size < 0.9 * limits.feedsPerTopicMax) return
      if (isHere(feed)) continue
      for (const counts of attempts.values()) this.#attempts -= counts.size
      this.#unused -= unused.size
      this.#feeds.delete(feed)
    }
  }

  clear(): void {
    this.#feeds.clear()
    this.#attempts = 0
    this.#unused = 0
  }

  merge(state: ProgressState): void {
    for (const [feed, { all, slots, purged = 0 }] of Object.entries(state.feeds) as [FeedId, FeedProgress][]) {
      this.doneBefore(feed, all)
      if (purged > 0) this.purgeBefore(feed, purged)
      for (const [slot, low, ranges] of slots) {
        this.done(slot, feed, 0, low)
        for (const [from, to] of ranges) this.done(slot, feed, from, to)
      }
    }
    for (const [i, [slot, feed, index, count]] of state.attempts.entries())
      this.addAttempts(slot, feed, new Indexes(index), count, state.times?.[i])
    for (const [slot, feed, index, times] of state.unused ?? []) this.setUnused(slot, feed, index, times)
  }

  feeds(): FeedId[] {
    return [...this.#feeds.keys()]
  }

  state(feeds: Iterable<FeedId> = this.#feeds.keys()): ProgressState {
    const times: number[] = []
    const state = { feeds: {} as ProgressState['feeds'], attempts: [] as Attempt[], times, unused: [] as Attempt[] }
    for (const feed of feeds) {
      const known = this.#feeds.get(feed)
      if (known === undefined) continue
      const slots = [...known.slots].map(([slot, { low, ranges }]): FeedProgress['slots'][number] => [
        slot,
        low,
        ranges.map(([from, to]) => [from, to]),
      ])
      const { all, purged } = known
      state.feeds[feed] = { all, slots: slots.sort(([a], [b]) => a - b), ...(purged > 0 && { purged }) }
      for (const [slot, attempts] of known.attempts)
        for (const [index, count] of attempts.entries()) {
          state.attempts.push([slot, feed, index, count])
          times.push(attempts.firstAt(index) ?? 0)
        }
      for (const [index, { slot, times }] of known.unused) state.unused.push([slot, feed, index, times])
    }
    return state
  }

  get #feeds(): Map<FeedId, Feed> {
    if (this.#acks.length > 0) this.#settle()
    return this.#known
  }

  #settle(): void {
    const acks = this.#acks
    this.#acks = []
    for (const some of bySlot(acks)) {
      const { feed, slot, from: first } = some[0] as Ack
      let [start, end] = [first, first]
      for (let i = 0; i < some.length; i++) {
        const { from, index } = some[i] as Ack
        if (from > end) {
          this.done(slot, feed, start, end)
          start = from
        }
        start = Math.min(start, from)
        end = index + 1
      }
      this.done(slot, feed, start, end)
    }
  }

  /**
   * Returns the state of a feed, and creates the state if needed. Returns undefined for a new feed if there are too
   * many feeds already. The acknowledgements of such a feed are not stored, so its records may be redelivered.
   */
  #feedOf(feed: FeedId): Feed | undefined {
    let known = this.#feeds.get(feed)
    if (known === undefined && this.#feeds.size < limits.feedsPerTopicMax) {
      known = { all: 0, purged: 0, slots: new Map(), attempts: new Map(), unused: new Map() }
      this.#feeds.set(feed, known)
    }
    return known
  }

  /**
   * Forgets the unused attempts of the records with indexes in [from, to). The map `unused` may have thousands of
   * entries, while the range may have only one index. The method therefore loops over the smaller of the two.
   */
  #forgetUnused({ unused }: Feed, from: number, to: number, slot?: number): void {
    if (unused.size === 0) return
    const forget = (index: number) => {
      const known = unused.get(index)
      if (known === undefined || (slot !== undefined && known.slot !== slot)) return
      unused.delete(index)
      this.#unused--
    }
    if (to - from < unused.size) for (let index = from; index < to; index++) forget(index)
    else for (const index of unused.keys()) if (index >= from && index < to) forget(index)
  }

  #forgetOldest(): void {
    for (const { attempts: bySlot } of this.#feeds.values())
      for (const attempts of bySlot.values())
        if (attempts.size > 0) {
          const before = attempts.size
          attempts.shift()
          this.#attempts += attempts.size - before
          return
        }
  }

  #forget(attempts: DeliveryCounts | undefined, from: number, to: number): void {
    if (attempts === undefined) return
    const before = attempts.size
    attempts.delete(from, to)
    this.#attempts += attempts.size - before
  }
}

/** Returns `indexes` without the indexes of acknowledged records. Usually there is nothing to remove. */
function openOf(indexes: Indexes, done: Readonly<DoneRanges>): Indexes[] {
  if (indexes.last < done.low) return []
  const isOpen = indexes.first >= done.low && !overlapsAny(done.ranges, indexes.first, indexes.last)
  return isOpen ? [indexes] : Indexes.of([...indexes].filter((index) => !isDone(done, index)))
}
