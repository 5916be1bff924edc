/**
 * The log of a partition as a chain of feeds, one for each term: which batches belong to it, and where each offset
 * is. Pure: `partition.ts` tells it what is on disk. See docs/architecture/logs.md, "The log".
 */
import type { FeedId } from '../types.ts'
import type { Opening } from './opening.ts'
import { beginning, isLater, type Position } from './position.ts'

interface TermFeed {
  readonly feed: FeedId
  readonly opening: Opening
  /** The offset at which each batch behind the skipped ones begins. */
  readonly starts: number[]
  /** How many of its first batches lie before the base. */
  skipped: number
  /** The offset after the last batch. */
  end: number
  /** `complete`: everything that the opening continues is here too. `refused`: nobody elected its leader. */
  state: 'waiting' | 'complete' | 'refused'
}

/** A part of the committed log: the records of one feed from `offset` up to `end`. */
interface Stretch {
  readonly term: number
  offset: number
  end: number
}

/** Where a chain begins, if not with the first batch of all. */
export interface ChainBase {
  /** The last batch before. It is committed. */
  readonly position: Position
  readonly feed: FeedId
  readonly opening: Opening
  /** The offset after that batch. */
  readonly offset: number
}

export interface Place {
  readonly feed: FeedId
  readonly position: Position
  /** That of the batch's first record. */
  readonly offset: number
}

export class Chain {
  readonly #isValid: (opening: Opening, previous: Opening | undefined) => boolean
  readonly #terms = new Map<number, TermFeed>()
  readonly #stretches: Stretch[] = []
  #waiting: readonly TermFeed[] = []
  /** The openings of recoveries, the newest first. */
  #recoveries: readonly Opening[] = []
  #base = beginning
  #held = beginning
  #committed = beginning

  /** `isValid`: whether the leader was elected by the voters of the feed before. */
  constructor(isValid: (opening: Opening, previous: Opening | undefined) => boolean, base?: ChainBase) {
    this.#isValid = isValid
    if (base === undefined) return
    const { position, feed, opening, offset } = base
    const { term, seq } = position
    this.#terms.set(term, { feed, opening, starts: [], skipped: seq, end: offset, state: 'complete' })
    this.#stretches.push({ term, offset, end: offset })
    this.#base = this.#held = this.#committed = position
  }

  /** The chain begins behind this batch. */
  get base(): Position {
    return this.#base
  }

  /** Forgets what lies before a committed batch, and that batch. */
  beginBehind(position: Position): void {
    const { term, seq } = position
    const feed = this.#terms.get(term) as TermFeed
    const offset = this.endOf(position)
    feed.starts.splice(0, seq - feed.skipped)
    feed.skipped = seq
    for (const earlier of this.#terms.keys()) if (earlier < term) this.#terms.delete(earlier)
    this.#waiting = this.#waiting.filter(({ opening }) => opening.term > term)
    this.#stretches.splice(
      0,
      this.#stretches.findIndex((stretch) => stretch.term === term),
    )
    const [first] = this.#stretches
    if (first !== undefined) first.offset = offset
    this.#base = position
  }

  /** The last batch of the newest feed for which everything back to the base is here. Never decreases. */
  get held(): Position {
    return this.#held
  }

  get committed(): Position {
    return this.#committed
  }

  /** The offset after the last committed record. */
  get committedEnd(): number {
    return this.#stretches.at(-1)?.end ?? 0
  }

  /** The opening of the newest feed here, also while something before it is missing. */
  get newest(): Opening | undefined {
    return this.#waiting.reduce(
      (newest, { opening }) => ((newest?.term ?? 0) > opening.term ? newest : opening),
      this.opening(this.#held.term),
    )
  }

  opening(term: number): Opening | undefined {
    return this.#terms.get(term)?.opening
  }

  feed(term: number): FeedId | undefined {
    return this.#terms.get(term)?.feed
  }

  /** How many batches of this term's feed are here, with those before the base. */
  lengthOf(term: number): number {
    const feed = this.#terms.get(term)
    return feed === undefined ? 0 : lengthOf(feed)
  }

  /** Adds a feed with its first batch. False if another feed has this term, or if it lies before the base. */
  open(feed: FeedId, opening: Opening): boolean {
    const known = this.#terms.get(opening.term)
    if (known !== undefined) return known.feed === feed
    if (opening.term < this.#base.term) return false
    const { offset } = opening
    const added: TermFeed = { feed, opening, starts: [offset], skipped: 0, end: offset, state: 'waiting' }
    this.#terms.set(opening.term, added)
    if (opening.isRecovery) this.#recoveries = [opening, ...this.#recoveries].sort((a, b) => b.term - a.term)
    this.#waiting = this.#waiting.concat(added)
    this.#complete()
    return true
  }

  /** Adds the next batch of a feed. */
  extend(term: number, records: number): void {
    const feed = this.#terms.get(term)
    if (feed === undefined) return
    feed.starts.push(feed.end)
    feed.end += records
    if (term === this.#held.term) this.#held = { term, seq: lengthOf(feed) }
    if (this.#waiting.length > 0) this.#complete()
  }

  /** The recovery that went on without this batch, if there is one. The batch may have been committed before. */
  voidedBy(position: Position): Opening | undefined {
    let termMax = Number.POSITIVE_INFINITY
    for (const recovery of this.#recoveries) {
      // A later recovery has made this one void.
      if (recovery.term > termMax) continue
      if (position.term >= recovery.term) return undefined
      if (isLater(position, recovery.after)) return recovery
      termMax = recovery.after.term
    }
    return undefined
  }

  /** Whether everything up to there is here. */
  has(position: Position): boolean {
    if (position.term === 0) return true
    const feed = this.#terms.get(position.term)
    return feed?.state === 'complete' && lengthOf(feed) >= position.seq
  }

  /** The offset after the last record of the log that ends there, which must be here. */
  endOf({ term, seq }: Position): number {
    const feed = this.#terms.get(term)
    return feed === undefined ? 0 : (feed.starts[seq - feed.skipped] ?? feed.end)
  }

  /** Counts everything up to there as committed. False if some of it is missing here. */
  commit(position: Position): boolean {
    if (!this.has(position) || this.voidedBy(position) !== undefined) return false
    if (!isLater(position, this.#committed)) return true
    this.#committed = position
    const last = this.#stretches.at(-1)
    const end = this.endOf(position)
    if (last?.term === position.term) last.end = end
    else this.#stretches.push(...this.#stretchesUpTo(position, end))
    return true
  }

  /** The new stretches; ends the last one where the next feed begins. */
  #stretchesUpTo({ term }: Position, end: number): Stretch[] {
    const last = this.#stretches.at(-1)
    const added: Stretch[] = []
    let upTo = end
    for (let at = term; at > 0 && at !== last?.term; ) {
      const { opening } = this.#terms.get(at) as TermFeed
      added.unshift({ term: at, offset: opening.offset, end: upTo })
      upTo = opening.offset
      at = opening.after.term
    }
    if (last !== undefined) last.end = upTo
    return added
  }

  /** The committed batch that has the record with this offset; undefined before the base and from the end on. */
  find(offset: number): Place | undefined {
    if (offset >= this.committedEnd || offset < (this.#stretches[0]?.offset ?? 0)) return undefined
    const { term } = lastWhere(this.#stretches, (stretch) => stretch.offset <= offset && stretch.end > stretch.offset)
    const { feed, starts, skipped } = this.#terms.get(term) as TermFeed
    let [low, high] = [0, starts.length - 1]
    while (low < high) {
      const middle = Math.ceil((low + high) / 2)
      if ((starts[middle] as number) <= offset) low = middle
      else high = middle - 1
    }
    return { feed, position: { term, seq: skipped + low + 1 }, offset: starts[low] as number }
  }

  /** The batches after `from` up to `to` in the log that ends there, in order. All of them must be here. */
  between(from: Position, to: Position): Position[] {
    const batches: Position[] = []
    for (let position = to; isLater(position, from); position = this.before(position)) batches.push(position)
    return batches.reverse()
  }

  /** The batch before this one in the log, which must not be the base. */
  before({ term, seq }: Position): Position {
    return seq > 1 ? { term, seq: seq - 1 } : (this.#terms.get(term) as TermFeed).opening.after
  }

  /** One feed may complete the next. */
  #complete(): void {
    const before = this.#waiting.length
    for (const feed of this.#waiting) {
      feed.state = this.#stateOf(feed)
      const { term } = feed.opening
      if (feed.state === 'complete' && term > this.#held.term) this.#held = { term, seq: lengthOf(feed) }
    }
    this.#waiting = this.#waiting.filter(({ state }) => state === 'waiting')
    if (this.#waiting.length < before) this.#complete()
  }

  #stateOf({ opening }: TermFeed): TermFeed['state'] {
    const { after, continues, offset } = opening
    // Everything up to the base is committed, so no log goes on before it.
    if (isLater(this.#base, after)) return 'refused'
    const previous = this.#terms.get(after.term)
    if (after.term > 0 && !this.has(after)) return previous?.state === 'refused' ? 'refused' : 'waiting'
    const fits = previous?.feed === continues && this.endOf(after) === offset
    return fits && this.#isValid(opening, previous?.opening) ? 'complete' : 'refused'
  }
}

function lengthOf({ skipped, starts }: TermFeed): number {
  return skipped + starts.length
}

function lastWhere<T>(list: readonly T[], fits: (item: T) => boolean): T {
  for (let i = list.length - 1; i > 0; i--) if (fits(list[i] as T)) return list[i] as T
  return list[0] as T
}
