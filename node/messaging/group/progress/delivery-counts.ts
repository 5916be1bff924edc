/**
 * Keeps the delivery count of each unacknowledged record in one slot. The file is pure.
 *
 * Records that were delivered together are usually acknowledged together too. They therefore share one entry, called a
 * run. A run takes about as much memory as the entry of a single record. If a change affects only part of a run, the
 * run may be split into one entry for each record.
 */

import { bisect } from '../../../base/wire/bisect.ts'
import type { Indexes } from './indexes.ts'

interface Run {
  readonly indexes: Indexes
  readonly count: number
  /** The records in `indexes` that are below this index have been acknowledged. */
  from: number
  /** When the records were first delivered, by the wall clock, or 0 if unknown. */
  readonly firstAt: number
}

export class DeliveryCounts {
  readonly #runs: Run[] = []
  /** The elements of `#runs`, oldest first. */
  readonly #byAge = new Set<Run>()
  #inRuns = 0
  readonly #single = new Map<number, number>()
  /** For individually stored records, the time of the first delivery, if known. */
  readonly #firstAt = new Map<number, number>()
  /** The individually stored records lie between these two indexes. */
  #singleSpan: [first: number, last: number] | undefined

  get size(): number {
    return this.#inRuns + this.#single.size
  }

  get(index: number): number {
    const run = this.#runs[this.#placeOf(index)]
    if (run !== undefined && index >= run.from && run.indexes.has(index)) return run.count
    return this.#single.get(index) ?? 0
  }

  /** False if no record in [from, to) has a delivery count. */
  mayHaveAny(from: number, to: number): boolean {
    if (this.#runs[this.#placeOf(from)]?.indexes.touches(from, to)) return true
    if (this.#single.size === 0) return false
    this.#singleSpan ??= [Math.min(...this.#single.keys()), Math.max(...this.#single.keys())]
    return this.#singleSpan[0] < to && this.#singleSpan[1] >= from
  }

  /** Returns when the record was first delivered, by the wall clock, or undefined if unknown. */
  firstAt(index: number): number | undefined {
    const run = this.#runs[this.#placeOf(index)]
    if (run !== undefined && index >= run.from && run.indexes.has(index)) return run.firstAt || undefined
    return this.#firstAt.get(index)
  }

  /**
   * Raises the delivery count of the records to `count`. `firstAt` is the time of their first delivery, or 0 if that
   * time is unknown. This object may keep `indexes`, so the caller must not modify it afterwards.
   */
  add(indexes: Indexes, count: number, firstAt = 0): void {
    const at = this.#placeOf(indexes.first)
    this.#singleSpan = undefined
    for (let run = this.#runs[at]; run !== undefined && run.indexes.first <= indexes.last; run = this.#runs[at])
      this.#split(at)
    if (this.#isNew(indexes)) {
      const run: Run = { indexes, count, from: indexes.first, firstAt }
      this.#runs.splice(at, 0, run)
      this.#byAge.add(run)
      this.#inRuns += indexes.count
    } else
      for (const index of indexes) {
        const known = this.#single.get(index) ?? 0
        // Delete and reinsert the entry, so that the map stays ordered from oldest to newest.
        this.#single.delete(index)
        this.#single.set(index, Math.max(known, count))
        if (firstAt > 0 && !this.#firstAt.has(index)) this.#firstAt.set(index, firstAt)
      }
  }

  delete(from: number, to: number): void {
    let at = this.#placeOf(from)
    this.#singleSpan = undefined
    for (let run = this.#runs[at]; run !== undefined && run.indexes.first < to; run = this.#runs[at]) {
      if (from > run.from) this.#split(at)
      else if (to > run.indexes.last) this.#remove(at)
      else {
        run.from = Math.max(run.from, to)
        at++
      }
    }
    if (this.#single.size === 0) return
    if (to - from < this.#single.size) for (let index = from; index < to; index++) this.#forget(index)
    else for (const index of this.#single.keys()) if (index >= from && index < to) this.#forget(index)
  }

  /**
   * Evicts one entry. An entry holds the delivery count of either a single record or a `Run` (records that were
   * delivered together). If most records have an entry of their own, the oldest such entry is evicted. Otherwise the
   * oldest `Run` is evicted.
   */
  shift(): void {
    const [index] = this.#single.keys()
    const [run] = this.#byAge
    if (index !== undefined && this.#single.size > this.#inRuns) this.#forget(index)
    else if (run !== undefined) this.#remove(this.#placeOf(run.indexes.first))
  }

  *entries(): Iterable<[index: number, count: number]> {
    for (const { indexes, count, from } of this.#runs)
      for (const index of indexes) if (index >= from) yield [index, count]
    yield* this.#single
  }

  #isNew(indexes: Indexes): boolean {
    if (this.#single.size > 0) for (const index of indexes) if (this.#single.has(index)) return false
    return true
  }

  #split(at: number): void {
    const { indexes, count, from, firstAt } = this.#runs[at] as Run
    for (const index of indexes) {
      if (index < from) continue
      this.#single.set(index, count)
      if (firstAt > 0) this.#firstAt.set(index, firstAt)
    }
    this.#remove(at)
  }

  #forget(index: number): void {
    this.#single.delete(index)
    this.#firstAt.delete(index)
  }

  #remove(at: number): void {
    for (const run of this.#runs.splice(at, 1)) {
      this.#byAge.delete(run)
      this.#inRuns -= run.indexes.count
    }
  }

  #placeOf(index: number): number {
    return bisect(0, this.#runs.length, (at) => (this.#runs[at] as Run).indexes.last < index)
  }
}
