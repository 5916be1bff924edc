/**
 * Pure functions for the data that friends compare. A print is an 8-byte fingerprint: the XOR of the hashes of the
 * feeds' newest heads. A frontier lists the range of batches held of each feed. Prints exclude forked feeds, because
 * each peer may have stopped such a feed at a different batch.
 */

import type { FeedId } from '../../base/types.ts'
import { bucketCount, type FrontierEntry, markBytes } from '../../base/wire/frame.ts'
import type { FeedRange } from '../../storage/store/topic-log.ts'

type Feeds = ReadonlyMap<FeedId, FeedRange>

const emptyPrint: Readonly<Uint8Array> = new Uint8Array(markBytes)

/** Returns the combined print of all feeds. The caller must not modify the result. */
export function printOf(feeds: Feeds): Uint8Array {
  if (feeds.size === 0) return emptyPrint
  const print = new Uint8Array(markBytes)
  for (const { forked, hash } of feeds.values()) if (!forked) mixIn(print, 0, hash)
  return print
}

/** Returns one print for each bucket. A bucket consists of the feeds whose ids begin with the same byte. */
export function bucketPrints(feeds: Feeds): Uint8Array {
  const prints = new Uint8Array(bucketCount * markBytes)
  for (const [feed, { forked, hash }] of feeds) if (!forked) mixIn(prints, bucketOf(feed) * markBytes, hash)
  return prints
}

export function differingBuckets(mine: Uint8Array, theirs: Uint8Array): Uint8Array {
  const set = new Uint8Array(bucketCount / 8)
  for (let bucket = 0; bucket < bucketCount; bucket++) {
    const at = bucket * markBytes
    if (Buffer.compare(mine.subarray(at, at + markBytes), theirs.subarray(at, at + markBytes)) !== 0) {
      set[bucket >> 3] = (set[bucket >> 3] ?? 0) | (1 << (bucket & 7))
    }
  }
  return set
}

/** Returns our frontier for the buckets in the bit set `buckets`, or for all feeds if `buckets` is empty. */
export function entriesOf(feeds: Feeds, buckets: Uint8Array): FrontierEntry[] {
  const entries: FrontierEntry[] = []
  for (const [feed, { base, last, hash }] of feeds) {
    if (inBuckets(feed, buckets)) entries.push({ feed, base, last, mark: hash.subarray(0, markBytes) })
  }
  return entries
}

/** Returns our frontier entries for the feeds in which we have later batches than `theirs` lists. */
export function entriesAhead(feeds: Feeds, buckets: Uint8Array, theirs: ReadonlyMap<FeedId, number>): FrontierEntry[] {
  return entriesOf(feeds, buckets).filter((entry) => entry.last > (theirs.get(entry.feed) ?? 0))
}

export function isEmptied({ base, last }: Pick<FeedRange, 'base' | 'last'>): boolean {
  return base > last
}

/** XORs into `print` the difference caused by feeds of which we hold no batches and the friend can supply none. */
export function mixEmptied(print: Uint8Array, feeds: Feeds, theirs: readonly FrontierEntry[]): void {
  for (const entry of theirs) {
    const mine = feeds.get(entry.feed)
    if (mine !== undefined && !isEmptied(mine)) continue
    if (!isEmptied(entry) && entry.last > (mine?.last ?? 0)) continue
    mixIn(print, 0, entry.mark)
    if (mine !== undefined) mixIn(print, 0, mine.hash)
  }
}

function inBuckets(feed: FeedId, buckets: Uint8Array): boolean {
  if (buckets.length === 0) return true
  const bucket = bucketOf(feed)
  return ((buckets[bucket >> 3] ?? 0) & (1 << (bucket & 7))) !== 0
}

function bucketOf(feed: FeedId): number {
  return Number.parseInt(feed.slice(0, 2), 16)
}

export function mixIn(print: Uint8Array, at: number, hash: Uint8Array): void {
  for (let i = 0; i < markBytes; i++) print[at + i] = (print[at + i] ?? 0) ^ (hash[i] ?? 0)
}
