import { closedError } from '../../../base/errors.ts'
import { limits } from '../../../base/limits.ts'
import type { PeerId } from '../../../base/types.ts'
import type { LoadedRecord } from '../delivery/delivery.ts'
import { emptyTally } from '../delivery/lag.ts'
import { Lingering } from '../delivery/lingering.ts'
import type { SlotRecord } from '../delivery/reader.ts'
import type { SendAttributes } from '../delivery/send-attributes.ts'
import type { BorrowedRecords } from '../lending/borrowed-records.ts'
import type { Counts } from '../lending/work-sharing.ts'
import type { RecordPlace } from '../member.ts'
import type { MemberCore } from './core.ts'
import { Remains } from './remains.ts'

/** The estimated time from when a member takes over a slot until it offers the slot's records for lending. */
const handOverMs = 4 * limits.groupStockMs

export class QueueMember {
  readonly #core: MemberCore
  #hasExpiring = false
  #lingering: Lingering | undefined

  constructor(core: MemberCore) {
    this.#core = core
  }

  /**
   * Returns how many records are in flight and how many are delayed, according to the members. If the queue has no
   * members, the number of delayed records is the one that `Member.status` last found in the log.
   */
  counts(): Counts {
    const { clock, roster, sharing } = this.#core
    const counts = sharing.sum(roster.active(clock.now()))
    return this.#core.member.hasMembers ? counts : { ...counts, delayed: this.#core.opened?.reader.tally.delayed ?? 0 }
  }

  /**
   * Returns how many records are in flight and how many are delayed, for the queue's statistics.
   *
   * Call `Member.status` first. That call scans the log and stores its totals in `tally`. The numbers that the members
   * report are then corrected with those totals.
   *
   * With the setting `keepInFlight`, the scan gives a minimum and a maximum for the number of in-flight records. The
   * result is clamped to that range.
   */
  shares(): Counts {
    const { out, delayed } = this.counts()
    const tally = this.#core.opened?.reader.tally ?? emptyTally
    if (this.#core.options.settings.keepInFlight)
      return {
        out: Math.max(tally.inFlight, Math.min(out, tally.inFlight + tally.perhapsInFlight)),
        delayed: tally.delayed,
      }
    // The members know only the delayed records that they have read.
    return { out, delayed: Math.max(tally.delayed, delayed - tally.delayedDuplicates) }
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
   * Resolves with the number of records that applications on this peer have in flight, once the acknowledgements of
   * all other records are written.
   */
  async unsettledHere(): Promise<number> {
    const { opened, sharing } = this.#core
    const unsettled = (opened?.dispatcher.inFlightHere ?? 0) + (sharing.borrowed?.inFlight.length ?? 0)
    await opened?.deliveryLog.written()
    return unsettled
  }

  /**
   * Resolves when the other members have had time to offer their records, or when `isOver` returns true. Rejects if the
   * group cannot be opened.
   */
  othersOffered(isOver: () => boolean): Promise<void> {
    const wait = () => this.#awaitOffers(isOver)
    return this.#core.opened?.dispatcher.promptly(wait) ?? wait()
  }

  async #awaitOffers(isOver: () => boolean): Promise<void> {
    await this.#core.member.level()
    if (!isOver()) await this.#core.opened?.emptyCheck?.settled(isOver)
    // Records in our own slots may have been requeued during the wait above. The dispatcher assigns such records just
    // before the next write of `deliveryLog`, so wait until then.
    await this.#core.opened?.deliveryLog.contributed()
  }

  /**
   * Purges the queue. If `keepInFlight` is true, the purge spares records that have been delivered. The result has
   * three fields:
   * - `removed` is the number of purged records.
   * - `left` is the number of spared records that other members delivered or borrowed. Some of those records may be
   *   waiting for redelivery by now.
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
    this.#core.opened?.lengthLimit?.onPurged()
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
   * Returns true if ready records are waiting on this member, while another member has been processing records
   * continuously since the time `since`. That other member evidently has an active consumer, which could process our
   * records too.
   */
  holdsUpRecords(since: number): boolean {
    const { clock, roster, backlog, sharing } = this.#core
    return backlog.ready > 0 && sharing.isBusyElsewhere(since, roster.active(clock.now()))
  }

  borrow(max: number, runs = false): Promise<LoadedRecord[]> | undefined {
    const { options, clock, roster, sharing } = this.#core
    if (options.attributesOf === undefined || !this.#core.isHeard || options.pacing?.isPaused()) return undefined
    if (this.#core.beating.isYielding) return undefined
    const borrowing = sharing.borrow(max, roster.active(clock.now()), runs)
    if (!this.#isAttended) return borrowing
    return borrowing?.then((lent) => {
      // The lender may have lent nothing because its only consumer is a placeholder (see attendant.ts). Such a lender
      // hands its slots over to us as soon as we join the group, so assume that a handover has begun.
      if (lent.length === 0) this.#core.handedOverAt = clock.now()
      return lent
    })
  }

  /** Whether this member has read a record that belongs to a message group. */
  get hasGroups(): boolean {
    return this.#core.hasGroups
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
   * is waiting. Such a call takes every ready record, except in a slot that we are giving up. A remaining ready record
   * therefore indicates a handover.
   */
  get isHandingOver(): boolean {
    return this.#core.backlog.ready > 0 || this.#core.clock.now() - this.#core.handedOverAt < handOverMs
  }

  /**
   * Makes sure that the queue's group has a member, because only members remove expired records and enforce the length
   * limit. If there is no other member, this peer joins with a placeholder consumer. Does nothing unless the queue has
   * a length limit or no space, or keeps dropped records as dead letters and has records that can be dropped.
   */
  attend(): void {
    const { maxReceives, maxLength, maxBytes } = this.#core.options.settings
    if (!this.#isAttended) return
    const canDrop = this.#hasExpiring || Boolean(maxReceives || maxLength || maxBytes)
    // Reading finds the records with an expiry. After a restart, nothing else would read the stored records.
    if (!canDrop) this.#core.opened?.reader.read()
    else this.#core.attendant.attend()
  }

  /** Called for a record with an expiry. Only the sender's peer attends at once, so that attendants do not clash. */
  onExpiring(sender: PeerId): void {
    if (this.#hasExpiring) return
    this.#hasExpiring = true
    if (sender === this.#core.parts.me) queueMicrotask(() => this.attend())
  }

  /** Call this just before the consumer of a gateway's client leaves. */
  beforeClientLeaves(): void {
    this.#lingering ??= new Lingering(this.#core)
    this.#lingering.beforeLeave()
  }

  get #isAttended(): boolean {
    const { options, parts } = this.#core
    const { keepDropped, maxLength, maxBytes } = options.settings
    const isFull = () => options.pacing !== undefined && parts.placement.isFull(options.topic)
    return Boolean(keepDropped || maxLength || maxBytes || isFull()) && !options.pacing?.hasMoved()
  }

  /** Whether any record was delivered and is not acknowledged. Unlike `counts`, this covers members that have left. */
  get hasDelivered(): boolean {
    const { progress } = this.#core.state
    return progress.state().attempts.some(([slot, feed, index]) => progress.attempts(slot, feed, index) > 0)
  }

  /** Call this when the expiry of the waiting records may have changed. */
  onRetention(): void {
    this.#core.backlog.recheckExpiries()
    this.#core.opened?.dispatcher.serve()
  }

  onResumed(): void {
    this.#core.opened?.dispatcher.serve()
    this.#core.consumers.onOffer()
  }

  /** Returns the messages from the offset `from` on. Throws `DamageError` or `PeerClosed`. */
  remains(from: number): Remains {
    const { opened, isClosed, failure } = this.#core
    if (opened === undefined || isClosed) throw failure ?? closedError()
    return new Remains(this.#core, opened, from)
  }

  /** Resolves when all records that this member is moving to the dead letters have been stored there. */
  deadLettersSent(): Promise<void> {
    return this.#core.settlements.deadLettersSent()
  }

  /** Whether the length limit allows `count` more records of `bytes` in all. Rejects if the group cannot be opened. */
  async hasRoom(bytes: number, countReady?: () => Promise<number>, count = 1): Promise<boolean> {
    await this.#core.member.open()
    // A peer that has just opened the queue has none of its records, and would count an empty queue.
    await this.#core.member.caughtUp()
    return this.#core.opened?.lengthLimit?.hasRoom(bytes, countReady, count) ?? true
  }
}
