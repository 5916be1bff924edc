/** The public types for consumer groups. */
import type { PeerId, TopicName } from './common.ts'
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
 * The options of a consumer group. `type`, `leaseMs`, `quorum` and `where` are fixed when the group is created. Opening
 * the group with a new `maxReceives` or `deadLetter` changes that setting for all members.
 */
export interface GroupOptions {
  type?: GroupType
  /**
   * How long a member can go without sending a heartbeat before the other members take over its records, in ms. This is
   * also how long a consumer has to acknowledge a record. From 1,000 ms to 12 hours. Default: 5,000.
   */
  leaseMs?: number
  /**
   * A record becomes a dead letter after this many deliveries without an acknowledgement. From 1 to 1,000, or 0 for no
   * limit. Default: 5.
   */
  maxReceives?: number
  /** The topic that receives the dead letters. Default: `<topic>.dead`. */
  deadLetter?: string
  /**
   * If true, only the side of a network partition that has a majority of the members continues to deliver. Default:
   * false, so both sides deliver, and a record can be processed twice.
   */
  quorum?: boolean
  /**
   * Where a new group starts. With a `Date`, the group skips records that were published earlier. Default: `latest`.
   */
  from?: GroupPosition
  /** A selector, such as `region = 'eu'`. The group skips the records that do not match. */
  where?: string | undefined
}

/** The settings that all members of a group share. */
export interface GroupSettings {
  type: GroupType
  leaseMs: number
  /** How long a consumer has to acknowledge a record, in ms. Except in a queue, this equals `leaseMs`. */
  visibilityMs: number
  maxReceives: number
  deadLetter: string
  quorum: boolean
  where?: string | undefined
  /** This field and the following fields are described in `QueueOptions`. Each is undefined until it has been set. */
  engine?: 'log'
  keepInFlight?: boolean
  keepPlace?: boolean
  dropDead?: boolean
  keepDropped?: boolean
  strictPriority?: boolean
  maxLength?: number
  maxBytes?: number
  overflow?: 'drop-head' | 'reject-publish'
}

/** The options of `consume()`. */
export interface ConsumeOptions {
  /**
   * The maximum number of unacknowledged records that this consumer holds, including records that your loop has not
   * received yet. From 1 to 1,000. Default: 1. `Infinity` removes the limit, but is not allowed on a topic pattern.
   *
   * If the value is 32 or more and the consumer is fast, the peer also prefetches up to three times as many records. If
   * the process crashes, each held or prefetched record counts as delivered once, even if your loop never saw it.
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

/**
 * A record that a consumer group has delivered. `ack`, `nack` and `extend` reject with `LeaseLost` once the record may
 * have gone to another consumer.
 */
export interface GroupRecord<T> extends Omit<Message<T>, 'ack'> {
  /** The number of times that the record has been delivered, including this delivery. */
  readonly attempt: number
  /**
   * A number that increases when another member takes over the delivery. It never decreases for a given key in a
   * `key-shared` group, and never decreases at all in an `exclusive` or `failover` group. To block late writes from a
   * previous member, store the highest token in your database, and reject writes that have a lower token.
   */
  readonly fencingToken: number
  /**
   * Acknowledges the record, so that the group does not deliver it again. Resolves when the acknowledgement is on the
   * local disk and on another peer. The call waits at most 5 seconds for that other peer. With `quorum`, it resolves
   * only when a majority of the members has the acknowledgement.
   */
  ack(): Promise<void>
  /**
   * Returns the record for redelivery to any consumer after `delayMs` (default 0). If the record has reached
   * `maxReceives`, it becomes a dead letter instead. In an `exclusive` or `failover` group, later records wait until
   * this record has been redelivered.
   */
  nack(options?: { delayMs?: number }): Promise<void>
  /** Makes the record a dead letter immediately, even if it has not reached `maxReceives`. */
  reject(): Promise<void>
  /** Gives the consumer `ms` milliseconds from now to acknowledge the record. The maximum is 12 hours. */
  extend(ms: number): Promise<void>
}

/** A peer that consumes in a group. */
export interface GroupMember {
  peer: PeerId
  /** The number of slots that the member holds. A slot is a share of the topic's records. */
  slots: number
  /** The time since the member's last heartbeat, in ms. It is 0 for this peer. */
  silentMs: number
}

/** A share of the topic's records. A group divides the records among 64 slots, and assigns each slot to one member. */
export interface GroupSlot {
  slot: number
  holder: PeerId | undefined
  /** The fencing token of the member that holds the slot, or that held it last. */
  term: number
  /** The number of unacknowledged records in the slot. */
  lag: number
}

/** The members, the slots and the backlog of a consumer group. */
export interface GroupStatus {
  topic: TopicName
  name: string
  settings: GroupSettings
  /** The live members. This peer is among them if it consumes in the group. */
  members: GroupMember[]
  slots: GroupSlot[]
  /** The number of records that this peer stores and that the group has not acknowledged yet. */
  lag: number
  /** The ids (`feed/index`) of the most recent records that two members delivered. See the event `delivered-twice`. */
  deliveredTwice: string[]
}

/** The state of a group as its members report it. A peer can read this summary without joining the group. */
export interface GroupSummary extends Pick<GroupStatus, 'topic' | 'name' | 'settings'> {
  /** `inFlight` is the number of records that a member's consumers held at the member's last heartbeat. */
  members: (GroupMember & { inFlight: number })[]
  /** The total number of slots, which are the shares into which the group divides the records. */
  slots: number
  /**
   * The number of records that this peer stores and that the group has not acknowledged yet. Undefined if this peer
   * does not store the topic.
   */
  lag: number | undefined
  /** The number of records that consumers hold. This count and `delayed` come from the members' last heartbeats. */
  inFlight: number
  delayed: number
  /** The number of unacknowledged records that have been delivered more than once. */
  redelivered: number
}

/** An event from `Group.events()`. The field `topic` is set only if the group consumes a topic pattern. */
export type GroupEvent = { topic?: TopicName } & (
  | { type: 'joined' | 'left'; peer: PeerId; time: number }
  | { type: 'slot-taken'; slot: number; term: number; time: number }
  | { type: 'slot-lost'; slot: number; term: number; to: PeerId | undefined; time: number }
  | { type: 'dead-letter'; id: string; reason: DeadReason; time: number }
  /**
   * Two members delivered the same record. The event is reported when the members are in contact again.
   *
   * Without `quorum`, a network partition can cause this. With `quorum`, it happens only if a member stops right after
   * its `ack()` failed to reach a majority (`LeaseLost` with the reason `unheard`).
   */
  | { type: 'delivered-twice'; id: string; peers: [PeerId, PeerId]; time: number }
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
  /** Returns the group's settings, its members and the number of unacknowledged records. */
  status(): Promise<GroupStatus>
  /**
   * Moves the whole group to a new position. The group then delivers every record from that position onwards, even if
   * it was already acknowledged, and no earlier records. Consumers can still acknowledge the records that they hold. If
   * several members seek, the latest seek wins.
   *
   * Resolves when the new position is on disk on this peer and on a connected peer. Even with `quorum`, the call does
   * not wait for a majority. Rejects with `InvalidOption`, `GroupConflict` or `PeerClosed`.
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
   * Leaves the group gracefully. This peer stops delivering, waits for its consumers to finish their current records,
   * hands its share of the work to the other members, and ends all iterations.
   */
  drain(): Promise<void>
}
