/**
 * Reserves disk space in a file, which is released piece by piece when the disk is full. A peer needs room to open its
 * state database and to record acknowledgements before it can delete any records.
 */
import { createHash } from 'node:crypto'
import { open, stat, statfs, truncate } from 'node:fs/promises'
import { join } from 'node:path'
import type { DiskRoom } from '../../base/ports.ts'
import { expecting, isSystemError } from '../../base/tasks.ts'

/** The space that is left free for small files. It is also the smallest piece that is released. */
export const spareBytes = 256 * 1024
/** Released space is left alone for this many measurements, so that the write that needs it gets it. */
const restingCalls = 5
const growthBytesMax = 32 * 2 ** 20

/** The reserve holds pseudo-random bytes, because a compressing file system would store zeros without using space. */
const noise = createHash('shake256', { outputLength: 128 * 1024 }).digest()

/** `folder` is the directory of the state database. */
export function systemRoom(folder: string): DiskRoom {
  let [lastSize, restsFor] = [0, 0]
  return {
    async measure() {
      const disk = await statfs(folder)
      return { freeBytes: freeBytesOf(disk), totalBytes: freeBytesOf({ ...disk, bavail: disk.blocks }) }
    },
    spendReserve: (bytes, keptBytes) => spendReserve(folder, bytes, keptBytes),
    async keepReserve(bytes) {
      const size = await sizeIn(folder)
      restsFor = size < lastSize ? restingCalls : Math.max(0, restsFor - 1)
      if (size > 2 * bytes) await spendReserve(folder, size - bytes, bytes)
      else if (size < bytes && restsFor === 0) await keepReserve(folder, bytes)
      lastSize = await sizeIn(folder)
    },
  }
}

/** Releases `bytes`, but keeps `keptBytes`. Resolves with false if nothing was released. */
export async function spendReserve(folder: string, bytes: number, keptBytes = 0): Promise<boolean> {
  const size = await sizeIn(folder)
  const rest = Math.ceil(Math.max(keptBytes, size - bytes - spareBytes))
  if (rest >= size) return false
  return (await truncate(pathIn(folder), rest).then(() => true, expecting(isSystemError))) === true
}

/** Grows the reserve file as far as free space allows. Never rejects, because a peer can run without a reserve. */
export async function keepReserve(folder: string, bytes: number): Promise<void> {
  try {
    const size = await sizeIn(folder)
    const missing = Math.floor(Math.min(bytes - size, growthBytesMax, (await freeBytesAt(folder)) - spareBytes))
    if (missing <= 0) return
    const file = await open(pathIn(folder), 'a', 0o600)
    try {
      const whole = new Array<Uint8Array>(Math.floor(missing / noise.length)).fill(noise)
      const { bytesWritten } = await file.writev([...whole, noise.subarray(0, missing % noise.length)])
      // A short write means that a quota was reached. Release `spareBytes` again.
      if (bytesWritten < missing) await file.truncate(Math.max(0, size + bytesWritten - spareBytes))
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
