/**
 * Tells friends which feeds have grown, so that they notice a broken path. One friend is told at a time, in turn, so
 * the cost depends neither on the number of friends nor on the rate of batches.
 * See docs/internals/store.md, "Gossip".
 */
import { limits } from '../../base/limits.ts'
import type { Clock, Timer } from '../../base/ports.ts'
import type { FeedId, PeerId, TopicName } from '../../base/types.ts'
import { encodeFrame, type HaveEntry } from '../../base/wire/frame.ts'
import type { SignedHead } from '../../base/wire/head.ts'
import { setRecent } from '../../base/wire/maps.ts'
import type { Friend, LinkedFriends } from './linked-friends.ts'

export interface HavesOptions {
  clock: Clock
  friends: LinkedFriends
  distanceMsOf(feed: FeedId, author: PeerId): number
}

interface Growth {
  topic: TopicName
  author: PeerId
  last: number
  /** Counts the growths of all feeds. */
  number: number
}

/** Keeps a frame far below `limits.frameBytesMax`, even with the longest names. */
const entriesPerFrame = 400

export class Haves {
  readonly #options: HavesOptions
  /** The feeds whose growth some friend has not been told yet. */
  readonly #grown = new Map<FeedId, Growth>()
  /** The number of the latest growth that each friend has been told. */
  readonly #told = new WeakMap<Friend, number>()
  #number = 0
  #timer: Timer | undefined
  #isClosed = false

  constructor(options: HavesOptions) {
    this.#options = options
  }

  onGrown({ feed, author, fields }: SignedHead): void {
    const growth = { topic: fields.topic, author, last: fields.seq, number: ++this.#number }
    setRecent(this.#grown, feed, growth, limits.gossipTreesMax)
    this.#plan()
  }

  /** Tells a new child about its feed out of turn, because it may have missed batches. */
  tellNow(friend: Friend, feed: FeedId): void {
    const growth = this.#grown.get(feed)
    if (growth !== undefined) friend.link.send(encodeFrame({ type: 'have', entries: [this.#entryOf(feed, growth)] }))
  }

  close(): void {
    this.#isClosed = true
    this.#timer?.cancel()
  }

  #plan(): void {
    if (this.#isClosed) return
    this.#timer ??= this.#options.clock.after(limits.gossipHaveMs, () => {
      this.#timer = undefined
      this.#tellNext()
    })
  }

  #tellNext(): void {
    const toldOf = (friend: Friend) => this.#told.get(friend) ?? 0
    const waiting = this.#options.friends.all().sort((a, b) => toldOf(a) - toldOf(b))
    for (const friend of waiting) {
      const told = toldOf(friend)
      this.#forgetUpTo(told)
      this.#told.set(friend, this.#number)
      const entries = this.#newsFor(friend)
      if (entries.length === 0) continue
      while (entries.length > 0)
        friend.link.send(encodeFrame({ type: 'have', entries: entries.splice(0, entriesPerFrame) }))
      this.#plan()
      return
    }
    this.#grown.clear()
  }

  #forgetUpTo(told: number): void {
    for (const [feed, { number }] of this.#grown) {
      if (number > told) return
      this.#grown.delete(feed)
    }
  }

  #newsFor({ link, comparison }: Friend): HaveEntry[] {
    const entries: HaveEntry[] = []
    for (const [feed, growth] of this.#grown)
      if (growth.author !== link.peer && comparison.holds(growth.topic)) entries.push(this.#entryOf(feed, growth))
    return entries
  }

  #entryOf(feed: FeedId, { topic, author, last }: Growth): HaveEntry {
    return { topic, feed, last, distanceMs: this.#options.distanceMsOf(feed, author) }
  }
}
