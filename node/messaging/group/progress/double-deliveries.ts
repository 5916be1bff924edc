/**
 * Detects when two members have delivered the same record. In a group without a quorum, this happens when both sides of
 * a network partition keep delivering.
 */
import { limits } from '../../../base/limits.ts'
import type { FeedId, PeerId } from '../../../base/types.ts'
import { getOrAdd } from '../../../base/wire/maps.ts'
import { Indexes } from './indexes.ts'

interface RecentRun {
  indexes: Indexes
  by: PeerId
  /** True if `indexes` was built by merging several short lists. Merging leaves fewer lists to search. */
  isCollected: boolean
}

const shortMax = 8

type Generation = Map<FeedId, Map<number, RecentRun[]>>

export type RecentDeliveries = [by: PeerId, feed: FeedId, delivered: [slot: number, indexes: Indexes][]][]

export class DoubleDeliveries {
  /** Recent deliveries are kept in two generations, so that the older generation can be dropped in one step. */
  #young: Generation = new Map()
  #old: Generation = new Map()
  #count = 0
  readonly #found = new Set<string>()

  get found(): string[] {
    return [...this.#found]
  }

  /** Forgets which member delivered each record, but keeps the double deliveries that were already found. */
  forget(): void {
    this.#young = new Map()
    this.#old = new Map()
    this.#count = 0
  }

  state(): RecentDeliveries {
    const all = new Map<string, RecentDeliveries[number]>()
    for (const generation of [this.#old, this.#young])
      for (const [feed, slots] of generation)
        for (const [slot, some] of slots)
          for (const { by, indexes } of some) {
            const known = getOrAdd(all, `${by} ${feed}`, (): RecentDeliveries[number] => [by, feed, []])
            known[2].push([slot, indexes])
          }
    return [...all.values()]
  }

  /**
   * Remembers that a member has delivered these records. `by` is that member. Returns each record that another member
   * has delivered too, together with that other member. Each double delivery is returned only once.
   */
  add(slot: number, feed: FeedId, indexes: Indexes, by: PeerId): [index: number, other: PeerId][] {
    const young = this.#youngOf(slot, feed)
    const doubles: [number, PeerId][] = []
    const near: RecentRun[] = []
    for (const known of [young, this.#old.get(feed)?.get(slot) ?? []])
      for (const run of known) if (run.indexes.touches(indexes.first, indexes.last + 1)) near.push(run)
    const fresh = near.length === 0 ? [indexes] : Indexes.of(this.#freshOf(near, feed, indexes, by, doubles))
    for (const some of fresh) {
      keep(young, some, by)
      this.#count += some.count
    }
    if (this.#count > limits.groupDeliveriesMax) {
      this.#old = this.#young
      this.#young = new Map()
      this.#count = 0
    }
    return doubles
  }

  /** Returns the indexes that have no known earlier delivery. Also appends new double deliveries to `doubles`. */
  #freshOf(near: RecentRun[], feed: FeedId, indexes: Indexes, by: PeerId, doubles: [number, PeerId][]): number[] {
    const known = new Map<number, PeerId>()
    for (const run of near) for (const index of run.indexes) if (!known.has(index)) known.set(index, run.by)
    const fresh: number[] = []
    for (const index of indexes) {
      const other = known.get(index)
      if (other === undefined) fresh.push(index)
      else if (other !== by && this.#isNews(`${feed}/${index}`)) doubles.push([index, other])
    }
    return fresh
  }

  #isNews(id: string): boolean {
    if (this.#found.has(id)) return false
    this.#found.add(id)
    if (this.#found.size > limits.groupDeliveriesMax) {
      const [oldest] = this.#found
      this.#found.delete(oldest as string)
    }
    return true
  }

  #youngOf(slot: number, feed: FeedId): RecentRun[] {
    const slots = this.#young.get(feed) ?? new Map<number, RecentRun[]>()
    this.#young.set(feed, slots)
    return getOrAdd(slots, slot, () => [])
  }
}

function keep(young: RecentRun[], indexes: Indexes, by: PeerId): void {
  if (indexes.count >= shortMax) {
    young.push({ indexes, by, isCollected: false })
    return
  }
  for (const index of indexes) {
    const last = young.at(-1)
    const isRoom = last?.isCollected && last.by === by && last.indexes.last < index && last.indexes.count < shortMax
    if (!isRoom || !last.indexes.grow(index)) young.push({ indexes: new Indexes(index), by, isCollected: true })
  }
}
