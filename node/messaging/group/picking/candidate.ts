/** The types that the files of this directory share. See docs/internals/queues.md. */
import type { FeedId } from '../../../base/types.ts'
import type { AckHandler, Delivery, LoadedRecord } from '../delivery/delivery.ts'

/** Identifies a record to the holder of its slot. `from` is explained at `BacklogEntry.from`. */
export interface NamedRecord {
  readonly feed: FeedId
  readonly seq: number
  readonly index: number
  readonly from: number
}

/** An unacknowledged record that a consumer on this peer wants. The record can be in any member's slot. */
export interface Candidate extends NamedRecord {
  readonly slot: number
  readonly priority: number
  readonly expires: number | undefined
  readonly expiresNow?: (() => number) | undefined
  readonly bytes: number
  /** The record's message group, or its key if keys are ordered. The records of a group are delivered in order. */
  readonly group: string | undefined
  /** The record is not requested before this time. */
  retryAt: number
  /** How often the holder has refused the record since it was last picked. */
  refusals: number
  /** Set if the holder failed to supply the record, although nobody has it. Later records wait until this time. */
  blocksUntil: number | undefined
  /** Since when the record has been the first of a group that no consumer on this peer owns. */
  firstSince: number | undefined
  /** The latest delivery of the record to a consumer on this peer. */
  taken: { readonly taker: Taker; readonly delivery: Delivery } | undefined
}

/** The dispatcher if the record is in one of our slots, and otherwise the object that tracks borrowed records. */
export interface PickHandler extends AckHandler {
  /** Starts the visibility timeout. Returns false if the application must not receive the record. */
  deliver(delivery: Delivery): boolean
}

export interface PickedRecord {
  readonly loaded: LoadedRecord
  readonly handler: PickHandler
}

/** A consumer, or a waiting `receive()` call. */
export interface Taker {
  /** Whether a message group stays with this taker, which may then have many records of the group at once. */
  readonly keepsGroups: boolean
  /** A record without an owner goes to the highest priority that has room. Default: 0. */
  readonly priority?: number
  /** True while a consumer with a higher priority has room on any peer. The taker then gets only its own groups. */
  readonly isOutranked?: boolean
  /** Returns how many records the taker accepts now. */
  pickRoom(): number
  onPicked(records: readonly PickedRecord[]): void
}
