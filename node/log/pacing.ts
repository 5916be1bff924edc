/**
 * Keeps the periodic work of many partitions cheap. A partition in which nothing happens is checked rarely, and
 * optional changes of leadership are spread over time.
 */
import { limits } from '../limits.ts'
import type { Partition } from './partition.ts'

/** A partition counts as idle after this many ticks without news. That is longer than any election timeout. */
const activeTicks = (4 * limits.logLeaseMs) / limits.logTickMs
const idleEvery = limits.logRetainMs / limits.logTickMs
const transfersPerTick = 5

export class Pacing {
  readonly #newsAt = new WeakMap<Partition, number>()
  #tick = 0
  #cluster = ''
  #clusterChangedAt = 0
  #transfers = 0

  /** Call this when a partition is opened, changes, or receives a message. */
  onNews(partition: Partition): void {
    this.#newsAt.set(partition, this.#tick)
  }

  /**
   * Returns the partitions that must be checked in this tick. `cluster` describes which peers are reachable or leaving.
   * When that text changes, every partition becomes active.
   */
  due(partitions: Iterable<Partition>, cluster: string): Partition[] {
    const tick = ++this.#tick
    this.#transfers = 0
    if (cluster !== this.#cluster) this.#clusterChangedAt = tick
    this.#cluster = cluster
    return [...partitions].filter((partition, at) => {
      const isActive = tick - Math.max(this.#clusterChangedAt, this.#newsAt.get(partition) ?? 0) < activeTicks
      return isActive || (tick + at) % idleEvery === 0 || partition.leader === undefined
    })
  }

  /** Whether a leader may hand a partition to a better replica now. */
  mayTransfer(): boolean {
    return this.#transfers++ < transfersPerTick
  }
}
