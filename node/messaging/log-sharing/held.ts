/** The records that one consumer has received and not settled. The leader and the consumer's peer each keep a copy. */
import { type OffsetRange, OffsetSet } from '../log-progress/offset-set.ts'
import type { HeldRecords, KeyedRange, LoanHeader } from './calls.ts'

export class Held {
  readonly offsets: OffsetSet
  /** The loans that have a key. Settled loans are removed only from time to time. */
  #keyed: KeyedRange[]

  constructor({ offsets, keyed }: HeldRecords = { offsets: [], keyed: [] }) {
    this.offsets = new OffsetSet(offsets)
    this.#keyed = [...keyed]
  }

  /** Returns the number of records that the loan adds. */
  add(loan: LoanHeader): number {
    let count = 0
    for (const [from, to] of openIn(loan)) {
      this.offsets.add(from, to)
      count += to - from
    }
    if (loan.slot === undefined) return count
    this.#keyed.push([loan.first, loan.end, loan.slot])
    if (this.#keyed.length > 2 * this.offsets.size + 1_000) this.#keyed = this.keyed()
    return count
  }

  keyed(): KeyedRange[] {
    const open = this.#keyed.filter(([from, to]) => this.offsets.overlaps(from, to))
    // A record that was returned and lent again is listed twice.
    return [...new Map(open.map((range) => [range[0], range])).values()]
  }

  /** Removes the given offsets, and returns those that the consumer had. */
  take(from = 0, to = Number.MAX_SAFE_INTEGER): OffsetRange[] {
    const taken = this.offsets.ranges(from, to)
    this.offsets.remove(from, to)
    return taken
  }
}

export function openIn({ first, end, open }: Pick<LoanHeader, 'first' | 'end' | 'open'>): readonly OffsetRange[] {
  return open ?? [[first, end]]
}
