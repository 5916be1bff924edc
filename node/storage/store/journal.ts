/**
 * The write-ahead journal, which gives all small appends of a turn one write and one sync. The segments get the bytes
 * later. A checkpoint syncs them, and then removes the journal's file. See docs/internals/store.md, "The journal".
 */

import { inParallel, Serial, Wakeup } from '../../base/async.ts'
import { limits } from '../../base/limits.ts'
import type { Clock, Disk, DiskFile, Timer, WriteOptions } from '../../base/ports.ts'
import { diskErrors, expecting, isSystemError } from '../../base/tasks.ts'
import { atEndOfTurn, stages } from '../../base/turn.ts'
import { bytesOf } from '../../base/wire/bytes.ts'
import {
  damageMarkPath,
  encodeEntries,
  hasDamageMark,
  journalFolder,
  journalNameOf,
  journalsOf,
  type NewEntry,
  removeJournal,
  replayJournal,
} from './journal-file.ts'
import { storageError } from './log-tail.ts'

export interface UnsyncedSegment {
  /** Syncs the file. Resolves with false if this sync or any earlier operation has failed. */
  flush(): Promise<boolean>
  /** Called when the journal has synced bytes that the file does not have yet. */
  onJournaled(pieces: readonly Uint8Array[], position: number): void
}

interface Append extends NewEntry {
  segment: UnsyncedSegment
  /** Whether the segment has the bytes already, although not synced. */
  isWritten: boolean
}

/** The appends that share a write. */
interface Group {
  appends: Append[]
  written: PromiseWithResolvers<boolean>
}

interface JournalFile {
  name: string
  file: DiskFile | undefined
  bytes: number
  hasFailed: boolean
  /** The end of the last entry, by the path of its segment. */
  ends: Map<string, number>
  segments: Set<UnsyncedSegment>
  /** The files that were removed, or were closed without their entries. */
  outdated: Set<string>
}

export interface JournalParts {
  disk: Disk
  clock: Clock
  /** Returns the free space above the disk's watermark. */
  spareBytes(): number
}

/** A checkpoint must leave threads to the writes that publishers wait for. */
const flushesAtOnce = 3
const atOnce: WriteOptions = { isEndOfTurn: true }

export class Journal {
  readonly #parts: JournalParts
  readonly #idle = new Wakeup()
  readonly #checkpoints = new Serial()
  #next: Group | undefined
  /** The file that is being written. */
  #writing: JournalFile | undefined
  #current: JournalFile | undefined
  /** The file whose checkpoint is running or has failed. */
  #previous: JournalFile | undefined
  #timer: Timer | undefined
  #unmarking: Timer | undefined
  #wasUsed = false

  constructor(parts: JournalParts) {
    this.#parts = parts
  }

  /** Replays and removes the files of the previous process. Resolves with whether entries were damaged. */
  async recover(): Promise<boolean> {
    const { disk, clock } = this.#parts
    // The order is irrelevant, because no two entries overlap.
    for (const name of await journalsOf(disk)) {
      await replayJournal(disk, name)
      await removeJournal(disk, name)
    }
    if (!(await hasDamageMark(disk))) return false
    // The mark outlasts a failed start, in which the replicas may not have stored that they are unsure.
    const unmark = () => clock.tasks.run('remove a mark', disk.remove(damageMarkPath), diskErrors)
    this.#unmarking = clock.after(limits.repairWaitMs, unmark)
    return true
  }

  /** Whether the journal takes appends. It needs room for two files, which double in size if a checkpoint is slow. */
  get isUsable(): boolean {
    if (this.#current?.hasFailed || (this.#current?.bytes ?? 0) >= 2 * limits.journalBytesMax) return false
    return this.#parts.spareBytes() > 4 * limits.journalBytesMax
  }

  /** Whether so many logs have used the journal since its last checkpoint that all logs should. */
  get isPopular(): boolean {
    return (this.#current?.ends.size ?? 0) > limits.directSyncsMax
  }

  /** Resolves with true when the entry is synced, or with false if the caller must sync the segment instead. */
  add(append: Append): Promise<boolean> {
    if (this.#next === undefined) {
      this.#next = { appends: [], written: Promise.withResolvers() }
      if (this.#writing === undefined) atEndOfTurn(this.#parts.clock, stages.journal, this.#writeNext)
    }
    this.#next.appends.push(append)
    return this.#next.written.promise
  }

  /** Call it before changing a file from `position` on, because a replay would undo the change. */
  beforeChange(path: string, position: number): Promise<void> | undefined {
    const end = Math.max(this.#current?.ends.get(path) ?? 0, this.#previous?.ends.get(path) ?? 0)
    return position < end ? this.checkpoint() : undefined
  }

  /** Call it before opening a file, because a replay would write a removed file's entries into its successor. */
  beforeOpen(path: string): Promise<void> | undefined {
    return this.#files.some(({ outdated }) => outdated.has(path)) ? this.checkpoint() : undefined
  }

  /** Call it when a file is closed without all of its entries. A checkpoint writes them before the file opens again. */
  onIncomplete(path: string): void {
    for (const { ends, outdated } of this.#files) if (ends.has(path)) outdated.add(path)
  }

  /** Removes a file or directory. That needs no checkpoint, because a replay skips missing files. */
  remove(path: string): Promise<void> {
    const [{ disk }, inside] = [this.#parts, `${path}/`]
    let isJournaled = false
    for (const { ends, outdated } of this.#files)
      for (const each of ends.keys()) {
        if (each !== path && !each.startsWith(inside)) continue
        outdated.add(each)
        isJournaled = true
      }
    // A running replay could create the file again.
    return isJournaled ? this.#checkpoints.run(() => disk.remove(path)) : disk.remove(path)
  }

  /** Call it when the disk becomes low. The bytes that wait in memory must get their room before it is gone. */
  onLowDisk(): void {
    if (this.#current !== undefined) this.#checkpointAfter(0)
  }

  /** After a failure, the files remain for the next start. */
  async close(): Promise<void> {
    this.#unmarking?.cancel()
    if (!this.#wasUsed) return
    try {
      await this.checkpoint()
    } catch (error) {
      this.#report(error)
      await this.#current?.file?.close().catch(expecting(isSystemError))
    } finally {
      this.#timer?.cancel()
    }
  }

  get #files(): JournalFile[] {
    return [this.#current, this.#previous].filter((file) => file !== undefined)
  }

  readonly #writeNext = (): void => {
    const { appends, written } = this.#next as Group
    this.#next = undefined
    const journal = this.#current ?? this.#begin(journalNameOf(appends[0] as Append))
    this.#writing = journal
    const onEnd = (isSynced: boolean): void => {
      this.#writing = undefined
      this.#idle.wake()
      if (this.#next !== undefined) atEndOfTurn(this.#parts.clock, stages.journal, this.#writeNext)
      written.resolve(isSynced)
    }
    this.#write(journal, appends).then(onEnd, (error) => {
      journal.hasFailed = true
      this.#report(error)
      onEnd(false)
    })
  }

  async #write(journal: JournalFile, appends: readonly Append[]): Promise<boolean> {
    if (journal.hasFailed) return false
    const start = journal.bytes
    const bytes = encodeEntries(journal.name, start, appends)
    for (const { path, position, pieces, segment } of appends) {
      const end = position + bytesOf(pieces)
      journal.ends.set(path, Math.max(journal.ends.get(path) ?? 0, end))
      journal.segments.add(segment)
    }
    journal.bytes += bytes.length
    if (start < limits.journalBytesMax && journal.bytes >= limits.journalBytesMax) this.#checkpointAfter(0)
    journal.file ??= await this.#parts.disk.open(`${journalFolder}/${journal.name}`, { grows: true })
    await journal.file.write([bytes], start, atOnce)
    for (const { position, pieces, segment, isWritten } of appends)
      if (!isWritten) segment.onJournaled(pieces, position)
    return true
  }

  #begin(name: string): JournalFile {
    this.#wasUsed = true
    this.#current = {
      name,
      file: undefined,
      bytes: 0,
      hasFailed: false,
      ends: new Map(),
      segments: new Set(),
      outdated: new Set(),
    }
    this.#checkpointAfter(limits.journalCheckpointMs)
    return this.#current
  }

  #checkpointAfter(ms: number): void {
    this.#timer?.cancel()
    this.#timer = this.#parts.clock.after(ms, () => void this.checkpoint().catch((error) => this.#report(error)))
  }

  /** Resolves when the segments have all appends that were confirmed before the call. */
  checkpoint(): Promise<void> {
    return this.#checkpoints.share(async () => {
      try {
        await this.#retirePrevious()
        this.#timer?.cancel()
        this.#previous = this.#current
        this.#current = undefined
        while (this.#writing !== undefined && this.#writing === this.#previous) await this.#idle.next()
        await this.#retirePrevious()
      } catch (error) {
        this.#checkpointAfter(limits.journalCheckpointMs)
        throw error
      }
    })
  }

  async #retirePrevious(): Promise<void> {
    if (this.#previous === undefined) return
    const { name, file, segments } = this.#previous
    this.#previous.file = undefined
    // Closing only trims the preallocated space.
    await file?.close().catch(expecting(isSystemError))
    const { disk } = this.#parts
    const isFlushed = await flushAll(segments)
    // The file is missing if it could not be created, or if somebody has deleted it.
    if ((await journalsOf(disk)).includes(name)) {
      // The kernel may have dropped the data of a failed sync, so a second sync proves nothing without a second write.
      if (!isFlushed) await replayJournal(disk, name)
      await removeJournal(disk, name)
    }
    this.#previous = undefined
  }

  #report(error: unknown): void {
    this.#parts.clock.tasks.report('write the journal', storageError(error, journalFolder), ['StorageFull'])
  }
}

async function flushAll(segments: ReadonlySet<UnsyncedSegment>): Promise<boolean> {
  let isSynced = true
  await inParallel(segments, flushesAtOnce, async (segment) => {
    if (!(await segment.flush())) isSynced = false
  })
  return isSynced
}
