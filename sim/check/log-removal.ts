/** Determines which records retention or compaction may have removed from a log, given its settings during the run. */

import type { LogPlan } from '../plan.ts'
import { isCompacted, type LogAppend, maxRecordsOf } from '../workload/log/history.ts'

export class LogRemoval {
  readonly #appends: readonly LogAppend[]
  readonly #maxRecords: number
  readonly #isCompacted: boolean
  /** True if `maxRecords` applied to records with a key at some time, because compaction was off. */
  readonly #limitsKeys: boolean
  /**
   * The appends that were never reported as committed. They may still be in the log, at an offset that no reader saw.
   */
  readonly #lost: readonly LogAppend[]

  constructor(plan: LogPlan, appends: readonly LogAppend[]) {
    this.#appends = appends
    this.#maxRecords = maxRecordsOf(plan) ?? Number.POSITIVE_INFINITY
    this.#isCompacted = isCompacted(plan)
    const { compact = false, changes = [] } = plan
    this.#limitsKeys = !compact || changes.some((change) => change.compact === false)
    this.#lost = appends.filter(({ log, outcome }) => log === plan.name && outcome?.type !== 'committed')
  }

  /**
   * Returns whether the record at `offset` may have been removed by the time `by`. `ids` holds the append id at each
   * offset of the partition, where known.
   */
  mayGo(ids: readonly (number | undefined)[], offset: number, by = Number.POSITIVE_INFINITY): boolean {
    const append = this.#appendAt(ids, offset)
    if (append === undefined) return this.#isCompacted || this.#maxRecords < Number.POSITIVE_INFINITY
    const end = by === Number.POSITIVE_INFINITY ? ids.length : this.#endAt(ids, by)
    if (end - offset > this.#maxRecords && (append.key === undefined || this.#limitsKeys)) return true
    if (!this.#isCompacted || append.key === undefined) return false
    return append.isRemoval || this.#isReplaced(ids.slice(0, end), offset, append.key)
  }

  /**
   * Returns whether the record at `offset` may have been removed before the append at offset `by`. If so, that append
   * was right to treat the record's key as unused.
   */
  mayBeForgotten(ids: readonly (number | undefined)[], offset: number, by: number): boolean {
    const isOld = by - offset >= this.#maxRecords && this.#limitsKeys
    const append = this.#appendAt(ids, offset)
    // An unconfirmed removal of the key may have been committed, and compacted away before any reader saw it.
    const mayBeRemoved =
      ids.slice(offset, by).includes(undefined) &&
      this.#lost.some(({ key, isRemoval }) => isRemoval && key === append?.key)
    return isOld || (this.#isCompacted && (append?.isRemoval !== false || mayBeRemoved))
  }

  /** Returns the offset after the last record whose append had started by `time`. */
  #endAt(ids: readonly (number | undefined)[], time: number): number {
    return ids.findLastIndex((_, offset) => (this.#appendAt(ids, offset)?.at ?? Number.POSITIVE_INFINITY) <= time) + 1
  }

  #appendAt(ids: readonly (number | undefined)[], offset: number): LogAppend | undefined {
    const id = ids[offset]
    return id === undefined ? undefined : this.#appends[id]
  }

  #isReplaced(ids: readonly (number | undefined)[], offset: number, key: string): boolean {
    let isAnyUnseen = false
    for (let later = offset + 1; later < ids.length; later++) {
      const append = this.#appendAt(ids, later)
      if (append?.key === key) return true
      if (append === undefined) isAnyUnseen = true
    }
    return isAnyUnseen && this.#lost.some((append) => append.key === key)
  }
}
