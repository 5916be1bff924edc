/**
 * Writes three types of control message about individual records:
 * - `had` names a record that two members may have delivered.
 * - `wait` says that a record must not be redelivered for some time.
 * - `unused` withdraws a delivery attempt that was announced but never reached an application.
 */
import { limits } from '../../../base/limits.ts'
import { operatingErrors } from '../../../base/tasks.ts'
import type { FeedId } from '../../../base/types.ts'
import type { ControlLog } from '../journal/control-log.ts'
import type { GroupState } from '../journal/group-state.ts'
import type { InFlightMessage, UnusedMessage, WaitMessage } from '../journal/message.ts'
import type { Delivery, UnusedAttempt } from './delivery.ts'

export class RecordReports {
  readonly #state: GroupState
  readonly #controlLog: ControlLog
  readonly #doubleDeliveries: InFlightMessage['records'] = []
  readonly #delays: WaitMessage['records'] = []
  #delaysReplicated = Promise.withResolvers<void>()

  constructor(state: GroupState, controlLog: ControlLog) {
    this.#state = state
    this.#controlLog = controlLog
  }

  addDoubleDelivery(slot: number, feed: FeedId, index: number): void {
    this.#doubleDeliveries.push([slot, feed, index])
  }

  /**
   * Notes that a record must not be redelivered for `ms` milliseconds. The next call to `write` announces this delay to
   * the other members. The result has two fields:
   * - `isFirst` is true if no other delay is waiting to be announced.
   * - `replicated` resolves when the announcement has been written.
   */
  addDelay({ slot, feed, index }: Delivery, ms: number): { isFirst: boolean; replicated: Promise<void> } {
    return { isFirst: this.#delays.push([slot, feed, index, ms]) === 1, replicated: this.#delaysReplicated.promise }
  }

  onSeek(): void {
    this.#delays.length = 0
    this.#endDelays()
  }

  /**
   * Writes the pending double deliveries and redelivery delays to the control topic. Call this before writing a
   * heartbeat that releases slots, because the next holder of those slots needs this information.
   */
  write(): void {
    const { era } = this.#state
    while (this.#doubleDeliveries.length > 0)
      this.#controlLog.post({
        type: 'had',
        records: this.#doubleDeliveries.splice(0, limits.groupWorkMax),
        ...(era && { era }),
      })
    if (this.#delays.length === 0) return
    const written: Promise<unknown>[] = []
    while (this.#delays.length > 0) {
      const records = this.#delays.splice(0, limits.groupWorkMax)
      written.push(this.#controlLog.replicate({ type: 'wait', records, ...(era && { era }) }))
    }
    this.#endDelays(Promise.all(written))
  }

  /**
   * Notifies the callers of `addDelay` when the write of their delays has finished. A failed write is not reported as
   * an error, because this member still enforces the delays itself for as long as it runs.
   */
  #endDelays(written?: Promise<unknown>): void {
    const { resolve } = this.#delaysReplicated
    this.#delaysReplicated = Promise.withResolvers()
    resolve(written?.then(() => undefined, this.#controlLog.tasks.reporting('announce delays', operatingErrors)))
  }

  /**
   * Withdraws delivery attempts that were announced but never reached an application. Call this before writing the
   * heartbeat that releases their slots, and before giving borrowed records back.
   */
  writeUnused(attempts: readonly UnusedAttempt[]): void {
    const { era, progress } = this.#state
    const all = attempts.map(
      ({ slot, feed, index, attempt, announcedAttempt = 0 }): UnusedMessage['records'][number] => {
        const announced = Math.max(announcedAttempt, progress.announcedAttempts(slot, feed, index))
        return [slot, feed, index, announced - attempt + 1]
      },
    )
    const announced = all.filter(([, feed, index, times]) => times > progress.unusedAttempts(feed, index))
    for (let at = 0; at < announced.length; at += limits.groupWorkMax) {
      const records = announced.slice(at, at + limits.groupWorkMax)
      const message: UnusedMessage = { type: 'unused', records, ...(era && { era }) }
      this.#state.onUnused(message)
      this.#controlLog.post(message)
    }
  }
}
