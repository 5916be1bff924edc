/** The store's interface: `TopicLog`, which holds a topic's batches in order of arrival, and the damage events. */

import type { FeedId, PeerId, TopicName } from '../../base/types.ts'
import type { Batch, SignedHead } from '../../base/wire/head.ts'
import type { ForkProof } from '../feed/chain.ts'

/** A live view of the batches of one feed that are durable in this log. */
export interface FeedRange {
  /** The lowest batch number that retention has not removed, even if it is damaged. `last + 1` if none remains. */
  readonly base: number
  readonly last: number
  readonly hash: Uint8Array
  readonly nextIndex: number
  readonly author: PeerId
  readonly forked: boolean
  readonly started: number
  /**
   * Whether the feed continued after a deletion, or after a gap in a control topic. The batches before that point can
   * be read only by offset.
   */
  readonly isSplit: boolean
}

export interface StoredBatch {
  offset: number
  nextOffset: number
  batch: Batch
}

export interface ListenOptions {
  /** If true, the listener accepts the delay of appends that have `AppendOptions.isPatient` set. */
  isPatient?: boolean
  /**
   * For listeners that read with `pendingAt`. Called with pending batches whose write failed. Their offsets will be
   * assigned to the next batches.
   */
  onRollback?: (batches: readonly StoredBatch[]) => void
}

export interface Hole {
  feed: FeedId
  first: number
  last: number
}

/** A damaged region at the requested offset. A reader either waits for the repair or continues at `nextOffset`. */
export interface Damage {
  damaged: true
  nextOffset: number
}

/**
 * Describes damage in `file`, a path relative to the data directory. If `kind` is `misplaced`, `file` is a directory
 * that holds the records of another topic.
 */
export interface DamageFound {
  topic: TopicName
  file: string
  position: number
  bytes: number
  kind: 'torn-end' | 'damaged' | 'misplaced'
  /** Set for a `torn-end` if it is unknown how far the log was synced, so confirmed records may have been lost. */
  isUnsure?: true
}

export type DamageEvent =
  | ({ type: 'damage-found' } & DamageFound)
  | { type: 'damage-repaired'; topic: TopicName; feed: FeedId; seq: number }
  | { type: 'damage-lost'; topic: TopicName; file: string; bytes: number }

export interface RetentionRule {
  maxAgeMs?: number
  maxBytes?: number
  /** At least this many of the newest records are kept. Older segments are removed. */
  maxRecords?: number
  beforeOffset?: number
  /** Records from this offset on are kept, regardless of the other fields, unless they are hidden. */
  keepFrom?: number
  /** Called just before the records below the offset are removed. */
  onRemove?(end: number): void
  /** The maximum size of future segments. */
  segmentBytesMax?: number
}

export interface SegmentRange {
  offset: number
  nextOffset: number
  bytes: number
}

export interface AppendOptions {
  /** If true, the write may be delayed by up to `limits.commitLingerMs`, so that it can share a sync. */
  isPatient?: boolean | undefined
  /** If false, the append resolves as soon as the kernel has the data, as in `WriteOptions`. */
  isSynced?: boolean | undefined
  /** Delays the write, and must not reject. The batches are pending meanwhile, and their feeds take no others. */
  after?: Promise<unknown> | undefined
}

export interface TopicLog {
  readonly topic: TopicName
  readonly feeds: ReadonlyMap<FeedId, FeedRange>
  readonly startOffset: number
  readonly endOffset: number
  readonly batches: number
  /** The number of records, excluding those hidden by `hideUpTo`. */
  readonly records: number
  readonly bytes: number
  /** The latest timestamp of any stored or pending batch in ms, or 0 if there is none. Scans all batches. */
  readonly newestTime: number
  readonly changes: number
  readonly isWriting: boolean
  /** A new batch with a smaller body does not enter the cache. Raise it while nobody reads such batches. */
  cachedBytesMin: number
  newestPending(feed: FeedId): Batch | undefined
  /**
   * Appends batches, and resolves when they are durable. Batch numbers must increase within each feed, and skipped
   * numbers count as removed by retention. Rejects with `StorageFull` or `StorageFailed` if this write fails, or if an
   * earlier write fails while these batches are queued.
   */
  append(batches: readonly Batch[], options?: AppendOptions): Promise<void>
  /** Resolves when all batches appended with `isSynced: false` are durable. Rejects like `append`. */
  sync(): Promise<void>
  flush(): void
  /** Resolves when no write is in progress. */
  idle(): Promise<void>
  /** Resolves with undefined if the batch is absent or damaged. Rejects with `StorageFailed` on a disk error. */
  read(feed: FeedId, seq: number): Promise<Batch | undefined>
  /** Like `read`, but returns the batch only if it is in the cache. */
  recent(feed: FeedId, seq: number): Batch | undefined
  /**
   * Evicts a batch from the cache if it was read ahead from the disk. A backlog that passes through then neither
   * displaces recent batches nor causes full garbage collections.
   */
  release(batch: Batch): void
  /** Reads only the head. Unlike `read`, also finds refetched batches that are waiting in the repair buffer. */
  head(feed: FeedId, seq: number): Promise<SignedHead | undefined>
  /**
   * Returns the first batch number from `seq` on that this log can offer. A damaged batch still counts until friends
   * have failed to supply it for `limits.lostWaitMs`.
   */
  firstFrom(feed: FeedId, seq: number): number
  /** Adds to the time during which friends were available to supply damaged batches. See `firstFrom`. */
  addRepairWait(ms: number): void
  offsetOf(feed: FeedId, seq: number): number | undefined
  /** Reads the batch at `offset`, or the next batch if the offset is in a gap. Undefined at the end of the log. */
  at(offset: number): Promise<StoredBatch | Damage | undefined>
  /** Returns the first offset that may hold records with a timestamp of `time` (ms) or later. */
  offsetAt(time: number): number
  /** Returns the size on disk of the batch at `offset` and of all later batches. */
  bytesFrom(offset: number): number
  /** Whether no batch is known to be missing or damaged. */
  readonly isWhole: boolean
  /** Returns up to `limits.holesMax` runs of missing batches, in ascending order within each feed. */
  holes(): Hole[]
  /**
   * Restores verified batches, given in any order. Each batch returns to its old offset, or is appended if that is no
   * longer possible. Resolves with false if none of the batches was missing.
   */
  repair(batches: readonly Batch[]): Promise<boolean>
  /**
   * Gives up on damaged regions older than `limits.repairWaitMs`, so that readers can continue past them. Resolves with
   * the number of such regions.
   */
  giveUp(now: number): Promise<number>
  markForked(proof: ForkProof): Promise<void>
  fork(feed: FeedId): Promise<ForkProof | undefined>
  /**
   * Removes the segments that the rule allows, and resolves with the number of removed batches. The last segment is
   * removed for age only if the log has also been idle for `maxAgeMs`. Each call counts at most one minute of idle
   * time.
   */
  retain(rule: RetentionRule, now: number): Promise<number>
  readonly segmentCount: number
  /** Returns the segments, oldest first. The last segment is the one being written. */
  segmentRanges(): SegmentRange[]
  /** Starts a new segment, so that the current segment can be removed or thinned. Rejects like `append`. */
  endSegment(): Promise<void>
  /**
   * Removes batches from the finished segment that begins at `offset`, if that frees at least half of the segment. A
   * feed's newest batch is kept as long as any other batch of the feed remains. Rejects like `append`.
   */
  thin(offset: number, isRemovable: (batchOffset: number) => boolean): Promise<void>
  /** Returns the offset before which `retain` would remove all records. */
  removable(rule: RetentionRule, now: number): number
  /**
   * Hides all batches whose head has a timestamp of `time` (ms) or earlier, including batches that arrive later.
   * `retain` removes hidden batches from disk. A call with an earlier time than before has no effect.
   */
  hideUpTo(time: number): void
  readonly hasHidden: boolean
  /** Whether the log has no batches other than hidden batches. */
  readonly isEmpty: boolean
  /** Counts the records in this log that `author` published, in the visible batches from `from` to before `to`. */
  recordsOf(author: PeerId, from?: number, to?: number): number
  /** Returns a batch that is still being written. After a failed write, returns undefined until a write succeeds. */
  pendingAt(offset: number): StoredBatch | undefined
  /** `appended` is set if the change consists of these new batches. */
  onChange(act: (appended?: readonly Batch[]) => void, options?: ListenOptions): () => void
  close(): Promise<void>
}
