/**
 * Keeps the old rows of a table in little memory. Neighbouring rows are similar, so a page stores only the difference
 * between each value and the value in the row before. All values must be safe integers that are not negative.
 *
 * page       = column …                (the last column comes first)
 * column     = (difference | zeros) …
 * difference = varint                  (the lowest bit of the first byte is the sign)
 * zeros      = 0x00 | count - 1        (one byte)
 *
 * A page is a Latin-1 string, because a typed array would cost another 200 bytes.
 */
import { bisect } from '../../base/wire/bisect.ts'
export const pageRows = 256

/**
 * One entry for each column. An entry can name a later column that predicts how the column grows: a position, for
 * example, grows by the length of the row before.
 */
export type Columns = readonly (number | undefined)[]

export class PackedPages {
  readonly #columns: Columns
  readonly #pages: string[] = []
  /** The value of the first column in each page's first row. */
  readonly #firsts: number[] = []
  /** The page that was read last, and its values. */
  #unpacked = -1
  #values: Float64Array | undefined

  constructor(columns: Columns) {
    this.#columns = columns
  }

  /** The number of rows. */
  get length(): number {
    return this.#pages.length * pageRows
  }

  get pages(): readonly string[] {
    return this.#pages
  }

  /** Appends a page. `values` has `pageRows` rows, one after another. */
  add(values: ArrayLike<number>): void {
    this.#pages.push(pack(values, this.#columns))
    this.#firsts.push(values[0] as number)
  }

  get(row: number, column: number): number {
    const page = Math.floor(row / pageRows)
    this.#values ??= new Float64Array(pageRows * this.#columns.length)
    if (page !== this.#unpacked) unpack(this.#pages[page] as string, this.#columns, this.#values)
    this.#unpacked = page
    return this.#values[(row % pageRows) * this.#columns.length + column] as number
  }

  set(row: number, column: number, value: number): void {
    if (this.get(row, column) === value) return
    const values = this.#values as Float64Array
    values[(row % pageRows) * this.#columns.length + column] = value
    this.#pages[this.#unpacked] = pack(values, this.#columns)
    this.#firsts[this.#unpacked] = values[0] as number
  }

  /** Returns the first row of the last page that begins at or below `value`. The first column must never decrease. */
  pageStartOf(value: number): number {
    return (bisect(1, this.#firsts.length, (page) => (this.#firsts[page] as number) <= value) - 1) * pageRows
  }

  /** Drops the pages that end at or before `row`. Returns the number of dropped rows. */
  dropBefore(row: number): number {
    const { length } = this.#pages.splice(0, Math.floor(row / pageRows))
    this.#firsts.splice(0, length)
    this.#unpacked = -1
    return length * pageRows
  }
}

/** A difference between two safe integers takes up to this many bytes. */
const differenceBytesMax = 8

/** Packs up to `pageRows` rows. */
export function pack(values: ArrayLike<number>, columns: Columns): string {
  const width = columns.length
  const bytes = Buffer.allocUnsafe(values.length * differenceBytesMax)
  let end = 0
  for (let column = width - 1; column >= 0; column--) {
    const step = columns[column]
    let [expected, zeros] = [0, 0]
    for (let at = 0; at < values.length; at += width) {
      const value = values[at + column] as number
      const difference = value - expected
      expected = step === undefined ? value : value + (values[at + step] as number)
      if (difference !== 0) {
        end = writeDifference(bytes, end, difference)
        zeros = 0
        continue
      }
      if (zeros === 0) end = bytes.writeUInt16LE(0, end)
      bytes[end - 1] = zeros++
    }
  }
  return bytes.toString('latin1', 0, end)
}

function writeDifference(bytes: Uint8Array, from: number, difference: number): number {
  const size = Math.abs(difference)
  let [at, byte, rest] = [from, (size % 64) * 2 + (difference < 0 ? 1 : 0), Math.floor(size / 64)]
  for (; rest > 0; rest = Math.floor(rest / 128)) {
    bytes[at++] = byte + 128
    byte = rest % 128
  }
  bytes[at] = byte
  return at + 1
}

/** Fills `values`, which must have the size of the packed rows. */
export function unpack(page: string, columns: Columns, values: Float64Array): void {
  const width = columns.length
  let next = 0
  for (let column = width - 1; column >= 0; column--) {
    const step = columns[column]
    let [expected, zeros] = [0, 0]
    for (let at = 0; at < values.length; at += width) {
      let value = expected
      if (zeros > 0) zeros--
      else {
        const first = page.charCodeAt(next++)
        let size = (first & 127) >>> 1
        if (first === 0) zeros = page.charCodeAt(next++)
        for (let byte = first, scale = 64; byte >= 128; scale *= 128) {
          byte = page.charCodeAt(next++)
          size += (byte & 127) * scale
        }
        value += first & 1 ? -size : size
      }
      values[at + column] = value
      expected = step === undefined ? value : value + (values[at + step] as number)
    }
  }
}
