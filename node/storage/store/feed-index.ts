/**
 * The in-memory index of one feed within a log. It maps each batch number (`seq`) to the batch's row in the log's
 * `Rows` table, and tracks the feed's newest head.
 */
import assert from 'node:assert/strict'
import { limits } from '../../base/limits.ts'
import type { FeedId, PeerId } from '../../base/types.ts'
import type { Head, SignedHead } from '../../base/wire/head.ts'
import { PackedList } from './packed-list.ts'
import { SparseRows } from './sparse-rows.ts'
import type { FeedRange, Hole } from './topic-log.ts'

/** Limits the size of the table. A batch whose number is further than this from the indexed range is refused. */
const gapMax = 2 ** 22

export interface FeedTip extends Omit<FeedRange, 'base' | 'forked' | 'isSplit'> {
  id: FeedId
  floor: number
}

export class FeedIndex implements FeedRange {
  readonly id: FeedId
  readonly number: number
  readonly author: PeerId
  readonly started: number
  /** The log is expected to hold every batch from this number on. Lower batches were removed or never received. */
  floor: number
  last: number
  hash: Uint8Array
  nextIndex: number
  forked = false
  isSplit = false
  missingCount = 0
  #repairWaitMs = 0
  #start: number
  /** Entry `seq - #start` holds the batch's row plus 1, or 0 if the batch is missing. */
  #rows = new PackedList()
  /** The rows of batches that remain below both `#start` and `floor`. Undefined for most feeds. */
  #sparse: SparseRows | undefined

  constructor(number: number, tip: FeedTip) {
    this.id = tip.id
    this.number = number
    this.author = tip.author
    this.started = tip.started
    this.floor = tip.floor
    this.last = tip.last
    this.hash = tip.hash
    this.nextIndex = tip.nextIndex
    this.#start = tip.last + 1
  }

  /**
   * The lowest batch number that the log offers. Batches lost to damage count as present, because friends would
   * otherwise assume that retention removed them, and would never send them again.
   */
  get base(): number {
    return this.#sparse?.entries[0]?.seq ?? Math.min(this.floor, this.#lowestHeld())
  }

  #lowestHeld(): number {
    let seq = this.#start
    while (seq <= this.last && this.row(seq) === undefined) seq++
    return seq
  }

  canIndex(seq: number): boolean {
    return this.#isSparse(seq) || (seq <= this.last + gapMax && seq >= this.#start - gapMax)
  }

  #isSparse(seq: number): boolean {
    return this.#sparse !== undefined && seq < this.#start && seq < this.floor
  }

  row(seq: number): number | undefined {
    if (seq < this.#start) return this.#sparse?.get(seq)?.row
    if (seq > this.last) return undefined
    const row = this.#rows.at(seq - this.#start) as number
    return row === 0 ? undefined : row - 1
  }

  seqOf(row: number): number | undefined {
    const at = this.#rows.findIndex((held) => held === row + 1)
    return at < 0 ? this.#sparse?.entries.find((entry) => entry.row === row)?.seq : at + this.#start
  }

  hasRow(isWanted: (row: number) => boolean): boolean {
    if (this.#sparse?.entries.some(({ row }) => row !== undefined && isWanted(row))) return true
    return this.#rows.findIndex((held) => held > 0 && isWanted(held - 1)) >= 0
  }

  put(head: SignedHead, row: number): void {
    const { seq } = head.fields
    assert(this.canIndex(seq) && this.row(seq) === undefined)
    if (this.#isSparse(seq)) {
      this.#sparse?.set(seq, row)
      return
    }
    if (seq < this.#start) this.#lowerStart(seq)
    if (seq > this.last) {
      this.missingCount += seq - this.last
      while (this.#rows.length <= seq - this.#start) this.#rows.push(0)
      this.last = seq
      this.hash = head.hash
      this.nextIndex = head.fields.firstIndex + head.fields.count
    }
    this.#rows.set(seq - this.#start, row + 1)
    this.missingCount--
  }

  /** Adds the next batch without its head. `hash` and `nextIndex` are stale until `put` adds a later batch. */
  appendRow(row: number): void {
    this.last++
    this.#rows.push(row + 1)
  }

  forEachIn(begin: number, end: number, tell: (row: number, seq: number) => void): void {
    for (const { seq, row } of this.#sparse?.entries ?? [])
      if (row !== undefined && row >= begin && row < end) tell(row, seq)
    for (let i = 0; i <= this.last - this.#start; i++) {
      const row = (this.#rows.at(i) as number) - 1
      if (row >= begin && row < end) tell(row, this.#start + i)
    }
  }

  /** Continues the feed after a gap left by retention. Earlier batches stay readable by offset, but not by number. */
  restartAt({ seq, prev, firstIndex }: Pick<Head, 'seq' | 'prev' | 'firstIndex'>): void {
    this.isSplit = true
    this.#sparse = undefined
    this.floor = seq
    this.last = seq - 1
    this.hash = prev.slice()
    this.nextIndex = firstIndex
    this.missingCount = 0
    this.#start = seq
    this.#rows = new PackedList()
  }

  /**
   * Continues the feed after a gap, like `restartAt`, but earlier batches stay readable by number. The caller must call
   * `put` next.
   */
  skipTo(seq: number): void {
    this.keepBelow(seq)
    this.#sparse?.forgetMissing(seq)
    this.last = seq - 1
    this.#start = seq
  }

  /** Raises the floor. Batches below the new floor stay readable and repairable until they are removed. */
  keepBelow(floor: number): void {
    const end = Math.max(this.#start, Math.min(floor, this.last + 1))
    const sparse = this.#sparse ?? new SparseRows()
    const firstMissing = Math.max(this.floor, this.#start - limits.holesMax)
    for (let seq = firstMissing; seq < Math.min(floor, this.#start); seq++) sparse.set(seq, undefined)
    for (let seq = this.#start; seq < end; seq++) {
      const row = this.row(seq)
      if (row === undefined) this.missingCount--
      if (row !== undefined || seq >= this.floor) sparse.set(seq, row)
    }
    this.#sparse = sparse
    this.#rows.dropFirst(end - this.#start)
    this.#start = end
    this.floor = Math.max(this.floor, floor)
  }

  clear(seq: number): void {
    this.#repairWaitMs = 0
    // After a restart, the dense table may begin below the floor. Move that part to the sparse table first.
    if (seq < this.floor && this.#sparse !== undefined) {
      this.keepBelow(this.floor)
      this.#sparse.set(seq, undefined)
      return
    }
    this.#rows.set(seq - this.#start, 0)
    this.missingCount++
  }

  /** Maps every row through `rowOf`. A result of undefined removes the batch, which is allowed only below the floor. */
  renumberAll(rowOf: (row: number) => number | undefined): void {
    this.#sparse?.renumber(rowOf)
    this.#rows = this.#rows.map((held) => (held > 0 ? (rowOf(held - 1) as number) + 1 : 0))
  }

  renumber(from: number, by: number): void {
    this.renumberAll((row) => (row >= from ? row + by : row))
  }

  dropBefore(row: number): boolean {
    let floor = (this.#sparse?.entries.findLast((entry) => (entry.row ?? row) < row)?.seq ?? -1) + 1
    if (floor > 0) this.#sparse?.renumber((held) => (held < row ? undefined : held))
    this.#rows = this.#rows.map((held, i) => {
      if (held === 0 || held > row) return held
      this.missingCount++
      floor = this.#start + i + 1
      return 0
    })
    if (floor === 0) return false
    // Batches below the new floor are never fetched again, even though some may still be stored later in the log.
    this.raiseFloor(floor)
    return true
  }

  raiseFloor(floor: number): void {
    this.floor = Math.max(this.floor, floor)
    this.#sparse?.forgetMissing(floor)
    const from = this.#lowestHeld()
    this.missingCount -= from - this.#start
    this.#rows.dropFirst(from - this.#start)
    this.#start = from
  }

  isMissing(seq: number): boolean {
    const isWanted = seq >= this.floor ? seq <= this.last : this.#sparse?.get(seq) !== undefined
    return isWanted && this.row(seq) === undefined
  }

  get hasHoles(): boolean {
    return this.missingCount > 0 || this.floor < this.#start || this.#sparse?.hasMissing === true
  }

  addRepairWait(ms: number): void {
    if (this.hasHoles) this.#repairWaitMs += ms
    if (this.#repairWaitMs > limits.lostWaitMs) this.#sparse?.forgetMissing(this.floor)
  }

  firstFrom(seq: number): number {
    const sparse = this.#sparse?.firstFrom(seq)
    if (sparse !== undefined) return sparse.seq
    const end = this.#repairWaitMs > limits.lostWaitMs ? this.last + 1 : this.floor
    let first = Math.max(seq, Math.min(this.#start, end))
    while (first < end && this.row(first) === undefined) first++
    return first
  }

  *holes(): Generator<Hole> {
    if (!this.hasHoles) return
    for (const { seq, row } of this.#sparse?.entries ?? [])
      if (row === undefined) yield { feed: this.id, first: seq, last: seq }
    let first = this.floor < this.#start ? this.floor : undefined
    for (let seq = Math.max(this.floor, this.#start); seq <= this.last + 1; seq++) {
      if (this.isMissing(seq)) first ??= seq
      else if (first !== undefined) {
        yield { feed: this.id, first, last: seq - 1 }
        first = undefined
      }
    }
  }

  #lowerStart(start: number): void {
    const rows = new PackedList()
    for (let seq = start; seq <= this.last; seq++) rows.push(this.#rows.at(seq - this.#start) ?? 0)
    this.missingCount += this.#start - start
    this.#rows = rows
    this.#start = start
  }
}
