/**
 * The write-ahead journal, which gives the appends of many logs one sync. A checkpoint syncs their segments, and then
 * removes the journal's file. See docs/internals/store.md, "The journal".
 *
 * With 100 logs, a prototype made 20,400 writes of 3 KB per second, against 6,800 with a sync for each file. With 5 ms
 * added to each sync, it made 9,100, against 710 on four threads and 5,100 on 32. With three logs, it gained nothing.
 */
import { Serial, sleep } from '../../base/async.ts'
import { limits } from '../../base/limits.ts'
import type { Clock, Disk, DiskFile, Timer } from '../../base/ports.ts'
import { diskErrors, expecting, isSystemError } from '../../base/tasks.ts'
import {
  damageMarkPath,
  encodeEntries,
  hasDamageMark,
  type JournalEntry,
  journalFolder,
  journalNameOf,
  journalsOf,
  removeJournal,
  replayJournal,
} from './journal-file.ts'
import { storageError } from './log-tail.ts'

export interface UnsyncedSegment {
  /** Syncs the file. Resolves with false if this sync or any earlier operation has failed. */
  flush(): Promise<boolean>
}

interface Append extends JournalEntry {
  segment: UnsyncedSegment
}

interface JournalFile {
  name: string
  file: DiskFile | undefined
  bytes: number
  hasFailed: boolean
  /** The end of the last entry, by the path of its segment. */
  ends: Map<string, number>
  segments: Set<UnsyncedSegment>
  removed: Set<string>
}

export interface JournalParts {
  disk: Disk
  clock: Clock
  /** Returns the free space above the disk's watermark. */
  spareBytes(): number
}

/** A checkpoint must leave threads to the writes that publishers wait for. */
const flushesAtOnce = 3

export class Journal {
  readonly #parts: JournalParts
  readonly #writes = new Serial()
  readonly #checkpoints = new Serial()
  #next: { appends: Append[]; written: Promise<boolean> } | undefined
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
      const appends: Append[] = []
      this.#next = { appends, written: this.#writes.run(() => this.#write(appends)) }
    }
    this.#next.appends.push(append)
    return this.#next.written
  }

  /** Call it before changing a file from `position` on, because a replay would undo the change. */
  beforeChange(path: string, position: number): Promise<void> | undefined {
    const end = Math.max(this.#current?.ends.get(path) ?? 0, this.#previous?.ends.get(path) ?? 0)
    return position < end ? this.#checkpoint() : undefined
  }

  /** Call it before opening a file, because a replay would write a removed file's entries into its successor. */
  beforeOpen(path: string): Promise<void> | undefined {
    return this.#files.some(({ removed }) => removed.has(path)) ? this.#checkpoint() : undefined
  }

  /** Removes a file or directory. That needs no checkpoint, because a replay skips missing files. */
  remove(path: string): Promise<void> {
    const [{ disk }, inside] = [this.#parts, `${path}/`]
    let isJournaled = false
    for (const { ends, removed } of this.#files)
      for (const each of ends.keys()) {
        if (each !== path && !each.startsWith(inside)) continue
        removed.add(each)
        isJournaled = true
      }
    // A running replay could create the file again.
    return isJournaled ? this.#checkpoints.run(() => disk.remove(path)) : disk.remove(path)
  }

  /** After a failure, the files remain for the next start. */
  async close(): Promise<void> {
    this.#unmarking?.cancel()
    if (!this.#wasUsed) return
    try {
      await this.#checkpoint()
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

  async #write(appends: readonly Append[]): Promise<boolean> {
    const { disk, clock } = this.#parts
    // Other logs append in the same turn of the event loop.
    await sleep(clock, 0)
    this.#next = undefined
    const journal = this.#current ?? this.#begin(journalNameOf(appends[0] as Append))
    if (journal.hasFailed) return false
    for (const { path, position, data, segment } of appends) {
      journal.ends.set(path, Math.max(journal.ends.get(path) ?? 0, position + data.length))
      journal.segments.add(segment)
    }
    const start = journal.bytes
    const bytes = encodeEntries(journal.name, start, appends)
    journal.bytes += bytes.length
    try {
      journal.file ??= await disk.open(`${journalFolder}/${journal.name}`, { grows: true })
      await journal.file.write([bytes], start)
    } catch (error) {
      journal.hasFailed = true
      this.#report(error)
    }
    if (start < limits.journalBytesMax && journal.bytes >= limits.journalBytesMax) this.#checkpointAfter(0)
    return !journal.hasFailed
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
      removed: new Set(),
    }
    this.#checkpointAfter(limits.journalCheckpointMs)
    return this.#current
  }

  #checkpointAfter(ms: number): void {
    this.#timer?.cancel()
    this.#timer = this.#parts.clock.after(ms, () => void this.#checkpoint().catch((error) => this.#report(error)))
  }

  #checkpoint(): Promise<void> {
    return this.#checkpoints.share(async () => {
      try {
        await this.#retirePrevious()
        await this.#writes.run(async () => {
          this.#timer?.cancel()
          this.#previous = this.#current
          this.#current = undefined
        })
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
    // The file is missing if it could not be created.
    if ((await journalsOf(disk)).includes(name)) {
      // The kernel may have dropped the data of a failed sync, so a second sync proves nothing without a second write.
      if (!(await flushAll(segments))) await replayJournal(disk, name)
      await removeJournal(disk, name)
    }
    this.#previous = undefined
  }

  #report(error: unknown): void {
    this.#parts.clock.tasks.report('write the journal', storageError(error, journalFolder), ['StorageFull'])
  }
}

async function flushAll(segments: ReadonlySet<UnsyncedSegment>): Promise<boolean> {
  const waiting = segments.values()
  let isSynced = true
  const keepFlushing = async () => {
    for (const segment of waiting) if (!(await segment.flush())) isSynced = false
  }
  await Promise.all(Array.from({ length: flushesAtOnce }, keepFlushing))
  return isSynced
}
