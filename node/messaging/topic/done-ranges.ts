/** Pure functions that track the done indexes of a sequence as a low-water mark plus separate ranges above it. */
import { limits } from '../../base/limits.ts'
import { bisect } from '../../base/wire/bisect.ts'

export interface DoneRanges {
  low: number
  /** The done ranges [from, to) above `low`, in ascending order. No two ranges overlap or are adjacent. */
  ranges: [number, number][]
}

type Range = Readonly<[from: number, to: number]>

export function isDone({ low, ranges }: Readonly<DoneRanges>, index: number): boolean {
  const range = ranges[countUpTo(ranges, index) - 1]
  return index < low || (range !== undefined && range[1] > index)
}

/**
 * Marks [from, to) as done. Returns false if that would need more than `rangesMax` ranges, in which case older indexes
 * must be marked first.
 */
export function markDone(done: DoneRanges, from: number, to: number, rangesMax: number = limits.ackRangesMax): boolean {
  if (to <= done.low) return true
  if (from <= done.low) done.low = to
  else if (!insert(done.ranges, from, to, rangesMax)) return false
  let reached = 0
  for (let range = done.ranges[0]; range !== undefined && range[0] <= done.low; range = done.ranges[reached]) {
    done.low = Math.max(done.low, range[1])
    reached++
  }
  if (reached > 0) done.ranges.splice(0, reached)
  return true
}

export function markAll(done: DoneRanges, { low, ranges }: Readonly<DoneRanges>): void {
  markDone(done, 0, low)
  for (const [from, to] of ranges) markDone(done, from, to)
}

export function countDone({ low, ranges }: Readonly<DoneRanges>): number {
  return ranges.reduce((sum, [from, to]) => sum + to - from, low)
}

/** Adds [from, to) and merges adjacent ranges. Returns false if a new range would exceed `rangesMax`. */
function insert(ranges: [number, number][], from: number, to: number, rangesMax: number): boolean {
  let at = countUpTo(ranges, from)
  const before = ranges[at - 1]
  if (before !== undefined && before[1] >= from) {
    before[1] = Math.max(before[1], to)
    at--
  } else {
    if (ranges.length >= rangesMax) return false
    ranges.splice(at, 0, [from, to])
  }
  const current = ranges[at] as [number, number]
  while (ranges[at + 1] !== undefined && (ranges[at + 1] as [number, number])[0] <= current[1]) {
    current[1] = Math.max(current[1], (ranges[at + 1] as [number, number])[1])
    ranges.splice(at + 1, 1)
  }
  return true
}

/** Counts the ranges that begin at or before `index`. Uses binary search, because it runs for every record. */
function countUpTo(ranges: readonly Range[], index: number): number {
  return bisect(0, ranges.length, (at) => (ranges[at] as Range)[0] <= index)
}
