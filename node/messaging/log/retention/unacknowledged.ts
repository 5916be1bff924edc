/**
 * A partition's backlog is the records that some group has not acknowledged. The leader uses the backlog to decide
 * which records may be removed or have expired, and whether new records are admitted. This file writes nothing.
 * See docs/concepts/logs.md, "Acknowledged records and backlogs".
 */

import type { BacklogRules } from '../../../cluster/registry/topics.ts'
import type { Registers } from '../state/registers.ts'
import type { PartitionLog, StoredChain } from '../state/stored-chain.ts'
import { bytesFrom, endOfAge, type Release, startOfLast } from './removal.ts'

export interface BacklogSources {
  /** Returns undefined if the log has none of these rules. */
  rules(): BacklogRules | undefined
  /** The time against which the ages of records are measured. */
  now(): number
  /** Returns the first offset that is needed according to the partition's own registers, or `Infinity`. */
  neededHere(registers: Registers): number
  /**
   * Resolves with the first offset that is needed by a group whose progress is not stored in this partition, or with
   * `Infinity`. Rejects if that is unknown.
   */
  neededElsewhere(): Promise<number>
}

export interface PartitionSizes {
  /** The size on disk of the records that can be read, and of the backlog. */
  readonly bytes: number
  readonly backlogBytes: number
  /** What the leader now does with new records, if the backlog is above its quota. */
  readonly blockage?: 'refuse' | 'hold' | undefined
  /** Set while the partition refuses records, because its peers are low on disk. */
  readonly lacksDisks?: boolean
}

export class Backlog {
  readonly #sources: BacklogSources | undefined
  readonly #stored: () => StoredChain
  readonly #log: PartitionLog
  #neededElsewhere = Number.POSITIVE_INFINITY
  #isReviewing = false
  /** The end of the records that are older than the backlog quota allows. */
  #overdueEnd = 0
  /** The age limits that were in effect when `#overdueEnd` and `expiredEnd` were computed. */
  #ages = ''
  /** The records before this offset count as acknowledged by all groups, because they have expired or were evicted. */
  expiredEnd = 0

  constructor(stored: () => StoredChain, log: PartitionLog, sources: BacklogSources | undefined) {
    this.#stored = stored
    this.#log = log
    this.#sources = sources
  }

  get rules(): BacklogRules | undefined {
    return this.#sources?.rules()
  }

  /** The first offset of the backlog. */
  get first(): number {
    const needed = Math.min(this.#neededHere(), this.#neededElsewhere)
    return Math.max(needed, this.expiredEnd, this.#stored().contents.start)
  }

  /** Returns the quota's action if the backlog is above its quota and new records must not be appended. */
  get blockage(): 'refuse' | 'hold' | undefined {
    const { backlog, ageBacklog = backlog } = this.rules ?? {}
    const [onSize, onAge] = [backlog, ageBacklog].map((quota) =>
      quota?.action === 'evict' ? undefined : quota?.action,
    )
    if ((onSize ?? onAge) === undefined) return undefined
    const { first } = this
    const isLarge = bytesFrom(this.#stored(), this.#log, first) > (backlog?.maxBytes ?? Number.POSITIVE_INFINITY)
    return (isLarge ? onSize : undefined) ?? (first < this.#overdueEnd ? onAge : undefined)
  }

  /** Advances `expiredEnd`. Returns true if it has grown. */
  expire(rules: BacklogRules | undefined): boolean {
    const before = this.expiredEnd
    const { ttlMs, backlog, ageBacklog = backlog } = rules ?? {}
    const ages = JSON.stringify([ttlMs, backlog, ageBacklog])
    if (ages !== this.#ages) this.#overdueEnd = this.expiredEnd = 0
    this.#ages = ages
    this.#overdueEnd = this.#endOfAge(ageBacklog?.maxAgeMs, this.#overdueEnd)
    this.expiredEnd = this.#endOfAge(ttlMs, this.expiredEnd)
    if (backlog?.action === 'evict') {
      const excess = startOfLast(this.#stored(), this.#log, backlog.maxBytes ?? Number.POSITIVE_INFINITY)
      this.expiredEnd = Math.max(this.expiredEnd, excess)
    }
    if (ageBacklog?.action === 'evict') this.expiredEnd = Math.max(this.expiredEnd, this.#overdueEnd)
    return this.expiredEnd > before
  }

  /** Finds out which records may be removed. Resolves with undefined while an earlier review is still running. */
  async review({ acknowledged, backlog }: BacklogRules): Promise<Release | undefined> {
    if (this.#isReviewing) return undefined
    const { start, keylessStart } = this.#stored().contents.newestRemoval
    const removed = Math.max(start, keylessStart)
    const releasedBy = (needed: number) => {
      if (acknowledged === undefined) return this.expiredEnd
      const end = Math.max(this.expiredEnd, Math.min(needed, this.#neededHere()))
      const [stored, { maxAgeMs, maxBytes = Number.POSITIVE_INFINITY }] = [this.#stored(), acknowledged]
      const excess = startOfLast(stored, this.#log, maxBytes + bytesFrom(stored, this.#log, end))
      return Math.min(end, Math.max(this.#endOfAge(maxAgeMs, removed, end), excess))
    }
    // Most reviews find nothing to remove, and then need not ask other peers.
    let needed: number | undefined
    if ((backlog?.maxBytes ?? backlog?.maxAgeMs) !== undefined || releasedBy(Number.POSITIVE_INFINITY) > removed) {
      this.#isReviewing = true
      // Without an answer, all records count as needed, so no error can cause a removal.
      needed = await this.#sources?.neededElsewhere().catch(() => undefined)
      this.#isReviewing = false
      this.#neededElsewhere = needed ?? this.#neededElsewhere
    }
    const end = Math.min(releasedBy(needed ?? 0), this.#stored().stableEnd)
    return { end: Math.max(removed, end), limitsCompaction: acknowledged !== undefined }
  }

  #endOfAge(ageMs: number | undefined, known: number, endMax = Number.POSITIVE_INFINITY): number {
    if (ageMs === undefined || this.#sources === undefined) return 0
    if (ageMs !== 0) return endOfAge(this.#stored(), this.#log, { ageMs, now: this.#sources.now(), known, endMax })
    return this.#stored().chain.committedEnd
  }

  #neededHere(): number {
    const { registers, chain } = this.#stored()
    return Math.min(chain.committedEnd, this.#sources?.neededHere(registers) ?? chain.committedEnd)
  }
}
