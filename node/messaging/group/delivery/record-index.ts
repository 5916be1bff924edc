import type { FeedId } from '../../../base/types.ts'
import type { QueuedRecord } from './queued-record.ts'
import { byPlace } from './ready-queue.ts'

export class RecordIndex {
  readonly #feeds = new Map<FeedId, Map<number, QueuedRecord>>()
  readonly #countBySlot: number[] = []
  #size = 0

  get size(): number {
    return this.#size
  }

  hasAny(slot: number): boolean {
    return (this.#countBySlot[slot] ?? 0) > 0
  }

  get(feed: FeedId, index: number): QueuedRecord | undefined {
    return this.#feeds.get(feed)?.get(index)
  }

  add(record: QueuedRecord): void {
    const { feed, index, slot } = record.entry
    this.#countBySlot[slot] = (this.#countBySlot[slot] ?? 0) + 1
    const known = this.#feeds.get(feed)
    if (known === undefined) this.#feeds.set(feed, new Map([[index, record]]))
    else known.set(index, record)
    this.#size++
  }

  delete({ entry: { feed, index, slot } }: QueuedRecord): void {
    const known = this.#feeds.get(feed)
    known?.delete(index)
    if (known?.size === 0) this.#feeds.delete(feed)
    this.#countBySlot[slot] = (this.#countBySlot[slot] ?? 1) - 1
    this.#size--
  }

  byFeed(): Iterable<ReadonlyMap<number, QueuedRecord>> {
    return this.#feeds.values()
  }

  /**
   * Returns all records, or only the records of `slot`. The array is a copy, so the caller may add or remove records
   * while iterating.
   */
  all(slot?: number): QueuedRecord[] {
    const all: QueuedRecord[] = []
    for (const known of this.#feeds.values())
      for (const record of known.values()) if (slot === undefined || record.entry.slot === slot) all.push(record)
    return all
  }

  /**
   * Returns all records, the newest first. Callers remove records in this order, because removing from the end of a
   * long array is cheapest.
   */
  latestFirst(): QueuedRecord[] {
    return this.all().sort((one, other) => byPlace(other.entry, one.entry))
  }
}
