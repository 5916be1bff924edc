/**
 * The positions of one source's messages that a partition has stored. They are kept in a register, which outlives the
 * messages. This file does no IO.
 */
import { hash } from 'node:crypto'
import { reader, writer } from 'protons-runtime'
import { limits } from '../../base/limits.ts'
import { bisect } from '../../base/wire/bisect.ts'
import { getOrAdd } from '../../base/wire/maps.ts'
import type { Parcel } from './parcel.ts'

interface Range {
  from: number
  to: number
  /** The number of batches that were stored since the range last grew. */
  age: number
}

type Place = Pick<Parcel, 'origin' | 'position'>

/** Only the messages of this many batches can be unacknowledged at the source, with room for split batches. */
const recentBatches = 4 * limits.forwardBatchesMax

export class Positions {
  /** The ranges by the hash of their origin, sorted and apart from each other. */
  readonly #ranges = new Map<string, Range[]>()
  readonly #prints = new Map<string, string>()

  constructor(stored: Uint8Array = new Uint8Array()) {
    for (const input = reader(stored); input.pos < input.len; ) {
      const [print, length] = [input.string(), input.uint32()]
      const ranges = Array.from({ length }, () => {
        const from = input.uint64Number()
        return { from, to: from + input.uint64Number(), age: input.uint32() + 1 }
      })
      this.#ranges.set(print, ranges)
    }
  }

  has({ origin, position }: Place): boolean {
    const ranges = this.#rangesOf(origin)
    const range = ranges[indexOf(ranges, position + 1)]
    return range !== undefined && range.from <= position
  }

  /** With `isOrdered`, the source sends each origin in order, so no earlier position is still to come. */
  add(place: Place, isOrdered: boolean): void {
    this.addFrom(isOrdered ? 0 : place.position, place)
  }

  addFrom(from: number, { origin, position }: Place): void {
    const ranges = this.#rangesOf(origin)
    const added = { from, to: position + 1, age: 0 }
    const first = indexOf(ranges, added.from)
    let end = first
    for (let range = ranges[end]; range !== undefined && range.from <= added.to; range = ranges[++end]) {
      added.from = Math.min(added.from, range.from)
      added.to = Math.max(added.to, range.to)
    }
    ranges.splice(first, end - first, added)
  }

  /** Leaves out the ranges that have not grown for longest. Forgetting a range can cause a duplicate, but no loss. */
  encode(rangesMax: number = limits.forwardRangesMax): Uint8Array {
    const all = [...this.#ranges.values()].flat().sort((a, b) => a.age - b.age)
    const isKept = ({ age }: Range, at: number) => at < limits.forwardRangesMin || age < recentBatches
    const kept = new Set(all.filter(isKept).slice(0, rangesMax))
    const out = writer()
    for (const [print, own] of this.#ranges) {
      const ranges = own.filter((range) => kept.has(range))
      if (ranges.length > 0) out.string(print).uint32(ranges.length)
      for (const { from, to, age } of ranges)
        out
          .uint64Number(from)
          .uint64Number(to - from)
          .uint32(Math.min(age, 2 ** 30))
    }
    return out.finish()
  }

  #rangesOf(origin: string): Range[] {
    const print = getOrAdd(this.#prints, origin, () => hash('sha256', origin, 'base64').slice(0, 12))
    return getOrAdd(this.#ranges, print, () => [])
  }
}

/** Returns the index of the first range that ends at or after `position`. */
function indexOf(ranges: readonly Range[], position: number): number {
  return bisect(0, ranges.length, (at) => (ranges[at] as Range).to < position)
}
