/**
 * Reads a partition in the units in which records are lent: a Pulsar entry is lent as a whole, and so is a Kafka batch
 * if the consumers take batches. Any other record is lent alone.
 */

import { sendHeaders } from '../../base/message/headers.ts'
import type { CodecName } from '../../base/types.ts'
import { blockHeaderOf, encodeBlock, entryIn } from '../../base/wire/block.ts'
import type { BlockRecord } from '../../base/wire/block-record.ts'
import { type EntryMetadata, keyOf, metadataOf } from '../../base/wire/pulsar-entry.ts'
import { keptIn } from '../../base/wire/pulsar-kept.ts'
import type { BlockReplica } from '../log/access/block-reads.ts'
import { murmur3 } from '../log/access/key-hash.ts'
import { exactRecordOf } from '../log/state/block-part.ts'
import { blocksOf, type LogPart } from '../log/state/log-part.ts'
import type { OffsetRange } from '../log-progress/offset-set.ts'
import type { Extent } from './calls.ts'

export interface Unit {
  readonly first: number
  readonly end: number
  readonly bytes: number
  readonly key: Uint8Array | undefined
  /** The time before which the unit must not be delivered, or 0. */
  readonly notBefore: number
  /** Set for a chunk of a large message. All chunks of a message must go to the same consumer. */
  readonly chunk?: { readonly message: string; readonly isLast: boolean } | undefined
  readonly isBatch?: boolean
  /** The block that is lent as a whole, or else the record. */
  readonly content: Uint8Array | BlockRecord
}

export interface UnitsRead {
  readonly units: Unit[]
  /** The offsets without a visible record: markers, aborted records, and records that compaction has removed. */
  readonly hidden: OffsetRange[]
  readonly next: number
}

export interface UnitQuery {
  readonly offset: number
  /** The codec of a compacted log. */
  readonly tombstones?: CodecName | undefined
  readonly takesBatches?: boolean
  readonly readsUncommitted?: boolean
  isWanted(first: number, end: number): boolean
}

/** Pulsar's clients name ranges of keys by the same slots. */
const slotCount = 65_536

export function slotOf(key: Uint8Array): number {
  return murmur3(key) % slotCount
}

export function readableEnd({ stored }: BlockReplica, readsUncommitted = false): number {
  return readsUncommitted ? stored.chain.committedEnd : stored.stableEnd
}

/** Reads from the unit that contains the offset. Returns undefined if the records cannot be read now. */
export async function readUnits(partition: BlockReplica, query: UnitQuery): Promise<UnitsRead | undefined> {
  const { base } = partition.stored.chain
  const stored = await partition.batchAt(query.offset)
  // A new base snapshot drops aborted transactions, which the batch may belong to.
  if (partition.stored.chain.base !== base) return readUnits(partition, query)
  const entries = stored && entriesIn(partition, blocksOf(stored.batch) ?? [], stored.offset, query)
  if (entries !== undefined && entries.next > query.offset) return entries
  const part = await partition.read(query.offset, readableEnd(partition, query.readsUncommitted))
  return part && recordsIn(part, query)
}

/** Stops at the first block that is not lent as a whole. */
function entriesIn(partition: BlockReplica, blocks: readonly Uint8Array[], from: number, query: UnitQuery): UnitsRead {
  const [units, hidden]: [Unit[], OffsetRange[]] = [[], []]
  const { producers } = partition.stored
  const readable = readableEnd(partition, query.readsUncommitted)
  let next = from
  for (const block of blocks) {
    const header = blockHeaderOf(block)
    const [first, end] = [next, next + header.span]
    if (end > query.offset) {
      if ((header.entry === undefined && !query.takesBatches) || first >= readable) break
      if (query.readsUncommitted ? header.marker !== undefined : producers.isHidden(header, first))
        hidden.push([first, end])
      else if (query.isWanted(first, end)) units.push(unitOfBlock(block, first, end))
    }
    next = end
  }
  return { units, hidden, next }
}

function unitOfBlock(block: Uint8Array, first: number, end: number): Unit {
  const entry = entryIn(block)?.entry
  if (entry === undefined) return { first, end, bytes: block.length, key: undefined, notBefore: 0, content: block }
  const metadata = metadataOf(entry)
  return {
    first,
    end,
    bytes: block.length,
    ...routingOf(metadata),
    isBatch: metadata.count !== undefined,
    content: block,
  }
}

function routingOf(metadata: EntryMetadata): Pick<Unit, 'key' | 'notBefore' | 'chunk'> {
  const { orderingKey, deliverAt = 0, uuid, chunks = 1, chunk } = metadata
  return {
    key: orderingKey ?? keyOf(metadata),
    notBefore: deliverAt,
    chunk: uuid !== undefined && chunks > 1 ? { message: uuid, isLast: chunk === chunks - 1 } : undefined,
  }
}

const notBeforeName = Buffer.from(sendHeaders.notBefore)

function recordsIn(part: LogPart, { offset, tombstones, isWanted }: UnitQuery): UnitsRead {
  const [units, hidden]: [Unit[], OffsetRange[]] = [[], []]
  let next = offset
  for (let at = part.indexFrom(offset); at < part.count; at++) {
    const first = part.offsetOf(at)
    if (first > next) hidden.push([next, first])
    next = first + 1
    if (!isWanted(first, next)) continue
    const record = exactRecordOf(part, at, tombstones)
    let [bytes, notBefore] = [(record.key?.length ?? 0) + (record.value?.length ?? 0), 0]
    for (const [name, value] of record.headers) {
      bytes += name.length + (value?.length ?? 0) + 2
      if (value !== null && notBeforeName.equals(name)) notBefore = Number(Buffer.from(value).toString()) || 0
    }
    const kept = keptIn(record)?.metadata
    const routing = kept && routingOf(kept)
    const key = routing?.key ?? record.key ?? undefined
    units.push({ first, end: next, bytes, notBefore, ...routing, key, content: record })
  }
  if (part.next > next) hidden.push([next, part.next])
  return { units, hidden, next: part.next }
}

/** Encodes the contents of units for a consumer's peer. See `Lent.data`. */
export function blocksOfUnits(units: readonly Unit[]): Uint8Array[] {
  const blocks: Uint8Array[] = []
  let run: BlockRecord[] = []
  const endRun = () => {
    // The loans have the offsets, which may be in any order, so the records of a run are simply counted.
    if (run.length > 0) blocks.push(encodeBlock(run, { first: 0, next: run.length }))
    run = []
  }
  for (const { content } of units) {
    if (content instanceof Uint8Array || content.headers.length > headersOfRunMax) endRun()
    if (content instanceof Uint8Array) blocks.push(content)
    else run.push({ ...content, offset: run.length })
    if (run.length >= runMax || (run[0]?.headers.length ?? 0) > headersOfRunMax) endRun()
  }
  endRun()
  return blocks
}

/** Together, these keep a run within `limits.blockItemsMax`. A record with more headers gets a block of its own. */
const [runMax, headersOfRunMax] = [900, 1_000]

/** Finds the unit that contains an offset. Returns null if there is none, and undefined if it cannot be read now. */
export async function extentAt(partition: BlockReplica, offset: number): Promise<Extent | null | undefined> {
  if (offset < partition.start || offset >= partition.stableEnd) return null
  const read = await readUnits(partition, { offset, isWanted: (first) => first <= offset })
  const unit = read?.units[0]
  return read && (unit === undefined ? null : [unit.first, unit.end, unit.isBatch === true])
}

/** Finds the last unit that consumers can receive. */
export async function lastExtent(partition: BlockReplica): Promise<Extent | null | undefined> {
  for (let offset = partition.stableEnd - 1; offset >= partition.start; ) {
    const read = await readUnits(partition, { offset, isWanted: (first) => first <= offset })
    const unit = read?.units[0]
    if (read === undefined || unit !== undefined) return unit && [unit.first, unit.end, unit.isBatch === true]
    offset = Math.min(offset, read.hidden[0]?.[0] ?? offset) - 1
  }
  return null
}
