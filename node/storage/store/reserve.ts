/**
 * Reserves disk space in a file that is released when a peer starts on a full disk. LevelDB needs free space to open,
 * and the peer cannot delete any records until LevelDB is open.
 */
import { createHash } from 'node:crypto'
import { open, rm, stat, statfs } from 'node:fs/promises'
import { join } from 'node:path'
import { expecting, isSystemError } from '../../base/tasks.ts'

/** On opening, LevelDB writes a table of up to 4 MiB before it deletes its log. The rest covers `spareBytes`. */
const reserveBytes = 8 * 2 ** 20
/** The space that is left free for the small files that a starting peer writes. */
const spareBytes = 256 * 1024

/** The reserve holds pseudo-random bytes, because a compressing file system would store zeros without using space. */
const noise = createHash('shake256', { outputLength: 128 * 1024 }).digest()

const pathIn = (folder: string) => join(folder, 'reserve')

export async function spendReserve(folder: string): Promise<boolean> {
  const bytes = await sizeIn(folder)
  await rm(pathIn(folder), { force: true })
  return bytes > 0
}

/** Grows the reserve file as far as free space allows. Never rejects, because a peer can run without a reserve. */
export async function keepReserve(folder: string): Promise<void> {
  try {
    const size = await sizeIn(folder)
    const missing = Math.min(reserveBytes - size, (await freeBytesAt(folder)) - spareBytes)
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

async function sizeIn(folder: string): Promise<number> {
  return (await stat(pathIn(folder)).catch(expecting(isSystemError)))?.size ?? 0
}
