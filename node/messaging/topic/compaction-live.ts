/**
 * Pure logic that finds the live records, which compaction must keep: the newest record of each key, and unexpired
 * records without a key. See docs/internals/topics.md, "Compaction".
 */
import { isNewer, type RecordPlace } from './table-order.ts'

export interface Place extends RecordPlace {
  offset: number
  /**
   * For a copy, its own time, feed and index. The inherited fields then describe the original. `isSafe` is true once
   * enough peers have stored the copy for it to replace the original and older copies.
   */
  copy: (RecordPlace & { isSafe: boolean }) | undefined
}

interface Row extends Place {
  /** The time in ms after which the record may be removed even if no newer record replaces it. */
  expiresAt: number
}

export interface ScannedBatch {
  offset: number
  nextOffset: number
  bytes: number
}

export class LiveRecords {
  readonly #byKey = new Map<string, Row>()
  /** Records without a key, by record id, so that a copy can still replace its original. */
  readonly #keyless = new Map<string, Row>()

  get size(): number {
    return this.#byKey.size + this.#keyless.size
  }

  take(key: string | undefined, place: Place, expiresAt: () => number): void {
    const [rows, name] = key === undefined ? [this.#keyless, `${place.feed}/${place.index}`] : [this.#byKey, key]
    const known = rows.get(name)
    if (known === undefined || replaces(place, known)) rows.set(name, { ...place, expiresAt: expiresAt() })
  }

  /** Returns the offsets of all unexpired live records in ascending order. */
  offsets(now: number): number[] {
    const offsets: number[] = []
    for (const { offset, expiresAt } of this.#rows()) if (expiresAt > now) offsets.push(offset)
    return offsets.sort((a, b) => a - b)
  }

  /** Returns the time at which the next live record expires. */
  nextExpiry(now: number): number {
    let next = Number.POSITIVE_INFINITY
    for (const { expiresAt } of this.#rows()) if (expiresAt > now) next = Math.min(next, expiresAt)
    return next
  }

  *#rows(): Generator<Row> {
    yield* this.#byKey.values()
    yield* this.#keyless.values()
  }
}

/**
 * Whether `place` replaces `known`. Among copies of one record, every peer keeps the newest safe copy. If each peer
 * kept a different copy, a new peer might end up fetching none of them.
 */
function replaces(place: Place, known: Place): boolean {
  if (place.feed !== known.feed || place.index !== known.index) return isNewer(place, known)
  if (place.copy?.isSafe === false) return false
  if (known.copy?.isSafe !== true) return known.copy !== undefined || place.copy !== undefined
  return place.copy !== undefined && isNewer(place.copy, known.copy)
}

export interface CompactionPlan {
  /** The offset of the first live record. Everything before it can be removed. */
  free: number
  /** The live records from `free` up to this offset are worth republishing, so that this range can be removed. */
  copyUpTo: number
  liveBytes: number
}

/**
 * Plans a compaction. `live` lists the offsets of the live records. A record's size is estimated as an equal share of
 * its batch.
 */
export function planOf(batches: readonly ScannedBatch[], live: readonly number[]): CompactionPlan {
  const end = batches.at(-1)?.nextOffset ?? 0
  const free = live[0] ?? end
  const plan = { free, copyUpTo: free, liveBytes: 0 }
  let at = 0
  let [total, gain, best] = [0, 0, 0]
  for (const { offset, nextOffset, bytes } of batches) {
    const first = at
    while (at < live.length && (live[at] as number) < nextOffset) at++
    const needed = (bytes * (at - first)) / (nextOffset - offset)
    plan.liveBytes += needed
    total += bytes
    if (nextOffset <= free) continue
    // The gain is the number of bytes freed minus the number of bytes rewritten.
    gain += bytes - 2 * needed
    if (gain <= best) continue
    best = gain
    plan.copyUpTo = nextOffset
  }
  if (best < total / 4) plan.copyUpTo = free
  return plan
}
