/** Holds gossiped heads until their batches are stored. A peer forwards a head only once it can serve the batch. */
import { TopicValidatorResult } from '@chainsafe/libp2p-gossipsub'
import type { Clock } from '../../base/ports.ts'
import type { FeedId, TopicName } from '../../base/types.ts'
import type { SignedHead } from '../../base/wire/head.ts'

/** Reports a validation result to gossipsub. `Accept` makes gossipsub forward the message. */
export type Settle = (result: TopicValidatorResult) => void

interface PendingHead {
  head: SignedHead
  since: number
  settle: Settle
}

export class PendingHeads {
  readonly #clock: Clock
  /** The pending heads, keyed by topic and feed, oldest first. */
  readonly #byFeed = new Map<string, PendingHead[]>()
  #count = 0

  constructor(clock: Clock) {
    this.#clock = clock
  }

  get count(): number {
    return this.#count
  }

  find(topic: TopicName, feed: FeedId, seq: number): SignedHead | undefined {
    return this.#byFeed.get(`${topic}/${feed}`)?.find(({ head }) => head.fields.seq === seq)?.head
  }

  add(head: SignedHead, settle: Settle): void {
    const key = `${head.fields.topic}/${head.feed}`
    const pending = { head, since: this.#clock.now(), settle }
    const others = this.#byFeed.get(key)
    if (others === undefined) this.#byFeed.set(key, [pending])
    else others.push(pending)
    this.#count++
  }

  onStored(topic: TopicName, feed: FeedId, last: number): void {
    if (this.#count === 0) return
    const key = `${topic}/${feed}`
    const pending = this.#byFeed.get(key)
    if (pending !== undefined)
      this.#settle(key, pending, TopicValidatorResult.Accept, ({ head }) => head.fields.seq <= last)
  }

  expire(ms: number): void {
    const oldest = this.#clock.now() - ms
    for (const [key, pending] of this.#byFeed)
      this.#settle(key, pending, TopicValidatorResult.Ignore, ({ since }) => since <= oldest)
  }

  #settle(
    key: string,
    pending: PendingHead[],
    result: TopicValidatorResult,
    isSettled: (pending: PendingHead) => boolean,
  ): void {
    const rest = pending.filter((each) => {
      if (!isSettled(each)) return true
      each.settle(result)
      return false
    })
    this.#count -= pending.length - rest.length
    if (rest.length === 0) this.#byFeed.delete(key)
    else this.#byFeed.set(key, rest)
  }
}
