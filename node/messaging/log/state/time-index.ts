/**
 * A sparse index for finding records by time. Producers choose the times of their records, so times can go backwards.
 * The index therefore divides the committed log into ranges, and stores the latest time in each range.
 */
import { limits } from '../../../base/limits.ts'

export interface TimeRange {
  readonly from: number
  /** The offset that follows the range. */
  to: number
  timeMax: number
}

/** The index, in the form in which a checkpoint stores it. */
export interface StoredTimes {
  readonly ranges: readonly Readonly<TimeRange>[]
  readonly batches: number
  readonly batchesPerRange: number
}

export class TimeIndex {
  #ranges: TimeRange[]
  #batches: number
  #batchesPerRange: number

  constructor({ ranges, batches, batchesPerRange }: StoredTimes = { ranges: [], batches: 0, batchesPerRange: 64 }) {
    this.#ranges = ranges.map((range) => ({ ...range }))
    this.#batches = batches
    this.#batchesPerRange = batchesPerRange
  }

  get stored(): StoredTimes {
    return { ranges: this.#ranges, batches: this.#batches, batchesPerRange: this.#batchesPerRange }
  }

  get ranges(): readonly Readonly<TimeRange>[] {
    return this.#ranges
  }

  /** Adds the next committed batch, which has the offsets from `from` up to `to`. */
  add(from: number, to: number, timeMax: number): void {
    const last = this.#ranges.at(-1)
    if (last === undefined || this.#batches++ % this.#batchesPerRange === 0) this.#ranges.push({ from, to, timeMax })
    else {
      last.to = to
      last.timeMax = Math.max(last.timeMax, timeMax)
    }
    if (this.#ranges.length > limits.logTimeRangesMax) this.#mergePairs()
  }

  #mergePairs(): void {
    this.#batchesPerRange *= 2
    this.#ranges = this.#ranges.flatMap((range, at, ranges) => {
      const { to, timeMax } = ranges[at + 1] ?? range
      return at % 2 === 0 ? [{ from: range.from, to, timeMax: Math.max(range.timeMax, timeMax) }] : []
    })
  }

  /** Drops the ranges that end at or before `offset`. */
  startAt(offset: number): void {
    this.#ranges = this.#ranges.filter(({ to }) => to > offset)
  }
}
