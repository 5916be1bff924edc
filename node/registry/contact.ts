/**
 * Up to when this peer has had the same entries as its friends. A peer whose last contact is before the horizon is
 * stale: it has missed deletions that nobody remembers. See docs/architecture/registry.md, "Peers that were away".
 */
import type { Clock, StateDb } from '../ports.ts'
import type { Entry } from './entry.ts'
import { type Horizon, horizonEntry } from './horizon.ts'
import type { EntryTable } from './table.ts'

export interface ContactOptions {
  table: EntryTable
  horizon: Horizon
  state: StateDb
  clock: Clock
  /** Deletions between these times (ms) were missed. */
  onStale(from: number, to: number): void
  /** A live entry was dropped, because the mesh has deleted it. */
  onDropped(entry: Entry): void
}

const stateKey = 'registry-contact'

export class Contact {
  readonly #options: ContactOptions
  /** ms; 0 if this peer has never had a friend. */
  time = 0
  #savedTime = 0
  #isWithholding = false
  /** Whether a friend has sent one of the withheld entries, which proves that both are of one mesh. */
  #hasCommonPast = false

  constructor(options: ContactOptions) {
    this.#options = options
  }

  get isStale(): boolean {
    return this.time > 0 && this.time < this.#options.horizon.time
  }

  /** Whether a peer with this time of contact has seen all deletions that are forgotten. */
  isCurrent(time = this.time): boolean {
    return time >= this.#options.horizon.time
  }

  async load(): Promise<void> {
    const saved = await this.#options.state.get(stateKey)
    this.time = Number(Buffer.from(saved ?? []).toString()) || 0
    this.#savedTime = this.time
  }

  async save(): Promise<void> {
    const { time } = this
    if (time === this.#savedTime) return
    await this.#options.state.put(stateKey, Buffer.from(String(time)))
    this.#savedTime = time
  }

  /** Call this while entries reach this peer as they are written. */
  renew(): void {
    const { table, clock } = this.#options
    if (!this.#isWithholding) this.time = Math.max(this.time, Math.min(table.newestTime, Math.floor(clock.now())))
  }

  /** A stale peer withholds the entries that it had shared, until friends show which of them still exist. */
  onHorizon(): void {
    if (!this.isStale || this.#isWithholding) return
    const { table, horizon, onStale } = this.#options
    this.#isWithholding = true
    this.#hasCommonPast = false
    for (const entry of table.live.values())
      if (entry.time <= this.time && entry.name !== horizonEntry) table.withhold(entry)
    onStale(this.time, horizon.time)
  }

  /** A friend has this entry too. */
  onConfirmed(entry: Entry): void {
    const { table } = this.#options
    this.#hasCommonPast ||= table.withheld.has(entry)
    table.release(entry)
  }

  /** A friend has exactly the entries that are not withheld. If it is `current`, the withheld ones were deleted. */
  onLevel(friend: 'current' | 'new'): void {
    const { table, onDropped } = this.#options
    for (const entry of [...table.withheld]) {
      if (friend === 'current' && this.#hasCommonPast) {
        void table.forget(entry)
        onDropped(entry)
      } else table.release(entry)
    }
    this.#isWithholding = false
    this.renew()
  }
}
