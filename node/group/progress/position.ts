import { Cursor } from '../../topic/cursor.ts'
import type { FeedId, GroupPosition } from '../../types.ts'
import type { Start } from '../journal/message.ts'

interface BatchPlace {
  feed: FeedId
  seq: number
}

type LatestBy = (since: number) => number

/**
 * Computes where a group starts to consume, from the requested position. For the position `'latest'`, the callback
 * `latest` must move the cursor past all existing records, as it does for a new subscription.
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
 * Returns a cut-off time for a batch. The group consumes the batch's records that were sent at or after that time.
 *
 * `skip` has the last batch to skip in each feed that existed when the group started. For such a feed, the result is
 * `Infinity` (consume nothing) or 0 (consume everything). For any other feed, it is the group's start time.
 */
export function wantedSince({ since, skip, latest }: Start, { feed, seq }: BatchPlace, latestBy: LatestBy): number {
  const place = skip[feed]
  if (place === undefined) return latest ? latestBy(since) : since
  return seq <= place ? Number.POSITIVE_INFINITY : 0
}

export function isWanted(start: Start, record: BatchPlace & { time: number }, latestBy: LatestBy): boolean {
  return record.time >= wantedSince(start, record, latestBy)
}
