/** Waits before an empty answer until other members had time to offer records. An empty queue costs no message. */
import type { SteadyClock } from '../../feed/steady.ts'
import { limits } from '../../limits.ts'
import type { TopicLog } from '../../store/topic-log.ts'
import type { FeedId } from '../../types.ts'

/** The holder may get the record later than we do, or take its slot over just now. */
const recentMs = 10 * limits.groupStockMs
const pollMs = 5

export interface UnofferedRecord {
  slot: number
  feed: FeedId
  index: number
  /** How often it was delivered before it came back, if that was told. */
  attempts?: number
}

export interface EmptyCheckOptions {
  log: TopicLog
  clock: SteadyClock
  open(from: number): AsyncIterable<UnofferedRecord>
  returned(since: number): Iterable<UnofferedRecord>
  /** The next record of each key. Undefined if keys are not kept in order, or this peer holds all slots. */
  firstOfKeys(): AsyncIterable<UnofferedRecord> | undefined
  /** Whether it is known that no receiver has the record. */
  isBack(record: UnofferedRecord): boolean
  attemptsOf(record: UnofferedRecord): number
  /** Whether another member holds its slot and is not known to have delivered it since. */
  isUnoffered(record: UnofferedRecord): boolean
}

export class EmptyCheck {
  readonly #options: EmptyCheckOptions
  readonly #off: () => void
  /** Each mark: records from `offset` on came then or later. Two, so that one is always old enough. */
  #marks: { at: number; offset: number }[] = []
  #end: number
  #doneAt = Number.NEGATIVE_INFINITY

  constructor(options: EmptyCheckOptions) {
    this.#options = options
    this.#end = options.log.endOffset
    this.#off = options.log.onChange(() => this.#onChange())
  }

  /** Resolves when each recent record was delivered, done or offered, or when `isOver`. */
  async settled(isOver: () => boolean): Promise<void> {
    const { clock, open, returned, firstOfKeys, isBack, attemptsOf, isUnoffered } = this.#options
    const end = clock.now() + recentMs
    const isFreed = this.#doneAt > clock.now() - recentMs
    const wait = async (record: UnofferedRecord, hasReturned = isBack(record)) => {
      const awaited = { ...record, attempts: record.attempts ?? (hasReturned ? attemptsOf(record) : 0) }
      while (!isOver() && clock.now() < end && isUnoffered(awaited)) await this.#moment()
    }
    for (const record of returned(clock.now() - recentMs)) await wait(record, true)
    const [first] = this.#recentMarks()
    for (const records of [isFreed ? firstOfKeys() : undefined, first && open(first.offset)])
      for await (const record of records ?? []) {
        if (isOver() || clock.now() >= end) return
        await wait(record)
      }
  }

  /** A record is done, so the next one of its key may be delivered. */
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

  /** The records of a mark came within `recentMs` after it. */
  #recentMarks(): { at: number; offset: number }[] {
    const since = this.#options.clock.now() - 2 * recentMs
    return this.#marks.filter(({ at }) => at > since)
  }

  #moment(): Promise<void> {
    return new Promise((resolve) => {
      this.#options.clock.after(pollMs, resolve)
    })
  }
}
