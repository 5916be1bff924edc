/**
 * Removes batches from a finished segment anywhere in a log. The other batches keep their offsets.
 * See docs/architecture/store.md, "Thinning".
 */
import { limits } from '../limits.ts'
import type { DiskFile } from '../ports.ts'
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
  /** For each feed that loses batches, the number behind the last batch that it loses. */
  floors: Map<FeedIndex, number>
}

/** Does nothing unless at least half of the segment's bytes go, or while the segment waits for a repair. */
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
  // Stored first: after a crash, the removed batches must not look like lost batches.
  for (const [feed, floor] of floors) feed.keepBelow(floor)
  const storeFloors = () => feedState.setStarts(floorsOf([...floors.keys()]), { isSynced: true })
  if (kept.length > 0) {
    await storeFloors()
    const thinned = await writeCopy(parts, segment, kept)
    logIndex.thin(segment, removed, thinned)
    await copyBack(parts, thinned)
  } else {
    // A full disk has room again only when the segment is gone.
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

/** Call this before a log is opened. A complete copy replaces its segment; an incomplete copy is removed. */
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
    // Friends compare the newest batches of feeds, so a newcomer must be able to fetch that batch too.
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

/** The file header is written last: it marks the copy as complete. */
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

/** Readers use the copy until the segment's own file has the same content. */
async function copyBack(parts: LogParts, segment: Segment): Promise<void> {
  const path = originalPathOf(segment.path)
  await overwrite(parts, path, segment.bytes)
  Object.assign(segment, { path, hasIndex: false })
  await removeCopy(parts, path)
}

async function overwrite({ disk, files }: LogParts, path: string, bytes: number): Promise<void> {
  await dropIndex(disk, { path })
  // A new file, because a backup may still read the old one.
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

/** Without an end frame, the offsets between this segment and the next would count as damage. */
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

/** Resolves with the size of the file, which is synced. */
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
