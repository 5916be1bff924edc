/**
 * Tracks the contact time, which is the last time at which this peer had the same entries as a friend. The horizon is
 * the time up to which the cluster has forgotten deletions. A peer whose contact time is before the horizon is stale:
 * it may have missed deletions that no peer remembers. See docs/internals/claims.md, "Forgetting".
 */
import type { Clock, StateDb } from '../../base/ports.ts'
import type { Entry } from './entry.ts'
import { type Horizon, horizonEntry } from './horizon.ts'
import type { EntryTable } from './table.ts'

export interface ContactOptions {
  table: EntryTable
  horizon: Horizon
  state: StateDb
  clock: Clock
  /** Called when this peer may have missed the deletions between these two times, in ms. */
  onStale(from: number, to: number): void
  /** Called when a live entry is dropped, because the cluster deleted it during this peer's absence. */
  onDropped(entry: Entry): void
}

export const contactKey = 'registry-contact'

export class Contact {
  readonly #options: ContactOptions
  /** The contact time in ms, or 0 if this peer has never had a friend. */
  time = 0
  #savedTime = 0
  #isWithholding = false
  /**
   * Whether a friend has sent us one of the withheld entries, which proves that we are in the same cluster as before.
   */
  #hasCommonPast = false

  constructor(options: ContactOptions) {
    this.#options = options
  }

  get isStale(): boolean {
    return this.time > 0 && this.time < this.#options.horizon.time
  }

  /** Whether a peer with this contact time has seen all deletions that have since been forgotten. */
  isCurrent(time = this.time): boolean {
    return time >= this.#options.horizon.time
  }

  async load(): Promise<void> {
    const saved = await this.#options.state.get(contactKey)
    this.time = Number(Buffer.from(saved ?? []).toString()) || 0
    this.#savedTime = this.time
  }

  async save(): Promise<void> {
    const { time } = this
    if (time === this.#savedTime) return
    await this.#options.state.put(contactKey, Buffer.from(String(time)))
    this.#savedTime = time
  }

  /** Advances the contact time. Call this only while this peer receives new entries as soon as they are written. */
  renew(): void {
    const { table, clock } = this.#options
    if (!this.#isWithholding) this.time = Math.max(this.time, Math.min(table.newestTime, Math.floor(clock.now())))
  }

  /**
   * If this peer has become stale, withholds all entries from before its contact time, because they may have been
   * deleted since. Friends then see that we lack those entries, and send us the ones that still exist.
   */
  onHorizon(): void {
    if (!this.isStale || this.#isWithholding) return
    const { table, horizon, onStale } = this.#options
    this.#isWithholding = true
    this.#hasCommonPast = false
    for (const entry of table.live.values())
      if (entry.time <= this.time && entry.name !== horizonEntry) table.withhold(entry)
    onStale(this.time, horizon.time)
  }

  /** Called when a friend has sent an entry that we also have. The entry still exists, so we stop withholding it. */
  onConfirmed(entry: Entry): void {
    const { table } = this.#options
    this.#hasCommonPast ||= table.withheld.has(entry)
    table.release(entry)
  }

  /**
   * Called when a friend has exactly the entries that we do not withhold. A `current` friend has missed no deletions,
   * so the entries that we still withhold must have been deleted. A `new` friend has no history, and proves nothing.
   */
  onLevel(friend: 'current' | 'new'): void {
    const { table, onDropped } = this.#options
    for (const entry of [...table.withheld]) {
      if (friend === 'current' && this.#hasCommonPast) {
        this.#options.clock.tasks.run('forget a registry entry', table.forget(entry))
        onDropped(entry)
      } else table.release(entry)
    }
    this.#isWithholding = false
    this.renew()
  }
}
