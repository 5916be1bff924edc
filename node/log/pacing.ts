/**
 * Keeps the periodic work of many partitions cheap. A partition in which nothing happens is checked rarely, many
 * partitions take turns, and optional changes of leadership are spread over time.
 */
import { limits } from '../limits.ts'
import type { Partition } from './partition.ts'

/** A partition counts as idle after this many ticks without news. That is longer than any election timeout. */
const activeTicks = (4 * limits.logLeaseMs) / limits.logTickMs
const idleTicksMin = limits.logRetainMs / limits.logTickMs
/** How many active and idle partitions are checked in one tick. Partitions without a leader are always checked. */
const activePerTick = 100
const idlePerTick = 20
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
    const all = [...partitions]
    const isActive = all.map(
      (partition) => tick - Math.max(this.#clusterChangedAt, this.#newsAt.get(partition) ?? 0) < activeTicks,
    )
    const activeEvery = Math.ceil(isActive.filter(Boolean).length / activePerTick)
    const idleEvery = Math.max(idleTicksMin, Math.ceil(all.length / idlePerTick))
    return all.filter(
      (partition, at) => (tick + at) % (isActive[at] ? activeEvery : idleEvery) === 0 || partition.leader === undefined,
    )
  }

  /** Whether a leader may hand a partition to a better replica now. */
  mayTransfer(): boolean {
    return this.#transfers++ < transfersPerTick
  }
}
