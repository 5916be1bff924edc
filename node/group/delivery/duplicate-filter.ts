/**
 * Recognises duplicates among open records, which stay open until delivery comes to them. They are no records of the
 * queue, so counting and browsing leave them out. One filter serves one pass over the log.
 */
import { limits } from '../../limits.ts'
import type { FeedId } from '../../types.ts'
import type { Progress } from '../progress/progress.ts'
import { type Duplicates, forAllKeys } from './duplicates.ts'

export interface DuplicateFilterOptions {
  progress: Progress
  byKey: boolean
  /** What a member has read. Without it, only duplicates of open records are recognised. */
  duplicates?: Duplicates | undefined
}

export class DuplicateFilter {
  readonly #options: DuplicateFilterOptions
  /** By id, for ids with several records. */
  readonly #verdicts = new Map<string, ReadonlyMap<string, boolean>>()
  /** By id, when the last record that passed was sent. */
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
