/**
 * Detects duplicates. Records with the same deduplication id are grouped into deduplication windows by their send time.
 * Only one record of each window is delivered.
 * This file does no I/O. See docs/internals/queues.md, "Deduplication".
 */
import { limits } from '../../../base/limits.ts'
import { commitDedupPrefix } from '../../../base/message/headers.ts'
import type { FeedId } from '../../../base/types.ts'
import type { SendAttributes } from './send-attributes.ts'

/**
 * How long we remember a deduplication id: two deduplication windows, plus the maximum clock skew. We need the previous
 * window because it determines where the current window starts.
 */
export const rememberedMs = 2 * limits.queueDedupMs + limits.clockAheadMsMax

/**
 * The prefix that `scopedId` adds to a deduplication id if the id applies across all record keys. Ids that apply to one
 * key get a prefix that starts with a digit, so the two kinds cannot collide.
 */
export const forAllKeys = '/'

/**
 * Combines a deduplication id with the record's key, so that records with different keys are never duplicates. The
 * format is `KEY_LENGTH/KEY/ID`. If the sender requested deduplication across all keys, the format is `/ID`.
 */
export function scopedId(key: string, { isForAllKeys, dedupId }: SendAttributes): string {
  return `${isForAllKeys ? forAllKeys : `${key.length}/${key}/`}${dedupId}`
}

export interface Sent {
  feed: FeedId
  index: number
  time: number
  /** The record's slot. Default: 0. It may be omitted if all records with the same deduplication id share a slot. */
  slot?: number
}

type RecordPredicate = (feed: FeedId, index: number, slot: number) => boolean

interface KnownSent extends Sent {
  /**
   * The record's lane number. Records with the same deduplication id and lane number are delivered one after another.
   * The number never changes, even if a record that was sent earlier arrives after this record.
   */
  lane: number
  /**
   * True if this record is the fixed start of a deduplication window. Older records that arrive later do not change it.
   */
  isFirst: boolean
  /** True if this record starts a new deduplication window because the records before it were purged. */
  isAfterPurge: boolean
}

export class Duplicates {
  /**
   * Maps each deduplication id to its records, in send order. Recently used ids are in `#young`, and the rest are in
   * `#old`. This lets us forget all old ids at once.
   */
  #young = new Map<string, KnownSent[]>()
  #old = new Map<string, KnownSent[]>()
  #takeoverAt = Number.NEGATIVE_INFINITY
  readonly #idsMax: number
  #youngTime = Number.NEGATIVE_INFINITY
  #oldTime = Number.NEGATIVE_INFINITY
  #hasForgotten = false

  constructor(idsMax: number = limits.queueDedupMax) {
    this.#idsMax = idsMax
  }

  get hasForgotten(): boolean {
    return this.#hasForgotten
  }

  /**
   * Remembers when this member took over slots. Before that time, their previous holder may have computed different
   * deduplication windows. After this call, the caller must `add` each unacknowledged record in those slots again.
   */
  onTakeover(now: number): void {
    this.#takeoverAt = now
  }

  /**
   * Adds a record with the deduplication id `id`, and returns the record's lane number. Records with the same
   * deduplication id and lane number must be delivered one after another.
   *
   * The first record that is sent after a purge always starts a new deduplication window.
   */
  add(
    id: string,
    { feed, index, time, slot = 0 }: Sent,
    isDone: RecordPredicate,
    isPurged: RecordPredicate = () => false,
  ): number {
    const sent = this.#sentUnder(id)
    const one = { feed, index, time, slot, lane: time, isFirst: false, isAfterPurge: false }
    const at = 1 + sent.findLastIndex((other) => byTime(other, one) <= 0)
    const before = sent[at - 1]
    if (before !== undefined && byTime(before, one) === 0) {
      this.#beginWhereUnsure(sent, at - 1, isDone)
      return before.lane
    }
    const isFull = sent.length >= limits.queueDedupSentMax
    if (isFull && before !== undefined && time < windowOf(sent, at - 1).end) return before.lane
    sent.splice(at, 0, one)
    if (before !== undefined && matches(isPurged, before) && !matches(isPurged, one)) {
      const next = sent[at + 1]
      // The new record is now the first after the purge. If `next` had that role until now, clear its flags.
      if (next?.isAfterPurge) next.isFirst = next.isAfterPurge = false
      one.isFirst = one.isAfterPurge = true
    }
    this.#beginWhereUnsure(sent, at, isDone)
    const { from, end } = windowOf(sent, at)
    const near = sent[from < at ? at - 1 : at + 1]
    if (near !== undefined && near.time < end) one.lane = near.lane
    if (one === sent.at(-1)) forgetOld(sent, isDone)
    this.#young.set(id, sent)
    // The ids of commits matter only for seconds, so forgetting them is no loss.
    if (!id.includes(commitDedupPrefix)) this.#youngTime = Math.max(this.#youngTime, time)
    if (this.#young.size >= this.#idsMax) {
      if (this.#oldTime > time - limits.queueDedupMs) this.#hasForgotten = true
      this.#old = this.#young
      this.#oldTime = this.#youngTime
      this.#young = new Map()
    }
    return one.lane
  }

  /**
   * Returns the first record of the deduplication window that contains `time`. Returns undefined if a record sent at
   * `time` would start a new window.
   */
  firstAt(id: string, time: number): Sent | undefined {
    const sent = this.#sentUnder(id)
    const first = sent[windowOf(sent, sent.length - 1).from]
    return first !== undefined && time >= first.time && time < first.time + limits.queueDedupMs ? first : undefined
  }

  /**
   * Whether the record is a duplicate. By default, it is a duplicate if another record in its deduplication window has
   * been acknowledged. With `isFirstOnly`, every record except the first of its window is a duplicate.
   */
  isDuplicate(id: string, feed: FeedId, index: number, isDone: RecordPredicate, isFirstOnly = false): boolean {
    const sent = this.#sentUnder(id)
    const own = sent.findIndex((one) => one.feed === feed && one.index === index)
    // We remember a limited number of records for each deduplication id. If this record was left out because of that
    // limit, treat it as part of the last deduplication window.
    const at = own < 0 && sent.length >= limits.queueDedupSentMax ? sent.length - 1 : own
    if (at < 0) return false
    return isFirstOnly ? windowOf(sent, at).from < at : hasOther(sent, at, own, isDone)
  }

  /**
   * Determines which records with this deduplication id are duplicates. The result maps `feed/index` to true for a
   * duplicate. Returns undefined if the id has fewer than two records.
   *
   * In each deduplication window, all records after the first are duplicates. If the window has an acknowledged record,
   * the first record counts as a duplicate too. `isFirstOnly` turns that second rule off.
   */
  verdictsOn(id: string, isDone: RecordPredicate, isFirstOnly: boolean): Map<string, boolean> | undefined {
    const sent = this.#sentUnder(id)
    if (sent.length < 2) return undefined
    const verdicts = new Map<string, boolean>()
    for (const window of windowsOf(sent)) {
      const isDelivered = !isFirstOnly && window.some((one) => matches(isDone, one))
      for (const [i, { feed, index }] of window.entries()) verdicts.set(`${feed}/${index}`, isDelivered || i > 0)
    }
    return verdicts
  }

  /**
   * Starts a new deduplication window at the unacknowledged record `sent[at]`, if dropping it might lose a message.
   *
   * Normally, we drop a record if another record in its window is acknowledged. But the previous holder of the slot may
   * have computed different windows. It may then have acknowledged that other record as a duplicate, without delivering
   * it. If we dropped `sent[at]` too, neither record would be delivered.
   */
  #beginWhereUnsure(sent: readonly KnownSent[], at: number, isDone: RecordPredicate): void {
    const one = sent[at] as KnownSent
    if (one.isFirst || matches(isDone, one) || !hasOther(sent, at, at, isDone) || this.#isSure(sent, at)) return
    const { end } = windowOf(sent, at)
    const next = sent.find(({ time }, i) => i > at && time >= end)
    one.isFirst = true
    if (next !== undefined) next.isFirst = true
  }

  /**
   * Whether we are certain where the deduplication window of `sent[at]` starts. Each window's start depends on the
   * previous window. If an id is in constant use, the start therefore depends on very old records, which we may have
   * forgotten.
   */
  #isSure(sent: readonly KnownSent[], at: number): boolean {
    const since = Math.min(this.#takeoverAt, (sent[at] as KnownSent).time) - rememberedMs + limits.queueDedupMs
    return sent.some(({ time, isFirst }, i) => {
      const isBehindGap = time - (sent[i - 1]?.time ?? Number.NEGATIVE_INFINITY) >= limits.queueDedupMs
      return i <= at && time >= since && (isFirst || isBehindGap)
    })
  }

  #sentUnder(id: string): KnownSent[] {
    return this.#young.get(id) ?? this.#old.get(id) ?? []
  }
}

/**
 * Removes old records from `sent`, which lists the records of one deduplication id. Only whole deduplication windows
 * are removed, so that the remaining windows keep their start times. Unacknowledged records are kept, unless `sent` has
 * grown too long.
 */
function forgetOld(sent: KnownSent[], isDone: RecordPredicate): void {
  const oldest = (sent.at(-1) as Sent).time - 2 * limits.queueDedupMs
  const isFull = sent.length > limits.queueDedupSentMax
  const kept = sent.findIndex((one) => one.time > oldest || !(isFull || matches(isDone, one)))
  const from = kept > 0 ? windowOf(sent, kept).from : 0
  if (from === 0) return
  sent.splice(0, from)
  ;(sent[0] as KnownSent).isFirst = true
}

/** Whether the deduplication window of `sent[at]` has a record that satisfies `isDone`. Ignores `sent[own]`. */
function hasOther(sent: readonly KnownSent[], at: number, own: number, isDone: RecordPredicate): boolean {
  const { from, end } = windowOf(sent, at)
  return sent.some((other, i) => i >= from && other.time < end && i !== own && matches(isDone, other))
}

/**
 * Finds the deduplication window that contains `sent[at]`. `from` is the position of the window's first record in
 * `sent`, and `end` is the time at which the window ends. Each window starts with the first record that is sent after
 * the previous window has ended.
 */
function windowOf(sent: readonly KnownSent[], at: number): { from: number; end: number } {
  let [from, end] = [0, Number.NEGATIVE_INFINITY]
  for (let i = 0; i < sent.length; i++) {
    const { time, isFirst } = sent[i] as KnownSent
    if (time < end && !isFirst) continue
    if (i > at) return { from, end: Math.min(end, time) }
    from = i
    end = time + limits.queueDedupMs
  }
  return { from, end }
}

function windowsOf(sent: readonly KnownSent[]): KnownSent[][] {
  const windows: KnownSent[][] = []
  for (const one of sent) {
    const last = windows.at(-1)
    if (last?.[0] !== undefined && !one.isFirst && one.time < last[0].time + limits.queueDedupMs) last.push(one)
    else windows.push([one])
  }
  return windows
}

function matches(predicate: RecordPredicate, { feed, index, slot = 0 }: Sent): boolean {
  return predicate(feed, index, slot)
}

function byTime(a: Sent, b: Sent): number {
  return a.time - b.time || (a.feed < b.feed ? -1 : a.feed > b.feed ? 1 : a.index - b.index)
}
