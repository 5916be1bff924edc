/**
 * The async iterator that `consume()` returns. It yields the records of this member's slots and, for a queue, records
 * borrowed from other members. With a selector, or in a queue with message groups, all records come from a picker.
 */

import { limits } from '../../../base/limits.ts'
import type { Selector } from '../../../base/message/selector/selector.ts'
import { checkWhere } from '../../../base/message/where.ts'
import { type Pulled, PullIterator } from '../../../base/pull-iterator.ts'
import { expecting, operatingErrors } from '../../../base/tasks.ts'
import type { ConsumeOptions } from '../../../base/types.ts'
import { checkConcurrency, checkNames, checkSignal } from '../../../base/validate.ts'
import type { Codec } from '../../topic/codec.ts'
import { Borrower } from '../lending/borrower.ts'
import type { Member } from '../member.ts'
import { PickedRecords } from '../picking/picked-records.ts'
import { DeliveredRecord, decode } from './delivered-record.ts'
import type { Delivery, LoadedRecord } from './delivery.ts'
import type { Dispatcher } from './dispatcher.ts'
import type { LoadBudget } from './load-budget.ts'
import type { LocalConsumer } from './local-consumers.ts'
import { Prefetch } from './prefetch.ts'

/**
 * A consumer's registration with its queue. The queue uses registrations to count its consumers across the cluster, and
 * to enforce rules such as an exclusive consumer.
 */
export interface Seat {
  /**
   * Resolves when the consumer may receive records. Rejects if the queue does not admit the consumer. The field is
   * undefined if the consumer may receive records immediately.
   */
  readonly active: Promise<void> | undefined
  /** Default: 0. */
  readonly priority?: number
  /**
   * Unregisters the consumer. That may trigger a queue rule such as `autoDelete`, and the promise resolves after the
   * rule has been applied. Safe to call twice.
   */
  leave(): Promise<void>
  /** Calls `act` if this consumer must stop because a consumer on another peer has the exclusive right to the queue. */
  onEvicted(act: (error: unknown) => void): void
}

/** Borrowing records one by one would cost a round trip each. */
const clientLoanSize = 100

export class Consumer<T> extends PullIterator<DeliveredRecord<T>> implements LocalConsumer {
  /** How many records the consumer may borrow at once. */
  #loanSize = 1
  /** The memory budget for large records. Gateways replace it with a budget that all consumers of one client share. */
  budget: LoadBudget
  #concurrency: number
  readonly #member: Member
  readonly #codec: Codec
  readonly #borrower: Borrower
  readonly #seat: Seat | undefined
  #selector: Selector | undefined
  #joining: Promise<void> | undefined
  #picked: PickedRecords | undefined
  #prefetch: Prefetch
  /**
   * The buffer of records that the application has not received yet. A record may stay in this array for a while after
   * the dispatcher has taken the record back.
   */
  #queue: LoadedRecord[] = []
  #ready = 0
  #inFlight = 0
  #dispatcher: Dispatcher | undefined
  #unaskedSince: number | undefined
  #isOutranked = false

  /** Throws `InvalidOption`. */
  constructor(member: Member, codec: Codec, options: ConsumeOptions, takeSeat?: () => Seat) {
    super()
    checkNames('consume', options)
    const { concurrency = 1, signal } = options
    checkConcurrency(concurrency, 'unlimited')
    checkSignal(signal)
    this.#selector = checkWhere(options.where)
    this.#concurrency = concurrency
    this.#prefetch = new Prefetch(concurrency)
    this.#member = member
    this.budget = member.newLoadBudget()
    this.#codec = codec
    this.#borrower = new Borrower(member, () => {
      this.serve()
      this.#dispatcher?.serve()
      this.onOffer()
    })
    this.#seat = takeSeat?.()
    this.#seat?.onEvicted((error) => this.fail(error))
    this.endOn(signal)
    if (!this.isOver) this.#joining = this.#join()
  }

  /** How many records the dispatcher may assign to this consumer. Each borrowed record lowers this number by one. */
  get concurrency(): number {
    if (this.#picks) return 0
    // Even with unlimited concurrency, buffer at most `groupConcurrencyMax` records for the application.
    return this.#inFlight + Math.min(this.#room, limits.groupConcurrencyMax) + this.#prefetch.size
  }

  get ahead(): number {
    return this.#prefetch.size
  }

  /** Records without a message group are picked too, so that they keep their order among the other records. */
  get #picks(): boolean {
    return this.#selector !== undefined || this.#member.queue.hasGroups
  }

  get #room(): number {
    if (this.#concurrency === Number.POSITIVE_INFINITY) return this.#concurrency
    const room = this.#concurrency - this.#inFlight - (this.#picked?.size ?? 0)
    // `#borrower.size` loops over all borrowed records, so it is read only near the limit.
    const roomMin = room - this.#borrower.sizeMax
    return roomMin >= limits.groupConcurrencyMax ? roomMin : room - this.#borrower.size
  }

  /**
   * Changes the concurrency, which may be 0. If the new value is lower, the consumer gives back all of its buffered
   * records, so that other consumers can receive them.
   */
  limit(concurrency: number): void {
    const isLower = concurrency < this.#concurrency
    this.#concurrency = concurrency
    this.#prefetch = new Prefetch(concurrency)
    if (isLower) {
      for (const { delivery } of this.takeBack()) this.#dispatcher?.returnUnused(delivery)
      this.#borrower.returnUnread()
    }
    this.#dispatcher?.serve()
    this.onOffer()
  }

  /** Prepares the consumer for a gateway's client, which accepts many records at a time. */
  serveClient(budget: LoadBudget): void {
    this.#loanSize = clientLoanSize
    this.budget = budget
  }

  /** Replaces the selector. Records that the consumer has buffered already need not match the new one. */
  select(selector: Selector): void {
    this.#selector = selector
    this.#picked?.end()
    this.#picked = undefined
    this.onOffer()
  }

  /** Whether the consumer has room, and would take any record outside the message groups of other consumers. */
  get takesAny(): boolean {
    if (this.#dispatcher === undefined || this.isOver || this.#selector !== undefined) return false
    return this.#room + this.#borrower.asked > 0
  }

  /**
   * Says whether a consumer with a higher priority has room. Returns true if the caller must pause this consumer. In a
   * queue with message groups it goes on instead, but only with its own groups.
   */
  outrank(isOutranked: boolean): boolean {
    if (this.#isOutranked && !isOutranked) this.#picked?.wake()
    this.#isOutranked = isOutranked
    return isOutranked && !this.#member.queue.hasGroups
  }

  /** Whether the application has more records in flight than the current concurrency allows. */
  get isOverLimit(): boolean {
    return this.#room < 0
  }

  /**
   * Resolves when the consumer has joined, and all members have had time to offer the records that they have now. The
   * wait ends early if `isOver` returns true.
   */
  async offered(isOver: () => boolean): Promise<void> {
    const isDone = () => this.isOver || isOver()
    await this.#joining
    if (!isDone()) await this.#member.settled('there')
    if (!isDone()) await this.#member.queue.othersOffered(isDone).catch(expecting(...operatingErrors))
    if (!isDone()) await this.#picked?.settled()
  }

  releasePrefetched(): void {
    if (this.#room > 0) return
    this.#prefetch = new Prefetch(this.#concurrency)
    for (const { delivery } of this.takeBack()) this.#dispatcher?.returnUnused(delivery)
  }

  override next(): Promise<Pulled<DeliveredRecord<T>>> {
    this.#unaskedSince = undefined
    this.#member.wake(this)
    const result = super.next()
    if (this.waiting > 0) this.onOffer()
    return result
  }

  override nextReady(): DeliveredRecord<T> | undefined {
    this.#unaskedSince = undefined
    return super.nextReady()
  }

  onOffer(): void {
    // This method also runs after a borrowed record is settled. A waiting `next()` call may then be within the
    // concurrency limit again, so answer such calls first.
    this.serve()
    this.#pick()
    if (this.#picks) return
    // Borrow in a later microtask. The dispatcher can then first assign records from the slots that our own member
    // holds.
    queueMicrotask(() => {
      const free = this.concurrency - (this.#dispatcher?.assignedCount(this) ?? this.#concurrency)
      // Borrow at most `loanSize` records for each waiting `next()` call, so that other consumers can have the rest.
      const loanSize = Math.min(
        this.#loanSize,
        Math.ceil(limits.groupLoadedBytesMax / this.#member.queue.recordBytesMax),
      )
      this.#borrower.ask(Math.min(free, this.#room, this.waiting * loanSize))
    })
  }

  push(loaded: LoadedRecord, now: number): void {
    if (this.#ready === 0 && this.waiting > 0 && this.#room > 0) this.#prefetch.onRefilled(now)
    this.#queue.push(loaded)
    loaded.delivery.heldBy = 'consumer'
    this.#ready++
    this.serve()
    // The record was assigned before the consumer paused, and must not wait until it resumes.
    if (this.#concurrency === 0) queueMicrotask(() => this.releasePrefetched())
  }

  isStalled(since: number): boolean {
    return this.#unaskedSince !== undefined && this.#unaskedSince <= since
  }

  takeBack(): LoadedRecord[] {
    this.#unaskedSince = undefined
    this.#picked?.returnUnread()
    const unused = this.#buffered()
    this.#queue = []
    for (const { delivery } of unused) this.#pass(delivery, undefined)
    return unused
  }

  onRevoked(delivery: Delivery): void {
    const wasInFlight = delivery.heldBy === 'application'
    this.#pass(delivery, undefined)
    // The application now has room, so deliver a prefetched record.
    if (wasInFlight && this.waiting > 0 && this.#ready > 0) queueMicrotask(() => this.serve())
    this.#picked?.wake()
  }

  onBeat(now: number): void {
    // A borrowed record may have timed out, which makes room for another record.
    this.serve()
    if ((this.#ready > 0 || this.#picked?.hasUnread) && this.waiting === 0) this.#unaskedSince ??= now
    const waiting = this.#buffered()
    if (!this.#prefetch.isSlow(waiting[0]?.delivery)) return
    for (const { delivery } of waiting.slice(Math.max(0, this.#room))) this.#dispatcher?.requeue(delivery)
  }

  protected onEnd(): void {
    this.#dispatcher?.leave(this, this.takeBack())
    this.#borrower.end()
    this.#picked?.end()
    this.#member.leave(this)
    this.#seat?.leave().catch(this.#member.tasks.reporting('unregister a consumer', operatingErrors))
  }

  /** Like `end`, for a client that may open another consumer at once. */
  endForNow(): void {
    if (!this.isOver) this.#member.queue.beforeClientLeaves()
    this.end()
  }

  async #join(): Promise<void> {
    try {
      if (this.#seat?.active !== undefined) await this.#seat.active
      if (this.isOver) return
      this.#dispatcher = await this.#member.join(this)
      if (this.#dispatcher === undefined) this.end()
      else this.#pick()
    } catch (error) {
      this.fail(error)
    }
  }

  #pick(): void {
    if (this.#picked !== undefined) {
      this.#picked.wake()
      return
    }
    const pickers = this.isOver || this.#dispatcher === undefined ? undefined : this.#member.pickersFor(this.#selector)
    this.#picked =
      pickers &&
      new PickedRecords(pickers, {
        selector: this.#selector,
        priority: this.#seat?.priority ?? 0,
        isOutranked: () => this.#isOutranked,
        // Records that were assigned to us before we began to pick come first.
        room: () => (this.waiting > 0 && this.#dispatcher?.assignedCount(this) === this.#inFlight ? this.#room : 0),
        onChange: () => {
          this.#dispatcher?.serve()
          this.onOffer()
        },
      })
  }

  protected take(): DeliveredRecord<T> | undefined {
    const dispatcher = this.#dispatcher
    if (dispatcher === undefined) return undefined
    const picked = this.#picked && this.#nextPicked(this.#picked)
    if (picked !== undefined) return picked
    while (this.#ready > 0 && this.#room > 0) {
      const loaded = this.#queue.shift() as LoadedRecord
      const { delivery } = loaded
      if (delivery.heldBy !== 'consumer') continue
      this.#pass(delivery, undefined)
      const value = decode(this.#codec, loaded)
      if (value === undefined) dispatcher.onUndecodable(loaded)
      else if (dispatcher.deliver(delivery)) {
        this.#pass(delivery, 'application')
        this.#prefetch.onDelivered()
        if (this.#concurrency > limits.groupConcurrencyMax) this.#refill(dispatcher)
        return new DeliveredRecord<T>(dispatcher, loaded, value.value as T)
      }
    }
    return this.#ready > 0 ? undefined : this.#nextBorrowed()
  }

  /**
   * Asks the dispatcher for more records if this consumer's buffer is empty or half empty. Normally an acknowledgement
   * triggers a refill. This method is used only if the concurrency exceeds the buffer, and the consumer must receive
   * records even if it acknowledges none.
   */
  #refill(dispatcher: Dispatcher): void {
    if (this.#ready === 0 || this.#ready === limits.groupConcurrencyMax / 2) dispatcher.serve()
  }

  #nextPicked(records: PickedRecords): DeliveredRecord<T> | undefined {
    for (let picked = records.next(); picked !== undefined; picked = records.next()) {
      const { loaded, handler } = picked
      const value = decode(this.#codec, loaded)
      if (value === undefined) handler.onUndecodable(loaded)
      else if (handler.deliver(loaded.delivery)) return new DeliveredRecord<T>(handler, loaded, value.value as T)
      // The later records may belong to the same message group, and must not overtake this record.
      else records.returnUnread()
    }
    return undefined
  }

  #nextBorrowed(): DeliveredRecord<T> | undefined {
    const { borrowed } = this.#member.queue
    for (let loaded = this.#borrower.next(); loaded && borrowed; loaded = this.#borrower.next()) {
      const value = decode(this.#codec, loaded)
      if (value === undefined) borrowed.onUndecodable(loaded)
      else if (borrowed.deliver(loaded.delivery)) return new DeliveredRecord<T>(borrowed, loaded, value.value as T)
    }
    return undefined
  }

  #buffered(): LoadedRecord[] {
    return this.#queue.filter(({ delivery }) => delivery.heldBy === 'consumer')
  }

  #pass(delivery: Delivery, to: Delivery['heldBy']): void {
    if (delivery.heldBy === 'consumer') this.#ready--
    if (delivery.heldBy === 'application') this.#inFlight--
    if (to === 'application') this.#inFlight++
    delivery.heldBy = to
  }
}
