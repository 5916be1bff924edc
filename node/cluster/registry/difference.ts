/**
 * Chooses which ended entries (tombstones and obsolete entries) to send to one friend whose fingerprints differ from
 * ours. Finding them requires reading all ended entries from disk, and fingerprints differ whenever new entries are in
 * transit. A large registry is therefore read only for the first comparison, and when a difference persists unchanged.
 */
import { limits } from '../../base/limits.ts'
import { bucketCount, differingBuckets, printBytes } from './buckets.ts'

export interface Wanted {
  buckets: ReadonlySet<number>
  /** Send only entries that were written after this time, in ms. */
  since: number
}

export interface Comparison {
  mine: Uint8Array
  theirs: Uint8Array
  endedCount: number
  /** The time, in ms, up to which both peers are known to have received all entries. */
  contactTime: number
  now: number
}

const nothing: Wanted = { buckets: new Set(), since: 0 }
/** If a difference lasts this long, it is not caused by entries that are still in transit. */
const lastingMs = 5_000

export class Difference {
  /**
   * The XOR of both peers' fingerprints at the last comparison. An entry that reaches both peers does not change it.
   */
  #last: { xor: Uint8Array; time: number } | undefined
  /** For each bucket, that XOR at the time when we last sent all of the bucket's ended entries. */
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
