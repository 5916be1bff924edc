/** Scans a log for compaction. Finds the records that must be kept, and how much space removing the rest would save. */
import { limits } from '../../base/limits.ts'
import type { Clock } from '../../base/ports.ts'
import type { CodecName, FeedId } from '../../base/types.ts'
import type { RecordBatch } from '../../base/wire/record.ts'
import type { RetentionRule, StoredBatch, TopicLog } from '../../storage/store/topic-log.ts'
import { originalOf } from './compaction-copy.ts'
import { type CompactionPlan, LiveRecords, type Place, planOf, type ScannedBatch } from './compaction-live.ts'
import { openBatch } from './message.ts'

export interface ScanOptions {
  clock: Clock
  /** The time in ms against which the age of records is measured. */
  now: number
  /** The offset at which the scan stops. Later records are too recent to replace older records. */
  end: number
  codec: CodecName
  /** The retention rule for records without a key. */
  rule: RetentionRule
  /** The rule removes no record from this offset on. */
  keepFrom: number
  /** The topic's deletion time in ms. Records up to this time count as deleted. */
  deletedAt: number
  /** No tombstone expires before this time. */
  removalsUntil: number
  /** For each feed, the record index up to which its copies are stored on enough peers. */
  safeCopies: Readonly<Record<FeedId, number>>
}

export interface Scan extends CompactionPlan {
  /** The offsets of the records that must be kept. */
  live: readonly number[]
  /** The time at which the next live record expires. */
  expiresAt: number
}

/** How long a tombstone (a record that removes its key) is kept at least. */
const removalMs = 86_400_000
const keptRecheckMs = 600_000
const never = Number.POSITIVE_INFINITY

/** Resolves with `damaged` if the log is damaged, since that part may hold newer records and may still be repaired. */
export async function scanLog(log: TopicLog, options: ScanOptions): Promise<Scan | 'damaged' | 'too-many-keys'> {
  const { clock, now, end } = options
  const live = new LiveRecords()
  const batches: ScannedBatch[] = []
  let bytesBefore = 0
  for (let offset = log.startOffset; offset < end; ) {
    await clock.breathe()
    const at = await log.at(offset)
    if (at === undefined) break
    if ('damaged' in at) return 'damaged'
    const { head, body } = at.batch
    const records = openBatch(at.batch)
    for (let i = 0; records !== undefined && i < records.count; i++) {
      const place = placeOf(at, records, i, options.safeCopies)
      const key = records.key(i)
      const expiresAt = () => {
        if (place.time <= options.deletedAt) return 0
        if (key !== undefined)
          return isRemoval(records.value(i), options.codec)
            ? Math.max(place.time + removalMs, options.removalsUntil)
            : never
        const expiry = keylessExpiry(log, place, bytesBefore, options.rule)
        return expiry > now || place.offset < options.keepFrom ? expiry : now + keptRecheckMs
      }
      live.take(key, place, expiresAt)
    }
    if (live.size > limits.compactKeysMax) return 'too-many-keys'
    const bytes = head.bytes.length + body.length
    batches.push({ offset: at.offset, nextOffset: at.nextOffset, bytes })
    bytesBefore += bytes
    offset = at.nextOffset
  }
  const offsets = live.offsets(now)
  return { ...planOf(batches, offsets), live: offsets, expiresAt: live.nextExpiry(now) }
}

function placeOf(
  { batch: { head }, offset }: StoredBatch,
  records: RecordBatch,
  i: number,
  safeCopies: ScanOptions['safeCopies'],
): Place {
  const { feed, fields } = head
  const own = { time: fields.time + records.timeDelta(i), feed, index: fields.firstIndex + i }
  const original = originalOf(records, i)
  if (original === undefined) return { ...own, offset: offset + i, copy: undefined }
  const { time, feed: from, index } = original
  const isSafe = own.index <= (safeCopies[feed] ?? -1)
  return { time, feed: from, index, offset: offset + i, copy: { ...own, isSafe } }
}

/**
 * Returns when a record without a key expires under the retention rule: by its own timestamp, or at once if the records
 * after it already exceed a size limit.
 */
function keylessExpiry(log: TopicLog, { time, offset }: Place, bytesBefore: number, rule: RetentionRule): number {
  const { maxAgeMs = never, maxBytes = never, maxRecords = never } = rule
  if (log.endOffset - offset > maxRecords || log.bytes - bytesBefore > maxBytes) return 0
  return time + maxAgeMs
}

/**
 * Whether the value is a tombstone: empty, or `null` in the JSON codec. In other codecs, `null` is an ordinary value.
 */
export function isRemoval(value: Uint8Array, codec: CodecName): boolean {
  return value.length === 0 || (codec === 'json' && value.length === 4 && Buffer.from(value).toString() === 'null')
}
