/** Detects that retention removed records of our slots before they were delivered. */
import type { TopicLog } from '../../../storage/store/topic-log.ts'
import type { Slots } from '../membership/slots.ts'
import type { Backlog } from './backlog.ts'

export interface MissedRecordsOptions {
  log: TopicLog
  slots: Slots
  backlog: Backlog
  wallTime(): number
  isOurs(slot: number): boolean
}

export class MissedRecords {
  readonly #options: MissedRecordsOptions
  #hasMissed = false
  #readTo = 0
  #searchedTo = 0

  constructor(options: MissedRecordsOptions) {
    this.#options = options
  }

  onRead(nextOffset: number): void {
    this.#readTo = Math.max(this.#readTo, nextOffset)
  }

  /**
   * Checks whether retention has removed records that this member has not read yet. Call this before reading the log at
   * `offset`. Records before `low`, the low watermark, are ignored because they are all acknowledged.
   */
  beforeRead(offset: number, low: number): void {
    const { log, slots, isOurs } = this.#options
    const isNew = this.#readTo > 0 && offset >= this.#readTo
    if (!isNew || Math.max(offset, low) >= log.startOffset) return
    for (let slot = 0; slot < slots.count; slot++) this.#hasMissed ||= isOurs(slot)
  }

  hasMissed(): boolean {
    const { log, backlog, wallTime } = this.#options
    if (!this.#hasMissed && log.startOffset > this.#searchedTo) {
      this.#searchedTo = log.startOffset
      this.#hasMissed = backlog.waitsBefore(log.startOffset, wallTime())
    }
    return this.#hasMissed
  }
}
