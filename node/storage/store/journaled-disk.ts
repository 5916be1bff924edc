/**
 * Decides for each append whether its own file or the journal is synced. Callers see the guarantees of `Disk` either
 * way. See docs/internals/store.md, "The journal".
 */
import { limits } from '../../base/limits.ts'
import type { Disk, DiskFile, WriteOptions } from '../../base/ports.ts'
import { expecting, isExpected, isSystemError } from '../../base/tasks.ts'
import type { Journal, UnsyncedSegment } from './journal.ts'
import { isDiskFull } from './log-tail.ts'

interface Shared {
  journal: Journal
  /** The small appends that are waiting for a sync, in all files. */
  appends: number
  /** A journaled segment needs a second descriptor, so a process that runs out of them does without the journal. */
  isShortOfFiles: boolean
  closeFiles(): void
}

const journaled: WriteOptions = { isSynced: false, isJournaled: true }

export function journaledDisk(disk: Disk, journal: Journal, closeFiles: () => void): Disk {
  if (disk.isMemory || disk.syncsLate) return disk
  const shared: Shared = { journal, appends: 0, isShortOfFiles: false, closeFiles }
  return {
    bytesMax: disk.bytesMax,
    room: disk.room,
    list: (folder) => disk.list(folder),
    async open(path, options) {
      await journal.beforeOpen(path)
      return new JournaledFile(await disk.open(path, options), path, shared, options?.grows)
    },
    remove: (path) => journal.remove(path),
  }
}

class JournaledFile implements DiskFile, UnsyncedSegment {
  readonly #file: DiskFile
  readonly #path: string
  readonly #shared: Shared
  /** False after an unsynced write: later synced writes must cover that write, and the journal has no copy of it. */
  #mayJournal: boolean
  /** The end of the previous write. Undefined while the file's length may be unsynced. */
  #end: number | undefined
  /** The running operations. Only a file that has used the journal tracks them. */
  #running: Set<Promise<void>> | undefined
  #failure: unknown
  #lastFlush: Promise<boolean> | undefined

  constructor(file: DiskFile, path: string, shared: Shared, isSegment = false) {
    this.#file = file
    this.#path = path
    this.#shared = shared
    this.#mayJournal = isSegment
  }

  size(): Promise<number> {
    return this.#file.size()
  }

  read(into: Uint8Array, position: number): Promise<number> {
    return this.#file.read(into, position)
  }

  async write(pieces: readonly Uint8Array[], position: number, options?: WriteOptions): Promise<void> {
    const shared = this.#shared
    const bytes = pieces.reduce((sum, piece) => sum + piece.length, 0)
    const checkpoint = bytes > 0 ? shared.journal.beforeChange(this.#path, position) : undefined
    if (checkpoint !== undefined) await checkpoint
    if (options?.isSynced === false || shared.isShortOfFiles) this.#mayJournal = false
    const isSmallAppend =
      this.#mayJournal && position === this.#end && bytes > 0 && bytes <= limits.journalEntryBytesMax
    const isCrowded = shared.appends >= limits.directSyncsMax || shared.journal.isPopular
    if (isSmallAppend) shared.appends++
    try {
      if (isSmallAppend && isCrowded && shared.journal.isUsable) await this.#append(Buffer.concat(pieces), position)
      else await this.#watch(this.#file.write(pieces, position, options))
      this.#end = position + bytes
    } finally {
      if (isSmallAppend) shared.appends--
    }
  }

  async truncate(size: number): Promise<void> {
    this.#end = undefined
    await this.#shared.journal.beforeChange(this.#path, size)
    await this.#file.truncate(size)
  }

  async sync(): Promise<void> {
    const syncing = this.#file.sync()
    // A write that found the disk full must not fail its own rollback.
    await Promise.all([syncing, this.#watch(syncing).catch(expecting(isDiskFull))])
  }

  async close(): Promise<void> {
    if (this.#running !== undefined) {
      this.#lastFlush = this.flush()
      await this.#lastFlush
    }
    await this.#file.close()
  }

  async flush(): Promise<boolean> {
    if (this.#lastFlush !== undefined) return this.#lastFlush
    return (await this.#watch(this.#file.write([], 0)).then(() => true, expecting(isSystemError))) ?? false
  }

  async #append(data: Uint8Array, position: number): Promise<void> {
    if (this.#failure !== undefined) throw this.#failure
    this.#running ??= new Set()
    try {
      await this.#file.write([data], position, journaled)
    } catch (error) {
      if (!isExpected(error, ['EMFILE', 'ENFILE'])) throw error
      this.#shared.isShortOfFiles = true
      this.#shared.closeFiles()
      return this.#watch(this.#file.write([data], position))
    }
    if (await this.#shared.journal.add({ path: this.#path, position, data, segment: this })) return
    await this.#watch(this.#file.write([], 0))
  }

  #watch(operation: Promise<void>): Promise<void> {
    return this.#running === undefined ? operation : this.#withOthers(operation, this.#running)
  }

  /** The kernel reports a lost write to only one sync, so a failure also fails all concurrent and later operations. */
  async #withOthers(operation: Promise<void>, running: Set<Promise<void>>): Promise<void> {
    const ended = operation.catch((error: unknown) => {
      this.#failure ??= error
    })
    running.add(ended)
    await ended
    running.delete(ended)
    await Promise.all(running)
    if (this.#failure !== undefined) throw this.#failure
  }
}
