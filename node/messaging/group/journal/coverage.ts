/**
 * Tracks which control messages this member knows, either because it has read them or because a snapshot covers them.
 * The file is pure. See docs/internals/queues.md, "Control log and snapshots".
 */
import { limits } from '../../../base/limits.ts'
import type { FeedId } from '../../../base/types.ts'
import { getOrAdd } from '../../../base/wire/maps.ts'
import { type DoneRanges, markDone } from '../../topic/done-ranges.ts'

/** For each feed, the sequence number up to which all of its messages are known. */
export type VersionVector = Record<FeedId, number>

export class Coverage {
  readonly #known = new Map<FeedId, DoneRanges>()
  #gaps = 0

  /** The number of feeds in which a message is missing although a later message is known. */
  get gaps(): number {
    return this.#gaps
  }

  knownUpTo(feed: FeedId): number {
    return (this.#known.get(feed)?.low ?? 1) - 1
  }

  addMessage(feed: FeedId, seq: number): void {
    this.#mark(feed, seq, seq + 1)
  }

  addSnapshot(covers: VersionVector): void {
    for (const [feed, upTo] of Object.entries(covers) as [FeedId, number][]) this.#mark(feed, 1, upTo + 1)
  }

  /**
   * Returns the version vector. As a side effect, forgets the oldest feeds if more than `limits.emptiedFeedsMax` feeds
   * are tracked. `held` lists the feeds that this peer still stores, which are never forgotten.
   */
  versionVector(held: ReadonlyMap<FeedId, unknown>): VersionVector {
    const versions: VersionVector = {}
    let excess = this.#known.size - limits.emptiedFeedsMax
    for (const [feed, { low, ranges }] of this.#known) {
      if (excess > 0 && !held.has(feed)) {
        excess--
        if (ranges.length > 0) this.#gaps--
        this.#known.delete(feed)
      } else if (low > 1) versions[feed] = low - 1
    }
    return versions
  }

  #mark(feed: FeedId, from: number, to: number): void {
    const known = getOrAdd(this.#known, feed, () => ({ low: 1, ranges: [] }))
    const before = Math.min(1, known.ranges.length)
    // `markDone` ignores the range if the feed already has too many gaps. The messages in the range then count as
    // unknown until a snapshot covers them.
    markDone(known, from, to)
    this.#gaps += Math.min(1, known.ranges.length) - before
  }
}

export interface CompleteSnapshot {
  offset: number
  covers: VersionVector
}

/** The fields of a control message that holds one part of a snapshot. Only the last part has the field `covers`. */
export interface SnapshotPart {
  part?: [index: number, count: number] | undefined
  covers?: VersionVector | undefined
}

/** Detects complete snapshots. The parts of a snapshot are consecutive messages in one feed. */
export class SnapshotAssembler {
  readonly #begun = new Map<FeedId, { offset: number; next: number }>()

  add(feed: FeedId, offset: number, { part, covers }: SnapshotPart): CompleteSnapshot | undefined {
    if (part === undefined) return undefined
    const [index, count] = part
    const begun = index === 0 ? { offset, next: 0 } : this.#begun.get(feed)
    this.#begun.delete(feed)
    if (begun?.next !== index) return undefined
    if (index + 1 === count) return covers && { offset: begun.offset, covers }
    this.#begun.set(feed, { offset: begun.offset, next: index + 1 })
    return undefined
  }
}

export function includes(versions: VersionVector, others: VersionVector): boolean {
  return (Object.entries(others) as [FeedId, number][]).every(([feed, upTo]) => (versions[feed] ?? 0) >= upTo)
}
