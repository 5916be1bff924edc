/**
 * All entries of the registry with their prints. Live entries are in memory. Ended entries (deletions, removals, and
 * the entries that a deletion ended) are on disk only, so a deleted name takes no memory.
 */
import { bucketCount, bucketOf, mixInto, printBytes, totalOf } from './buckets.ts'
import { type Entry, printOf } from './entry.ts'
import type { EntryKinds } from './kind.ts'
import type { StoredEntries } from './stored.ts'

export class EntryTable {
  readonly #stored: StoredEntries
  readonly #kinds: EntryKinds
  readonly #live = new Map<string, Entry>()
  /** Live entries by the name of each deletion that would end them. */
  readonly #byDeletion = new Map<string, Set<Entry>>()
  /** Live entries that count here, but that are not in the prints and are not sent. See `contact.ts`. */
  readonly #withheld = new Set<Entry>()
  readonly prints = new Uint8Array(bucketCount * printBytes)
  #total: Uint8Array | undefined
  liveBytes = 0
  endedCount = 0
  /** The time of the newest entry, ms. */
  newestTime = 0

  constructor(stored: StoredEntries, kinds: EntryKinds) {
    this.#stored = stored
    this.#kinds = kinds
  }

  /** One print for all entries, and another object after each change. */
  get total(): Uint8Array {
    this.#total ??= totalOf(this.prints)
    return this.#total
  }

  get live(): ReadonlyMap<string, Entry> {
    return this.#live
  }

  get withheld(): ReadonlySet<Entry> {
    return this.#withheld
  }

  /** A live or ended entry. Throws if the disk cannot be read. */
  find(name: string): Entry | undefined {
    return this.#live.get(name) ?? (this.endedCount === 0 ? undefined : this.#stored.get(name))
  }

  /** Whether a deletion has ended the entry. Throws if the disk cannot be read. */
  isDeleted(entry: Entry): boolean {
    return this.#kinds.deletionsOf(entry).some((name) => entry.time <= (this.find(name)?.time ?? 0))
  }

  /** The live entries that this deletion ends. */
  endedBy({ name, time }: Entry): Entry[] {
    return [...(this.#byDeletion.get(name) ?? [])].filter((entry) => entry.time <= time)
  }

  /** No other entry of this name may be in the table. */
  add(entry: Entry, isLive: boolean): void {
    this.#mix(entry)
    this.newestTime = Math.max(this.newestTime, entry.time)
    if (!isLive) {
      this.endedCount++
      return
    }
    this.#live.set(entry.name, entry)
    this.liveBytes += entry.bytes.length
    for (const name of this.#kinds.deletionsOf(entry))
      this.#byDeletion.set(name, (this.#byDeletion.get(name) ?? new Set<Entry>()).add(entry))
  }

  /** Takes a live or ended entry out of the table. It stays on disk. */
  remove(entry: Entry): void {
    if (!this.#withheld.delete(entry)) this.#mix(entry)
    this.#total = undefined
    if (!this.#live.delete(entry.name)) {
      this.endedCount--
      return
    }
    this.liveBytes -= entry.bytes.length
    for (const name of this.#kinds.deletionsOf(entry)) {
      const entries = this.#byDeletion.get(name)
      if (entries?.delete(entry) && entries.size === 0) this.#byDeletion.delete(name)
    }
  }

  /** Removes the entry from the table and from the disk. A failed removal is repeated by `StoredEntries.flush`. */
  forget(entry: Entry): Promise<void> {
    this.remove(entry)
    return this.#stored.write(entry.name, null).catch(() => undefined)
  }

  withhold(entry: Entry): void {
    if (this.#withheld.has(entry)) return
    this.#withheld.add(entry)
    this.#mix(entry)
  }

  release(entry: Entry): void {
    if (this.#withheld.delete(entry)) this.#mix(entry)
  }

  /** Adds the entry to the prints, or takes it out again. */
  #mix(entry: Entry): void {
    this.#total = undefined
    mixInto(this.prints, bucketOf(entry.name), printOf(entry))
  }
}
