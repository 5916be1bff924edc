/**
 * Assigns records to this member's consumers. We announce each delivery attempt to the other members before the
 * consumer receives the record. The attempt is therefore counted even if the record crashes the consumer.
 * See docs/internals/queues.md, "Delivery to consumers".
 */

import { limits } from '../../../base/limits.ts'
import { settleErrors, type Tasks } from '../../../base/tasks.ts'
import type { DeadReason, FeedId, GroupSettings, PeerId, TopicName } from '../../../base/types.ts'
import type { TopicLog } from '../../../storage/store/topic-log.ts'
import type { FeedDeliveries } from '../journal/message.ts'
import { Indexes } from '../progress/indexes.ts'
import { type Pacing, receivesMaxOf, retryMsOf } from '../settings.ts'
import type { AdmitLarge, RecordId, ReturnReason } from './backlog.ts'
import { Bundler } from './bundler.ts'
import { DeadLetterMover } from './dead-letter-mover.ts'
import type { AckHandler, Delivery, DeliveryTarget, LoadedRecord, Recipient, UnusedAttempt } from './delivery.ts'
import type { DeliveryLog, LogWrite } from './delivery-log.ts'
import { DuplicateCheck, type DuplicateCheckOptions } from './duplicate-check.ts'
import { leaseLost } from './lease-lost.ts'
import type { BacklogEntry } from './queued-record.ts'
import type { SlotRecord } from './reader.ts'
import { isLow, Recipients, roomOf } from './recipients.ts'
import { RecordLoader } from './record-loader.ts'
import { WakeTimer } from './wake-timer.ts'

export interface DispatcherOptions extends DuplicateCheckOptions {
  group: string
  log: TopicLog
  wallTime(): number
  deliveryLog: DeliveryLog
  /** The group's settings, which may change at any time. */
  settings: Readonly<
    Pick<GroupSettings, 'visibilityMs' | 'maxReceives' | 'keepInFlight' | 'keepPlace' | 'dropDead' | 'keepDropped'> &
      Pick<GroupSettings, 'maxLength' | 'maxBytes'>
  >
  /** If true, an acknowledgement succeeds only when a majority of the voters has stored it. */
  quorum: boolean
  pacing?: Pacing | undefined
  /** Returns the term of our lease on the slot, or undefined if we must not deliver the slot's records now. */
  termOf(slot: number, now?: number): number | undefined
  /** Returns the term of our lease on the slot, or undefined if we must not settle the slot's records now. */
  ackTermOf(slot: number, now?: number): number | undefined
  holderOf(slot: number): PeerId | undefined
  /**
   * Whether the slot has been claimed under a term later than `term`. If so, the slot's new holder may never see an
   * acknowledgement that we write now.
   */
  isOutranked(slot: number, term: number): boolean
  moveToDeadLetters(dead: LoadedRecord, reason: DeadReason, attempts: number): Promise<void>
  /**
   * Announces to other members that the record must not be delivered for `ms` milliseconds. The promise resolves when
   * the announcement is replicated. Returns undefined if no announcement is made.
   */
  onDelayed(delivery: Delivery, ms: number): Promise<void> | undefined
  /** Whether no friend responds. If so, we must pause delivery, because other members may have taken over our slots. */
  isCutOff(): boolean
  /**
   * Whether the log may have unread records with a higher priority than the backlog's records. While this is true, the
   * dispatcher assigns no records. Call `serve` when it becomes false.
   */
  awaitsUrgent?(): boolean
  /** Whether the local consumers must borrow older records from another member first. If so, they are told to. */
  defersToOthers?(): boolean
  onRoom(): void
  onIdle(): void
  /**
   * Called after records have been settled or requeued. A slot may now have no records in flight, and can then be
   * handed over to another member.
   */
  onFreed(): void
  onServed(): void
  /** Called after a nack without a delay. Resolves when other members can see that the record is available. */
  onRefused(): Promise<void>
}

/**
 * Other members measure a record's visibility timeout from the moment we announce the delivery attempt. But the real
 * timeout starts only when the application receives the record. If that happens more than `lateMs` after the
 * announcement, we tell the other members when the timeout really ends.
 */
const lateMs = 200

export interface PostponedRecord extends SlotRecord {
  ms: number
}

export class Dispatcher implements AckHandler {
  /** When a local consumer last got records. */
  assignedHereAt = Number.NEGATIVE_INFINITY
  readonly #tasks: Tasks
  readonly #options: DispatcherOptions
  readonly #recipients = new Recipients()
  readonly #loader: RecordLoader
  readonly #check: DuplicateCheck
  readonly #deadLetters: DeadLetterMover
  readonly #timer: WakeTimer
  readonly #bundler: Bundler
  /** The running calls of `promptly`. */
  #prompted = 0
  /**
   * A callback for `Backlog.take`. It is created only once, because a new closure for each call would make V8
   * deoptimise that method.
   */
  readonly #attemptsOf = (slot: number, feed: FeedId, index: number) =>
    this.#options.progress.attempts(slot, feed, index)
  /**
   * The dispatcher assigns no records until this time. It pauses after it has failed to announce delivery attempts. The
   * pause gives it time to requeue the records of those attempts, so that later records do not overtake them.
   */
  #pausedUntil = 0
  #pauses = 0
  #isServing = false
  #hasChanged = false
  #closed = false

  constructor(options: DispatcherOptions) {
    this.#options = options
    this.#tasks = options.clock.tasks
    this.#loader = new RecordLoader(options.log)
    this.#check = new DuplicateCheck(options)
    this.#timer = new WakeTimer(options.clock, () => this.#onTime())
    this.#bundler = new Bundler(options.clock, this.#serveLater)
    this.#deadLetters = new DeadLetterMover({
      ...options,
      loader: this.#loader,
      attemptsOf: this.#attemptsOf,
      isDeliverable: (delivery, loaded) => this.#isDeliverable(delivery, loaded),
      finish: (delivery) => this.#finish(delivery),
      requeue: (delivery, delayMs) => this.requeue(delivery, delayMs),
    })
  }

  get topic(): TopicName {
    return this.#options.log.topic
  }

  get visibilityMs(): number {
    return this.#options.settings.visibilityMs
  }

  firstAttemptAt({ slot, feed, index, attempt }: Delivery): number | undefined {
    // A first attempt needs no lookup. This shortcut matters because the method runs for every record.
    if (attempt === 1) return this.#options.wallTime()
    return this.#options.progress.firstAttemptAt(slot, feed, index)
  }

  join(target: DeliveryTarget): void {
    this.#recipients.add(target)
    this.serve()
  }

  /**
   * Removes a recipient, and requeues the records in `unused`. Those were assigned to the recipient, but never reached
   * the application. The application can still settle its in-flight records.
   */
  leave(target: DeliveryTarget, unused: readonly LoadedRecord[]): void {
    this.#recipients.delete(target)
    for (const { delivery } of unused) this.requeue(delivery)
    this.serve()
  }

  /**
   * Assigns up to `max` of the given records to a target that has joined, regardless of its concurrency. Resolves when
   * the records have been pushed to the target.
   */
  async assign(target: DeliveryTarget, records: readonly RecordId[], max: number): Promise<void> {
    const { backlog, clock, termOf } = this.#options
    const recipient = this.#recipients.get(target)
    if (recipient === undefined || this.#closed || clock.now() < this.#pausedUntil) return
    if (this.#options.pacing?.isPaused()) return
    const taken = backlog.takeNamed(records, max, termOf, this.#attemptsOf)
    for (const delivery of taken) delivery.assignedTo = recipient
    recipient.count += taken.length
    recipient.lowAt = recipient.count >>> 1
    await this.#loadAndPush(recipient, taken, undefined, () => undefined)
  }

  assignedCount(target: DeliveryTarget): number {
    return this.#recipients.countOf(target)
  }

  close(): void {
    this.#closed = true
    this.#timer.close()
    this.#bundler.close()
    for (const delivery of this.#options.backlog.deliveries()) endHold(delivery)
  }

  onAdded(): void {
    const { soonest } = this.#options.backlog
    if (soonest !== undefined) this.#timer.wakeAt(soonest)
    this.#bundler.onArrival()
    this.serve()
  }

  /** No record waits for a bundle while `work` runs. */
  async promptly(work: () => Promise<void>): Promise<void> {
    this.#prompted++
    this.serve()
    await work().finally(() => this.#prompted--)
  }

  /** Assigns ready records to recipients in a microtask. Further calls before that microtask have no effect. */
  serve(): void {
    if (this.#isServing || this.#closed) return
    this.#isServing = true
    queueMicrotask(() => {
      this.#isServing = false
      // If acknowledgements are waiting to be written, `#onChange` has already scheduled a call of `#serve` for just
      // before that write. Leave the work to that call, so that the acknowledgements and the new attempts share one
      // control message. But do not wait if a consumer is running out of records.
      if (this.#hasChanged && this.#options.deliveryLog.isPatient && !this.#recipients.isAnyLow) return
      this.#serve()?.catch(this.#tasks.reporting('assign records'))
    })
  }

  /**
   * Marks the record as in flight, and starts its visibility timeout. The timeout is extended by `graceMs`. Returns
   * false if the application must not receive the record.
   */
  deliver(delivery: Delivery, graceMs = 0): boolean {
    const now = this.#options.clock.now()
    const until = now + this.#options.settings.visibilityMs + graceMs
    const isOurs = this.#options.termOf(delivery.slot, now) === delivery.term
    // The record may have expired or become a duplicate while it waited for the application.
    if (isOurs && this.#check.isObsolete(delivery)) {
      this.#remove(delivery)
      return false
    }
    const hasDuplicateInFlight = isOurs && this.#check.isDuplicateInFlight(delivery)
    const isHeldBack = hasDuplicateInFlight || this.#options.pacing?.isPaused()
    if (!isOurs || isHeldBack || !this.#options.backlog.markInFlight(delivery, until)) {
      this.requeue(delivery, hasDuplicateInFlight ? limits.groupRetryMs : 0)
      return false
    }
    endHold(delivery)
    this.#timer.wakeAt(until)
    const { settings } = this.#options
    if (settings.keepInFlight && now - delivery.announcedAt > lateMs)
      this.#announceDelay(delivery, settings.visibilityMs)
    return true
  }

  ack(delivery: Delivery, isPatient = false): Promise<void> {
    this.#throwIfLost(delivery)
    delivery.isSettled = true
    if (delivery.isPurged) return Promise.resolve()
    const { assignedTo } = delivery
    setLate(delivery, 0)
    // A polling client will request its next record soon. Delay writing the acknowledgement, so that it shares a
    // control message with the next delivery attempt. That saves one write on every peer.
    const lingers = isPatient && assignedTo?.target.polls === true
    if (lingers) this.#options.deliveryLog.linger()
    else if (isPatient && this.#mayHoldBack) return this.#holdBackAck(delivery)
    const written = this.#finish(delivery, isPatient)
    if (isPatient && !lingers && assignedTo !== undefined && isLow(assignedTo)) this.#options.deliveryLog.hurry()
    return written
  }

  async nack(delivery: Delivery, delayMs: number): Promise<void> {
    this.#throwIfLost(delivery)
    delivery.isSettled = true
    setLate(delivery, 0)
    const replicated = this.#requeue(delivery, delayMs, 'refused')
    if (replicated !== undefined) await replicated
    else if (delayMs === 0) await this.#options.onRefused()
  }

  async reject(delivery: Delivery): Promise<void> {
    this.#throwIfLost(delivery)
    delivery.isSettled = true
    setLate(delivery, 0)
    await this.#requeue(delivery, 0, 'rejected')
  }

  /** Puts a record back into the backlog. Unlike `nack`, this does not throw if the delivery has already ended. */
  requeue(delivery: Delivery, delayMs = 0, reason: ReturnReason = 'gone'): void {
    this.#requeue(delivery, delayMs, reason)?.catch(this.#tasks.reporting('requeue a record'))
  }

  #announceDelay(delivery: Delivery, ms: number): void {
    this.#options.onDelayed(delivery, ms)?.catch(this.#tasks.reporting('announce a delay'))
  }

  #requeue(delivery: Delivery, askedMs: number, reason: ReturnReason): Promise<unknown> | undefined {
    const { backlog, clock, settings, onDelayed } = this.#options
    const delayMs = askedMs || (reason === 'refused' ? retryMsOf(this.#options, delivery) : 0)
    const isLast = reason === 'refused' && delivery.attempt >= receivesMaxOf(settings)
    const at = delayMs > 0 && !isLast ? clock.now() + delayMs : 0
    const isUnread = reason === 'unused' || (reason === 'gone' && !backlog.isInFlight(delivery))
    if (!backlog.requeue(delivery, at, reason === 'refused' && settings.keepPlace ? 'gone' : reason)) return undefined
    if (isUnread && at === 0 && delivery.announcedAttempt > 0) this.#recall(delivery.assignedTo)
    release(delivery)
    if (reason !== 'rejected' && reason !== 'expired') this.#requeueBehind(delivery)
    if (at > 0) this.#timer.wakeAt(at)
    const replicated = at > 0 ? onDelayed(delivery, delayMs) : undefined
    if (at === 0 && settings.keepInFlight) this.#announceDelay(delivery, 0)
    this.#onChange()
    return this.#deadLetters.moveDead() ?? replicated
  }

  /**
   * Requeues each record that follows `delivery` in the log and is assigned but not yet in flight. Those records then
   * cannot overtake `delivery`. Does nothing unless the group delivers strictly in log order.
   */
  #requeueBehind(delivery: Delivery): void {
    const { backlog } = this.#options
    for (const behind of backlog.assignedBehind(delivery)) if (backlog.requeue(behind, 0, 'unused')) release(behind)
  }

  /** Requeues the records that are on their way to the recipient. They would overtake a record that it gave back. */
  #recall(recipient: Recipient | undefined): void {
    if (!recipient?.announcing.size) return
    const later = [...recipient.announcing].flat()
    recipient.announcing.clear()
    for (const delivery of later) if (!this.#deadLetters.moving.has(delivery)) this.requeue(delivery)
  }

  returnUnused(delivery: Delivery): void {
    this.requeue(delivery, 0, 'unused')
  }

  extend(delivery: Delivery, ms: number): void {
    this.#throwIfLost(delivery)
    this.tryExtend(delivery, ms)
    if (this.#options.settings.keepInFlight && !delivery.isPurged) this.#announceDelay(delivery, ms)
  }

  /** Extends the visibility timeout. Unlike `extend`, this does nothing if the record is no longer in flight. */
  tryExtend(delivery: Delivery, ms: number): void {
    const until = this.#options.clock.now() + ms
    if (this.#options.backlog.extend(delivery, until)) this.#timer.wakeAt(until)
  }

  reschedule(feed: FeedId, index: number, at: number): void {
    if (!this.#options.backlog.reschedule(feed, index, at)) return
    this.#timer.wakeAt(at)
  }

  /**
   * Called when the slots' previous holder, `by`, has delivered these records. We must not deliver them before `until`.
   */
  holdBack(feeds: readonly FeedDeliveries[], until: number, by: PeerId): void {
    const { backlog, clock } = this.#options
    if (until <= clock.now()) return
    for (const [feed, attempts] of feeds)
      for (const [slot, , indexes] of attempts) {
        // Fast path: we usually have no records of this slot.
        if (!backlog.hasAny(slot)) continue
        for (const index of indexes) for (const delivery of backlog.holdBack(feed, index, until, by)) release(delivery)
        this.#timer.wakeAt(until)
      }
  }

  /**
   * Prevents us from delivering a record before the time `at`. The member `by` delivered the record earlier, and has
   * now announced a new visibility timeout or redelivery delay.
   */
  holdBackUntil(feed: FeedId, index: number, at: number, by: PeerId): void {
    if (this.#options.backlog.holdBackUntil(feed, index, at, by)) this.#timer.wakeAt(at)
  }

  /**
   * Handles a nack or a timeout extension that an application requested with a receipt. `isRefused` is true for a nack.
   * A receipt is needed if the application is on another member, or if the visibility timeout has expired.
   */
  onReceipt({ slot, feed, index, ms }: PostponedRecord, attempt: number, isRefused: boolean): void {
    const { backlog, clock, progress } = this.#options
    const delivery = backlog.deliveryOf(feed, index)
    if (delivery === undefined && progress.attempts(slot, feed, index) === attempt) {
      const at = ms > 0 ? clock.now() + ms : 0
      backlog.postpone(feed, index, at)
      if (at > 0) this.#timer.wakeAt(at)
      this.#onChange()
    }
    if (delivery?.attempt !== attempt || !backlog.isInFlight(delivery)) return
    if (isRefused) this.requeue(delivery, ms, 'refused')
    else this.tryExtend(delivery, ms + (isHere(delivery) ? 0 : limits.groupLoanGraceMs))
  }

  /**
   * Removes the records of a slot that we have lost. In the result, `inFlight` lists the records that local
   * applications still have. `unused` lists the attempts that were announced but never reached an application.
   */
  dropSlot(slot: number): { inFlight: Delivery[]; unused: UnusedAttempt[] } {
    const { backlog } = this.#options
    const deliveries = backlog.deliveries(slot)
    const inFlight = deliveries.filter((delivery) => backlog.isInFlight(delivery) && isHere(delivery))
    const unused = backlog.dropSlot(slot)
    for (const delivery of deliveries) release(delivery)
    this.#onChange()
    return { inFlight, unused }
  }

  /**
   * Handles a seek. In-flight records stay with their applications. We drop all other records from the backlog, which
   * is then refilled from the log.
   */
  onSeek(isWanted: (entry: BacklogEntry) => boolean): void {
    const { backlog } = this.#options
    const deliveries = backlog.deliveries()
    backlog.onSeek(isWanted)
    for (const delivery of deliveries) if (!backlog.isInFlight(delivery)) release(delivery)
    this.#onChange()
  }

  onDone(slot: number, feed: FeedId, indexes: Indexes): readonly number[] {
    const { backlog, ackTermOf } = this.#options
    if (!backlog.hasAny(slot)) return []
    const known = [...indexes].filter((index) => backlog.has(feed, index))
    if (known.length === 0) return known
    // Check that we still hold the slot, because our lease may have expired unnoticed while the process was paused.
    const term = ackTermOf(slot)
    const inFlight = known.filter((index) => {
      const delivery = backlog.deliveryOf(feed, index)
      const isOut = delivery !== undefined && delivery.term === term && backlog.isInFlight(delivery)
      const isDouble = isOut && isHere(delivery)
      backlog.done(feed, index)
      if (delivery !== undefined) release(delivery)
      return isDouble
    })
    this.#onChange()
    return inFlight
  }

  /**
   * Removes acknowledged and purged records from the backlog. A delayed or in-flight record would otherwise stay there
   * and block later records.
   */
  removeDone(): void {
    const { backlog, progress } = this.#options
    const isPurged = (feed: FeedId, index: number) => progress.isPurged(feed, index)
    for (const delivery of backlog.removeDone((slot, feed, index) => progress.isDone(slot, feed, index), isPurged)) {
      delivery.isPurged = isPurged(delivery.feed, delivery.index)
      release(delivery)
    }
    this.#onChange()
  }

  onUndecodable(loaded: LoadedRecord): void {
    this.#deadLetters
      .move(loaded, 'undecodable', loaded.delivery.attempt)
      .catch(this.#tasks.reporting('move a dead letter'))
  }

  /**
   * The number of records that local applications have in flight. The number excludes records that are lent to other
   * members.
   */
  get inFlightHere(): number {
    const { backlog } = this.#options
    return backlog.deliveries().filter((delivery) => backlog.isInFlight(delivery) && isHere(delivery)).length
  }

  get movingDead(): Delivery[] {
    return [...this.#deadLetters.moving]
  }

  isBusy(slot: number): boolean {
    return this.#options.backlog.isBusy(slot) || this.#deadLetters.isMoving(slot)
  }

  /** Assigns ready records to recipients. Resolves when the announcement of the new attempts is queued for writing. */
  #serve(): Promise<unknown> | undefined {
    if (this.#closed) return undefined
    const logged: Promise<void>[] = []
    const { backlog, clock } = this.#options
    const now = clock.now()
    if (now < this.#pausedUntil) return undefined
    backlog.markExpired(this.#options.wallTime())
    if (backlog.nextExpiry !== undefined) this.#timer.wakeAt(clock.of(backlog.nextExpiry))
    this.#deadLetters.moveDead()?.catch(clock.tasks.reporting('move dead letters'))
    if (this.#options.awaitsUrgent?.() || this.#options.pacing?.isPaused() || this.#awaitsBundle()) return undefined
    const termOf = (slot: number) => this.#options.termOf(slot, now)
    for (const { recipient, sharers, isLate } of this.#recipients.turns(now)) {
      const isLocal = recipient.target.to === undefined
      if (isLocal && this.#options.defersToOthers?.()) continue
      const share = Math.ceil(backlog.ready / sharers)
      const room = roomOf(recipient)
      const runMax = recipient.target.takesRuns ? room : 0
      const taken = backlog.take(
        Math.min(room, share),
        termOf,
        this.#attemptsOf,
        isLate,
        runMax,
        this.#admission(recipient.target),
        this.#prefetchLimit(recipient.target, room),
      )
      if (taken.length === 0) continue
      if (isLocal) this.assignedHereAt = now
      this.#recipients.moveToEnd(recipient)
      for (const delivery of taken) delivery.assignedTo = recipient
      recipient.count += taken.length
      recipient.lowAt = recipient.count >>> 1
      recipient.target.onTaken?.(taken.length)
      logged.push(
        new Promise((onLogged) => {
          recipient.announcing.add(taken)
          recipient.last = this.#loadAndPush(recipient, taken, recipient.last, onLogged)
        }),
      )
    }
    if (logged.length > 0) this.#bundler.onDelivered()
    if (backlog.ready > 0) this.#recipients.onReady()
    this.#options.onRoom()
    this.#options.onServed()
    return logged.length === 0 ? undefined : Promise.all(logged)
  }

  #awaitsBundle(): boolean {
    const { backlog, settings, wallTime } = this.#options
    const mayWait = this.#prompted === 0 && !settings.maxLength && !settings.maxBytes
    const expiresInMs = (backlog.nextExpiry ?? Number.POSITIVE_INFINITY) - wallTime()
    return this.#bundler.holds(backlog.ready, mayWait ? this.#recipients.patientRoom : 0, expiresInMs)
  }

  /** A crash costs each prefetched record an attempt, so only a first attempt that is not the last is prefetched. */
  #prefetchLimit({ ahead }: DeliveryTarget, room: number): ((count: number, attempt: number) => boolean) | undefined {
    const { maxReceives } = this.#options.settings
    if (!ahead || maxReceives === 0) return undefined
    return (count, attempt) => count >= room - ahead && (attempt > 1 || maxReceives === 1)
  }

  #admission({ budget }: DeliveryTarget): AdmitLarge | undefined {
    return budget && ((bytes) => budget.hasRoom(bytes, this.#serveLater) && budget.hold(bytes))
  }

  readonly #serveLater = () => this.serve()

  /**
   * Loads the records, announces the delivery attempts, and passes the records to `target`. If the announcement fails,
   * all of the records are requeued.
   *
   * `previous` is the result of the previous call for this target. We await it so that the records arrive in order.
   */
  async #loadAndPush(
    { target, announcing }: Recipient,
    taken: readonly Delivery[],
    previous: Promise<void> | undefined,
    onLogged: () => void,
  ): Promise<void> {
    const pauses = this.#pauses
    const onFailed = this.#tasks.reporting('begin a delivery', settleErrors)
    const loaded: LoadedRecord[] = []
    /**
     * If we requeue a record, we add its lane to this set. We then also requeue the lane's later records, so that they
     * stay in order.
     */
    const returned = new Set<unknown>()
    for (const delivery of taken) {
      const one = this.#loader.loaded(delivery) ?? (await this.#loader.load(delivery).catch(onFailed))
      const lane = delivery.queued?.lane
      if (lane !== undefined && returned.has(lane)) {
        this.requeue(delivery)
        continue
      }
      if (!this.#isDeliverable(delivery, one)) {
        if (delivery.queued?.state === 'waiting') returned.add(lane)
        continue
      }
      if (delivery.attempt > receivesMaxOf(this.#options.settings))
        this.#deadLetters
          .move(one, 'max-receives', delivery.attempt - 1)
          .catch(this.#tasks.reporting('move a dead letter'))
      else loaded.push(one)
    }
    const attempts = loaded.map(({ delivery }) => delivery).filter(({ assignedTo }) => assignedTo !== undefined)
    const write = attempts.length > 0 && this.#options.deliveryLog.logAttempts(attempts)
    onLogged()
    const isWritten = !write || ((await write.confirmed.catch(onFailed)) && !this.#options.isCutOff())
    await previous
    announcing.delete(taken)
    const now = this.#options.clock.now()
    const isNext = isWritten && this.#pauses === pauses
    for (const one of loaded) {
      if (!isNext || !this.#recipients.has(target)) this.requeue(one.delivery)
      else if (one.delivery.assignedTo !== undefined) target.push(one, now)
    }
    if (!isWritten) this.#pause(now)
  }

  /**
   * Returns true if the loaded record can be delivered. Otherwise removes or requeues the record, and returns false.
   */
  #isDeliverable(delivery: Delivery, loaded: LoadedRecord | 'gone' | undefined): loaded is LoadedRecord {
    const { slot, feed, index } = delivery
    if (delivery.assignedTo === undefined) return false
    if (this.#options.progress.isDone(slot, feed, index)) this.onDone(slot, feed, new Indexes(index))
    else if (loaded === 'gone') this.#forget(delivery)
    else if (delivery.queued?.deadReason === undefined && this.#check.isObsolete(delivery)) this.#remove(delivery)
    else if (loaded === undefined) this.requeue(delivery, limits.groupRetryMs)
    else return true
    return false
  }

  /**
   * Removes an expired or duplicate record. A duplicate is acknowledged. An expired record is requeued with the reason
   * `'expired'`, which sends the record to the `DeadLetterMover` instead of a consumer.
   */
  #remove(delivery: Delivery): void {
    if (this.#check.isExpired(delivery)) this.requeue(delivery, 0, 'expired')
    else this.#finish(delivery).catch(this.#tasks.reporting('drop a duplicate', settleErrors))
  }

  #pause(now: number): void {
    this.#pauses++
    this.#pausedUntil = now + limits.groupRetryMs
    this.#timer.wakeAt(this.#pausedUntil)
  }

  #forget(delivery: Delivery, isPatient = false): void {
    this.#options.backlog.finish(delivery)
    release(delivery)
    this.#onChange(isPatient)
  }

  #finish(delivery: Delivery, isPatient = false): Promise<void> {
    const { deliveryLog, quorum } = this.#options
    this.#forget(delivery, isPatient)
    const write = deliveryLog.logAck(this.#ackOf(delivery), isPatient)
    return quorum ? this.#confirmed(delivery, write) : write.written
  }

  /** Senders on other peers check a length limit against the written acknowledgements. */
  get #mayHoldBack(): boolean {
    const { deliveryLog, quorum, settings } = this.#options
    return deliveryLog.isQuiet && !quorum && !settings.maxLength && !settings.maxBytes
  }

  /** The consumer gets its credit back at once. Only the write waits, usually for the next record's attempt. */
  #holdBackAck(delivery: Delivery): Promise<void> {
    const { backlog, deliveryLog, onFreed, onIdle } = this.#options
    backlog.finish(delivery)
    release(delivery)
    const written = deliveryLog.holdBack(this.#ackOf(delivery))
    onFreed()
    if (backlog.isIdle) onIdle()
    this.serve()
    return written
  }

  #ackOf(delivery: Delivery): Delivery {
    return this.#options.backlog.isFromBeforeSeek(delivery) ? { ...delivery, from: delivery.index } : delivery
  }

  async #confirmed(delivery: Delivery, { confirmed, written }: LogWrite): Promise<void> {
    const { group, isOutranked, holderOf } = this.#options
    if (!(await confirmed) || isOutranked(delivery.slot, delivery.term))
      throw leaseLost(group, delivery, 'unheard', holderOf(delivery.slot))
    await written
  }

  maySettle(delivery: Delivery): boolean {
    const { backlog, ackTermOf, clock } = this.#options
    const now = clock.now()
    if (delivery.isSettled) return false
    // The application cannot know about a purge, so it may settle a purged record. That has no effect.
    return delivery.isPurged || (ackTermOf(delivery.slot, now) === delivery.term && backlog.isInTime(delivery, now))
  }

  #throwIfLost(delivery: Delivery): void {
    if (this.maySettle(delivery)) return
    const { group, ackTermOf, holderOf } = this.#options
    const isOurs = ackTermOf(delivery.slot) === delivery.term
    const reason = delivery.isSettled ? 'settled' : isOurs ? 'expired' : 'taken'
    throw leaseLost(group, delivery, reason, holderOf(delivery.slot))
  }

  /**
   * Called when a record has been settled or requeued. Arranges for more records to be assigned just before the next
   * write to the control topic. One control message can then carry both the acknowledgements and the new delivery
   * attempts.
   */
  #onChange(isPatient = false): void {
    if (!isPatient) this.#options.deliveryLog.hurry()
    if (this.#hasChanged) return
    this.#hasChanged = true
    this.#options.deliveryLog.beforeNextWrite(() => {
      this.#hasChanged = false
      this.#options.onFreed()
      if (this.#options.backlog.isIdle) this.#options.onIdle()
      return this.#serve()
    }, isPatient)
  }

  #onTime(): void {
    const { backlog, clock } = this.#options
    const lateUntil = clock.now() + Math.min(this.#options.settings.visibilityMs, limits.queueVisibilityMs)
    for (const delivery of backlog.expire(clock.now())) {
      const delayMs = retryMsOf(this.#options, delivery)
      if (delayMs > 0) backlog.postpone(delivery.feed, delivery.index, clock.now() + delayMs)
      if (delayMs > 0) this.#announceDelay(delivery, delayMs)
      setLate(delivery, lateUntil)
      release(delivery)
      this.#requeueBehind(delivery)
    }
    this.#deadLetters.moveDead()?.catch(clock.tasks.reporting('move dead letters'))
    const next = backlog.nextAt()
    if (next !== undefined) this.#timer.wakeAt(next)
    if (this.#pausedUntil > clock.now()) this.#timer.wakeAt(this.#pausedUntil)
    this.#onChange()
  }
}

function isHere({ assignedTo }: Delivery): boolean {
  return assignedTo?.target.to === undefined
}

function setLate({ assignedTo }: Delivery, until: number): void {
  if (assignedTo !== undefined) assignedTo.lateUntil = until
}

function endHold(delivery: Delivery): void {
  delivery.endHold?.()
  delivery.endHold = undefined
}

function release(delivery: Delivery): void {
  endHold(delivery)
  const { assignedTo } = delivery
  if (assignedTo === undefined) return
  delivery.assignedTo = undefined
  assignedTo.count--
  assignedTo.target.onRevoked(delivery)
}
