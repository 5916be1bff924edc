/** The open files of all logs. The least recently used files are closed, so that idle topics use no descriptors. */
import { limits } from '../../base/limits.ts'
import type { Clock, Disk, DiskFile, Timer } from '../../base/ports.ts'

interface SegmentFile extends DiskFile {
  /** Missing if the disk has no journal. See `JournaledFile`. */
  appendToJournal?(pieces: readonly Uint8Array[], position: number): Promise<boolean> | undefined
}

interface OpenFile {
  file: Promise<DiskFile>
  opened?: SegmentFile
  users: number
  /** Whether the file was used since the last look for idle files. */
  wasUsed: boolean
  isClosing: boolean
  closed: PromiseWithResolvers<void>
}

export class OpenFiles {
  readonly #disk: Disk
  #max: number
  readonly #open = new Map<string, OpenFile>()
  /** Files that are being closed. Closing may truncate a file, so reopening it waits until the close has finished. */
  readonly #closing = new Map<string, OpenFile>()

  readonly #clock: Pick<Clock, 'after'> | undefined
  #idleTimer: Timer | undefined

  /** With a `clock`, files that are not used are closed after a while. */
  constructor(disk: Disk, max: number, clock?: Pick<Clock, 'after'>) {
    this.#clock = clock
    this.#disk = disk
    this.#max = max
  }

  async use<T>(path: string, act: (file: DiskFile) => Promise<T>): Promise<T> {
    const entry = this.#open.get(path) ?? this.#begin(path)
    // Only the order of eviction depends on the order of the map.
    if (2 * this.#open.size > this.#max) this.#open.delete(path)
    this.#open.set(path, entry)
    entry.users++
    entry.wasUsed = true
    this.#closeIdleLater()
    try {
      entry.opened ??= await entry.file
      return await act(entry.opened)
    } catch (error) {
      this.#retire(path, entry)
      throw error
    } finally {
      this.#release(path, entry)
    }
  }

  /** Like `use`, but returns undefined unless the file is open, and `act` has begun its work. That must not reject. */
  ifOpen<T>(path: string, act: (file: SegmentFile) => Promise<T> | undefined): Promise<T> | undefined {
    const entry = this.#open.get(path)
    const working = entry?.opened && act(entry.opened)
    if (entry === undefined || working === undefined) return undefined
    if (2 * this.#open.size > this.#max && this.#open.delete(path)) this.#open.set(path, entry)
    entry.users++
    entry.wasUsed = true
    const release = (): void => this.#release(path, entry)
    // The caller gets any error through `working`.
    working.then(release, release)
    return working
  }

  #release(path: string, entry: OpenFile): void {
    entry.users--
    if (entry.isClosing && entry.users === 0) this.#close(path, entry)
    this.#shrink()
  }

  async close(prefix = ''): Promise<void> {
    const isMeant = ([path]: [string, OpenFile]) => path.startsWith(prefix)
    for (const [path, entry] of [...this.#open].filter(isMeant)) this.#retire(path, entry)
    if (prefix === '') this.#idleTimer?.cancel()
    await Promise.all([...this.#closing].filter(isMeant).map(([, entry]) => entry.closed.promise))
  }

  #begin(path: string): OpenFile {
    const open = () =>
      this.#disk.open(path, { grows: true }).catch((error: NodeJS.ErrnoException) => {
        if (error.code !== 'EMFILE' && error.code !== 'ENFILE') throw error
        return this.#openAfterOthers(path)
      })
    const before = this.#closing.get(path)?.closed.promise
    const file = before === undefined ? open() : before.then(open)
    return { file, users: 0, wasUsed: true, isClosing: false, closed: Promise.withResolvers() }
  }

  /**
   * Handles running out of file descriptors: closes half of the open files and retries. The limit stays lowered,
   * because network connections need descriptors too.
   */
  async #openAfterOthers(path: string): Promise<DiskFile> {
    this.#max = Math.floor(this.#open.size / 2)
    this.#shrink()
    const unused = [...this.#closing.values()].filter(({ users }) => users === 0)
    await Promise.all(unused.map(({ closed }) => closed.promise))
    return this.#disk.open(path, { grows: true })
  }

  #closeIdleLater(): void {
    if (this.#open.size <= limits.idleFilesMax) return
    this.#idleTimer ??= this.#clock?.after(limits.idleFileMs, () => {
      this.#idleTimer = undefined
      for (const [path, entry] of [...this.#open]) {
        if (!entry.wasUsed && entry.users === 0 && this.#open.size > limits.idleFilesMax) this.#retire(path, entry)
        entry.wasUsed = false
      }
      this.#closeIdleLater()
    })
  }

  #shrink(): void {
    if (this.#open.size <= this.#max) return
    for (const [path, entry] of this.#open) {
      if (entry.users > 0) continue
      this.#retire(path, entry)
      if (this.#open.size <= this.#max) return
    }
  }

  #retire(path: string, entry: OpenFile): void {
    if (this.#open.get(path) === entry) this.#open.delete(path)
    if (entry.isClosing) return
    entry.isClosing = true
    this.#closing.set(path, entry)
    if (entry.users === 0) this.#close(path, entry)
  }

  #close(path: string, entry: OpenFile): void {
    const onClosed = () => {
      if (this.#closing.get(path) === entry) this.#closing.delete(path)
      entry.closed.resolve()
    }
    // Close errors are ignored. The data is either synced already, or belongs to a `DelayedSyncFile`, where lost data
    // is later detected and repaired as damage.
    entry.file.then((file) => file.close()).then(onClosed, onClosed)
  }
}

/** Empties the file first, because a power cut can undo a removal. */
export async function removeDurably(disk: Disk, path: string): Promise<void> {
  const file = await disk.open(path)
  try {
    await file.truncate(0)
    await file.sync()
  } finally {
    await file.close()
  }
  await disk.remove(path)
}
