/**
 * The stored state of a group's feeder. The group's log holds no records. A *span* gives the records of one batch of
 * the topic their offsets in the group, and a *mark* says how far a feed has been given offsets. The registers
 * `spans/PAGE`, `marks/XX` and `feeder` store them as JSON, in the same write as the loans that rest on them.
 */
import type { FeedId } from '../../../base/types/common.ts'
import { bisect } from '../../../base/wire/bisect.ts'
import type { SignedHead } from '../../../base/wire/head.ts'
import { getOrAdd } from '../../../base/wire/maps.ts'
import type { Replica } from '../../log/contract.ts'
import type { OffsetRange } from '../../log-progress/offset-set.ts'
import { OffsetSet } from '../../log-progress/offset-set.ts'
import { jsonIn, registerValueOf } from '../registers.ts'
import type { Start } from './start.ts'

export interface Span {
  /** Counts the spans of the group. */
  readonly number: number
  readonly offset: number
  readonly count: number
  readonly feed: FeedId
  readonly seq: number
  /** The index of the batch's first record in its feed. */
  readonly index: number
}

export interface Mark {
  /** The last batch that the feeder has passed. */
  readonly seq: number
  /** The index that follows that batch, if the feeder knows it. */
  readonly next?: number | undefined
  /** Set if the group wants all later batches, whatever their times are. */
  readonly isListed?: true | undefined
  /** The index after the last record that retention removed before the group had finished it. */
  readonly wholeFrom?: number | undefined
  /** The indexes beyond the mark that are finished already. See `rewind`. */
  readonly done?: readonly OffsetRange[] | undefined
}

interface FeederFacts {
  /** Undefined until a peer has opened the group. */
  readonly start?: Omit<Start, 'skip'>
  /** The offset of the next record. */
  readonly end: number
  readonly spans: number
  readonly skipped: number
  /** The group has finished the newest record of each key that was sent before this time. */
  readonly caughtUpAt: number
  /** Set if `start` is a time alone. From this offset on, the group gets every record since that time. */
  readonly replayFrom?: number | undefined
}

type StoredSpan = [number: number, offset: number, count: number, feed: FeedId, seq: number, index: number]

const factsRegister = 'feeder'
const spansPrefix = 'spans/'
const marksPrefix = 'marks/'
const spansPerPage = 32
const pageOf = ({ number }: Span): number => Math.floor(number / spansPerPage)

export class References {
  /** In ascending order. Some may be finished. */
  spans: Span[] = []
  /** The spans that were added since the last write. */
  unwritten = 0
  #facts: FeederFacts
  /** The marks, grouped by the register that stores them. */
  readonly #marks = new Map<string, Record<FeedId, Mark>>()
  readonly #changedMarks = new Set<string>()
  readonly #changedPages = new Set<number>()
  #hasNewFacts = false
  readonly #onChanged: () => void

  constructor(registers: Replica['registers'], onChanged: () => void) {
    this.#onChanged = onChanged
    this.#facts = jsonIn<FeederFacts>(registers, factsRegister) ?? { end: 0, spans: 0, skipped: 0, caughtUpAt: 0 }
    for (const name of new Set(registers.names())) {
      if (name.startsWith(marksPrefix)) this.#marks.set(name, jsonIn(registers, name) ?? {})
      if (!name.startsWith(spansPrefix)) continue
      for (const [number, offset, count, feed, seq, index] of jsonIn<StoredSpan[]>(registers, name) ?? [])
        this.spans.push({ number, offset, count, feed, seq, index })
    }
    this.spans.sort((a, b) => a.number - b.number)
  }

  get facts(): FeederFacts {
    return this.#facts
  }

  learn(facts: Partial<FeederFacts>): void {
    this.#facts = { ...this.#facts, ...facts }
    this.#hasNewFacts = true
    this.#onChanged()
  }

  markOf(feed: FeedId): Mark | undefined {
    return this.#marks.get(registerOf(feed))?.[feed]
  }

  setMark(feed: FeedId, mark: Mark): void {
    const name = registerOf(feed)
    getOrAdd(this.#marks, name, (): Record<FeedId, Mark> => ({}))[feed] = mark
    this.#changedMarks.add(name)
    this.#onChanged()
  }

  /** Forgets all spans and marks. Offsets are never used again, so that a late acknowledgement finishes nothing. */
  restart({ skip, ...start }: Start): void {
    this.remove(() => true)
    for (const name of this.#marks.keys()) this.#changedMarks.add(name)
    this.#marks.clear()
    for (const [feed, seq] of Object.entries(skip)) this.setMark(feed as FeedId, { seq, isListed: true })
    const isByTime = start.latest === undefined && Object.keys(skip).length === 0
    this.learn({ start, caughtUpAt: 0, replayFrom: isByTime ? this.#facts.end : undefined })
  }

  /** Gives a batch the next offsets. */
  add({ feed, fields: { seq, firstIndex: index, count } }: SignedHead): Span {
    const { end: offset, spans: number } = this.#facts
    const span = { number, offset, count, feed, seq, index }
    this.spans.push(span)
    this.unwritten++
    this.#changedPages.add(pageOf(span))
    this.learn({ end: offset + count, spans: number + 1 })
    return span
  }

  spanAt(offset: number): Span | undefined {
    const { spans } = this
    const span = spans[bisect(0, spans.length, (at) => endOf(spans[at] as Span) <= offset)]
    return span !== undefined && span.offset <= offset ? span : undefined
  }

  /** Removes some of the spans from the position `from` on. */
  remove(isRemoved: (span: Span) => boolean, from = 0): void {
    for (const span of this.spans.splice(Math.max(0, from))) {
      if (!isRemoved(span)) this.spans.push(span)
      else {
        this.#changedPages.add(pageOf(span))
        this.#onChanged()
      }
    }
  }

  /** Removes the finished spans of the page that the next write stores anyway. */
  pruneNewest(isFinished: (span: Span) => boolean): void {
    if (this.unwritten > 0) this.remove(isFinished, this.spans.length - spansPerPage)
  }

  /**
   * Takes back the spans of a feed from `first` on, because the leader lacks that batch. The feeder then gives their
   * unfinished records new offsets if the batch arrives, and counts them as skipped if retention has removed it.
   * `openIn` returns the unfinished offsets of a span. Returns the spans that were taken back.
   */
  rewind(first: Span, openIn: (span: Span) => OffsetRange[]): Span[] {
    const { feed, seq, index } = first
    const isTaken = (span: Span): boolean => span.feed === feed && span.seq >= seq
    const taken = this.spans.filter(isTaken)
    const mark = this.markOf(feed) as Mark
    const open = new OffsetSet()
    for (const span of taken)
      for (const [from, to] of openIn(span)) open.add(from - span.offset + span.index, to - span.offset + span.index)
    const done = new OffsetSet([...(mark.done ?? []), ...open.gaps(index, mark.next ?? index)]).ranges()
    this.setMark(feed, { ...mark, seq: seq - 1, next: index, done })
    this.remove(isTaken)
    return taken
  }

  /** Returns a start that includes each record which the group has not finished. */
  needs(isFinished: (span: Span) => boolean): Start {
    const skip: Record<FeedId, number> = {}
    for (const marks of this.#marks.values())
      for (const [feed, { seq, isListed }] of Object.entries(marks)) if (isListed) skip[feed as FeedId] = seq
    for (const span of this.spans)
      if (!isFinished(span)) skip[span.feed] = Math.min(span.seq - 1, skip[span.feed] ?? span.seq)
    return { since: 0, ...this.#facts.start, skip }
  }

  changes(): [name: string, value: Uint8Array][] {
    const changes: [string, Uint8Array][] = []
    for (const page of this.#changedPages) changes.push([spansPrefix + page, registerValueOf(this.#page(page))])
    for (const name of this.#changedMarks) changes.push([name, registerValueOf(this.#marks.get(name))])
    if (this.#hasNewFacts) changes.push([factsRegister, registerValueOf(this.#facts)])
    return changes
  }

  onWritten(): void {
    this.#changedPages.clear()
    this.#changedMarks.clear()
    this.#hasNewFacts = false
    this.unwritten = 0
  }

  #page(page: number): StoredSpan[] | undefined {
    const { spans } = this
    const placeOf = (first: number): number => bisect(0, spans.length, (at) => pageOf(spans[at] as Span) < first)
    const some = spans.slice(placeOf(page), placeOf(page + 1))
    if (some.length === 0) return undefined
    return some.map(({ number, offset, count, feed, seq, index }) => [number, offset, count, feed, seq, index])
  }
}

export function endOf({ offset, count }: Span): number {
  return offset + count
}

function registerOf(feed: FeedId): string {
  return marksPrefix + feed.slice(0, 2)
}
