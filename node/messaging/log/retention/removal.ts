/** Computes a leader's retention and compaction offsets. See docs/internals/logs.md, "Removing records". */
import { limits } from '../../../base/limits.ts'
import type { CodecName } from '../../../base/types.ts'
import { bisect } from '../../../base/wire/bisect.ts'
import type { CleaningPace } from '../../../cluster/registry/log-cleaning.ts'
import type { RetentionRule } from '../../../storage/store/topic-log.ts'
import type { Kept } from '../snapshot/base-keeper.ts'
import type { Removal, TombstoneRemoval } from '../state/batch-notes.ts'
import { endStoredBy } from '../state/storage-times.ts'
import type { PartitionLog, StoredChain } from '../state/stored-chain.ts'

/** The maximum number of batches that one call of `endOfArrived` examines. Later calls handle the rest. */
const batchesMax = 100_000

export interface LogRule extends RetentionRule, CleaningPace {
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

type RuledLog = Pick<PartitionLog, 'offsetAt' | 'offsetOf' | 'removable' | 'bytes' | 'bytesFrom'>

interface Situation {
  readonly stored: StoredChain
  readonly log: RuledLog
  readonly rule: LogRule
  readonly now: number
  readonly kept: Kept
}

/**
 * Applies `rule` to compute how far the log must be trimmed, and how far it must be compacted. Both results are
 * offsets. `kept` describes the records that survived earlier compactions.
 */
export function removalBy(
  stored: StoredChain,
  log: RuledLog,
  rule: LogRule,
  now: number,
  kept: Kept,
  release: Release = noRelease,
): Removal {
  const situation = { stored, log, rule, now, kept }
  const before = stored.contents.newestRemoval
  const expired = !rule.compact || rule.expiresKeys ? expiredEndOf(situation) : 0
  const removed = Math.max(before.start, release.end, expired)
  if (!rule.compact) return { ...before, start: startBy(stored, log, rule, now, removed) }
  const keylessStart = startBy(stored, log, rule, now, Math.max(removed, before.keylessStart))
  const start = rule.expiresKeys ? keylessStart : before.start
  const tombstones = tombstonesBy(situation, before)
  // Removing tombstones rewrites the base snapshot, which is possible only if the snapshot advances.
  const isForced = (tombstones?.end ?? 0) > (before.tombstones?.end ?? 0)
  const reached = compactionEndOf(situation, Math.max(before.start, before.compacted), isForced)
  // Compaction must know whether each record's transaction was aborted.
  const end = release.limitsCompaction ? Math.min(release.end, stored.stableEnd) : stored.stableEnd
  const compacted = Math.max(before.compacted, Math.min(reached, end))
  return { start, keylessStart, compacted, isJson: rule.compact === 'json', ...(tombstones && { tombstones }) }
}

/** Returns the offset up to which the log is due for compaction. The records before `from` are compacted. */
function compactionEndOf({ stored, log, rule, now, kept }: Situation, from: number, isForced: boolean): number {
  const { compactWithinMs, compactAfterMs, segmentMs, dirtyRatio = 0.5 } = rule
  const endOf = (due: number) => {
    const arrived = due > 0 && compactAfterMs ? Math.min(due, log.offsetAt(now - compactAfterMs)) : due
    return endOfArrived(stored, log, from, arrived)
  }
  const isOverdue = endOfArrived(stored, log, from, endOfOlder(log, compactWithinMs, now)) > from
  if (isOverdue || isForced) return endOf(Number.POSITIVE_INFINITY)
  const isWorthwhile = (bytes: number) => bytes * (1 - dirtyRatio) > kept.bytes * dirtyRatio
  // A log that has grown is compacted except for its last segment.
  const hasGrown = log.bytes > limits.logCompactBytesMin && isWorthwhile(log.bytes)
  const grown = hasGrown ? endOf(log.removable({ maxBytes: 0 }, now)) : from
  if (segmentMs === undefined) return grown
  const aged = endOf(endOfOlder(log, segmentMs, now))
  return aged > grown && isWorthwhile(bytesFrom(stored, log, from) - bytesFrom(stored, log, aged)) ? aged : grown
}

/**
 * A tombstone's time starts when a compaction has kept it, as in Kafka. A reader that has seen the deleted value just
 * before that compaction thus has the whole time to reach the tombstone.
 */
function tombstonesBy({ stored, rule, now, kept }: Situation, before: Removal): TombstoneRemoval | undefined {
  if (before.tombstones === undefined && rule.tombstoneMs === undefined && !stored.hasBlocks) return undefined
  const { end = 0, nextEnd = 0, since = 0 } = before.tombstones ?? {}
  const isOver = now - since >= (rule.tombstoneMs ?? limits.logRemovalMsMin)
  if (nextEnd > end) return { end: isOver ? nextEnd : end, nextEnd, since }
  const last = kept.ranges.findLast(({ lastTombstone }) => lastTombstone >= end)?.lastTombstone
  return last === undefined ? { end, nextEnd, since } : { end, nextEnd: last + 1, since: Math.ceil(now) }
}

/** Applies the limits that the store cannot apply: to the records in the base snapshot, and to producers' times. */
function expiredEndOf({ stored, log, rule, now, kept }: Situation): number {
  const { maxAgeMs = Number.POSITIVE_INFINITY, maxBytes = Number.POSITIVE_INFINITY } = rule
  const baseEnd = stored.chain.endOf(stored.chain.base)
  let end = 0
  if (rule.expiresByRecordTime)
    for (const { to, timeMax } of [...kept.ranges, ...stored.times.ranges]) {
      if (to > stored.contents.start && (timeMax < 0 || timeMax >= now - maxAgeMs)) break
      end = to
    }
  if (kept.ranges.length === 0) return end
  let bytes = bytesFrom(stored, log, baseEnd)
  const excess = kept.ranges.findLast((range) => {
    const isExcess = bytes >= maxBytes
    bytes += range.bytes
    return isExcess
  })
  return Math.max(end, excess?.to ?? 0, endStoredBy(kept.storageTimes, now - maxAgeMs))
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
  const excess = maxBytes === undefined ? 0 : Math.min(log.removable({ maxBytes }, now), newestOf(stored, log))
  return endOfArrived(stored, log, start, Math.max(expired, excess))
}

/**
 * Returns the store offset of the newest batch with records. A limit on size keeps that batch, however large it is. Its
 * segment need not be the last, because the leader also writes batches without records.
 */
function newestOf({ chain }: StoredChain, log: Pick<PartitionLog, 'offsetOf'>): number {
  const place = chain.committedEnd > 0 ? chain.find(chain.committedEnd - 1) : undefined
  return (place && log.offsetOf(place.feed, place.position.seq)) ?? Number.POSITIVE_INFINITY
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
