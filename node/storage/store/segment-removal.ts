/** Removes expired records from a log. Only whole segments are removed, so no file has to be rewritten. */
import { limits } from '../../base/limits.ts'
import { diskErrors, expecting } from '../../base/tasks.ts'
import type { FeedId } from '../../base/types.ts'
import { removeSaved } from './damage.ts'
import type { FeedIndex } from './feed-index.ts'
import type { FeedStart, FeedState } from './feed-state.ts'
import { indexPathOf, originalPathOf } from './folder.ts'
import type { LogIndex } from './log-index.ts'
import type { LogParts } from './log-parts.ts'
import { storageError } from './log-tail.ts'
import type { Segment } from './segment.ts'
import type { RetentionRule } from './topic-log.ts'

/**
 * Returns the time from which a segment's age counts: the publisher's timestamp of its newest record. While that
 * timestamp is in the future, the arrival time is used instead. If the timestamp has passed since, it is trusted,
 * because our own clock may have been behind on arrival, as on a machine that boots without a clock battery.
 */
function timeOf({ newest, latest }: Segment, now: number): number {
  return latest <= now ? latest : newest
}

function isOld({ regions }: LogIndex, segment: Segment, maxAgeMs: number, now: number): boolean {
  // A damaged segment never expires: the damaged region may hold the newest records, and may still be repaired.
  const isDamaged = regions.some((region) => region.segment === segment)
  return !isDamaged && timeOf(segment, now) < now - maxAgeMs
}

/** Whether the last segment has expired. The caller must start a new segment before the last one can be removed. */
export function isLastSegmentExpired(logIndex: LogIndex, maxAgeMs: number, now: number): boolean {
  const last = logIndex.segments.at(-1)
  return last !== undefined && last.firstOffset < logIndex.endOffset && isOld(logIndex, last, maxAgeMs, now)
}

/**
 * Resets segment times that are in the future because our clock was ahead when the batches arrived. Otherwise such a
 * segment, and all later segments, would be kept until that future time.
 */
export function correctFutureTimes({ segments }: LogIndex, now: number): void {
  for (const segment of segments) if (segment.newest > now) Object.assign(segment, { newest: now, latest: now })
}

export function countRemovable(logIndex: LogIndex, rule: RetentionRule, now: number): number {
  const {
    maxAgeMs = Number.POSITIVE_INFINITY,
    maxBytes = Number.POSITIVE_INFINITY,
    maxRecords = Number.POSITIVE_INFINITY,
    beforeOffset,
    keepFrom = logIndex.endOffset,
  } = rule
  const { segments } = logIndex
  let { bytes, records } = logIndex
  let count = 0
  for (const [i, segment] of segments.slice(0, -1).entries()) {
    const end = (segments[i + 1] as Segment).firstOffset
    const own = end - segment.firstOffset
    if (end > keepFrom) break
    const past = beforeOffset !== undefined && end <= beforeOffset
    if (!isOld(logIndex, segment, maxAgeMs, now) && !past && bytes <= maxBytes && records - own < maxRecords) break
    bytes -= segment.bytes
    records -= own
    count++
  }
  return count
}

/**
 * Removes the oldest `count` segments. The feeds' new floors are stored first, so a crash in between merely leaves the
 * segments in place. If that write fails, as on a full disk, it is repeated after the removal.
 */
export async function dropSegments(
  { disk, files, folder }: LogParts,
  logIndex: LogIndex,
  marks: FeedState,
  count: number,
): Promise<void> {
  const dropped = logIndex.segments.slice(0, count)
  const floors = floorsOf(logIndex.dropSegments(count))
  const forgotten = logIndex.forgetEmptied(limits.emptiedFeedsMax)
  const mark = async () => {
    await marks.setStarts(floors, { isSynced: true })
    await marks.deleteStarts(forgotten)
  }
  try {
    const isMarked = await mark().then(() => true, expecting(...diskErrors))
    for (const segment of dropped) {
      await removeSegment({ disk, files }, segment.path)
      await removeSaved(disk, folder, segment)
    }
    if (!isMarked) await mark()
  } catch (error) {
    throw storageError(error, folder)
  }
}

export function floorsOf(feeds: readonly FeedIndex[]): [FeedId, FeedStart][] {
  return feeds.map(({ id, floor, last, hash, nextIndex, author, started }) => {
    const tip = floor > last ? Buffer.from(hash).toString('hex') : ''
    return [id, { floor, hash: tip, nextIndex, author, started }]
  })
}

export async function removeSegment({ disk, files }: Pick<LogParts, 'disk' | 'files'>, path: string): Promise<void> {
  // Close the file first, because a pending open after the removal would create an empty file.
  await files.close(path)
  await disk.remove(indexPathOf(path))
  await disk.remove(path)
  if (path !== originalPathOf(path)) await removeSegment({ disk, files }, originalPathOf(path))
}
