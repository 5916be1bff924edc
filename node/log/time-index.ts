/**
 * A sparse index for finding records by time. Producers choose the times of their records, so times can go backwards.
 * The index therefore divides the committed log into ranges, and stores the latest time in each range.
 */

export interface TimeRange {
  readonly from: number
  /** The offset that follows the range. */
  to: number
  timeMax: number
}

const batchesPerRange = 64

export class TimeIndex {
  #ranges: TimeRange[] = []
  #batches = 0

  get ranges(): readonly Readonly<TimeRange>[] {
    return this.#ranges
  }

  /** Adds the next committed batch, which has the offsets from `from` up to `to`. */
  add(from: number, to: number, timeMax: number): void {
    const last = this.#ranges.at(-1)
    if (last === undefined || this.#batches++ % batchesPerRange === 0) this.#ranges.push({ from, to, timeMax })
    else Object.assign(last, { to, timeMax: Math.max(last.timeMax, timeMax) })
  }

  /** Drops the ranges that end at or before `offset`. */
  startAt(offset: number): void {
    this.#ranges = this.#ranges.filter(({ to }) => to > offset)
  }
}
