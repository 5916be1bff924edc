/**
 * Decides for each append whether its own file or the journal is synced. Callers see the guarantees of `Disk` either
 * way. See docs/internals/store.md, "The journal".
 */

import { limits } from '../../base/limits.ts'
import type { Disk, DiskFile, WriteOptions } from '../../base/ports.ts'
import { expecting, isExpected, isSystemError } from '../../base/tasks.ts'
import { bytesOf } from '../../base/wire/bytes.ts'
import { HeldBytes } from './held-bytes.ts'
import type { Journal, UnsyncedSegment } from './journal.ts'
import { isDiskFull } from './log-tail.ts'

interface Shared {
  journal: Journal
  room: Disk['room']
  /** The bytes that are in the journal and in memory, but not in their segments yet. */
  heldBytes: number
  /** The small appends that are waiting for a sync, in all files. */
  appends: number
  /** A journaled segment needs a second descriptor, so a process that runs out of them does without the journal. */
  isShortOfFiles: boolean
  closeFiles(): void
}

const journaled: WriteOptions = { isSynced: false, isJournaled: true }

export function journaledDisk(disk: Disk, journal: Journal, closeFiles: () => void): Disk {
  if (disk.isMemory || disk.syncsLate) return disk
  const shared: Shared = { journal, room: disk.room, heldBytes: 0, appends: 0, isShortOfFiles: false, closeFiles }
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
  /** The append that the journal has not confirmed. After a failure, its entry may be there all the same. */
  #offered: readonly Uint8Array[] | undefined
  #failure: unknown
  #lastFlush: Promise<boolean> | undefined
  readonly #held: HeldBytes

  constructor(file: DiskFile, path: string, shared: Shared, isSegment = false) {
    this.#file = file
    this.#path = path
    this.#shared = shared
    this.#isSegment = isSegment
    this.#held = new HeldBytes(shared, (pieces, position) => this.#writeHeld(pieces, position))
  }

  async size(): Promise<number> {
    await this.#held.written()
    return this.#file.size()
  }

  async read(into: Uint8Array, position: number): Promise<number> {
    if (this.#held.startsBefore(position + into.length)) await this.#held.written()
    return this.#file.read(into, position)
  }

  /**
   * Appends through the journal, however few logs are writing. Returns undefined, or resolves with false, if the caller
   * must use `write` instead.
   */
  appendToJournal(pieces: readonly Uint8Array[], position: number): Promise<boolean> | undefined {
    const { journal, isShortOfFiles } = this.#shared
    const isSynced = position === this.#end && this.#unsynced.length === 0 && this.#covering === 0
    if (!isSynced || isShortOfFiles || this.#failure !== undefined || !journal.isUsable) return undefined
    if (this.#offered !== undefined) return undefined
    this.#offered = pieces
    this.#running ??= new Set()
    return journal.add({ path: this.#path, position, pieces, segment: this, isWritten: false })
  }

  onJournaled(pieces: readonly Uint8Array[], position: number): void {
    this.#offered = undefined
    this.#end = position + bytesOf(pieces)
    this.#held.add(pieces, position)
  }

  async write(pieces: readonly Uint8Array[], position: number, options?: WriteOptions): Promise<void> {
    const shared = this.#shared
    const bytes = bytesOf(pieces)
    const isChange = bytes > 0 && pieces !== this.#offered
    const checkpoint = isChange ? shared.journal.beforeChange(this.#path, position) : undefined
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
      if (mayJournal && isCrowded && shared.journal.isUsable) await this.#append(earlier, pieces, position)
      else await this.#writeThrough(pieces, position, options)
      if (bytes === 0) return
      this.#offered = undefined
      this.#end = position + bytes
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
    await this.#writeThrough(copy === undefined ? pieces : [copy], position, { isSynced: false })
    if (copy === undefined || this.#end !== position) return
    this.#unsynced.push(copy)
    this.#end = position + copy.length
  }

  async truncate(size: number): Promise<void> {
    this.#end = undefined
    await this.#shared.journal.beforeChange(this.#path, size)
    await this.#held.written()
    await this.#file.truncate(size)
  }

  async sync(): Promise<void> {
    await this.#held.written()
    const syncing = this.#file.sync()
    // A write that found the disk full must not fail its own rollback.
    await Promise.all([syncing, this.#watch(syncing).catch(expecting(isDiskFull))])
  }

  async close(): Promise<void> {
    if (this.#running !== undefined) {
      this.#lastFlush = this.flush()
      if (!(await this.#lastFlush)) this.#shared.journal.onIncomplete(this.#path)
      this.#held.discard()
    }
    await this.#file.close()
  }

  async flush(): Promise<boolean> {
    if (this.#lastFlush !== undefined) return this.#lastFlush
    return (await this.#writeThrough([], 0).then(() => true, expecting(isSystemError))) ?? false
  }

  /**
   * The file has the `earlier` pieces already, but has not synced them. They end at `position`. This append may be the
   * only copy of a topic's records, so it goes to the file at once.
   */
  async #append(earlier: readonly Uint8Array[], pieces: readonly Uint8Array[], position: number): Promise<void> {
    if (this.#failure !== undefined) throw this.#failure
    this.#running ??= new Set()
    await this.#held.written()
    if (pieces.length > 0 && (await this.#writeJournaled(pieces, position)) === 'synced') return
    const entry = { path: this.#path, position: position - bytesOf(earlier), pieces: [...earlier, ...pieces] }
    if (await this.#shared.journal.add({ ...entry, segment: this, isWritten: true })) return
    await this.#writeThrough([], 0)
  }

  #writeThrough(pieces: readonly Uint8Array[], position: number, options?: WriteOptions): Promise<void> {
    const write = (): Promise<void> => this.#watch(this.#file.write(pieces, position, options))
    return this.#held.written()?.then(write) ?? write()
  }

  async #writeJournaled(pieces: readonly Uint8Array[], position: number): Promise<'synced' | 'unsynced'> {
    try {
      await this.#file.write(pieces, position, journaled)
      return 'unsynced'
    } catch (error) {
      if (!isExpected(error, ['EMFILE', 'ENFILE'])) throw error
      this.#shared.isShortOfFiles = true
      this.#shared.closeFiles()
      await this.#watch(this.#file.write(pieces, position))
      return 'synced'
    }
  }

  /** These bytes are confirmed, so they may use the disk's reserve. */
  async #writeHeld(pieces: readonly Uint8Array[], position: number): Promise<void> {
    await this.#writeJournaled(pieces, position).catch(async (error) => {
      if (!isDiskFull(error) || !(await this.#shared.room?.spendReserve(bytesOf(pieces), 0))) throw error
      await this.#writeJournaled(pieces, position)
    })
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
