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
  readonly #isSegment: boolean
  /** The unsynced appends that end at `#end`. The next sync can put them into the journal too. */
  #unsynced: Uint8Array[] = []
  /** The running syncs that have taken such appends. A later journal entry would not cover those. */
  #covering = 0
  /** The end of the previous write. Undefined while the file may have unsynced changes beyond `#unsynced`. */
  #end: number | undefined
  /** The running operations. Only a file that has used the journal tracks them. */
  #running: Set<Promise<void>> | undefined
  #failure: unknown
  #lastFlush: Promise<boolean> | undefined

  constructor(file: DiskFile, path: string, shared: Shared, isSegment = false) {
    this.#file = file
    this.#path = path
    this.#shared = shared
    this.#isSegment = isSegment
  }

  size(): Promise<number> {
    return this.#file.size()
  }

  read(into: Uint8Array, position: number): Promise<number> {
    return this.#file.read(into, position)
  }

  async write(pieces: readonly Uint8Array[], position: number, options?: WriteOptions): Promise<void> {
    const shared = this.#shared
    const bytes = bytesOf(pieces)
    const checkpoint = bytes > 0 ? shared.journal.beforeChange(this.#path, position) : undefined
    if (checkpoint !== undefined) await checkpoint
    const behind = bytesOf(this.#unsynced)
    const isSmallAppend =
      this.#isSegment &&
      !shared.isShortOfFiles &&
      position === this.#end &&
      behind + bytes <= limits.journalEntryBytesMax
    if (options?.isSynced === false) return this.#writeUnsynced(pieces, position, isSmallAppend)
    const mayJournal = isSmallAppend && behind + bytes > 0 && this.#covering === 0
    const isCrowded = shared.appends >= limits.directSyncsMax || shared.journal.isPopular
    const earlier = this.#unsynced.splice(0)
    if (mayJournal) shared.appends++
    if (behind > 0) this.#covering++
    try {
      if (mayJournal && isCrowded && shared.journal.isUsable)
        await this.#append(Buffer.concat([...earlier, ...pieces]), position - behind, behind)
      else await this.#watch(this.#file.write(pieces, position, options))
      if (bytes > 0) this.#end = position + bytes
    } catch (error) {
      this.#end = undefined
      throw error
    } finally {
      if (mayJournal) shared.appends--
      if (behind > 0) this.#covering--
    }
  }

  async #writeUnsynced(pieces: readonly Uint8Array[], position: number, isSmallAppend: boolean): Promise<void> {
    const copy = isSmallAppend ? Buffer.concat(pieces) : undefined
    if (copy === undefined) this.#end = undefined
    await this.#watch(this.#file.write(copy === undefined ? pieces : [copy], position, { isSynced: false }))
    if (copy === undefined || this.#end !== position) return
    this.#unsynced.push(copy)
    this.#end = position + copy.length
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

  /** The file already has the first `written` bytes of the data. */
  async #append(data: Uint8Array, position: number, written: number): Promise<void> {
    if (this.#failure !== undefined) throw this.#failure
    this.#running ??= new Set()
    const rest = [data.subarray(written)]
    try {
      if (written < data.length) await this.#file.write(rest, position + written, journaled)
    } catch (error) {
      if (!isExpected(error, ['EMFILE', 'ENFILE'])) throw error
      this.#shared.isShortOfFiles = true
      this.#shared.closeFiles()
      return this.#watch(this.#file.write(rest, position + written))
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

function bytesOf(pieces: readonly Uint8Array[]): number {
  return pieces.reduce((sum, piece) => sum + piece.length, 0)
}
