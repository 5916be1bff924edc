/** The public types for consumer groups. */

import type { PeerId, TopicName } from './common.ts'
import type { Handler, Worker, WorkOptions } from './job.ts'
import type { Message } from './topic.ts'

/**
 * How a group distributes records among its members:
 *
 * - `shared` (default): any member can receive any record, in any order.
 * - `key-shared`: records with the same key are delivered one at a time and in order.
 * - `exclusive`: the group allows only one member. A second member fails with `GroupInUse`.
 * - `failover`: one member is active, and the other members stand by to replace it.
 */
export type GroupType = 'shared' | 'key-shared' | 'exclusive' | 'failover'

/** A position in a topic. A `Date` is compared with each record's `time`, which comes from the publisher's clock. */
export type GroupPosition = 'earliest' | 'latest' | Date

/**
 * The options of a consumer group. `type` and `where` are fixed when the group is created. Opening the group with a
 * new `leaseMs`, `maxReceives` or `deadLetter` changes that setting for all members. An omitted option changes nothing.
 */
export interface GroupOptions {
  type?: GroupType
  /**
   * How long a consumer has to acknowledge a record, in ms. From 1,000 ms to 12 hours. Default: 30,000. The records of
   * a failed peer are redelivered within seconds, whatever this is.
   */
  leaseMs?: number
  /**
   * A record becomes a dead letter after this many deliveries without an acknowledgement. From 1 to 1,000, or 0 for no
   * limit. Default: 5.
   */
  maxReceives?: number
  /** The queue that receives the dead letters. Default: `<topic>.dead`. */
  deadLetter?: string
  /**
   * Where a new group starts. With a `Date`, the group skips records that were published earlier. Default: `latest`.
   */
  from?: GroupPosition
  /** A selector, such as `region = 'eu'`. The group skips the records that do not match. */
  where?: string | undefined
}

/** The settings in effect for a group or a queue, with the defaults. */
export interface GroupSettings {
  type: GroupType
  leaseMs: number
  /** How long a consumer has to acknowledge a record, in ms. This equals `leaseMs`. */
  visibilityMs: number
  maxReceives: number
  deadLetter: string
  where?: string | undefined
  /** This field and the following fields are described in `QueueRules`. Each is undefined until it has been set. */
  keepInFlight?: boolean
  keepPlace?: boolean
  dropDead?: boolean
  keepDropped?: boolean
  strictPriority?: boolean
  maxLength?: number
  maxBytes?: number
  overflow?: 'drop-head' | 'reject-publish'
  keepResultsMs?: number
}

/** The options of `consume()`. */
export interface ConsumeOptions {
  /**
   * The maximum number of unacknowledged records that this consumer holds, including records that your loop has not
   * received yet. From 1 to 1,000. Default: 1. `Infinity` removes the limit, but is not allowed on a topic pattern.
   *
   * If the process crashes, each held record counts as delivered once, even if your loop never saw it.
   */
  concurrency?: number
  /**
   * A selector, such as `region = 'eu' AND amount > 100`. The consumer receives only matching records, and the other
   * records wait for other consumers. Not allowed on a topic pattern or a log.
   */
  where?: string | undefined
  /** Aborting this signal ends the iteration. */
  signal?: AbortSignal
}

/** The options of `reject()`. */
export interface RejectOptions {
  /** Why the delivery has failed, cut to 500 bytes. A dead letter has it in the header `grapevine-dead-error`. */
  reason?: string | undefined
}

/** The options of `nack()`. */
export interface NackOptions extends RejectOptions {
  /** The delay before the next delivery, in ms, up to 12 hours. Default: the queue's back-off, or none. */
  delayMs?: number | undefined
  /** The back-off for a queue that has none, and for a group. It doubles with each attempt, up to five minutes. */
  backoffMs?: number | undefined
  /**
   * Stops all deliveries of the queue or group for this time, in ms, up to an hour. The record keeps its place, and the
   * delivery does not count as an attempt. In a group on a log, this is the same as `delayMs`.
   */
  pauseMs?: number | undefined
}

/**
 * A record that a consumer group has delivered. `ack`, `nack` and `extend` reject with `LeaseLost` once the record may
 * have gone to another consumer.
 */
export interface GroupRecord<T> extends Omit<Message<T>, 'ack'> {
  /** The number of times that the record has been delivered, including this delivery. */
  readonly attempt: number
  /**
   * A number that increases with each delivery of a record. It never decreases for a given key in a
   * `key-shared` group, and never decreases at all in an `exclusive` or `failover` group. To block late writes from a
   * previous member, store the highest token in your database, and reject writes that have a lower token.
   */
  readonly fencingToken: number
  /**
   * Acknowledges the record, so that the group does not deliver it again. Resolves when a majority of the group's
   * replicas has the acknowledgement.
   */
  ack(): Promise<void>
  /**
   * Returns the record for redelivery to any consumer after `delayMs` (default 0). If the record has reached
   * `maxReceives`, it becomes a dead letter instead. In an `exclusive` or `failover` group, later records wait until
   * this record has been redelivered.
   */
  nack(options?: NackOptions): Promise<void>
  /** Makes the record a dead letter immediately, even if it has not reached `maxReceives`. */
  reject(options?: RejectOptions): Promise<void>
  /** Gives the consumer `ms` milliseconds from now to acknowledge the record. The maximum is 12 hours. */
  extend(ms: number): Promise<void>
}

/** A peer that consumes in a group. */
export interface GroupMember {
  peer: PeerId
  /** The number of records that its consumers hold. */
  inFlight: number
  /** The time since the group's leader last heard from the peer, in ms. */
  silentMs: number
}

/** The members and the backlog of a consumer group. */
export interface GroupStatus {
  topic: TopicName
  name: string
  settings: GroupSettings
  /** The peers that have a consumer, or still hold a record. */
  members: GroupMember[]
  /** The number of records that the group has not acknowledged yet. */
  lag: number
  /** The number of records that consumers hold. */
  inFlight: number
  delayed: number
  /** The number of unacknowledged records that have been delivered more than once. */
  redelivered: number
  /** The number of records that the topic's retention has removed before the group had acknowledged them. */
  skipped: number
}

/** A group in a list. `lag` is undefined while the group has no leader. */
export interface GroupSummary extends Omit<GroupStatus, 'lag'> {
  lag: number | undefined
}

/** An event from `Group.events()`. The field `topic` is set only if the group consumes a topic pattern. */
export type GroupEvent = { topic?: TopicName } & (
  | { type: 'joined' | 'left'; peer: PeerId; time: number }
  /** Only in a group on a log: this member has taken or lost the partition `slot`. */
  | { type: 'slot-taken'; slot: number; term: number; time: number }
  | { type: 'slot-lost'; slot: number; term: number; to: PeerId | undefined; time: number }
  | { type: 'dead-letter'; id: string; reason: DeadReason; time: number }
  /** Retention has removed `count` records that the group had not acknowledged. */
  | { type: 'skipped'; count: number; time: number }
)

/**
 * Why a record became a dead letter:
 *
 * - `max-receives`: the record was delivered `maxReceives` times without an acknowledgement.
 * - `undecodable`: the topic's codec could not decode the value.
 * - `rejected`: the consumer called `reject()`.
 * - `expired`: the record's time to live ended.
 * - `maxlen`: the queue exceeded its length limit.
 */
export type DeadReason = 'max-receives' | 'undecodable' | 'rejected' | 'expired' | 'maxlen'

/** A consumer group on a topic. Each record is delivered to one member of the group, at least once. */
export interface Group<T> {
  readonly topic: TopicName
  readonly name: string
  /** Joins the group and yields records until you end the iteration. Fails with `GroupConflict` or `GroupInUse`. */
  consume(options?: ConsumeOptions): AsyncIterable<GroupRecord<T>>
  /** Runs `handler` for each record, until you drain the worker. See `Queue.work`. */
  work(handler: Handler<T>, options?: WorkOptions): Worker
  /** Returns the group's settings, its members and the number of unacknowledged records. */
  status(): Promise<GroupStatus>
  /**
   * Moves the whole group to a new position. The group then delivers every record from that position onwards, even if
   * it was already acknowledged, and no earlier records. Consumers can still acknowledge the records that they hold. If
   * several members seek, the latest seek wins. A time in the future is refused.
   *
   * Resolves when a majority has the new position. Rejects with `InvalidOption`, `GroupConflict` or `NoMajority`.
   */
  seek(to: GroupPosition): Promise<void>
  /** Returns up to `max` (default 100) of the group's dead letters, oldest first, without removing them. */
  deadLetters(options?: { max?: number }): Promise<Message<T>[]>
  /**
   * Sends up to `max` dead letters (default: all) back to this group for another attempt. Other groups and
   * subscriptions on the topic do not receive them. Resolves with the number of redriven records. If the redrive of a
   * record is not confirmed, the record remains a dead letter. `ids` chooses among the results of `deadLetters`.
   */
  redrive(options?: { max?: number; ids?: readonly string[] | undefined }): Promise<number>
  /**
   * Deletes the group and its acknowledgements on all peers. The group's consumers fail with `GroupDeleted`. Consuming
   * after the deletion creates a new group.
   */
  delete(): Promise<void>
  /** Yields the group's events from now on, until you end the iteration. */
  events(): AsyncIterable<GroupEvent>
  /**
   * Leaves the group gracefully. This peer ends all iterations, and waits for its consumers to finish their
   * current records.
   */
  drain(): Promise<void>
}
