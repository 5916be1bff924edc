/** The rows of a simulated peer's state database, and the ways in which LevelDB's files lose them. */
import { headKey, jsonIn, sincePrefix } from '../../node/streams.ts'
import type { Rng } from './random.ts'

export type StateRow = [key: string, value: Uint8Array]
/** The values that one batch has replaced. */
export type Undo = [key: string, value: Uint8Array | undefined][]

/**
 * `flip` changes a bit of a row, `drop` loses adjacent rows as a damaged block does, `tail` loses the last batches, and
 * `delete` removes the whole directory.
 */
export const stateDamages = ['flip', 'drop', 'tail', 'delete'] as const
export type StateDamage = (typeof stateDamages)[number]

export const undosMax = 200

/** Returns the rows after the damage, and whether a peer can tell the damage from a power cut. */
export function damaged(
  rows: readonly StateRow[],
  undos: readonly Undo[],
  how: StateDamage,
  random: Rng,
): { rows: StateRow[]; isEvident: boolean } {
  if (how === 'delete' || rows.length === 0) return { rows: [], isEvident: rows.length > 0 }
  if (how === 'tail') return { rows: undone(rows, undos.slice(-random.int(1, undosMax))), isEvident: false }
  const at = random.int(0, rows.length - 1)
  if (how === 'flip') return { rows: rows.with(at, flipped(rows[at] as StateRow, random)), isEvident: true }
  const left = [...rows]
  const lost = left.splice(at, random.int(1, 30))
  const notes = rows.filter(([key]) => key.startsWith(sincePrefix))
  const unsynced = new Set(notes.flatMap((note) => jsonIn<[string][]>(...note)?.map(([key]) => key) ?? []))
  const isSynced = ([key]: StateRow) => key === headKey || !(unsynced.has(key) || key.startsWith(sincePrefix))
  return { rows: left, isEvident: lost.some(isSynced) }
}

/** A key keeps its highest bits, so that it remains a text. */
function flipped([key, value]: StateRow, random: Rng): StateRow {
  const bytes = Buffer.concat([Buffer.from(key), value])
  const [keyBytes, at] = [bytes.length - value.length, random.int(0, bytes.length - 1)]
  bytes[at] = (bytes[at] as number) ^ (1 << random.int(0, at < keyBytes ? 5 : 7))
  return [bytes.toString('utf8', 0, keyBytes), bytes.subarray(keyBytes)]
}

function undone(rows: readonly StateRow[], undos: readonly Undo[]): StateRow[] {
  const values = new Map(rows)
  for (const [key, value] of undos.toReversed().flat()) {
    if (value === undefined) values.delete(key)
    else values.set(key, value)
  }
  return [...values]
}
