/**
 * Reserves disk space in a file, which is released piece by piece when the disk is full. A peer needs room to open its
 * state database and to record acknowledgements before it can delete any records.
 */
import { createHash } from 'node:crypto'
import { open, stat, statfs, truncate } from 'node:fs/promises'
import { join } from 'node:path'
import type { DiskRoom } from '../../base/ports.ts'
import { expecting, isSystemError } from '../../base/tasks.ts'

/** The space that is left free for small files. */
const spareBytes = 256 * 1024
/** Little more than a write needs is released, because another program may take the rest. */
export const blockBytes = 4_096
/** Released space is left alone for this many measurements, so that the write that needs it gets it. */
const restingCalls = 5
const growthBytesMax = 32 * 2 ** 20

/** The reserve holds pseudo-random bytes, because a compressing file system would store zeros without using space. */
const noise = createHash('shake256', { outputLength: 128 * 1024 }).digest()

/** `folder` is the directory of the state database. */
export class SystemRoom implements DiskRoom {
  readonly #folder: string
  #wantedBytes = 0
  #lastSize = 0
  #restsFor = 0
  /** Whether the disk has less room than the reserve should have. Files are then not preallocated. */
  isShort = false

  constructor(folder: string) {
    this.#folder = folder
  }

  async measure(): Promise<{ freeBytes: number; totalBytes: number }> {
    const disk = await statfs(this.#folder)
    this.isShort = freeBytesOf(disk) < this.#wantedBytes
    return { freeBytes: freeBytesOf(disk), totalBytes: freeBytesOf({ ...disk, bavail: disk.blocks }) }
  }

  spendReserve(bytes: number, keptBytes: number): Promise<boolean> {
    return spendReserve(this.#folder, bytes, keptBytes)
  }

  async keepReserve(bytes: number): Promise<void> {
    const size = await sizeIn(this.#folder)
    this.#wantedBytes = bytes
    this.#restsFor = size < this.#lastSize ? restingCalls : Math.max(0, this.#restsFor - 1)
    if (size > 2 * bytes) await this.spendReserve(size - bytes, bytes)
    else if (size < bytes && this.#restsFor === 0) await keepReserve(this.#folder, bytes)
    this.#lastSize = await sizeIn(this.#folder)
  }

  /** Call this after removing a file. The reserve takes the space before another program does. */
  onFreed(): Promise<void> | undefined {
    return this.#lastSize < this.#wantedBytes ? keepReserve(this.#folder, this.#wantedBytes, 4 * blockBytes) : undefined
  }
}

/** Releases `bytes`, but keeps `keptBytes`. Resolves with false if nothing was released. */
export async function spendReserve(folder: string, bytes: number, keptBytes = 0): Promise<boolean> {
  const size = await sizeIn(folder)
  const rest = Math.max(Math.ceil(keptBytes), (Math.floor((size - bytes) / blockBytes) - 1) * blockBytes)
  if (rest >= size) return false
  return (await truncate(pathIn(folder), rest).then(() => true, expecting(isSystemError))) === true
}

/** Grows the reserve file as far as free space allows. Never rejects, because a peer can run without a reserve. */
export async function keepReserve(folder: string, bytes: number, leftBytes = spareBytes): Promise<void> {
  try {
    const size = await sizeIn(folder)
    const missing = Math.floor(Math.min(bytes - size, growthBytesMax, (await freeBytesAt(folder)) - leftBytes))
    if (missing <= 0) return
    const file = await open(pathIn(folder), 'a', 0o600)
    try {
      const whole = new Array<Uint8Array>(Math.floor(missing / noise.length)).fill(noise)
      const { bytesWritten } = await file.writev([...whole, noise.subarray(0, missing % noise.length)])
      // A short write means that a quota was reached. Release `leftBytes` again.
      if (bytesWritten < missing) await file.truncate(Math.max(0, size + bytesWritten - leftBytes))
    } finally {
      await file.close()
    }
  } catch {
    // A partial reserve is still useful, so keep it.
  }
}

export async function freeBytesAt(path: string): Promise<number> {
  return freeBytesOf(await statfs(path))
}

/**
 * Prefers `frsize`, because `bsize` can be larger than the real block size, as in Docker Desktop's shared directories.
 * Older versions of Node do not report `frsize`.
 */
export function freeBytesOf({ bavail, bsize, frsize }: { bavail: number; bsize: number; frsize?: number }): number {
  return bavail * (frsize ?? bsize)
}

function pathIn(folder: string): string {
  return join(folder, 'reserve')
}

async function sizeIn(folder: string): Promise<number> {
  return (await stat(pathIn(folder)).catch(expecting(isSystemError)))?.size ?? 0
}
