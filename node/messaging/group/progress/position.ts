import type { FeedId, GroupPosition } from '../../../base/types.ts'
import { Cursor } from '../../topic/cursor.ts'
import type { Start } from '../journal/message.ts'

interface BatchPlace {
  feed: FeedId
  seq: number
}

type LatestBy = (since: number) => number

/**
 * Converts the requested `position` into the point at which a group starts to consume. The callback `latest` is used
 * only for the position `'latest'`. The callback must move the given cursor past all existing records.
 */
export async function startAt(position: GroupPosition, latest: (cursor: Cursor) => Promise<void>): Promise<Start> {
  if (position === 'earliest') return { since: 0, skip: {} }
  if (position !== 'latest') return { since: Math.max(0, position.getTime()), skip: {} }
  const cursor = new Cursor()
  await latest(cursor)
  const { since, feeds } = cursor.state()
  const skip = Object.fromEntries(Object.entries(feeds).map(([feed, { skip }]) => [feed as FeedId, skip]))
  return { since, skip, latest: true }
}

/**
 * Returns a cut-off time for a batch. The group skips any record of the batch that was sent before that time.
 *
 * `skip` lists the feeds that existed when the group started, each with the number of the last batch to skip. For a
 * batch of such a feed, the result is `Infinity` (skip all records) or 0 (skip none). For any other batch, the result
 * is the group's start time.
 */
export function wantedSince({ since, skip, latest }: Start, { feed, seq }: BatchPlace, latestBy: LatestBy): number {
  const place = skip[feed]
  if (place === undefined) return latest ? latestBy(since) : since
  return seq <= place ? Number.POSITIVE_INFINITY : 0
}

export function isWanted(start: Start, record: BatchPlace & { time: number }, latestBy: LatestBy): boolean {
  return record.time >= wantedSince(start, record, latestBy)
}
