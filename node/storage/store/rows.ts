/**
 * A compact table with one row for each batch of a log, in order of arrival. The newest rows are plain, and take 36
 * bytes each. Older rows are packed. Inserting or removing a row renumbers all later rows.
 */

import { bisect } from '../../base/wire/bisect.ts'
import { type Columns, PackedPages, pageRows } from './packed-pages.ts'

export interface Row {
  segment: number
  position: number
  length: number
  headBytes: number
  feed: number
  count: number
  firstOffset: number
  time: number
}

const words = 5
const [segmentWord, positionWord, lengthWord, shapeWord, feedWord] = [0, 1, 2, 3, 4]
const reals = 2
/** Shared by all empty tables to save memory, because most logs are empty. */
const noWords = new Uint32Array(0)
const noReals = new Float64Array(0)
const roomMin = 4
/** When a table has this many plain rows, the older half is packed. */
const plainMax = 8 * pageRows
const column = { firstOffset: 0, position: 1, length: 2, count: 3, headBytes: 4, feed: 5, segment: 6, time: 7 } as const
const columns: Columns = [column.count, column.length, ...Array<undefined>(6)]

export class Rows {
  first = 0
  length = 0
  #words = noWords
  #reals = noReals
  /** The first plain row. */
  #plain = 0
  /** The rows before `#plain`. The pages can begin with rows that were dropped. */
  #packed: PackedPages | undefined
  /** False after an old row was changed, because a repair or a thinning is usually followed by many more. */
  #mayPack = true

  get end(): number {
    return this.first + this.length
  }

  get #plainLength(): number {
    return this.end - this.#plain
  }

  #packedAt(row: number, at: number): number {
    return this.#packed?.get(row - this.#plain + this.#packed.length, at) as number
  }

  get(row: number): Row {
    if (row < this.#plain) return this.#packedRow(row)
    const at = (row - this.#plain) * words
    const shape = this.#words[at + shapeWord] as number
    return {
      segment: this.#words[at + segmentWord] as number,
      position: this.#words[at + positionWord] as number,
      length: this.#words[at + lengthWord] as number,
      headBytes: shape >>> 16,
      count: shape & 0xffff,
      feed: this.#words[at + feedWord] as number,
      firstOffset: this.firstOffset(row),
      time: this.time(row),
    }
  }

  #packedRow(row: number): Row {
    return {
      segment: this.#packedAt(row, column.segment),
      position: this.#packedAt(row, column.position),
      length: this.#packedAt(row, column.length),
      headBytes: this.#packedAt(row, column.headBytes),
      count: this.#packedAt(row, column.count),
      feed: this.#packedAt(row, column.feed),
      firstOffset: this.firstOffset(row),
      time: this.time(row),
    }
  }

  firstOffset(row: number): number {
    if (row < this.#plain) return this.#packedAt(row, column.firstOffset)
    return this.#reals[(row - this.#plain) * reals] as number
  }

  time(row: number): number {
    if (row < this.#plain) return this.#packedAt(row, column.time)
    return this.#reals[(row - this.#plain) * reals + 1] as number
  }

  segment(row: number): number {
    if (row < this.#plain) return this.#packedAt(row, column.segment)
    return this.#words[(row - this.#plain) * words + segmentWord] as number
  }

  endOffset(row: number): number {
    if (row < this.#plain) return this.firstOffset(row) + this.#packedAt(row, column.count)
    return this.firstOffset(row) + ((this.#words[(row - this.#plain) * words + shapeWord] as number) & 0xffff)
  }

  /** Returns the row that contains `offset`, or the next row if the offset is in a gap, or `end` if none follows. */
  find(offset: number): number {
    let low = this.#plain
    let high = this.end
    if (this.#packed !== undefined && (low === high || offset < this.firstOffset(low))) {
      const page = this.#plain - this.#packed.length + this.#packed.pageStartOf(offset)
      low = Math.max(this.first, page)
      high = page + pageRows
    }
    return bisect(low, high, (row) => this.endOffset(row) <= offset)
  }

  push(row: Row): number {
    if (this.#mayPack && this.#plainLength >= plainMax) this.#pack()
    this.#reserve(1)
    this.length++
    this.#set(this.end - 1, row)
    return this.end - 1
  }

  insert(at: number, added: readonly Row[]): void {
    this.#unpackFor(at)
    this.#reserve(added.length)
    this.#move(at, at + added.length)
    this.length += added.length
    added.forEach((row, i) => {
      this.#set(at + i, row)
    })
  }

  remove(at: number): void {
    this.#unpackFor(at)
    this.#move(at + 1, at)
    this.length--
  }

  /** Replaces the rows from `begin` up to `end` with `kept`, which must not have more rows than that range. */
  replace(begin: number, end: number, kept: readonly Row[]): void {
    this.#unpackFor(begin)
    this.#move(end, begin + kept.length)
    this.length -= end - begin - kept.length
    for (const [i, row] of kept.entries()) this.#set(begin + i, row)
    this.#shrink()
  }

  /** Reduces the file positions of the rows from `from` up to `to` by `bytes`. */
  shift(from: number, to: number, bytes: number): void {
    this.#unpackFor(from)
    for (let row = from; row < to; row++) {
      const at = (row - this.#plain) * words + positionWord
      this.#words[at] = (this.#words[at] as number) - bytes
    }
  }

  dropBefore(row: number): void {
    if (row < this.#plain) this.#packed?.dropBefore(row - this.#plain + this.#packed.length)
    else {
      this.#move(row, this.#plain)
      this.#plain = row
      this.#packed = undefined
    }
    this.length -= row - this.first
    this.first = row
    this.#shrink()
  }

  #pack(): void {
    this.#packed ??= new PackedPages(columns)
    const values = new Float64Array(pageRows * columns.length)
    const end = this.#plain + plainMax / 2
    for (let row = this.#plain; row < end; ) {
      for (let at = 0; at < values.length; at += columns.length) {
        const { firstOffset, position, length, count, headBytes, feed, segment, time } = this.get(row++)
        values[at + column.firstOffset] = firstOffset
        values[at + column.position] = position
        values[at + column.length] = length
        values[at + column.count] = count
        values[at + column.headBytes] = headBytes
        values[at + column.feed] = feed
        values[at + column.segment] = segment
        values[at + column.time] = time
      }
      this.#packed.add(values)
    }
    this.#move(end, this.#plain)
    this.#plain = end
  }

  /** Makes all rows plain if `row` is packed, so that the caller can change the rows from there on. */
  #unpackFor(row: number): void {
    if (row >= this.#plain) return
    const plain = new Rows()
    plain.#mayPack = false
    plain.#reserve(this.length)
    for (let at = this.first; at < this.end; at++) plain.push(this.get(at))
    this.#words = plain.#words
    this.#reals = plain.#reals
    this.#plain = this.first
    this.#packed = undefined
    this.#mayPack = false
  }

  #shrink(): void {
    const spare = this.#reals.length / reals - this.#plainLength
    if (spare > this.#plainLength + 64) this.#resize(this.#plainLength)
  }

  #move(from: number, to: number): void {
    this.#words.copyWithin((to - this.#plain) * words, (from - this.#plain) * words, this.#plainLength * words)
    this.#reals.copyWithin((to - this.#plain) * reals, (from - this.#plain) * reals, this.#plainLength * reals)
  }

  #set(row: number, value: Row): void {
    const at = (row - this.#plain) * words
    this.#words[at + segmentWord] = value.segment
    this.#words[at + positionWord] = value.position
    this.#words[at + lengthWord] = value.length
    this.#words[at + shapeWord] = value.headBytes * 65_536 + value.count
    this.#words[at + feedWord] = value.feed
    this.#reals[(row - this.#plain) * reals] = value.firstOffset
    this.#reals[(row - this.#plain) * reals + 1] = value.time
  }

  #reserve(more: number): void {
    const room = this.#reals.length / reals
    const needed = this.#plainLength + more
    if (needed > room) this.#resize(Math.max(roomMin, needed, Math.ceil(room * 1.5)))
  }

  #resize(room: number): void {
    const [oldWords, oldReals] = [this.#words, this.#reals]
    this.#words = new Uint32Array(room * words)
    this.#words.set(oldWords.subarray(0, this.#plainLength * words))
    this.#reals = new Float64Array(room * reals)
    this.#reals.set(oldReals.subarray(0, this.#plainLength * reals))
  }
}
