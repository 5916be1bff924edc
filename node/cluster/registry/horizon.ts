/**
 * Forgets the oldest ended entries (tombstones, and the entries that they made obsolete). The horizon is the time up to
 * which such entries are forgotten. It is stored as the timestamp of a registry entry, so all peers forget the same
 * entries. See docs/internals/claims.md, "Forgetting".
 */
import { limits } from '../../base/limits.ts'
import type { Clock } from '../../base/ports.ts'
import { sameBytes } from '../../base/wire/bytes.ts'
import type { Entry } from './entry.ts'
import type { StoredEntries } from './stored.ts'
import type { EntryTable } from './table.ts'

export const horizonEntry = 'forgotten'
/**
 * The fraction of the limit that remains after the horizon has moved. Finding the oldest entries requires reading all
 * of them, so each move forgets many entries.
 */
const keptShare = 0.9

export class Horizon {
  readonly #table: EntryTable
  readonly #stored: StoredEntries
  readonly #clock: Clock
  #sweptUpTo = 0

  constructor(table: EntryTable, stored: StoredEntries, clock: Clock) {
    this.#table = table
    this.#stored = stored
    this.#clock = clock
  }

  get entry(): Entry | undefined {
    return this.#table.live.get(horizonEntry)
  }

  /** Ended entries up to this time, in ms, are forgotten. A horizon that lies in the future does not apply yet. */
  get time(): number {
    const time = this.entry?.time ?? 0
    return time <= this.#clock.now() ? Math.max(time, this.#sweptUpTo) : this.#sweptUpTo
  }

  /**
   * Returns a new horizon time if there are too many entries to forget, and undefined otherwise. These are the ended
   * entries, and the `abandoned` entries that apply only while their absent authors are present.
   */
  async next(abandoned: readonly Entry[]): Promise<number | undefined> {
    if (this.#table.endedCount + abandoned.length <= limits.registryEndedMax) return undefined
    const times = abandoned.map(({ time }) => time)
    for (const range of ['deletions', 'others'] as const)
      for await (const entries of this.#stored.read(range))
        for (const { name, time } of entries) if (!this.#table.live.has(name)) times.push(time)
    const last = Float64Array.from(times).sort()[times.length - Math.floor(limits.registryEndedMax * keptShare) - 1]
    const time = Math.min(last ?? 0, Math.floor(this.#clock.now()) - limits.registryEndedMsMin)
    return time > (this.entry?.time ?? 0) ? time : undefined
  }

  /**
   * Removes the forgotten entries from disk. Deletions are removed last. Otherwise, a crash during the sweep could
   * leave an obsolete entry without its deletion, and that entry would apply again.
   */
  async sweep(): Promise<void> {
    const upTo = this.time
    if (upTo === this.#sweptUpTo) return
    for (const range of ['others', 'deletions'] as const) {
      for await (const entries of this.#stored.read(range)) {
        const old = entries.filter((entry) => entry.time <= upTo && this.#isEnded(entry))
        await Promise.all(old.map((entry) => this.#table.forget(entry)))
      }
      await this.#stored.flush()
    }
    this.#sweptUpTo = upTo
  }

  /** Whether the entry is ended. Also false if the entry has been replaced or forgotten since it was read. */
  #isEnded({ name, bytes }: Entry): boolean {
    const current = this.#table.live.has(name) ? undefined : this.#table.find(name)
    return current !== undefined && sameBytes(current.bytes, bytes)
  }
}
