/**
 * The leaders of queues and groups on this peer. A busy leader gets every tick, and the others take turns. The leader
 * of a short queue that nobody uses is unloaded, and is loaded again by the next call other than a count.
 */

import { limits } from '../../base/limits.ts'
import type { TopicName } from '../../base/types/common.ts'
import type { Replica } from '../log/contract.ts'
import type { Counted } from './calls.ts'
import type { QueueLog } from './catalog.ts'
import type { QueueHost } from './host.ts'
import { type LeaderContext, type QueueDepth, QueueLeader } from './leader/leader.ts'

/** What is known of a queue without loading its leader. */
interface Unloaded {
  readonly partition: Replica
  readonly log: QueueLog
  readonly leadership: object | undefined
  readonly depth: QueueDepth
  readonly counted: Counted
  /** When a delay or a time to live ends. */
  readonly wakeAt: number
  /** Changes when the queue's topic gets a reader or a late record. */
  readonly topicEnd: number | undefined
}

/** How many idle leaders are tidied in one tick. */
const idlePerTick = 50

export class Leaders {
  readonly #logs: LeaderContext
  readonly #host: QueueHost
  /** These two are keyed by partition. */
  readonly #loaded = new Map<TopicName, QueueLeader>()
  readonly #unloaded = new Map<TopicName, Unloaded>()
  readonly #busy = new Set<QueueLeader>()
  #turns: Iterator<QueueLeader, undefined> | undefined
  #lookedAt = 0

  constructor(logs: LeaderContext, host: QueueHost) {
    this.#logs = logs
    this.#host = host
  }

  has(topic: TopicName): boolean {
    return this.#loaded.has(topic) || this.#unloaded.has(topic)
  }

  /** Returns the partition's leader if it is loaded and still leads. */
  get(topic: TopicName): QueueLeader | undefined {
    const leader = this.#loaded.get(topic)
    return leader?.isCurrent ? leader : undefined
  }

  /** Returns undefined unless the queue's leader is unloaded and still leads. */
  depthOf({ topic, leadership }: Replica): QueueDepth | undefined {
    const unloaded = this.#unloaded.get(topic)
    return unloaded?.leadership === leadership ? unloaded?.depth : undefined
  }

  /** Like `depthOf`, but also returns undefined if the counts may have changed. */
  countedOf({ topic, leadership }: Replica): Counted | undefined {
    const unloaded = this.#unloaded.get(topic)
    if (unloaded === undefined || unloaded.leadership !== leadership || this.#isDue(unloaded)) return undefined
    return unloaded.counted
  }

  load(partition: Replica, log: QueueLog): QueueLeader {
    this.end(log.topic)
    const leader = new QueueLeader(this.#logs, this.#host, partition, log)
    this.#loaded.set(log.topic, leader)
    return leader
  }

  end(topic: TopicName): void {
    this.#loaded.get(topic)?.close()
    this.#loaded.delete(topic)
    this.#unloaded.delete(topic)
  }

  onBusy(leader: QueueLeader): void {
    this.#busy.add(leader)
  }

  /** Call this every `limits.logTickMs`. */
  tick(): void {
    for (const leader of this.#busy) if (!leader.tick()) this.#busy.delete(leader)
    for (let turn = 0; turn < idlePerTick; turn++) {
      this.#turns ??= this.#loaded.values()
      const { value: leader } = this.#turns.next()
      if (leader === undefined) this.#turns = undefined
      if (leader === undefined) break
      if (!this.#busy.has(leader)) this.#tidy(leader)
    }
    const now = this.#logs.steady.now()
    if (now - this.#lookedAt < limits.queueUnloadedLookMs) return
    this.#lookedAt = now
    this.#loadDue()
  }

  #tidy(leader: QueueLeader): void {
    const isBusy = leader.tick()
    if (isBusy) this.#busy.add(leader)
    else this.#busy.delete(leader)
    if (isBusy || !leader.mayUnload) return
    const { partition, queue: log, state } = leader
    const { leadership } = partition
    const topicEnd = this.#host.topicEndOf(log.name)
    const counts = { depth: leader.depth(), counted: leader.counted() }
    const unloaded = { partition, log, leadership, wakeAt: state.index.wakeAt, topicEnd, ...counts }
    this.end(log.topic)
    this.#unloaded.set(log.topic, unloaded)
  }

  #loadDue(): void {
    for (const unloaded of this.#unloaded.values()) {
      const { partition, log, leadership } = unloaded
      if (this.#isDue(unloaded) && partition.leadership === leadership) this.load(partition, log)
    }
  }

  #isDue({ log, wakeAt, topicEnd }: Unloaded): boolean {
    return wakeAt < this.#logs.clock.now() + limits.queueIdleMs || topicEnd !== this.#host.topicEndOf(log.name)
  }
}
