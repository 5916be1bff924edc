/**
 * Orders the messages that can be delivered: by priority, then by the turn of their tenants, then by their places. A
 * message's place is its offset, unless it was sent to the back. Entries are never searched for. An entry whose message
 * has left is dropped when it reaches the front.
 */
import { limits } from '../../../base/limits.ts'
import { getOrAdd } from '../../../base/wire/maps.ts'
import { Heap } from './heap.ts'

interface Level {
  readonly priority: number
  /** The places of each tenant's messages. The first tenant has the next turn. */
  readonly tenants: Map<string | undefined, Heap>
  /** The tenants that have no turn until they are released. */
  readonly heldBack: Map<string | undefined, Heap>
}

export class ReadySet {
  /** Returns the offset of the deliverable message at a place, if there is such a message. */
  readonly #offsetAt: (place: number) => number | undefined
  readonly #isHeldBack: (tenant: string) => boolean
  /** The highest priority comes first. */
  #levels: Level[] = []
  #taken = 0
  /** The number of entries, including the outdated entries. */
  size = 0

  constructor(offsetAt: (place: number) => number | undefined, isHeldBack: (tenant: string) => boolean) {
    this.#offsetAt = offsetAt
    this.#isHeldBack = isHeldBack
  }

  add(place: number, priority: number, tenant: string | undefined): void {
    let level = this.#levels.find((each) => each.priority === priority)
    if (level === undefined) {
      level = { priority, tenants: new Map(), heldBack: new Map() }
      this.#levels = [...this.#levels, level].sort((a, b) => b.priority - a.priority)
    }
    const places = level.heldBack.get(tenant) ?? getOrAdd(level.tenants, tenant, newHeap)
    places.add(place)
    this.size++
  }

  /** Removes the next message, and returns its offset. Unless `isStrict`, some turns go to the oldest priority. */
  take(isStrict: boolean): number | undefined {
    const isByAge = !isStrict && (this.#taken + 1) % limits.queueFairEvery === 0
    let best: Level | undefined
    let bestPlace = Number.POSITIVE_INFINITY
    for (const level of this.#levels) {
      const place = this.#firstOf(level)
      if (place >= bestPlace) continue
      best = level
      bestPlace = place
      if (!isByAge) break
    }
    if (best === undefined) return undefined
    const [tenant, places] = best.tenants.entries().next().value as [string | undefined, Heap]
    places.take()
    if (best.tenants.size > 1 && best.tenants.delete(tenant)) best.tenants.set(tenant, places)
    this.size--
    this.#taken++
    return this.#offsetAt(bestPlace)
  }

  /** Gives a tenant, or all tenants, a turn again. A tenant that is still at its limit is held back at that turn. */
  release(only?: string): void {
    for (const { tenants, heldBack } of this.#levels)
      for (const tenant of only === undefined ? heldBack.keys() : [only]) {
        const places = heldBack.get(tenant)
        if (places !== undefined) tenants.set(tenant, places)
        heldBack.delete(tenant)
      }
  }

  clear(): void {
    this.#levels = []
    this.size = 0
  }

  #firstOf({ tenants, heldBack }: Level): number {
    for (const [tenant, places] of tenants) {
      if (tenant !== undefined && places.first !== undefined && this.#isHeldBack(tenant)) {
        heldBack.set(tenant, places)
        tenants.delete(tenant)
        continue
      }
      for (let place = places.first; place !== undefined; place = places.first) {
        if (this.#offsetAt(place) !== undefined) return place
        places.take()
        this.size--
      }
      tenants.delete(tenant)
    }
    return Number.POSITIVE_INFINITY
  }
}

function newHeap(): Heap {
  return new Heap()
}
