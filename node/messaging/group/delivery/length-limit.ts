/**
 * Keeps a queue within `maxLength` and `maxBytes`. Each member counts the waiting records of the whole queue, and works
 * out which of the oldest records must go. The member then drops only those in its own slots. Members need no
 * coordination, because each has the whole log.
 */
import { limits } from '../../../base/limits.ts'
import type { Clock } from '../../../base/ports.ts'
import { operatingErrors } from '../../../base/tasks.ts'
import type { FeedId, GroupSettings } from '../../../base/types.ts'
import type { TopicLog } from '../../../storage/store/topic-log.ts'

export interface WaitingRecord {
  feed: FeedId
  index: number
  bytes: number
}

export interface LengthLimitOptions {
  clock: Clock
  /** The group's settings, which may change at any time. */
  settings: Readonly<Pick<GroupSettings, 'maxLength' | 'maxBytes' | 'overflow'>>
  log: Pick<TopicLog, 'endOffset' | 'onChange'>
  /**
   * Yields the records that are known to be waiting, in log order and in chunks. A record that may be in flight is
   * skipped, and `onOut` is called for it.
   */
  waiting(onOut?: (isHere: boolean) => void): AsyncIterable<WaitingRecord[]>
  /** Drops the given records if they are in our slots. */
  drop(records: readonly WaitingRecord[]): void
}

export class LengthLimit {
  readonly #options: LengthLimitOptions
  readonly #off: () => void
  #length = 0
  #bytes = 0
  /** The number of records that were in flight when the queue was last measured. They may be requeued. */
  #out = 0
  /** `end` is the log's end offset when the queue was last measured. `againAt` is when we may measure again. */
  #measured = { end: -1, againAt: Number.NEGATIVE_INFINITY }
  /** The checks that have found too many records since the log last grew. */
  #retries = 0
  #isChecking = false
  #again = false
  #closed = false

  constructor(options: LengthLimitOptions) {
    this.#options = options
    this.#off = options.log.onChange(() => this.check())
  }

  /**
   * Schedules a check of the queue's length. The check drops the oldest records if the queue is over its limit. There
   * is a pause after each check, so that the peer spends at most 20% of its time on counting records.
   */
  check(): void {
    const { maxLength = 0, maxBytes = 0, overflow } = this.#options.settings
    this.#again = (maxLength > 0 || maxBytes > 0) && overflow !== 'reject-publish'
    if (this.#isChecking || !this.#again) return
    this.#isChecking = true
    // Ignore a disk error, because the next change of the log triggers another check.
    void this.#checkAll()
      .catch(this.#options.clock.tasks.reporting('limit the length of a queue', operatingErrors))
      .finally(() => {
        this.#isChecking = false
      })
  }

  /**
   * Whether the queue has room for `count` more records of this total size. Rejects if reading the log fails.
   *
   * `countReady` asks the other peers how many records are waiting. Our own count can be too low, because we may not
   * know that another member has requeued a record.
   */
  async hasRoom(bytes: number, countReady?: () => Promise<number>, count = 1): Promise<boolean> {
    const { clock, log, settings } = this.#options
    const { end, againAt } = this.#measured
    const { maxBytes = 0 } = settings
    // `lengthMax` is the length that the queue would have if no record had been consumed since the last measurement. If
    // even that length is below the limit, skip the measurement.
    const lengthMax = this.#length + log.endOffset - end + (clock.now() < againAt ? 0 : this.#out)
    if (maxBytes === 0 && end >= 0 && !this.#isFull(lengthMax + count - 1)) return true
    const fits = () => !this.#isFull(this.#length + count - 1) && (maxBytes === 0 || this.#bytes + bytes <= maxBytes)
    const isCheap = this.#length + this.#out <= limits.queueShortLength
    if (clock.now() >= againAt || isCheap || fits()) await this.#measure(countReady)
    return fits()
  }

  /** Discards the last measurement, so that the emptied queue does not go on refusing records. */
  onPurged(): void {
    this.#measured = { end: -1, againAt: Number.NEGATIVE_INFINITY }
  }

  close(): void {
    this.#closed = true
    this.#off()
  }

  #isFull(length: number): boolean {
    const { maxLength = 0, maxBytes = 0 } = this.#options.settings
    return (maxLength > 0 && length >= maxLength) || (maxBytes > 0 && this.#bytes >= maxBytes)
  }

  async #checkAll(): Promise<void> {
    const { clock } = this.#options
    while (this.#again && !this.#closed) {
      this.#again = false
      await this.#measure()
      // A member that has just joined, or has not read the records yet, drops nothing. So look again.
      if ((await this.#dropOldest()) && this.#retries++ < limits.queueLengthRetries) this.#again = true
      const pauseMs = Math.max(limits.queueLengthMs, this.#measured.againAt - clock.now())
      await clock.tasks.sleep(pauseMs)
    }
  }

  async #measure(countReady?: () => Promise<number>): Promise<void> {
    const { clock, log, waiting } = this.#options
    const { endOffset: end } = log
    const began = clock.now()
    let [length, bytes, out, outElsewhere] = [0, 0, 0, 0]
    const onOut = (isHere: boolean) => {
      out++
      if (!isHere) outElsewhere++
    }
    for await (const records of waiting(onOut)) {
      length += records.length
      for (const record of records) bytes += record.bytes
    }
    const { maxLength = 0 } = this.#options.settings
    if (countReady !== undefined && length < maxLength && length + outElsewhere >= maxLength)
      length = Math.max(length, await countReady())
    this.#length = length
    this.#bytes = bytes
    this.#out = out
    const now = clock.now()
    if (end !== this.#measured.end) this.#retries = 0
    this.#measured = { end, againAt: now + 4 * (now - began) }
  }

  /** Resolves with false if the queue is within its limits. */
  async #dropOldest(): Promise<boolean> {
    const { settings, waiting, drop } = this.#options
    const { maxLength = 0, maxBytes = 0 } = settings
    let excess = maxLength > 0 ? this.#length - maxLength : 0
    let excessBytes = maxBytes > 0 ? this.#bytes - maxBytes : 0
    if (excess <= 0 && excessBytes <= 0) return false
    for await (const records of waiting()) {
      const end = records.findIndex(({ bytes }) => {
        if (excess <= 0 && excessBytes <= 0) return true
        excess--
        excessBytes -= bytes
        return false
      })
      drop(end < 0 ? records : records.slice(0, end))
      if (end >= 0) break
    }
    return true
  }
}
