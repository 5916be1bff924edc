/** Counts the cache flushes of a disk (Linux only). The count includes flushes caused by other processes. */
import { existsSync, readFileSync, statSync } from 'node:fs'

/** The index of the flush counter in a block device's `stat` file. See Documentation/block/stat.rst in Linux. */
const flushField = 15

export function flushesOf(folder: string): number | undefined {
  try {
    const { dev } = statSync(folder)
    // makedev(3) describes the layout of device numbers.
    const [major, minor] = [(dev >> 8) & 0xfff, (dev & 0xff) | ((dev >> 12) & 0xfff00)]
    const disk = `/sys/dev/block/${major}:${minor}`
    // A disk partition has no flush counter, so read the counter of its parent disk. Do not use `join`, which would
    // resolve `..` before the symbolic link is followed.
    const path = existsSync(`${disk}/partition`) ? `${disk}/../stat` : `${disk}/stat`
    const fields = readFileSync(path, 'utf8').trim().split(/\s+/)
    const text = fields[flushField]
    return text === undefined ? undefined : Number(text)
  } catch {
    // The count is optional, and many systems do not report it.
    return undefined
  }
}

export function flushedText(folder: string, before: number | undefined): string {
  const now = flushesOf(folder)
  return before === undefined || now === undefined
    ? 'syncs not counted here'
    : `${(now - before).toLocaleString('en')} syncs`
}
