/** Reads a log in order, and passes its records on in slices that are small enough for one turn of the event loop. */
import { limits } from '../../base/limits.ts'
import type { Clock } from '../../base/ports.ts'
import type { TopicLog } from '../../storage/store/topic-log.ts'
import { type Opened, openBatch, recordsOf } from '../topic/message.ts'
import { topicPrefixes } from './parts.ts'

/** The records of a batch from index `from` up to `to`, which is exclusive. */
export interface Slice extends Opened {
  readonly from: number
  readonly to: number
  /** The work of reading the slice, in records. A slice that is full, by records or by bytes, costs `deliveredMax`. */
  readonly cost: number
}

const retryMs = 1_000

/** The cost of reading a slice, in records. */
const sliceCost = 10

/**
 * Lets other work run between slices, but only after a fixed amount of reading. On a busy peer, every turn of the event
 * loop is over its time at once, and a reader that read one small batch in each turn would never catch up.
 */
export class Pace {
  readonly #clock: Clock
  #cost = 0

  constructor(clock: Clock) {
    this.#clock = clock
  }

  after(slice: Slice | undefined): Promise<void> | undefined {
    this.#cost += sliceCost + (slice?.cost ?? 0)
    if (this.#cost < limits.deliveredMax) return undefined
    this.#cost = 0
    return this.#clock.breathe()
  }
}

export class LogFollower {
  /** Makes the slices smaller, for readers whose work grows with the size of a message. */
  sliceBytesMax = Number.POSITIVE_INFINITY
  /** The offset of the next record to read. */
  offset: number
  /** True while the next record is damaged or unreadable, so that all later records are unknown. */
  isBlocked = false
  readonly log: TopicLog
  readonly #clock: Clock
  readonly #onSlice: (slice: Slice) => void
  readonly #unlisten: () => void
  #waiting: { end: number; resolve(): void }[] = []
  #isReading = false
  #isChanged = false
  #isClosed = false

  constructor(log: TopicLog, clock: Clock, offset: number, onSlice: (slice: Slice) => void) {
    this.log = log
    this.offset = offset
    this.#clock = clock
    this.#onSlice = onSlice
    this.#unlisten = log.onChange(() => this.#wake())
    this.#wake()
  }

  /** Resolves when all records that the log has now were passed on, or when a damaged record blocks the follower. */
  caughtUp(): Promise<void> {
    if (!this.#isReading && this.offset < this.log.endOffset) this.#wake()
    if (!this.#isReading) return Promise.resolve()
    return new Promise((resolve) => this.#waiting.push({ end: this.log.endOffset, resolve }))
  }

  close(): void {
    this.#isClosed = true
    this.#unlisten()
  }

  #wake(): void {
    this.#isChanged = true
    if (this.#isReading || this.#isClosed) return
    this.#isReading = true
    this.#read().catch(this.#clock.tasks.reporting('follow the subjects'))
  }

  async #read(): Promise<void> {
    const pace = new Pace(this.#clock)
    while (!this.#isClosed) {
      this.#isChanged = false
      const step = await readSlice(this.log, this.offset, this.sliceBytesMax)
      if (this.#isClosed) break
      this.isBlocked = step === 'failed'
      if (this.isBlocked) this.#clock.after(retryMs, () => this.#wake())
      if (typeof step === 'string') {
        if (this.#isChanged) continue
        break
      }
      if (step.slice !== undefined) this.#onSlice(step.slice)
      this.offset = step.next
      if (this.#waiting.length > 0) this.#release(step.next)
      await pace.after(step.slice)
    }
    this.#isReading = false
    this.#release(Number.POSITIVE_INFINITY)
  }

  #release(offset: number): void {
    for (const { end, resolve } of this.#waiting) if (end <= offset) resolve()
    this.#waiting = this.#waiting.filter(({ end }) => end > offset)
  }
}

/**
 * Reads the next records from `offset` on. `slice` is undefined if their batch is malformed. The result is `failed` if
 * the disk failed, or if the records are damaged and wait for a repair.
 */
export async function readSlice(
  log: TopicLog,
  offset: number,
  bytesMax = Number.POSITIVE_INFINITY,
): Promise<{ slice: Slice | undefined; next: number } | 'end' | 'failed'> {
  // Callers treat any failure like damage: they try again, and a client that waits gets `ReadTimeout`.
  const found = await log.at(Math.max(offset, log.startOffset)).catch(() => 'failed' as const)
  if (found === undefined) return 'end'
  if (found === 'failed' || 'damaged' in found) return 'failed'
  // Sessions have one reader, so their batches would only crowd other batches out of the shared cache.
  const records = log.topic.startsWith(topicPrefixes.sessions) ? openBatch(found.batch) : recordsOf(found.batch)
  if (records === undefined) return { slice: undefined, next: found.nextOffset }
  const from = Math.max(0, offset - found.offset)
  const { head } = found.batch
  const fitting = Math.min(limits.deliveredMax, Math.ceil((bytesMax * records.count) / head.fields.rawBytes))
  const to = Math.min(records.count, from + fitting)
  const cost = ((to - from) * limits.deliveredMax) / fitting
  return { slice: { head, records, offset: found.offset, from, to, cost }, next: found.offset + to }
}
