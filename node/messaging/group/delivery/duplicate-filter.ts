/**
 * Hides duplicates from code that counts or browses a queue's records. This is needed because a duplicate is dropped
 * only when it comes up for delivery. Until then, it is an unacknowledged record in the log.
 * Use a new filter for each pass over the log.
 */
import { limits } from '../../../base/limits.ts'
import type { FeedId } from '../../../base/types.ts'
import type { Progress } from '../progress/progress.ts'
import { type Duplicates, forAllKeys } from './duplicates.ts'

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
  /** For each deduplication id, the send time of the last record that was not a duplicate. */
  readonly #passedAt = new Map<string, number>()

  constructor(options: DuplicateFilterOptions) {
    this.#options = options
  }

  isDuplicate(id: string, feed: FeedId, index: number, time: number): boolean {
    const isRepeated = Math.abs(time - (this.#passedAt.get(id) ?? Number.NEGATIVE_INFINITY)) < limits.queueDedupMs
    if (this.#verdictsOn(id)?.get(`${feed}/${index}`) ?? isRepeated) return true
    if (this.#passedAt.size >= limits.queueDedupMax) this.#passedAt.clear()
    this.#passedAt.set(id, time)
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
