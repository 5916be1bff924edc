/**
 * The in-memory index of one log: a row for each batch in offset order, and the log's feeds, segments and damaged
 * regions. The index does no I/O, so every change is atomic.
 */
import { limits } from '../../base/limits.ts'
import type { Clock } from '../../base/ports.ts'
import type { FeedId } from '../../base/types.ts'
import { bisect } from '../../base/wire/bisect.ts'
import type { SignedHead } from '../../base/wire/head.ts'
import { type BoundedHole, boundHoles, mayHaveHeld } from './bounded-hole.ts'
import { FeedIndex, type FeedTip } from './feed-index.ts'
import { fileHeaderBytes } from './frame.ts'
import { type Row, Rows } from './rows.ts'
import type { DamagedRegion, Segment } from './segment.ts'
import type { Hole } from './topic-log.ts'

export interface StoredFrame {
  segment: Segment
  position: number
  length: number
  offset: number
  head: SignedHead
}

export interface IndexEntry extends Pick<Row, 'position' | 'length' | 'headBytes' | 'count' | 'time'> {
  offset: number
  feed: FeedId
  seq: number
  head: SignedHead | undefined
}

/** Shared by all logs without feeds to save memory, because a peer may have thousands of idle topics. */
const noFeeds: ReadonlyMap<FeedId, FeedIndex> = new Map()

export class LogIndex {
  readonly rows = new Rows()
  #feeds: Map<FeedId, FeedIndex> | undefined
  #forked: Set<FeedId> | undefined
  segments: Segment[] = []
  regions: DamagedRegion[] = []
  endOffset = 0
  records = 0
  readonly #feedsByNumber: (FeedIndex | undefined)[] = []
  readonly #clock: Pick<Clock, 'now'>
  #boundedHoles: readonly BoundedHole[] | undefined
  readonly #isSparse: boolean

  /** If `isSparse` is set, batches before a gap in their feed stay readable by number, so friends can fetch them. */
  constructor(clock: Pick<Clock, 'now'>, isSparse = false) {
    this.#isSparse = isSparse
    this.#clock = clock
  }

  get feeds(): ReadonlyMap<FeedId, FeedIndex> {
    return this.#feeds ?? noFeeds
  }

  /** The holes of all feeds, sorted by `offsetAfter`: the offset of the batch that follows the hole in its feed. */
  get boundedHoles(): readonly BoundedHole[] {
    this.#boundedHoles ??= boundHoles(this.feeds.values(), this.rows)
    return this.#boundedHoles
  }

  holesOf(region: DamagedRegion): BoundedHole[] {
    return this.boundedHoles.filter((hole) => mayHaveHeld(region, hole))
  }

  get startOffset(): number {
    return this.segments[0]?.firstOffset ?? this.endOffset
  }

  get bytes(): number {
    return this.segments.reduce((sum, segment) => sum + segment.bytes, 0)
  }

  hasBatchAt(offset: number): boolean {
    const row = this.rows.find(offset)
    return row < this.rows.end && this.rows.firstOffset(row) === offset
  }

  segment(row: number): Segment {
    const id = this.rows.segment(row)
    const { segments } = this
    return segments[bisect(0, segments.length - 1, (at) => (segments[at] as Segment).id < id)] as Segment
  }

  /** Returns the range of rows in a segment. `end` is exclusive. */
  rowsOf(segment: Segment): [begin: number, end: number] {
    const begin = this.rows.find(segment.firstOffset)
    let end = begin
    while (end < this.rows.end && this.rows.segment(end) === segment.id) end++
    return [begin, end]
  }

  feedOfRow(row: number): FeedIndex {
    return this.#feedsByNumber[this.rows.get(row).feed] as FeedIndex
  }

  /** Whether `add` would accept this batch. `floor` has the same meaning as in `add`. */
  canAdd(id: FeedId, seq: number, floor = 1): boolean {
    const feed = this.feeds.get(id)
    if (feed === undefined) return true
    const isAfterGap = seq === floor || (this.#isSparse && seq > feed.last && seq < floor)
    return (isAfterGap || feed.canIndex(seq)) && feed.row(seq) === undefined
  }

  addFeed(tip: FeedTip): FeedIndex {
    this.#boundedHoles = undefined
    const feed = new FeedIndex(this.#feedsByNumber.length, tip)
    feed.forked = this.#forked?.has(tip.id) ?? false
    this.#feedsByNumber.push(feed)
    this.#feeds ??= new Map()
    this.#feeds.set(tip.id, feed)
    return feed
  }

  fork(id: FeedId): void {
    this.#forked ??= new Set()
    this.#forked.add(id)
    const held = this.feeds.get(id)
    if (held !== undefined) held.forked = true
  }

  /** Adds a batch. If the batch begins or resumes its feed, `floor` is the lowest batch number to expect in the log. */
  add(frame: StoredFrame, floor = 1): void {
    this.#boundedHoles = undefined
    const { fields: head, feed: id, author } = frame.head
    const held = this.feeds.get(id)
    if (held !== undefined) {
      const resumesAt = Math.min(head.seq, floor)
      if (this.#isSparse && resumesAt > held.last + 1) held.skipTo(resumesAt)
      else if (head.seq === floor && head.seq > held.last + 1) held.restartAt(head)
    } else {
      const { seq, prev: hash, firstIndex: nextIndex, started } = head
      const feed = this.addFeed({ id, floor, last: seq - 1, hash, nextIndex, author, started })
      if (this.#isSparse && seq < floor) feed.keepBelow(seq)
    }
    this.#feedOf(frame).put(frame.head, this.rows.push(this.#rowOf(frame)))
    this.endOffset = frame.offset + head.count
  }

  /** Records this batch, and all earlier batches of its feed, as removed. */
  skip({ feed: id, fields: head, hash, author }: SignedHead): void {
    this.#boundedHoles = undefined
    const { seq, started } = head
    const nextIndex = head.firstIndex + head.count
    const held = this.feeds.get(id)
    if (held === undefined) this.addFeed({ id, floor: seq + 1, last: seq, hash, nextIndex, author, started })
    else held.restartAt({ seq: seq + 1, prev: hash, firstIndex: nextIndex })
  }

  addIndexed(feed: FeedIndex, segment: Segment, entry: IndexEntry): void {
    this.#boundedHoles = undefined
    const { position, length, headBytes, count, offset, time } = entry
    feed.appendRow(
      this.rows.push({
        segment: segment.id,
        position,
        length,
        headBytes,
        feed: feed.number,
        count,
        firstOffset: offset,
        time,
      }),
    )
    segment.newest = Math.max(segment.newest, Math.min(time, this.#clock.now()))
    this.records += count
    this.endOffset = offset + count
  }

  insert(frames: readonly StoredFrame[]): void {
    this.#boundedHoles = undefined
    const at = this.rows.find((frames[0] as StoredFrame).offset)
    this.rows.insert(
      at,
      frames.map((frame) => this.#rowOf(frame)),
    )
    for (const feed of this.feeds.values()) feed.renumber(at, frames.length)
    frames.forEach((frame, i) => {
      this.#feedOf(frame).put(frame.head, at + i)
    })
  }

  markDamaged(row: number, isSaved: boolean): DamagedRegion {
    this.#boundedHoles = undefined
    const lost = this.rows.get(row)
    const feed = this.#feedsByNumber[lost.feed] as FeedIndex
    const seq = feed.seqOf(row)
    const region: DamagedRegion = {
      segment: this.segment(row),
      position: lost.position,
      length: lost.length,
      offset: lost.firstOffset,
      nextOffset: lost.firstOffset + lost.count,
      endsSegment: false,
      foundAt: this.#clock.now(),
      isSaved,
      ...(seq !== undefined && { batch: { feed: feed.id, seq } }),
    }
    if (seq !== undefined) feed.clear(seq)
    this.rows.remove(row)
    for (const other of this.feeds.values()) other.renumber(row + 1, -1)
    this.records -= lost.count
    this.addRegion(region)
    return region
  }

  addRegion(region: DamagedRegion): void {
    this.regions = [...this.regions, region].sort((a, b) => a.offset - b.offset)
  }

  removeRegion(region: DamagedRegion): void {
    this.regions = this.regions.filter((other) => other !== region)
  }

  /** Drops the oldest `count` segments from the index. Returns the feeds that lost batches. */
  dropSegments(count: number): FeedIndex[] {
    const kept = this.segments[count] as Segment
    const regions = this.regions.filter(({ segment }) => segment.id >= kept.id)
    const goneHoles = this.regions
      .filter(({ segment }) => segment.id < kept.id)
      .flatMap((region) => this.holesOf(region))
    let row = this.rows.first
    for (; row < this.rows.end && this.rows.segment(row) < kept.id; row++) this.records -= this.rows.get(row).count
    this.segments = this.segments.slice(count)
    this.regions = regions
    this.rows.dropBefore(row)
    const touched = new Set([...this.feeds.values()].filter((feed) => feed.dropBefore(row)))
    // Batches that were lost to damage in the dropped segments must not be fetched again either.
    for (const hole of goneHoles) {
      const feed = this.feeds.get(hole.feed)
      if (feed === undefined || regions.some((region) => mayHaveHeld(region, hole))) continue
      feed.raiseFloor(hole.last + 1)
      touched.add(feed)
    }
    this.#boundedHoles = undefined
    return [...touched]
  }

  /**
   * Drops the rows before `row`, and replaces the first segment with `shorter`. Returns the feeds that lost batches.
   */
  cutFirst(row: number, shorter: Segment): FeedIndex[] {
    this.#boundedHoles = undefined
    const [first, ...others] = this.segments as [Segment, ...Segment[]]
    let end = this.rows.first
    for (; end < this.rows.end && this.rows.segment(end) === first.id; end++)
      if (end < row) this.records -= this.rows.get(end).count
    this.rows.shift(row, end, first.bytes - shorter.bytes)
    this.segments = [shorter, ...others]
    this.rows.dropBefore(row)
    return [...this.feeds.values()].filter((feed) => feed.dropBefore(row))
  }

  /**
   * Removes the rows in `removed` from a segment. The floors of their feeds must already be above those batches.
   * `thinned` is the replacement segment, which holds the remaining frames contiguously, or undefined if none remain.
   */
  thin(segment: Segment, removed: ReadonlySet<number>, thinned: Segment | undefined): void {
    this.#boundedHoles = undefined
    const [begin, end] = this.rowsOf(segment)
    const kept: Row[] = []
    const renumbered = new Map<number, number>()
    for (let at = begin, position = fileHeaderBytes; at < end; at++) {
      const row = this.rows.get(at)
      if (removed.has(at)) this.records -= row.count
      else {
        renumbered.set(at, begin + kept.length)
        kept.push({ ...row, position })
        position += row.length
      }
    }
    this.rows.replace(begin, end, kept)
    const rowOf = (row: number) => (row < begin ? row : row < end ? renumbered.get(row) : row - removed.size)
    for (const feed of this.feeds.values()) feed.renumberAll(rowOf)
    this.segments = this.segments.flatMap((each) => (each === segment ? (thinned ?? []) : each))
  }

  /** Forgets the oldest of the feeds that retention has emptied, so that at most `max` remain. Returns their ids. */
  forgetEmptied(max: number): FeedId[] {
    this.#boundedHoles = undefined
    const emptied = [...this.feeds.values()].filter(({ base, last }) => base > last)
    const excess = emptied.sort((a, b) => a.started - b.started).slice(0, Math.max(0, emptied.length - max))
    for (const { id, number } of excess) {
      this.#feeds?.delete(id)
      this.#feedsByNumber[number] = undefined
    }
    return excess.map(({ id }) => id)
  }

  get hasHoles(): boolean {
    for (const feed of this.feeds.values()) if (feed.hasHoles) return true
    return false
  }

  holes(): Hole[] {
    const holes: Hole[] = []
    if (!this.hasHoles) return holes
    for (const held of this.feeds.values())
      for (const hole of held.holes()) {
        if (holes.push(hole) === limits.holesMax) return holes
      }
    return holes
  }

  #feedOf({ head }: StoredFrame): FeedIndex {
    return this.feeds.get(head.feed) as FeedIndex
  }

  #rowOf(frame: StoredFrame): Row {
    const { segment, position, length, offset, head } = frame
    const { count, time } = head.fields
    segment.newest = Math.max(segment.newest, Math.min(time, this.#clock.now()))
    segment.latest = Math.max(segment.latest, time)
    this.records += count
    const { number } = this.#feedOf(frame)
    return {
      segment: segment.id,
      position,
      length,
      headBytes: head.bytes.length,
      feed: number,
      count,
      firstOffset: offset,
      time,
    }
  }
}
