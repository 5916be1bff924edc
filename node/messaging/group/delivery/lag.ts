/**
 * Computes a group's lag, which is the number of unacknowledged records in the log. Expired records and duplicates are
 * not counted. A queue's log is counted in spans, and a span is read again only when its count can have changed.
 */
import type { FeedId } from '../../../base/types.ts'
import type { SignedHead } from '../../../base/wire/head.ts'
import type { DuplicateFilter } from './duplicate-filter.ts'
import type { OpenRecord, OpenRecords, OpenRecordsOptions } from './open-records.ts'

export interface LagOptions
  extends Pick<OpenRecordsOptions, 'log' | 'clock' | 'slots' | 'progress' | 'attributesOf' | 'wallTime'> {
  /**
   * Whether the record was delivered and its visibility timeout is still running. Undefined if this peer cannot know.
   */
  isInFlight?(slot: number, feed: FeedId, index: number): boolean | undefined
}

export interface Tally {
  /** The number of records that are not due yet, because their sender set a delay. */
  delayed: number
  delayedDuplicates: number
  inFlight: number
  perhapsInFlight: number
}

export const emptyTally: Readonly<Tally> = { delayed: 0, delayedDuplicates: 0, inFlight: 0, perhapsInFlight: 0 }

/** The count of consecutive batches. A span ends with the first batch that reaches a multiple of `spanRecords`. */
interface Span {
  readonly from: number
  to: number
  readonly lags: number[]
  readonly tally: Tally
  /** The indexes of each feed, and `Progress.markOf` for them. */
  readonly feeds: Map<FeedId, { from: number; to: number; mark: number }>
  /** When the first delay ends, and when the first record expires. */
  dueAt: number
  expiresAt: number
  /** When the oldest record that is due was sent, or became due. */
  oldestAt: number
  /** Set if the span is the sum of these shorter spans. */
  parts?: readonly Span[]
}

const spanRecords = 4_096
/** This many unchanged spans are summed, so that a count of five million records checks fewer than 100 spans. */
const partsPerSpan = 32

export class Lag {
  /** `Span.oldestAt` of the last count, and the time at which that count changes by itself. */
  oldestAt = Number.POSITIVE_INFINITY
  changesAt = Number.POSITIVE_INFINITY
  readonly #options: LagOptions
  readonly #open: OpenRecords
  /**
   * All records before this offset are known to be acknowledged, so the next computation of the lag can skip them. The
   * group's low watermark serves the same purpose, but does not advance while the group has no consumers.
   */
  #countedTo = 0
  #tally = emptyTally
  /** The complete spans of the last count, by their first offsets. They hold while the log has the same `shape`. */
  #known: { shape: string; spans: Map<number, Span>; filter: DuplicateFilter } | undefined
  /** Returns the spans that the running count has read. */
  #counted: (() => Span[]) | undefined

  constructor(options: LagOptions, open: OpenRecords) {
    this.#options = options
    this.#open = open
  }

  rewind(): void {
    this.#countedTo = 0
  }

  get delayed(): number {
    return this.#tally.delayed
  }

  get tally(): Tally {
    return this.#tally
  }

  /** While a count runs, returns the open records that it has found, if any, plus all that it has yet to read. */
  estimate(): { lag: number; delayed: number; oldestAt: number } | undefined {
    const [spans, sum] = [this.#counted?.() ?? [], this.#spanAt(0)]
    for (const each of spans) addCounts(sum, each)
    const found = sum.lags.reduce((total, each) => total + each, 0)
    if (found === 0) return undefined
    const unread = this.#options.log.endOffset - (spans.at(-1) as Span).to
    return { lag: found + unread, delayed: sum.tally.delayed, oldestAt: sum.oldestAt }
  }

  async bySlot(low: number): Promise<number[]> {
    const { log, clock, attributesOf } = this.#options
    const { rewinds } = this.#open
    const revision = attributesOf?.revision?.()
    // Removing the oldest segment keeps the shape, or a long queue would be read again and again while it is consumed.
    const { startOffset } = log
    const missing = log.endOffset - startOffset - log.records
    const shape = attributesOf && `${rewinds} ${missing} ${log.holes().length} ${revision}`
    const { spans: known, filter = this.#open.newFilter() } = (shape === this.#known?.shape && this.#known) || {}
    const spans: Span[] = []
    filter.restart()
    let span = this.#spanAt(Math.max(low, this.#countedTo, known ? startOffset : await this.#open.firstOffset()))
    this.#counted = () => [...spans, span]
    for (const sum of known?.values() ?? [])
      if (sum.parts && (sum.from < span.from || !this.#holds(sum)))
        for (const part of sum.parts) known?.set(part.from, part)
    for (let isDone = true; ; ) {
      const pause = clock.breathe()
      if (pause !== undefined) await pause
      const counted = span.to === span.from ? known?.get(span.from) : undefined
      if (counted !== undefined && this.#holds(counted)) {
        span = counted
        isDone = false
      } else {
        const at = await log.at(span.to)
        if (at === undefined) break
        span.to = at.nextOffset
        const open = 'damaged' in at ? undefined : this.#open.of(at.batch, filter)
        isDone &&= open?.length === 0 && this.#open.rewinds === rewinds
        if (isDone) this.#countedTo = span.to
        if (!('damaged' in at)) this.#add(span, at.batch.head, open ?? [])
      }
      if (shape === undefined || Math.floor(span.to / spanRecords) === Math.floor(span.from / spanRecords)) continue
      spans.push(span)
      span = this.#spanAt(span.to)
    }
    this.#counted = undefined
    this.#known = shape !== undefined && spans.length > 0 ? { shape, spans: this.#summed(spans), filter } : undefined
    for (const each of spans) addCounts(span, each)
    this.#tally = span.tally
    this.oldestAt = span.oldestAt
    this.changesAt = Math.min(span.dueAt, span.expiresAt)
    return span.lags
  }

  #summed(spans: readonly Span[]): Map<number, Span> {
    const summed = new Map<number, Span>()
    let parts: Span[] = []
    for (const span of spans) {
      summed.set(span.from, span)
      if (span.parts !== undefined || !this.#holds(span)) parts = []
      else if (parts.push(span) === partsPerSpan) {
        const sum: Span = { ...this.#spanAt((parts[0] as Span).from), to: span.to, parts }
        for (const part of parts) {
          summed.delete(part.from)
          addCounts(sum, part)
          for (const [feed, { from, to }] of part.feeds) this.#cover(sum, feed, from, to)
        }
        summed.set(sum.from, sum)
        parts = []
      }
    }
    return summed
  }

  #cover({ feeds }: Span, feed: FeedId, first: number, end: number): void {
    const { from, to, mark } = feeds.get(feed) ?? { from: first, to: first, mark: 0 }
    feeds.set(feed, {
      from,
      to: end,
      mark: to > first ? Number.NaN : mark + this.#options.progress.markOf(feed, to, end),
    })
  }

  #spanAt(from: number): Span {
    const [lags, never] = [new Array<number>(this.#options.slots.count).fill(0), Number.POSITIVE_INFINITY]
    return {
      from,
      to: from,
      lags,
      tally: { ...emptyTally },
      feeds: new Map(),
      dueAt: never,
      expiresAt: never,
      oldestAt: never,
    }
  }

  #holds({ feeds, dueAt, expiresAt }: Span): boolean {
    const { clock, wallTime, progress } = this.#options
    if (clock.now() >= dueAt || wallTime() >= expiresAt) return false
    return feeds.entries().every(([feed, { from, to, mark }]) => progress.markOf(feed, from, to) === mark)
  }

  #add(span: Span, { feed, fields: { firstIndex, count, time } }: SignedHead, open: readonly OpenRecord[]): void {
    const { isInFlight, attributesOf } = this.#options
    const { lags, tally } = span
    if (attributesOf !== undefined) this.#cover(span, feed, firstIndex, firstIndex + count)
    for (const { slot, i, isDelayed, isExpired, isDuplicate, notBefore, expires } of open) {
      if (isDelayed) span.dueAt = Math.min(span.dueAt, notBefore)
      if (isDuplicate && isDelayed) tally.delayedDuplicates++
      if (isExpired || isDuplicate) continue
      lags[slot] = (lags[slot] ?? 0) + 1
      if (expires !== undefined) span.expiresAt = Math.min(span.expiresAt, expires)
      if (!isDelayed) span.oldestAt = Math.min(span.oldestAt, Math.max(time, notBefore))
      const isOut = !isDelayed && isInFlight !== undefined && isInFlight(slot, feed, firstIndex + i)
      if (isDelayed) tally.delayed++
      else if (isOut) tally.inFlight++
      else if (isOut === undefined) tally.perhapsInFlight++
    }
  }
}

function addCounts(sum: Span, { lags, tally, dueAt, expiresAt, oldestAt }: Span): void {
  sum.oldestAt = Math.min(sum.oldestAt, oldestAt)
  for (let slot = 0; slot < lags.length; slot++) sum.lags[slot] = (sum.lags[slot] ?? 0) + (lags[slot] ?? 0)
  for (const name of Object.keys(tally) as (keyof Tally)[]) sum.tally[name] += tally[name]
  sum.dueAt = Math.min(sum.dueAt, dueAt)
  sum.expiresAt = Math.min(sum.expiresAt, expiresAt)
}
