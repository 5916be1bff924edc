/** Copies the intact rows of a damaged state database into a new one. */
import { limits } from '../../../base/limits.ts'
import type { StateChange, StateLevel, StateRange } from '../../../base/ports.ts'
import { firstKey, type Head, noDigests, sealed, unsealed } from './rows.ts'
import { pagesOf, unlessUnreadable } from './verify.ts'
import { RowWriter } from './writer.ts'

type Row = [key: string, value: Uint8Array]

export interface Salvage {
  /** The head of the damaged database, which says whether its migration had ended. */
  readonly head: Head | undefined
  /** The new head continues after this number. */
  readonly seq: number
  /** Returns the data that the new database gets for an intact row, if any. */
  keep(key: string, data: Uint8Array): Uint8Array | undefined
  readonly added: readonly Readonly<Row>[]
}

export async function salvage(from: StateLevel, to: StateLevel, { head, seq, keep, added }: Salvage): Promise<void> {
  const writer = new RowWriter(to, { head: { seq, digests: noDigests() }, changed: new Map(), notes: new Set() })
  const putOf = (key: string, data: Uint8Array): StateChange => ({ type: 'put', key, value: sealed(key, data) })
  const copy = ([key, value]: Row) => {
    const data = head?.checkedTo !== undefined && key > head.checkedTo ? value : unsealed(key, value)
    const kept = data && key >= firstKey ? keep(key, data) : undefined
    return kept === undefined ? [] : putOf(key, kept)
  }
  // A damaged key is out of order, and hides rows on one side from an iterator. The forward pass has the last word.
  for (const reverse of [true, false]) await readAll(from, reverse, (page) => writer.write(page.flatMap(copy), false))
  await writer.write(
    added.map(([key, data]) => putOf(key, data)),
    true,
  )
}

/** LevelDB skips an unreadable block, but fails at the end, and so drops the last page. That is read row by row. */
async function readAll(level: StateLevel, reverse: boolean, onPage: (page: Row[]) => Promise<void>): Promise<void> {
  let range: StateRange = { reverse }
  for (const size of [limits.statePageRows, 1]) {
    const pages = pagesOf(level, range, size)
    try {
      for (;;) {
        const next = await pages.next().catch(unlessUnreadable)
        if (next === undefined) break
        if (next.done) return
        await onPage(next.value)
        const last = next.value.findLast(([key, value]) => unsealed(key, value) !== undefined)?.[0]
        if (last !== undefined) range = reverse ? { reverse, lt: last } : { gt: last }
      }
    } finally {
      await pages.return(undefined)
    }
  }
}
