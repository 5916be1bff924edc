/** Where a group starts to read its topic. */

import { limits } from '../../../base/limits.ts'
import type { FeedId } from '../../../base/types/common.ts'
import type { GroupPosition } from '../../../base/types/group.ts'
import { Cursor } from '../../topic/cursor.ts'

export interface Start {
  /** In a feed that `skip` does not list, the group starts at this time. */
  readonly since: number
  /** For each listed feed, the group starts after this batch. */
  readonly skip: Readonly<Record<FeedId, number>>
  /** Set if `since` came from a peer's clock, and not from the user. We must then allow for clock skew. */
  readonly latest?: true | undefined
}

/** `latest` must move the given cursor past all existing records. */
export async function startAt(position: GroupPosition, latest: (cursor: Cursor) => Promise<void>): Promise<Start> {
  if (position === 'earliest') return { since: 0, skip: {} }
  if (position !== 'latest') return { since: Math.max(0, position.getTime()), skip: {} }
  const cursor = new Cursor()
  await latest(cursor)
  const { since, feeds } = cursor.state()
  const listed = Object.entries(feeds).slice(-limits.groupStartFeedsMax)
  return { since, skip: Object.fromEntries(listed.map(([feed, { skip }]) => [feed, skip])), latest: true }
}

/** Returns the time before which the group skips the records of a batch. */
export function wantedSince(
  { since, skip, latest }: Start,
  { feed, seq }: { feed: FeedId; seq: number },
  latestBy: (since: number) => number,
): number {
  const place = skip[feed]
  if (place === undefined) return latest ? latestBy(since) : since
  return seq <= place ? Number.POSITIVE_INFINITY : 0
}

/** Returns a start that includes each record which one of two starts includes. */
export function earlierOf(one: Start, other: Start): Start {
  const [early, late] = one.since <= other.since ? [one, other] : [other, one]
  const skip: Record<FeedId, number> = early.since === late.since ? { ...late.skip } : {}
  for (const [feed, seq] of Object.entries(early.skip) as [FeedId, number][])
    skip[feed] = Math.min(seq, late.skip[feed] ?? seq)
  return { since: early.since, skip, latest: early.latest ?? late.latest }
}
