/**
 * Cuts deleted batches off the start of a log's first segment. The remaining batches are copied to a new segment file
 * and keep their offsets.
 *
 * While both files exist, the state database has the entry `cut/<topic>` with the first offset of the new file. After a
 * crash in that period, the old file is still intact, so the next start removes the new file.
 */
import type { DiskFile, StateDb } from '../../base/ports.ts'
import { type FeedState, synced } from './feed-state.ts'
import { segmentPath, segmentsOf } from './folder.ts'
import { fileHeader, fileHeaderBytes } from './frame.ts'
import type { LogIndex } from './log-index.ts'
import type { LogParts } from './log-parts.ts'
import { storageError } from './log-tail.ts'
import type { Segment } from './segment.ts'
import { floorsOf, removeSegment } from './segment-removal.ts'

const pieceBytes = 4 * 2 ** 20

export type ByteRange = readonly [begin: number, end: number]

/** `offset` is the offset of the first batch to keep. */
export async function cutFirstSegment(
  parts: LogParts,
  logIndex: LogIndex,
  marks: FeedState,
  offset: number,
): Promise<void> {
  const { folder, files, state } = parts
  const first = logIndex.segments[0] as Segment
  // Do not cut a damaged segment. A damaged region refers to a position in this file, and may still be repaired.
  if (logIndex.regions.some(({ segment }) => segment === first)) return
  const path = segmentPath(folder, offset)
  const { position } = logIndex.rows.get(logIndex.rows.find(offset))
  const mark = markOf(parts)
  try {
    await state.batch([{ type: 'put', key: mark, value: Buffer.from(String(offset)) }], synced)
    await files.use(first.path, (from) => files.use(path, (to) => copy(from, to, [position, first.bytes])))
    const bytes = fileHeaderBytes + first.bytes - position
    const row = logIndex.rows.find(offset)
    const touched = logIndex.cutFirst(row, { ...first, path, firstOffset: offset, bytes, hasIndex: false })
    await marks.setStarts(floorsOf(touched), { isSynced: true })
    await removeSegment(parts, first.path)
    await state.del(mark)
  } catch (error) {
    throw storageError(error, folder)
  }
}

export async function removeUnfinishedCut(parts: LogParts): Promise<void> {
  const { state, disk, folder } = parts
  const mark = markOf(parts)
  const value = await (state as StateDb).get(mark)
  if (value === undefined) return
  const offset = Number(Buffer.from(value).toString())
  const isOldThere = (await segmentsOf(disk, folder)).some(({ firstOffset }) => firstOffset < offset)
  if (isOldThere) await removeSegment(parts, segmentPath(folder, offset))
  await state.del(mark)
}

function markOf({ topic }: LogParts): string {
  return `cut/${topic}`
}

async function copy(from: DiskFile, to: DiskFile, range: ByteRange): Promise<void> {
  await to.truncate(0)
  await to.write([fileHeader()], 0)
  await copyRanges(from, to, [range])
}

/** Copies the byte ranges contiguously into `to`, after its file header. Resolves with the end position in `to`. */
export async function copyRanges(from: DiskFile, to: DiskFile, ranges: readonly ByteRange[]): Promise<number> {
  let [written, end] = [fileHeaderBytes, fileHeaderBytes]
  const pieces: Uint8Array[] = []
  const flush = async () => {
    if (pieces.length > 0) await to.write(pieces.splice(0), written)
    written = end
  }
  for (const [begin, until] of ranges)
    for (let at = begin; at < until; at += pieceBytes) {
      // If the source file is too short, the missing bytes stay zero and are detected as damage when they are read.
      const piece = new Uint8Array(Math.min(pieceBytes, until - at))
      await from.read(piece, at)
      pieces.push(piece)
      end += piece.length
      if (end - written >= pieceBytes) await flush()
    }
  await flush()
  return end
}
