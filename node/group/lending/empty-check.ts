/**
 * Delays the result "queue is empty" of a `receive()` call, so that other members have time to offer to lend us their
 * records. The check only waits and sends no requests, so polling an empty queue causes no network traffic.
 */
import type { SteadyClock } from '../../feed/steady.ts'
import { limits } from '../../limits.ts'
import type { TopicLog } from '../../store/topic-log.ts'
import type { FeedId } from '../../types.ts'

/**
 * How long we wait for another member to offer to lend a record that has just become ready. The offer can be late
 * because the record may be replicated to that member later than to us. That member may also still be taking over the
 * record's slot.
 */
const recentMs = 10 * limits.groupStockMs
const pollMs = 5

export interface UnofferedRecord {
  slot: number
  feed: FeedId
  index: number
  /** How often the record had been delivered when it was requeued. Undefined if we do not know that number. */
  attempts?: number
}

export interface EmptyCheckOptions {
  log: TopicLog
  clock: SteadyClock
  open(from: number): AsyncIterable<UnofferedRecord>
  returned(since: number): Iterable<UnofferedRecord>
  /**
   * For each key, yields the record that is next in line for delivery. Returns undefined if the queue does not order
   * records by key, or if this peer holds all slots.
   */
  firstOfKeys(): AsyncIterable<UnofferedRecord> | undefined
  /** Whether we know for certain that no receiver has the record in flight. */
  isBack(record: UnofferedRecord): boolean
  attemptsOf(record: UnofferedRecord): number
  /**
   * Whether we must keep waiting for another member to offer to lend the record. This is true if we do not hold the
   * record's slot, and we have seen neither a new delivery nor an acknowledgement of the record.
   */
  isUnoffered(record: UnofferedRecord): boolean
}

export class EmptyCheck {
  readonly #options: EmptyCheckOptions
  readonly #off: () => void
  /**
   * Checkpoints for finding the records that arrived recently. All records from `offset` onwards arrived at time `at`
   * or later. We add at most one checkpoint every `recentMs`, and keep at most two.
   */
  #marks: { at: number; offset: number }[] = []
  #end: number
  #doneAt = Number.NEGATIVE_INFINITY

  constructor(options: EmptyCheckOptions) {
    this.#options = options
    this.#end = options.log.endOffset
    this.#off = options.log.onChange(() => this.#onChange())
  }

  /**
   * Waits for other members to offer the records that have recently become ready. The wait for a record ends when the
   * record is delivered or acknowledged. The whole wait ends after `recentMs`, or as soon as `isOver` returns true.
   */
  async settled(isOver: () => boolean): Promise<void> {
    const { clock, open, returned, firstOfKeys, isBack, attemptsOf, isUnoffered } = this.#options
    const end = clock.now() + recentMs
    const isFreed = this.#doneAt > clock.now() - recentMs
    const wait = async (record: UnofferedRecord, hasReturned = isBack(record)) => {
      const awaited = { ...record, attempts: record.attempts ?? (hasReturned ? attemptsOf(record) : 0) }
      while (!isOver() && clock.now() < end && isUnoffered(awaited)) await this.#pollDelay()
    }
    for (const record of returned(clock.now() - recentMs)) await wait(record, true)
    const [first] = this.#recentMarks()
    for (const records of [isFreed ? firstOfKeys() : undefined, first && open(first.offset)])
      for await (const record of records ?? []) {
        if (isOver() || clock.now() >= end) return
        await wait(record)
      }
  }

  /** Call this when a record is acknowledged, because the next record of its key then becomes available. */
  onDone(): void {
    this.#doneAt = this.#options.clock.now()
  }

  close(): void {
    this.#off()
  }

  #onChange(): void {
    const { clock, log } = this.#options
    const now = clock.now()
    const last = this.#marks.at(-1)
    if (last === undefined || now - last.at >= recentMs)
      this.#marks = [...this.#recentMarks(), { at: now, offset: this.#end }]
    this.#end = log.endOffset
  }

  /**
   * Returns the checkpoints that may cover records from the last `recentMs`. A checkpoint covers the records that
   * arrive between `at` and `at + recentMs`. Its last record is therefore recent until `at + 2 * recentMs`.
   */
  #recentMarks(): { at: number; offset: number }[] {
    const since = this.#options.clock.now() - 2 * recentMs
    return this.#marks.filter(({ at }) => at > since)
  }

  #pollDelay(): Promise<void> {
    return new Promise((resolve) => {
      this.#options.clock.after(pollMs, resolve)
    })
  }
}
