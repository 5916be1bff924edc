/** Saves a copy of damaged bytes, and covers a damaged region with a skip frame when it cannot be repaired. */
import type { Disk, DiskFile } from '../../base/ports.ts'
import { diskErrors, expecting } from '../../base/tasks.ts'
import type { Batch } from '../../base/wire/head.ts'
import { frameBytes, frameHeaderBytes, skipFrame } from './frame.ts'
import type { DamagedRegion, Segment } from './segment.ts'

const copyBytes = 1024 * 1024

export type FileRange = Pick<DamagedRegion, 'segment' | 'position' | 'length'>

/** Copies damaged bytes into the topic's `damaged/` directory. Resolves with false if the copy fails. */
export async function saveDamaged(disk: Disk, folder: string, range: FileRange, file: DiskFile): Promise<boolean> {
  const copy = await disk.open(savedPath(folder, range.segment, range.position)).catch(expecting(...diskErrors))
  if (copy === undefined) return false
  try {
    for (let done = 0; done < range.length; done += copyBytes) {
      const bytes = new Uint8Array(Math.min(copyBytes, range.length - done))
      const read = await file.read(bytes, range.position + done)
      await copy.write([bytes.subarray(0, read)], done)
    }
    await copy.truncate(range.length)
    await copy.sync()
    return true
  } catch (error) {
    return expecting(...diskErrors)(error) ?? false
  } finally {
    await copy.close().catch(expecting(...diskErrors))
  }
}

export async function removeSaved(disk: Disk, folder: string, { firstOffset }: Segment): Promise<void> {
  for (const name of await disk.list(`${folder}/damaged`)) {
    if (name.startsWith(`${firstOffset}-`)) await disk.remove(`${folder}/damaged/${name}`)
  }
}

function savedPath(folder: string, { firstOffset }: Segment, position: number): string {
  return `${folder}/damaged/${firstOffset}-${position}`
}

/** Makes later scans skip the region. If the region is at the end of its segment, also truncates the file. */
export async function writeSkipFrame(file: DiskFile, region: DamagedRegion): Promise<void> {
  const { segment, position, offset, nextOffset, endsSegment } = region
  const length = endsSegment ? frameHeaderBytes : region.length
  if (endsSegment) await file.truncate(position)
  await file.write([skipFrame(length, offset, nextOffset - offset)], position)
  if (endsSegment) segment.bytes = position + length
}

/** Whether the batch is small enough, in records and bytes, to have been stored in the region. */
export function canHold(region: DamagedRegion, batch: Batch): boolean {
  if (batch.head.fields.count > region.nextOffset - region.offset) return false
  return region.endsSegment || frameBytes(batch) <= region.length
}
