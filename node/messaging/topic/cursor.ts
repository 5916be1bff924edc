/**
 * A cursor records which records a subscription does not need: those that it has acknowledged ("done"), and those
 * published before its start. It identifies records by feed and index, which are the same on every peer, so cursors
 * from different peers can be merged. The class has no clock or I/O of its own.
 * See docs/internals/topics.md, "Subscriptions".
 */
import { isDeepStrictEqual } from 'node:util'
import { limits } from '../../base/limits.ts'
import type { FeedId } from '../../base/types.ts'
import { jsonOf } from '../../base/wire/json.ts'
import { countDone, type DoneRanges, isDone, markAll, markDone } from './done-ranges.ts'

/** The maximum number of feeds in one shared cursor record, which keeps it well below the record size limit. */
const feedsPerRecord = 1_000
/** A record ends once it has this many ranges, for the same reason. */
const rangesPerRecord = 10_000
/**
 * A cursor keeps at most this many starts, preferring the earliest. It has several starts only if peers opened the same
 * subscription without knowing of each other. The value is a guess.
 */
const startsMax = 8

/** Holds one number for each start of the subscription, keyed by the time of that start in ms. */
type ByStart = Readonly<Record<string, number>>
const fromEarliest: ByStart = { 0: 0 }

export interface FeedAcks extends DoneRanges {
  /** Batches up to this number were published before the subscription started, and are skipped. 0 means unknown. */
  skip: number
  skips?: ByStart
}

export interface CursorState {
  /** When the subscription first started, in ms. 0 means that it started from the earliest record. */
  begun: number
  /** Records with a timestamp before this time (ms) are skipped. 0 means that no record is skipped. */
  since: number
  starts?: ByStart
  feeds: Record<string, FeedAcks>
}

interface KnownAcks extends DoneRanges {
  skips: Record<string, number>
}

export class Cursor {
  /**
   * For each start, the time from which records are wanted in feeds that have no `skip`. Empty if the subscription has
   * not started. The object is replaced on every change, so callers can compare it by identity.
   */
  starts = fromEarliest
  #feeds: Map<FeedId, KnownAcks> | undefined

  isDone(feed: FeedId, index: number): boolean {
    const acks = this.#feeds?.get(feed)
    return acks !== undefined && isDone(acks, index)
  }

  coversBatch(feed: FeedId, seq: number, firstIndex: number, count: number): boolean {
    const acks = this.#feeds?.get(feed)
    if (acks === undefined) return false
    if (firstIndex + count <= acks.low || this.wantedSince(feed, seq) === Number.POSITIVE_INFINITY) return true
    return acks.ranges.some(([from, to]) => from <= firstIndex && firstIndex + count <= to)
  }

  isOpen(feed: FeedId, firstIndex: number, count: number): boolean {
    const acks = this.#feeds?.get(feed)
    if (acks === undefined) return true
    return firstIndex >= acks.low && acks.ranges.every(([from, to]) => to <= firstIndex || firstIndex + count <= from)
  }

  /** Whether the feed has done records, and there is a gap between the last of them and `index`. */
  endsBefore(feed: FeedId, index: number): boolean {
    const { low = 0, ranges = [] } = this.#feeds?.get(feed) ?? {}
    const end = ranges.at(-1)?.[1] ?? low
    return end > 0 && end < index
  }

  /**
   * Marks the records from `from` up to `to` (exclusive) as done. Returns false if the feed already has too many
   * separate ranges, in which case older records must be acknowledged first.
   */
  done(feed: FeedId, from: number, to: number): boolean {
    return markDone(this.#acksOf(feed), from, to)
  }

  /**
   * Counts the records that are done in this cursor but not in `other`. As a side effect, merges the done records of
   * `other` into the feeds that this cursor knows.
   */
  ahead(other: Cursor): number {
    let count = 0
    for (const [feed, acks] of this.#feeds ?? []) {
      const its = other.#feeds?.get(feed)
      if (its !== undefined) markAll(acks, its)
      count += countDone(acks) - (its === undefined ? 0 : countDone(its))
    }
    return count
  }

  skip(feed: FeedId, seq: number): void {
    const { skips } = this.#acksOf(feed)
    for (const begun in this.starts) skips[begun] = Math.max(skips[begun] ?? 0, seq)
  }

  /**
   * Returns the time from which the records of this batch are wanted: 0 for all, `Infinity` for none. For a
   * subscription from `latest`, `latestBy` converts the start time to the clock of the feed's author.
   */
  wantedSince(feed: FeedId, seq: number, latestBy = (since: number) => since): number {
    const skips = this.#feeds?.get(feed)?.skips
    let since = Number.POSITIVE_INFINITY
    for (const begun in this.starts) {
      const skip = skips?.[begun] ?? 0
      const its = this.starts[begun] as number
      // A start from an explicit time has `since` equal to `begun`, and is not converted.
      if (skip === 0) since = Math.min(since, its < Number(begun) ? latestBy(its) : its)
      else if (seq > skip) return 0
    }
    return since
  }

  feeds(): Iterable<FeedId> {
    return this.#feeds?.keys() ?? []
  }

  merge(state: CursorState): FeedId[] {
    const starts = earliest(this.starts, { [state.begun]: state.since, ...state.starts })
    if (!isDeepStrictEqual(starts, this.starts)) this.starts = starts
    const changed: FeedId[] = []
    for (const [feed, acks] of Object.entries(state.feeds) as [FeedId, FeedAcks][]) {
      let isChanged = this.#feeds?.has(feed) !== true
      const known = this.#acksOf(feed)
      const count = countDone(known)
      markAll(known, acks)
      if (countDone(known) > count) isChanged = true
      const skips: ByStart = { [state.begun]: acks.skip, ...acks.skips }
      for (const begun in starts) {
        const skip = leastKnown(known.skips[begun], skips[begun])
        if (skip !== (known.skips[begun] ?? 0)) isChanged = true
        known.skips[begun] = skip
      }
      if (isChanged) changed.push(feed)
    }
    return changed
  }

  get isOverfull(): boolean {
    return this.#feeds !== undefined && this.#feeds.size > limits.feedsPerTopicMax
  }

  /** If the cursor has too many feeds, forgets the oldest feeds for which `isHere` is false. Returns their ids. */
  forgetGone(isHere: (feed: FeedId) => boolean): FeedId[] {
    const gone: FeedId[] = []
    if (this.#feeds === undefined || !this.isOverfull) return gone
    for (const feed of this.#feeds.keys()) {
      if (this.#feeds.size < 0.9 * limits.feedsPerTopicMax) break
      if (isHere(feed)) continue
      this.#feeds.delete(feed)
      gone.push(feed)
    }
    return gone
  }

  state(feeds: Iterable<FeedId> = this.feeds()): CursorState {
    const all = Object.keys(this.starts)
    const begun = Math.min(...all.map(Number))
    const state: CursorState = { begun, since: this.starts[begun] ?? 0, feeds: {} }
    if (all.length > 1) state.starts = this.starts
    for (const feed of feeds) {
      const acks = this.#feeds?.get(feed)
      if (acks === undefined) continue
      const { low, ranges, skips } = acks
      const told: FeedAcks = { low, ranges: ranges.slice(), skip: skips[begun] ?? 0 }
      if (all.length > 1) told.skips = Object.fromEntries(all.map((each) => [each, skips[each] ?? 0]))
      state.feeds[feed] = told
    }
    return state
  }

  /** Yields the state in parts that each fit into one record. Yields at least one part, so the starts are included. */
  *parts(feeds: readonly FeedId[] = [...this.feeds()]): Generator<CursorState> {
    let part: FeedId[] = []
    let ranges = 0
    for (const feed of feeds) {
      if (part.length === feedsPerRecord || ranges >= rangesPerRecord) {
        yield this.state(part)
        part = []
        ranges = 0
      }
      part.push(feed)
      ranges += this.#feeds?.get(feed)?.ranges.length ?? 0
    }
    yield this.state(part)
  }

  #acksOf(feed: FeedId): KnownAcks {
    let acks = this.#feeds?.get(feed)
    if (acks === undefined) {
      acks = { low: 0, ranges: [], skips: {} }
      this.#feeds ??= new Map()
      this.#feeds.set(feed, acks)
    }
    return acks
  }
}

function earliest(one: ByStart, other: ByStart): ByStart {
  const all: Record<string, number> = { ...one }
  for (const [begun, since] of Object.entries(other)) all[begun] = Math.min(since, all[begun] ?? since)
  const sorted = Object.entries(all).sort(([x], [y]) => Number(x) - Number(y))
  return Object.fromEntries(sorted.slice(0, startsMax))
}

/** Returns the smaller value, ignoring 0. A 0 means unknown, because a shared state may omit feeds. */
function leastKnown(one = 0, other = 0): number {
  return one > 0 && other > 0 ? Math.min(one, other) : Math.max(one, other)
}

export function parseCursorState(text: string): CursorState | undefined {
  const state = jsonOf(text)
  // If a stored state lacks `begun`, `since` is a close approximation.
  return isCursorState(state) ? { ...state, begun: state.begun ?? state.since } : undefined
}

const isCount = (value: unknown): value is number => Number.isSafeInteger(value) && (value as number) >= 0

function isByStart(value: unknown): value is ByStart {
  if (typeof value !== 'object' || value === null) return false
  return Object.entries(value).every(([begun, each]) => /^\d{1,16}$/.test(begun) && isCount(each))
}

function isCursorState(value: unknown): value is Omit<CursorState, 'begun'> & Partial<CursorState> {
  if (typeof value !== 'object' || value === null || !('since' in value) || !isCount(value.since)) return false
  if ('begun' in value && !isCount(value.begun)) return false
  if ('starts' in value && !isByStart(value.starts)) return false
  if (!('feeds' in value) || typeof value.feeds !== 'object' || value.feeds === null) return false
  if (Object.keys(value.feeds).length > feedsPerRecord) return false
  return Object.entries(value.feeds).every(([feed, acks]) => /^[0-9a-f]{32}$/.test(feed) && isFeedAcks(acks))
}

function isFeedAcks(value: unknown): value is FeedAcks {
  if (typeof value !== 'object' || value === null) return false
  const { low, ranges, skip, skips = {} } = value as Partial<FeedAcks>
  if (
    !isCount(low) ||
    !isCount(skip) ||
    !isByStart(skips) ||
    !Array.isArray(ranges) ||
    ranges.length > limits.ackRangesMax
  )
    return false
  return ranges.every(
    (range) =>
      Array.isArray(range) && range.length === 2 && isCount(range[0]) && isCount(range[1]) && range[0] < range[1],
  )
}
