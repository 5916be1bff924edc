/** Tells the other judges which records and groups were deleted on purpose, so that they do not report a violation. */

import type { History, Publication } from '../history.ts'
import type { DeleterPlan } from '../plan.ts'
import { entryOf } from '../workload/deletion/history.ts'

/**
 * Returns whether a deletion of the topic may have removed the record:
 *
 * - If the publisher already knew of the deletion, the record must survive.
 * - Otherwise, the record is removed unless the timestamp of its batch is later than the deletion.
 * - If no other peer received the batch, its timestamp is unknown. The batch may be older than the deletion, or from
 *   the same millisecond, so the record may have been removed.
 */
export function isDeleted(history: History, { topic, peer, at, outcome }: Publication): boolean {
  const { deletions, peerNotes } = history
  const name = entryOf({ topic })
  const upTo = deletions.timeOf(name)
  if (upTo === 0) return false
  // A peer that loses its disk forgets the deletions that it knew of.
  const since = peerNotes.findLast((note) => note.peer === peer && note.what === 'lost' && note.at <= at)?.at ?? 0
  const knew = deletions.learned.some(
    (known) =>
      known.peer === peer &&
      known.at >= since &&
      known.at < at &&
      known.entry.name === name &&
      known.entry.time >= upTo,
  )
  if (knew) return false
  const isPlaced = outcome?.type === 'confirmed' || outcome?.type === 'stored'
  const time = isPlaced ? deletions.sealedAt(outcome.feed, outcome.seq) : undefined
  return time === undefined || time <= upTo
}

/**
 * Returns one period for each deletion of the topic, or of the given group or subscription. The period lasts from when
 * the first peer learned of the deletion until the last peer did. During that period, some peers still used the deleted
 * object.
 */
export function deletionsOf({ deletions }: History, part: Omit<DeleterPlan, 'peer' | 'atMs'>): Span[] {
  const names = new Set([entryOf(part), entryOf({ topic: part.topic })])
  const spans = new Map<string, Span>()
  for (const { entry, at } of deletions.learned) {
    if (!names.has(entry.name)) continue
    const key = `${entry.name} ${entry.time}`
    const { from } = spans.get(key) ?? { from: at }
    spans.set(key, { from, to: at })
  }
  return [...spans.values()]
}

/** Returns whether a deletion of `part` or of its topic was spreading among the peers between `since` and `by`. */
export function wasDeleted(
  history: History,
  part: Omit<DeleterPlan, 'peer' | 'atMs'>,
  since: number,
  by: number,
): boolean {
  return deletionsOf(history, part).some(({ from, to }) => from <= by && to >= since)
}

interface Span {
  from: number
  to: number
}
