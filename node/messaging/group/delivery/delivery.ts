/** The `Delivery` class, and the other types that the backlog, the dispatcher and the consumers share. */

import type { FeedId, PeerId, TopicName } from '../../../base/types.ts'
import type { Opened } from '../../topic/message.ts'
import type { LoadBudget } from './load-budget.ts'
import type { BacklogEntry, QueuedRecord } from './queued-record.ts'

/**
 * One attempt to deliver a record. Each mutable field is written by only one component. `Delivery` is a class rather
 * than an interface, so that V8 gives all instances the same memory layout.
 */
export class Delivery {
  readonly slot: number
  readonly feed: FeedId
  readonly index: number
  readonly from: number
  readonly offset: number
  readonly expires: number | undefined
  readonly expiresNow: BacklogEntry['expiresNow']
  readonly dedupId: string | undefined
  readonly attempt: number
  readonly term: number
  /** The number of seeks that this member had seen when the record was assigned. */
  readonly seekCount: number
  /** The record's entry in the backlog, kept to avoid a lookup. Undefined for a borrowed record. */
  readonly queued: QueuedRecord | undefined
  /** The consumer or loan that the record is assigned to. Set by the dispatcher. */
  assignedTo: Recipient | undefined = undefined
  /** The attempt number that was announced to other members, or 0 before the announcement. Set by `DeliveryLog`. */
  announcedAttempt = 0
  /** When the attempt was announced to other members. Set by `DeliveryLog`. */
  announcedAt = 0
  /** Where the record is: in the consumer's buffer, or with the application. Set by the consumer. */
  heldBy: 'consumer' | 'application' | undefined = undefined
  /** Whether the application has acknowledged, nacked or rejected the record. Set by the `AckHandler`. */
  isSettled = false
  /** Whether a purge removed the record while an application had it. Set by the dispatcher. */
  isPurged = false
  /** Releases the memory that was reserved for a large record. Undefined if nothing is reserved. */
  endHold: (() => void) | undefined = undefined

  constructor(
    { slot, feed, index, from, offset, expires, expiresNow, dedupId }: BacklogEntry,
    attempt: number,
    term: number,
    seekCount = 0,
    queued?: QueuedRecord,
  ) {
    this.slot = slot
    this.feed = feed
    this.index = index
    this.from = from
    this.offset = offset
    this.expires = expires
    this.expiresNow = expiresNow
    this.dedupId = dedupId
    this.attempt = attempt
    this.term = term
    this.seekCount = seekCount
    this.queued = queued
  }
}

/** The fields of a receipt: the record's feed and index, the attempt number, and the term of the record's slot. */
export type DeliveryId = Pick<Delivery, 'feed' | 'index' | 'attempt' | 'term'>

/** An attempt that was withdrawn before an application received the record. */
export type UnusedAttempt = Pick<Delivery, 'slot' | 'feed' | 'index' | 'attempt'> &
  Partial<Pick<Delivery, 'announcedAttempt'>>

export interface LoadedRecord<D extends DeliveryId = Delivery> {
  delivery: D
  batch: Opened
  at: number
}

/** A destination for records: either a local consumer or a loan to another member. */
export interface DeliveryTarget {
  readonly concurrency: number
  /** How much of `concurrency` is only reserved in advance. See `Prefetch`. */
  readonly ahead?: number
  /** The borrowing member, or undefined for a local consumer. */
  readonly to?: PeerId
  /**
   * True if the target may have several records of one key in flight. By default, a record is not delivered until the
   * previous record with the same key is settled.
   */
  readonly takesRuns?: boolean
  /**
   * True if the target polls for its records, as a queue's `receive()` does. The dispatcher may then delay the target's
   * acknowledgement, in order to write it in the same control message as the next delivery attempt.
   */
  readonly polls?: boolean
  /** A limit on the memory that large records may use. If undefined, only `concurrency` limits the assignments. */
  readonly budget?: LoadBudget
  /**
   * Called when `count` records have been assigned to the target. Each record arrives later through `push`, unless the
   * dispatcher takes it back first.
   */
  onTaken?(count: number): void
  /** Called when the dispatcher has finished assigning records, if some ready records remain unassigned. */
  onReady?(): void
  push(loaded: LoadedRecord, now: number): void
  onRevoked(delivery: Delivery): void
}

export interface Recipient {
  readonly target: DeliveryTarget
  count: number
  /**
   * Half of the number of records that the recipient had after its last assignment. When `count` falls to this value,
   * the recipient will soon need more records.
   */
  lowAt?: number
  /**
   * Set to a future time when this recipient lets a record's visibility timeout expire. Until that time, the dispatcher
   * prefers to redeliver timed-out records to other recipients.
   */
  lateUntil: number
  last?: Promise<void>
  /** The assignments whose attempts are being announced, and that the target has not received yet. */
  readonly announcing: Set<readonly Delivery[]>
}

/** Settles deliveries. Unless stated otherwise, each method fails with `LeaseLost` if the delivery has ended. */
export interface Settler<D> {
  /**
   * Acknowledges the record. `isPatient` means that the caller does not await the result, so the acknowledgement may be
   * written a few milliseconds later.
   */
  ack(delivery: D, isPatient?: boolean): Promise<void>
  /**
   * Gives the record back for redelivery. If this was the last allowed attempt, the record becomes a dead letter
   * instead. In that case, the returned promise waits until the dead letter is stored, unless another peer delivered
   * the record.
   */
  nack(delivery: D, delayMs: number): Promise<void>
  /** Makes the record a dead letter, and resolves once the dead letter is stored. If storing fails, it is retried. */
  reject(delivery: D): Promise<void>
  extend(delivery: D, ms: number): void | Promise<void>
}

/** What a record needs from the engine that delivered it. */
export interface RecordHandler<D extends DeliveryId = DeliveryId> extends Settler<D> {
  readonly topic: TopicName
  readonly visibilityMs: number
  /** Whether the application can still settle the delivery. */
  maySettle(delivery: D): boolean
  /**
   * Returns the wall-clock time of the record's first delivery. Undefined if that is unknown or the record is
   * acknowledged.
   */
  firstAttemptAt(delivery: D): number | undefined
  /**
   * Gives the record back for redelivery without counting the attempt. Does nothing if the delivery has already ended.
   */
  returnUnused(delivery: D): void
}

export interface AckHandler extends RecordHandler<Delivery> {
  onUndecodable(loaded: LoadedRecord): void
}
