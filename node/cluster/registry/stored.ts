/**
 * Stores the registry's entries in the state database. Reads see a write immediately, even while that write is failing
 * because the disk is full.
 */
import { limits } from '../../base/limits.ts'
import type { Clock, StateDb } from '../../base/ports.ts'
import { unlessMalformed } from '../../base/wire/error.ts'
import { type Entry, openEntry } from './entry.ts'

const prefix = 'registry/'
/**
 * The database key ranges of the deletions and of all other entries. A deletion's name begins with `gone/` or `gone-`.
 */
const ranges = {
  deletions: [{ gte: `${prefix}gone-`, lt: `${prefix}gone0` }],
  others: [
    { gte: prefix, lt: `${prefix}gone-` },
    { gte: `${prefix}gone0`, lt: 'registry0' },
  ],
}
export type EntryRange = keyof typeof ranges
/**
 * Read in large chunks, because old entries must be forgotten faster than peers write new ones. By default, LevelDB
 * reads only 16 KiB per turn of the event loop.
 */
const readAtOnce = 1_024
const readAhead = { highWaterMarkBytes: 256 * 1024 }
/**
 * If more writes than this are pending, the writes of one event-loop turn are combined into a batch. Otherwise, the
 * peer's other database writes would have to wait for a long series of single writes.
 */
const singleWritesMax = 64

export class StoredEntries {
  readonly #state: StateDb
  readonly #clock: Clock
  /** The writes that are in progress or have failed, by entry name. Null stands for the removal of the entry. */
  readonly #unsaved = new Map<string, Entry | null>()
  /** Caches reads from the database. Null means that the entry does not exist. */
  readonly #cache = new Map<string, Entry | null>()
  #batch: { entries: Map<string, Entry | null>; written: Promise<void> } | undefined

  constructor(state: StateDb, clock: Clock) {
    this.#state = state
    this.#clock = clock
  }

  /** Returns the entry with this name. Throws if the database cannot be read. */
  get(name: string): Entry | undefined {
    const known = this.#unsaved.has(name) ? this.#unsaved.get(name) : this.#cache.get(name)
    if (known !== undefined) return known ?? undefined
    const bytes = this.#state.getSync(`${prefix}${name}`)
    const entry = bytes && entryIn(name, bytes)
    if (this.#cache.size >= limits.registryCachedMax) this.#cache.delete(this.#cache.keys().next().value as string)
    this.#cache.set(name, entry ?? null)
    return entry
  }

  /** Whether the name of any entry begins with `start`. */
  async hasAny(start: string): Promise<boolean> {
    for (const [name, entry] of this.#unsaved) if (entry !== null && name.startsWith(start)) return true
    const range = { gte: `${prefix}${start}`, lt: `${prefix}${start}\uffff`, limit: 1 }
    return (await this.#state.keys(range).all()).length > 0
  }

  /** Saves the entry, or removes it if `entry` is null. */
  async write(name: string, entry: Entry | null): Promise<void> {
    this.#cache.delete(name)
    this.#unsaved.set(name, entry)
    if (this.#batch !== undefined || this.#unsaved.size > singleWritesMax) await this.#writeWithOthers(name, entry)
    else if (entry === null) await this.#state.del(`${prefix}${name}`)
    else await this.#state.put(`${prefix}${name}`, entry.bytes)
    if (this.#unsaved.get(name) === entry) this.#unsaved.delete(name)
  }

  /** Retries the writes that have failed. */
  async flush(): Promise<void> {
    for (const name of [...this.#unsaved.keys()]) {
      const entry = this.#unsaved.get(name)
      if (entry !== undefined) await this.write(name, entry)
    }
  }

  /**
   * Yields the entries in batches. An entry that is written during the iteration can appear twice, or with its old
   * value.
   */
  async *read(range: EntryRange, onDamaged?: (name: string) => void): AsyncGenerator<Entry[]> {
    const isInRange = (key: string) => ranges[range].some(({ gte, lt }) => key >= gte && key < lt)
    yield [...this.#unsaved].flatMap(([name, entry]) => (entry !== null && isInRange(`${prefix}${name}`) ? entry : []))
    for (const bounds of ranges[range]) {
      const iterator = this.#state.iterator({ ...bounds, ...readAhead })
      try {
        for (let rows = await iterator.nextv(readAtOnce); rows.length > 0; rows = await iterator.nextv(readAtOnce)) {
          yield this.#entriesIn(rows, onDamaged)
          if (rows.length === readAtOnce) await this.#clock.breathe()
        }
      } finally {
        await iterator.close()
      }
    }
  }

  #writeWithOthers(name: string, entry: Entry | null): Promise<void> {
    this.#batch ??= { entries: new Map(), written: Promise.resolve().then(() => this.#writeBatch()) }
    this.#batch.entries.set(name, entry)
    return this.#batch.written
  }

  #writeBatch(): Promise<void> {
    const changes = [...(this.#batch?.entries ?? [])].map(([name, entry]) =>
      entry === null
        ? { type: 'del' as const, key: `${prefix}${name}` }
        : { type: 'put' as const, key: `${prefix}${name}`, value: entry.bytes },
    )
    this.#batch = undefined
    return this.#state.batch(changes)
  }

  #entriesIn(rows: [key: string, bytes: Uint8Array][], onDamaged?: (name: string) => void): Entry[] {
    return rows.flatMap(([key, bytes]) => {
      const name = key.slice(prefix.length)
      if (this.#unsaved.has(name)) return []
      const entry = entryIn(name, bytes)
      if (entry === undefined) onDamaged?.(name)
      return entry ?? []
    })
  }
}

/** Decodes a stored entry. Returns undefined if the bytes are damaged. */
function entryIn(name: string, bytes: Uint8Array): Entry | undefined {
  const entry = unlessMalformed(() => openEntry(bytes))
  return entry?.name === name ? entry : undefined
}
