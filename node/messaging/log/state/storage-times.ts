/**
 * Records roughly when each part of a log was stored. A tombstone in a block has its producer's timestamp, which can be
 * far in the past, so compaction takes the tombstone's age from here.
 */
import { limits } from '../../../base/limits.ts'

/** All records before `offset` were stored at or before `time`. */
export type StorageTime = readonly [offset: number, time: number]

const periodsPerRemoval = 24

export class StorageTimes {
  /** Oldest first, with one entry per period. Only the first entry can be older than `limits.logRemovalMsMin`. */
  readonly entries: StorageTime[]

  constructor(entries: readonly StorageTime[] = []) {
    this.entries = [...entries]
  }

  /** Adds a batch that ends at the offset `end`. */
  add(end: number, batchTime: number): void {
    const { entries } = this
    const last = entries.at(-1)?.[1]
    const time = Math.max(batchTime, last ?? 0)
    if (last !== undefined && periodOf(last) === periodOf(time)) entries.pop()
    entries.push([end, time])
    while (this.#isExpired(entries[1])) entries.shift()
  }

  /** The tombstones before this offset are old enough to be removed. */
  get expiredEnd(): number {
    const [first] = this.entries
    return this.#isExpired(first) ? first[0] : 0
  }

  #isExpired(entry: StorageTime | undefined): entry is StorageTime {
    return entry !== undefined && entry[1] < (this.entries.at(-1)?.[1] ?? 0) - limits.logRemovalMsMin
  }
}

function periodOf(time: number): number {
  return Math.floor((time * periodsPerRemoval) / limits.logRemovalMsMin)
}
