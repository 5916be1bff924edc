/**
 * Models a partition's log as a chain of feeds, one feed per term. The chain knows which batches belong to the log and
 * which batch contains each offset. It does no IO: `stored-chain.ts` reports to it which batches are on disk. See
 * docs/internals/logs.md, "The log".
 */

import type { FeedId } from '../../../base/types.ts'
import { PackedList, type StoredList } from '../../../storage/store/packed-list.ts'
import type { Opening } from '../consensus/opening.ts'
import { beginning, isLater, type Position } from '../consensus/position.ts'

interface TermFeed {
  readonly feed: FeedId
  readonly opening: Opening
  /** The offset at which each batch of the feed starts. Batches that the base snapshot has replaced are not listed. */
  readonly starts: PackedList
  /** The number of batches at the start of the feed that the base snapshot has replaced. */
  skipped: number
  /** The offset after the last batch. */
  end: number
  /**
   * Whether the feed is part of the log.
   * - `waiting`: some of the log before the feed has not arrived yet.
   * - `complete`: this replica has the whole log before the feed.
   * - `refused`: the opening is invalid, for example because its leader was not elected.
   */
  state: 'waiting' | 'complete' | 'refused'
}

/** A range of the committed log, from `offset` up to `end`. The leader of one term wrote all of its records. */
interface Stretch {
  readonly term: number
  offset: number
  end: number
}

/** The starting point of a chain whose oldest batches were replaced by a base snapshot. */
export interface ChainBase {
  /** The last batch that the snapshot covers. This batch is committed. */
  readonly position: Position
  readonly feed: FeedId
  readonly opening: Opening
  /** The offset after the last record that the snapshot covers. */
  readonly offset: number
}

/** The committed batches of one feed, in the form in which a checkpoint stores them. */
export interface CommittedFeed extends Readonly<Omit<TermFeed, 'starts' | 'state'>> {
  readonly starts: StoredList
}

export interface Place {
  readonly feed: FeedId
  readonly position: Position
  /** The offset of the batch's first record. */
  readonly offset: number
}

export class Chain {
  readonly #isValid: (opening: Opening, previous: Opening | undefined) => boolean
  readonly #terms = new Map<number, TermFeed>()
  readonly #stretches: Stretch[] = []
  #waiting: readonly TermFeed[] = []
  /** Each forced recovery starts a new feed. This list has the first batch of each such feed, newest first. */
  #recoveries: readonly Opening[] = []
  #base = beginning
  #held = beginning
  #committed = beginning

  /**
   * `isValid` must check that a feed's leader was elected by the voters of the previous feed. Its arguments are the
   * openings (first batches) of the two feeds.
   */
  constructor(isValid: (opening: Opening, previous: Opening | undefined) => boolean, base?: ChainBase) {
    this.#isValid = isValid
    if (base === undefined) return
    const { position, feed, opening, offset } = base
    const { term, seq } = position
    this.#terms.set(term, { feed, opening, starts: new PackedList(), skipped: seq, end: offset, state: 'complete' })
    this.#stretches.push({ term, offset, end: offset })
    this.#base = this.#held = this.#committed = position
  }

  /** The last batch that the base snapshot covers. The chain starts after this batch. */
  get base(): Position {
    return this.#base
  }

  /** Lists the feeds of the committed log after the base snapshot, oldest first. */
  committedFeeds(): CommittedFeed[] {
    const feeds: CommittedFeed[] = []
    for (let last = this.#committed; last.term > 0 && last.term >= this.#base.term; ) {
      const { feed, opening, starts, skipped } = this.#terms.get(last.term) as TermFeed
      feeds.push({ feed, opening, skipped, starts: starts.packed(last.seq - skipped), end: this.endOf(last) })
      last = opening.after
    }
    return feeds.reverse()
  }

  /**
   * Fills a new chain with the result of `committedFeeds`. The base snapshot may have advanced since that call. Returns
   * false if the feeds do not continue the snapshot.
   */
  resume(committed: readonly CommittedFeed[]): boolean {
    const base = this.#base
    const feeds = committed
      .filter(({ opening }) => opening.term >= base.term)
      .map((feed): TermFeed => ({ ...feed, starts: PackedList.from(feed.starts), state: 'complete' }))
    const [first, last] = [feeds[0], feeds.at(-1)]
    if (first === undefined || last === undefined || first.skipped > base.seq || lengthOf(first) < base.seq)
      return false
    if (base.term > 0 && first.feed !== this.feed(base.term)) return false
    first.starts.dropFirst(base.seq - first.skipped)
    first.skipped = base.seq
    for (const feed of feeds) this.#terms.set(feed.opening.term, feed)
    this.#recoveries = feeds.flatMap(({ opening }) => (opening.isRecovery ? [opening] : [])).reverse()
    this.#held = { term: last.opening.term, seq: lengthOf(last) }
    return this.commit(this.#held)
  }

  /** Drops all batches up to and including `position`, which must be committed. */
  startAfter(position: Position): void {
    const { term, seq } = position
    const feed = this.#terms.get(term) as TermFeed
    const offset = this.endOf(position)
    feed.starts.dropFirst(seq - feed.skipped)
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

  /**
   * The end of this replica's log. The replica has this batch and the whole log before it. The position never
   * decreases.
   */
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

  /**
   * The opening (first batch) of the newest feed on this replica, even if earlier batches of the log are still missing.
   */
  get newest(): Opening | undefined {
    if (this.#waiting.length === 0) return this.opening(this.#held.term)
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

  /** Returns how many batches of a term's feed this replica has. Batches that the base snapshot covers are included. */
  lengthOf(term: number): number {
    const feed = this.#terms.get(term)
    return feed === undefined ? 0 : lengthOf(feed)
  }

  /**
   * Adds a feed and its first batch. Returns false if the term already has a different feed, or if the term is older
   * than the base snapshot.
   */
  open(feed: FeedId, opening: Opening): boolean {
    const known = this.#terms.get(opening.term)
    if (known !== undefined) return known.feed === feed
    if (opening.term < this.#base.term) return false
    const { offset } = opening
    const starts = new PackedList([offset])
    const added: TermFeed = { feed, opening, starts, skipped: 0, end: offset, state: 'waiting' }
    this.#terms.set(opening.term, added)
    if (opening.isRecovery) this.#recoveries = [opening, ...this.#recoveries].sort((a, b) => b.term - a.term)
    this.#waiting = this.#waiting.concat(added)
    this.#complete()
    return true
  }

  /** Appends a batch to the feed of `term`. `records` is the number of records in the batch. */
  extend(term: number, records: number): void {
    const feed = this.#terms.get(term)
    if (feed === undefined) return
    feed.starts.push(feed.end)
    feed.end += records
    if (term === this.#held.term) this.#held = { term, seq: lengthOf(feed) }
    if (this.#waiting.length > 0) this.#complete()
  }

  /**
   * If a forced recovery discarded the batch at `position`, returns the opening that the recovery wrote. A forced
   * recovery can discard even committed batches.
   */
  voidedBy(position: Position): Opening | undefined {
    let termMax = Number.POSITIVE_INFINITY
    for (const recovery of this.#recoveries) {
      // Skip this forced recovery if a later forced recovery has discarded its feed.
      if (recovery.term > termMax) continue
      if (position.term >= recovery.term) return undefined
      if (isLater(position, recovery.after)) return recovery
      termMax = recovery.after.term
    }
    return undefined
  }

  /**
   * Returns the first offset at which the committed log may differ from the log that this feed continues. That can be
   * before the feed, because a recovery keeps batches that another leader has replaced.
   */
  forkOf(opening: Opening | undefined): number {
    if (opening === undefined) return 0
    const common = this.#stretches.find(({ term }) => term === opening.after.term)
    return common === undefined ? this.forkOf(this.opening(opening.after.term)) : Math.min(common.end, opening.offset)
  }

  /**
   * Whether a later leader has continued the log from a batch before `position`. A committed batch is discarded only by
   * a forced recovery, or if all voters have lost the batch.
   */
  isDiscarded(position: Position): boolean {
    for (const { opening, state } of this.#terms.values())
      if (state !== 'refused' && opening.term > position.term && isLater(position, opening.after)) return true
    return this.voidedBy(position) !== undefined
  }

  /** Whether this replica has the whole log up to `position`. */
  has(position: Position): boolean {
    if (position.term === 0) return true
    const feed = this.#terms.get(position.term)
    return feed?.state === 'complete' && lengthOf(feed) >= position.seq
  }

  /** Returns the offset after the last record of the batch at this position. The replica must have that batch. */
  endOf({ term, seq }: Position): number {
    const feed = this.#terms.get(term)
    return feed === undefined ? 0 : (feed.starts.at(seq - feed.skipped) ?? feed.end)
  }

  /**
   * Marks the log up to `position` as committed. Returns false if this replica lacks part of that log, or if a forced
   * recovery discarded the batch at `position`.
   */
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

  /**
   * Returns one range of offsets for each newly committed feed. Also updates the last entry of `#stretches`, so that it
   * ends where the first new range starts.
   */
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

  /**
   * Finds the committed batch that contains an offset. Returns undefined if the base snapshot covers the offset, or if
   * the offset is not committed yet.
   */
  find(offset: number): Place | undefined {
    if (offset >= this.committedEnd || offset < (this.#stretches[0]?.offset ?? 0)) return undefined
    const { term } = lastWhere(this.#stretches, (stretch) => stretch.offset <= offset && stretch.end > stretch.offset)
    const { feed, starts, skipped } = this.#terms.get(term) as TermFeed
    const index = starts.lastUpTo(offset)
    return { feed, position: { term, seq: skipped + index + 1 }, offset: starts.at(index) as number }
  }

  /** Lists the batches after `from`, up to and including `to`, in log order. The replica must have all of them. */
  between(from: Position, to: Position): Position[] {
    const batches: Position[] = []
    for (let position = to; isLater(position, from); position = this.before(position)) batches.push(position)
    return batches.reverse()
  }

  /** Returns the batch that precedes a position in the log. The position must be after the base snapshot. */
  before({ term, seq }: Position): Position {
    return seq > 1 ? { term, seq: seq - 1 } : (this.#terms.get(term) as TermFeed).opening.after
  }

  /**
   * Rechecks the feeds that are waiting for earlier parts of the log. This repeats, because accepting one feed can
   * supply the part that the next feed is waiting for.
   */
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
    // A valid feed never continues from a position inside the base snapshot. The snapshot covers only committed
    // batches, and a new leader always keeps every committed batch.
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
