/**
 * A block is a producer's batch of records, which a log stores as one entry without decoding or decompressing it. The
 * format is Kafka's record batch, version 2. See docs/internals/logs.md.
 *
 * The checksum does not cover the first field, which has the first offset when a block is sent to a consumer. In a
 * stored block, that field has the number of the producer's transaction instead.
 *
 * A block can hold a Pulsar entry instead of Kafka's records. Such a block never reaches a Kafka client unconverted.
 */

import { createRequire } from 'node:module'
import { limits } from '../limits.ts'
import { type BlockCompression, BlockTooLarge, blockCompressions, decompressBlock } from './block-compression.ts'
import { blockCompressors } from './block-compressors.ts'
import { type BlockRecord, encodeBlockRecords, RecordCursor } from './block-record.ts'
import { buffer } from './bytes.ts'
import { WireError } from './error.ts'
import { recordsOfEntry } from './pulsar-entry.ts'

/** The position of each field of the header. The records follow the header. */
const at = {
  first: 0,
  length: 8,
  leaderEpoch: 12,
  version: 16,
  checksum: 17,
  attributes: 21,
  lastDelta: 23,
  firstTime: 27,
  timeMax: 35,
  producer: 43,
  epoch: 51,
  sequence: 53,
  count: 57,
} as const
export const blockHeaderBytes = 61
const flags = {
  compression: 7,
  isAppendTime: 8,
  isTransactional: 16,
  isMarker: 32,
  hasWriter: 0x2000,
  hasEntry: 0x4000,
} as const
/** A block with a Pulsar entry gives some fields of the header another meaning, and adds one field. */
const entryAt = {
  writerEpoch: at.leaderEpoch,
  sequence: at.firstTime,
  // With `hasWriter`, replaces the sequence and count of Kafka.
  writer: at.sequence,
  after: 61,
  entry: 69,
} as const
export const entryBlockHeaderBytes: number = entryAt.entry
const formatVersion = 2

export interface BlockHeader {
  /** The number of offsets that the block occupies. */
  readonly span: number
  readonly timeMax: number
  /** The producer's id, or -1 if the producer is not idempotent. */
  readonly producer: number
  readonly epoch: number
  /** The producer's sequence number for the first record. */
  readonly sequence: number
  /** The number of the transaction, which increases with each transaction of the producer. 0 outside a transaction. */
  readonly transaction: number
  readonly isTransactional: boolean
  /** Set for a marker, which is a block that ends a transaction. */
  readonly marker: 'commit' | 'abort' | undefined
  readonly compression: BlockCompression
  /** Set if the block holds a Pulsar entry. */
  readonly entry?: EntryHeader | undefined
}

export interface EntryHeader {
  /** The partition's writer epoch when the producer registered. See `log-sharing/writers.ts`. */
  readonly writerEpoch: number
  /** For a deduplicated producer: the entry's highest sequence id, and that of the entry that it sent before, or -1. */
  readonly sequence: bigint
  readonly after: bigint
  /** The id of the deduplicated producer, if the block's `producer` names a transaction instead. */
  readonly writer?: number | undefined
}

export class BlockCorrupt extends WireError {}

/** Throws `WireError`. */
export function blockHeaderOf(block: Uint8Array): BlockHeader {
  const bytes = buffer(block)
  if (bytes.length < blockHeaderBytes) throw new BlockCorrupt('a batch is shorter than its header')
  const attributes = bytes.readUInt16BE(at.attributes)
  const compression = blockCompressions[attributes & flags.compression]
  const span = bytes.readInt32BE(at.lastDelta) + 1
  if (compression === undefined || span < 1) throw new WireError('a batch has an invalid header')
  const isCommit = bytes[blockHeaderBytes + markerTypeAt] === 1
  return {
    span,
    timeMax: readInt64(bytes, at.timeMax),
    producer: readInt64(bytes, at.producer),
    epoch: bytes.readInt16BE(at.epoch),
    sequence: bytes.readInt32BE(at.sequence),
    transaction: attributes & flags.isTransactional ? readInt64(bytes, at.first) : 0,
    isTransactional: (attributes & flags.isTransactional) !== 0,
    marker: attributes & flags.isMarker ? (isCommit ? 'commit' : 'abort') : undefined,
    compression,
    entry: attributes & flags.hasEntry ? entryHeaderOf(bytes, attributes) : undefined,
  }
}

function entryHeaderOf(block: Buffer, attributes: number): EntryHeader {
  if (block.length < entryAt.entry) throw new BlockCorrupt('a batch is shorter than its header')
  return {
    writerEpoch: block.readInt32BE(entryAt.writerEpoch),
    sequence: readBigInt64(block, entryAt.sequence),
    after: readBigInt64(block, entryAt.after),
    writer: attributes & flags.hasWriter ? readInt64(block, entryAt.writer) : undefined,
  }
}

export interface EntryBlockOptions extends EntryHeader, Pick<BlockHeader, 'span' | 'timeMax' | 'producer' | 'epoch'> {
  /** The CRC-32C of the entry, which Pulsar's consumers verify. */
  readonly checksum: number
  readonly transaction?: number | undefined
  /** If true, the `entryBlockHeaderBytes` before the entry are overwritten, and the entry is not copied. */
  readonly hasRoom?: boolean
}

/** Reused for every entry, because a `DataView` writes 64-bit integers much faster than a `Buffer` does. */
const headerBytes = Buffer.alloc(entryAt.entry)
const header = new DataView(headerBytes.buffer, headerBytes.byteOffset)

/** Wraps a Pulsar entry in a block. */
export function encodeEntryBlock(entry: Uint8Array, options: EntryBlockOptions): Uint8Array {
  const length = entryAt.entry + entry.length
  const block = options.hasRoom
    ? new Uint8Array(entry.buffer, entry.byteOffset - entryAt.entry, length)
    : Buffer.allocUnsafe(length)
  if (!options.hasRoom) block.set(entry, entryAt.entry)
  header.setBigInt64(at.first, BigInt(options.transaction ?? 0))
  header.setInt32(at.length, length - at.leaderEpoch)
  header.setInt32(entryAt.writerEpoch, options.writerEpoch)
  header.setUint8(at.version, formatVersion)
  header.setUint32(at.checksum, options.checksum)
  const writerFlag = options.writer === undefined ? 0 : flags.hasWriter
  header.setUint16(at.attributes, flags.hasEntry | writerFlag | (options.transaction ? flags.isTransactional : 0))
  header.setInt32(at.lastDelta, options.span - 1)
  header.setBigInt64(entryAt.sequence, options.sequence)
  writeInt64(headerBytes, at.timeMax, options.timeMax)
  writeInt64(headerBytes, at.producer, options.producer)
  header.setInt16(at.epoch, options.epoch)
  // Without a writer, the low half of the field has the count, as in every other block.
  writeInt64(headerBytes, entryAt.writer, options.writer ?? options.span)
  header.setBigInt64(entryAt.after, options.after)
  block.set(headerBytes)
  return block
}

/** Returns the Pulsar entry that a block holds, or undefined for a block with Kafka's records. */
export function entryIn(block: Uint8Array): { entry: Buffer; checksum: number } | undefined {
  const bytes = buffer(block)
  if ((bytes.readUInt16BE(at.attributes) & flags.hasEntry) === 0) return undefined
  return { entry: bytes.subarray(entryAt.entry), checksum: bytes.readUInt32BE(at.checksum) }
}

/** Splits consecutive blocks. Throws `WireError`. */
export function splitBlocks(bytes: Buffer): Buffer[] {
  const blocks: Buffer[] = []
  for (let rest = bytes; rest.length > 0; ) {
    const length = hasWholeBlock(rest) ? rest.readInt32BE(at.length) + at.leaderEpoch : 0
    if (length < blockHeaderBytes) throw new BlockCorrupt('a batch is incomplete')
    blocks.push(rest.subarray(0, length))
    rest = rest.subarray(length)
  }
  return blocks
}

/** Whether the bytes are at least as long as the block that they begin. */
export function hasWholeBlock(bytes: Buffer): boolean {
  return bytes.length >= at.leaderEpoch && bytes.readInt32BE(at.length) + at.leaderEpoch <= bytes.length
}

/**
 * Validates a block from a client: its length, its checksum and every record. Returns the earliest and the latest
 * time of its records, whether all records have a key, and their decompressed size. A time of -1 means none. Throws
 * `BlockCorrupt`, `BlockTooLarge` or `WireError`. A block that was fetched from another log has its first offset, and
 * may have gaps.
 */
export function checkBlock(
  block: Buffer,
  { isFetched = false } = {},
): { timeMin: number; timeMax: number; hasKeys: boolean; rawBytes: number } {
  if (block.length > at.version && block[at.version] !== formatVersion)
    throw new WireError(`only batches of version ${formatVersion} are accepted`)
  if (block.length < blockHeaderBytes || !hasWholeBlock(block)) throw new BlockCorrupt('a batch is incomplete')
  if (block.readInt32BE(at.length) + at.leaderEpoch < block.length)
    throw new WireError('a request must have exactly one batch for each partition')
  if (checksumOf(block) !== block.readUInt32BE(at.checksum)) throw new BlockCorrupt('a batch has a wrong checksum')
  const { span, marker, producer, epoch, sequence, isTransactional, entry } = blockHeaderOf(block)
  if (entry !== undefined) throw new WireError('a batch has an unknown attribute')
  if (!isFetched && readInt64(block, at.first) !== 0) throw new WireError('the first offset of a batch must be 0')
  if (marker !== undefined) throw new WireError('clients cannot write control records')
  const count = block.readInt32BE(at.count)
  if (isFetched ? count < 1 : count !== span) throw new WireError('a batch has another count than its offsets')
  if (producer >= 0 ? sequence < 0 || epoch < 0 || !Number.isSafeInteger(producer) : isTransactional)
    throw new WireError('a batch has an invalid producer id, epoch or sequence number')
  const cursor = cursorOf(block)
  let [timeMin, timeMax, hasKeys] = [Number.POSITIVE_INFINITY, -1, true]
  for (let left = count, deltaMin = 0; left > 0; left--) {
    cursor.next()
    if (cursor.offsetDelta < deltaMin || cursor.offsetDelta > span - left)
      throw new WireError('the records of a batch are not numbered consecutively')
    deltaMin = cursor.offsetDelta + 1
    // Readers, dead letters and compaction handle each record without compression.
    if (cursor.bytes > limits.logBatchBytesMax) throw new BlockTooLarge('a record', limits.logBatchBytesMax)
    if (cursor.time !== -1) timeMin = Math.min(timeMin, cursor.time)
    timeMax = Math.max(timeMax, cursor.time)
    hasKeys &&= cursor.hasKey
  }
  if (!cursor.isAtEnd) throw new WireError('a batch has bytes after its last record')
  return { timeMin, timeMax, hasKeys, rawBytes: cursor.size }
}

/** Decodes a block whose first offset is `first`. Throws `WireError`. */
export function recordsOfBlock(block: Uint8Array, first: number = readInt64(buffer(block), at.first)): BlockRecord[] {
  const bytes = buffer(block)
  const stored = entryIn(bytes)
  if (stored !== undefined) return recordsOfEntry(stored.entry, first)
  const cursor = cursorOf(bytes)
  const time = hasAppendTime(bytes) ? readInt64(bytes, at.timeMax) : undefined
  const records: BlockRecord[] = []
  for (let left = bytes.readInt32BE(at.count); left > 0; left--) {
    cursor.next()
    records.push(cursor.record(first, time))
  }
  return records
}

/** Whether the block's records all have the time at which a peer received the block. */
export function hasAppendTime(block: Uint8Array): boolean {
  return (buffer(block).readUInt16BE(at.attributes) & flags.isAppendTime) !== 0
}

/** Sets a block's latest time. With `isAppendTime`, that time replaces the producer's time in every record. */
export function setBlockTime(block: Buffer, timeMax: number, isAppendTime: boolean): void {
  const others = block.readUInt16BE(at.attributes) & ~flags.isAppendTime
  const attributes = isAppendTime ? others | flags.isAppendTime : others
  if (attributes === block.readUInt16BE(at.attributes) && timeMax === readInt64(block, at.timeMax)) return
  block.writeUInt16BE(attributes, at.attributes)
  writeInt64(block, at.timeMax, timeMax)
  block.writeUInt32BE(checksumOf(block), at.checksum)
}

/** Returns a block of Kafka's records with another compression. Throws `WireError`. */
export function recompressed(block: Buffer, compression: BlockCompression, level?: number): Buffer {
  const before = blockHeaderOf(block).compression
  if (before === compression) return block
  const data = blockCompressors[compression](decompressBlock(before, block.subarray(blockHeaderBytes)), level)
  const changed = Buffer.concat([block.subarray(0, blockHeaderBytes), data])
  const others = block.readUInt16BE(at.attributes) & ~flags.compression
  changed.writeUInt16BE(others | blockCompressions.indexOf(compression), at.attributes)
  changed.writeInt32BE(changed.length - at.leaderEpoch, at.length)
  changed.writeUInt32BE(checksumOf(changed), at.checksum)
  return changed
}

export function setBlockTransaction(block: Buffer, transaction: number): void {
  writeInt64(block, at.first, transaction)
}

/** Makes a fetched block that of no producer and no transaction, in the form in which a log stores it. */
export function disownBlock(block: Buffer): void {
  const attributes = block.readUInt16BE(at.attributes) & (flags.compression | flags.isAppendTime)
  block.writeUInt16BE(attributes, at.attributes)
  setBlockTransaction(block, 0)
  writeInt64(block, at.producer, -1)
  block.writeInt16BE(-1, at.epoch)
  block.writeInt32BE(-1, at.sequence)
  block.writeUInt32BE(checksumOf(block), at.checksum)
}

/** Describes a block in the form that consumers receive. `count` is the number of its records. */
export function extentOfBlock(block: Buffer): { first: number; next: number; count: number } {
  if (block[at.version] !== formatVersion) throw new WireError(`only batches of version ${formatVersion} are accepted`)
  const first = readInt64(block, at.first)
  return { first, next: first + blockHeaderOf(block).span, count: block.readInt32BE(at.count) }
}

/** Returns a stored block in the form that consumers receive, as two parts, so that the records are not copied. */
export function blockAt(block: Uint8Array, first: number): [Uint8Array, Uint8Array] {
  const start = Buffer.from(block.subarray(0, at.version))
  writeInt64(start, at.first, first)
  start.writeInt32BE(-1, at.leaderEpoch)
  return [start, block.subarray(at.version)]
}

export interface BlockOptions extends Partial<Pick<BlockHeader, 'producer' | 'epoch' | 'sequence' | 'marker'>> {
  /** The first offset of the block, and the offset that follows the block. The records may leave gaps. */
  readonly first: number
  readonly next: number
  readonly isTransactional?: boolean
}

/** Encodes records, which must be in offset order, as an uncompressed block. */
export function encodeBlock(records: readonly BlockRecord[], options: BlockOptions): Buffer {
  const { first, next, producer = -1, epoch = -1, sequence = -1, isTransactional, marker } = options
  const firstTime = records[0]?.time ?? -1
  const block = encodeBlockRecords(records, { first, firstTime, skipped: blockHeaderBytes })
  writeInt64(block, at.first, first)
  block.writeInt32BE(block.length - at.leaderEpoch, at.length)
  block.writeInt32BE(-1, at.leaderEpoch)
  block[at.version] = formatVersion
  block.writeUInt16BE((isTransactional ? flags.isTransactional : 0) | (marker ? flags.isMarker : 0), at.attributes)
  block.writeInt32BE(next - first - 1, at.lastDelta)
  writeInt64(block, at.firstTime, firstTime)
  const timeMax = records.reduce((latest, { time }) => Math.max(latest, time), -1)
  writeInt64(block, at.timeMax, timeMax)
  writeInt64(block, at.producer, producer)
  block.writeInt16BE(epoch, at.epoch)
  block.writeInt32BE(sequence, at.sequence)
  block.writeInt32BE(records.length, at.count)
  block.writeUInt32BE(checksumOf(block), at.checksum)
  return block
}

/** The position in a marker's only record of the last byte of its key, which is 1 for a commit and 0 for an abort. */
const markerTypeAt = 8

/** Builds the block that ends a producer's transaction in one partition. */
export function encodeMarker(
  { producer, epoch, transaction, marker }: Pick<BlockHeader, 'producer' | 'epoch' | 'transaction' | 'marker'>,
  time: number,
): Buffer {
  const key = Buffer.of(0, 0, 0, marker === 'commit' ? 1 : 0)
  // The value has a version and a coordinator epoch, both of which are 0.
  const record = { offset: 0, time, key, value: Buffer.alloc(6), headers: [] }
  const block = encodeBlock([record], { first: 0, next: 1, producer, epoch, marker, isTransactional: true })
  setBlockTransaction(block, transaction)
  return block
}

/**
 * Builds a gap: a marker of no producer, which occupies `span` offsets. Its time is 0, because a block without a time
 * would stop the retention by the records' times.
 */
export function encodeGap(span: number): Buffer {
  const block = encodeMarker({ producer: -1, epoch: -1, transaction: 0, marker: 'commit' }, 0)
  block.writeInt32BE(span - 1, at.lastDelta)
  block.writeUInt32BE(checksumOf(block), at.checksum)
  return block
}

export function isGap({ marker, producer }: BlockHeader): boolean {
  return marker !== undefined && producer < 0
}

function cursorOf(block: Buffer): RecordCursor {
  const raw = decompressBlock(blockHeaderOf(block).compression, block.subarray(blockHeaderBytes))
  return new RecordCursor(raw, readInt64(block, at.firstTime))
}

let native: typeof import('@node-rs/crc32') | undefined

export function crc32c(data: Uint8Array): number {
  native ??= createRequire(import.meta.url)('@node-rs/crc32') as typeof import('@node-rs/crc32')
  return native.crc32c(data)
}

function checksumOf(block: Buffer): number {
  return crc32c(block.subarray(at.attributes))
}

/** Reads a signed 64-bit integer. The result is exact up to 2^53. */
export function readInt64(bytes: Buffer, position: number): number {
  return bytes.readInt32BE(position) * 2 ** 32 + bytes.readUInt32BE(position + 4)
}

function readBigInt64(bytes: Buffer, position: number): bigint {
  const value = readInt64(bytes, position)
  return Number.isSafeInteger(value) ? BigInt(value) : bytes.readBigInt64BE(position)
}

/** Writes a signed 64-bit integer. A value beyond that range becomes the largest or the smallest integer. */
export function writeInt64(bytes: Buffer, position: number, value: number): void {
  const high = Math.floor(value / 2 ** 32)
  bytes.writeInt32BE(Math.max(-(2 ** 31), Math.min(high, 2 ** 31 - 1)), position)
  bytes.writeUInt32BE(high >= 2 ** 31 ? 2 ** 32 - 1 : value - high * 2 ** 32, position + 4)
}
