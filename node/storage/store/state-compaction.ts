/**
 * Compacts a small LevelDB database after a burst of writes. LevelDB itself compacts only when further writes fill a
 * level, so a peer that becomes idle would keep deleted keys in several tables forever.
 */
import type { ClassicLevel } from 'classic-level'
import type { Clock } from '../../base/ports.ts'
import { diskErrors } from '../../base/tasks.ts'

/**
 * The size of one LevelDB table, and of the largest database that is compacted as a whole. In a larger database, single
 * deleted keys take only a small share of the space.
 */
export const tableBytesMax: number = 16 * 2 ** 20
export const quietMs = 30_000
/** A smaller range is not worth rewriting the tables at its two ends. */
const clearedBytesMin = tableBytesMax / 4
const [firstKey, lastKey] = [Uint8Array.of(0), Uint8Array.of(255)]
const asBytes = { keyEncoding: 'view' }

/**
 * Compacts the database once LevelDB has written new tables and then written none for `quietMs`. Compaction is skipped
 * on a nearly full disk, because a failed compaction also fails the next write. Returns a function that stops the
 * checks.
 */
export function compactWhenQuiet(
  level: ClassicLevel<string, Uint8Array>,
  clock: Clock,
  freeBytes: () => Promise<number>,
): () => void {
  const tables = () => level.getProperty('leveldb.sstables')
  let compacted = tables()
  let seen = compacted
  const check = async () => {
    const before = seen
    seen = tables()
    if (seen !== before || seen === compacted) return
    compacted = seen
    if ((await level.approximateSize(firstKey, lastKey, asBytes)) > tableBytesMax) return
    if ((await freeBytes()) < 4 * tableBytesMax) return
    await level.compactRange(firstKey, lastKey, asBytes)
    compacted = tables()
  }
  // A check fails while the database is closed or reopening. The next burst of writes triggers another attempt.
  const timer = clock.every(quietMs, () => clock.tasks.run('compact the state', check(), diskErrors))
  return () => timer.cancel()
}

/**
 * Frees the space of each large range that is cleared. The previous snapshot of a compacted log is such a range, and
 * would otherwise double the log's size on disk.
 */
export function compactCleared(
  level: ClassicLevel<string, Uint8Array>,
  clock: Clock,
  freeBytes: () => Promise<number>,
): void {
  /** The ranges that wait. A compaction occupies a thread of Node's pool, so only the first one runs. */
  const waiting: [first: string, last: string][] = []
  const compact = async (first: string, last: string) => {
    if ((await level.approximateSize(first, last)) < clearedBytesMin || waiting.push([first, last]) > 1) return
    try {
      for (const range of waiting) if ((await freeBytes()) >= 4 * tableBytesMax) await level.compactRange(...range)
    } finally {
      waiting.length = 0
    }
  }
  level.on('clear', ({ gte, lt }: { gte?: unknown; lt?: unknown }) => {
    if (typeof gte === 'string' && typeof lt === 'string')
      clock.tasks.run('compact the state', compact(gte, lt), [...diskErrors, 'LEVEL_DATABASE_NOT_OPEN'])
  })
}
