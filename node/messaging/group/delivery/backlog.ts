/**
 * Holds the unacknowledged records of this member's slots, and the state of each record. The file is pure.
 * `delivery-order.ts` decides which record is delivered next.
 *
 * A record is first waiting, then assigned to a consumer, and then in flight. The record leaves the backlog when it is
 * acknowledged. It becomes waiting again after a nack, after a visibility timeout, or if its assignment is cancelled.
 */
import type { DeadReason, FeedId, PeerId } from '../../../base/types.ts'
import { Delivery, type UnusedAttempt } from './delivery.ts'
import { DeliveryOrder, firstOf, isDeadLetterCandidate, type OrderSettings } from './delivery-order.ts'
import { type BacklogEntry, expiryOf, isKeyLane, QueuedRecord } from './queued-record.ts'
import { RecordIndex } from './record-index.ts'

/**
 * The reason why a record is requeued:
 * - `refused`: the application nacked the record. Only this reason sends the record to the back of the queue.
 * - `unused`: no application received the record.
 * - `gone`: the record's consumer has stopped.
 * - `rejected` and `expired`: the record is not delivered again, but waits to become a dead letter.
 */
export type ReturnReason = 'refused' | 'unused' | 'gone' | 'rejected' | 'expired'

export type RecordId = Pick<BacklogEntry, 'feed' | 'index'>

type TermOf = (slot: number) => number | undefined
type AttemptsOf = (slot: number, feed: FeedId, index: number) => number

export interface BacklogOptions {
  /** Whether to deliver strictly in log order. Default: false, which delivers by priority and then by waiting time. */
  inLogOrder?: boolean
  /** The group's settings, which may change at any time. */
  settings?: OrderSettings
}

/**
 * Reserves memory for a large record. Returns a function that releases the reservation, or false if there is no room.
 */
export type AdmitLarge = (bytes: number) => (() => void) | false

export class Backlog {
  readonly #index = new RecordIndex()
  readonly #order: DeliveryOrder
  readonly #inFlightBySlot: number[] = []
  #inFlight = 0
  #delayed = 0
  #soonest: number | undefined
  #nextExpiry: number | undefined
  #seekCount = 0

  constructor({ inLogOrder = false, settings }: BacklogOptions = {}) {
    this.#order = new DeliveryOrder(inLogOrder, settings)
  }

  get size(): number {
    return this.#index.size - this.#delayed
  }

  get ready(): number {
    return this.#order.readyCount
  }

  /**
   * Whether any ready record is queued behind another record of the same tenant (a label such as a customer id). If so,
   * that tenant may be filling the backlog while the records of other tenants are still unread in the log.
   */
  get isCrowded(): boolean {
    return this.#order.crowdedCount > 0
  }

  get delayed(): number {
    return this.#delayed
  }

  /**
   * The earliest time at which a delay ends, among the records that were added since the last call of `expire`. The
   * dispatcher sets its timer to this time.
   */
  get soonest(): number | undefined {
    return this.#soonest
  }

  get inFlight(): number {
    return this.#inFlight
  }

  /** The earliest wall-clock time at which `markExpired` may find an expired record. */
  get nextExpiry(): number | undefined {
    return this.#nextExpiry
  }

  /** The ready record that has the next turn. */
  get next(): BacklogEntry | undefined {
    const [lane] = this.#order.inOrder()
    return lane && firstOf(lane)?.entry
  }

  /** Counts the ready records that have at least this priority. */
  readyFrom(priority: number): number {
    return this.#order.readyFrom(priority)
  }

  hasAny(slot: number): boolean {
    return this.#index.hasAny(slot)
  }

  has(feed: FeedId, index: number): boolean {
    return this.#index.get(feed, index) !== undefined
  }

  waitsBefore(offset: number, now: number): boolean {
    for (const known of this.#index.byFeed())
      for (const { state, entry } of known.values())
        if (state === 'waiting' && entry.offset < offset && expiryOf(entry) > now) return true
    return false
  }

  hasLane(lane: string): boolean {
    return this.#order.hasLane(lane)
  }

  deliveryOf(feed: FeedId, index: number): Delivery | undefined {
    return this.#index.get(feed, index)?.delivery
  }

  /**
   * Returns the time at which the record's delay or visibility timeout ends. Returns 0 if the record has neither.
   * Returns undefined if the record is not in the backlog.
   */
  dueAtOf(feed: FeedId, index: number): number | undefined {
    return this.#index.get(feed, index)?.dueAt
  }

  /**
   * Whether any record of the slot is in flight. Records that are only assigned are ignored. No application has
   * received them yet, so they can still move to the slot's next holder.
   */
  isBusy(slot: number): boolean {
    return (this.#inFlightBySlot[slot] ?? 0) > 0
  }

  get isIdle(): boolean {
    return this.#inFlight === 0
  }

  add(entry: BacklogEntry): void {
    const { feed, index, offset, notBefore = 0 } = entry
    const known = this.#index.get(feed, index)
    if (known !== undefined) {
      // The record's offset changes if its batch was damaged on disk and then stored again.
      if (known.entry.offset !== offset) known.entry = { ...known.entry, offset }
      return
    }
    const lane = entry.lane === undefined ? undefined : this.#order.laneOf(entry.lane)
    const record = new QueuedRecord(entry, lane, notBefore)
    this.#index.add(record)
    if (notBefore > 0) {
      this.#delayed++
      this.#soonest = Math.min(this.#soonest ?? notBefore, notBefore)
    }
    this.#order.add(record)
    this.#noteExpiry(record)
  }

  /**
   * Assigns up to `max` records to one consumer, and returns the deliveries. Normally only the first record of each
   * lane is assigned.
   * - If `runMax` is above 0, later records of the same key are assigned too. The call may then assign `runMax` records
   *   in total, even if `max` is lower.
   * - `isLate` is true if this consumer recently failed to settle a record in time. For such a consumer, the method
   *   skips records that timed out on an earlier delivery.
   * - The method stops at a large record if `admit` cannot reserve memory for that record.
   * - It also stops if `stopsAt` returns true for the number of records so far and the next record's attempt.
   */
  take(
    max: number,
    termOf: TermOf,
    attemptsOf: AttemptsOf,
    isLate = false,
    runMax = 0,
    admit?: AdmitLarge,
    stopsAt?: (count: number, attempt: number) => boolean,
  ): Delivery[] {
    const taken: Delivery[] = []
    if (max < 1 || this.#order.readyCount === 0) return taken
    for (const lane of this.#order.inOrder()) {
      const record = firstOf(lane)
      const term = record && termOf(record.entry.slot)
      // A slot has no term while it is being handed over to another member. Leave its records for that member.
      if (record === undefined || term === undefined) continue
      const mustWait = record.dueAt > 0 || (isLate && record.hasExpired)
      if (mustWait && this.#order.isLogOrder) break
      if (mustWait) continue
      const attempt = this.#nextAttempt(record, attemptsOf)
      if (stopsAt?.(taken.length, attempt)) break
      const { largeBytes } = record.entry
      const endHold = largeBytes === undefined ? undefined : admit?.(largeBytes)
      if (endHold === false) break
      this.#order.take(lane)
      const delivery = this.#assign(record, attempt, term)
      delivery.endHold = endHold
      taken.push(delivery)
      if (runMax > 0) this.#takeRun(record, term, attemptsOf, taken, runMax)
      if (taken.length >= Math.max(max, runMax)) break
    }
    return taken
  }

  /** Assigns up to `max` of the given records to one consumer. Skips the records that are not ready. */
  takeNamed(records: readonly RecordId[], max: number, termOf: TermOf, attemptsOf: AttemptsOf): Delivery[] {
    const taken: Delivery[] = []
    for (const { feed, index } of records) {
      if (taken.length >= max) break
      const record = this.isWaiting(feed, index) ? this.#index.get(feed, index) : undefined
      const term = record && termOf(record.entry.slot)
      if (record !== undefined && term !== undefined && this.#order.takeNamed(record))
        taken.push(this.#assign(record, this.#nextAttempt(record, attemptsOf), term))
    }
    return taken
  }

  #takeRun({ lane }: QueuedRecord, term: number, attemptsOf: AttemptsOf, taken: Delivery[], max: number): void {
    if (lane === undefined || !isKeyLane(lane)) return
    const ids = new Set<string>()
    for (const record of lane.records) {
      const { dedupId } = record.entry
      // Stop at the second record with the same deduplication id. That record may be a duplicate, which we can decide
      // only after the first record is acknowledged.
      if (dedupId !== undefined && ids.has(dedupId)) return
      if (dedupId !== undefined) ids.add(dedupId)
      // The caller has already assigned the first record.
      if (record === lane.records[0]) continue
      if (record.state !== 'waiting' || record.dueAt > 0 || record.deadReason !== undefined || taken.length >= max)
        return
      taken.push(this.#assign(record, this.#nextAttempt(record, attemptsOf), term))
    }
  }

  /**
   * Marks the waiting records that have expired, so that the next `takeDead` returns them. `now` is the wall-clock
   * time.
   */
  markExpired(now: number): void {
    if (this.#nextExpiry === undefined || this.#nextExpiry > now) return
    this.#nextExpiry = undefined
    for (const known of this.#index.byFeed())
      for (const record of known.values()) {
        if (expiryOf(record.entry) > now) this.#noteExpiry(record)
        else if (record.state === 'waiting' && record.dueAt === 0) this.#markDead(record, 'expired')
      }
  }

  /** Makes the next call of `markExpired` look at every record. */
  recheckExpiries(): void {
    this.#nextExpiry = 0
  }

  /** Whether the record is ready and waiting for a consumer. Undefined if the record is not in the backlog. */
  isWaiting(feed: FeedId, index: number): boolean | undefined {
    const record = this.#index.get(feed, index)
    return record && record.state === 'waiting' && record.dueAt === 0 && record.deadReason === undefined
  }

  /** Marks a waiting record as exceeding the queue's length limit, so that the next `takeDead` returns it. */
  drop(feed: FeedId, index: number): void {
    const record = this.#index.get(feed, index)
    if (record?.state === 'waiting') this.#markDead(record, 'maxlen')
  }

  #markDead(record: QueuedRecord, reason: DeadReason): void {
    if (record.deadReason !== undefined) return
    record.deadReason = reason
    this.#order.deadLetterCandidates.push(record)
  }

  /**
   * Assigns the records that must become dead letters, and returns a delivery for each record. These deliveries need no
   * spare capacity in any consumer.
   */
  takeDead(attemptsMax: number, termOf: TermOf, attemptsOf: AttemptsOf): Delivery[] {
    const { deadLetterCandidates } = this.#order
    if (deadLetterCandidates.length === 0) return []
    const taken: Delivery[] = []
    for (const record of deadLetterCandidates.splice(0)) {
      if (record.dueAt > 0 || !this.#isNext(record)) continue
      const attempt = this.#nextAttempt(record, attemptsOf)
      if (attempt <= attemptsMax && record.deadReason === undefined) continue
      const term = termOf(record.entry.slot)
      if (term === undefined) {
        deadLetterCandidates.push(record)
        continue
      }
      this.#order.takeOutOfTurn(record)
      taken.push(this.#assign(record, attempt, term))
    }
    return taken
  }

  /**
   * Call this when the group's limit on delivery attempts is lowered. The next call of `takeDead` then checks every
   * previously delivered record against the new limit.
   */
  recheckExhausted(): void {
    this.#order.deadLetterCandidates = this.#index.all().filter(isDeadLetterCandidate)
  }

  #isNext(record: QueuedRecord): boolean {
    const { entry, state, lane } = record
    const isFirst = lane === undefined || lane.records[0] === record
    return state === 'waiting' && isFirst && this.#index.get(entry.feed, entry.index) === record
  }

  #nextAttempt({ entry, unusedAttempt }: QueuedRecord, attemptsOf: AttemptsOf): number {
    return unusedAttempt ?? attemptsOf(entry.slot, entry.feed, entry.index) + 1
  }

  #assign(record: QueuedRecord, attempt: number, term: number): Delivery {
    const delivery = new Delivery(record.entry, attempt, term, this.#seekCount, record)
    record.state = 'assigned'
    if (record.lane !== undefined) record.lane.out++
    record.delivery = delivery
    return delivery
  }

  markInFlight(delivery: Delivery, until: number): boolean {
    const record = this.#find(delivery, 'assigned')
    if (record === undefined) return false
    const { slot } = record.entry
    record.state = 'in-flight'
    record.wasDelivered = true
    record.unusedAttempt = undefined
    record.dueAt = until
    this.#inFlightBySlot[slot] = (this.#inFlightBySlot[slot] ?? 0) + 1
    this.#inFlight++
    return true
  }

  isInFlight(delivery: Delivery): boolean {
    return this.#find(delivery, 'in-flight') !== undefined
  }

  /**
   * Whether the delivery is in flight and within its visibility timeout. The result is false from the moment of the
   * timeout, even if `expire` has not requeued the record yet.
   */
  isInTime(delivery: Delivery, now: number): boolean {
    const record = this.#find(delivery, 'in-flight')
    return record !== undefined && record.dueAt > now
  }

  /**
   * Whether the delivery was assigned before the latest seek.
   *
   * An acknowledgement is normally written as a range of indexes that ends at the delivered record. A seek may have
   * made earlier records in that range unacknowledged again. So if the result is true, do not write the whole range.
   */
  isFromBeforeSeek({ seekCount }: Delivery): boolean {
    return seekCount !== this.#seekCount
  }

  /**
   * Called after a seek. Removes all records that are not in flight. The reader then refills the backlog from the
   * group's new position.
   */
  onSeek(isWanted: (entry: BacklogEntry) => boolean): void {
    this.#seekCount++
    for (const record of this.#index.latestFirst()) {
      const { entry } = record
      if (record.state === 'in-flight') {
        record.isSkipped = !isWanted(entry)
        // An acknowledgement is written as the index range from `entry.from` to `entry.index`. Narrow the range to this
        // one record, because the group may need to receive the earlier records again after the seek.
        record.entry = { ...entry, from: entry.index }
      } else this.done(entry.feed, entry.index)
    }
  }

  extend(delivery: Delivery, until: number): boolean {
    const record = this.#find(delivery, 'in-flight')
    if (record !== undefined) record.dueAt = until
    return record !== undefined
  }

  /**
   * Puts a record back into the waiting state. If `at` is not 0, the record is delayed until that time. Returns false
   * if this delivery has already ended.
   */
  requeue(delivery: Delivery, at = 0, reason: ReturnReason = 'gone'): boolean {
    const record = this.#find(delivery, 'assigned') ?? this.#find(delivery, 'in-flight')
    if (record === undefined) return false
    record.placement = reason === 'refused' ? 'refused' : 'returned'
    if (reason === 'rejected' || reason === 'expired') record.deadReason = reason
    if (record.state === 'assigned' || reason === 'unused') record.unusedAttempt = delivery.attempt
    this.#wait(record, at)
    return true
  }

  /**
   * Returns the deliveries that are later in the log than the given delivery, and are not yet in flight. A caller that
   * requeues the given delivery must requeue these too, to preserve the order. The list is empty unless the group
   * delivers strictly in log order.
   */
  assignedBehind({ offset }: Delivery): Delivery[] {
    if (!this.#order.isLogOrder) return []
    return this.deliveries().filter((other) => other.offset > offset && !this.isInFlight(other))
  }

  reschedule(feed: FeedId, index: number, at: number): boolean {
    const record = this.#index.get(feed, index)
    if (record?.state !== 'waiting' || record.dueAt === 0) return false
    record.dueAt = at
    return true
  }

  /** Changes the time from which a waiting record may be delivered. */
  postpone(feed: FeedId, index: number, at: number): void {
    const record = this.#index.get(feed, index)
    if (record?.state !== 'waiting') return
    if (record.lane === undefined || record.lane.records[0] === record) this.#order.takeOutOfTurn(record)
    this.#wait(record, at)
  }

  /**
   * Delays a record until the time `until`, so that we do not deliver it a second time. Call this when another member
   * has delivered one of our records. `by` is that member. Does nothing if the record is already in flight here.
   *
   * If the record is assigned to a local consumer, that delivery is cancelled. So are the deliveries of the later
   * records in its lane. Returns the cancelled deliveries.
   */
  holdBack(feed: FeedId, index: number, until: number, by: PeerId): Delivery[] {
    const record = this.#index.get(feed, index)
    if (record === undefined || record.state === 'in-flight') return []
    const records = record.lane?.records ?? [record]
    const withdrawn = records
      .slice(records.indexOf(record))
      .flatMap(({ state, delivery }) => (state === 'assigned' && delivery !== undefined ? delivery : []))
    for (const delivery of withdrawn) this.requeue(delivery, 0, 'unused')
    this.postpone(feed, index, until)
    record.heldBackFor = by
    return withdrawn
  }

  /**
   * Changes the end of a delay that `holdBack` set for the member `by`. The delay now ends at the time `at`. Returns
   * false if the record has no such delay.
   */
  holdBackUntil(feed: FeedId, index: number, at: number, by: PeerId): boolean {
    const record = this.#index.get(feed, index)
    if (record === undefined || record.heldBackFor !== by) return false
    record.dueAt = Math.max(at, record.entry.notBefore ?? 0)
    return true
  }

  done(feed: FeedId, index: number): void {
    const record = this.#index.get(feed, index)
    if (record !== undefined) this.#remove(record)
  }

  finish(delivery: Delivery): void {
    const { queued } = delivery
    if (queued?.delivery === delivery) this.#remove(queued)
    else this.done(delivery.feed, delivery.index)
  }

  /**
   * Removes acknowledged records, and returns the deliveries of the removed records. A record in flight is removed only
   * if it was purged.
   */
  removeDone(
    isDone: (slot: number, feed: FeedId, index: number) => boolean,
    isPurged?: (feed: FeedId, index: number) => boolean,
  ): Delivery[] {
    const ended: Delivery[] = []
    for (const record of this.#index.latestFirst()) {
      const { slot, feed, index } = record.entry
      if (!(record.state === 'in-flight' ? isPurged?.(feed, index) : isDone(slot, feed, index))) continue
      if (record.delivery !== undefined) ended.push(record.delivery)
      this.#remove(record)
    }
    return ended
  }

  deliveries(slot?: number): Delivery[] {
    return this.#index.all(slot).flatMap(({ delivery }) => delivery ?? [])
  }

  /**
   * Removes all records of the slot. Returns the delivery attempts that were announced to other members but never
   * reached an application.
   */
  dropSlot(slot: number): UnusedAttempt[] {
    const unused: UnusedAttempt[] = []
    for (const record of this.#index.all(slot)) {
      const { entry, state, delivery, unusedAttempt } = record
      const attempt = unusedAttempt ?? (state === 'assigned' ? delivery?.attempt : undefined)
      if (attempt !== undefined) unused.push({ ...entry, attempt, announcedAttempt: delivery?.announcedAttempt ?? 0 })
      this.#forget(record)
      this.#order.removeWithLane(record)
    }
    return unused
  }

  /**
   * Evicts the newest waiting records from memory until at most `max` records remain. The reader later reads the
   * evicted records from the log again. Records are evicted only from the end of a lane.
   */
  shrink(max: number): void {
    for (const record of this.#index.latestFirst()) {
      if (this.size <= max) break
      const { state, dueAt, placement, lane } = record
      if (state !== 'waiting' || dueAt > 0 || placement === 'returned') continue
      if (lane !== undefined && lane.records.at(-1) !== record) continue
      this.#remove(record)
    }
  }

  /**
   * Makes records ready again if their delay or visibility timeout has ended. Returns the deliveries that were not
   * settled in time.
   */
  expire(now: number): Delivery[] {
    const expired: Delivery[] = []
    this.#soonest = undefined
    for (const known of this.#index.byFeed())
      for (const record of known.values()) {
        if (record.dueAt === 0 || record.dueAt > now) continue
        if (record.state === 'in-flight' && record.delivery !== undefined) {
          record.placement = 'returned'
          record.hasExpired = true
          expired.push(record.delivery)
        }
        this.#wait(record, 0)
      }
    return expired
  }

  nextAt(): number | undefined {
    let next: number | undefined
    for (const known of this.#index.byFeed())
      for (const { dueAt } of known.values()) if (dueAt > 0 && (next === undefined || dueAt < next)) next = dueAt
    return next
  }

  #find(delivery: Delivery, state: QueuedRecord['state']): QueuedRecord | undefined {
    const { queued } = delivery
    return queued?.delivery === delivery && queued.state === state ? queued : undefined
  }

  #wait(record: QueuedRecord, at: number): void {
    if (record.isSkipped) {
      this.done(record.entry.feed, record.entry.index)
      return
    }
    this.#releaseCounts(record)
    record.state = 'waiting'
    record.delivery = undefined
    record.heldBackFor = undefined
    record.dueAt = at
    if (record.isDelayed) this.#delayed--
    record.isDelayed = at > 0
    if (record.isDelayed) this.#delayed++
    this.#order.requeue(record)
    this.#noteExpiry(record)
  }

  /**
   * Moves `#nextExpiry` to this record's expiry time, if that time is earlier. Ignores a record that is delayed or in
   * flight. The method is called again when such a record becomes ready.
   */
  #noteExpiry({ entry, state, dueAt, deadReason }: QueuedRecord): void {
    if (entry.expires === undefined || state !== 'waiting' || dueAt > 0 || deadReason !== undefined) return
    const expires = expiryOf(entry)
    this.#nextExpiry = Math.min(this.#nextExpiry ?? expires, expires)
  }

  #remove(record: QueuedRecord): void {
    this.#forget(record)
    this.#order.remove(record)
  }

  #forget(record: QueuedRecord): void {
    this.#index.delete(record)
    if (record.isDelayed) this.#delayed--
    this.#releaseCounts(record)
    record.delivery = undefined
  }

  #releaseCounts({ state, lane, entry: { slot } }: QueuedRecord): void {
    if (state !== 'waiting' && lane !== undefined) lane.out--
    if (state !== 'in-flight') return
    this.#inFlight--
    this.#inFlightBySlot[slot] = (this.#inFlightBySlot[slot] ?? 1) - 1
  }
}
