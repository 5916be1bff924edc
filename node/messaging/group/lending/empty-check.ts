/**
 * Makes `receive()` wait briefly before it reports that the queue is empty. Other members may have ready records, and
 * need time to offer them to us as a loan. The check sends no requests, so polling an empty queue causes no network
 * traffic.
 */

import { sleep } from '../../../base/async.ts'
import { limits } from '../../../base/limits.ts'
import type { FeedId } from '../../../base/types.ts'
import type { SteadyClock } from '../../../storage/feed/steady.ts'
import type { TopicLog } from '../../../storage/store/topic-log.ts'

/**
 * When a record becomes ready in another member's slot, we wait this long for that member to offer the record as a
 * loan. The offer can be late for two reasons:
 * - The record may reach that member later than it reaches us.
 * - That member may still be taking over the record's slot.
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
   * Whether another member may still lend us the record. That is the case if we do not hold the record's slot, and the
   * record has been neither newly delivered nor acknowledged.
   */
  isUnoffered(record: UnofferedRecord): boolean
}

export class EmptyCheck {
  readonly #options: EmptyCheckOptions
  readonly #off: () => void
  /**
   * Checkpoints for finding the records that arrived recently. A checkpoint says that the records from `offset` onwards
   * arrived no earlier than the time `at`. There are at most two checkpoints, which are at least `recentMs` apart.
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
   * Gives other members time to lend us the records that have recently become ready in their slots. Resolves at the
   * first of these events:
   * - Each of those records has been delivered or acknowledged.
   * - `isOver` returns true.
   * - `recentMs` has passed.
   */
  async settled(isOver: () => boolean): Promise<void> {
    const { clock, open, returned, firstOfKeys, isBack, attemptsOf, isUnoffered } = this.#options
    const end = clock.now() + recentMs
    const isFreed = this.#doneAt > clock.now() - recentMs
    const wait = async (record: UnofferedRecord, hasReturned = isBack(record)) => {
      const awaited = { ...record, attempts: record.attempts ?? (hasReturned ? attemptsOf(record) : 0) }
      while (!isOver() && clock.now() < end && isUnoffered(awaited)) await sleep(this.#options.clock, pollMs)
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
   * Returns the checkpoints that cover the records of the last `recentMs`. A checkpoint covers the records that arrive
   * within `recentMs` after its creation. So a checkpoint stays relevant for `2 * recentMs`.
   */
  #recentMarks(): { at: number; offset: number }[] {
    const since = this.#options.clock.now() - 2 * recentMs
    return this.#marks.filter(({ at }) => at > since)
  }
}
