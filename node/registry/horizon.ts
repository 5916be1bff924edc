/**
 * Forgets the oldest ended entries. The horizon is an entry itself: its time says up to when ended entries are
 * forgotten, so all peers forget the same entries. See docs/architecture/registry.md, "Forgetting".
 */
import { limits } from '../limits.ts'
import type { Clock } from '../ports.ts'
import { sameBytes } from '../wire/bytes.ts'
import type { Entry } from './entry.ts'
import type { StoredEntries } from './stored.ts'
import type { EntryTable } from './table.ts'

export const horizonEntry = 'forgotten'
/** Finding the oldest entries reads all of them, so many are forgotten at once. */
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

  /** Ended entries up to this time (ms) are forgotten. A horizon in the future does not count yet. */
  get time(): number {
    const time = this.entry?.time ?? 0
    return time <= this.#clock.now() ? Math.max(time, this.#sweptUpTo) : this.#sweptUpTo
  }

  /** The time that the horizon must move to, if there are too many ended and `abandoned` entries. */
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

  /** Deletions go last: after a crash in between, an entry without its deletion would count again. */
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

  /** False also for an entry that was replaced or forgotten since it was read. */
  #isEnded({ name, bytes }: Entry): boolean {
    const current = this.#table.live.has(name) ? undefined : this.#table.find(name)
    return current !== undefined && sameBytes(current.bytes, bytes)
  }
}
