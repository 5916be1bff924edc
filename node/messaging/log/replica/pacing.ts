/**
 * Keeps the periodic work of many partitions cheap. A partition in which nothing happens is checked rarely, many
 * partitions take turns, and optional changes of leadership are spread over time.
 */
import { limits } from '../../../base/limits.ts'
import type { Partition } from './partition.ts'

/** A partition counts as idle after this many ticks without news. That is longer than any election timeout. */
const activeTicks = (4 * limits.logLeaseMs) / limits.logTickMs
const idleTicksMin = limits.logRetainMs / limits.logTickMs
/** How many active and idle partitions are checked in one tick. Partitions without a leader are always checked. */
const activePerTick = 100
const idlePerTick = 20
/** Without this limit, all partitions of a new log would hold elections at the same moment. */
const transfersPerTick = 5

export class Pacing {
  /** The active partitions, each with the tick of its latest news. */
  readonly #active = new Map<Partition, number>()
  #tick = 0
  #cluster = ''
  #transfers = 0

  /** Call this when a partition is opened, changes, or receives a message. */
  onNews(partition: Partition): void {
    this.#active.set(partition, this.#tick)
  }

  forget(partition: Partition): void {
    this.#active.delete(partition)
  }

  /**
   * Returns the partitions that must be checked in this tick. `cluster` describes which peers are reachable or leaving.
   * When that text changes, every partition becomes active.
   */
  due(partitions: readonly Partition[], cluster: string): Partition[] {
    const tick = ++this.#tick
    this.#transfers = 0
    if (cluster !== this.#cluster) for (const partition of partitions) this.onNews(partition)
    this.#cluster = cluster
    const due = new Set<Partition>()
    const idleEvery = Math.max(idleTicksMin, Math.ceil(partitions.length / idlePerTick))
    for (let at = tick % idleEvery; at < partitions.length; at += idleEvery) due.add(partitions[at] as Partition)
    for (const partition of due) if (partition.leader === undefined) this.onNews(partition)
    const activeEvery = Math.ceil(this.#active.size / activePerTick)
    let turn = tick
    for (const [partition, newsAt] of this.#active) {
      const isTurn = turn++ % activeEvery === 0
      if (partition.leader === undefined) due.add(partition)
      else if (tick - newsAt >= activeTicks) this.#active.delete(partition)
      else if (isTurn) due.add(partition)
    }
    return [...due]
  }

  /** Whether a leader may hand a partition to a better replica now. */
  mayTransfer(): boolean {
    return this.#transfers++ < transfersPerTick
  }
}
