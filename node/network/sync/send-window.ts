/**
 * Decides whether a friend gets the body of our new batch together with the head. A friend that is behind gets only
 * heads, and fetches the bodies, until it has stored all batches. Each body therefore crosses the link once. Does no
 * I/O.
 */

import { limits } from '../../base/limits.ts'
import type { FeedId } from '../../base/types.ts'
import { setBounded } from '../../base/wire/maps.ts'

/** The batches of one feed that the friend has not yet confirmed. */
interface Unconfirmed {
  last: number
  bodies: { seq: number; bytes: number }[]
  bytes: number
  isBehind: boolean
}

export class SendWindow {
  readonly #unconfirmed = new Map<FeedId, Unconfirmed>()

  /**
   * Records that a head is being sent, and returns whether to include its body. `hasRoom` is false if the link's send
   * buffer is full.
   */
  takesBody(feed: FeedId, seq: number, bytes: number, hasRoom: boolean): boolean {
    const unconfirmed = this.#unconfirmed.get(feed) ?? { last: 0, bodies: [], bytes: 0, isBehind: false }
    // A feed that ends without its last confirmation, such as a term of a log, would otherwise stay for ever.
    setBounded(this.#unconfirmed, feed, unconfirmed, limits.offersAtFriend)
    unconfirmed.last = seq
    const isSmall = bytes <= limits.pushedBodyBytesMax && unconfirmed.bytes + bytes <= limits.pushedBytesMax
    unconfirmed.isBehind ||= !isSmall || !hasRoom
    if (unconfirmed.isBehind) return false
    unconfirmed.bodies.push({ seq, bytes })
    unconfirmed.bytes += bytes
    return true
  }

  forget(feeds: readonly FeedId[]): void {
    for (const feed of feeds) this.#unconfirmed.delete(feed)
  }

  onStored(feed: FeedId, seq: number): void {
    const unconfirmed = this.#unconfirmed.get(feed)
    if (unconfirmed === undefined) return
    if (seq >= unconfirmed.last) this.#unconfirmed.delete(feed)
    while ((unconfirmed.bodies[0]?.seq ?? Number.POSITIVE_INFINITY) <= seq)
      unconfirmed.bytes -= unconfirmed.bodies.shift()?.bytes ?? 0
  }
}
