/** Holds batches that were refetched for the holes of a log, until their damaged region can be rewritten. */
import type { FeedId } from '../../base/types.ts'
import type { Batch } from '../../base/wire/head.ts'
import { frameBytes } from './frame.ts'
import type { Hole } from './topic-log.ts'

export class FeedRepairs extends Map<number, Batch> {
  readonly startedAt: number

  constructor(since: number) {
    super()
    this.startedAt = since
  }

  numbers(): number[] {
    return [...this.keys()].sort((a, b) => a - b)
  }
}

export class RepairBuffer {
  readonly feeds = new Map<FeedId, FeedRepairs>()

  get bytes(): number {
    let bytes = 0
    for (const repairs of this.feeds.values()) for (const batch of repairs.values()) bytes += frameBytes(batch)
    return bytes
  }

  get(feed: FeedId, seq: number): Batch | undefined {
    return this.feeds.get(feed)?.get(seq)
  }

  add(batches: readonly Batch[], now: number): void {
    for (const batch of batches) {
      const { feed, fields: head } = batch.head
      const repairs = this.feeds.get(feed) ?? new FeedRepairs(now)
      this.feeds.set(feed, repairs.set(head.seq, batch))
    }
  }

  drop(batches: readonly Batch[]): void {
    for (const { head } of batches) {
      const repairs = this.feeds.get(head.feed)
      repairs?.delete(head.fields.seq)
      if (repairs?.size === 0) this.feeds.delete(head.feed)
    }
  }

  missingOf(hole: Hole): Hole[] {
    const { feed, first, last } = hole
    const repairs = this.feeds.get(feed)
    if (repairs === undefined) return [hole]
    const holes: Hole[] = []
    let from = first
    for (const seq of repairs.numbers().filter((seq) => seq >= first && seq <= last)) {
      if (seq > from) holes.push({ feed, first: from, last: seq - 1 })
      from = seq + 1
    }
    if (from <= last) holes.push({ feed, first: from, last })
    return holes
  }
}
