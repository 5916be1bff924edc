/** A list with one number for each batch of a feed. All but the newest numbers are packed: see `packed-pages.ts`. */

import { bisect } from '../../base/wire/bisect.ts'
import { PackedPages, pack, pageRows, unpack } from './packed-pages.ts'

const columns = [undefined]

/** The form in which a checkpoint stores a list. */
export interface StoredList {
  readonly pages: readonly string[]
  /** The number of values in the first page that are not part of the list. */
  readonly dropped: number
  readonly length: number
}

export class PackedList {
  /** Undefined for a short list. */
  #packed: PackedPages | undefined
  #dropped = 0
  #recent: number[]

  constructor(recent: number[] = []) {
    this.#recent = recent
  }

  static from({ pages, dropped, length }: StoredList): PackedList {
    const list = new PackedList()
    for (const [at, page] of pages.entries()) {
      const values = new Float64Array(Math.min(pageRows, dropped + length - at * pageRows))
      unpack(page, columns, values)
      for (const value of values) list.push(value)
    }
    list.dropFirst(dropped)
    return list
  }

  get length(): number {
    return this.#packedLength + this.#recent.length
  }

  get #packedLength(): number {
    return (this.#packed?.length ?? 0) - this.#dropped
  }

  at(index: number): number | undefined {
    if (index < 0) return undefined
    const recent = index - this.#packedLength
    return recent >= 0 ? this.#recent[recent] : this.#packed?.get(index + this.#dropped, 0)
  }

  /** Replaces a value that the list already has. */
  set(index: number, value: number): void {
    const recent = index - this.#packedLength
    if (recent >= 0) this.#recent[recent] = value
    else this.#packed?.set(index + this.#dropped, 0, value)
  }

  map(change: (value: number, index: number) => number): PackedList {
    const changed = new PackedList()
    for (let index = 0; index < this.length; index++) changed.push(change(this.at(index) as number, index))
    return changed
  }

  findIndex(isWanted: (value: number) => boolean): number {
    for (let index = 0; index < this.length; index++) if (isWanted(this.at(index) as number)) return index
    return -1
  }

  push(value: number): void {
    if (this.#recent.push(value) < 2 * pageRows) return
    this.#packed ??= new PackedPages(columns)
    this.#packed.add(this.#recent.splice(0, pageRows))
  }

  dropFirst(count: number): void {
    const packed = Math.min(count, this.#packedLength)
    this.#recent = this.#recent.slice(count - packed)
    this.#dropped += packed
    this.#dropped -= this.#packed?.dropBefore(this.#dropped) ?? 0
  }

  /** Returns the index of the last value that is not above `max`. The list must be sorted. */
  lastUpTo(max: number): number {
    let [low, high] = [this.#packedLength, this.length - 1]
    if (this.#packed !== undefined && low > 0 && max < (this.#recent[0] as number)) {
      const first = this.#packed.pageStartOf(max) - this.#dropped
      low = Math.max(0, first)
      high = first + pageRows - 1
    }
    return bisect(low + 1, high + 1, (at) => (this.at(at) as number) <= max) - 1
  }

  /** Returns the first `length` values. */
  packed(length: number): StoredList {
    const dropped = this.#dropped
    const end = dropped + length
    const pages = this.#packed?.pages.slice(0, Math.floor(end / pageRows)) ?? []
    for (let from = pages.length * pageRows; from < end; from += pageRows) {
      const count = Math.min(pageRows, end - from)
      const values = Array.from({ length: count }, (_, at) => this.at(from + at - dropped) ?? 0)
      pages.push(pack(values, columns))
    }
    return { pages, dropped, length }
  }
}
