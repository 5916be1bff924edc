/**
 * A record in the backlog, and the lane in which it waits. A lane is a sequence of records that must be delivered one
 * after another, such as the records of one key.
 */
import type { DeadReason, PeerId } from '../../../base/types.ts'
import type { Placed } from '../progress/indexes.ts'
import type { Delivery } from './delivery.ts'
import { nowhere, type Place, type QueueNode } from './ready-queue.ts'

export interface BacklogEntry extends Place, Placed {
  /**
   * An acknowledgement of this record is written as the index range [from, index]. `from` is the index just after the
   * previous record of the same feed and slot. Any other records in the range therefore belong to other slots, and the
   * acknowledgement does not affect them.
   */
  readonly from: number
  /**
   * The name of the lane in which the record waits. Records in the same lane are delivered one after another. The name
   * is derived from the record's key or deduplication id. Undefined if the record need not wait for any other record.
   */
  readonly lane: string | undefined
  /**
   * `seq` is the number of the record's batch, and `time` is when the record was sent. After a seek, the group uses
   * these fields to check whether the record lies before the new position.
   */
  readonly seq: number
  readonly time: number
  /** True if the record has been delivered before, either by another member or by this member before a restart. */
  readonly wasDelivered?: boolean
  readonly notBefore?: number
  readonly priority?: number
  readonly dedupId?: string | undefined
  /** The record's message group. Such a record is delivered only when a consumer requests it by name. */
  readonly group?: string | undefined
  /**
   * A label that the sender sets, such as a customer id. Tenants take turns at delivery, so that one tenant's backlog
   * does not delay the others.
   */
  readonly tenant?: string
  /** When the record expires, by the wall clock. (The field `notBefore` above uses the monotonic clock instead.) */
  readonly expires?: number | undefined
  /** Returns the present value of `expires`, which a queue's retention period can change. Use `expiryOf`. */
  readonly expiresNow?: (() => number) | undefined
  /** The size of the value in bytes. Set only for large records. */
  readonly largeBytes?: number
}

/** Returns when the record expires, or `Infinity`. */
export function expiryOf({ expires, expiresNow }: Pick<BacklogEntry, 'expires' | 'expiresNow'>): number {
  return expiresNow?.() ?? expires ?? Number.POSITIVE_INFINITY
}

/**
 * Determines a waiting record's place in the delivery order:
 * - `new`: no consumer has had the record. It waits in log order.
 * - `returned`: the record came back from a consumer without a nack. It regains its place in log order.
 * - `refused`: the record was nacked. It goes behind all other waiting records.
 */
export type Placement = 'new' | 'returned' | 'refused'

export class Lane implements QueueNode {
  readonly key: string
  list: QueueNode['list'] = undefined
  tenant: string | undefined = undefined
  place = nowhere
  turn = nowhere
  previous: QueueNode | undefined = undefined
  next: QueueNode | undefined = undefined
  /** The records that must be delivered one after another, sorted by their places. */
  readonly records: QueuedRecord[] = []
  /**
   * How many of `records` are assigned to a consumer or in flight. A record that was never delivered must wait until
   * this is 0.
   */
  out = 0

  constructor(key: string) {
    this.key = key
  }
}

const keyPrefix = 'k'

/**
 * Returns the name of the lane in which the records with this key wait. The prefix distinguishes the name from the lane
 * names that are derived from deduplication ids.
 */
export function laneOf(key: string): string {
  return `${keyPrefix}${key}`
}

export function isKeyLane({ key }: Lane): boolean {
  return key.startsWith(keyPrefix)
}

export class QueuedRecord implements QueueNode {
  entry: BacklogEntry
  /** The ordered sequence in which the record waits, or undefined if the record need not wait for any other record. */
  readonly lane: Lane | undefined
  list: QueueNode['list'] = undefined
  tenant: string | undefined = undefined
  place = nowhere
  turn = nowhere
  previous: QueueNode | undefined = undefined
  next: QueueNode | undefined = undefined
  state: 'waiting' | 'assigned' | 'in-flight' = 'waiting'
  delivery: Delivery | undefined = undefined
  wasDelivered: boolean
  hasExpired = false
  /** The number of an attempt that never reached an application. The next attempt reuses this number. */
  unusedAttempt: number | undefined = undefined
  placement: Placement
  /** If set, the record becomes a dead letter regardless of how many attempts remain. */
  deadReason: DeadReason | undefined = undefined
  /** True if a seek moved the group past the record while it was in flight. */
  isSkipped = false
  isDelayed: boolean
  /**
   * If another member has delivered this record, the id of that member. We must not deliver the record while this field
   * is set.
   */
  heldBackFor: PeerId | undefined = undefined
  /**
   * For a waiting record, when its delay ends (0 if it has none). For an in-flight record, when its visibility timeout
   * ends.
   */
  dueAt: number

  constructor(entry: BacklogEntry, lane: Lane | undefined, dueAt: number) {
    this.entry = entry
    this.lane = lane
    this.wasDelivered = entry.wasDelivered === true
    this.placement = this.wasDelivered ? 'returned' : 'new'
    this.isDelayed = dueAt > 0
    this.dueAt = dueAt
  }
}
