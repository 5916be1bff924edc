/**
 * Chooses the ended entries that one friend gets when prints differ. Finding them reads all ended entries from the
 * disk, and prints differ all the time while entries are on their way. So a large registry is read only for the first
 * comparison, and for a difference that stays the same.
 */
import { limits } from '../limits.ts'
import { bucketCount, differingBuckets, printBytes } from './buckets.ts'

export interface Wanted {
  buckets: ReadonlySet<number>
  /** Only entries after this time, ms. */
  since: number
}

export interface Comparison {
  mine: Uint8Array
  theirs: Uint8Array
  endedCount: number
  /** Both peers have had the entries up to this time, ms. */
  contactTime: number
  now: number
}

const nothing: Wanted = { buckets: new Set(), since: 0 }
/** A difference that lasts this long is not one of entries on their way. */
const lastingMs = 5_000

export class Difference {
  /** The xor of both peers' prints, which does not change with entries that reach both. */
  #last: { xor: Uint8Array; time: number } | undefined
  /** The xor of each bucket when all its entries were last sent. */
  readonly #sent = new Uint8Array(bucketCount * printBytes)

  endedToSend({ mine, theirs, endedCount, contactTime, now }: Comparison): Wanted {
    if (endedCount === 0) return nothing
    const differing = differingBuckets(mine, theirs)
    if (endedCount <= limits.registryCachedMax) return { buckets: differing, since: 0 }
    const last = this.#last
    if (last !== undefined && Math.abs(now - last.time) < lastingMs) return nothing
    const xor = mine.map((byte, at) => byte ^ (theirs[at] as number))
    this.#last = { xor, time: now }
    if (last === undefined) return { buckets: differing, since: contactTime - limits.clockAheadMsMax }
    const [changed, unsent] = [differingBuckets(xor, last.xor), differingBuckets(xor, this.#sent)]
    const buckets = new Set([...differing].filter((bucket) => !changed.has(bucket) && unsent.has(bucket)))
    for (const bucket of buckets)
      this.#sent.set(xor.subarray(bucket * printBytes, (bucket + 1) * printBytes), bucket * printBytes)
    return { buckets, since: 0 }
  }
}
