/**
 * Computes a group's lag, which is the number of unacknowledged records in the log. Expired records and duplicates are
 * not counted.
 */
import type { FeedId } from '../../../base/types.ts'
import type { OpenRecords, OpenRecordsOptions } from './open-records.ts'

export interface LagOptions extends Pick<OpenRecordsOptions, 'log' | 'clock' | 'slots'> {
  /**
   * Whether the record was delivered and its visibility timeout is still running. Undefined if this peer cannot know.
   */
  isInFlight?(slot: number, feed: FeedId, index: number): boolean | undefined
}

export interface Tally {
  /** The number of records that are not due yet, because their sender set a delay. */
  delayed: number
  delayedDuplicates: number
  inFlight: number
  perhapsInFlight: number
}

export const emptyTally: Readonly<Tally> = { delayed: 0, delayedDuplicates: 0, inFlight: 0, perhapsInFlight: 0 }

export class Lag {
  readonly #options: LagOptions
  readonly #open: OpenRecords
  /**
   * All records before this offset are known to be acknowledged, so the next computation of the lag can skip them. The
   * group's low watermark serves the same purpose, but does not advance while the group has no consumers.
   */
  #countedTo = 0
  #tally = emptyTally

  constructor(options: LagOptions, open: OpenRecords) {
    this.#options = options
    this.#open = open
  }

  rewind(): void {
    this.#countedTo = 0
  }

  get delayed(): number {
    return this.#tally.delayed
  }

  get tally(): Tally {
    return this.#tally
  }

  async bySlot(low: number): Promise<number[]> {
    const { log, clock, slots, isInFlight } = this.#options
    const lags = new Array<number>(slots.count).fill(0)
    const { rewinds } = this.#open
    const filter = this.#open.newFilter()
    const tally = { ...emptyTally }
    let isDone = true
    for (let offset = Math.max(low, this.#countedTo, await this.#open.firstOffset()); ; ) {
      const pause = clock.breathe()
      if (pause !== undefined) await pause
      const at = await log.at(offset)
      if (at === undefined) {
        this.#tally = tally
        return lags
      }
      offset = at.nextOffset
      const open = 'damaged' in at ? undefined : this.#open.of(at.batch, filter)
      isDone &&= open?.length === 0 && this.#open.rewinds === rewinds
      if (isDone) this.#countedTo = offset
      if ('damaged' in at) continue
      const { feed, fields: head } = at.batch.head
      for (const { slot, i, isDelayed, isExpired, isDuplicate } of open ?? []) {
        if (isDuplicate && isDelayed) tally.delayedDuplicates++
        if (isExpired || isDuplicate) continue
        lags[slot] = (lags[slot] ?? 0) + 1
        const isOut = !isDelayed && isInFlight !== undefined && isInFlight(slot, feed, head.firstIndex + i)
        if (isDelayed) tally.delayed++
        else if (isOut) tally.inFlight++
        else if (isOut === undefined) tally.perhapsInFlight++
      }
    }
  }
}
