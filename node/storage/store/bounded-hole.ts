import type { FeedIndex } from './feed-index.ts'
import type { Rows } from './rows.ts'
import type { DamagedRegion } from './segment.ts'
import type { Hole } from './topic-log.ts'

/** A hole (a run of missing batches in a feed), with the log offsets of the feed's batches before and after it. */
export interface BoundedHole extends Hole {
  offsetBefore: number
  offsetAfter: number
}

export function boundHoles(feeds: Iterable<FeedIndex>, rows: Rows): BoundedHole[] {
  const bounded: BoundedHole[] = []
  for (const feed of feeds) {
    for (const hole of feed.holes()) {
      const offsetBefore = offsetOf(rows, feed.row(hole.first - 1)) ?? -1
      const offsetAfter = offsetOf(rows, feed.row(hole.last + 1)) ?? Number.POSITIVE_INFINITY
      bounded.push({ ...hole, offsetBefore, offsetAfter })
    }
  }
  return bounded.sort((a, b) => a.offsetAfter - b.offsetAfter)
}

export function mayHaveHeld(
  { offset, batch }: DamagedRegion,
  { feed, first, last, offsetBefore, offsetAfter }: BoundedHole,
): boolean {
  if (batch !== undefined) return batch.feed === feed && first <= batch.seq && batch.seq <= last
  return offsetBefore < offset && offset < offsetAfter
}

function offsetOf(rows: Rows, row: number | undefined): number | undefined {
  return row === undefined ? undefined : rows.firstOffset(row)
}
