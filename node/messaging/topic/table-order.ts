/** Decides which of two records with the same key is newer. The result is the same on every peer. */
import type { Message } from '../../base/types.ts'

export type RecordPlace = Pick<Message<unknown>, 'time' | 'feed' | 'index'>

/** Compares by timestamp and then by record id, so that the order of arrival does not matter. */
export function isNewer(one: RecordPlace, other: RecordPlace): boolean {
  if (one.time !== other.time) return one.time > other.time
  return one.feed === other.feed ? one.index > other.index : one.feed > other.feed
}
