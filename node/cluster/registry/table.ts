/**
 * Holds all registry entries and their fingerprints. Live entries, which describe things that exist, are in memory.
 * Ended entries are tombstones and the entries that tombstones have made obsolete. They are only on disk, so that a
 * deleted name uses no memory.
 */

import { diskErrors, expecting } from '../../base/tasks.ts'
import { getOrAdd } from '../../base/wire/maps.ts'
import { bucketCount, bucketOf, mixInto, printBytes, totalOf } from './buckets.ts'
import { type Entry, printOf } from './entry.ts'
import type { EntryKinds } from './kind.ts'
import type { StoredEntries } from './stored.ts'

export class EntryTable {
  readonly #stored: StoredEntries
  readonly #kinds: EntryKinds
  readonly #live = new Map<string, Entry>()
  /** The live entries by the first segment of their names. */
  readonly #byFolder = new Map<string, Map<string, Entry>>()
  /** Maps the name of a deletion entry to the live entries that such a deletion would make obsolete. */
  readonly #byDeletion = new Map<string, Set<Entry>>()
  /**
   * Live entries that may have been deleted during our absence. They still apply on this peer, but are left out of the
   * fingerprints and are not sent to other peers. See `contact.ts`.
   */
  readonly #withheld = new Set<Entry>()
  readonly prints = new Uint8Array(bucketCount * printBytes)
  #total: Uint8Array | undefined
  liveBytes = 0
  endedCount = 0
  /** The timestamp of the newest entry, in ms. */
  newestTime = 0

  constructor(stored: StoredEntries, kinds: EntryKinds) {
    this.#stored = stored
    this.#kinds = kinds
  }

  /** The fingerprint of all entries. Each change produces a new object, so callers can detect changes by identity. */
  get total(): Uint8Array {
    this.#total ??= totalOf(this.prints)
    return this.#total
  }

  get live(): ReadonlyMap<string, Entry> {
    return this.#live
  }

  /** Returns live entries, which include all whose names begin with `prefix`. */
  liveAround(prefix: string): Iterable<Entry> {
    const folder = folderOf(prefix)
    return (folder === '' ? this.#live : this.#byFolder.get(folder))?.values() ?? []
  }

  get withheld(): ReadonlySet<Entry> {
    return this.#withheld
  }

  /** Returns the live or ended entry with this name. Throws if the disk cannot be read. */
  find(name: string): Entry | undefined {
    return this.#live.get(name) ?? (this.endedCount === 0 ? undefined : this.#stored.get(name))
  }

  /** Whether a deletion has made the entry obsolete. Throws if the disk cannot be read. */
  isDeleted(entry: Entry): boolean {
    return this.#kinds.deletionsOf(entry).some((name) => entry.time <= (this.find(name)?.time ?? 0))
  }

  /** Returns the timestamp of the newest live entry that a deletion with this name would make obsolete. */
  newestUnder(deletion: string): number {
    let newest = 0
    for (const { time } of this.#byDeletion.get(deletion) ?? []) newest = Math.max(newest, time)
    return newest
  }

  /** Returns the live entries that this deletion makes obsolete. */
  endedBy({ name, time }: Entry): Entry[] {
    return [...(this.#byDeletion.get(name) ?? [])].filter((entry) => entry.time <= time)
  }

  /** Adds an entry. The caller must first remove any other entry with the same name. */
  add(entry: Entry, isLive: boolean): void {
    this.#mix(entry)
    this.newestTime = Math.max(this.newestTime, entry.time)
    if (!isLive) {
      this.endedCount++
      return
    }
    this.#live.set(entry.name, entry)
    getOrAdd(this.#byFolder, folderOf(entry.name), () => new Map()).set(entry.name, entry)
    this.liveBytes += entry.bytes.length
    for (const name of this.#kinds.deletionsOf(entry))
      this.#byDeletion.set(name, (this.#byDeletion.get(name) ?? new Set<Entry>()).add(entry))
  }

  /** Removes a live or ended entry from the table, but not from the disk. */
  remove(entry: Entry): void {
    if (!this.#withheld.delete(entry)) this.#mix(entry)
    this.#total = undefined
    if (!this.#live.delete(entry.name)) {
      this.endedCount--
      return
    }
    const folder = this.#byFolder.get(folderOf(entry.name))
    folder?.delete(entry.name)
    if (folder?.size === 0) this.#byFolder.delete(folderOf(entry.name))
    this.liveBytes -= entry.bytes.length
    for (const name of this.#kinds.deletionsOf(entry)) {
      const entries = this.#byDeletion.get(name)
      if (entries?.delete(entry) && entries.size === 0) this.#byDeletion.delete(name)
    }
  }

  /** Removes the entry from the table and from the disk. If the disk write fails, `StoredEntries.flush` retries it. */
  forget(entry: Entry): Promise<void> {
    this.remove(entry)
    return this.#stored.write(entry.name, null).catch(expecting(...diskErrors))
  }

  withhold(entry: Entry): void {
    if (this.#withheld.has(entry)) return
    this.#withheld.add(entry)
    this.#mix(entry)
  }

  release(entry: Entry): void {
    if (this.#withheld.delete(entry)) this.#mix(entry)
  }

  /** Toggles the entry in the fingerprints. Because they use XOR, a second call takes the entry out again. */
  #mix(entry: Entry): void {
    this.#total = undefined
    mixInto(this.prints, bucketOf(entry.name), printOf(entry))
  }
}

function folderOf(name: string): string {
  return name.slice(0, name.indexOf('/') + 1)
}
