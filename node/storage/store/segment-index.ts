/**
 * Reads and writes the index file of a finished segment:
 *
 * index = 'GRVIDX' | version u16 | crc32 u32 | segmentBytes u32 | rows u32 | row … | head …     (little endian)
 * row   = position u32 | length u32 | headBytes u16 | count u16 | feed u32 | seq f64 | firstOffset f64 | time f64
 * head  = row u32 | length u32 | bytes
 *
 * The CRC covers all bytes after the CRC field. Feeds are numbered in order of their first appearance. A head is stored
 * only where a feed begins, ends or skips a number in this segment.
 * See docs/internals/store.md, "Files on disk".
 */
import { crc32 } from 'node:zlib'
import type { Disk } from '../../base/ports.ts'
import { diskErrors, expecting } from '../../base/tasks.ts'
import type { FeedId } from '../../base/types.ts'
import { headSigned, type SignedHead } from '../../base/wire/head.ts'
import { type OpenFiles, removeDurably } from './files.ts'
import { indexPathOf } from './folder.ts'
import { fileHeaderBytes, frameHeaderBytes, parseHead } from './frame.ts'
import type { IndexEntry, LogIndex } from './log-index.ts'
import type { LogParts } from './log-parts.ts'
import type { Row } from './rows.ts'
import type { Segment } from './segment.ts'

const magic = Uint8Array.of(0x47, 0x52, 0x56, 0x49, 0x44, 0x58) // 'GRVIDX'
const version = 1
const headerBytes = 20
const crcAt = 8
const rowBytes = 40
const headRowBytes = 8
const headsAtOnce = 16

export async function readIndex(
  disk: Disk,
  path: string,
  segmentBytes: number,
): Promise<(() => Iterable<IndexEntry>) | undefined> {
  const file = await disk.open(path)
  try {
    const bytes = new Uint8Array(await file.size())
    const read = await file.read(bytes, 0)
    return decode(bytes.subarray(0, read), segmentBytes)
  } finally {
    await file.close()
  }
}

/** Resolves with true if the index was written. Never rejects, because a log works without index files. */
export async function writeIndex({ disk, files }: LogParts, logIndex: LogIndex, segment: Segment): Promise<boolean> {
  const path = indexPathOf(segment.path)
  try {
    const rows = rowsOf(logIndex, segment)
    if (rows === undefined) return false
    const heads = await readHeads(files, segment, rows)
    if (heads === undefined) return false
    const file = await disk.open(path)
    try {
      await file.truncate(0)
      await file.write([encode(segment.bytes, rows, heads)], 0)
    } finally {
      await file.close()
    }
    return true
  } catch {
    // An index only speeds up the next start, which otherwise scans the segment.
    await disk.remove(path).catch(expecting(...diskErrors))
    return false
  }
}

/** Deletes a segment's index file. Call it before changing the segment. */
export function dropIndex(disk: Disk, segment: Pick<Segment, 'path'>): Promise<void> {
  return removeDurably(disk, indexPathOf(segment.path))
}

interface NumberedRow extends Row {
  /** The batch number, or 0 if the feed's index no longer lists this batch. */
  seq: number
}

/**
 * Returns the segment's rows, or undefined if they do not cover the whole file. Only a thinned segment, which has an
 * end frame, may have gaps in its offsets.
 */
function rowsOf(logIndex: LogIndex, segment: Segment): NumberedRow[] | undefined {
  const { rows, segments } = logIndex
  const next = segments[segments.indexOf(segment) + 1]
  const begin = rows.find(segment.firstOffset)
  const found: NumberedRow[] = []
  let [position, offset] = [fileHeaderBytes, segment.firstOffset]
  let hasGaps = false
  for (let at = begin; at < rows.end && rows.segment(at) === segment.id; at++) {
    const row = rows.get(at)
    if (row.position !== position) return undefined
    hasGaps ||= row.firstOffset !== offset
    found.push({ ...row, seq: 0 })
    position += row.length
    offset = row.firstOffset + row.count
  }
  const isFull = position === segment.bytes && !hasGaps && offset === next?.firstOffset
  const isThinned =
    position + frameHeaderBytes === segment.bytes && !logIndex.regions.some((region) => region.segment === segment)
  if (found.length === 0 || !(isFull || isThinned)) return undefined
  for (const feed of logIndex.feeds.values()) {
    feed.forEachIn(begin, begin + found.length, (row, seq) => {
      ;(found[row - begin] as NumberedRow).seq = seq
    })
  }
  return found
}

async function readHeads(
  files: OpenFiles,
  segment: Segment,
  rows: readonly NumberedRow[],
): Promise<Map<number, SignedHead> | undefined> {
  const wanted = [...rowsWithHead(rows)].sort((a, b) => a - b)
  const heads = new Map<number, SignedHead>()
  for (let i = 0; i < wanted.length; i += headsAtOnce) {
    const some = wanted.slice(i, i + headsAtOnce)
    const read = await files.use(segment.path, (file) =>
      Promise.all(
        some.map(async (at) => {
          const { position, headBytes } = rows[at] as NumberedRow
          const bytes = new Uint8Array(headBytes)
          await file.read(bytes, position + frameHeaderBytes)
          return bytes
        }),
      ),
    )
    for (const [j, bytes] of read.entries()) {
      const at = some[j] as number
      const row = rows[at] as NumberedRow
      const signed = parseHead(bytes)
      // Never index a damaged head. It would be loaded as the newest head of its feed, and no batch could chain to it.
      if (signed === undefined || !headSigned(signed) || (row.seq !== 0 && row.seq !== signed.fields.seq))
        return undefined
      row.seq = signed.fields.seq
      heads.set(at, signed)
    }
  }
  return heads
}

function rowsWithHead(rows: readonly NumberedRow[]): Set<number> {
  const wanted = new Set<number>()
  const newest = new Map<number, { at: number; seq: number }>()
  for (const [at, { feed, seq }] of rows.entries()) {
    const before = newest.get(feed)
    if (before === undefined || seq === 0 || seq !== before.seq + 1) {
      wanted.add(at)
      if (before !== undefined) wanted.add(before.at)
    }
    newest.set(feed, { at, seq })
  }
  for (const { at } of newest.values()) wanted.add(at)
  return wanted
}

function encode(
  segmentBytes: number,
  rows: readonly NumberedRow[],
  heads: ReadonlyMap<number, SignedHead>,
): Uint8Array {
  let size = headerBytes + rows.length * rowBytes
  for (const { bytes } of heads.values()) size += headRowBytes + bytes.length
  const into = new Uint8Array(size)
  const view = new DataView(into.buffer)
  into.set(magic)
  view.setUint16(6, version, true)
  view.setUint32(12, segmentBytes, true)
  view.setUint32(16, rows.length, true)
  const feeds = new Map<number, number>()
  for (const [i, row] of rows.entries()) {
    const at = headerBytes + i * rowBytes
    if (!feeds.has(row.feed)) feeds.set(row.feed, feeds.size)
    view.setUint32(at, row.position, true)
    view.setUint32(at + 4, row.length, true)
    view.setUint16(at + 8, row.headBytes, true)
    view.setUint16(at + 10, row.count, true)
    view.setUint32(at + 12, feeds.get(row.feed) as number, true)
    view.setFloat64(at + 16, row.seq, true)
    view.setFloat64(at + 24, row.firstOffset, true)
    view.setFloat64(at + 32, row.time, true)
  }
  let at = headerBytes + rows.length * rowBytes
  for (const [row, { bytes }] of heads) {
    view.setUint32(at, row, true)
    view.setUint32(at + 4, bytes.length, true)
    into.set(bytes, at + headRowBytes)
    at += headRowBytes + bytes.length
  }
  view.setUint32(crcAt, crc32(into.subarray(crcAt + 4)), true)
  return into
}

function decode(bytes: Uint8Array, segmentBytes: number): (() => Iterable<IndexEntry>) | undefined {
  if (bytes.length < headerBytes || magic.some((byte, i) => bytes[i] !== byte)) return undefined
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length)
  if (view.getUint16(6, true) !== version || view.getUint32(12, true) !== segmentBytes) return undefined
  if (view.getUint32(crcAt, true) !== crc32(bytes.subarray(crcAt + 4))) return undefined
  return () => entries(bytes, view)
}

function* entries(bytes: Uint8Array, view: DataView): Generator<IndexEntry> {
  const rows = view.getUint32(16, true)
  let headAt = headerBytes + rows * rowBytes
  let next = headAt < bytes.length ? view.getUint32(headAt, true) : -1
  const feeds: FeedId[] = []
  for (let i = 0; i < rows; i++) {
    const at = headerBytes + i * rowBytes
    let head: SignedHead | undefined
    if (next === i) {
      const end = headAt + headRowBytes + view.getUint32(headAt + 4, true)
      head = parseHead(bytes.subarray(headAt + headRowBytes, end))
      headAt = end
      next = end < bytes.length ? view.getUint32(end, true) : -1
    }
    const number = view.getUint32(at + 12, true)
    if (head !== undefined) feeds[number] = head.feed
    yield {
      position: view.getUint32(at, true),
      length: view.getUint32(at + 4, true),
      headBytes: view.getUint16(at + 8, true),
      count: view.getUint16(at + 10, true),
      feed: feeds[number] as FeedId,
      seq: view.getFloat64(at + 16, true),
      offset: view.getFloat64(at + 24, true),
      time: view.getFloat64(at + 32, true),
      head,
    }
  }
}
