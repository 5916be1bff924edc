/**
 * Verifies, in the background, the checksums of segments that were loaded from their index files and so were not read
 * at startup. The read rate is limited, so that scrubbing does not slow the peer down.
 */

import { sleep } from '../../base/async.ts'
import { limits } from '../../base/limits.ts'
import { diskErrors } from '../../base/tasks.ts'
import { fileHeader, fileHeaderBytes, isFileHeader, isIntact, readFrameHeader } from './frame.ts'
import type { LogIndex } from './log-index.ts'
import type { LogParts } from './log-parts.ts'
import type { Row } from './rows.ts'
import type { Segment } from './segment.ts'

const windowBytes = 1024 * 1024

interface ScrubOptions extends LogParts {
  logIndex: LogIndex
  markDamaged(offset: number): Promise<void>
  isClosed(): boolean
}

export async function scrub(parts: ScrubOptions): Promise<void> {
  for (const segment of parts.logIndex.segments.filter(({ hasIndex }) => hasIndex)) {
    await scrubSegment(parts, segment).catch(parts.clock.tasks.reporting('check a segment', diskErrors))
  }
}

async function scrubSegment(parts: ScrubOptions, segment: Segment): Promise<void> {
  const { files, clock, markDamaged, isClosed } = parts
  await scrubHeader(parts, segment)
  let offset = segment.firstOffset
  for (;;) {
    // Do not await between this check and the read, because opening a removed file would create it again.
    const rows = isGone(parts, segment) ? [] : windowFrom(parts.logIndex, segment, offset)
    const [first, last] = [rows[0], rows.at(-1)]
    if (first === undefined || last === undefined) return
    const bytes = new Uint8Array(last.position + last.length - first.position)
    const read = await files.use(segment.path, (file) => file.read(bytes, first.position))
    for (const row of rows) {
      const frame = bytes
        .subarray(0, read)
        .subarray(row.position - first.position)
        .subarray(0, row.length)
      if (!isRowIntact(frame, row) && !isClosed()) await markDamaged(row.firstOffset)
    }
    offset = last.firstOffset + last.count
    await sleep(clock, (read / limits.scrubBytesPerSecond) * 1_000)
  }
}

async function scrubHeader(parts: ScrubOptions, segment: Segment): Promise<void> {
  const { files, topic, onDamage } = parts
  if (isGone(parts, segment)) return
  const { path: file } = segment
  await files.use(file, async (open) => {
    const bytes = new Uint8Array(fileHeaderBytes)
    await open.read(bytes, 0)
    if (isFileHeader(bytes)) return
    onDamage({ type: 'damage-found', topic, file, position: 0, bytes: fileHeaderBytes, kind: 'damaged' })
    await open.write([fileHeader()], 0)
  })
}

function windowFrom(logIndex: LogIndex, segment: Segment, offset: number): Row[] {
  const { rows } = logIndex
  const window: Row[] = []
  let bytes = 0
  for (let at = rows.find(offset); at < rows.end && rows.segment(at) === segment.id; at++) {
    const row = rows.get(at)
    bytes += row.length
    if (window.length > 0 && bytes > windowBytes) break
    window.push(row)
  }
  return window
}

function isRowIntact(frame: Uint8Array, { firstOffset }: Row): boolean {
  const header = readFrameHeader(frame)
  return header?.kind === 'batch' && header.firstOffset === firstOffset && isIntact(frame, header)
}

function isGone({ logIndex, isClosed }: ScrubOptions, segment: Segment): boolean {
  return isClosed() || !logIndex.segments.includes(segment)
}
