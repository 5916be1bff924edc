/**
 * A position says how far a subscriber has got in each feed of a topic. Unlike an offset, it means the same on every
 * peer. The place of a record combines the number of its batch with its index in that batch.
 */

import type { FeedId } from '../../base/types.ts'
import type { TopicLog } from '../../storage/store/topic-log.ts'

/** For each feed, the place of the first record that has not been passed. */
export type Position = Readonly<Record<string, number>>

/** Exceeds `limits.batchRecordsMax`. Stored positions depend on this number, so it must never change. */
const placesPerBatch = 32_768
/** A position keeps this many of the newest feeds even if their records are gone here. Other peers may have them. */
const recentFeeds = 32

export function placeOf(seq: number, at: number): number {
  return seq * placesPerBatch + at
}

export function seqOf(place: number): number {
  return Math.floor(place / placesPerBatch)
}

export function placeIn(id: string): [feed: FeedId, place: number] {
  const [feed, place] = id.split('/')
  return [feed as FeedId, Number(place)]
}

export function hasPassed(position: Position | undefined, feed: FeedId, place: number): boolean {
  return place < (position?.[feed] ?? 0)
}

export function endOf(log: TopicLog): Position {
  return Object.fromEntries(Array.from(log.feeds, ([feed, { last }]) => [feed, placeOf(last + 1, 0)]))
}

/** Returns the offset of the record at this place, or undefined if the log does not have its batch. */
export function offsetOfPlace(log: TopicLog, feed: FeedId, place: number): number | undefined {
  const offset = log.offsetOf(feed, seqOf(place))
  return offset === undefined ? undefined : offset + (place % placesPerBatch)
}

/** Returns the offset of the first record that the position has not passed. */
export function offsetOf(log: TopicLog, position: Position): number {
  let first = log.endOffset
  for (const [feed, { base, last }] of log.feeds) {
    const seq = log.firstFrom(feed, Math.max(base, seqOf(position[feed] ?? 0)))
    // A damaged batch has no offset, so the whole log must be read.
    if (seq <= last) first = Math.min(first, log.offsetOf(feed, seq) ?? log.startOffset)
  }
  return first
}

/** Returns the position that has passed everything that either position has passed, without the obsolete feeds. */
export function merged(log: TopicLog, one: Position, other: Position): Position {
  const all = { ...one }
  for (const feed in other) all[feed] = Math.max(all[feed] ?? 0, other[feed] as number)
  const feeds = Object.keys(all) as FeedId[]
  if (feeds.length <= recentFeeds) return all
  const startOf = (feed: FeedId) => log.feeds.get(feed)?.started ?? 0
  for (const feed of feeds.sort((a, b) => startOf(b) - startOf(a)).slice(recentFeeds)) {
    const range = log.feeds.get(feed)
    if (range === undefined || range.base > range.last) delete all[feed]
  }
  return all
}
