/** Notifies one friend that batches it authored are on our disk. These `stored` frames confirm its publishes (G1). */

import type { Clock } from '../../base/ports.ts'
import type { FeedId, PeerId } from '../../base/types.ts'
import { encodeFrame, type FrameOf } from '../../base/wire/frame.ts'
import type { SignedHead } from '../../base/wire/head.ts'
import type { FeedRange, TopicLog } from '../../storage/store/topic-log.ts'
import type { Link } from '../host/link.ts'

export class AuthorConfirmations {
  readonly #link: Link
  readonly #clock: Clock
  /** The newest unsent confirmation of each feed whose author is not waiting for it. */
  readonly #delayed = new Map<FeedId, FrameOf<'stored'>>()

  constructor(link: Link, clock: Clock) {
    this.#link = link
    this.#clock = clock
  }

  /**
   * Confirms the friend's batches that reached us before this link opened. If both peers hold the same batches, they
   * exchange no frontier, so the author would not otherwise learn that we have them.
   */
  sendNewest(logs: readonly TopicLog[]): void {
    for (const log of logs)
      for (const [feed, { last: seq }] of newestOf(log, this.#link.peer))
        this.#link.send(encodeFrame({ type: 'stored', topic: log.topic, feed, seq, isBusy: false }))
  }

  /** Confirms the feed up to this head. If `isPatient`, the author is not waiting, so the confirmation is delayed. */
  confirm({ feed, fields }: SignedHead, isPatient: boolean, isBusy: boolean): void {
    const stored = { type: 'stored', topic: fields.topic, feed, seq: fields.seq, isBusy } as const
    if (isPatient) {
      // The delay lets one frame confirm several batches.
      this.#delayed.set(feed, stored)
      return
    }
    this.#delayed.delete(feed)
    // Send on the next turn of the event loop, so that local subscribers get the records first. Sending takes longer
    // than reading.
    this.#clock.after(0, () => this.#link.send(encodeFrame(stored)))
  }

  sendDelayed(): void {
    if (this.#delayed.size > 0) this.#link.sendMany(Array.from(this.#delayed.values(), encodeFrame))
    this.#delayed.clear()
  }
}

/**
 * Returns the author's feed with the latest start time, and its most recently added feed. These are two different feeds
 * only if the author's clock was set back.
 */
function newestOf(log: TopicLog, author: PeerId): Iterable<[FeedId, FeedRange]> {
  let newest: [FeedId, FeedRange] | undefined
  let last: [FeedId, FeedRange] | undefined
  for (const entry of log.feeds) {
    if (entry[1].author !== author) continue
    last = entry
    if (entry[1].started >= (newest?.[1].started ?? 0)) newest = entry
  }
  return new Set([newest, last].filter((each) => each !== undefined))
}
