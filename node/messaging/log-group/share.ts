/**
 * An application's part of a shared group in one partition. It borrows records from the partition's leader, and applies
 * what is particular to applications: the time limit for each record, the delivery limit, and dead letters.
 */

import { waitAtMost } from '../../base/async.ts'
import { isError } from '../../base/errors.ts'
import { limits } from '../../base/limits.ts'
import { sendErrors } from '../../base/tasks.ts'
import type { DeadReason, FeedId, TopicName } from '../../base/types.ts'
import { recordsOfBlock } from '../../base/wire/block.ts'
import { leaseLost } from '../lending/lease-lost.ts'
import { receivesMaxOf } from '../lending/settings.ts'
import { peerOf } from '../log/consensus/replica-id.ts'
import { partOfRecords } from '../log/state/block-part.ts'
import { type OffsetRange, OffsetSet } from '../log-progress/offset-set.ts'
import { SharingRefused, sharingErrors } from '../log-progress/refusal.ts'
import { Borrower, type Loan } from '../log-sharing/borrower.ts'
import type { Position, SharingMode } from '../log-sharing/calls.ts'
import { openIn } from '../log-sharing/held.ts'
import type { SharingContext } from '../log-sharing/sharing.ts'
import type { DeliverySource, HoldingOptions, LogDelivery } from './holding.ts'
import type { OpenRecord } from './window.ts'

export interface SharedMemberOptions extends Pick<HoldingOptions, 'group' | 'leaseMs' | 'maxReceives'> {
  readonly logs: SharingContext
  readonly mode: SharingMode
  readonly start: Position
  readonly concurrency: number
  /** Returns the log's current partitions. */
  topics(): readonly TopicName[]
  sendToDeadLetters(partition: number, record: OpenRecord, reason: DeadReason, attempts: number): Promise<void>
  /** Called when records may be available. */
  onReady(): void
  onFailed(error: unknown): void
  /** Called when the member begins to leave, and when it has left. */
  onLeaving(): void
  onLeft(): void
}

interface Ready {
  readonly record: OpenRecord
  readonly tries: number
  readonly token: number
}

export class Share implements DeliverySource {
  readonly number: number
  readonly #options: SharedMemberOptions
  readonly #topic: TopicName
  readonly #deliveries = new Set<LogDelivery>()
  readonly #deadLettering = new Set<Promise<void>>()
  #borrower: Borrower | undefined
  #opening: Promise<void> | undefined
  #ready: Ready[] = []
  #takenAt = 0
  #onIdle: (() => void) | undefined
  #isLeaving = false
  #isClosed = false

  constructor(options: SharedMemberOptions, number: number, topic: TopicName) {
    this.#options = options
    this.number = number
    this.#topic = topic
    this.#open()
  }

  get inFlight(): number {
    return this.#deliveries.size
  }

  /** `wanted` is the number of records that the consumer can take now. */
  take(wanted: number, onEnd: () => void): LogDelivery | undefined {
    const { logs, leaseMs, maxReceives } = this.#options
    const borrower = this.#borrower
    if (borrower === undefined || this.#isLeaving) return undefined
    this.#takenAt = logs.steady.now()
    const missing = wanted - borrower.credit - this.#ready.length
    if (missing > 0 && missing >= wanted / 2) borrower.grant(missing)
    const ready = borrower.hasLease ? this.#ready.shift() : undefined
    if (ready === undefined) return undefined
    const { record, tries, token } = ready
    if (tries >= receivesMaxOf({ maxReceives })) {
      this.#sendToDeadLetters({ record, attempt: tries }, 'max-receives').catch(this.#onUnsettled)
      return this.take(wanted, onEnd)
    }
    const place = { feed: `${this.number}` as FeedId, index: record.offset, attempt: tries + 1, term: token }
    const delivery = { holding: this, record, ...place, until: this.#takenAt + leaseMs, end: undefined, onEnd }
    this.#deliveries.add(delivery)
    return delivery
  }

  ack(delivery: LogDelivery): Promise<void> {
    return this.#confirmed(delivery, this.#settle(delivery).ack(rangeOf(delivery.record)))
  }

  async nack(delivery: LogDelivery, delayMs: number, reason?: string): Promise<void> {
    this.#settle(delivery)
    delivery.record.error = reason
    await this.#confirmed(delivery, this.#onFailed(delivery, delayMs))
  }

  async reject(delivery: LogDelivery, reason?: string): Promise<void> {
    this.#settle(delivery)
    delivery.record.error = reason
    await this.#confirmed(delivery, this.#sendToDeadLetters(delivery, 'rejected'))
  }

  extend(delivery: LogDelivery, ms: number): void {
    this.#assertOpen(delivery)
    delivery.until = this.#options.logs.steady.now() + ms
  }

  returnUnused(delivery: LogDelivery): void {
    if (delivery.end !== undefined) return
    this.#end(delivery, 'settled')
    this.#giveBack(rangeOf(delivery.record), false)
  }

  onUndecodable(delivery: LogDelivery): Promise<void> {
    this.#end(delivery, 'settled')
    return this.#sendToDeadLetters(delivery, 'undecodable')
  }

  tick(): void {
    const { logs, mode, leaseMs, onReady } = this.#options
    const now = logs.steady.now()
    for (const delivery of this.#deliveries) {
      if (now < delivery.until) continue
      this.#end(delivery, 'expired')
      this.#onFailed(delivery, 0).catch(this.#onUnsettled)
    }
    if (this.#borrower === undefined) this.#open()
    if (this.#ready.length > 0) onReady()
    // An application that has stopped taking records must not keep them from the other consumers.
    if (mode !== 'shared' || this.#ready.length === 0 || now - this.#takenAt < leaseMs) return
    const ranges = new OffsetSet(this.#ready.splice(0).flatMap(({ record }) => rangeOf(record))).ranges()
    this.#giveBack(ranges, false)
  }

  readonly #onUnsettled = (error: unknown) =>
    this.#options.logs.clock.tasks.report('settle a record', error, sharingErrors)

  #giveBack(ranges: ReturnType<typeof rangeOf>, isFailure: boolean): void {
    this.#borrower?.giveBack({ ranges, delayMs: 0, isFailure }).catch(this.#onUnsettled)
  }

  async leave(): Promise<void> {
    const { logs, leaseMs } = this.#options
    this.#isLeaving = true
    await this.#opening
    const { promise: waited, resolve } = Promise.withResolvers<void>()
    this.#onIdle = () => void (this.#deliveries.size === 0 && resolve())
    this.#onIdle()
    await waitAtMost(logs.steady, leaseMs, waited)
    const unsettled = [...this.#deliveries].flatMap(({ record }) => rangeOf(record))
    if (unsettled.length > 0) this.#giveBack(unsettled, true)
    this.#dropRecords()
    // The next member would send an unfinished dead letter again.
    await waitAtMost(logs.steady, limits.confirmTimeoutMs, Promise.allSettled(this.#deadLettering))
    await this.#borrower?.leave()
  }

  close(): void {
    this.#isLeaving = this.#isClosed = true
    this.#borrower?.close()
    this.#dropRecords()
  }

  #open(): void {
    if (this.#opening !== undefined || this.#isLeaving) return
    const { logs, group, mode, start, leaseMs, onReady } = this.#options
    const bounds = { unackedMax: limits.logUnackedMax, consumersMax: limits.logGroupMembersMax }
    const terms = { mode, name: '', leaseMs, priority: 0, countsLoss: true, ...bounds }
    const borrower = new Borrower(
      logs,
      this.#topic,
      { group, start, isTemporary: false, terms },
      {
        hasRoom: () => true,
        onLent: (loans, { token }) => {
          for (const loan of loans) this.#addReady(loan, token)
          onReady()
        },
        onEnded: (error) => this.#onEnded(error),
      },
    )
    const onOpened = () => {
      this.#borrower = borrower
      if (this.#isClosed) borrower.close()
      else onReady()
    }
    this.#opening = borrower
      .open()
      .then(onOpened, (error) => this.#onEnded(error))
      .finally(() => {
        this.#opening = undefined
      })
  }

  /** Unless the error is final, the next tick joins the group again. */
  #onEnded(error: unknown): void {
    this.#borrower = undefined
    this.#dropRecords()
    const mayPass =
      error instanceof SharingRefused ? ['moved', 'expired'].includes(error.refusal) : isError(error, 'NoMajority')
    if (!mayPass) this.#options.onFailed(error)
  }

  #addReady(loan: Loan, token: number): void {
    const { content, first } = loan
    const part = partOfRecords(content instanceof Uint8Array ? recordsOfBlock(content, first) : [content], loan.end)
    const [open, tries] = [new OffsetSet(openIn(loan)), new Map(loan.tries)]
    const author = peerOf(this.#options.logs.me)
    for (let at = 0; at < part.count; at++) {
      const offset = part.offsetOf(at)
      if (open.remove(offset, offset + 1) === 0) continue
      const batch = { head: { author, fields: { time: part.timeOf(at), seq: 0 } }, records: part.records }
      const record = { offset, key: part.records.key(at), batch, at, notBefore: 0 }
      this.#ready.push({ record, tries: tries.get(offset) ?? 0, token })
    }
    // An entry that cannot be decoded is a single record, and its other offsets have no record.
    if (open.size > 0) this.#borrower?.ack(open.ranges()).catch(this.#onUnsettled)
  }

  #dropRecords(): void {
    this.#ready = []
    for (const delivery of this.#deliveries) this.#end(delivery, 'taken')
  }

  #assertOpen(delivery: LogDelivery): void {
    const { group, logs } = this.#options
    if (delivery.end !== undefined || logs.steady.now() >= delivery.until)
      throw leaseLost(group, delivery, delivery.end ?? 'expired', undefined)
  }

  /** Throws `LeaseLost`. */
  #settle(delivery: LogDelivery): Borrower {
    this.#assertOpen(delivery)
    this.#end(delivery, 'settled')
    return this.#borrower as Borrower
  }

  #end(delivery: LogDelivery, reason: NonNullable<LogDelivery['end']>): void {
    delivery.end = reason
    this.#deliveries.delete(delivery)
    delivery.onEnd()
    queueMicrotask(() => this.#onIdle?.())
  }

  #confirmed(delivery: LogDelivery, settling: Promise<void>): Promise<void> {
    return settling.catch((error) => {
      throw leaseLost(this.#options.group, delivery, error instanceof SharingRefused ? 'taken' : 'unheard', undefined)
    })
  }

  async #onFailed(delivery: LogDelivery, delayMs: number): Promise<void> {
    if (delivery.attempt >= receivesMaxOf(this.#options)) await this.#sendToDeadLetters(delivery, 'max-receives')
    else await this.#borrower?.giveBack({ ranges: rangeOf(delivery.record), delayMs, isFailure: true })
  }

  #sendToDeadLetters({ record, attempt }: Pick<LogDelivery, 'record' | 'attempt'>, reason: DeadReason): Promise<void> {
    const { sendToDeadLetters, logs, onReady } = this.#options
    const borrower = this.#borrower
    const send = async () => {
      while (borrower === this.#borrower && !this.#isClosed) {
        const onFailed = logs.clock.tasks.reporting('move a dead letter', sendErrors)
        const isStored = await sendToDeadLetters(this.number, record, reason, attempt).then(() => true, onFailed)
        if (isStored) return borrower?.ack(rangeOf(record))
        await logs.clock.tasks.sleep(limits.logVoteMs)
      }
      throw new SharingRefused('expired')
    }
    const sending = send().finally(() => {
      this.#deadLettering.delete(sending)
      onReady()
    })
    this.#deadLettering.add(sending)
    return sending
  }
}

function rangeOf({ offset }: OpenRecord): OffsetRange[] {
  return [[offset, offset + 1]]
}
