/** A set of offsets that is stored as ranges, so that its memory depends on the gaps and not on the offsets. */
import { bisect } from '../../base/wire/bisect.ts'

/** The offsets from `from` up to `to`, excluding `to`. */
export type OffsetRange = readonly [from: number, to: number]

export function sizeOf(ranges: readonly OffsetRange[]): number {
  return ranges.reduce((sum, [from, to]) => sum + to - from, 0)
}

export class OffsetSet {
  /** The start and the end of each range, in ascending order. No two ranges touch. */
  readonly #bounds: number[] = []
  #size = 0

  constructor(ranges: Iterable<OffsetRange> = []) {
    for (const [from, to] of ranges) this.add(from, to)
  }

  /** The number of offsets. */
  get size(): number {
    return this.#size
  }

  get rangeCount(): number {
    return this.#bounds.length / 2
  }

  get first(): number | undefined {
    return this.#bounds[0]
  }

  has(offset: number): boolean {
    return this.#countUpTo(offset) % 2 === 1
  }

  /** Whether the set has any offset of the range. */
  overlaps(from: number, to: number): boolean {
    const at = this.#countUpTo(from)
    return at % 2 === 1 || (this.#bounds[at] ?? to) < to
  }

  /** Returns the whole range that contains `offset`. */
  rangeAround(offset: number): OffsetRange | undefined {
    const at = this.#countUpTo(offset)
    return at % 2 === 1 ? [this.#bounds[at - 1] as number, this.#bounds[at] as number] : undefined
  }

  /** Returns the ranges of the set, cut to the given range. */
  ranges(from = 0, to = Number.MAX_SAFE_INTEGER): OffsetRange[] {
    const found: OffsetRange[] = []
    for (let at = this.#countUpTo(from) & ~1; (this.#bounds[at] ?? to) < to; at += 2)
      found.push([Math.max(from, this.#bounds[at] as number), Math.min(to, this.#bounds[at + 1] as number)])
    return found
  }

  /** Returns the parts of the given range that the set lacks. */
  gaps(from: number, to: number): OffsetRange[] {
    const found: OffsetRange[] = []
    let next = from
    for (const [start, end] of this.ranges(from, to)) {
      if (start > next) found.push([next, start])
      next = end
    }
    if (next < to) found.push([next, to])
    return found
  }

  /** Returns the number of offsets that were new. */
  add(from: number, to: number): number {
    return this.#change(from, to, 0)
  }

  /** Returns the number of offsets that were removed. */
  remove(from: number, to: number): number {
    return this.#change(from, to, 1)
  }

  /** A bound at an even position starts a range. The change needs a new bound only at a position with `parity`. */
  #change(from: number, to: number, parity: 0 | 1): number {
    if (from >= to) return 0
    const had = sizeOf(this.ranges(from, to))
    const [low, high] = [this.#countUpTo(from - 1), this.#countUpTo(to)]
    const bounds = [...(low % 2 === parity ? [from] : []), ...(high % 2 === parity ? [to] : [])]
    this.#bounds.splice(low, high - low, ...bounds)
    const changed = parity === 0 ? to - from - had : had
    this.#size += parity === 0 ? changed : -changed
    return changed
  }

  /** Counts the bounds that are at most `offset`. */
  #countUpTo(offset: number): number {
    return bisect(0, this.#bounds.length, (at) => (this.#bounds[at] as number) <= offset)
  }
}
