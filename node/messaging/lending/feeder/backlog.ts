/** Counts the records that a group wants, and to which its feeder has not given offsets yet. */

import { Serial } from '../../../base/async.ts'
import type { Clock } from '../../../base/ports.ts'
import type { FeedId } from '../../../base/types/common.ts'
import { getOrAdd } from '../../../base/wire/maps.ts'
import type { TopicLog } from '../../../storage/store/topic-log.ts'
import { recordsOf } from '../../topic/message.ts'
import type { References } from './references.ts'
import type { Wanted } from './wanted.ts'

/** The batches of a feed from its mark up to `seq` have `wanted` records for the group. */
interface Tally {
  seq: number
  next: number | undefined
  wanted: number
}

export class Backlog {
  readonly #log: TopicLog
  readonly #references: References
  readonly #wanted: Wanted
  readonly #clock: Clock
  readonly #tallies = new Map<FeedId, Tally>()
  readonly #passes = new Serial()

  constructor(log: TopicLog, references: References, wanted: Wanted, clock: Clock) {
    this.#log = log
    this.#references = references
    this.#wanted = wanted
    this.#clock = clock
  }

  /** The count. It takes each record that `update` has not read as wanted. */
  get count(): { records: number; isEstimate: boolean } {
    let counted = 0
    let unread = 0
    for (const [feed, { last, nextIndex }] of this.#log.feeds) {
      const { seq, next = 0, wanted } = this.#tallyOf(feed)
      counted += wanted
      if (seq < last) unread += nextIndex - next
    }
    return { records: counted + Math.min(unread, this.#log.records), isEstimate: unread > 0 }
  }

  /** Reads each batch once, so a later call reads only the new batches. */
  update(isCurrent: () => boolean): Promise<void> {
    return this.#passes.share(async () => {
      for (const [feed, { last }] of [...this.#log.feeds])
        while (isCurrent() && this.#tallyOf(feed).seq < last) await this.#readNext(feed)
    })
  }

  /** Call this when the feeder has passed a batch, and has found `wanted` records in it. */
  onPassed(feed: FeedId, seq: number, wanted: number): void {
    const tally = this.#tallies.get(feed)
    if (tally === undefined || tally.seq <= seq) this.forget(feed)
    else tally.wanted = Math.max(0, tally.wanted - wanted)
  }

  forget(feed?: FeedId): void {
    if (feed === undefined) this.#tallies.clear()
    else this.#tallies.delete(feed)
  }

  #tallyOf(feed: FeedId): Tally {
    return getOrAdd(this.#tallies, feed, () => {
      const mark = this.#references.markOf(feed)
      return { seq: mark?.seq ?? 0, next: mark?.next, wanted: 0 }
    })
  }

  async #readNext(feed: FeedId): Promise<void> {
    const tally = this.#tallyOf(feed)
    const seq = Math.max(tally.seq + 1, this.#log.firstFrom(feed, tally.seq + 1))
    await this.#clock.breathe()
    const head = await this.#log.head(feed, seq)
    const batch = head && this.#wanted.mayBeIn(head) ? await this.#log.read(feed, seq) : undefined
    const records = batch && recordsOf(batch)
    if (head !== undefined && records !== undefined) this.#wanted.each(head, records, () => tally.wanted++)
    if (head !== undefined) tally.next = head.fields.firstIndex + head.fields.count
    tally.seq = seq
  }
}
