/** The public types for logs. */

import type { CodecName, Headers, PeerId, TopicName } from './common.ts'
import type { ConsumeOptions, GroupEvent, GroupOptions, GroupPosition, GroupRecord } from './group.ts'
import type { Handler, Worker, WorkOptions } from './job.ts'
import type { Message, Outgoing, StartPosition, TopicChange, TopicSettings } from './topic.ts'

/** The partitioning and replication of a log. */
export interface LogSettings {
  /** The number of partitions, from 1 to 1,000. Each partition has its own order and offsets. Default: 1. */
  partitions: number
  /**
   * The number of voters for each partition, provided that the cluster has enough peers. Voters are the replicas that
   * elect a leader and commit records. A partition tolerates the failure of any minority of its voters. Default: 3.
   */
  replicas: 1 | 3 | 5
  /** The hash that maps a key to a partition. Kafka's Java client and KafkaJS use `murmur2`. Default: `crc32`. */
  keyHash?: 'crc32' | 'murmur2' | undefined
  /**
   * Whether each replica keeps all keys in memory. `latest`, and `expect` for a record with a key, need this index.
   * Default: true.
   */
  keyIndex?: boolean | undefined
}

/** Limits on an amount of records in each partition. The size is the size on disk. */
export interface RecordAmounts {
  maxAgeMs?: number | undefined
  maxBytes?: number | undefined
}

/** A limit on the records that some group has not acknowledged. */
export interface BacklogQuota extends RecordAmounts {
  /**
   * What happens above the limit. With `refuse`, appends reject with `BacklogFull`. With `hold`, appends wait until the
   * groups have caught up or the append times out. With `evict`, the oldest records count as acknowledged.
   */
  action: 'refuse' | 'hold' | 'evict'
}

/** The settings of a log that can be changed. A setting that you omit stays as it is, and `null` removes a setting. */
export interface LogChange extends Pick<TopicChange, 'retention' | 'compact'> {
  /**
   * Removes the records that all groups have acknowledged, when they are older than `maxAgeMs` or together larger than
   * `maxBytes`. In a log without groups, all records count as acknowledged.
   */
  acknowledged?: RecordAmounts | null | undefined
  backlog?: BacklogQuota | null | undefined
  /** A record of this age counts as acknowledged by all groups, and is removed unless `acknowledged` keeps it. */
  ttlMs?: number | null | undefined
}

/** How long a log keeps its records. */
export interface LogKeeping extends Pick<TopicSettings, 'retention' | 'compact'> {
  /** Set if retention also removes the newest record of a key, as with Kafka's `cleanup.policy=compact,delete`. */
  expiresKeys?: true
  acknowledged?: RecordAmounts
  backlog?: BacklogQuota
  ttlMs?: number
  terminated?: true
}

/** The options of `peer.log()`. */
export interface LogOptions<C extends CodecName = 'json'> extends Partial<LogSettings>, LogChange {
  codec?: C
}

/** The position of a record in a log. The position is the same on every peer and never changes. */
export interface LogPlace {
  partition: number
  /** The record's position in its partition, from 0. */
  offset: number
}

/** The options of `log.append()`. */
export interface AppendOptions {
  key?: string
  headers?: Headers
  /**
   * The partition to append to. By default, the key selects the partition. Records without a key all go to the same
   * partition if they are appended through the same `Log` object.
   */
  partition?: number
  /**
   * Makes the append conditional. With a number, the append succeeds only if the newest record with the same key has
   * this offset. With `null`, it succeeds only if the key has no record. For a record without a key, the condition
   * refers to the last record of the partition. If the condition does not hold, the call rejects with `Conflict`.
   */
  expect?: number | null
  /**
   * How long to wait for the commit, in ms. Default: 30,000. After this time, the call rejects with `ConfirmTimeout`,
   * but the record may still be committed.
   */
  timeoutMs?: number
  /**
   * Groups with the mode `shared` or `keys` receive the record only after this many ms, up to a year. Readers and other
   * groups receive it at once.
   */
  delayMs?: number
}

/** One record to append with `appendMany`. Its `expect` takes the earlier records of the same call into account. */
export type OutgoingLogRecord<T> = Outgoing<T> & Pick<AppendOptions, 'expect'>

/** The options of `appendMany`. `expect` is a condition for the first record only. */
export interface AppendManyOptions extends Pick<AppendOptions, 'partition' | 'expect' | 'timeoutMs'> {
  /**
   * If true, the call appends either all records or none, even from an async iterable. It rejects with `RecordTooLarge`
   * if the records exceed one batch, and with `InvalidOption` if they belong to several partitions. Default: false.
   */
  atomic?: boolean
}

/** The options of `log.latest()`. */
export interface LatestOptions {
  /**
   * If true, the read consults a majority of the voters, so that the result reflects every append that completed on any
   * peer before this call. Default: false, so the result comes from this peer's replica and can be stale.
   */
  linearizable?: boolean
  /** How long to wait for other peers before the call rejects with `ReadTimeout`, in ms. Default: 30,000. */
  timeoutMs?: number
}

/** The options of `log.recover()`. */
export interface RecoverOptions {
  /** If true, reports which partitions would be recovered, and changes nothing. Default: false. */
  dryRun?: boolean
}

/** The result of a forced recovery for one partition. */
export interface RecoveredPartition {
  partition: number
  /** The offset at which the partition continues. If the missing voters had records at or after it, those are lost. */
  end: number
  missing: PeerId[]
}

/** A record of a log, with its decoded value. */
export interface LogRecord<T> extends LogPlace {
  value: T
  key: string | undefined
  headers: Headers
  /**
   * When the record was appended, in ms since 1970. The time comes from the partition's leader, or from the producer if
   * the record is from a transaction or a Kafka client.
   */
  time: number
}

/** A record with everything that a Kafka record can contain. No codec applies to it. */
export interface RawRecord {
  key: Uint8Array | null
  /** In a compacted log, null deletes the key. */
  value: Uint8Array | null
  /** The headers in their order. A name can occur several times. */
  headers: [name: string, value: Uint8Array | null][]
  time: number
}

/** A raw record with its partition and offset. */
export interface RawLogRecord extends RawRecord, LogPlace {}

/** The options of `log.read()`. */
export interface LogReadOptions {
  /** Where to start. Default: `latest`. With an offset, also pass `partition` if the log has several partitions. */
  from?: StartPosition
  /** The partition to read. By default, the reader receives all partitions, and each partition keeps its order. */
  partition?: number
  /** Aborting this signal ends the iteration. */
  signal?: AbortSignal
}

/**
 * How a group divides the records of a log among its consumers.
 * - `partitions`: each partition goes to one member, which delivers one record of a key at a time.
 * - `shared`: all consumers receive records from every partition, in no particular order.
 * - `keys`: like `shared`, but all records of a key go to one consumer, in order and without waiting for each other.
 * - `exclusive`: one consumer receives all records in order, and a second consumer is refused.
 * - `failover`: like `exclusive`, but further consumers stand by.
 */
export type LogGroupMode = 'partitions' | 'shared' | 'keys' | 'exclusive' | 'failover'

/** The options of a consumer group on a log. Unlike in a group on a topic, each member uses its own values. */
export interface LogGroupOptions extends Pick<GroupOptions, 'maxReceives' | 'deadLetter'> {
  /**
   * How long this member can go without sending a heartbeat before the other members take over its partitions, in ms.
   * This is also how long a consumer has to acknowledge a record. From 1,000 ms to 12 hours. Default: 5,000.
   */
  leaseMs?: number
  /** Where a new group starts. Default: `latest`. */
  from?: GroupPosition
  /** All consumers of a group must use the same mode. Default: `partitions`. */
  mode?: LogGroupMode
}

/** A record that a consumer group on a log has delivered. It has the same methods as a `GroupRecord`. */
export interface LogGroupRecord<T>
  extends LogRecord<T>,
    Pick<GroupRecord<T>, 'attempt' | 'ack' | 'nack' | 'reject' | 'extend'> {
  /** The name of the log. */
  topic: TopicName
  /** The record id, in the form `partition/offset`. */
  id: string
  /**
   * A number that increases when another member takes over the partition, and never decreases for a given partition or
   * key. To block late writes from a previous member, store the highest token in your database, and reject writes that
   * have a lower token.
   */
  readonly fencingToken: number
}

/** The progress of a group in one partition. */
export interface LogGroupPartition {
  partition: number
  /** The peer that delivers the partition's records. Undefined while the partition moves to another member. */
  holder: PeerId | undefined
  /**
   * The offset of the first unacknowledged record. If the group starts at a `Date`, this is undefined until the group
   * has looked up the offset for that date.
   */
  next: number | undefined
  /** The offset that follows the partition's last record. */
  end: number
  /**
   * The number of records that the group has not acknowledged yet. The markers of transactions and aborted records
   * count too, unless nothing else waits.
   */
  lag: number
  /** Set if a Kafka group has committed no offset in the partition. `lag` then counts from the partition's start. */
  hasNoCommit?: true
  /** The number of records that were removed from the log before the group had consumed them. */
  missed: number
}

/** The members and the progress of a group on a log. */
export interface LogGroupStatus {
  log: string
  name: string
  /** One entry for each peer or client application that consumes in the group. */
  members: { peer: PeerId; partitions: number[] }[]
  partitions: LogGroupPartition[]
  lag: number
}

/** A consumer group on a log. The group assigns each partition to one member, as in Kafka. */
export interface LogGroup<T> {
  readonly log: string
  readonly name: string
  /**
   * Joins the group and yields records until you end the iteration. Fails with `NoLog`, `NoMajority` or `GroupDeleted`.
   */
  consume(options?: ConsumeOptions): AsyncIterable<LogGroupRecord<T>>
  /** Runs `handler` for each record, until you drain the worker. See `Queue.work`. */
  work(handler: Handler<T>, options?: WorkOptions): Worker
  /** Returns the group's members and progress, as the partition leaders report them. Rejects with `NoMajority`. */
  status(): Promise<LogGroupStatus>
  /**
   * Moves the group to a new position in the given `partition`, or in all partitions. With an offset, you must pass
   * `partition` if the log has several partitions. Consumers can no longer acknowledge the records that they held at
   * the time of the seek. A time in the future is refused. Rejects with `InvalidOption` or `NoMajority`.
   */
  seek(to: StartPosition, options?: { partition?: number }): Promise<void>
  /** Returns up to `max` (default 100) of the group's dead letters, oldest first, without removing them. */
  deadLetters(options?: { max?: number }): Promise<Message<T>[]>
  /**
   * Delivers up to `max` dead letters (default: all) to the group again, with their original offsets. The log itself
   * does not change. Resolves with the number of redriven records. `ids` chooses among the results of `deadLetters`.
   *
   * A dead letter cannot be redriven if its record has since been removed from the log. The call leaves such dead
   * letters in place, redrives the rest, and then rejects with `OffsetRemoved`.
   */
  redrive(options?: { max?: number; ids?: readonly string[] | undefined }): Promise<number>
  /**
   * Yields the group's events from now on, until you end the iteration. In these events, `slot` is a partition number
   * and `term` is the partition's fencing token. All peers report `joined` and `left`. The other events are reported
   * only on the peer of the member that they concern. Fails with `NoLog`.
   */
  events(): AsyncIterable<GroupEvent>
  /** Deletes the group and its progress. The group's consumers fail with `GroupDeleted`. */
  delete(): Promise<void>
  /**
   * Leaves the group gracefully. This member stops delivering, waits for its consumers to finish their current records,
   * and hands its partitions to the other members.
   */
  drain(): Promise<void>
}

/** The leader, the replicas and the offsets of one partition. */
export interface LogPartition {
  partition: number
  /** The voter that appends records to the partition. Undefined while this peer knows of no elected leader. */
  leader: PeerId | undefined
  /** A number that increases with each leader election, like the term in Raft. */
  term: number
  /** The replicas that commit records by majority. `isThere` is true if the voter was reachable recently. */
  voters: { peer: PeerId; isThere: boolean }[]
  /** For each replica, the offset up to which it has the partition's records. Empty while there is no leader. */
  copies: { peer: PeerId; end: number }[]
  /** The offset that follows the last committed record that this peer knows of. */
  end: number
}

/** An entry of `peer.logs()`. */
export interface LogSummary extends LogSettings {
  /**
   * The name of the log. If two clusters with a log of the same name have merged, the log that lost the name is called
   * `NAME@ID` and is read-only.
   */
  name: string
  isReadOnly: boolean
}

/** A log with the state of its partitions. */
export interface LogStatus extends LogSummary {
  /** Set if the log stores this queue. */
  queue?: string
  /** Set if the partitions have more replicas than `replicas`, for example because no peer confirms alone. */
  effectiveReplicas?: number
  state: LogPartition[]
  /** The names of the log's consumer groups, up to 500. */
  groups: string[]
  /** Set if `groups` may be incomplete, because the coordinator of Kafka's groups did not respond. */
  lacksKafkaGroups?: true
  /** The queues and exchanges that receive the log's records. Omitted if there are none. */
  bindings?: LogBinding[]
}

/** The queue or exchange that receives a log's records. */
export type LogTarget = { queue: string } | { exchange: string }

/** The options of `log.bind()`. */
export type LogBindOptions = LogTarget & {
  /** The routing key, which applies only to an exchange. Default: the name of the log. */
  route?: string | undefined
  /** The first record to send. Ignored if the binding exists. Default: `latest`. */
  from?: GroupPosition | undefined
}

/** A binding that sends a log's records to a queue or an exchange. */
export interface LogBinding {
  to: 'queue' | 'exchange'
  name: string
  route?: string
  /** The consumer group that tracks the binding's progress. Its lag is the number of records that are not sent yet. */
  group: string
}

/**
 * A sequence of records that all peers read in the same order and with the same offsets, like a topic in Kafka. When
 * `append` resolves, a majority of the partition's voting replicas has the record on disk.
 */
export interface Log<T> {
  readonly name: string
  /**
   * Creates the log for the whole cluster, or opens it if it exists. Rejects with `LogConflict` if the existing log has
   * different settings. Rejects with `NoMajority` if a majority of the council is unreachable. The council is the set
   * of up to five members that ensure that log names are unique.
   */
  create(): Promise<void>
  /**
   * Appends a record, and resolves with its partition and offset when the record is committed. Rejects with `Conflict`,
   * `NoMajority`, `ConfirmTimeout`, `NoLog`, `InvalidOption`, `RecordTooLarge`, `CodecFailed` or `LogSuperseded`.
   */
  append(value: T, options?: AppendOptions): Promise<LogPlace>
  /**
   * Appends records in order, and resolves when all of them are committed. Rejects with the same errors as `append`.
   *
   * For up to 19,999 records and 15 MiB, the call is atomic within each partition: it appends either all records for
   * that partition or none of them. Larger inputs and async iterables are appended in order, but not atomically,
   * unless you pass `atomic`.
   */
  appendMany(
    values: Iterable<OutgoingLogRecord<T>> | AsyncIterable<OutgoingLogRecord<T>>,
    options?: AppendManyOptions,
  ): Promise<{ appended: number }>
  /**
   * Yields committed records until you end the iteration. Fails with `OffsetRemoved` if the next record has been
   * removed from the log, for example by retention.
   */
  read(options?: LogReadOptions): AsyncIterable<LogRecord<T>>
  /** Like `read`, but yields each record as a Kafka consumer receives it, without converting anything to text. */
  readRaw(options?: LogReadOptions): AsyncIterable<RawLogRecord>
  /**
   * Returns the newest committed record with this key, or undefined if there is none. By default, the result comes from
   * this peer's replica, which always includes the appends that were made through this peer. If that replica is known
   * to be behind, the call waits for it to catch up, and can reject with `ReadTimeout`.
   */
  latest(key: string, options?: LatestOptions): Promise<LogRecord<T> | undefined>
  /** Returns the consumer group with this name. Throws `InvalidOption`. */
  group(name: string, options?: LogGroupOptions): LogGroup<T>
  /** Changes the log's retention and compaction settings on all peers. */
  configure(change?: LogChange): Promise<LogKeeping>
  /** Returns the log's retention and compaction settings. */
  settings(): Promise<LogKeeping>
  /**
   * Makes the log refuse all further records with `LogTerminated`, for ever. Readers and groups go on. Resolves with
   * the end offset of each partition. If the call rejects, some partitions may be terminated: call it again.
   */
  terminate(): Promise<{ ends: number[] }>
  /** Returns the state of each partition, as its leader reports it. This peer does not need a replica of the log. */
  status(): Promise<LogStatus>
  /**
   * Recovers each partition that has permanently lost a majority of its voters, and resolves with the recovered
   * partitions. A partition continues from its most complete surviving replica, so recovery can lose committed records.
   */
  recover(options?: RecoverOptions): Promise<RecoveredPartition[]>
  /**
   * Adds partitions until the log has `partitions` of them. Existing records stay where they are, so a key may then map
   * to a partition that lacks its earlier records. Rejects with `InvalidOption` or `NoMajority`.
   */
  grow(partitions: number): Promise<void>
  /**
   * Removes the records before the offset `before` from a partition, on all peers. Rejects with `InvalidOption` if the
   * offset is beyond the end of the partition.
   */
  trim(place: { partition?: number; before: number }): Promise<void>
  /**
   * Makes the cluster send each record of the log to a queue or an exchange, at least once. Creates the queue if it
   * does not exist. Rejects with `NoExchange`, `NoMajority` or `InvalidOption`.
   */
  bind(options: LogBindOptions): Promise<void>
  /** Removes a binding, if it exists. Records that have not been sent yet stay in the log. */
  unbind(target: LogTarget): Promise<void>
  /** Deletes the log on all peers. A peer that is offline deletes its replica when it returns. */
  delete(): Promise<void>
}
