/**
 * Thinning removes batches from a finished segment anywhere in a log. The remaining batches keep their offsets.
 * See docs/internals/store.md, "Thinning".
 */
import { limits } from '../../base/limits.ts'
import type { DiskFile } from '../../base/ports.ts'
import { removeSaved } from './damage.ts'
import type { FeedIndex } from './feed-index.ts'
import type { FeedState } from './feed-state.ts'
import { copyPathOf, indexPathOf, originalPathOf } from './folder.ts'
import { endFrame, fileHeader, fileHeaderBytes, frameHeaderBytes, isEndFrame, isFileHeader } from './frame.ts'
import type { LogIndex } from './log-index.ts'
import type { LogParts } from './log-parts.ts'
import { isDiskFull } from './log-tail.ts'
import type { Row } from './rows.ts'
import type { Segment } from './segment.ts'
import { type ByteRange, copyRanges } from './segment-cut.ts'
import { dropIndex } from './segment-index.ts'
import { floorsOf, removeSegment } from './segment-removal.ts'

export interface ThinningParts extends LogParts {
  logIndex: LogIndex
  feedState: FeedState
}

interface Plan {
  kept: Row[]
  removed: Set<number>
  /** The new floor of each feed that loses batches: the number of its last removed batch, plus 1. */
  floors: Map<FeedIndex, number>
}

/** Thins the segment. Does nothing if that would free less than half of it, or if it is waiting for a repair. */
export async function thinSegment(
  parts: ThinningParts,
  segment: Segment,
  isRemovable: (offset: number) => boolean,
): Promise<void> {
  const { logIndex, feedState } = parts
  if (segment.path !== originalPathOf(segment.path)) return copyBack(parts, segment)
  const previous = logIndex.segments[logIndex.segments.indexOf(segment) - 1]
  if (logIndex.regions.some((region) => region.segment === segment || region.segment === previous)) return
  const { kept, removed, floors } = planOf(logIndex, segment, isRemovable)
  if (kept.reduce((sum, { length }) => sum + length, 0) > (segment.bytes - fileHeaderBytes) / 2) return
  if (kept.length > 0 && removed.size === 0) return
  // Store the floors first, so that the removed batches do not look lost after a crash.
  for (const [feed, floor] of floors) feed.keepBelow(floor)
  const storeFloors = () => feedState.setStarts(floorsOf([...floors.keys()]), { isSynced: true })
  if (kept.length > 0) {
    await storeFloors()
    const thinned = await writeCopy(parts, segment, kept)
    logIndex.thin(segment, removed, thinned)
    await copyBack(parts, thinned)
  } else {
    // On a full disk, these two writes can succeed only after the segment is removed, so they are repeated then.
    const isStored = await unlessFull(storeFloors)
    const isEnded = await unlessFull(() => addEndFrame(parts, previous))
    logIndex.thin(segment, removed, undefined)
    await removeSegment(parts, segment.path)
    if (!isStored) await storeFloors()
    if (!isEnded) await addEndFrame(parts, previous)
  }
  await removeSaved(parts.disk, parts.folder, segment)
  await feedState.deleteStarts(logIndex.forgetEmptied(limits.emptiedFeedsMax))
}

/**
 * Recovers from interrupted thinning. A complete copy replaces its segment, and an incomplete copy is removed. Call it
 * before loading the log.
 */
export async function finishThinning(parts: LogParts, path: string): Promise<void> {
  const copy = copyPathOf(path)
  const header = new Uint8Array(fileHeaderBytes)
  await parts.files.use(copy, (file) => file.read(header, 0))
  if (isFileHeader(header)) await overwrite(parts, path, await parts.files.use(copy, (file) => file.size()))
  await removeCopy(parts, path)
}

function planOf(logIndex: LogIndex, segment: Segment, isRemovable: (offset: number) => boolean): Plan {
  const { rows } = logIndex
  const [begin, end] = logIndex.rowsOf(segment)
  const removed = new Set<number>()
  for (let row = begin; row < end; row++) if (isRemovable(rows.firstOffset(row))) removed.add(row)
  const floors = new Map<FeedIndex, number>()
  for (const feed of new Set(Array.from(removed, (row) => logIndex.feedOfRow(row)))) {
    // Keep a feed's newest batch while any of its other batches remain. Friends compare feeds by their newest batch, so
    // a new peer must be able to fetch it.
    const newest = feed.row(feed.last)
    if (newest !== undefined && removed.has(newest) && feed.hasRow((row) => !removed.has(row))) removed.delete(newest)
    feed.forEachIn(begin, end, (row, seq) => {
      if (removed.has(row)) floors.set(feed, seq + 1)
    })
  }
  const kept: Row[] = []
  for (let row = begin; row < end; row++) if (!removed.has(row)) kept.push(rows.get(row))
  return { kept, removed, floors }
}

/** Writes the kept batches to the copy. The file header is written last, because it marks the copy as complete. */
async function writeCopy(parts: LogParts, segment: Segment, kept: readonly Row[]): Promise<Segment> {
  const { files } = parts
  const path = copyPathOf(segment.path)
  const { firstOffset, count } = kept.at(-1) as Row
  const ranges = kept.map(({ position, length }): ByteRange => [position, position + length])
  const write = async (from: DiskFile, to: DiskFile) => {
    await to.truncate(0)
    const bytes = await writeEndFrame(to, await copyRanges(from, to, ranges), firstOffset + count)
    await to.write([fileHeader()], 0)
    await to.sync()
    return bytes
  }
  try {
    const bytes = await files.use(segment.path, (from) => files.use(path, (to) => write(from, to)))
    return { ...segment, path, bytes, hasIndex: false }
  } catch (error) {
    await removeCopy(parts, segment.path)
    throw error
  }
}

/** Rewrites the segment's file from the thinned copy. Readers use the copy until that has finished. */
async function copyBack(parts: LogParts, segment: Segment): Promise<void> {
  const path = originalPathOf(segment.path)
  await overwrite(parts, path, segment.bytes)
  Object.assign(segment, { path, hasIndex: false })
  await removeCopy(parts, path)
}

async function overwrite({ disk, files }: LogParts, path: string, bytes: number): Promise<void> {
  await dropIndex(disk, { path })
  // Create a new file instead of overwriting in place, because a backup may still be reading the old file.
  await removeSegment({ disk, files }, path)
  await files.use(path, async (to) => {
    await to.write([fileHeader()], 0)
    await files.use(copyPathOf(path), (from) => copyRanges(from, to, [[fileHeaderBytes, bytes]]))
    await to.truncate(bytes)
    await to.sync()
  })
}

async function removeCopy({ disk, files }: LogParts, path: string): Promise<void> {
  const copy = copyPathOf(path)
  await files.close(copy)
  await disk.remove(indexPathOf(copy))
  await disk.remove(copy)
}

/** Appends an end frame. Without it, recovery would treat the missing offsets after this segment as damage. */
async function addEndFrame({ disk, files, logIndex }: ThinningParts, segment: Segment | undefined): Promise<void> {
  if (segment === undefined) return
  const last = new Uint8Array(frameHeaderBytes)
  const [begin, end] = logIndex.rowsOf(segment)
  const lastRow = end > begin ? logIndex.rows.get(end - 1) : undefined
  const hasRoomForFrame = segment.bytes - (lastRow ? lastRow.position + lastRow.length : fileHeaderBytes) >= last.length
  if (hasRoomForFrame) await files.use(segment.path, (file) => file.read(last, segment.bytes - last.length))
  if (isEndFrame(last)) return
  await dropIndex(disk, segment)
  segment.hasIndex = false
  const offset = lastRow ? lastRow.firstOffset + lastRow.count : segment.firstOffset
  segment.bytes = await files.use(segment.path, (file) => writeEndFrame(file, segment.bytes, offset))
}

/** Writes the end frame and syncs the file. Resolves with the file's new size. */
async function writeEndFrame(file: DiskFile, position: number, offset: number): Promise<number> {
  await file.write([endFrame(offset)], position)
  await file.truncate(position + frameHeaderBytes)
  await file.sync()
  return position + frameHeaderBytes
}

async function unlessFull(act: () => Promise<void>): Promise<boolean> {
  try {
    await act()
    return true
  } catch (error) {
    if (!isDiskFull(error)) throw error
    return false
  }
}
