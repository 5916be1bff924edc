/**
 * A compact list of ascending record indexes, in the form that members send to each other. The list consists of its
 * first index, its last index and a string. The string has one character for each step from one index to the next. Most
 * operations compare only the first and last index, and only a lookup of individual records reads the string.
 */
import type { FeedId } from '../../../base/types.ts'

/**
 * The difference `n` between two consecutive indexes is encoded as the character code `noStep + n`. This offset skips
 * the control characters and the double quote (0x22), which JSON would escape.
 */
const noStep = 0x22
/**
 * The largest step that can be encoded. Higher character codes are UTF-16 surrogates, which are not valid on their own.
 */
const stepMax = 0xd7ff - noStep

export class Indexes {
  readonly first: number
  last: number
  steps: string

  /**
   * `steps` may come from another member and is not validated. Iteration therefore stops at the first invalid step,
   * which is a step that does not increase the index or that goes beyond `last`.
   */
  constructor(first: number, last = first, steps = '') {
    this.first = first
    this.last = last
    this.steps = steps
  }

  static of(indexes: readonly number[]): Indexes[] {
    const all: Indexes[] = []
    for (const index of indexes) if (!all.at(-1)?.grow(index)) all.push(new Indexes(index))
    return all
  }

  get count(): number {
    return this.steps.length + 1
  }

  /**
   * Appends `index` to the list. Returns false if the gap after the previous index is too large to encode. Do not call
   * this after the list has been sent to other members.
   */
  grow(index: number): boolean {
    const step = index - this.last
    if (step === 0) return true
    if (step > stepMax) return false
    this.steps += String.fromCharCode(noStep + step)
    this.last = index
    return true
  }

  /** Whether the span from `first` to `last` overlaps [from, to). */
  touches(from: number, to: number): boolean {
    return from <= this.last && to > this.first
  }

  has(index: number): boolean {
    let at = this.first
    for (let i = 0; at < index && i < this.steps.length; i++) at += this.steps.charCodeAt(i) - noStep
    return at === index && this.touches(index, index + 1)
  }

  *[Symbol.iterator](): Iterator<number> {
    let index = this.first
    yield index
    for (let i = 0; i < this.steps.length; i++) {
      const step = this.steps.charCodeAt(i) - noStep
      index += step
      if (step < 1 || index > this.last) return
      yield index
    }
  }

  toJSON(): [first: number, last: number, steps: string] {
    return [this.first, this.last, this.steps]
  }
}

export interface Placed {
  readonly slot: number
  readonly feed: FeedId
  readonly index: number
}

/**
 * Splits the records into lists, one for each combination of feed and slot. Each list is in ascending order, so that it
 * encodes compactly.
 *
 * The loop uses an index instead of an iterator. An iterator allocates objects unless V8 optimises the loop, and this
 * loop runs too seldom for that.
 */
export function bySlot<T extends Placed>(records: readonly T[]): T[][] {
  const sets: T[][] = []
  const feeds = new Map<FeedId, (T[] | undefined)[]>()
  const unsorted = new Set<T[]>()
  let last: FeedId | undefined
  let slots: (T[] | undefined)[] = []
  for (let i = 0; i < records.length; i++) {
    const record = records[i] as T
    const { feed, slot, index } = record
    if (feed !== last) {
      slots = feeds.get(feed) ?? []
      feeds.set(feed, slots)
      last = feed
    }
    const known = slots[slot]
    if (known === undefined) {
      const some = [record]
      slots[slot] = some
      sets.push(some)
    } else {
      if ((known[known.length - 1] as T).index > index) unsorted.add(known)
      known.push(record)
    }
  }
  for (const some of unsorted) some.sort((one, other) => one.index - other.index)
  return sets
}
