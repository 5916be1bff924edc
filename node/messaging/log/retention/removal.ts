/** Computes a leader's retention and compaction offsets. See docs/architecture/logs.md, "Removing records". */
import { limits } from '../../../base/limits.ts'
import type { CodecName } from '../../../base/types.ts'
import { bisect } from '../../../base/wire/bisect.ts'
import type { RetentionRule } from '../../../storage/store/topic-log.ts'
import type { Removal } from '../state/batch-notes.ts'
import type { PartitionLog, StoredChain } from '../state/stored-chain.ts'

/** The maximum number of batches that one call of `endOfArrived` examines. Later calls handle the rest. */
const batchesMax = 100_000

export interface LogRule extends RetentionRule {
  /**
   * If set, the log keeps the newest record of each key, and the retention limits apply only to records without a key.
   */
  readonly compact: CodecName | false | undefined
  /** If true, the retention limits of a compacted log also apply to records with a key. */
  readonly expiresKeys?: boolean | undefined
  /** Records that are younger than this are not compacted. */
  readonly compactAfterMs?: number | undefined
  /** A log that has an uncompacted record of this age is compacted, however little the log has grown. */
  readonly compactWithinMs?: number | undefined
}

/** What the groups of a log have released. See `unacknowledged.ts`. */
export interface Release {
  /** The records before this offset are no longer needed. */
  readonly end: number
  /** Whether compaction must stop at `end`. */
  readonly limitsCompaction: boolean
}

const noRelease: Release = { end: 0, limitsCompaction: false }

/**
 * Applies `rule` to compute how far the log must be trimmed, and how far it must be compacted. Both results are
 * offsets. `keptBytes` is the total size of the records that survived earlier compactions.
 */
export function removalBy(
  stored: StoredChain,
  log: Pick<PartitionLog, 'offsetAt' | 'offsetOf' | 'removable' | 'bytes'>,
  rule: LogRule,
  now: number,
  keptBytes: number,
  release: Release = noRelease,
): Removal {
  const before = stored.contents.newestRemoval
  if (!rule.compact) return { ...before, start: startBy(stored, log, rule, now, Math.max(before.start, release.end)) }
  const keylessStart = startBy(stored, log, rule, now, Math.max(before.start, before.keylessStart, release.end))
  const start = rule.expiresKeys ? keylessStart : before.start
  const from = Math.max(before.start, before.compacted)
  const isOverdue = endOfArrived(stored, log, from, endOfOlder(log, rule.compactWithinMs, now)) > from
  const isDue = log.bytes > Math.max(limits.logCompactBytesMin, keptBytes)
  // A log that has grown is compacted except for its last segment. An overdue log is compacted to its end.
  const finished = isDue ? log.removable({ maxBytes: 0 }, now) : 0
  const due = isOverdue ? Number.POSITIVE_INFINITY : finished
  const arrived = due > 0 && rule.compactAfterMs ? Math.min(due, log.offsetAt(now - rule.compactAfterMs)) : due
  const reached = endOfArrived(stored, log, from, arrived)
  // Compaction must know whether each record's transaction was aborted.
  const end = release.limitsCompaction ? Math.min(release.end, stored.stableEnd) : stored.stableEnd
  const compacted = Math.max(before.compacted, Math.min(reached, end))
  return { start, keylessStart, compacted, isJson: rule.compact === 'json' }
}

/** Returns the size on disk of the committed batch that contains the log offset `from`, and of all later batches. */
export function bytesFrom(
  { chain }: StoredChain,
  log: Pick<PartitionLog, 'offsetOf' | 'bytesFrom'>,
  from: number,
): number {
  const place = chain.find(Math.max(from, chain.endOf(chain.base)))
  const at = place && log.offsetOf(place.feed, place.position.seq)
  return at === undefined ? 0 : log.bytesFrom(at)
}

/** Returns the first offset of the newest batches that together have at most `bytes`, or 0 if all batches fit. */
export function startOfLast(
  stored: StoredChain,
  log: Pick<PartitionLog, 'offsetOf' | 'bytesFrom'>,
  bytes: number,
): number {
  const [low, high] = [stored.contents.start, stored.chain.committedEnd]
  if (bytesFrom(stored, log, low) <= bytes) return 0
  return bisect(low, high, (offset) => bytesFrom(stored, log, offset) > bytes)
}

/** Returns the end of the records that are older than `ageMs`. Searches from `known`, if that is below `endMax`. */
export function endOfAge(
  stored: StoredChain,
  log: Pick<PartitionLog, 'offsetAt' | 'offsetOf'>,
  { ageMs, now, known, endMax }: { ageMs: number; now: number; known: number; endMax: number },
): number {
  const from = Math.max(known, stored.contents.start)
  return from >= endMax ? from : endOfArrived(stored, log, from, endOfOlder(log, ageMs, now))
}

/** Returns the first offset that the retention limits keep. */
function startBy(
  stored: StoredChain,
  log: Pick<PartitionLog, 'offsetAt' | 'offsetOf' | 'removable'>,
  { maxAgeMs, maxBytes, maxRecords = Number.POSITIVE_INFINITY }: RetentionRule,
  now: number,
  before: number,
): number {
  const { committedEnd } = stored.chain
  let start = before
  // Let the log exceed `maxRecords` by 12.5 % before trimming it, because the leader must write an extra batch each
  // time it trims the log.
  if (committedEnd - start > maxRecords * 1.125) start = committedEnd - maxRecords
  const expired = endOfOlder(log, maxAgeMs, now)
  const excess = maxBytes === undefined ? 0 : log.removable({ maxBytes }, now)
  return endOfArrived(stored, log, start, Math.max(expired, excess))
}

/** Returns the store offset that follows the batches that are older than `ageMs`. */
function endOfOlder(log: Pick<PartitionLog, 'offsetAt'>, ageMs: number | undefined, now: number): number {
  return ageMs === undefined ? 0 : log.offsetAt(now - ageMs + limits.batchSpanMsMax)
}

/**
 * Converts the store offset `arrived` to an offset in the ordered log. The two kinds of offset differ, because the
 * local store numbers records in their order of arrival.
 *
 * The search starts at the log offset `from`. It skips committed batches for as long as their store offset is below
 * `arrived`. The result is the log offset at which the search stops.
 */
function endOfArrived(
  { chain }: StoredChain,
  log: Pick<PartitionLog, 'offsetOf'>,
  from: number,
  arrived: number,
): number {
  const behindBase = Math.max(from, chain.endOf(chain.base))
  let start = behindBase
  for (let looked = 0; looked < batchesMax; looked++) {
    const place = chain.find(start)
    const at = place && log.offsetOf(place.feed, place.position.seq)
    if (place === undefined || at === undefined || at >= arrived) break
    start = chain.endOf(place.position)
  }
  return start > behindBase ? start : from
}
