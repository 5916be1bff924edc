import { limits } from '../../../base/limits.ts'
import type { Clock } from '../../../base/ports.ts'
import type { MissedRecordsOptions } from './missed-records.ts'
import type { OpenRecords } from './open-records.ts'
import { laneOf } from './queued-record.ts'

/**
 * The limit that stopped the reader. `queueDelayedMax` means that too many records are delayed. `groupBlockedMax` means
 * that too many records are waiting for an earlier record of the same key.
 */
export type StoppedAt = 'queueDelayedMax' | 'groupBlockedMax'

export interface ReadLimitOptions extends Pick<MissedRecordsOptions, 'log' | 'backlog' | 'isOurs'> {
  clock: Clock
}

export class ReadLimit {
  readonly #options: ReadLimitOptions
  readonly #open: OpenRecords
  /**
   * The progress of the search for deliverable records in the unread part of the log. The offsets from `from` to `to`
   * have been searched. `readyAt` is the earliest time at which a record in that range can be delivered.
   */
  #behind = { from: -1, to: 0, readyAt: Number.POSITIVE_INFINITY }

  constructor(options: ReadLimitOptions, open: OpenRecords) {
    this.#options = options
    this.#open = open
  }

  /**
   * Whether the reader may add records to the backlog. The backlog may grow beyond its normal size limit in two cases:
   * - No record in the backlog is ready. Reading further may find work for idle consumers.
   * - Several ready records belong to the same tenant (a label such as a customer id). Reading further may find records
   *   of other tenants, which should get a turn.
   */
  get hasRoom(): boolean {
    return this.hasRoomWith(this.#options.backlog.ready)
  }

  /** Like `hasRoom`, if only `ready` records were ready. */
  hasRoomWith(ready: number): boolean {
    const { size, delayed, isCrowded } = this.#options.backlog
    if (delayed >= limits.queueDelayedMax) return false
    if (ready === 0) return size < limits.groupBlockedMax
    return size < (isCrowded ? limits.queueCrowdedMax : limits.groupBacklogMax)
  }

  /**
   * Returns the name of the limit that is holding up delivery, or undefined if there is no such limit. Rejects if
   * reading the log fails. A limit is holding up delivery if all of these conditions are true:
   * - The backlog is full.
   * - No record in the backlog is ready.
   * - The log has a deliverable record at or after `offset`.
   */
  async stoppedAt(offset: number): Promise<StoppedAt | undefined> {
    const { backlog, clock, log, isOurs } = this.#options
    if (this.hasRoom || backlog.ready > 0) return undefined
    if (this.#behind.from !== offset) this.#behind = { from: offset, to: offset, readyAt: Number.POSITIVE_INFINITY }
    const behind = this.#behind
    while (behind.readyAt > clock.now()) {
      const pause = clock.breathe()
      if (pause !== undefined) await pause
      const at = await log.at(behind.to)
      if (at === undefined) return undefined
      behind.to = at.nextOffset
      if ('damaged' in at) continue
      for (const { slot, key, notBefore } of this.#open.of(at.batch))
        if (isOurs(slot) && (key === undefined || !backlog.hasLane(laneOf(key))))
          behind.readyAt = Math.min(behind.readyAt, notBefore)
    }
    return backlog.delayed < limits.queueDelayedMax ? 'groupBlockedMax' : 'queueDelayedMax'
  }
}
