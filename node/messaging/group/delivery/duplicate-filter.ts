/**
 * Hides duplicates from code that counts or browses a queue's records. This is needed because a duplicate is dropped
 * only when it comes up for delivery. Until then, it is an unacknowledged record in the log.
 * Use a new filter for each pass over the log, or call `restart`.
 */
import { limits } from '../../../base/limits.ts'
import type { FeedId } from '../../../base/types.ts'
import type { Progress } from '../progress/progress.ts'
import { type Duplicates, forAllKeys, type Sent } from './duplicates.ts'

export interface DuplicateFilterOptions {
  progress: Progress
  byKey: boolean
  /**
   * The deduplication state of this peer's member. Undefined if this peer has not joined the group. Without this state,
   * the filter misses a duplicate whose original is already acknowledged.
   */
  duplicates?: Duplicates | undefined
}

export class DuplicateFilter {
  readonly #options: DuplicateFilterOptions
  /**
   * A cache with one entry for each deduplication id that several records share. The entry maps each of those records
   * (`feed/index`) to true if the record is a duplicate.
   */
  readonly #verdicts = new Map<string, ReadonlyMap<string, boolean>>()
  /** For each deduplication id, the last record that was not a duplicate. */
  readonly #passed = new Map<string, Sent>()

  constructor(options: DuplicateFilterOptions) {
    this.#options = options
  }

  /** Starts a pass that skips some of the records of earlier passes. Their ids still apply. */
  restart(): void {
    this.#verdicts.clear()
  }

  isDuplicate(id: string, feed: FeedId, index: number, time: number): boolean {
    const last = this.#passed.get(id)
    const isOther = last !== undefined && (last.feed !== feed || last.index !== index)
    const isRepeated =
      isOther &&
      Math.abs(time - last.time) < limits.queueDedupMs &&
      !this.#options.progress.isPurged(last.feed, last.index)
    if (this.#verdictsOn(id)?.get(`${feed}/${index}`) ?? isRepeated) return true
    if (last === undefined && this.#passed.size >= limits.queueDedupMax) this.#passed.clear()
    this.#passed.set(id, { feed, index, time })
    return false
  }

  #verdictsOn(id: string): ReadonlyMap<string, boolean> | undefined {
    const { duplicates, progress, byKey } = this.#options
    const isDone = (feed: FeedId, index: number, slot: number) => progress.isDone(slot, feed, index)
    const verdicts = this.#verdicts.get(id) ?? duplicates?.verdictsOn(id, isDone, byKey && id.startsWith(forAllKeys))
    if (verdicts !== undefined) this.#verdicts.set(id, verdicts)
    return verdicts
  }
}
