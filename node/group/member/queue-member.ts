import { limits } from '../../limits.ts'
import type { LoadedRecord } from '../delivery/delivery.ts'
import { emptyTally } from '../delivery/lag.ts'
import type { SlotRecord } from '../delivery/reader.ts'
import type { SendAttributes } from '../delivery/send-attributes.ts'
import type { BorrowedRecords } from '../lending/borrowed-records.ts'
import type { Counts } from '../lending/work-sharing.ts'

import type { RecordPlace } from '../member.ts'
import type { MemberCore } from './core.ts'

/** The estimated time from when a member takes over a slot until it offers the slot's records for lending. */
const handOverMs = 4 * limits.groupStockMs

export class QueueMember {
  readonly #core: MemberCore

  constructor(core: MemberCore) {
    this.#core = core
  }

  /**
   * Returns the numbers of in-flight and delayed records, as the members report them. If the queue has no members, the
   * number of delayed records comes from the log instead, as counted by the last call of `Member.status`.
   */
  counts(): Counts {
    const { clock, roster, sharing } = this.#core
    const counts = sharing.sum(roster.active(clock.now()))
    return this.#core.member.hasMembers ? counts : { ...counts, delayed: this.#core.opened?.reader.tally.delayed ?? 0 }
  }

  /**
   * Returns the numbers of in-flight and delayed records for the queue's statistics. Call `Member.status` first, which
   * counts the records in the log (`tally`). That count is used to correct the numbers that the members report.
   *
   * With the setting `keepInFlight`, the count also says how many records are certainly in flight, and how many may be.
   * The reported number of in-flight records is then clamped to that range.
   */
  shares(): Counts {
    const { out, delayed } = this.counts()
    const tally = this.#core.opened?.reader.tally ?? emptyTally
    if (this.#core.options.settings.keepInFlight)
      return {
        out: Math.max(tally.inFlight, Math.min(out, tally.inFlight + tally.perhapsInFlight)),
        delayed: tally.delayed,
      }
    return { out, delayed: this.#core.member.hasMembers ? Math.max(0, delayed - tally.delayedDuplicates) : delayed }
  }

  firstSent(key: string | undefined, sent: SendAttributes): Pick<RecordPlace, 'feed' | 'index'> | undefined {
    return this.#core.opened?.reader.firstSent(key, sent)
  }

  /**
   * The number of records in flight on all members. Unlike `counts`, this does not check which members are live, so it
   * is cheap enough to read on each `receive()` call.
   */
  get inFlight(): number {
    return this.#core.sharing.inFlight
  }

  /**
   * Waits until the pending acknowledgements are written. Then resolves with the number of records that applications on
   * this peer still have in flight.
   */
  async unsettledHere(): Promise<number> {
    await this.#core.opened?.deliveryLog.written()
    return (this.#core.opened?.dispatcher.inFlightHere ?? 0) + (this.#core.sharing.borrowed?.inFlight.length ?? 0)
  }

  /**
   * Resolves when the other members have had time to offer their records, or when `isOver` returns true. Rejects if the
   * group cannot be opened.
   */
  async othersOffered(isOver: () => boolean): Promise<void> {
    await this.#core.member.level()
    if (!isOver()) await this.#core.opened?.emptyCheck?.settled(isOver)
    // Records may have been requeued in our own slots in the meantime. The dispatcher handles such records just before
    // each write of `deliveryLog`, so wait for that moment.
    await this.#core.opened?.deliveryLog.contributed()
  }

  /**
   * Purges the queue. If `keepInFlight` is true, records that have been delivered are kept. The result has three
   * fields:
   * - `removed` is the number of purged records.
   * - `left` is the number of kept records that other members delivered or borrowed. Some of them may be waiting for
   *   redelivery by now.
   * - `end` is the offset up to which the queue was purged.
   */
  async purge(keepInFlight = false): Promise<{ removed: number; left: number; end: number }> {
    const { roster, state, backlog, controlLog } = this.#core
    // Fetch the latest records from friends first. A record that reached this peer only after the purge would stay in
    // the queue.
    await this.#core.member.level()
    const { lag } = await this.#core.member.status()
    const elsewhere = keepInFlight ? await this.#deliveredElsewhere() : []
    const own = keepInFlight ? backlog.deliveries().filter((each) => backlog.isInFlight(each)) : []
    const kept = [...elsewhere, ...own]
    const left = keepInFlight ? kept.length - (this.#core.opened?.dispatcher.inFlightHere ?? 0) : 0
    const end = this.#core.opened?.log.endOffset ?? 0
    const feeds = this.#core.opened?.reader.markAllDone(kept) ?? []
    this.#core.opened?.dispatcher.removeDone()
    // The purge frees the deduplication ids of the purged records for reuse, and every member must know that. So wait
    // until all friends have the new snapshot.
    for (const sum of state.snapshotParts(roster, feeds)) await controlLog.replicate(sum, Number.POSITIVE_INFINITY)
    return { removed: Math.max(0, lag - kept.length), left, end }
  }

  async #deliveredElsewhere(): Promise<SlotRecord[]> {
    const found: SlotRecord[] = []
    const { progress } = this.#core.state
    for await (const record of this.#core.opened?.reader.openRecords(0) ?? []) {
      const { slot, feed, index } = record
      if (!this.#core.backlog.has(feed, index) && progress.attempts(slot, feed, index) > 0) found.push(record)
    }
    return found
  }

  /**
   * Whether records are waiting here for a consumer while another member could process them. Another member qualifies
   * only if it has been delivering records continuously since the time `since`.
   */
  holdsUpRecords(since: number): boolean {
    const { clock, roster, backlog, sharing } = this.#core
    return backlog.ready > 0 && sharing.isBusyElsewhere(since, roster.active(clock.now()))
  }

  borrow(max: number, runs = false): Promise<LoadedRecord[]> | undefined {
    const { options, clock, roster, sharing } = this.#core
    if (options.attributesOf === undefined || !this.#core.isHeard) return undefined
    const borrowing = sharing.borrow(max, roster.active(clock.now()), runs)
    if (!this.#isAttended) return borrowing
    return borrowing?.then((lent) => {
      // If nothing was lent, the other member may have only a placeholder consumer (see attendant.ts). Such a member
      // hands its slots over to us as soon as we join, so assume that a handover has begun.
      if (lent.length === 0) this.#core.handedOverAt = clock.now()
      return lent
    })
  }

  get recordBytesMax(): number {
    return this.#core.opened?.reader.recordBytesMax ?? 0
  }

  /**
   * Takes prefetched records away from consumers that have reached their concurrency limit, and requeues those records.
   */
  releasePrefetched(): void {
    this.#core.consumers.releasePrefetched()
  }

  get borrowed(): BorrowedRecords | undefined {
    return this.#core.sharing.borrowed
  }

  /**
   * Whether slots are being handed over to or from this member. The result is valid only while a local `receive()` call
   * is waiting. Such a call normally takes every ready record, so a record that stays ready must belong to a slot that
   * we are handing over.
   */
  get isHandingOver(): boolean {
    return this.#core.backlog.ready > 0 || this.#core.clock.now() - this.#core.handedOverAt < handOverMs
  }

  /**
   * Joins the group with a placeholder consumer if the queue has no other member. Only members remove records that have
   * expired or exceed the length limit. Does nothing if the queue does not need those records removed on time.
   */
  attend(): void {
    if (this.#isAttended) this.#core.attendant.attend()
  }

  get #isAttended(): boolean {
    const { keepDropped, maxLength, maxBytes } = this.#core.options.settings
    return Boolean(keepDropped || maxLength || maxBytes)
  }

  /** Resolves when all records that this member is moving to the dead letters have been stored there. */
  deadLettersSent(): Promise<void> {
    return this.#core.settlements.deadLettersSent()
  }

  /** Whether the length limit allows one more record of the size `bytes`. Rejects if the group cannot be opened. */
  async hasRoom(bytes: number, countReady?: () => Promise<number>): Promise<boolean> {
    await this.#core.member.open()
    return this.#core.opened?.lengthLimit?.hasRoom(bytes, countReady) ?? true
  }
}
