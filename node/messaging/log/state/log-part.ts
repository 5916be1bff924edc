/**
 * A common interface for reading the records of a batch and the records of a snapshot piece. The offsets in a snapshot
 * can have gaps where compaction has removed records.
 */
import { limits } from '../../../base/limits.ts'
import type { Headers, PeerId } from '../../../base/types.ts'
import { bisect } from '../../../base/wire/bisect.ts'
import {
  type BlockHeader,
  blockHeaderOf,
  encodeBlock,
  hasAppendTime,
  recompressed,
  recordsOfBlock,
} from '../../../base/wire/block.ts'
import type { BlockCompression } from '../../../base/wire/block-compression.ts'
import type { BlockRecord } from '../../../base/wire/block-record.ts'
import { BodyBuilder, recordSize } from '../../../base/wire/body.ts'
import { WireError } from '../../../base/wire/error.ts'
import type { Batch } from '../../../base/wire/head.ts'
import { MessageReader, MessageWriter } from '../../../base/wire/protobuf.ts'
import { openRecords, type RecordBatch } from '../../../base/wire/record.ts'
import type { Codec } from '../../topic/codec.ts'
import { isRemoval } from '../../topic/compaction-scan.ts'
import { openBatch, recordsOf } from '../../topic/message.ts'
import { notesHaveBlocks } from './batch-notes.ts'
import { partOfRecords } from './block-part.ts'

export type RecordView = Pick<RecordBatch, 'value' | 'key' | 'headers' | 'timeDelta'>

export interface LogPart {
  readonly records: RecordView
  /** The records exactly as their producer sent them. Set only for records that were stored as a block. */
  readonly exact?: readonly BlockRecord[]
  /** How the block of these records is compressed. */
  readonly compression?: BlockCompression
  /** Set for a piece of a snapshot that is a block. Without `isAppendTime`, consumers receive it as it is. */
  readonly block?: Uint8Array
  /** Set if the time of some records is Kafka's `LogAppendTime`. */
  readonly isAppendTime?: (at: number) => boolean
  /** The number of records that are visible to readers. */
  readonly count: number
  /** The offset at which a reader continues after this part. */
  readonly next: number
  /**
   * `author` is the leader that appended the records, and `seq` is the number of their batch. For a piece of a
   * snapshot, `author` is the last leader that the snapshot covers, and `seq` is 0.
   */
  readonly author: PeerId
  readonly seq: number
  offsetOf(at: number): number
  timeOf(at: number): number
  /** Returns the index of the first record at or after `offset`, or `count` if there is no such record. */
  indexFrom(offset: number): number
}

/** Decodes a record's value. With the JSON codec, a record without a value, such as a Kafka tombstone, is null. */
export function decodeValue(codec: Codec, value: Uint8Array): unknown {
  return value.length === 0 && codec.name === 'json' ? null : codec.decode(value)
}

/** Returns the blocks of a batch, or undefined if the batch has ordinary records. */
export function blocksOf(batch: Batch, records = recordsOf(batch)): Uint8Array[] | undefined {
  if (records === undefined || !notesHaveBlocks(records.value(records.count - 1))) return undefined
  return Array.from({ length: records.count - 1 }, (_, at) => records.value(at))
}

/** Like `blocksOf`, but bypasses the cache of decoded batches, which would keep a released batch in memory. */
export function passingBlocksOf(batch: Batch): Uint8Array[] | undefined {
  return blocksOf(batch, batch.head.fields.compression === 'none' ? openBatch(batch) : undefined)
}

/**
 * Yields the records of a batch from the offset `from` on, as one part for each block. `offset` is the offset of the
 * batch's first record. A block for which `isHidden` returns true yields a part without records.
 */
export function* partsOf(
  batch: Batch,
  { offset, from }: { offset: number; from: number },
  isHidden: (header: BlockHeader, offset: number) => boolean,
  decode: (block: Uint8Array, first: number) => BlockRecord[] = recordsOfBlock,
): Generator<LogPart, undefined> {
  const blocks = blocksOf(batch)
  const plain = blocks === undefined ? partOf(batch, offset) : undefined
  if (plain !== undefined) yield plain
  const { author, fields } = batch.head
  let first = offset
  for (const block of blocks ?? []) {
    const header = blockHeaderOf(block)
    const next = first + header.span
    if (next > from)
      yield {
        ...partOfRecords(isHidden(header, first) ? [] : decode(block, first), next),
        compression: header.compression,
        ...(hasAppendTime(block) && { isAppendTime: () => true }),
        author,
        seq: fields.seq,
      }
    first = next
  }
}

/** Returns the records of a batch without blocks. `offset` is the offset of the batch's first record. */
export function partOf(batch: Batch, offset: number): LogPart | undefined {
  const records = recordsOf(batch)
  if (records === undefined) return undefined
  const { author, fields } = batch.head
  // The last record of a batch contains the leader's metadata. Applications never see that record, so do not count it.
  const count = records.count - 1
  return {
    records,
    count,
    next: offset + count,
    author,
    seq: fields.seq,
    offsetOf: (at) => offset + at,
    timeOf: () => fields.time,
    indexFrom: (from) => Math.min(count, Math.max(0, from - offset)),
  }
}

export type KeptPart = Omit<LogPart, 'author'>

export function isTombstoneIn(part: KeptPart, at: number, isJson: boolean): boolean {
  if (part.exact) return part.exact[at]?.value === null && part.exact[at].key !== null
  return part.records.key(at) !== undefined && isRemoval(part.records.value(at), isJson ? 'json' : 'bytes')
}

interface KeptRecord {
  readonly offset: number
  readonly time: number
  readonly key: string | undefined
  readonly headers: Headers
  readonly value: Uint8Array
}

/**
 * `appendTimes` has one bit for each record of `block`. The block's own flag would give all records the same time.
 * Fields 10 to 12 belong to the snapshot's metadata.
 */
const fields = { records: 5, count: 6, time: 7, offsets: 8, block: 9, appendTimes: 13 } as const
const offsetBytes = 6

/** Collects a snapshot's records, in offset order, until they fill one piece. */
export class KeptPiece {
  readonly first: number
  readonly #time: number
  readonly #body = new BodyBuilder()
  readonly #offsets: number[] = []
  #bytes = 0

  constructor({ offset, time }: KeptRecord) {
    this.first = offset
    this.#time = time
  }

  get hasRoom(): boolean {
    return this.#bytes < limits.logBasePieceBytes && this.#offsets.length < limits.batchRecordsMax
  }

  add({ offset, time, ...record }: KeptRecord): void {
    const delta = Math.max(0, time - this.#time)
    const bytes = recordSize(record, delta)
    this.#body.add(record, bytes, delta)
    this.#bytes += bytes
    this.#offsets.push(offset)
  }

  encode(): Uint8Array {
    const offsets = Buffer.alloc(offsetBytes * this.#offsets.length)
    for (const [at, offset] of this.#offsets.entries()) offsets.writeUIntLE(offset, at * offsetBytes, offsetBytes)
    const out = new MessageWriter().int(fields.count, this.#offsets.length).int(fields.time, this.#time)
    return this.#body.use((body) => out.bytes(fields.offsets, offsets).bytes(fields.records, body).finish())
  }
}

/**
 * Like `KeptPiece`, for a partition with blocks. The piece is itself a block, so that no record loses anything. It has
 * the compression of its last record that was compressed, which the consumers of these records can therefore read.
 */
export class KeptBlock {
  readonly first: number
  readonly #records: BlockRecord[] = []
  /** The indexes of the records that have an append time. */
  readonly #appendTimes: number[] = []
  #bytes = 0
  #items = 0
  #compression: BlockCompression = 'none'

  constructor({ offset }: BlockRecord) {
    this.first = offset
  }

  hasRoomFor({ offset, headers }: BlockRecord): boolean {
    const isNear = offset - this.first < 2 ** 30
    return isNear && this.#bytes < limits.logBasePieceBytes && this.#items + headers.length < limits.blockItemsMax
  }

  add(
    { offset, time, key, value, headers }: BlockRecord,
    compression: BlockCompression = 'none',
    isAppendTime = false,
  ): void {
    if (compression !== 'none') this.#compression = compression
    if (isAppendTime) this.#appendTimes.push(this.#records.length)
    // Copy the fields, because each of them would keep a whole decompressed block in memory.
    const copyOf = <B extends Uint8Array | null>(bytes: B) => {
      this.#bytes += 2 + (bytes?.length ?? 0)
      return (bytes && new Uint8Array(bytes)) as B
    }
    const copies = headers.map(([name, its]) => [copyOf(name), copyOf(its)] as const)
    this.#records.push({ offset, time, key: copyOf(key), value: copyOf(value), headers: copies })
    this.#items += 1 + headers.length
  }

  encode(): Uint8Array {
    const block = encodeBlock(this.#records, { first: this.first, next: (this.#records.at(-1)?.offset ?? 0) + 1 })
    const out = new MessageWriter().bytes(fields.block, recompressed(block, this.#compression))
    if (this.#appendTimes.length === 0) return out.finish()
    const bits = Buffer.alloc(Math.ceil(this.#records.length / 8))
    for (const at of this.#appendTimes) bits[at >> 3] = bits.readUInt8(at >> 3) | (1 << (at & 7))
    return out.bytes(fields.appendTimes, bits).finish()
  }
}

/**
 * Decodes a piece of a snapshot. Returns undefined if the piece has no records. `next` is the offset at which a reader
 * continues after this piece. Throws `WireError`.
 */
export function keptPartOf(piece: Uint8Array, next: number): KeptPart | undefined {
  const m = new MessageReader(piece)
  if (m.has(fields.block)) {
    const block = m.bytes(fields.block)
    const bits = m.has(fields.appendTimes) ? m.bytes(fields.appendTimes) : undefined
    return {
      ...partOfRecords(recordsOfBlock(block), next),
      block,
      compression: blockHeaderOf(block).compression,
      ...(bits && { isAppendTime: (at) => ((bits[at >> 3] ?? 0) & (1 << (at & 7))) !== 0 }),
    }
  }
  if (!m.has(fields.records)) return undefined
  const count = m.int(fields.count)
  const time = m.int(fields.time)
  const offsets = Buffer.from(m.bytes(fields.offsets))
  if (count === 0 || offsets.length !== count * offsetBytes)
    throw new WireError('a piece of a base snapshot lacks offsets')
  const records = openRecords(m.bytes(fields.records), count)
  records.check()
  const offsetOf = (at: number) => offsets.readUIntLE(at * offsetBytes, offsetBytes)
  return {
    records,
    count,
    next,
    seq: 0,
    offsetOf,
    timeOf: (at) => time + records.timeDelta(at),
    indexFrom: (from) => bisect(0, count, (at) => offsetOf(at) < from),
  }
}
