/** The batches that wait for their commit. Within a term, they arrive and commit in order. */
import { bisect } from '../../../base/wire/bisect.ts'
import { getOrAdd } from '../../../base/wire/maps.ts'
import type { Position } from '../consensus/position.ts'

interface Line<T> {
  batches: (T | undefined)[]
  /** The batches before this place are taken. */
  first: number
}

export class Uncommitted<T extends Position> {
  readonly #terms = new Map<number, Line<T>>()

  add(batch: T): void {
    getOrAdd(this.#terms, batch.term, () => ({ batches: [], first: 0 })).batches.push(batch)
  }

  get({ term, seq }: Position): T | undefined {
    const { batches = [], first = 0 } = this.#terms.get(term) ?? {}
    const batch = batches[bisect(first, batches.length, (at) => (batches[at] as T).seq < seq)]
    return batch?.seq === seq ? batch : undefined
  }

  /** Removes the batch, which must be the oldest of its term, if there is such a batch. */
  take({ term, seq }: Position): T | undefined {
    const line = this.#terms.get(term)
    const batch = line?.batches[line.first]
    if (line === undefined || batch?.seq !== seq) return undefined
    line.batches[line.first++] = undefined
    if (2 * line.first >= line.batches.length + 16) {
      line.batches = line.batches.slice(line.first)
      line.first = 0
    }
    return batch
  }

  dropBefore(term: number): void {
    for (const each of this.#terms.keys()) if (each < term) this.#terms.delete(each)
  }
}
