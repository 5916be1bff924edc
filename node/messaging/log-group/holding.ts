/**
 * Consumes one partition for the group member that holds it. This class reads ahead, delivers records, and saves the
 * group's progress in a register of the partition.
 *
 * Every write of the progress is a compare-and-set. If another member has taken over the partition, for example while
 * our process was paused, our writes fail. So a replaced member cannot acknowledge any more records.
 */

import { sleep, waitAtMost } from '../../base/async.ts'
import { limits } from '../../base/limits.ts'
import type { Clock, Timer } from '../../base/ports.ts'
import { operatingErrors, sendErrors, settleErrors } from '../../base/tasks.ts'
import type { DeadReason, FeedId } from '../../base/types.ts'
import type { Settler } from '../lending/client/delivery.ts'
import { leaseLost } from '../lending/lease-lost.ts'
import { receivesMaxOf } from '../lending/settings.ts'
import type { Replica } from '../log/contract.ts'
import type { RegisterAnswer } from '../log/transport/register-requests.ts'
import type { Holder, Progress } from '../log-progress/progress.ts'
import { ReadAhead } from './read-ahead.ts'
import { type OpenRecord, Window } from './window.ts'

/**
 * One attempt to deliver a record. The fields `feed` and `index` identify the record. Despite their names, `feed` holds
 * the partition number, and `index` holds the record's offset.
 */
export interface LogDelivery {
  readonly holding: DeliverySource
  readonly record: OpenRecord
  readonly feed: FeedId
  readonly index: number
  readonly attempt: number
  /** The fencing token. It is the version number of the group's stored progress when this member took the partition. */
  readonly term: number
  readonly seek?: number | undefined
  /** The deadline. The record is redelivered unless the consumer settles or extends the delivery before this time. */
  until: number
  /** The reason why the delivery has ended. Undefined while the delivery can still be settled. */
  end: 'settled' | 'expired' | 'taken' | undefined
  /** Called once, when the delivery ends. */
  onEnd(): void
}

/** Settles the deliveries of one partition. */
export interface DeliverySource extends Settler<LogDelivery> {
  /** The number of the partition. */
  readonly number: number
  returnUnused(delivery: LogDelivery): void
  onUndecodable(delivery: LogDelivery): Promise<void>
}

type Settled = Pick<LogDelivery, 'record' | 'feed' | 'index' | 'attempt'>

export interface HoldingOptions {
  readonly number: number
  readonly group: string
  readonly register: string
  /** The name of the register that lists the group's redriven records. */
  readonly redrivenRegister: string
  readonly copy: Replica
  readonly clock: Clock
  readonly leaseMs: number
  readonly maxReceives: number
  /** If true, records are delivered in the order of their offsets whatever their keys, and have no deadline. */
  readonly isForwarded?: boolean | undefined
  readonly holder: Holder
  readonly progress: Progress
  /** The version of the group's stored progress after this member took the partition. */
  readonly version: number
  /** True if the previous holder stopped without a handover. One of the records may have crashed that holder. */
  readonly isAfterFailure: boolean
  write(value: Uint8Array, expect: number, isNews: boolean): Promise<RegisterAnswer>
  sendToDeadLetters(record: OpenRecord, reason: DeadReason, attempts: number): Promise<void>
  /** Called when records may be available for delivery. */
  onReady(): void
  /** Called when the group's stored progress no longer names this member as the partition's holder. */
  onReleased(): void
  /** Called when this member stops holding the partition, for any reason. */
  onOver(): void
}

interface Waiter {
  readonly delivery: Settled
  resolve(): void
  reject(error: unknown): void
}

export class Holding implements DeliverySource {
  readonly #options: HoldingOptions
  readonly #token: number
  readonly #window: Window
  readonly #reader: ReadAhead
  readonly #inFlight = new Set<LogDelivery>()
  /** The number of records that are being moved to the dead-letter queue. */
  #deadLettering = 0
  /** The maximum number of unacknowledged records. */
  #inFlightMax: number
  #version: number
  #waiters: Waiter[] = []
  #isChanged = false
  #writing: Promise<void> | undefined
  #gathering: Timer | undefined
  /** The number of acknowledgements that the last write of the progress contained. */
  #lastCount = 0
  /** True if another member may have taken the partition. Delivery is suspended until a write succeeds. */
  #isUnsure = false
  #isLeaving = false
  #isOver = false
  #onIdle = () => {}

  constructor(options: HoldingOptions) {
    this.#options = options
    this.#token = options.version
    this.#version = options.version
    this.#window = new Window({ ignoresKeys: options.isForwarded })
    // One of the records may have crashed the previous holder, and may crash us too. A crash costs every in-flight
    // record one delivery attempt. So after a failure, start with a limit of one record in flight. Each finished record
    // raises the limit by one.
    this.#inFlightMax = options.isAfterFailure && !options.isForwarded ? 1 : Number.POSITIVE_INFINITY
    const onSkipped = () => {
      this.#isChanged = true
      this.#writeSoon()
    }
    this.#reader = new ReadAhead({ ...options, window: this.#window, onSkipped })
    this.#reader.load()
  }

  get number(): number {
    return this.#options.number
  }

  /** Starts the delivery of the next record. Returns undefined if no record can be delivered now. */
  take(onEnd: () => void): LogDelivery | undefined {
    if (this.#isUnsure || this.#isLeaving || this.#isOver || this.#inFlight.size >= this.#inFlightMax) return undefined
    const { clock, number, leaseMs, maxReceives, isForwarded, progress } = this.#options
    const now = clock.now()
    const record = this.#window.take(now)
    if (this.#window.waiting < limits.logGroupAheadMin) this.#reader.load()
    if (record === undefined) return undefined
    const tries = this.#triesOf(record)
    if (tries >= receivesMaxOf({ maxReceives })) {
      // The record has already used its last allowed attempt. A previous holder made that attempt, and then crashed or
      // left without settling the record.
      const last = { record, feed: `${number}` as FeedId, index: record.offset, attempt: tries }
      this.#sendToDeadLetters(last, 'max-receives').catch(clock.tasks.reporting('move a dead letter', settleErrors))
      return this.take(onEnd)
    }
    const delivery: LogDelivery = {
      holding: this,
      record,
      feed: `${number}` as FeedId,
      index: record.offset,
      attempt: tries + 1,
      term: this.#token,
      seek: progress.seek,
      until: isForwarded ? Number.POSITIVE_INFINITY : now + leaseMs,
      end: undefined,
      onEnd,
    }
    this.#inFlight.add(delivery)
    return delivery
  }

  /** Acknowledges a record. Resolves when a majority of the voters has stored the acknowledgement. */
  ack(delivery: LogDelivery): Promise<void> {
    this.#assertOpen(delivery)
    this.#endDelivery(delivery, 'settled')
    this.#finish(delivery.record)
    return this.#committed(delivery)
  }

  async nack(delivery: LogDelivery, delayMs: number, reason?: string): Promise<void> {
    this.#assertOpen(delivery)
    delivery.record.error = reason
    this.#endDelivery(delivery, 'settled')
    await this.#onFailedDelivery(delivery, delayMs)
  }

  async reject(delivery: LogDelivery, reason?: string): Promise<void> {
    this.#assertOpen(delivery)
    delivery.record.error = reason
    this.#endDelivery(delivery, 'settled')
    await this.#sendToDeadLetters(delivery, 'rejected')
  }

  extend(delivery: LogDelivery, ms: number): void {
    this.#assertOpen(delivery)
    delivery.until = this.#options.clock.now() + ms
  }

  /** Puts back a record that the application never saw. The delivery does not count as an attempt. */
  returnUnused(delivery: LogDelivery): void {
    if (delivery.end !== undefined) return
    this.#endDelivery(delivery, 'settled')
    this.#window.putBack(delivery.record)
    this.#options.onReady()
  }

  async onUndecodable(delivery: LogDelivery): Promise<void> {
    this.#endDelivery(delivery, 'settled')
    await this.#sendToDeadLetters(delivery, 'undecodable')
  }

  /**
   * Checks that this member still holds the partition. Call this after losing contact with the coordinator for a while.
   * Delivery is suspended until a write of the progress succeeds. That write would fail if another member had taken the
   * partition.
   */
  confirm(): void {
    this.#isUnsure = true
    this.#isChanged = true
    this.#write()
  }

  /**
   * Called after each commit in the partition. The commit may contain new records, or a new version of the group's
   * stored progress.
   */
  onCommitted(): void {
    if (this.#isOver) return
    const { copy, register } = this.#options
    const known = copy.registers.committed(register)
    // A newer version of the progress means that another member has taken the partition, unless our own write is
    // pending. In that case the version may be ours, because we can see the commit before the response to our write.
    if (this.#writing === undefined && known !== undefined && known.version > this.#version) this.#lose('taken')
    else this.#reader.load()
  }

  /** Ends the deliveries whose deadline has passed. Call this every `limits.logTickMs`. */
  tick(): void {
    const now = this.#options.clock.now()
    for (const delivery of this.#inFlight) {
      if (now < delivery.until) continue
      this.#endDelivery(delivery, 'expired')
      this.#onFailedDelivery(delivery, 0).catch(this.#options.clock.tasks.reporting('expire a delivery', settleErrors))
    }
    // A read can fail, or miss a commit while it ends. An idle log has no later commit that would repeat the read.
    if (this.#reader.takeRedriven() || this.#reader.isBehind) this.#reader.load()
    // Check for deliverable records on every tick, because a nacked record's redelivery delay may have ended.
    if (this.#window.waiting > 0) this.#options.onReady()
  }

  /**
   * Frees the partition for another member. First stops delivering, and waits for the records in flight to be settled.
   * The wait is limited to `leaseMs`. Dead letters get more time, or the next member would send them again.
   */
  async release(): Promise<void> {
    if (this.#isLeaving || this.#isOver) return
    this.#isLeaving = true
    const { leaseMs, progress, write } = this.#options
    await this.#waitFor(() => this.#inFlight.size === 0, leaseMs)
    for (const delivery of this.#inFlight) {
      this.#endDelivery(delivery, 'taken')
      this.#addTry(delivery.record)
    }
    await this.#waitFor(() => this.#deadLettering === 0, limits.confirmTimeoutMs)
    while (this.#writing !== undefined) await this.#writing
    if (this.#isOver) return
    const waiters = this.#waiters
    this.#waiters = []
    this.#isChanged = false
    try {
      const { isSet } = await write(progress.encode(this.#version, undefined), this.#version, true)
      if (isSet) {
        this.#options.onReleased()
        for (const { resolve } of waiters) resolve()
      } else this.#rejectAll(waiters, 'taken')
    } catch (error) {
      this.#options.clock.tasks.report('release a partition', error, operatingErrors)
      this.#rejectAll(waiters, 'unheard')
    }
    this.#lose('taken')
  }

  async #waitFor(isIdle: () => boolean, ms: number): Promise<void> {
    const { promise, resolve } = Promise.withResolvers<void>()
    this.#onIdle = () => {
      if (this.#isOver || isIdle()) resolve()
    }
    this.#onIdle()
    await waitAtMost(this.#options.clock, ms, promise)
  }

  /** Stops immediately without a handover. Another member takes the partition when the lease expires. */
  close(): void {
    this.#lose('taken')
  }

  /** Throws `LeaseLost` if the delivery has ended or its deadline has passed. */
  #assertOpen(delivery: LogDelivery): void {
    const { group, clock } = this.#options
    if (delivery.end === undefined && clock.now() < delivery.until) return
    throw leaseLost(group, delivery, delivery.end ?? 'expired', undefined)
  }

  #endDelivery(delivery: LogDelivery, reason: NonNullable<LogDelivery['end']>): void {
    delivery.end = reason
    this.#inFlight.delete(delivery)
    delivery.onEnd()
    if (this.#inFlight.size === 0) this.#onIdle()
  }

  #finish(record: OpenRecord): void {
    const { progress } = this.#options
    if (record.redriven === undefined) progress.finish(record.offset)
    else progress.redriven.finish(record.redriven)
    this.#window.remove(record)
    this.#inFlightMax++
    this.#options.onReady()
  }

  #triesOf({ offset, redriven }: OpenRecord): number {
    const { progress } = this.#options
    return redriven === undefined ? progress.triesOf(offset) : progress.redriven.triesOf(redriven)
  }

  #addTry({ offset, redriven }: OpenRecord): void {
    const { progress } = this.#options
    if (redriven === undefined) progress.addTry(offset)
    else progress.redriven.addTry(redriven)
  }

  async #onFailedDelivery(delivery: Settled, delayMs: number): Promise<void> {
    const { record, attempt } = delivery
    const { maxReceives, clock, onReady } = this.#options
    this.#addTry(record)
    if (attempt >= receivesMaxOf({ maxReceives })) return this.#sendToDeadLetters(delivery, 'max-receives')
    record.notBefore = clock.now() + delayMs
    this.#window.putBack(record)
    onReady()
    return this.#committed(delivery)
  }

  /**
   * Moves a record to the dead-letter queue, and retries until that succeeds. In the meantime, any later record that
   * must stay in order with this record is held back.
   */
  async #sendToDeadLetters(delivery: Settled, reason: DeadReason): Promise<void> {
    const { sendToDeadLetters, clock } = this.#options
    const { record, attempt } = delivery
    this.#deadLettering++
    while (!this.#isOver) {
      try {
        await sendToDeadLetters(record, reason, attempt)
        break
      } catch (error) {
        clock.tasks.report('move a dead letter', error, sendErrors)
        await sleep(clock, limits.logVoteMs)
      }
    }
    this.#deadLettering--
    if (this.#isOver) return
    this.#finish(record)
    this.#onIdle()
    await this.#committed(delivery)
  }

  #committed(delivery: Settled): Promise<void> {
    return new Promise((resolve, reject) => {
      this.#waiters.push({ delivery, resolve, reject })
      this.#isChanged = true
      this.#writeSoon()
    })
  }

  /**
   * Schedules a write of the group's progress. The write is delayed, so that it can include more acknowledgements. The
   * more acknowledgements the previous write had, the longer the delay. There is no delay in two cases:
   * - No record is in flight.
   * - The previous write had at most one acknowledgement. This happens when the application awaits each `ack()`.
   */
  #writeSoon(): void {
    queueMicrotask(() => {
      const gatherMs = Math.min(limits.logGroupGatherMs, Math.floor(this.#lastCount / 2))
      if (this.#inFlight.size === 0 || gatherMs === 0) this.#write()
      else this.#gathering ??= this.#options.clock.after(gatherMs, () => this.#write())
    })
  }

  #write(): void {
    this.#gathering?.cancel()
    this.#gathering = undefined
    if (this.#writing !== undefined || !this.#isChanged || this.#isOver) return
    this.#writing = this.#writeAll().finally(() => {
      this.#writing = undefined
      if (this.#isChanged) this.#writeSoon()
    })
  }

  async #writeAll(): Promise<void> {
    const { progress, holder, write } = this.#options
    const waiters = this.#waiters
    this.#waiters = []
    this.#lastCount = waiters.length
    this.#isChanged = false
    const isConfirming = this.#isUnsure
    try {
      const { isSet, register } = await write(progress.encode(this.#version, holder), this.#version, false)
      if (!isSet || register === undefined) {
        this.#rejectAll(waiters, 'taken')
        this.#lose('taken')
        return
      }
      this.#version = register.version
      for (const { resolve } of waiters) resolve()
      if (isConfirming) {
        this.#isUnsure = false
        this.#options.onReady()
      }
      this.#reader.load()
    } catch (error) {
      this.#options.clock.tasks.report('save the progress of a group', error, operatingErrors)
      this.#rejectAll(waiters, 'unheard')
      this.#lose('unheard')
    }
  }

  #rejectAll(waiters: readonly Waiter[], reason: 'taken' | 'unheard'): void {
    for (const { delivery, reject } of waiters) reject(leaseLost(this.#options.group, delivery, reason, undefined))
  }

  #lose(reason: 'taken' | 'unheard'): void {
    if (this.#isOver) return
    this.#isOver = true
    this.#reader.close()
    this.#gathering?.cancel()
    this.#rejectAll(this.#waiters, reason)
    this.#waiters = []
    for (const delivery of this.#inFlight) this.#endDelivery(delivery, 'taken')
    this.#onIdle()
    this.#options.onOver()
  }
}
