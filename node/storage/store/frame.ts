/**
 * The byte format of a segment file: a 16-byte file header, followed by frames.
 *
 * frame  = magic u32 | crc32 u32 | headLen u32 | bodyLen u32 | firstOffset u64 | head | body      (little endian)
 *
 * A batch frame holds one batch, and its CRC covers all bytes after the CRC field. A skip frame covers a range of lost
 * batches, and its CRC covers only the frame header. See docs/internals/store.md, "Files on disk".
 */

import assert from 'node:assert/strict'
import { crc32 } from 'node:zlib'
import { limits } from '../../base/limits.ts'
import { buffer, viewOf } from '../../base/wire/bytes.ts'
import { type Batch, openHead, type SignedHead } from '../../base/wire/head.ts'

const formatVersion = 1
export const fileHeaderBytes = 16
export const frameHeaderBytes = 24

const batchMagic = 0x46565247 // 'GRVF'
const skipMagic = 0x56565247 // 'GRVV'
const padByte = 0xa5
/** A disk writes a sector of this size atomically. */
const sectorBytes = 512

export const batchMagicBytes = Uint8Array.of(0x47, 0x52, 0x56, 0x46)

export interface FrameHeader {
  kind: 'batch' | 'skip'
  crc: number
  /** The length of the head. In a skip frame, this field holds the number of lost records instead. */
  headBytes: number
  bodyBytes: number
  firstOffset: number
  length: number
}

export function fileHeader(): Uint8Array {
  const bytes = new Uint8Array(fileHeaderBytes)
  bytes.set([0x47, 0x52, 0x56, 0x53, 0x45, 0x47])
  new DataView(bytes.buffer).setUint16(6, formatVersion, true)
  return bytes
}

export function isFileHeader(bytes: Uint8Array): boolean {
  return Buffer.compare(bytes, fileHeader()) === 0
}

export function frameBytes(batch: Batch): number {
  return frameHeaderBytes + batch.head.bytes.length + batch.body.length
}

/** Returns the frame's header, head and body without copying them. If `checksum` is false, the CRC field is 0. */
export function frameOf(
  batch: Batch,
  firstOffset: number,
  { into = new Uint8Array(frameHeaderBytes), checksum = true } = {},
): [Uint8Array, Uint8Array, Uint8Array] {
  const head = batch.head.bytes
  const header = buffer(into)
  header.writeUInt32LE(batchMagic, 0)
  header.writeUInt32LE(0, 4)
  header.writeUInt32LE(head.length, 8)
  header.writeUInt32LE(batch.body.length, 12)
  writeOffset(header, firstOffset)
  if (checksum) header.writeUInt32LE(crc32(batch.body, crc32(head, crc32(viewOf(header, 8, frameHeaderBytes)))), 4)
  return [into, head, batch.body]
}

/** Returns the bytes that mark a range of `length` bytes as lost. The rest of the range need not be overwritten. */
export function skipFrame(length: number, firstOffset: number, records: number): Uint8Array {
  if (length < frameHeaderBytes) return new Uint8Array(length).fill(padByte)
  const bytes = new Uint8Array(frameHeaderBytes)
  const view = dataViewOf(bytes)
  view.setUint32(0, skipMagic, true)
  view.setUint32(8, records, true)
  view.setUint32(12, length - frameHeaderBytes, true)
  writeOffset(buffer(bytes), firstOffset)
  view.setUint32(4, crc32(bytes.subarray(8)), true)
  return bytes
}

/**
 * Returns an end frame: a skip frame without records at the end of a segment. It states that the missing offsets up to
 * the next segment were removed on purpose.
 */
export function endFrame(offset: number): Uint8Array {
  return skipFrame(frameHeaderBytes, offset, 0)
}

export function isEndFrame(bytes: Uint8Array): boolean {
  const header = readFrameHeader(bytes)
  return header?.kind === 'skip' && header.headBytes === 0 && header.length === frameHeaderBytes
}

export function paddingOf(bytes: Uint8Array): number {
  let length = 0
  while (length < bytes.length && length < frameHeaderBytes && bytes[length] === padByte) length++
  return length < frameHeaderBytes ? length : 0
}

/** Parses a frame header. A skip frame is fully verified here. For a batch frame, also call `isIntact`. */
export function readFrameHeader(bytes: Uint8Array): FrameHeader | undefined {
  if (bytes.length < frameHeaderBytes) return undefined
  const view = dataViewOf(bytes)
  const magic = view.getUint32(0, true)
  if (magic !== batchMagic && magic !== skipMagic) return undefined
  const crc = view.getUint32(4, true)
  const headBytes = view.getUint32(8, true)
  const bodyBytes = view.getUint32(12, true)
  const high = view.getUint32(20, true)
  if (high >= 2 ** 21) return undefined
  const firstOffset = high * 2 ** 32 + view.getUint32(16, true)
  const length = frameHeaderBytes + headBytes + bodyBytes
  if (magic === skipMagic) {
    if (crc32(bytes.subarray(8, frameHeaderBytes)) !== crc) return undefined
    return { kind: 'skip', crc, headBytes, bodyBytes, firstOffset, length: frameHeaderBytes + bodyBytes }
  }
  if (headBytes === 0 || headBytes > limits.headBytesMax || bodyBytes > limits.bodyBytesMax) return undefined
  return { kind: 'batch', crc, headBytes, bodyBytes, firstOffset, length }
}

export function isIntact(frame: Uint8Array, header: FrameHeader): boolean {
  return frame.length === header.length && crc32(frame.subarray(8)) === header.crc
}

/** Whether `bytes`, which begin at `position` of their file, have only zeros in one of the sectors that they touch. */
export function hasEmptySector(bytes: Uint8Array, position: number): boolean {
  for (let at = 0, end = 0; at < bytes.length; at = end) {
    end = at + sectorBytes - ((position + at) % sectorBytes)
    if (bytes.subarray(at, end).every((byte) => byte === 0)) return true
  }
  return false
}

export function parseHead(bytes: Uint8Array): SignedHead | undefined {
  try {
    return openHead(bytes)
  } catch {
    // The bytes come from a damaged disk, and the caller treats every unreadable head as damage.
    return undefined
  }
}

function writeOffset(header: Buffer, offset: number): void {
  assert(Number.isSafeInteger(offset) && offset >= 0)
  header.writeUInt32LE(offset >>> 0, 16)
  header.writeUInt32LE(Math.floor(offset / 2 ** 32), 20)
}

function dataViewOf(bytes: Uint8Array): DataView {
  return new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength)
}
