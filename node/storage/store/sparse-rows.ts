/** The rows of batches that remain in a feed although later batches were removed, sorted by batch number. */
import { bisect } from '../../base/wire/bisect.ts'
export interface SparseRow {
  readonly seq: number
  /** Undefined while the batch is lost to damage. */
  row: number | undefined
}

export class SparseRows {
  #entries: SparseRow[] = []
  #missingCount = 0

  get entries(): readonly Readonly<SparseRow>[] {
    return this.#entries
  }

  get hasMissing(): boolean {
    return this.#missingCount > 0
  }

  get(seq: number): Readonly<SparseRow> | undefined {
    const entry = this.firstFrom(seq)
    return entry?.seq === seq ? entry : undefined
  }

  firstFrom(seq: number): Readonly<SparseRow> | undefined {
    return this.#entries[this.#indexOf(seq)]
  }

  set(seq: number, row: number | undefined): void {
    const at = this.#indexOf(seq)
    const known = this.#entries[at]?.seq === seq ? this.#entries[at] : undefined
    if (known !== undefined && known.row === undefined) this.#missingCount--
    if (row === undefined) this.#missingCount++
    this.#entries.splice(at, known === undefined ? 0 : 1, { seq, row })
  }

  /** Maps every row through `rowOf`, and removes the batches for which it returns undefined. */
  renumber(rowOf: (row: number) => number | undefined): void {
    this.#entries = this.#entries.filter((entry) => {
      if (entry.row === undefined) return true
      entry.row = rowOf(entry.row)
      return entry.row !== undefined
    })
  }

  /** Stops tracking lost batches with numbers below `before`, so that they are no longer repaired. */
  forgetMissing(before: number): void {
    if (!this.hasMissing) return
    const kept = this.#entries.filter(({ seq, row }) => row !== undefined || seq >= before)
    this.#missingCount -= this.#entries.length - kept.length
    this.#entries = kept
  }

  #indexOf(seq: number): number {
    return bisect(0, this.#entries.length, (at) => (this.#entries[at] as SparseRow).seq < seq)
  }
}
