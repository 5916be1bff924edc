/** Determines, on any member, whether a delivered record is still within its visibility timeout. */

import type { FeedId, GroupSettings } from '../../../base/types.ts'
import type { SteadyClock } from '../../../storage/feed/steady.ts'
import type { Progress } from '../progress/progress.ts'
import type { Backlog } from './backlog.ts'

export interface VisibilityOptions {
  backlog: Backlog
  progress: Progress
  clock: SteadyClock
  loans: { heldUntil(feed: FeedId, index: number): number | undefined; readonly missedAt: number }
  /** The group's settings, which may change at any time. */
  settings: Readonly<Pick<GroupSettings, 'keepInFlight'>>
}

/** Whether the record is still within its visibility timeout or delay. Undefined if this member cannot know. */
export type IsInvisible = (slot: number, feed: FeedId, index: number) => boolean | undefined

/**
 * Returns a function that checks whether a record is invisible. The holder of the record's slot can always tell. Other
 * members can tell only if the group has `keepInFlight`, which makes the holder announce visibility timeouts.
 */
export function visibilityOf({ backlog, progress, clock, loans, settings }: VisibilityOptions): IsInvisible {
  return (slot, feed, index) => {
    const dueAt = backlog.dueAtOf(feed, index)
    if (dueAt !== undefined) return dueAt > clock.now()
    if (loans.heldUntil(feed, index) !== undefined) return true
    const isHeard = loans.missedAt < clock.of(progress.firstAttemptAt(slot, feed, index) ?? 0)
    return settings.keepInFlight && isHeard ? false : undefined
  }
}
