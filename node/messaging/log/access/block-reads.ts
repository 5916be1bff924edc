/** Reads a replica's records as blocks, and finds records by time. See docs/internals/logs.md, "Reading blocks". */

import { limits } from '../../../base/limits.ts'
import type { CodecName } from '../../../base/types.ts'
import {
  blockAt,
  blockHeaderOf,
  encodeBlock,
  encodeMarker,
  entryIn,
  isGap,
  recordsOfBlock,
  setBlockTime,
} from '../../../base/wire/block.ts'
import type { BlockRecord } from '../../../base/wire/block-record.ts'
import type { Replica } from '../contract.ts'
import type { Partition } from '../replica/partition.ts'
import { exactRecordOf } from '../state/block-part.ts'
import { type LogPart, passingBlocksOf } from '../state/log-part.ts'

/** A replica whose batches can be read as they are stored. */
export type BlockReplica = Replica &
  Pick<Partition, 'stored' | 'kept' | 'batchAt' | 'release' | 'bytesFrom' | 'expiredEnd'>

/** The readable range of a partition. */
export interface Bounds {
  readonly start: number
  /** The offset that follows the last committed record. */
  readonly end: number
  /** All transactions with records before this offset have ended (Kafka's last stable offset). */
  readonly stable: number
}

export interface BlockQuery {
  readonly offset: number
  /** The first block is returned even if it is larger, unless this is 0. */
  readonly bytesMax: number
  /** If true, reading stops at the stable offset. */
  readonly isStableOnly: boolean
}

export interface BlockRange extends Bounds {
  /** Consecutive blocks in the form that consumers receive. The first block may begin before the requested offset. */
  readonly data: readonly Uint8Array[]
  /** The aborted transactions among the blocks. Only listed if `isStableOnly` was set. */
  readonly aborted: readonly { producer: number; first: number }[]
}

export interface TimedOffset {
  readonly offset: number
  readonly time: number
}

interface Found {
  readonly parts: readonly Uint8Array[]
  readonly next: number
}

export function boundsOf({ start, stored }: BlockReplica): Bounds {
  return { start, end: stored.chain.committedEnd, stable: stored.stableEnd }
}

/** Returns no blocks if the offset is out of range, or if its records are damaged on this replica. */
export async function readBlocks(
  partition: BlockReplica,
  { offset, bytesMax, isStableOnly }: BlockQuery,
  tombstones: CodecName | undefined,
  onMore?: (offset: number) => void,
): Promise<BlockRange> {
  const bounds = boundsOf(partition)
  const { producers, chain } = partition.stored
  const { base } = chain
  const end = offset < bounds.start || bytesMax <= 0 ? 0 : isStableOnly ? bounds.stable : bounds.end
  const data: Uint8Array[] = []
  let [next, bytes] = [offset, 0]
  for await (const found of blocksFrom(partition, offset, end, tombstones)) {
    for (const { length } of found.parts) bytes += length
    if (bytes > bytesMax && data.length > 0) break
    data.push(...found.parts)
    next = found.next
  }
  // A new base snapshot drops aborted transactions, which the blocks that were just read may belong to.
  if (chain.base !== base) return readBlocks(partition, { offset, bytesMax, isStableOnly }, tombstones)
  if (next > offset && next < end) onMore?.(next)
  const aborted = isStableOnly && next > offset ? producers.abortedIn(offset, next) : []
  // KafkaJS expects this order, and otherwise delivers aborted records if transactions have overlapped.
  aborted.sort((a, b) => a.first - b.first)
  return { ...bounds, data, aborted: aborted.map(({ producer, first }) => ({ producer, first })) }
}

/**
 * Returns the offset after the markers and aborted records that begin at `offset`. A consumer that has read everything
 * stands before them, because it commits the offset after its last record.
 */
export async function pastHidden(partition: BlockReplica, offset: number): Promise<number> {
  const { producers, chain } = partition.stored
  let next = offset
  for (let left = limits.logFetchBatchesMax; producers.hasMarkers && next < chain.committedEnd && left > 0; left--) {
    const stored = await partition.batchAt(next)
    if (stored === undefined) {
      const part = await partition.read(next, chain.committedEnd)
      if (part === undefined || part.indexFrom(next) < part.count) return next
      next = part.next
      continue
    }
    const blocks = passingBlocksOf(stored.batch)
    if (blocks === undefined) return next
    let first = stored.offset
    for (const block of blocks) {
      const header = blockHeaderOf(block)
      const after = first + header.span
      if (after > next && !isGap(header) && !producers.isHidden(header, first)) return Math.max(next, first)
      first = after
    }
    next = first
  }
  return next
}

async function* blocksFrom(
  partition: BlockReplica,
  offset: number,
  end: number,
  tombstones: CodecName | undefined,
): AsyncGenerator<Found> {
  for (let next = offset, left = limits.logFetchBatchesMax; next < end && left > 0; left--) {
    const stored = await partition.batchAt(next)
    const blocks = stored && passingBlocksOf(stored.batch)
    if (stored === undefined || blocks === undefined) {
      const part = await partition.read(next, partition.stored.chain.committedEnd)
      if (part === undefined) return
      for (const found of encodedFrom(part, next, tombstones)) {
        next = found.next
        yield found
      }
      continue
    }
    let first = stored.offset
    for (const block of blocks) {
      const header = blockHeaderOf(block)
      const after = first + header.span
      if (after > next && first < end)
        yield { parts: isGap(header) ? fillerAt(after - 1) : forKafka(block, first), next: after }
      first = after
    }
    partition.release(stored.batch)
    next = first
  }
}

/** Converts a block with a Pulsar entry to Kafka's format. Any other block is returned as it was stored. */
export function forKafka(block: Uint8Array, first: number): Uint8Array[] {
  if (entryIn(block) === undefined) return blockAt(block, first)
  const { span, isTransactional, producer, epoch } = blockHeaderOf(block)
  const transaction = isTransactional && { isTransactional, producer, epoch, sequence: 0 }
  return [encodeBlock(recordsOfBlock(block, first), { first, next: first + span, ...transaction })]
}

/** Encodes records that are not stored as a producer's block: appended records, and compacted records. */
function* encodedFrom(part: LogPart, offset: number, tombstones: CodecName | undefined): Generator<Found> {
  const { count, block, isAppendTime } = part
  let from = part.indexFrom(offset)
  if (from === count) yield { parts: fillerAt(part.next - 1), next: part.next }
  else if (block !== undefined && isAppendTime === undefined)
    yield { parts: [block], next: part.offsetOf(count - 1) + 1 }
  else
    while (from < count) {
      // A block has only one append time.
      const appendTimeOf = (at: number) => (isAppendTime?.(at) ? part.timeOf(at) : undefined)
      const [first, time, records] = [part.offsetOf(from), appendTimeOf(from), [] as BlockRecord[]]
      while (from < count && appendTimeOf(from) === time) records.push(exactRecordOf(part, from++, tombstones))
      const next = part.offsetOf(from - 1) + 1
      const encoded = encodeBlock(records, { first, next })
      if (time !== undefined) setBlockTime(encoded, time, true)
      yield { parts: [encoded], next }
    }
}

/**
 * Moves a consumer past offsets that compaction has emptied. The block is the commit marker of no producer, because
 * librdkafka and KafkaJS do not advance their position for a block without records.
 */
function fillerAt(offset: number): Uint8Array[] {
  return blockAt(encodeMarker({ producer: -1, epoch: -1, transaction: 0, marker: 'commit' }, -1), offset)
}

/**
 * Finds the first record whose time is `time` or later. With `latest`, finds the first record that has the latest time.
 * Returns null if there is no such record, and undefined if the records cannot be read now.
 */
export async function findByTime(
  partition: BlockReplica,
  time: number | 'latest',
): Promise<TimedOffset | null | undefined> {
  const ranges = [...partition.kept.ranges, ...partition.stored.times.ranges]
  if (time === 'latest') ranges.sort((a, b) => b.timeMax - a.timeMax)
  let best = null as TimedOffset | null
  for (const { from, to, timeMax } of ranges) {
    if (best !== null && timeMax === best.time && from > best.offset) continue
    const wanted = () => (time === 'latest' ? (best?.time ?? -1) : time)
    for (let next = Math.max(from, partition.start); next < to && timeMax >= wanted(); ) {
      const read = await timesFrom(partition, next, wanted())
      if (read === undefined) return undefined
      for (const found of read.found) {
        if (found.offset < next || found.time < wanted()) continue
        if (time !== 'latest') return found
        if (best === null || found.time > best.time || found.offset < best.offset) best = found
      }
      next = read.next
    }
  }
  return best
}

/** Lists the offsets and times of the next records. Omits blocks whose records are all older than `timeMin`. */
async function timesFrom(
  partition: BlockReplica,
  offset: number,
  timeMin: number,
): Promise<{ found: Iterable<TimedOffset>; next: number } | undefined> {
  const stored = await partition.batchAt(offset)
  const blocks = stored && passingBlocksOf(stored.batch)
  if (stored === undefined || blocks === undefined) {
    const part = await partition.read(offset, partition.stored.chain.committedEnd)
    return part && { found: timesIn(part), next: part.next }
  }
  let first = stored.offset
  for (const block of blocks) {
    const { span, timeMax } = blockHeaderOf(block)
    if (first + span > offset && timeMax >= timeMin)
      return { found: recordsOfBlock(block, first).map(({ offset, time }) => ({ offset, time })), next: first + span }
    first += span
  }
  return { found: [], next: first }
}

function* timesIn(part: LogPart): Generator<TimedOffset> {
  for (let at = 0; at < part.count; at++) yield { offset: part.offsetOf(at), time: part.timeOf(at) }
}
