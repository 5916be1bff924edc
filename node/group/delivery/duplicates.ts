/**
 * Recognises records sent twice under one deduplication id. Pure. See docs/architecture/delivery.md, "Deduplication".
 */
import { limits } from '../../limits.ts'
import type { FeedId } from '../../types.ts'
import type { SendAttributes } from './send-attributes.ts'

/** Two windows, because the beginning of one depends on the one before; and clocks differ. */
export const rememberedMs = 2 * limits.queueDedupMs + limits.clockAheadMsMax

/** Begins the ids that count for all keys. Those of single keys begin with a digit. */
export const forAllKeys = '/'

/** Each key has ids of its own, unless the sender wants it otherwise. The length marks the key's end. */
export function scopedId(key: string, { isForAllKeys, dedupId }: SendAttributes): string {
  return `${isForAllKeys ? forAllKeys : `${key.length}/${key}/`}${dedupId}`
}

export interface Sent {
  feed: FeedId
  index: number
  time: number
  /** Default 0: the caller knows it, because all records of an id are in one slot. */
  slot?: number
}

type Holds = (feed: FeedId, index: number, slot: number) => boolean

interface KnownSent extends Sent {
  /** Names the lane. Stays the same if an earlier record of the window turns up. */
  lane: number
  /** Begins a window, even if earlier records turn up. */
  isFirst: boolean
  /** Begins a window because those before it were purged. */
  isAfterPurge: boolean
}

export class Duplicates {
  /** By id, in the order of sending. Two generations, so that forgetting the oldest costs nothing. */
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

  /** Other members may have seen windows begin elsewhere. The caller adds open records again. */
  onTakeover(now: number): void {
    this.#takeoverAt = now
  }

  /** Returns the name of the record's lane within its id. What `isPurged` says is in no window with later records. */
  add(id: string, { feed, index, time, slot = 0 }: Sent, isDone: Holds, isPurged: Holds = () => false): number {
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
    if (before !== undefined && isHeldBy(isPurged, before) && !isHeldBy(isPurged, one)) {
      const next = sent[at + 1]
      // The next record was taken for the first after the purge, but this one was sent before it.
      if (next?.isAfterPurge) next.isFirst = next.isAfterPurge = false
      one.isFirst = one.isAfterPurge = true
    }
    this.#beginWhereUnsure(sent, at, isDone)
    const { from, end } = windowOf(sent, at)
    const near = sent[from < at ? at - 1 : at + 1]
    if (near !== undefined && near.time < end) one.lane = near.lane
    if (one === sent.at(-1)) forgetOld(sent, isDone)
    this.#young.set(id, sent)
    this.#youngTime = Math.max(this.#youngTime, time)
    if (this.#young.size >= this.#idsMax) {
      if (this.#oldTime > time - limits.queueDedupMs) this.#hasForgotten = true
      this.#old = this.#young
      this.#oldTime = this.#youngTime
      this.#young = new Map()
    }
    return one.lane
  }

  get isEmpty(): boolean {
    return this.#young.size + this.#old.size === 0
  }

  /** The first record of the window in which a record would be that is sent under the id at `time`. */
  firstAt(id: string, time: number): Sent | undefined {
    const sent = this.#sentUnder(id)
    const first = sent[windowOf(sent, sent.length - 1).from]
    return first !== undefined && time >= first.time && time < first.time + limits.queueDedupMs ? first : undefined
  }

  /** `isFirstOnly`: the first of a window is delivered, whatever is done. Otherwise the one whose turn comes first. */
  isDuplicate(id: string, feed: FeedId, index: number, isDone: Holds, isFirstOnly = false): boolean {
    const sent = this.#sentUnder(id)
    const own = sent.findIndex((one) => one.feed === feed && one.index === index)
    // A record that was not kept for lack of room was the last.
    const at = own < 0 && sent.length >= limits.queueDedupSentMax ? sent.length - 1 : own
    if (at < 0) return false
    return isFirstOnly ? windowOf(sent, at).from < at : hasOther(sent, at, own, isDone)
  }

  /**
   * Whether each open record of the id is a duplicate, by `feed/index`: of a window in which nothing is done, the first
   * record counts. Undefined if the id has a single record. `isFirstOnly`: as in `isDuplicate`.
   */
  verdictsOn(id: string, isDone: Holds, isFirstOnly: boolean): Map<string, boolean> | undefined {
    const sent = this.#sentUnder(id)
    if (sent.length < 2) return undefined
    const verdicts = new Map<string, boolean>()
    for (const window of windowsOf(sent)) {
      const isDelivered = !isFirstOnly && window.some((one) => isHeldBy(isDone, one))
      for (const [i, { feed, index }] of window.entries()) verdicts.set(`${feed}/${index}`, isDelivered || i > 0)
    }
    return verdicts
  }

  /** Begins a window with an open record if the done ones before it may have been duplicates themselves. */
  #beginWhereUnsure(sent: readonly KnownSent[], at: number, isDone: Holds): void {
    const one = sent[at] as KnownSent
    if (one.isFirst || isHeldBy(isDone, one) || !hasOther(sent, at, at, isDone) || this.#isSure(sent, at)) return
    const { end } = windowOf(sent, at)
    const next = sent.find(({ time }, i) => i > at && time >= end)
    one.isFirst = true
    if (next !== undefined) next.isFirst = true
  }

  /** Members may disagree on the windows of an id in constant use. Then one delivery too many is better than none. */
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

/** Forgets whole windows, so that the next one begins where it did. Open records stay, to be delivered later. */
function forgetOld(sent: KnownSent[], isDone: Holds): void {
  const oldest = (sent.at(-1) as Sent).time - 2 * limits.queueDedupMs
  const isFull = sent.length > limits.queueDedupSentMax
  const kept = sent.findIndex((one) => one.time > oldest || !(isFull || isHeldBy(isDone, one)))
  const from = kept > 0 ? windowOf(sent, kept).from : 0
  if (from === 0) return
  sent.splice(0, from)
  ;(sent[0] as KnownSent).isFirst = true
}

/** Whether `isDone` holds for another record of the window than `own`. */
function hasOther(sent: readonly KnownSent[], at: number, own: number, isDone: Holds): boolean {
  const { from, end } = windowOf(sent, at)
  return sent.some((other, i) => i >= from && other.time < end && i !== own && isHeldBy(isDone, other))
}

/** A window begins with the first record after the end of the one before. */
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

function isHeldBy(holds: Holds, { feed, index, slot = 0 }: Sent): boolean {
  return holds(feed, index, slot)
}

function byTime(a: Sent, b: Sent): number {
  return a.time - b.time || (a.feed < b.feed ? -1 : a.feed > b.feed ? 1 : a.index - b.index)
}
