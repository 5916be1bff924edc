/** The record object that an application receives, with the methods that acknowledge, nack, reject or extend it. */

import { isError } from '../../../base/errors.ts'
import { limits } from '../../../base/limits.ts'
import type { FeedId, NackOptions, QueueRecord, RejectOptions, Settling, TopicName } from '../../../base/types.ts'
import { checkExtension } from '../../../base/validate.ts'
import type { Codec } from '../../topic/codec.ts'
import { asOriginal } from '../../topic/compaction-copy.ts'
import { OpenedRecord } from '../../topic/message.ts'
import type { Flow } from '../../topic/traffic.ts'
import { boundedJsonOf, checkNackOptions, checkRejectOptions } from '../remarks.ts'
import type { DeliveryId, LoadedRecord, RecordHandler, Settler } from './delivery.ts'

export function receiptOf({ feed, index, attempt, term }: DeliveryId): string {
  return `${feed}/${index}/${attempt}/${term}`
}

const receiptPattern = /^([0-9a-f]{32})\/(\d{1,15})\/(\d{1,15})\/(\d{1,15})$/

/** Parses a receipt. Returns undefined if the string is not a valid receipt. */
export function parseReceipt(receipt: string): DeliveryId | undefined {
  const [, feed, index, attempt, term] = receiptPattern.exec(receipt) ?? []
  if (feed === undefined) return undefined
  return { feed: feed as FeedId, index: Number(index), attempt: Number(attempt), term: Number(term) }
}

export function decode(
  codec: Codec,
  { batch: { records }, at }: LoadedRecord<DeliveryId>,
): { value: unknown } | undefined {
  try {
    return { value: codec.decode(records.value(at)) }
  } catch (error) {
    if (isError(error, 'CodecFailed')) return undefined
    throw error
  }
}

export class Settlement<D extends DeliveryId> implements Settling {
  readonly #settler: Settler<D>
  readonly #delivery: D
  #flow: Flow | undefined
  #countsConfirmed = false

  constructor(settler: Settler<D>, delivery: D) {
    this.#settler = settler
    this.#delivery = delivery
  }

  /** Makes the first acknowledgement count in a queue's statistics. */
  countIn(flow: Flow): void {
    this.#flow = flow
  }

  /** Like `countIn`, for a receipt. A receipt can be used twice, so only a successful acknowledgement counts. */
  countConfirmedIn(flow: Flow): void {
    this.#flow = flow
    this.#countsConfirmed = true
  }

  /** Acknowledges the record. If `isPatient` is true, the write may wait for `limits.queueLingerMs`. */
  ack(options?: { result?: unknown }, isPatient?: boolean): Promise<void> {
    try {
      const acked = this.#settler.ack(this.#delivery, isPatient, boundedJsonOf('result', options?.result))
      const flow = this.#flow
      this.#flow = undefined
      if (this.#countsConfirmed) return acked.then(() => flow?.add('acked'))
      flow?.add('acked')
      return acked
    } catch (error) {
      return Promise.reject(error)
    }
  }

  async nack(options: NackOptions = {}): Promise<void> {
    const { delayMs, backoffMs, pauseMs, reason } = checkNackOptions(options)
    if (pauseMs && this.#settler.pause !== undefined) await this.#settler.pause(this.#delivery, pauseMs)
    else await this.#settler.nack(this.#delivery, pauseMs || this.#delayMsOf(delayMs, backoffMs), reason)
  }

  #delayMsOf(givenMs: number | undefined, firstMs: number | undefined): number {
    const hasBackoff = this.#settler.hasBackoff?.() === true
    // The leader reads 0 as a request for the queue's back-off, so a given delay of zero becomes 1 ms.
    if (givenMs !== undefined) return givenMs === 0 && hasBackoff ? 1 : givenMs
    if (!firstMs || hasBackoff) return 0
    return Math.min(firstMs * 2 ** (this.#delivery.attempt - 1), Math.max(firstMs, limits.workerBackoffMsMax))
  }

  async reject(options: RejectOptions = {}): Promise<void> {
    await this.#settler.reject(this.#delivery, checkRejectOptions(options))
  }

  async extend(ms: number, options?: { progress?: unknown }): Promise<void> {
    checkExtension(ms)
    await this.#settler.extend(this.#delivery, ms, boundedJsonOf('progress', options?.progress))
  }

  release(): Promise<void> {
    return this.nack()
  }
}

/** Settles a record that was delivered on this peer. */
export class LocalSettlement extends Settlement<DeliveryId> {
  readonly #handler: RecordHandler
  readonly #delivery: DeliveryId

  constructor(handler: RecordHandler, delivery: DeliveryId) {
    super(handler, delivery)
    this.#delivery = delivery
    this.#handler = handler
  }

  get visibilityMs(): number {
    return this.#handler.visibilityMs
  }

  get queueReceipt(): { queue: TopicName; receipt: string } {
    return { queue: this.#handler.topic, receipt: receiptOf(this.#delivery) }
  }

  isHeld(): boolean {
    return this.#handler.maySettle(this.#delivery)
  }

  ackPatiently(): Promise<void> {
    return this.ack(undefined, true)
  }

  returnUnused(): void {
    this.#handler.returnUnused(this.#delivery)
  }
}

export class DeliveredRecord<T> extends OpenedRecord implements QueueRecord<T> {
  readonly value: T
  readonly firstReceivedAt: number
  readonly #handler: RecordHandler
  readonly #delivery: DeliveryId
  readonly #settlement: LocalSettlement

  constructor(handler: RecordHandler, { delivery, batch, at }: LoadedRecord<DeliveryId>, value: T) {
    super(asOriginal(batch, at), at)
    this.value = value
    this.#handler = handler
    this.firstReceivedAt = handler.firstAttemptAt(delivery)
    this.#delivery = delivery
    this.#settlement = new LocalSettlement(handler, delivery)
  }

  /** An object that can settle the record without keeping the record's batch in memory. */
  get settlement(): LocalSettlement {
    return this.#settlement
  }

  get attempt(): number {
    return this.#delivery.attempt
  }

  /** Whether the record is late, although no application has seen it. Protocols with a flag for redeliveries set it. */
  get isOvertaken(): boolean {
    return 'isOvertaken' in this.#delivery && this.#delivery.isOvertaken === true
  }

  /** The message's offset in the log that has lent it. */
  get loanOffset(): number {
    return this.#delivery.index
  }

  get fencingToken(): number {
    return this.#delivery.term
  }

  get receipt(): string {
    return receiptOf(this.#delivery)
  }

  get queueReceipt(): LocalSettlement['queueReceipt'] {
    return this.#settlement.queueReceipt
  }

  get visibilityMs(): number {
    return this.#handler.visibilityMs
  }

  get keepsResults(): boolean {
    return this.#handler.keepsResults
  }

  /** Whether the record's group delivers all records in order. */
  get isOrdered(): boolean {
    return this.#handler.isOrdered
  }

  /** Counts this delivery and its acknowledgement in a queue's statistics. */
  countIn(flow: Flow): void {
    flow.onDelivered(this.attempt)
    this.#settlement.countIn(flow)
  }

  isHeld(): boolean {
    return this.#settlement.isHeld()
  }

  ack(options?: { result?: unknown }): Promise<void> {
    return this.#settlement.ack(options)
  }

  ackPatiently(): Promise<void> {
    return this.#settlement.ackPatiently()
  }

  complete(options?: { result?: unknown }): Promise<void> {
    return this.#settlement.ack(options, this.isHeld())
  }

  nack(options?: NackOptions): Promise<void> {
    return this.#settlement.nack(options)
  }

  reject(options?: RejectOptions): Promise<void> {
    return this.#settlement.reject(options)
  }

  extend(ms: number, options?: { progress?: unknown }): Promise<void> {
    return this.#settlement.extend(ms, options)
  }

  release(): Promise<void> {
    return this.#settlement.release()
  }

  /** Gives back a record that was never passed on to a client. The delivery attempt is not counted. */
  returnUnused(): void {
    this.#handler.returnUnused(this.#delivery)
  }
}
