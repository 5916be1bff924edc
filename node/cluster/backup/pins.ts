/**
 * Keeps files readable for a backup while retention, compaction or deletion removes them. A pinned file is opened just
 * before its removal, and an open file stays readable.
 */
import type { Disk, DiskFile } from '../../base/ports.ts'
import { diskErrors, expecting } from '../../base/tasks.ts'
import { getOrAdd } from '../../base/wire/maps.ts'

/** The files that one backup has not read yet. */
export class Pins {
  readonly #disk: Disk
  /** The pinned files by directory and path. There may be thousands, so a file is opened only when it is needed. */
  readonly #files = new Map<string, Map<string, Promise<DiskFile> | undefined>>()
  readonly #onClosed: () => void

  constructor(disk: Disk, paths: readonly string[], onClosed: () => void) {
    this.#disk = disk
    this.#onClosed = onClosed
    for (const path of paths)
      this.#files.set(folderOf(path), (this.#files.get(folderOf(path)) ?? new Map()).set(path, undefined))
  }

  /** Opens a pinned file, even if it has been removed since it was pinned. */
  open(path: string): Promise<DiskFile> {
    const files = this.#files.get(folderOf(path))
    // Refuse a path that is no longer pinned, because opening a removed file would create it again.
    if (!files?.has(path)) return Promise.reject(new Error(`${path} is not part of this backup`))
    return getOrAdd<string, Promise<DiskFile>>(files, path, () => this.#disk.open(path))
  }

  async release(path: string): Promise<void> {
    const files = this.#files.get(folderOf(path))
    const file = files?.get(path)
    files?.delete(path)
    await file?.then((opened) => opened.close()).catch(expecting(...diskErrors))
  }

  /**
   * Opens the pinned files at this path, so that the file or directory can be removed. If an open fails, the backup
   * fails but the removal proceeds.
   */
  async beforeRemoval(path: string): Promise<void> {
    const paths = [path, ...(this.#files.get(path)?.keys() ?? [])]
    await Promise.allSettled(paths.map((each) => this.open(each)))
  }

  async close(): Promise<void> {
    this.#onClosed()
    const paths = [...this.#files.values()].flatMap((files) => [...files.keys()])
    await Promise.all(paths.map((path) => this.release(path)))
  }
}

export interface PinningDisk extends Disk {
  pin(paths: readonly string[]): Pins
}

export function pinningDisk(disk: Disk): PinningDisk {
  const { bytesMax, isMemory, syncsLate, room } = disk
  const all = new Set<Pins>()
  return {
    bytesMax,
    isMemory,
    syncsLate,
    room,
    open: (path, options) => disk.open(path, options),
    list: (folder) => disk.list(folder),
    remove(path) {
      if (all.size === 0) return disk.remove(path)
      return Promise.all([...all].map((pins) => pins.beforeRemoval(path))).then(() => disk.remove(path))
    },
    pin(paths) {
      const pins: Pins = new Pins(disk, paths, () => all.delete(pins))
      all.add(pins)
      return pins
    },
  }
}

function folderOf(path: string): string {
  return path.slice(0, Math.max(0, path.lastIndexOf('/')))
}
