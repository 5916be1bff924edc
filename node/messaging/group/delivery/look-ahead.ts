/**
 * Finds the records of a queue that must not wait until a full backlog has room: those with a higher priority, and
 * those behind too many delayed records. It keeps only one position in the log for each priority.
 */
import { limits } from '../../../base/limits.ts'
import type { FeedId } from '../../../base/types.ts'
import { getOrAdd } from '../../../base/wire/maps.ts'
import type { StoredBatch } from '../../../storage/store/topic-log.ts'
import { recordsOf } from '../../topic/message.ts'
import type { FeedScan, ReaderOptions } from './reader.ts'
import type { SendAttributes } from './send-attributes.ts'
import { WakeTimer } from './wake-timer.ts'

/** Selects the records that one pass over the log adds to the backlog. */
export interface Pass {
  readonly scans: Map<FeedId, FeedScan>
  wants?(attributes: SendAttributes): boolean
}

/** The records of one priority lie between `first` and `end`. Those before `next` have been read. */
interface Level {
  readonly priority: number
  readonly first: number
  next: number
  end: number
  readonly scans: Pass['scans']
  /** The first batch with a delayed record that was passed over, and when to return to it. */
  skipped: { offset: number; at: number } | undefined
}

/** A delayed record is taken this long before it is due. The log is therefore read again at most twice in this time. */
const soonMs = 60_000

export class LookAhead {
  readonly #options: ReaderOptions
  readonly #take: (at: StoredBatch, pass: Pass) => void
  readonly #timer: WakeTimer
  readonly #levels = new Map<number, Level>()
  #surveyedTo = 0
  /** The feed of the last batch from which records were taken. */
  #feed: FeedId | undefined

  constructor(options: ReaderOptions, take: (at: StoredBatch, pass: Pass) => void, onDue: () => void) {
    this.#options = options
    this.#take = take
    this.#timer = new WakeTimer(options.clock, onDue)
  }

  /** Each acknowledgement out of turn can add a range to the progress, which must fit into a snapshot. */
  get hasRoom(): boolean {
    const { backlog, progress } = this.#options
    if (backlog.size >= limits.groupBlockedMax || backlog.delayed >= 2 * limits.queueDelayedMax) return false
    return this.#feed === undefined || progress.rangesOf(this.#feed) < limits.groupSumRanges
  }

  /** Whether the backlog lacks records that lie beyond the reader's `offset`. */
  isNeeded(offset: number): boolean {
    return this.#nextLevel(offset) !== undefined
  }

  /** Reads one batch beyond the reader's `offset`. Resolves with false if there is nothing to do. */
  async step(offset: number): Promise<boolean> {
    const { log } = this.#options
    const level = this.#nextLevel(offset)
    const from = Math.max(offset, level?.next ?? this.#surveyedTo)
    const at = await log.at(from)
    if (at === undefined) {
      if (level !== undefined) level.next = level.end
      return level !== undefined
    }
    if (level === undefined) this.#surveyedTo = at.nextOffset
    else level.next = at.nextOffset
    if ('damaged' in at) return true
    if (level === undefined) this.#survey(at)
    else {
      this.#feed = at.batch.head.feed
      this.#take(at, { scans: level.scans, wants: (attributes) => this.#wants(level, at.offset, attributes) })
    }
    return true
  }

  /** Call this when the member has new slots. */
  restart(): void {
    for (const [priority, level] of this.#levels)
      this.#levels.set(priority, { ...level, next: level.first, scans: new Map(), skipped: undefined })
  }

  close(): void {
    this.#timer.close()
  }

  #survey({ batch, offset, nextOffset }: StoredBatch): void {
    const records = recordsOf(batch)
    for (let i = 0, last = -1; records !== undefined && i < records.count; i++) {
      const priority = this.#options.attributesOf?.(records, i).priority ?? limits.queuePriority
      if (priority === last) continue
      last = priority
      const place = { first: offset, next: offset, end: offset }
      const level = getOrAdd(this.#levels, priority, () => ({
        priority,
        ...place,
        scans: new Map(),
        skipped: undefined,
      }))
      if (level.next >= level.end) level.next = offset
      level.end = nextOffset
    }
  }

  #wants(level: Level, offset: number, { priority = limits.queuePriority, notBefore = 0 }: SendAttributes): boolean {
    if (priority !== level.priority) return false
    if (notBefore < this.#options.clock.now() + soonMs) return true
    level.skipped ??= { offset, at: notBefore }
    level.skipped.at = Math.min(level.skipped.at, notBefore - soonMs / 2)
    return false
  }

  #nextLevel(offset: number): Level | undefined {
    const { backlog, clock } = this.#options
    let best: Level | undefined
    for (const level of this.#levels.values()) {
      const { skipped } = level
      if (skipped !== undefined && skipped.at > clock.now()) this.#timer.wakeAt(skipped.at)
      else if (skipped !== undefined) [level.next, level.skipped] = [skipped.offset, undefined]
      if (Math.max(level.next, offset) < level.end && level.priority > (best?.priority ?? -1)) best = level
    }
    return best && backlog.readyFrom(best.priority) < limits.groupBacklogMax / 2 && this.hasRoom ? best : undefined
  }
}
