/** Computes a leader's retention and compaction offsets. See docs/architecture/logs.md, "Removing records". */
import { limits } from '../limits.ts'
import type { RetentionRule } from '../store/topic-log.ts'
import type { CodecName } from '../types.ts'
import type { Removal } from './batch-notes.ts'
import type { PartitionLog, StoredChain } from './stored-chain.ts'

/** The maximum number of batches to examine in one pass. The next pass continues from there. */
const batchesMax = 100_000

export interface LogRule extends RetentionRule {
  /**
   * If set, the log keeps the newest record of each key, and the retention limits apply only to records without a key.
   */
  readonly compact: CodecName | false | undefined
}

/**
 * Computes the offsets up to which the log's records must be removed and compacted under `rule`. `keptBytes` is the
 * total size of the records that earlier compactions have kept.
 */
export function removalBy(
  stored: StoredChain,
  log: Pick<PartitionLog, 'offsetAt' | 'offsetOf' | 'removable' | 'bytes'>,
  rule: LogRule,
  now: number,
  keptBytes: number,
): Removal {
  const before = stored.contents.newestRemoval
  if (!rule.compact) return { ...before, start: startBy(stored, log, rule, now, before.start) }
  const keylessStart = startBy(stored, log, rule, now, Math.max(before.start, before.keylessStart))
  const isDue = log.bytes > Math.max(limits.logCompactBytesMin, keptBytes)
  // When a compaction is due, it covers every segment except the last. A size limit of 0 selects exactly those
  // segments.
  const arrived = isDue ? log.removable({ maxBytes: 0 }, now) : 0
  const compacted = endOfArrived(stored, log, Math.max(before.start, before.compacted), arrived)
  return { ...before, keylessStart, compacted, isJson: rule.compact === 'json' }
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
  const expired = maxAgeMs === undefined ? 0 : log.offsetAt(now - maxAgeMs + limits.batchSpanMsMax)
  const excess = maxBytes === undefined ? 0 : log.removable({ maxBytes }, now)
  return endOfArrived(stored, log, start, Math.max(expired, excess))
}

/**
 * Converts an offset in the local store (`arrived`) to an offset in the ordered log. The two differ because the store
 * numbers records in their order of arrival. Starting at the log offset `from`, this function skips every committed
 * batch that is stored before `arrived`. It returns the log offset of the first batch that it did not skip.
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
