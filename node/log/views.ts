/** Leaders describe their partitions here, so that nobody needs a copy to see the state of a log. */
import { limits } from '../limits.ts'
import type { Clock } from '../ports.ts'
import type { TopicName } from '../types.ts'
import type { ReplicaId } from './replica-id.ts'

export interface PartitionView {
  readonly term: number
  readonly leader: ReplicaId | undefined
  readonly voters: readonly ReplicaId[]
  /** Voters that cannot be reached. */
  readonly missing: readonly ReplicaId[]
  /** The offset after the last committed record. */
  readonly end: number
  /** The leader does not know yet what its predecessors have committed, so `end` may be too low. */
  readonly isOpening?: boolean
  /** The names of groups, of the first partition. */
  readonly groups: readonly string[]
  /** The offset up to which each replica has the log; empty unless the leader tells it. */
  readonly copies: readonly ReplicaCopy[]
}

export interface ReplicaCopy {
  readonly replica: ReplicaId
  readonly end: number
}

export class Views {
  readonly #clock: Clock
  /** Asks the leader, as far as it is known. */
  readonly #ask: (topic: TopicName) => void
  readonly #asked = new Map<TopicName, PromiseWithResolvers<PartitionView | undefined>>()

  constructor(clock: Clock, ask: (topic: TopicName) => void) {
    this.#clock = clock
    this.#ask = ask
  }

  /** Undefined if nobody answers within `limits.logKnownMs`. */
  async of(topic: TopicName): Promise<PartitionView | undefined> {
    const known = this.#asked.get(topic)
    if (known !== undefined) return known.promise
    const asked = Promise.withResolvers<PartitionView | undefined>()
    this.#asked.set(topic, asked)
    this.#ask(topic)
    // The first answer may only name the leader, or come when a link has opened.
    const asking = this.#clock.every(limits.logTickMs, () => this.#ask(topic))
    const late = this.#clock.after(limits.logKnownMs, () => asked.resolve(undefined))
    const view = await asked.promise
    asking.cancel()
    late.cancel()
    this.#asked.delete(topic)
    return view
  }

  /** An answer of another replica than the leader counts only if there is none. Else the leader is asked next. */
  onView(topic: TopicName, from: ReplicaId, view: PartitionView): void {
    if (view.leader === undefined || view.leader === from) this.#asked.get(topic)?.resolve(view)
  }

  close(): void {
    for (const { resolve } of this.#asked.values()) resolve(undefined)
  }
}
