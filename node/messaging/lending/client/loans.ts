/** The messages of one queue that this peer's consumers have in flight. */

import { Wakeup } from '../../../base/async.ts'
import { settleErrors } from '../../../base/tasks.ts'
import type { TopicName } from '../../../base/types.ts'
import type { Codec } from '../../topic/codec.ts'
import type { Opened } from '../../topic/message.ts'
import type { Act, Lost, Verb } from '../calls.ts'
import { leaseLost } from '../lease-lost.ts'
import { isOrdered, queueGroup } from '../settings.ts'
import { DeliveredRecord, decode } from './delivered-record.ts'
import type { DeliveryId, RecordHandler, Settler } from './delivery.ts'
import type { LogQueue } from './queue.ts'

/** The `index` of a loan is the message's offset, and its `term` is the leader's token for the delivery. */
export interface Loan extends DeliveryId {
  readonly firstAt: number
  readonly isOvertaken: boolean
  /** The end of the visibility timeout, on the monotonic clock. */
  until: number
  isSettled: boolean
  /** Why the leader has refused to settle the delivery. */
  lost?: Lost
  owner: Owner | undefined
  alias?: string
  /** In a group: the record's place in the topic, by which errors name it. */
  origin?: Pick<DeliveryId, 'feed' | 'index'>
}

/** A consumer, or the client of a call of `receive`. */
export interface Owner {
  readonly client?: object | undefined
  onFreed?(): void
}

export interface Lent {
  readonly delivery: Loan
  readonly batch: Opened
  readonly at: number
}

type Details = Partial<Pick<Act, 'ms' | 'text' | 'evenIfReturned'>>

/** If a wait on this peer uses up more of a visibility timeout than this, the timeout starts again. */
const waitShareMax = 0.01

export class Loans implements RecordHandler<Loan> {
  readonly topic: TopicName
  /** A client of the HTTP API derives a receipt from the message's id, which for a migrated message is the old id. */
  readonly aliases = new Map<string, Loan>()
  readonly #queue: LogQueue
  readonly #held = new Map<number, Loan>()
  readonly #freed = new Wakeup()
  #wakeAt = Number.POSITIVE_INFINITY

  constructor(queue: LogQueue) {
    this.#queue = queue
    this.topic = queue.log.group?.topic ?? queue.name
  }

  get size(): number {
    return this.#held.size
  }

  get visibilityMs(): number {
    return this.#queue.settings.visibilityMs
  }

  get isOrdered(): boolean {
    return isOrdered(this.#queue.settings)
  }

  get keepsResults(): boolean {
    return this.#queue.settings.keepResultsMs !== undefined
  }

  hasBackoff(): boolean {
    return Boolean(this.#queue.rules.backoffMs)
  }

  /** Hands a message to the application. A message that cannot be decoded becomes a dead letter instead. */
  deliver<T>(lent: Lent, codec: Codec, owner: Owner): DeliveredRecord<T> | undefined {
    const { delivery: loan } = lent
    const decoded = decode(codec, lent)
    if (decoded === undefined) {
      this.#settleInBackground(loan, 'undecodable')
      return undefined
    }
    const earlier = this.#held.get(loan.index)
    if (earlier !== undefined) this.#free(earlier)
    loan.owner = owner
    if (this.#held.size === 0) this.#queue.logs.queues.onLent(this.#queue)
    this.#held.set(loan.index, loan)
    this.#wakeAt = Math.min(this.#wakeAt, loan.until)
    const record = new DeliveredRecord<T>(this, lent, decoded.value as T)
    if (this.#queue.batches !== undefined) loan.origin = { feed: record.feed, index: record.index }
    else if (record.feed !== loan.feed) {
      loan.alias = `${record.id}/${loan.attempt}/${loan.term}`
      this.aliases.set(loan.alias, loan)
    }
    return record
  }

  ack(loan: Loan, isPatient = false, result?: string): Promise<void> {
    if (!isPatient || loan.isSettled) return this.#settleOnce(loan, 'ack', 0, result)
    loan.isSettled = true
    const { index: offset, term: token } = loan
    const act: Act = { verb: 'ack', offset, count: 1, token, ms: 0, evenIfReturned: false, text: result }
    const settling = this.#queue.settler.settlePatiently(act)
    this.#free(loan)
    return settling
  }

  nack(loan: Loan, delayMs: number, reason?: string): Promise<void> {
    const settling = this.#settleOnce(loan, 'nack', delayMs, reason)
    // In an ordered group, later records wait for this one.
    if (this.isOrdered) for (const consumer of this.#queue.consumers) consumer.giveBack()
    return settling
  }

  pause(loan: Loan, ms: number): Promise<void> {
    const settling = this.#settleOnce(loan, 'pause', ms)
    for (const consumer of this.#queue.consumers) consumer.giveBack()
    return settling
  }

  reject(loan: Loan, reason?: string): Promise<void> {
    return this.#settleOnce(loan, 'rejected', 0, reason)
  }

  extend(loan: Loan, ms: number, progress?: string): Promise<void> {
    return this.#settleOnce(loan, 'extend', ms, progress)
  }

  /** Restarts the visibility timeout of a message that has waited long on this peer. Call this before `deliver`. */
  renew(loan: Loan, waitedMs: number, ms = this.visibilityMs): void {
    if (waitedMs <= ms * waitShareMax) return
    loan.until = this.#queue.logs.steady.now() + ms
    this.#settleInBackground(loan, 'extend', ms)
  }

  returnUnused(loan: Loan): void {
    this.#settleInBackground(loan, 'unused')
  }

  maySettle(loan: Loan): boolean {
    return loan.owner !== undefined && this.#queue.logs.steady.now() < loan.until
  }

  firstAttemptAt({ firstAt }: Loan): number {
    return firstAt
  }

  /** Returns the object that settles deliveries which any peer may have received. */
  byReceipt(evenIfReturned: boolean): Settler<DeliveryId> {
    const settle = (delivery: DeliveryId, verb: Verb, ms: number, text?: string): Promise<void> =>
      this.settle(delivery, verb, { ms, text, evenIfReturned })
    return {
      ack: (delivery, _, result) => settle(delivery, 'ack', 0, result),
      nack: (delivery, ms, reason) => settle(delivery, 'nack', ms, reason),
      pause: (delivery, ms) => settle(delivery, 'pause', ms),
      reject: (delivery, reason) => settle(delivery, 'rejected', 0, reason),
      extend: (delivery, ms, progress) => settle(delivery, 'extend', ms, progress),
      hasBackoff: () => this.hasBackoff(),
    }
  }

  /** Throws `QueueFull`. */
  settle(delivery: DeliveryId & Partial<Loan>, verb: Verb, details: Details = {}): Promise<void> {
    const { ms = 0, evenIfReturned = false, text } = details
    const { settler, logs } = this.#queue
    const { index, term } = delivery
    const held = this.#held.get(index)
    const loan = held?.term === term ? held : undefined
    const settling = settler.settle(
      { verb, offset: index, count: 1, token: term, ms, evenIfReturned, text },
      (reason) => {
        delivery.lost = reason
        if (loan !== undefined) this.#free(loan)
        return this.#lost(delivery, reason)
      },
    )
    if (loan !== undefined && verb !== 'extend') this.#free(loan)
    else if (loan !== undefined) {
      loan.until = logs.steady.now() + ms
      this.#wakeAt = Math.min(this.#wakeAt, loan.until)
    }
    return settling
  }

  /** Ends the loan of a message that a commit has acknowledged. */
  onCommitted({ index, term }: DeliveryId): void {
    const loan = this.#held.get(index)
    if (loan?.term !== term) return
    loan.isSettled = true
    this.#free(loan)
  }

  /** Gives consumers their credit back for the messages whose visibility timeouts have ended. */
  expire(now: number): void {
    if (now < this.#wakeAt) return
    this.#wakeAt = Number.POSITIVE_INFINITY
    for (const loan of this.#held.values()) {
      if (loan.until <= now) this.#free(loan)
      else this.#wakeAt = Math.min(this.#wakeAt, loan.until)
    }
  }

  countHeld(into: Map<object, number>): void {
    for (const { owner } of this.#held.values())
      if (owner?.client !== undefined) into.set(owner.client, (into.get(owner.client) ?? 0) + 1)
  }

  /** Resolves when the messages that are in flight now are settled or have timed out. */
  async settled(): Promise<void> {
    for (const loan of [...this.#held.values()]) while (loan.owner !== undefined) await this.#freed.next()
  }

  #settleOnce(loan: Loan, verb: Verb, ms = 0, text?: string): Promise<void> {
    if (loan.isSettled) return Promise.reject(this.#lost(loan, loan.lost ?? 'settled'))
    loan.isSettled = verb !== 'extend'
    return this.settle(loan, verb, { ms, text })
  }

  #lost(delivery: DeliveryId & Pick<Loan, 'origin'>, reason: Lost): Error {
    return leaseLost(this.#queue.log.group?.name ?? queueGroup, delivery.origin ?? delivery, reason, undefined)
  }

  #settleInBackground(loan: Loan, verb: Verb, ms = 0): void {
    const settle = async (): Promise<void> => this.#settleOnce(loan, verb, ms)
    settle().catch(this.#queue.logs.clock.tasks.reporting('return a message', settleErrors))
  }

  #free(loan: Loan): void {
    const { owner } = loan
    if (owner === undefined) return
    loan.owner = undefined
    this.#held.delete(loan.index)
    if (loan.alias !== undefined) this.aliases.delete(loan.alias)
    owner.onFreed?.()
    this.#freed.wake()
  }
}
