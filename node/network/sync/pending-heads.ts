/**
 * Holds gossiped heads until their batches are stored. A peer forwards a head only once it can serve the batch. A body
 * that has overtaken an earlier batch waits here too, so that it need not cross the network again.
 */
import type { Clock } from '../../base/ports.ts'
import type { FeedId, PeerId } from '../../base/types.ts'
import type { Batch, SignedHead } from '../../base/wire/head.ts'

export interface PendingHead {
  readonly head: SignedHead
  readonly body: Uint8Array | undefined
  readonly source: PeerId
  /** The friends that get the head unless they have pruned its feed. */
  readonly reach: 'mesh' | 'all'
}

interface Held extends PendingHead {
  readonly since: number
  /** Whether the body waits for an earlier batch. */
  isEarly: boolean
}

const none: readonly PendingHead[] = []

export class PendingHeads {
  readonly #clock: Clock
  /** The pending heads of each feed, by number. */
  readonly #byFeed = new Map<FeedId, Map<number, Held>>()
  #count = 0

  constructor(clock: Clock) {
    this.#clock = clock
  }

  get count(): number {
    return this.#count
  }

  find(feed: FeedId, seq: number): PendingHead | undefined {
    return this.#byFeed.get(feed)?.get(seq)
  }

  add(pending: PendingHead, isEarly: boolean): void {
    const { feed, fields } = pending.head
    const held = this.#byFeed.get(feed) ?? new Map<number, Held>()
    this.#byFeed.set(feed, held)
    if (!held.has(fields.seq)) this.#count++
    held.set(fields.seq, { ...pending, since: this.#clock.now(), isEarly })
  }

  isEarly(feed: FeedId, seq: number): boolean {
    return this.#byFeed.get(feed)?.get(seq)?.isEarly === true
  }

  /** Returns a waiting body only once. If storing it fails, the batch is fetched. */
  takeEarly(feed: FeedId, seq: number): { source: PeerId; batch: Batch } | undefined {
    const held = this.#byFeed.get(feed)?.get(seq)
    if (held?.isEarly !== true || held.body === undefined) return undefined
    held.isEarly = false
    return { source: held.source, batch: { head: held.head, body: held.body } }
  }

  /** Removes and returns the feed's heads up to batch `last`, in order. */
  takeUpTo(feed: FeedId, last: number): readonly PendingHead[] {
    if (!this.#byFeed.has(feed)) return none
    const taken = this.#take(feed, ({ head }) => head.fields.seq <= last)
    return taken.sort((a, b) => a.head.fields.seq - b.head.fields.seq)
  }

  expire(ms: number): void {
    const oldest = this.#clock.now() - ms
    for (const feed of this.#byFeed.keys()) this.#take(feed, ({ since }) => since <= oldest)
  }

  #take(feed: FeedId, isTaken: (held: Held) => boolean): Held[] {
    const held = this.#byFeed.get(feed) as Map<number, Held>
    const taken = [...held.values()].filter(isTaken)
    for (const { head } of taken) held.delete(head.fields.seq)
    this.#count -= taken.length
    if (held.size === 0) this.#byFeed.delete(feed)
    return taken
  }
}
