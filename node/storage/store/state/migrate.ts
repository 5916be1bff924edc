/**
 * Adds checksums to the state database of an earlier format. Each batch also writes how far the migration has come, so
 * that the next start continues after a kill.
 */
import { limits } from '../../../base/limits.ts'
import type { Disk, StateChange, StateLevel } from '../../../base/ports.ts'
import { markFolder } from '../folder.ts'
import { addWeight, firstKey, type Head, headKey, jsonRow, noDigests, sealed, weightOf } from './rows.ts'
import { pagesOf } from './verify.ts'

export const unmigrated: Head = { seq: 0, digests: noDigests(), checkedTo: firstKey }

/**
 * Earlier releases ignore the head, but would misread the checksums. The head therefore comes first, then the file
 * `format`, and then the rows.
 */
export async function migrate(level: StateLevel, disk: Disk, from: Head = unmigrated): Promise<Head> {
  const save = (rows: StateChange[], head: Head) => level.batch([...rows, jsonRow(headKey, head)], { sync: true })
  if (from === unmigrated) await save([], from)
  await markFolder(disk)
  // The kept files would double the space that the migration needs.
  await level.files?.release()
  let head = from
  while (head.checkedTo !== undefined) {
    const rows = await sealedAfter(level, head.checkedTo)
    const digests = { ...head.digests }
    for (const { key, value } of rows) addWeight(digests, key, weightOf(value))
    head = { seq: head.seq + 1, digests, checkedTo: rows.at(-1)?.key }
    await save(rows, head)
  }
  return head
}

/** Each batch has its own iterator, because an open iterator keeps the replaced values on disk. */
async function sealedAfter(level: StateLevel, after: string): Promise<(StateChange & { type: 'put' })[]> {
  const rows: (StateChange & { type: 'put' })[] = []
  let bytes = 0
  for await (const page of pagesOf(level, { gt: after }, limits.statePageRows)) {
    for (const [key, data] of page) {
      rows.push({ type: 'put', key, value: sealed(key, data) })
      bytes += key.length + data.length
    }
    if (bytes >= limits.stateBatchBytes) break
  }
  return rows
}
