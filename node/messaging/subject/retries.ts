/**
 * Remembers where the log has messages that were published again after a peer failed. The originals appear when that
 * peer returns, and can be far more than each subscriber remembers. See docs/internals/topics.md, "Exactly once".
 */

import { limits } from '../../base/limits.ts'
import { setBounded } from '../../base/wire/maps.ts'
import type { TopicLog } from '../../storage/store/topic-log.ts'
import { hasPassed, offsetOfPlace, type Position, placeIn, seqOf } from './position.ts'

export class Retries {
  /** The offset of the first retry with each deduplication id. */
  readonly #offsets = new Map<string, number>()
  readonly #log: TopicLog

  constructor(log: TopicLog) {
    this.#log = log
  }

  /** Whether a subscriber at `offset`, or its session with the position `sent`, has passed the message with this id. */
  isPassed(original: string, offset: number, sent: Position | undefined): boolean {
    const [feed, place] = placeIn(original)
    const isRemoved = seqOf(place) < (this.#log.feeds.get(feed)?.base ?? 0)
    return isRemoved || hasPassed(sent, feed, place) || (offsetOfPlace(this.#log, feed, place) ?? offset) < offset
  }

  add(id: string, offset: number): void {
    if (this.hasBefore(id, offset)) return
    setBounded(this.#offsets, id, offset, limits.subjectRetriesMax)
  }

  /** Subscribers read the log in order, so a subscriber at `offset` has already passed an earlier retry. */
  hasBefore(id: string, offset: number): boolean {
    return (this.#offsets.get(id) ?? offset) < offset
  }
}
