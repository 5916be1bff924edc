/** The interface of the store: a topic's arrival log, and its events about damage. */
import type { ForkProof } from '../feed/chain.ts'
import type { FeedId, PeerId, TopicName } from '../types.ts'
import type { Batch, SignedHead } from '../wire/head.ts'

/** A live view of what is durable. */
export interface FeedRange {
  /** Lowest batch that retention has left, even if damage took it; `last + 1` if none is left. */
  readonly base: number
  readonly last: number
  readonly hash: Uint8Array
  readonly nextIndex: number
  readonly author: PeerId
  readonly forked: boolean
  readonly started: number
  /** The feed continued after a deletion, or a gap in a control topic. Earlier batches can be read only by offset. */
  readonly isSplit: boolean
}

export interface StoredBatch {
  offset: number
  nextOffset: number
  batch: Batch
}

export interface ListenOptions {
  /** May hear late of batches that nobody waits for. */
  isPatient?: boolean
  /** For listeners that read with `pendingAt`. These batches are not stored, and the next ones get their offsets. */
  onRollback?: (batches: readonly StoredBatch[]) => void
}

export interface Hole {
  feed: FeedId
  first: number
  last: number
}

/** Readers wait for the region's repair, or continue at `nextOffset`. */
export interface Damage {
  damaged: true
  nextOffset: number
}

/** `misplaced`: the folder `file` has another topic's records. `file` is relative to the data folder. */
export interface DamageFound {
  topic: TopicName
  file: string
  position: number
  bytes: number
  kind: 'torn-end' | 'damaged' | 'misplaced'
  /** With `torn-end`: nothing says how far the log was synced, so stored records may have been there. */
  isUnsure?: true
}

export type DamageEvent =
  | ({ type: 'damage-found' } & DamageFound)
  | { type: 'damage-repaired'; topic: TopicName; feed: FeedId; seq: number }
  | { type: 'damage-lost'; topic: TopicName; file: string; bytes: number }

export interface RetentionRule {
  maxAgeMs?: number
  maxBytes?: number
  /** At least so many of the newest stay. */
  maxRecords?: number
  beforeOffset?: number
  /** Keeps these records whatever the rules above say. */
  keepFrom?: number
  /** Makes the next segments no larger. */
  segmentBytesMax?: number
}

export interface SegmentRange {
  offset: number
  nextOffset: number
  bytes: number
}

export interface AppendOptions {
  /** May be delayed by `limits.commitLingerMs` to share a sync. */
  isPatient?: boolean | undefined
  /** False: counts once the kernel has it, as in `WriteOptions`. */
  isSynced?: boolean | undefined
}

export interface TopicLog {
  readonly topic: TopicName
  readonly feeds: ReadonlyMap<FeedId, FeedRange>
  readonly startOffset: number
  readonly endOffset: number
  readonly batches: number
  /** Without hidden ones. */
  readonly records: number
  readonly bytes: number
  /** The latest time of a batch here or being written, ms. 0: there is none. Looks at all of them. */
  readonly newestTime: number
  readonly changes: number
  readonly isWriting: boolean
  newestPending(feed: FeedId): Batch | undefined
  /**
   * Numbers must rise in each feed. Skipped ones count as dropped by retention. Resolves when durable; rejects with
   * `StorageFull` or `StorageFailed`, also for batches that waited behind the failed ones.
   */
  append(batches: readonly Batch[], options?: AppendOptions): Promise<void>
  /** Resolves when batches that were appended with `isSynced: false` are durable too. Rejects as `append`. */
  sync(): Promise<void>
  flush(): void
  /** Undefined for a damaged batch. Rejects with `StorageFailed` if the disk cannot be read. */
  read(feed: FeedId, seq: number): Promise<Batch | undefined>
  /** Like `read`, but only if the batch is in memory. */
  recent(feed: FeedId, seq: number): Batch | undefined
  /** Like `read`, but also finds batches that wait for their repair. */
  head(feed: FeedId, seq: number): Promise<SignedHead | undefined>
  /** The first number from `seq` on that is here, or that friends may still bring back within `limits.lostWaitMs`. */
  firstFrom(feed: FeedId, seq: number): number
  /** Counts the time during which friends could be asked for damaged batches. */
  addRepairWait(ms: number): void
  offsetOf(feed: FeedId, seq: number): number | undefined
  /** In a gap the next batch; undefined at the end. */
  at(offset: number): Promise<StoredBatch | Damage | undefined>
  /** The first offset that may have records of `time` (ms) or later. */
  offsetAt(time: number): number
  /** Whether no batch is known to be missing or damaged. */
  readonly isWhole: boolean
  /** At most `limits.holesMax`, in order for each feed. */
  holes(): Hole[]
  /**
   * Takes verified batches in any order. They return to their old offsets, or to the end if that is no longer
   * possible. False if no hole needs any of them.
   */
  repair(batches: readonly Batch[]): Promise<boolean>
  /** Lets readers skip damage older than `limits.repairWaitMs`. Resolves with the number of regions. */
  giveUp(now: number): Promise<number>
  markForked(proof: ForkProof): Promise<void>
  fork(feed: FeedId): Promise<ForkProof | undefined>
  /**
   * Drops the last segment only if it is too old and nothing was written for that time; each call counts a minute of
   * it at most. Resolves with the number of dropped batches.
   */
  retain(rule: RetentionRule, now: number): Promise<number>
  readonly segmentCount: number
  /** Oldest first. The last segment is the one that is written to. */
  segmentRanges(): SegmentRange[]
  /** Begins a new segment, so that the last one can be removed or thinned. Rejects as `append`. */
  endSegment(): Promise<void>
  /**
   * Removes batches from the finished segment that begins at `offset`, if that frees at least half of it. The newest
   * batch of a feed stays as long as any other batch of the feed. Rejects as `append`.
   */
  thin(offset: number, isRemovable: (batchOffset: number) => boolean): Promise<void>
  /** The offset before which `retain` would remove everything. */
  removable(rule: RetentionRule, now: number): number
  /**
   * Hides all batches up to this time (ms, by their heads), also those that arrive later. `retain` removes them. An
   * earlier time changes nothing.
   */
  hideUpTo(time: number): void
  readonly hasHidden: boolean
  /** Whether it has no batches, apart from hidden ones. */
  readonly isEmpty: boolean
  /** Counts the records here that this peer published. */
  recordsOf(author: PeerId): number
  /** None after a failed write, until one succeeds. */
  pendingAt(offset: number): StoredBatch | undefined
  onChange(act: () => void, options?: ListenOptions): () => void
  close(): Promise<void>
}
