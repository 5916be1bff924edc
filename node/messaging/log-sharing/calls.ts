/** The calls from a consumer's peer to the leader that holds a shared group. See docs/internals/logs.md. */

import type { LogGroupMode, PeerId } from '../../base/types.ts'
import type { LeaderCall } from '../log/contract.ts'
import type { OffsetRange } from '../log-progress/offset-set.ts'
import type { SharingRefusal } from '../log-progress/refusal.ts'

export type SharingMode = Exclude<LogGroupMode, 'partitions'>

export type Position = 'earliest' | 'latest' | { readonly offset: number } | { readonly time: number }

/** How a consumer wants to receive records. */
export interface Terms {
  readonly mode: SharingMode
  readonly name: string
  readonly leaseMs: number
  /** Consumers with a lower number are served first. */
  readonly priority: number
  readonly unackedMax: number
  /** The consumer is refused if the group has this many consumers in the partition. */
  readonly consumersMax: number
  /** The consumer is refused if all groups of the partition together have this many consumers. */
  readonly allConsumersMax?: number | undefined
  /** Whether losing the consumer counts as a failed delivery of its first record, which may have crashed it. */
  readonly countsLoss: boolean
  /** For `failover`: the active consumer is the one at this position in the order of names, instead of the oldest. */
  readonly position?: number | undefined
  /** The key slots that the consumer wants. By default, the leader divides the slots. */
  readonly slots?: readonly OffsetRange[] | undefined
  /** For `keys`: whether a key may move to this consumer while another consumer still has records of that key. */
  readonly isUnordered?: boolean | undefined
  /** Whether a Kafka batch is lent as a whole, like a Pulsar entry. */
  readonly takesBatches?: boolean | undefined
  /** Text that is only shown in the group's description. */
  readonly about?: Properties | undefined
  /** Like `about`, but chosen by the application. */
  readonly properties?: Properties | undefined
}

/** In one second. */
export interface Rate {
  readonly records: number
  readonly bytes: number
}

/** The limits that can change while a consumer is connected. Its peer sends them with each request for records. */
export interface Pace {
  /** For the group, and for all groups of the partition together. */
  readonly groupRate?: Rate | undefined
  readonly partitionRate?: Rate | undefined
  readonly unackedMax: number
  /** For all consumers of the group together. */
  readonly groupUnackedMax: number
  /** Whether the group also gets the records of open and aborted transactions. */
  readonly readsUncommitted?: boolean | undefined
  /** Whether new records may pass those that an absent consumer may have. */
  readonly mayOvertake?: boolean | undefined
  /** Whether the leader fills each response from its backlog, and responds even without records when a pause ends. */
  readonly isPolling?: boolean | undefined
}

export type Properties = Readonly<Record<string, string>>

/** The unacknowledged records of one consumer. */
export interface HeldRecords {
  readonly offsets: readonly OffsetRange[]
  readonly keyed: readonly KeyedRange[]
}

export type KeyedRange = readonly [from: number, to: number, slot: number]

export interface GroupRef {
  readonly group: string
}

/** Each join starts a new session, and the leader ignores the calls of earlier sessions. */
export interface ConsumerRef extends GroupRef {
  readonly consumer: string
  readonly session: number
}

export type Seeker = Pick<JoinRequest, 'consumer' | 'generation'>

export interface NewGroup {
  readonly start: Position
  /** A temporary group is deleted when its last consumer leaves. */
  readonly isTemporary: boolean
  /** If set, a missing group is not created. */
  readonly mustExist?: boolean | undefined
  /** The group is not created if the partition has this many shared groups. */
  readonly groupsMax?: number | undefined
  readonly properties?: Properties | undefined
}

export interface JoinRequest extends ConsumerRef, NewGroup {
  readonly terms: Terms
  /** Undefined until the consumer has joined for the first time. */
  readonly generation?: number | undefined
  readonly credit: number
  readonly pace?: Pace | undefined
  readonly held: HeldRecords
}

/** One stored entry or record that is lent to a consumer. */
export interface LoanHeader {
  readonly first: number
  readonly end: number
  readonly isEntry?: true
  /** The offsets that the consumer must process, if those are not all. */
  readonly open?: readonly OffsetRange[]
  readonly tries?: readonly (readonly [offset: number, failures: number])[]
  readonly slot?: number
}

export interface Lent {
  readonly loans: readonly LoanHeader[]
  /** One block for each entry, and one for each run of other records. */
  readonly data: readonly Uint8Array[]
  /** Undefined while a new leader waits for the consumers of its predecessor. */
  readonly isActive?: boolean | undefined
  readonly token: number
  /** The group's first unacknowledged offset. */
  readonly next: number
  /** Set in the first response to a polling consumer after its pause. */
  readonly isResumed?: true
}

export interface Return {
  readonly ranges: readonly OffsetRange[]
  readonly delayMs: number
  readonly isFailure: boolean
  /** The number of failures including this one. It keeps a new leader from counting a repeated return again. */
  readonly failures?: number
}

export interface TransactionId {
  readonly producer: number
  readonly transaction: number
}

export interface AcksInTransaction extends TransactionId {
  /** Cumulative acknowledgements name all offsets up to a record, so only that record must be unfinished. */
  readonly isCumulative?: boolean
}

export interface Settlements {
  readonly acks: readonly OffsetRange[]
  readonly returns: readonly Return[]
  /** If set, the acknowledgements take effect when this transaction is committed. */
  readonly transaction?: AcksInTransaction | undefined
}

export interface GroupDescription {
  readonly mode: SharingMode | undefined
  readonly isTemporary: boolean
  readonly next: number
  readonly end: number
  readonly lag: number
  readonly missed: number
  readonly gaps: number
  /** The first ranges of unacknowledged offsets. */
  readonly open: readonly OffsetRange[]
  readonly delayed: number
  /** See `label.ts`. */
  readonly origin?: number
  readonly properties?: Properties
  /** The size on disk of the records from `next` on. */
  readonly backlogBytes?: number
  /** Whether the consumers together have reached their limit of unacknowledged records. */
  readonly isBlocked?: boolean
  readonly consumers: readonly ConsumerDescription[]
}

export interface ConsumerDescription {
  readonly id: string
  readonly peer: PeerId
  readonly terms: Terms
  readonly isActive: boolean
  readonly credit: number
  readonly unacked: number
  /** Whether the consumer has reached its limit of unacknowledged records. */
  readonly isBlocked?: boolean
}

/** The offsets that were stored together with an offset. `isBatch` is set for a Pulsar entry that is a batch. */
export type Extent = readonly [first: number, end: number, isBatch: boolean]

export type Refusable<A> = A | { readonly refusal: SharingRefusal }
export type Call<R, A> = LeaderCall<R, Refusable<A>>

/** A leader that does not know the consumer's session responds with `mustJoin`. */
type ForConsumer<R, A> = Call<ConsumerRef & R, A | { readonly mustJoin: true }>

export const joinCall: Call<JoinRequest, { generation: number; origin?: number }> = { name: 'group-join' }
/** `turn` counts the responses that the consumer has received, so that the leader can repeat a lost response. */
export const borrowCall: ForConsumer<{ turn: number; granted: number; pace?: Pace | undefined }, Lent> = {
  name: 'group-borrow',
}
/** `granted` is the total credit of the session. */
export const grantCall: ForConsumer<{ granted: number; pace?: Pace | undefined }, { mustJoin?: never }> = {
  name: 'group-grant',
}
export const settleCall: ForConsumer<Settlements & { generation: number; number: number }, { mustJoin?: never }> = {
  name: 'group-settle',
}
export const leaveCall: Call<Omit<ConsumerRef, 'session'>, object> = { name: 'group-leave' }
export const createCall: Call<GroupRef & Omit<NewGroup, 'isTemporary'>, { isNew: boolean }> = { name: 'group-create' }
export const labelCall: Call<GroupRef & { properties: Properties }, object> = { name: 'group-label' }
/** A consumer that asks must still have its lease. */
export const seekCall: Call<GroupRef & { to: Position; by?: Seeker }, object> = { name: 'group-seek' }
/** Acknowledges all records before a position, or the first `count` unacknowledged records. The consumers stay. */
export const skipCall: Call<GroupRef & { to: Position | { count: number }; id: string }, object> = {
  name: 'group-skip',
}
/** Without `isForced`, the call is refused while the group has a consumer other than `except`, which asks. */
export const deleteCall: Call<GroupRef & { isForced: boolean; except?: string }, object> = { name: 'group-delete' }
export const describeCall: Call<GroupRef, GroupDescription> = { name: 'group-describe' }
export const listCall: Call<object, { groups: string[] }> = { name: 'group-list' }
/** `last` stands for the newest record that consumers can receive. The result is null for a record that is gone. */
export const locateCall: Call<{ offsets: readonly (number | 'last')[] }, { extents: (Extent | null)[] }> = {
  name: 'locate',
}
