/**
 * The borrower's side of lending. The borrower asks other members for records, and reads the records' bytes from its
 * own log. It settles the records by writing messages to the control topic.
 */

import { waitAtMost } from '../../../base/async.ts'
import { limits } from '../../../base/limits.ts'
import { diskErrors, expecting, operatingErrors, sendErrors } from '../../../base/tasks.ts'
import type { DeadReason, FeedId, GroupSettings, PeerId, TopicName } from '../../../base/types.ts'
import { awaitBatch } from '../../topic/find.ts'
import { recordsOf } from '../../topic/message.ts'
import { type AckHandler, Delivery, type LoadedRecord, type UnusedAttempt } from '../delivery/delivery.ts'
import type { DispatcherOptions } from '../delivery/dispatcher.ts'
import { leaseLost } from '../delivery/lease-lost.ts'
import type { AttributesOf } from '../delivery/send-attributes.ts'
import { WakeTimer } from '../delivery/wake-timer.ts'
import type { GroupMessage } from '../journal/message.ts'
import type { NamedRecord } from '../picking/candidate.ts'
import { receivesMaxOf, retryMsOf } from '../settings.ts'
import type { Ask, Lend, PickMessage, Returned } from './loans.ts'
import { StalledFeeds } from './stalled-feeds.ts'

/**
 * How long a loan is extended while its record is moved to the dead letters. This is somewhat longer than the move can
 * take.
 */
const deadLetterMs = 10_000

/**
 * If a borrowed record reaches the application more than this many ms after its loan began, the loan is extended. The
 * application then still gets a full visibility timeout.
 */
const lateMs = 10

type LentRecord = Lend['records'][number]
type Return = Returned['nacks'][number]

interface LoanRequest {
  from: PeerId
  asked: number
  until: number
  late: LentRecord[]
}

export interface BorrowedRecordsOptions
  extends Pick<DispatcherOptions, 'group' | 'log' | 'clock' | 'deliveryLog' | 'moveToDeadLetters' | 'pacing'> {
  me: PeerId
  settings: Readonly<Pick<GroupSettings, 'visibilityMs' | 'maxReceives' | 'keepDropped'>>
  send(message: GroupMessage): Promise<unknown>
  /** Whether our own lease is valid. If it is not, the lender considers this member dead. */
  isLeaseValid(): boolean
  /** Whether the slot has been claimed under a higher term than `term`. See `DispatcherOptions.isOutranked`. */
  isOutranked(slot: number, term: number): boolean
  attributesOf: AttributesOf | undefined
  /**
   * Called when a borrowed record is acknowledged. We may have taken over the record's slot since we borrowed it. If
   * so, the record must be removed from our backlog.
   */
  onAcked(delivery: Delivery): void
  /**
   * Called just before we give undelivered records back to the lender. The callback announces that no application
   * received the records. Each record's next delivery then reuses the current attempt number.
   */
  onUnused(records: readonly UnusedAttempt[]): void
  firstAttemptAt(slot: number, feed: FeedId, index: number): number | undefined
  onSettled(): void
}

export class BorrowedRecords implements AckHandler {
  readonly #options: BorrowedRecordsOptions
  readonly #borrowed = new Map<Delivery, { from: PeerId; until: number }>()
  readonly #asks = new Map<number, (lend: { from: PeerId; message: Lend }) => void>()
  #lastAsk = 0
  readonly #timer: WakeTimer
  readonly #stalled: StalledFeeds

  constructor(options: BorrowedRecordsOptions) {
    this.#options = options
    this.#timer = new WakeTimer(options.clock, () => this.#onTime())
    this.#stalled = new StalledFeeds((feed) => options.log.feeds.get(feed)?.last ?? 0)
  }

  get topic(): TopicName {
    return this.#options.log.topic
  }

  get visibilityMs(): number {
    return this.#options.settings.visibilityMs
  }

  firstAttemptAt({ slot, feed, index }: Delivery): number | undefined {
    return this.#options.firstAttemptAt(slot, feed, index)
  }

  /**
   * Asks the member `from` to lend up to `max` records. Resolves with an empty list if the member has none to lend, or
   * does not answer in time.
   */
  ask(from: PeerId, max: number, runs = false): Promise<LoadedRecord[]> {
    return this.#borrow({ type: 'ask', to: from, id: ++this.#lastAsk, max, ...(runs && { runs }) })
  }

  /** Like `ask`, but the member may lend only the named records. */
  pick(from: PeerId, named: readonly NamedRecord[], max: number): Promise<LoadedRecord[]> {
    const records = named.map((each): PickMessage['records'][number] => [each.feed, each.seq, each.index, each.from])
    return this.#borrow({ type: 'pick', to: from, id: ++this.#lastAsk, max, records })
  }

  async #borrow(message: Ask | PickMessage): Promise<LoadedRecord[]> {
    const { clock, send } = this.#options
    const { to: from, id } = message
    const runs = message.type === 'ask' && message.runs
    const asked = clock.now()
    const { promise, resolve } = Promise.withResolvers<Lend>()
    const answered = waitAtMost(clock, limits.groupLoanWaitMs, promise)
    this.#asks.set(id, (lend) => void (lend.from === from && resolve(lend.message)))
    const [lend] = await Promise.all([answered, send(message).catch(expecting(...operatingErrors))])
    this.#asks.delete(id)
    if (lend === undefined) return []
    const late: LentRecord[] = []
    const request = { from, asked, until: clock.now() + lend.visibilityMs, late }
    const loaded = await Promise.all(lend.records.map((record) => this.#load(record, request)))
    if (late.length > 0) this.#returnUndelivered(from, late)
    // If the argument `runs` is true, the loan may contain several records of one key. Those records must be delivered
    // in order. So if a record could not be loaded, give all records after it back to the lender.
    const end = runs && loaded.includes(undefined) ? loaded.indexOf(undefined) : loaded.length
    for (const one of loaded.splice(end)) if (one !== undefined) this.returnUnused(one.delivery)
    return loaded.filter((one) => one !== undefined)
  }

  onLend(from: PeerId, message: Lend): void {
    const ask = this.#asks.get(message.id)
    if (ask !== undefined) ask({ from, message })
    // The answer arrived after the request timed out, so give the records back.
    else if (message.records.length > 0) this.#returnUndelivered(from, message.records)
  }

  get isIdle(): boolean {
    for (const delivery of this.#borrowed.keys()) if (this.isHeld(delivery)) return false
    return true
  }

  get inFlight(): Delivery[] {
    return [...this.#borrowed.keys()].filter((delivery) => this.isHeld(delivery))
  }

  isHeld(delivery: Delivery): boolean {
    const loan = this.#borrowed.get(delivery)
    return loan !== undefined && loan.until > this.#options.clock.now()
  }

  /**
   * Call this when the application receives the record. Extends the loan to a full visibility timeout if needed.
   * Returns false if the loan has ended.
   */
  deliver(delivery: Delivery): boolean {
    const left = (this.#borrowed.get(delivery)?.until ?? 0) - this.#options.clock.now()
    if (left <= 0) return false
    if (left < this.visibilityMs - lateMs) this.#extendLoan(delivery, this.visibilityMs)
    return true
  }

  close(): void {
    this.#timer.close()
  }

  /**
   * Updates the loan of a record, if we have borrowed that record. Called when an application on another member uses
   * the record's receipt:
   * - If the application settled the record, `until` is undefined and the loan ends.
   * - If the application extended the visibility timeout, `until` is the new end of the loan.
   */
  onReceipt({ feed, index, attempt }: Pick<Delivery, 'feed' | 'index'> & { attempt?: number }, until?: number): void {
    for (const [delivery, loan] of this.#borrowed) {
      if (delivery.index !== index || delivery.feed !== feed || delivery.attempt !== (attempt ?? delivery.attempt))
        continue
      if (until === undefined) {
        this.#borrowed.delete(delivery)
        this.#options.onSettled()
        return
      }
      loan.until = until
      this.#timer.wakeAt(until)
    }
  }

  async ack(delivery: Delivery): Promise<void> {
    this.#throwIfLost(delivery)
    delivery.isSettled = true
    await this.#finish(delivery)
  }

  async nack(delivery: Delivery, delayMs: number): Promise<void> {
    this.#throwIfLost(delivery)
    delivery.isSettled = true
    const isLast = delivery.attempt >= receivesMaxOf(this.#options.settings)
    const loaded = isLast ? await this.#loadAgain(delivery) : undefined
    if (loaded === undefined) await this.#returnOne(delivery, delayMs || retryMsOf(this.#options, delivery))
    else await this.#moveToDeadLetters(loaded, 'max-receives')
  }

  async reject(delivery: Delivery): Promise<void> {
    this.#throwIfLost(delivery)
    delivery.isSettled = true
    const loaded = await this.#loadAgain(delivery)
    if (loaded === undefined) await this.#returnOne(delivery, 0, { rejected: true })
    else await this.#moveToDeadLetters(loaded, 'rejected')
  }

  returnUnused(delivery: Delivery): void {
    if (!this.#borrowed.has(delivery)) return
    this.#options.onUnused([delivery])
    this.#options.clock.tasks.run('return a record', this.#returnOne(delivery, 0, { keepPlace: true }))
  }

  extend(delivery: Delivery, ms: number): void {
    this.#throwIfLost(delivery)
    this.#extendLoan(delivery, ms)
  }

  onUndecodable(loaded: LoadedRecord): void {
    this.#moveToDeadLetters(loaded, 'undecodable').catch(this.#options.clock.tasks.reporting('move a dead letter'))
  }

  /**
   * Moves a borrowed record to the dead letters. The borrower does this itself, because it has already loaded the
   * record. The loan is extended so that it does not end during the move.
   */
  async #moveToDeadLetters(loaded: LoadedRecord, reason: DeadReason): Promise<void> {
    const { delivery } = loaded
    if (!this.isHeld(delivery)) return
    this.#extendLoan(delivery, deadLetterMs)
    try {
      await this.#options.moveToDeadLetters(loaded, reason, delivery.attempt)
      await this.#finish(delivery)
    } catch (error) {
      const { tasks } = this.#options.clock
      tasks.report('move a dead letter', error, sendErrors)
      const how = reason === 'rejected' ? { rejected: true as const } : {}
      if (this.#borrowed.has(delivery))
        tasks.run('return a record', this.#returnOne(delivery, limits.groupRetryMs, how))
    }
  }

  #extendLoan(delivery: Delivery, ms: number): void {
    const loan = this.#borrowed.get(delivery)
    if (loan === undefined) return
    loan.until = this.#options.clock.now() + ms
    this.#timer.wakeAt(loan.until)
    const extensions = [returnOf(delivery, ms)]
    this.#options.clock.tasks.run('extend a loan', this.#return(loan.from, { nacks: [], extensions }))
  }

  async #finish(delivery: Delivery): Promise<void> {
    this.#borrowed.delete(delivery)
    const { group, deliveryLog, isOutranked, onAcked, onSettled } = this.#options
    const { confirmed, written } = deliveryLog.logAck(delivery)
    onAcked(delivery)
    onSettled()
    const [isKnown] = await Promise.all([confirmed, written])
    if (!isKnown || isOutranked(delivery.slot, delivery.term)) throw leaseLost(group, delivery, 'unheard', undefined)
  }

  /**
   * Reads a borrowed record from our log. Resolves with undefined if the record's batch does not reach this peer in
   * time, or if the record has just expired.
   */
  async #load(record: LentRecord, { from, asked, until, late }: LoanRequest): Promise<LoadedRecord | undefined> {
    const { log, clock, attributesOf, deliveryLog } = this.#options
    const [slot, feed, seq, index, start, attempt, term] = record
    const waitMs = this.#stalled.delayMsOf(feed, seq, clock.now()) > 0 ? 0 : limits.groupLoanWaitMs
    const batch = await awaitBatch(log, clock, { feed, seq, until: clock.now() + waitMs })
    if (batch === undefined) this.#stalled.onMissed(feed, seq, clock.now())
    const at = index - (batch?.head.fields.firstIndex ?? 0)
    const records = batch && at >= 0 && at < batch.head.fields.count ? recordsOf(batch) : undefined
    if (batch === undefined || records === undefined) {
      late.push(record)
      return undefined
    }
    const offset = (log.offsetOf(feed, seq) ?? 0) + at
    const time = batch.head.fields.time + records.timeDelta(at)
    const place = { slot, feed, index, from: start, offset, lane: undefined, seq, time }
    const delivery = new Delivery(place, attempt, term)
    const { expires = Number.POSITIVE_INFINITY } = attributesOf?.(records, at, batch.head.fields.time) ?? {}
    // Drop the record only if it expired after we requested the loan (at the time `asked`). The lender never lends an
    // expired record. So if the expiry time is before `asked`, the sender's clock is merely behind ours.
    // The exception is a record that we sent ourselves. A delayed presence card has then misled the lender.
    const isOwnClock = batch.head.author === this.#options.me && !this.#options.settings.keepDropped
    if ((isOwnClock || clock.of(expires) > asked) && clock.of(expires) <= clock.now()) {
      // If the group keeps expired records as dead letters (`keepDropped`), add the record to `late`. The records in
      // `late` go back to the lender, which creates the dead letters.
      if (this.#options.settings.keepDropped) late.push(record)
      else deliveryLog.logAck(delivery)
      return undefined
    }
    this.#borrowed.set(delivery, { from, until })
    this.#timer.wakeAt(until)
    return { delivery, batch: { head: batch.head, records, offset: offset - at }, at }
  }

  /**
   * Reads a borrowed record from our log again, so that it can be moved to the dead letters. Resolves with undefined if
   * the record is no longer readable here. The caller then gives the record back to the lender, which has its own copy.
   */
  async #loadAgain(delivery: Delivery): Promise<LoadedRecord | undefined> {
    const stored = await this.#options.log.at(delivery.offset).catch(expecting(...diskErrors))
    if (stored === undefined || 'damaged' in stored || stored.batch.head.feed !== delivery.feed) return undefined
    const { batch, offset } = stored
    const records = recordsOf(batch)
    return records && { delivery, batch: { head: batch.head, records, offset }, at: delivery.offset - offset }
  }

  #returnUndelivered(from: PeerId, records: readonly LentRecord[]): void {
    this.#options.onUnused(records.map(([slot, feed, , index, , attempt]) => ({ slot, feed, index, attempt })))
    const now = this.#options.clock.now()
    const nacks = records.map(([, feed, seq, index, , attempt, term]): Return => {
      const delayMs = this.#stalled.delayMsOf(feed, seq, now)
      return [feed, index, attempt, term, delayMs]
    })
    this.#options.clock.tasks.run('return records', this.#return(from, { nacks, extensions: [], keepPlace: true }))
  }

  /**
   * Gives borrowed records back to their lenders as soon as their visibility timeouts end. A lender would also take the
   * records back by itself, but only later. That fallback is meant for borrowers that have stopped responding.
   */
  #onTime(): void {
    const now = this.#options.clock.now()
    const over = new Map<PeerId, Return[]>()
    let next = Number.POSITIVE_INFINITY
    for (const [delivery, { from, until }] of this.#borrowed) {
      if (until > now) {
        next = Math.min(next, until)
        continue
      }
      this.#borrowed.delete(delivery)
      const returns = over.get(from) ?? []
      over.set(from, returns)
      returns.push(returnOf(delivery, retryMsOf(this.#options, delivery)))
    }
    for (const [from, all] of over)
      for (let at = 0; at < all.length; at += limits.groupConcurrencyMax) {
        const nacks = all.slice(at, at + limits.groupConcurrencyMax)
        this.#options.clock.tasks.run('return records', this.#return(from, { nacks, extensions: [], keepPlace: true }))
      }
    if (next < Number.POSITIVE_INFINITY) this.#timer.wakeAt(next)
    if (over.size > 0) this.#options.onSettled()
  }

  async #returnOne(delivery: Delivery, ms: number, how: Pick<Returned, 'keepPlace' | 'rejected'> = {}): Promise<void> {
    const loan = this.#borrowed.get(delivery)
    this.#borrowed.delete(delivery)
    const written = loan && this.#return(loan.from, { nacks: [returnOf(delivery, ms)], extensions: [], ...how })
    this.#options.onSettled()
    await written
  }

  async #return(to: PeerId, what: Omit<Returned, 'type' | 'to'>): Promise<void> {
    await this.#options.send({ type: 'return', to, ...what }).catch(expecting(...operatingErrors))
  }

  maySettle(delivery: Delivery): boolean {
    return !delivery.isSettled && this.#options.isLeaseValid() && this.isHeld(delivery)
  }

  #throwIfLost(delivery: Delivery): void {
    if (this.maySettle(delivery)) return
    const loan = this.#borrowed.get(delivery)
    const { group } = this.#options
    this.#borrowed.delete(delivery)
    throw leaseLost(group, delivery, delivery.isSettled ? 'settled' : 'expired', loan?.from)
  }
}

function returnOf({ feed, index, attempt, term }: Delivery, ms: number): Return {
  return [feed, index, attempt, term, ms]
}
