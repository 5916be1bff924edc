/** The types that connect a delivered record with the code that settles it. */

import { GrapevineError } from '../../../base/errors.ts'
import type { FeedId, TopicName } from '../../../base/types/common.ts'
import type { Opened } from '../../topic/message.ts'
import type { ClientDefaults } from '../calls.ts'

/** The fields of a receipt. `term` is the leader's token for the delivery. */
export interface DeliveryId {
  readonly feed: FeedId
  readonly index: number
  readonly attempt: number
  readonly term: number
}

export interface LoadedRecord<D extends DeliveryId = DeliveryId> {
  readonly delivery: D
  readonly batch: Opened
  readonly at: number
}

/** Settles deliveries. Each method fails with `LeaseLost` if the delivery has ended. */
export interface Settler<D> {
  /** `isPatient` means that the caller does not await the result, so the write may wait a few milliseconds. */
  ack(delivery: D, isPatient?: boolean, result?: string): Promise<void>
  /** Gives the record back for redelivery. After its last allowed attempt, the record becomes a dead letter instead. */
  nack(delivery: D, delayMs: number, reason?: string): Promise<void>
  reject(delivery: D, reason?: string): Promise<void>
  extend(delivery: D, ms: number, progress?: string): void | Promise<void>
  /** See `NackOptions.pauseMs`. */
  pause?(delivery: D, ms: number): Promise<void>
  /** Whether the leader delays a record that comes back without a delay. */
  hasBackoff?(): boolean
}

/** What a record needs from the queue that delivered it. */
export interface RecordHandler<D extends DeliveryId = DeliveryId> extends Settler<D> {
  readonly topic: TopicName
  readonly visibilityMs: number
  readonly isOrdered: boolean
  readonly keepsResults: boolean
  /** Whether the application can still settle the delivery. */
  maySettle(delivery: D): boolean
  /** Returns the wall-clock time of the record's first delivery. */
  firstAttemptAt(delivery: D): number
  /** Gives the record back without counting the attempt. Does nothing if the delivery has already ended. */
  returnUnused(delivery: D): void
}

/** A consumer's registration with its queue or group. */
export interface Seat {
  /** Unique within this process. */
  readonly id: number
  readonly isExclusive?: boolean
  /** Default: 0. */
  readonly priority?: number | undefined
  /** Set for the consumer of a gateway's client. */
  readonly defaults?: ClientDefaults
  /** Unregisters the consumer, and resolves when a rule such as `autoDelete` has been applied. Safe to call twice. */
  leave?(): Promise<void>
}

export function notReceived(queue: TopicName): GrapevineError<'LeaseLost'> {
  const sentence = `a record from browsing ${queue} cannot be acknowledged: receive it first`
  return new GrapevineError('LeaseLost', sentence, { group: queue, record: '', reason: 'settled', holder: undefined })
}
