/** Records roughly when each part of a log was stored, so that retention can expire the records in a base snapshot. */

/** All records before `offset` were stored at or before `time`. */
export type StorageTime = readonly [offset: number, time: number]

/** A record seems younger than it is by at most this share of its age, or by `errorMsMin`. */
const errorShare = 1 / 8
const errorMsMin = 1_000
/** Ten years need fewer than 350 entries. */
const entriesMax = 512

export class StorageTimes {
  /** Oldest first. */
  entries: StorageTime[]

  constructor(entries: readonly StorageTime[] = []) {
    this.entries = [...entries]
  }

  /** Adds a batch that ends at the offset `end`. */
  add(end: number, batchTime: number): void {
    const [lastEnd = 0, lastTime = 0] = this.entries.at(-1) ?? []
    if (end <= lastEnd) return
    const time = Math.max(batchTime, lastTime)
    if (this.entries.push([end, time]) > entriesMax) this.#thin(time)
  }

  #thin(now: number): void {
    const kept: StorageTime[] = []
    for (const entry of this.entries) {
      const [, since = Number.NEGATIVE_INFINITY] = kept.at(-2) ?? []
      if (entry[1] - since <= Math.max(errorMsMin, (now - entry[1]) * errorShare)) kept.pop()
      kept.push(entry)
    }
    this.entries = kept
  }
}

/** Returns the offset before which all records were stored at or before `time`. */
export function endStoredBy(entries: readonly StorageTime[], time: number): number {
  return entries.findLast(([, storedAt]) => storedAt <= time)?.[0] ?? 0
}
