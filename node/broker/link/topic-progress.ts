/** Finds which records of a topic a link has sent, and which records retention has removed before that. */
import { waitAtMost } from '../../base/async.ts'
import { limits } from '../../base/limits.ts'
import { expecting, operatingErrors } from '../../base/tasks.ts'
import type { FeedId, TopicName } from '../../base/types.ts'
import type { Cursor } from '../../messaging/topic/cursor.ts'
import { countDone, type DoneRanges, markAll, markDone } from '../../messaging/topic/done-ranges.ts'
import type { ForwardParts } from '../forward/parts.ts'
import type { Bookmark } from './bookmarks.ts'

/** Returns the number of records that this peer has removed from each feed. Compaction replaces what it removes. */
export async function removedIn({ placement, registry }: ForwardParts, topic: TopicName): Promise<Map<FeedId, number>> {
  const removed = new Map<FeedId, number>()
  const log = registry.settings(topic).compact === undefined ? placement.openedLog(topic) : undefined
  for (const [feed, { base, last, nextIndex }] of log?.feeds ?? []) {
    const count = base > last ? nextIndex : (await log?.head(feed, base))?.fields.firstIndex
    if (count) removed.set(feed, count)
  }
  return removed
}

/** The cursors are read only if records were removed, and are missing if that takes too long. */
export async function lossesOf(
  parts: ForwardParts,
  topic: TopicName,
): Promise<{ removed: Map<FeedId, number>; cursors: Map<string, Cursor> | undefined }> {
  const removed = await removedIn(parts, topic)
  if (removed.size === 0) return { removed, cursors: undefined }
  const reading = parts.topics.cursors(topic).catch(expecting(...operatingErrors))
  return { removed, cursors: await waitAtMost(parts.steady, limits.forwardSlowMs, reading) }
}

export function sentOf(cursor: Cursor | undefined, bookmark: Bookmark | undefined): Record<string, DoneRanges> {
  const sent: Record<string, DoneRanges> = {}
  for (const feeds of [bookmark?.sent, cursor?.state().feeds])
    for (const [feed, done] of Object.entries(feeds ?? {})) {
      sent[feed] ??= { low: 0, ranges: [] }
      markAll(sent[feed], done)
    }
  return sent
}

export function countMissed(removed: ReadonlyMap<FeedId, number>, cursor: Cursor, bookmark?: Bookmark): number {
  const sent = sentOf(cursor, bookmark)
  let missed = 0
  for (const [feed, count] of removed) {
    const done = sent[feed] ?? { low: 0, ranges: [] }
    markDone(done, 0, bookmark?.removed?.[feed] ?? 0)
    const before = countDone(done)
    markDone(done, 0, count)
    missed += countDone(done) - before
  }
  return missed
}
