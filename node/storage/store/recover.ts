/**
 * Loads a log at startup, and classifies each byte range that fails its checksum as an unfinished write or as damage.
 * An I/O error rejects, and never counts as damage. See docs/internals/store.md, "Damage and repair".
 */
import { GrapevineError } from '../../base/errors.ts'
import { limits } from '../../base/limits.ts'
import type { DiskFile } from '../../base/ports.ts'
import type { FeedId } from '../../base/types.ts'
import { headSigned, type SignedHead } from '../../base/wire/head.ts'
import { passingKindOf } from '../../base/wire/topic.ts'
import { saveDamaged, writeSkipFrame } from './damage.ts'
import type { FeedIndex } from './feed-index.ts'
import type { FeedStart } from './feed-state.ts'
import { indexPathOf, segmentPath, segmentsOf } from './folder.ts'
import { fileHeader, fileHeaderBytes, frameHeaderBytes, hasEmptySector, parseHead, readFrameHeader } from './frame.ts'
import type { IndexEntry, LogIndex } from './log-index.ts'
import type { LogParts } from './log-parts.ts'
import { type Accept, scanSegment } from './scan.ts'
import type { DamagedRegion, Segment } from './segment.ts'
import { dropIndex, readIndex } from './segment-index.ts'
import { finishThinning } from './segment-thinning.ts'
import type { DamageFound } from './topic-log.ts'

/** If an index file shows a larger jump in a feed's batch numbers, the index is ignored and the segment is scanned. */
const jumpMax = 2 ** 20
/** Segments are opened in parallel, because opening a segment takes longer than reading its index. */
const segmentsAtOnce = 8

interface Recovery extends LogParts {
  logIndex: LogIndex
  starts: ReadonlyMap<FeedId, FeedStart>
}

interface OpenedSegment extends Recovery {
  segment: Segment
  size: number
  nextSegmentOffset: number | undefined
  /** The log's sync mark: all records before this offset are known to have been synced. */
  syncedTo: number | undefined
  entries: (() => Iterable<IndexEntry>) | undefined
}

interface SegmentScan extends OpenedSegment {
  file: DiskFile
}

interface BadRange {
  position: number
  length: number
  offset: number
  /** The first offset after the range. Undefined for an unfinished write at the end of the log. */
  nextOffset: number | undefined
  hasFrames: boolean
}

export async function recover(recovery: Recovery): Promise<DamageFound[]> {
  const { logIndex, disk, folder, starts, topic, marks } = recovery
  const found: DamageFound[] = []
  const segments: Segment[] = []
  for (const [id, { firstOffset, hasIndex, hasCopy }] of (await segmentsOf(disk, folder)).entries()) {
    const path = segmentPath(folder, firstOffset)
    if (hasCopy) await finishThinning(recovery, path)
    segments.push({ id, path, firstOffset, bytes: 0, newest: 0, latest: 0, hasIndex: hasIndex && !hasCopy })
  }
  // The segments were removed while the peer was stopped, so the sync mark no longer applies.
  if (segments.length === 0) await marks.remove(topic)
  for (let id = 0; id < segments.length; id += segmentsAtOnce) {
    const some = segments.slice(id, id + segmentsAtOnce)
    const opened = some.map((segment, i) => open(recovery, segment, segments[id + i + 1]?.firstOffset))
    for (const segment of await Promise.all(opened)) found.push(...(await loadSegment(segment)))
  }
  // Never reuse the offsets of lost records.
  logIndex.endOffset = Math.max(logIndex.endOffset, marks.get(topic) ?? 0)
  marks.advance(topic, logIndex.endOffset)
  for (const [id, start] of starts) addEmptiedFeed(logIndex, id, start)
  for (const region of logIndex.regions) {
    if (region.isSaved && logIndex.holesOf(region).length === 0) await skipRegion(recovery, region)
  }
  return found
}

async function open(
  recovery: Recovery,
  segment: Segment,
  nextSegmentOffset: number | undefined,
): Promise<OpenedSegment> {
  const { disk, files, marks, topic } = recovery
  const size = await files.use(segment.path, (file) => file.size())
  const finished = segment.hasIndex && nextSegmentOffset !== undefined
  const entries = finished ? await readIndex(disk, indexPathOf(segment.path), size) : undefined
  return { ...recovery, segment, size, nextSegmentOffset, syncedTo: marks.get(topic), entries }
}

async function loadSegment(opened: OpenedSegment): Promise<DamageFound[]> {
  const { logIndex, disk, files, segment, size, nextSegmentOffset } = opened
  logIndex.segments.push(segment)
  logIndex.endOffset = Math.max(logIndex.endOffset, segment.firstOffset)
  segment.bytes = size
  if (loadFromIndex(opened)) return []
  if (segment.hasIndex) await dropIndex(disk, segment)
  segment.hasIndex = false
  return files.use(segment.path, async (file) => {
    const reading = { ...opened, file }
    const found: DamageFound[] = []
    for (const place of await loadFromFrames(reading)) found.push(await handleBadRange(reading, place))
    // The previous process may have been killed before it synced, and these records count as durable from now on.
    if (nextSegmentOffset === undefined && size > 0) await file.sync()
    return found
  })
}

async function loadFromFrames(scan: SegmentScan): Promise<BadRange[]> {
  const { logIndex, segment, file, size, starts } = scan
  const bad: BadRange[] = []
  let current: BadRange | undefined
  let hasEndFrame = false
  for await (const range of scanSegment(file, size, acceptFor(scan))) {
    if (range.kind === 'padding') continue
    if (range.kind === 'preallocated') {
      await file.truncate(range.position)
      segment.bytes = range.position
      continue
    }
    if (range.kind === 'damaged') {
      const { position, length, hasFrames } = range
      current = { position, length, offset: logIndex.endOffset, nextOffset: undefined, hasFrames }
      bad.push(current)
      continue
    }
    if (current !== undefined) current.nextOffset = Math.max(current.offset, range.offset)
    current = undefined
    hasEndFrame = range.kind === 'skip' && range.records === 0 && range.length === frameHeaderBytes
    if (range.kind === 'batch') logIndex.add({ ...range, segment }, starts.get(range.head.feed)?.floor)
    else logIndex.endOffset = Math.max(logIndex.endOffset, range.offset + range.records)
  }
  const nextOffset = scan.nextSegmentOffset ?? lostUpTo(scan)
  if (current !== undefined) current.nextOffset = nextOffset
  else if (!hasEndFrame && nextOffset !== undefined && logIndex.endOffset < nextOffset)
    // The file was truncated at a frame boundary, perhaps by an earlier recovery. Report an empty damaged range, so
    // that the lost batches are restored to this position.
    bad.push({ position: segment.bytes, length: 0, offset: logIndex.endOffset, nextOffset, hasFrames: false })
  return bad
}

/** Returns the offset at which the log should end, if synced batches are missing from its end. */
function lostUpTo({ logIndex, syncedTo = 0 }: SegmentScan): number | undefined {
  return syncedTo > logIndex.endOffset ? syncedTo : undefined
}

function loadFromIndex(opened: OpenedSegment): boolean {
  const { segment, entries, logIndex, starts } = opened
  if (entries === undefined || !isConsistent(opened, entries())) return false
  for (const entry of entries()) {
    const { head, position, length, offset } = entry
    if (head === undefined) logIndex.addIndexed(logIndex.feeds.get(entry.feed) as FeedIndex, segment, entry)
    else logIndex.add({ segment, position, length, offset, head }, starts.get(entry.feed)?.floor)
  }
  return true
}

/** Whether the index file fits the log loaded so far. Earlier segments may have changed since it was written. */
function isConsistent(opened: OpenedSegment, entries: Iterable<IndexEntry>): boolean {
  const { logIndex, nextSegmentOffset = 0, starts } = opened
  const newest = new Map<FeedId, number>()
  let end = logIndex.endOffset
  for (const { head, feed, seq, offset, count } of entries) {
    const last = newest.get(feed) ?? logIndex.feeds.get(feed)?.last
    const floor = starts.get(feed)?.floor
    if (offset < end || offset + count > nextSegmentOffset) return false
    if (head === undefined && last !== seq - 1) return false
    if (head !== undefined && (!isOfTopic(opened, head) || !logIndex.canAdd(feed, seq, floor))) return false
    if (last !== undefined && Math.abs(seq - last) > jumpMax) return false
    newest.set(feed, Math.max(seq, last ?? 0))
    end = offset + count
  }
  return true
}

function acceptFor(opened: OpenedSegment): Accept {
  const { logIndex, topic, nextSegmentOffset, size, starts } = opened
  // The offset can jump across damage by at most the number of records that fit into the file.
  const offsetsMax = Math.ceil(size / frameHeaderBytes) * limits.batchRecordsMax
  return (header, frame, isAfterDamage) => {
    const signed = parseHead(frame.subarray(frameHeaderBytes, frameHeaderBytes + header.headBytes))
    if (signed === undefined || signed.fields.bodyBytes !== header.bodyBytes) return undefined
    // After damage, an apparent frame may really be data in a record. A foreign topic name is then no error.
    if (isAfterDamage ? signed.fields.topic !== topic : !isOfTopic(opened, signed)) return undefined
    const end = header.firstOffset + signed.fields.count
    if (header.firstOffset < logIndex.endOffset || end > (nextSegmentOffset ?? Number.MAX_SAFE_INTEGER))
      return undefined
    if (isAfterDamage && (header.firstOffset - logIndex.endOffset > offsetsMax || !headSigned(signed))) return undefined
    const { feed, fields: head } = signed
    return logIndex.canAdd(feed, head.seq, starts.get(feed)?.floor) ? signed : undefined
  }
}

function isOfTopic({ logIndex, topic, folder }: OpenedSegment, { fields: head }: SignedHead): boolean {
  if (head.topic === topic) return true
  if (logIndex.rows.length > 0) return false
  throw new GrapevineError(
    'FolderInvalid',
    `${folder} has the records of ${head.topic}: it was copied or renamed. Stop the peer, then move the directory elsewhere or restore its original name.`,
    { folder },
  )
}

async function handleBadRange(scan: SegmentScan, bad: BadRange): Promise<DamageFound> {
  const { topic, segment, file, logIndex, clock, disk, folder, syncedTo } = scan
  const found = (kind: DamageFound['kind']): DamageFound => {
    return { topic, file: segment.path, position: bad.position, bytes: bad.length, kind }
  }
  const endsSegment = bad.position + bad.length === segment.bytes
  const lostNothing = bad.nextOffset === bad.offset
  const isTorn = endsSegment && (bad.nextOffset === undefined || lostNothing)
  // An unfinished write was never confirmed, so it can be discarded. But the range may be real damage if it contains
  // intact frames or a completely written frame. The bytes are saved in that case.
  const isMore = isTorn && !lostNothing && (bad.hasFrames || (await isWholeFrame(file, bad)))
  const isSkipped = !endsSegment && (await isUnsyncedWrite(scan, bad))
  const isUnfinished = isSkipped || (!endsSegment && (await isInTornWrite(scan, bad)))
  const nothingToSave = bad.length === 0 || (isTorn && !lostNothing && bad.position > 0 && !isMore)
  const isSaved = nothingToSave || (await saveDamaged(disk, folder, { segment, ...bad }, file))
  if (isTorn && isSaved) {
    await file.truncate(bad.position)
    segment.bytes = bad.position
  }
  const needsHeader = bad.position === 0 && isSaved && (bad.length >= fileHeaderBytes || endsSegment)
  const begin = needsHeader ? fileHeaderBytes : bad.position || Math.min(bad.length, fileHeaderBytes)
  if (needsHeader) {
    await file.write([fileHeader()], 0)
    segment.bytes = Math.max(segment.bytes, fileHeaderBytes)
  }
  await file.sync()
  if (isMore) return found('damaged')
  const isUnsure = bad.nextOffset === undefined && (syncedTo === undefined || disk.syncsLate === true)
  if (isTorn) return { ...found('torn-end'), ...(isUnsure && { isUnsure }) }
  const length = Math.max(0, bad.position + bad.length - begin)
  const { offset, nextOffset = offset } = bad
  const region: DamagedRegion = {
    segment,
    position: begin,
    length,
    offset,
    nextOffset,
    endsSegment,
    foundAt: clock.now(),
    isSaved,
  }
  // A segment that was truncated has a region of length 0, so that its batches are restored to that position.
  if ((length > 0 || endsSegment) && !lostNothing && !(isSkipped && isSaved)) logIndex.addRegion(region)
  else if (length > 0 && isSaved) await writeSkipFrame(file, region)
  return isUnfinished ? { ...found('torn-end'), isUnsure: true } : found('damaged')
}

/**
 * Whether a power cut lost this write but not a later one. That can happen only in a group's control topic, which is
 * the only log with several unsynced writes at a time. Friends that have the lost batches still restore them.
 */
async function isUnsyncedWrite(scan: SegmentScan, bad: BadRange): Promise<boolean> {
  const { topic, file, nextSegmentOffset, syncedTo = 0 } = scan
  const isInTail = nextSegmentOffset === undefined && bad.offset >= syncedTo && bad.position > 0
  return passingKindOf(topic) === '$groups.' && isInTail && !(await isWholeFrame(file, bad))
}

/**
 * Whether a power cut may have lost a sector of the last write, but kept a later batch of that write. The range is
 * repaired like damage, because the sync mark may be behind, but it is no reason to distrust the disk.
 */
async function isInTornWrite(scan: SegmentScan, { offset, position, length }: BadRange): Promise<boolean> {
  const { file, segment, nextSegmentOffset, syncedTo = 0 } = scan
  const isInTail = nextSegmentOffset === undefined && offset >= syncedTo && position > 0
  return isInTail && segment.bytes - position <= limits.commitBytesMax && looksUnfinished(file, position, length)
}

/**
 * Whether the frame was written completely, which means that it was corrupted later. An unfinished write either ends
 * early or leaves a sector of zeros.
 */
async function isWholeFrame(file: DiskFile, { position, length }: BadRange): Promise<boolean> {
  const start = new Uint8Array(frameHeaderBytes)
  if (length < start.length) return false
  await file.read(start, position)
  const frameLength = readFrameHeader(start)?.length ?? Math.min(length, limits.commitBytesMax)
  if (frameLength > length) return false
  return !(await looksUnfinished(file, position, frameLength))
}

async function looksUnfinished(file: DiskFile, position: number, length: number): Promise<boolean> {
  const bytes = Buffer.alloc(length)
  await file.read(bytes, position)
  return hasEmptySector(bytes, position)
}

async function skipRegion({ logIndex, files }: Recovery, region: DamagedRegion): Promise<void> {
  await files.use(region.segment.path, (file) => writeSkipFrame(file, region))
  logIndex.removeRegion(region)
}

/** Restores a feed whose batches were all removed by retention, so that those batches are not fetched again. */
function addEmptiedFeed(logIndex: LogIndex, id: FeedId, start: FeedStart): void {
  if (logIndex.feeds.has(id) || start.hash === '') return
  const { floor, nextIndex, author, started } = start
  const hash = new Uint8Array(Buffer.from(start.hash, 'hex'))
  logIndex.addFeed({ id, floor, last: floor - 1, hash, nextIndex, author, started })
}
