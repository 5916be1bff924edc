/** Fetches the state of a partition from its leader, so that a peer can show a log's status without storing the log. */

import { waitAtMost } from '../../../base/async.ts'
import { limits } from '../../../base/limits.ts'
import type { Clock } from '../../../base/ports.ts'
import type { TopicName } from '../../../base/types.ts'
import type { ReplicaId } from '../consensus/replica-id.ts'

export interface PartitionView {
  readonly term: number
  readonly leader: ReplicaId | undefined
  readonly voters: readonly ReplicaId[]
  /** The unreachable voters. */
  readonly missing: readonly ReplicaId[]
  /** The offset after the last committed record. */
  readonly end: number
  /**
   * True if the leader's first batch is not committed yet. The leader then does not know the commit position, so `end`
   * may be too low.
   */
  readonly isOpening?: boolean
  /** The names of the log's groups. Only the first partition has them. */
  readonly groups: readonly string[]
  /** For each replica, how much of the log it has confirmed. Empty unless this view comes from the leader. */
  readonly copies: readonly ReplicaCopy[]
}

export interface ReplicaCopy {
  readonly replica: ReplicaId
  readonly end: number
}

export class Views {
  readonly #clock: Clock
  /** Sends a request for the view to the partition's presumed leader. */
  readonly #ask: (topic: TopicName) => void
  readonly #asked = new Map<TopicName, PromiseWithResolvers<PartitionView | undefined>>()

  constructor(clock: Clock, ask: (topic: TopicName) => void) {
    this.#clock = clock
    this.#ask = ask
  }

  /**
   * Asks other peers for the view of a partition. Resolves with undefined if no peer responds within
   * `limits.logKnownMs`.
   */
  async of(topic: TopicName): Promise<PartitionView | undefined> {
    const known = this.#asked.get(topic)
    if (known !== undefined) return known.promise
    const asked = Promise.withResolvers<PartitionView | undefined>()
    this.#asked.set(topic, asked)
    this.#ask(topic)
    // Repeat the request, because the first response may only identify the leader, or the link may not be open yet.
    const asking = this.#clock.every(limits.logTickMs, () => this.#ask(topic))
    const view = await waitAtMost(this.#clock, limits.logKnownMs, asked.promise)
    asked.resolve(view)
    asking.cancel()
    this.#asked.delete(topic)
    return view
  }

  /**
   * Handles a response to our request for a view. We accept the view if it comes from the leader, or from a follower
   * that knows no leader. Any other response only tells us who the leader is, and the next retry asks that leader.
   */
  onView(topic: TopicName, from: ReplicaId, view: PartitionView): void {
    if (view.leader === undefined || view.leader === from) this.#asked.get(topic)?.resolve(view)
  }

  close(): void {
    for (const { resolve } of this.#asked.values()) resolve(undefined)
  }
}
