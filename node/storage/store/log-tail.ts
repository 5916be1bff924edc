/** Appends frames to a log, and starts new segments. See docs/internals/store.md, "Writing and syncing". */
import { GrapevineError } from '../../base/errors.ts'
import { limits } from '../../base/limits.ts'
import type { DiskFile } from '../../base/ports.ts'
import { diskErrors, expecting, isNoSpace, isSystemError } from '../../base/tasks.ts'
import { indexPathOf, segmentPath } from './folder.ts'
import { fileHeader, fileHeaderBytes } from './frame.ts'
import type { LogIndex } from './log-index.ts'
import type { LogParts } from './log-parts.ts'
import type { Segment } from './segment.ts'
import type { RetentionRule } from './topic-log.ts'

/** A topic's size limit is divided into at least this many segments, because retention removes whole segments. */
export const segmentsPerTopicMin = 8
/** A segment is not ended by record count below this number, because each segment costs one or two files. */
const segmentRecordsMin = 1_000

/** Where an append begins. */
interface Place {
  segment: Segment
  position: number
}

export class LogTail {
  readonly #parts: LogParts
  readonly #logIndex: LogIndex
  #sealed = false
  /** Whether the last segment has unsynced writes, which a power cut could lose. */
  #isBehind = false
  /** The limits of a segment. */
  #bytesMax: number
  #recordsMax = Number.POSITIVE_INFINITY

  constructor(parts: LogParts, logIndex: LogIndex) {
    this.#parts = parts
    this.#logIndex = logIndex
    this.#bytesMax = parts.segmentBytesMax
  }

  /** Limits the size of future segments, so that retention can enforce this rule by removing whole segments. */
  fit(rule: RetentionRule): void {
    const { maxBytes, maxRecords, segmentBytesMax = Number.POSITIVE_INFINITY } = rule
    const share = (max = Number.POSITIVE_INFINITY) => max / segmentsPerTopicMin
    const asked = Math.min(segmentBytesMax, Math.max(limits.segmentBytesMin, share(maxBytes)))
    this.#bytesMax = Math.min(this.#parts.segmentBytesMax, asked)
    this.#recordsMax = Math.max(segmentRecordsMin, share(maxRecords))
  }

  #hasRoom(segment: Segment, bytes: number): boolean {
    return segment.bytes + bytes <= this.#bytesMax && this.#logIndex.endOffset - segment.firstOffset < this.#recordsMax
  }

  /**
   * Appends frames to the last segment through the journal. Returns undefined, or resolves with false, if the caller
   * must use `write` instead. Otherwise the caller must call `onJournaled` before anything else.
   */
  writeToJournal(frames: readonly Uint8Array[], bytes: number): Promise<boolean> | undefined {
    const current = this.#logIndex.segments.at(-1)
    if (current === undefined || this.#sealed || this.#isBehind || this.#isEndDamaged(current)) return undefined
    if (bytes === 0 || bytes > limits.journalLogEntryBytesMax || !this.#hasRoom(current, bytes)) return undefined
    return this.#parts.files.ifOpen(current.path, (file) => file.appendToJournal?.(frames, current.bytes))
  }

  onJournaled(bytes: number): Place {
    return grown(this.#logIndex.segments.at(-1) as Segment, bytes)
  }

  /** Appends frames. An empty write starts a new segment. Rejects with `StorageFull` or `StorageFailed`. */
  async write(frames: readonly Uint8Array[], bytes: number, isSynced = true): Promise<Place> {
    const current = this.#logIndex.segments.at(-1)
    const fits = current !== undefined && bytes > 0 && this.#hasRoom(current, bytes)
    const isOpen = current !== undefined && !this.#sealed && !this.#isEndDamaged(current)
    if (isOpen && (fits || this.#logIndex.endOffset === current.firstOffset)) {
      return this.#extend(current, frames, bytes, isSynced)
    }
    if (isOpen) await this.#finish(current)
    // If the last segment is empty and unwritable, the new segment replaces it under the same file name.
    const kept = () => this.#logIndex.segments.filter(({ firstOffset }) => firstOffset < this.#logIndex.endOffset)
    const segment = await this.#begin((kept().at(-1)?.id ?? 0) + 1, frames, bytes)
    this.#logIndex.segments = [...kept(), segment]
    this.#sealed = false
    return { segment, position: fileHeaderBytes }
  }

  /** Syncs earlier writes that were made with `isSynced: false`. Rejects with `StorageFailed`. */
  async sync(): Promise<void> {
    const last = this.#logIndex.segments.at(-1)
    if (last === undefined || !this.#isBehind) return
    const { bytes } = last
    const { endOffset } = this.#logIndex
    try {
      await this.#parts.files.use(last.path, (file) => file.write([], bytes))
    } catch (error) {
      // Stop writing to this segment: the kernel reports a failed sync only once, and may have dropped the data.
      this.#sealed = true
      throw storageError(error, last.path)
    }
    if (last.bytes === bytes) this.#isBehind = false
    if (!this.#parts.disk.syncsLate) this.#parts.marks.advance(this.#parts.topic, endOffset)
  }

  /** Whether the segment ends in a damaged region. Nothing can be appended then, because the repair sets its length. */
  #isEndDamaged(segment: Segment): boolean {
    return this.#logIndex.regions.some((region) => region.segment === segment && region.endsSegment)
  }

  /** Advances the log's sync mark if all writes are synced. Call it after adding the last write to the index. */
  markSynced(): void {
    const { topic, disk, marks } = this.#parts
    if (!this.#isBehind && !disk.syncsLate) marks.advance(topic, this.#logIndex.endOffset)
  }

  /** Syncs any unsynced writes and advances the sync mark, so that the next start knows that the log is complete. */
  async close(): Promise<void> {
    const { topic, marks, files } = this.#parts
    const { segments, endOffset } = this.#logIndex
    const last = segments.at(-1)
    if (last === undefined || this.#sealed || (marks.get(topic) ?? endOffset) >= endOffset) return
    await files.use(last.path, (file) => file.sync())
    marks.advance(topic, endOffset)
  }

  async #finish({ path, bytes }: Segment): Promise<void> {
    const { files } = this.#parts
    // Trim the preallocated space, so that the file size matches the index. If this fails, the next start trims it.
    await files.use(path, (file) => file.truncate(bytes)).catch(expecting(...diskErrors))
    try {
      if (this.#isBehind) await files.use(path, (file) => file.sync())
      this.#isBehind = false
    } catch (error) {
      this.#sealed = true
      throw storageError(error, path)
    }
  }

  async #extend(segment: Segment, frames: readonly Uint8Array[], bytes: number, isSynced: boolean) {
    await this.#parts.files
      .use(segment.path, (file) => writeOrCut(file, frames, segment.bytes, isSynced))
      .catch((error: WriteFailure) => {
        this.#sealed = !error.clean
        throw storageError(error.cause ?? error, segment.path)
      })
    this.#isBehind = !isSynced
    return grown(segment, bytes)
  }

  async #begin(id: number, frames: readonly Uint8Array[], bytes: number): Promise<Segment> {
    const { folder, disk, files } = this.#parts
    const firstOffset = this.#logIndex.endOffset
    const path = segmentPath(folder, firstOffset)
    try {
      // An index file may remain from an earlier attempt or from a lost segment.
      await disk.remove(indexPathOf(path))
      await files.use(path, async (file) => {
        await file.truncate(0)
        await writeOrCut(file, [fileHeader(), ...frames], 0)
      })
    } catch (error) {
      await files.close(path)
      // If the new file cannot be removed, stop writing to the previous segment. The next start would treat frames that
      // overlap the new file's offsets as a failed write, and would truncate them.
      await disk.remove(path).catch(() => {
        this.#sealed = true
      })
      throw storageError((error as Error).cause ?? error, path)
    }
    return { id, path, firstOffset, bytes: fileHeaderBytes + bytes, newest: 0, latest: 0, hasIndex: false }
  }
}

/** A failed write. `clean` is true if the disk was merely full and the file was restored to its earlier length. */
class WriteFailure extends Error {
  readonly clean: boolean

  constructor(clean: boolean, cause: unknown) {
    super('a write failed', { cause })
    this.clean = clean
  }
}

async function writeOrCut(
  file: DiskFile,
  pieces: readonly Uint8Array[],
  position: number,
  isSynced = true,
): Promise<void> {
  try {
    await file.write(pieces, position, { isSynced })
  } catch (cause) {
    const cut = await file
      .truncate(position)
      .then(() => file.sync())
      .then(
        () => true,
        // After any failure the file may end in a partial frame, so the write is not clean.
        () => false,
      )
    throw new WriteFailure(cut && isDiskFull(cause), cause)
  }
}

export function isDiskFull(error: unknown): boolean {
  const { code, message } = (error ?? {}) as NodeJS.ErrnoException
  // LevelDB uses one error code for all I/O failures, so only the message identifies a full disk.
  if (code === 'LEVEL_IO_ERROR') return /no space left|quota exceeded/i.test(message ?? '')
  return isNoSpace(error)
}

/** Converts an error from the disk or the state database to a `GrapevineError`. Returns other errors unchanged. */
export function storageError(cause: unknown, path: string): unknown {
  if (!isSystemError(cause)) return cause
  if (isDiskFull(cause)) {
    return new GrapevineError(
      'StorageFull',
      `The disk is full at ${path}. Free some space, or lower retention; what is stored stays readable.`,
      { path },
      cause,
    )
  }
  return new GrapevineError('StorageFailed', `The disk failed at ${path}: ${String(cause)}`, { path }, cause)
}

function grown(segment: Segment, bytes: number): Place {
  const position = segment.bytes
  segment.bytes += bytes
  return { segment, position }
}
