/**
 * The registry is a table of signed entries that every peer stores. For each name, the newest entry wins. It refuses
 * entries with an invalid signature, and refuses to add names when it is full. It hides malformed entries from readers.
 * See docs/internals/claims.md.
 *
 * - `table.ts` holds the live entries and the fingerprints in memory, and `stored.ts` holds all entries on disk.
 * - `horizon.ts` forgets old tombstones, and `contact.ts` detects that this peer has missed forgotten deletions.
 * - `exchange.ts` replicates entries between peers, and `view.ts` decides when this peer may act on its entries.
 * - `fields.ts` merges concurrent changes of one entry.
 * - `kind.ts` describes the rules for each kind of entry.
 */

import { Serial, singleFlight } from '../../base/async.ts'
import { limits } from '../../base/limits.ts'
import type { Clock, StateDb } from '../../base/ports.ts'
import { diskErrors, expecting, type Tasks } from '../../base/tasks.ts'
import type { PeerId } from '../../base/types.ts'
import { sameBytes } from '../../base/wire/bytes.ts'
import { WireError } from '../../base/wire/error.ts'
import type { SigningKey } from '../../base/wire/key.ts'
import type { HybridClock } from '../../storage/feed/hlc.ts'
import { synced } from '../../storage/store/feed-state.ts'
import { storageError } from '../../storage/store/log-tail.ts'
import { type AlertOptions, RegistryAlerts } from './alerts.ts'
import { bucketOf } from './buckets.ts'
import { Contact } from './contact.ts'
import { checkOwnEntry, type Entry, isEntrySigned, isNewer, openEntry, signEntry } from './entry.ts'
import { historyOf, mergeFields } from './fields.ts'
import { Horizon, horizonEntry } from './horizon.ts'
import { type EntryKind, EntryKinds } from './kind.ts'
import { StoredEntries } from './stored.ts'
import { EntryTable } from './table.ts'

export interface RegistrySync {
  /** See `View.write`. */
  tell(entry: Entry): Promise<void>
  /** Resolves when our registry has caught up with the connected peers, or when there are no such peers. */
  registryFetched(): Promise<void>
}

export interface RegistryOptions extends AlertOptions {
  key: SigningKey
  state: StateDb
  clock: Clock
  hybrid: HybridClock
  kinds: readonly EntryKind[]
  /** Called for each new valid entry, before the entry is on disk. */
  onEntry(entry: Entry): void
  /** Called when the entry with this name no longer applies, and no readable entry replaces it. */
  onDropped(name: string): void
  isHere(peer: PeerId): boolean
}

/** What the sender knows about the entries that it sent. `ended` means that they are tombstones or obsolete. */
export type Origin = 'live' | 'ended'

interface Accepted {
  news: Entry[]
  merges: Entry[]
  fault: WireError | undefined
}

type Verdict = 'live' | 'ended' | 'skip'

export interface WriteOptions {
  mayOverfill?: boolean
  /**
   * Set this for a JSON object of settings. The write then changes only the fields that differ from the known entry,
   * and concurrent changes of other fields stay. `maps` names the fields that hold further such settings.
   */
  fields?: { maps?: readonly string[] } | undefined
}

/** The prefix of the entries that record the deletion of a topic or a subscription. */
export const goneEntries = 'gone/'
/** A synced write of this key makes the earlier writes of entries durable. */
const syncedKey = 'registry-synced'

export class Registry {
  readonly #options: RegistryOptions
  readonly #kinds: EntryKinds
  readonly #stored: StoredEntries
  readonly #table: EntryTable
  readonly #malformed = new WeakSet<Entry>()
  readonly tasks: Tasks
  readonly alerts: RegistryAlerts
  readonly horizon: Horizon
  readonly contact: Contact
  /** The last count of the temporary entries whose authors are absent. They do not count towards the size limits. */
  #abandoned = { count: 0, bytes: 0 }
  readonly #saving = new Set<Promise<void>>()
  readonly #syncs = new Serial()
  #isSynced = false

  private constructor(options: RegistryOptions) {
    const { state, clock } = options
    this.#options = options
    this.tasks = clock.tasks
    this.#kinds = new EntryKinds(options.kinds)
    this.#stored = new StoredEntries(state, clock)
    this.#table = new EntryTable(this.#stored, this.#kinds)
    this.alerts = new RegistryAlerts(options)
    this.horizon = new Horizon(this.#table, this.#stored, clock)
    this.contact = new Contact({
      table: this.#table,
      horizon: this.horizon,
      state,
      clock,
      onStale: (from, to) => this.alerts.stale(from, to),
      onDropped: ({ name }) => options.onDropped(name),
    })
  }

  static async open(options: RegistryOptions): Promise<Registry> {
    const registry = new Registry(options)
    await registry.#load()
    return registry
  }

  get prints(): Uint8Array {
    return this.#table.prints
  }

  /** The fingerprint of all entries. Each change produces a new object, so callers can detect changes by identity. */
  get total(): Uint8Array {
    return this.#table.total
  }

  /** What counts towards the size limits. */
  get used(): { entries: number; bytes: number } {
    return {
      entries: this.#table.live.size - this.#abandoned.count,
      bytes: this.#table.liveBytes - this.#abandoned.bytes,
    }
  }

  get counts(): { live: number; ended: number } {
    return { live: this.#table.live.size, ended: this.#table.endedCount }
  }

  /** Returns the entry with this name. That can be a tombstone or an obsolete entry, unless it has been forgotten. */
  get(name: string): Entry | undefined {
    const live = this.#table.live.get(name)
    if (live !== undefined) return this.#malformed.has(live) ? undefined : live
    try {
      const ended = this.#table.find(name)
      return ended !== undefined && this.#kinds.problemOf(ended) === undefined ? ended : undefined
    } catch {
      // The database is closed. Either the peer is closing, or its disk has failed, in which case writes fail too.
      return undefined
    }
  }

  /** Like `get`, but only for live entries, so it never reads the disk. */
  live(name: string): Entry | undefined {
    return this.#table.live.has(name) ? this.get(name) : undefined
  }

  /** Whether the name of any live entry or remembered tombstone begins with `prefix`. */
  hasAny(prefix: string): Promise<boolean> {
    return this.#stored.hasAny(prefix)
  }

  /** Yields the names of the live entries that begin with `prefix`. */
  *names(prefix: string): Generator<string> {
    for (const entry of this.#table.liveAround(prefix))
      if (entry.name.startsWith(prefix) && !this.#malformed.has(entry)) yield entry.name
  }

  /** Yields the live entries in these buckets, except the entries that are withheld from friends (see `contact.ts`). */
  *liveIn(buckets: ReadonlySet<number>): Generator<Entry> {
    const { live, withheld } = this.#table
    for (const entry of live.values()) if (buckets.has(bucketOf(entry.name)) && !withheld.has(entry)) yield entry
  }

  /**
   * Yields the ended entries in these buckets that were written after `since`, in ms. Deletions come first, so that the
   * receiver does not briefly treat an obsolete entry as live.
   */
  async *endedIn(buckets: ReadonlySet<number>, since: number): AsyncGenerator<Entry[]> {
    for (const range of ['deletions', 'others'] as const) {
      for await (const entries of this.#stored.read(range)) {
        const after = Math.max(since, this.horizon.time)
        const { live } = this.#table
        yield entries.filter(({ name, time }) => time > after && !live.has(name) && buckets.has(bucketOf(name)))
      }
    }
  }

  /**
   * Writes an entry. Its timestamp is later than `after` (in ms), and later than any known entry with this name.
   *
   * Rejects with `RegistryFull` if there is no room, unless `mayOverfill` is set or the entry is a tombstone. Also
   * rejects with `StorageFailed`, `StorageFull` or `InvalidOption`.
   */
  async put(name: string, value: string, after = 0, options: WriteOptions = {}): Promise<Entry> {
    try {
      const entry = this.draft(name, value, after, options)
      await this.#take(entry, this.#isLive(entry))
      return entry
    } catch (error) {
      throw storageError(error, 'state')
    }
  }

  /** Creates and signs an entry like `put`, but does not write it. Any peer can later pass the entry to `accept`. */
  draft(name: string, value: string, after = 0, { mayOverfill = false, fields }: WriteOptions = {}): Entry {
    const known = this.#table.find(name)
    const stamp = this.#options.hybrid.stamp()
    const since = Math.max(known?.time ?? 0, after, this.horizon.time, this.#table.newestUnder(name))
    const time = Math.max(stamp.time, since + 1)
    const revision = { known: this.live(name), since, value, time }
    const history = fields && value !== '' ? historyOf({ ...revision, maps: fields.maps ?? [] }) : undefined
    const sign = (history?: string) => signEntry(name, value, { time, tick: stamp.tick, history }, this.#options.key)
    let entry = sign(history)
    if (entry.bytes.length > limits.registryEntryBytesMax) entry = sign()
    checkOwnEntry(entry, this.#kinds.problemOf(entry))
    if (this.#isLive(entry) && !mayOverfill && !this.#hasRoomFor(entry, 1)) throw this.alerts.full(name)
    return entry
  }

  /**
   * Stores entries from another peer. Resolves with the entries that were new to us, and with our merges of concurrent
   * changes. If any entry was malformed or had an invalid signature, `fault` is the first such error.
   */
  async accept(all: readonly Uint8Array[], origin: Origin): Promise<Accepted> {
    const [news, merges] = [[] as Entry[], [] as Entry[]]
    const saving: Promise<void>[] = []
    let fault: WireError | undefined
    for (const bytes of all) {
      try {
        const entry = openEntry(bytes)
        const verdict = this.#judge(entry, origin)
        const merged = this.#merge(entry, verdict)
        if (merged !== undefined) merges.push(merged)
        else if (verdict === 'skip') continue
        else news.push(entry)
        saving.push(this.#take(merged ?? entry, verdict !== 'ended'))
      } catch (error) {
        // Skip the entry if the disk cannot be read. A later comparison with a friend brings the entry again.
        if (error instanceof WireError) fault ??= error
        else if (!String((error as { code?: unknown }).code).startsWith('LEVEL_')) throw error
      }
    }
    await Promise.all(saving.map((each) => each.catch(this.tasks.reporting('apply a registry entry', diskErrors))))
    return { news, merges, fault }
  }

  /** Resolves when all entries that this peer has now would survive a power cut. */
  saved(): Promise<void> {
    return this.#syncs.share(async () => {
      if (this.#isSynced) return
      this.#isSynced = true
      try {
        await Promise.allSettled(this.#saving)
        await this.#stored.flush()
        await this.#options.state.batch([{ type: 'put', key: syncedKey, value: Uint8Array.of(1) }], synced)
      } catch (error) {
        this.#isSynced = false
        throw storageError(error, 'state')
      }
    })
  }

  needsMajority(entry: Entry): boolean {
    return this.#kinds.needsMajority(entry)
  }

  isTemporary(entry: Entry): boolean {
    return this.#kinds.isTemporary(entry)
  }

  isRouting(entry: Entry): boolean {
    return this.#kinds.isRouting(entry)
  }

  /**
   * Retries failed writes and forgets old ended entries. Call this periodically. If the call has moved the horizon (the
   * time up to which entries are forgotten), it resolves with the new horizon entry.
   */
  readonly tidy = singleFlight(this.#tidy.bind(this))

  async #load(): Promise<void> {
    const damaged: string[] = []
    for (const range of ['deletions', 'others'] as const)
      for await (const entries of this.#stored.read(range, (name) => damaged.push(name)))
        for (const entry of entries) this.#add(entry, this.#isLive(entry))
    for (const name of damaged) {
      this.alerts.skipped({ name }, 'it is damaged on disk, and will be fetched again from other peers')
      await this.#stored.write(name, null).catch(expecting(...diskErrors))
    }
    await this.contact.load()
    this.contact.onHorizon()
  }

  /** Decides whether to store a received entry as live or as ended, or to skip it. Throws `WireError`. */
  #judge(entry: Entry, origin: Origin): Verdict {
    const known = this.#table.find(entry.name)
    if (known !== undefined && sameBytes(known.bytes, entry.bytes)) this.contact.onConfirmed(known)
    if (!isNewer(entry, known)) return 'skip'
    const isLive = this.#isLive(entry)
    const isOld = entry.time <= this.horizon.time && entry.name !== horizonEntry
    if (isOld && (!isLive || origin === 'ended' || this.#isAbandoned(entry))) return 'skip'
    if (!isEntrySigned(entry)) throw new WireError('an entry of the registry is not signed by its author')
    if (isLive && !this.#hasRoomFor(entry, limits.registryOverfillMax)) {
      this.alerts.overfull(entry)
      return 'skip'
    }
    if (isOld && known === undefined && this.contact.isCurrent() && !this.#kinds.isTemporary(entry))
      this.alerts.late(entry)
    return isLive ? 'live' : 'ended'
  }

  /** Returns an entry with the changes of a received entry and of ours, unless the newer one has them all. */
  #merge(entry: Entry, verdict: Verdict): Entry | undefined {
    const known = this.live(entry.name)
    if (known === undefined || (known.history ?? entry.history) === undefined) return undefined
    const [newer, older] = isNewer(entry, known) ? [entry, known] : [known, entry]
    const isUsable = newer === entry ? verdict === 'live' : entry.time > this.horizon.time && this.#isLive(entry)
    const merged = isUsable && this.#kinds.problemOf(entry) === undefined ? mergeFields(newer, older) : undefined
    if (merged === undefined || !isEntrySigned(entry)) return undefined
    // The merge keeps the time of the newer entry, so that it cannot undo a deletion that has not arrived yet.
    const stamp = { time: newer.time, tick: newer.tick + 1, history: merged.history }
    const signed = signEntry(entry.name, merged.value, stamp, this.#options.key)
    const isLarge = signed.bytes.length > limits.registryEntryBytesMax
    const problem = isLarge ? 'it would be too large' : this.#kinds.problemOf(signed)
    if (problem === undefined) return signed
    this.alerts.skipped(older, `it cannot be merged with a later change, because ${problem}`)
    return undefined
  }

  async #take(entry: Entry, isLive: boolean): Promise<void> {
    const known = this.#table.find(entry.name)
    if (known !== undefined) this.#table.remove(known)
    const isValid = this.#add(entry, isLive)
    const saving = this.#stored.write(entry.name, entry)
    this.#saving.add(saving)
    this.#isSynced = false
    if (isValid) this.#apply(entry)
    else this.#options.onDropped(entry.name)
    try {
      await saving
    } finally {
      this.#saving.delete(saving)
    }
  }

  #apply(entry: Entry): void {
    for (const ended of this.#table.endedBy(entry)) this.#end(ended)
    if (entry.name === horizonEntry) this.contact.onHorizon()
    this.#options.onEntry(entry)
  }

  /**
   * Adds the entry to the table, and returns false if it is malformed. A malformed entry is still stored and forwarded,
   * because a later version may be able to read it.
   */
  #add(entry: Entry, isLive: boolean): boolean {
    this.#table.add(entry, isLive)
    const problem = this.#kinds.problemOf(entry)
    if (problem === undefined) return true
    this.#malformed.add(entry)
    this.alerts.skipped(entry, problem)
    return false
  }

  #end(entry: Entry): void {
    if (entry.time <= this.horizon.time)
      return void this.tasks.run('forget a registry entry', this.#table.forget(entry))
    this.#table.remove(entry)
    this.#table.add(entry, false)
  }

  #isLive(entry: Entry): boolean {
    return !this.#kinds.isRemoval(entry) && !this.#table.isDeleted(entry)
  }

  #isAbandoned(entry: Entry): boolean {
    return this.#kinds.isTemporary(entry) && !this.#options.isHere(entry.author)
  }

  /** Whether the entry fits within the size limits, after they are multiplied by `factor`. */
  #hasRoomFor(entry: Entry, factor: number): boolean {
    const { live, liveBytes } = this.#table
    const known = live.get(entry.name)
    const moreBytes = entry.bytes.length - (known?.bytes.length ?? 0)
    const fits = () =>
      (known !== undefined || live.size - this.#abandoned.count < limits.registryEntriesMax * factor) &&
      (moreBytes <= 0 || liveBytes - this.#abandoned.bytes + moreBytes <= limits.registryBytesMax * factor)
    if (!fits() && factor === 1) this.#countAbandoned()
    return fits()
  }

  #countAbandoned(): Entry[] {
    const abandoned = [...this.#table.live.values()].filter((entry) => this.#isAbandoned(entry))
    this.#abandoned = { count: abandoned.length, bytes: abandoned.reduce((sum, { bytes }) => sum + bytes.length, 0) }
    return abandoned
  }

  async #tidy(): Promise<Entry | undefined> {
    const { onDropped, key } = this.#options
    for (const entry of this.#table.live.values()) {
      if (entry.time > this.horizon.time || !this.#isAbandoned(entry)) continue
      this.#end(entry)
      onDropped(entry.name)
    }
    const abandoned = this.#countAbandoned()
    if (this.#table.live.size - abandoned.length < limits.registryEntriesMax) this.alerts.onRoom()
    await this.#stored.flush()
    await this.contact.save()
    await this.horizon.sweep()
    const time = this.contact.isStale ? undefined : await this.horizon.next(abandoned)
    if (time === undefined || time <= (this.horizon.entry?.time ?? 0)) return undefined
    // We have seen the deletions that we are about to forget. Advance our contact time, even if we have no friends, so
    // that our own new horizon does not mark us as having missed them.
    this.contact.renew()
    const entry = signEntry(horizonEntry, '', { time, tick: 0 }, key)
    await this.#take(entry, true)
    return entry
  }
}
