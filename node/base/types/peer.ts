/** The public types for peers, namespace access, cluster members and backups. */

import type { Balance, RebalanceOptions } from './balance.ts'
import type { CommitWork, Schedules } from './commit.ts'
import type { CodecName, PeerId, TopicName } from './common.ts'
import type { Exchange, ExchangeOptions, ExchangeSummary } from './exchange.ts'
import type { GroupSummary } from './group.ts'
import type { ClusterInventory, InventoryOptions } from './inventory.ts'
import type { MeshLinks } from './link.ts'
import type { Log, LogOptions, LogSummary } from './log.ts'
import type { Namespaces } from './namespace.ts'
import type { Queue, QueueOptions, QueueSummary } from './queue.ts'
import type { Schemas, SchemasOptions } from './schema.ts'
import type { ClusterSecret } from './secret.ts'
import type { FriendStatus, MeshPeer, PeerEvent, PeerStatus, RecordSight, TopicStatus } from './status.ts'
import type { Subjects, SubjectsOptions } from './subject.ts'
import type { Tenants } from './tenant.ts'
import type { RequestOptions, Topic, TopicOptions } from './topic.ts'
import type { Producer, ProducerOptions, TransactionSummary } from './transaction.ts'
import type { Users } from './users.ts'

/**
 * Gives access to the topics, queues, exchanges and logs of one namespace. Lists, topic patterns and dead letters never
 * cross into another namespace.
 *
 * The methods take plain names, such as `orders`. The cluster stores each name with a prefix, such as
 * `vhost-shop.orders` in the namespace `shop`. Records, events and errors show that stored name.
 */
export interface Namespace
  extends Pick<
    Peer,
    | 'topic'
    | 'topics'
    | 'groups'
    | 'request'
    | 'queue'
    | 'queues'
    | 'exchange'
    | 'exchanges'
    | 'subjects'
    | 'schemas'
    | 'log'
    | 'logs'
    | 'producer'
    | 'transactions'
    | 'abortTransaction'
  > {
  readonly name: string
}

/**
 * A long-lived peer of the cluster. Guests (short-lived peers) are not members. A peer without a data directory is a
 * member only while it runs.
 */
export interface Member {
  id: PeerId
  name: string | undefined
  /** The peer's rack or site, if it has one. If the peer is not running, this is the zone of its last run. */
  zone?: string
  /** `stopped` means that the peer shut down gracefully. `absent` means that it crashed or is unreachable. */
  state: 'running' | 'stopped' | 'absent'
  isRemoving: boolean
  /** Set if a rotation of the cluster secret has left the peer out. */
  isExcluded?: true
  isInMemory: boolean
  /** Whether the peer is in the council: the members that decide by majority who owns a name, such as a log's name. */
  isArbiter: boolean
  /**
   * The topics and queues that the peer stores. If the peer is not running, this is the last list that it announced.
   */
  topics: TopicName[]
  /** The log partitions for which the peer is a voter. `queue` is set if the log stores that queue or group. */
  votes: { log: string; partition: number; queue?: string }[]
  /**
   * Set while the peer is being removed. Counts the log partitions (`votes`) and the topics that the peer still has to
   * hand over to other members.
   */
  left?: { votes: number; topics: number }
}

/** The options of `peer.removePeer()`. */
export interface RemovePeerOptions {
  /** If true, removes a peer that is not running even if that loses data. Default: false. */
  force?: boolean
  /** How long to wait for other members to take over the peer's replicas and voter roles, in ms. Default: one hour. */
  timeoutMs?: number
}

/**
 * An under-replicated object: it has fewer running replicas or voters than its settings require. A cluster never
 * requires more replicas or voters than it has members.
 */
export interface Shortfall {
  /** `log` includes queues and groups. `council` is the set of members that decide by majority who owns a name. */
  kind: 'topic' | 'log' | 'council'
  name: string
  /** Set if the log stores this queue. */
  queue?: string
  partition?: number
  /** The number of running replicas or voters. `wanted` is the required number. */
  has: number
  wanted: number
}

/** The options of `createBackup()`. */
export interface BackupOptions {
  peer: Peer
  /** The path of the backup file. An existing file is replaced only when the new backup is complete. */
  file: string
  /** If true, the peer first copies the topics and logs that only other peers store. Default: false. */
  cluster?: boolean
  signal?: AbortSignal
}

/** A part of the cluster's data that a backup lacks. */
export interface Omission {
  /** `acknowledgements` are those of the queue with this name, or of the topic's groups and subscriptions. */
  kind: 'topic' | 'queue' | 'log' | 'acknowledgements'
  name: string
  /** The missing partitions of a log. */
  partitions?: number[]
}

/** The options of `restoreBackup()`. */
export interface RestoreOptions {
  file: string
  /** The data directory to create. It must be empty or must not exist yet. */
  data: string
  /**
   * If true, gives the restored peer a new id. Use this if the original peer is still running, or was removed from the
   * cluster. Default: false.
   */
  newId?: boolean
  signal?: AbortSignal
}

/** The origin and the size of a backup. */
export interface BackupInfo {
  /** The id of the peer that was backed up. */
  peer: PeerId
  name?: string | undefined
  /** The version of Grapevine that wrote the backup. */
  version: string
  /** The backup contains everything that the peer had stored by this time, in ms since 1970. */
  time: number
  /** What the peer did not store. Undefined if the backup does not say. */
  missing?: Omission[] | undefined
  /** The size of the backup file. */
  bytes: number
}

/** The options of `peer.drain()`. */
export interface DrainOptions {
  /**
   * The time limit for draining, in ms. Running handlers get all but the last three seconds, and at least five.
   * Default: 8,000, because a stopping container is killed after 10 seconds.
   */
  timeoutMs?: number
}

/** A peer that `createPeer` has started in this process, or a client that `connectPeer` has connected to a peer. */
export interface Peer extends AsyncDisposable {
  readonly id: PeerId
  /**
   * Returns the topic with this name. If `name` is a pattern such as `orders.*`, the result stands for all matching
   * topics. You can read a pattern with `subscribe` and `group`, but you cannot publish to it. Throws `InvalidOption`
   * or `InvalidTopic`.
   */
  topic<T = unknown>(name: string, options?: TopicOptions): Topic<T>
  topic<T extends string = string>(name: string, options: TopicOptions<'text'>): Topic<T>
  topic<T extends Uint8Array = Uint8Array>(name: string, options: TopicOptions<'bytes'>): Topic<T>
  topic(name: string, options?: TopicOptions<CodecName>): Topic<unknown>
  /** Returns the queue with this name. Throws `InvalidOption`, `InvalidTopic` or `GroupConflict`. */
  queue<T = unknown, R = unknown>(name: string, options?: QueueOptions): Queue<T, R>
  queue<T extends string = string>(name: string, options: QueueOptions<'text'>): Queue<T>
  queue<T extends Uint8Array = Uint8Array>(name: string, options: QueueOptions<'bytes'>): Queue<T>
  queue(name: string, options?: QueueOptions<CodecName>): Queue<unknown>
  /**
   * Creates the exchange with this name, or opens it if it exists. Resolves when the connected peers know the exchange.
   *
   * Rejects with `ExchangeConflict` if the existing exchange has different settings, and with `NoExchange` if the
   * exchange does not exist and you pass no `type`. Also rejects with `InvalidOption` or `InvalidTopic`.
   */
  exchange<T = unknown>(name: string, options?: ExchangeOptions): Promise<Exchange<T>>
  /** Gives access to subjects, which are also the topics of MQTT, JMS and STOMP clients. Throws `InvalidOption`. */
  subjects(options: SubjectsOptions<'bytes'> & { codec: 'bytes' }): Subjects<Uint8Array>
  subjects(options: SubjectsOptions<'text'> & { codec: 'text' }): Subjects<string>
  subjects<T = unknown>(options?: SubjectsOptions<CodecName>): Subjects<T>
  /** Gives access to the schemas of a namespace. Throws `InvalidOption`. */
  schemas(options?: SchemasOptions): Schemas
  /** Lists all exchanges with their bindings, sorted by name. */
  exchanges(): Promise<ExchangeSummary[]>
  /**
   * Returns the log with this name. A new log must be created with its `create()` method before you use it. Throws
   * `InvalidOption` or `InvalidTopic`.
   */
  log<T = unknown>(name: string, options?: LogOptions): Log<T>
  log<T extends string = string>(name: string, options: LogOptions<'text'>): Log<T>
  log<T extends Uint8Array = Uint8Array>(name: string, options: LogOptions<'bytes'>): Log<T>
  log(name: string, options?: LogOptions<CodecName>): Log<unknown>
  /** Lists all logs that this peer knows, sorted by name. */
  logs(): Promise<LogSummary[]>
  /**
   * Returns a producer, which appends to several logs in transactions. `id` is its transactional id: a name that stays
   * the same when your application restarts, and that only one process uses at a time. Throws `InvalidOption`.
   */
  producer(id: string, options?: ProducerOptions): Producer
  /** Lists the transactions that have not ended, including those of Kafka clients. Rejects with `NoMajority`. */
  transactions(): Promise<TransactionSummary[]>
  /**
   * Aborts the open transaction with this transactional id, as its timeout would. Rejects with `InvalidOption` if there
   * is no such transaction. After `NoMajority`, the transaction may or may not be aborted.
   */
  abortTransaction(id: string): Promise<void>
  /**
   * Sends a request to one of the topic's responders, and resolves with the reply.
   *
   * Rejects immediately with `NoResponders` if the topic has no responder. Also rejects with `RequestTimeout`,
   * `RequestFailed`, `InvalidTopic`, `InvalidOption`, `CodecFailed`, or an error of `Topic.publish`.
   */
  request<T = unknown>(topic: string, value: unknown, options?: RequestOptions): Promise<T>
  /** Returns the id, addresses and state of this peer. */
  status(): Promise<PeerStatus>
  /** Lists the peers that this peer is directly connected to. */
  friends(): Promise<FriendStatus[]>
  /** Lists the members of the cluster and what each member stores. Includes members that are not running. */
  peers(): Promise<Member[]>
  /**
   * Permanently removes the member with this name or id from the cluster. Other members first take over its replicas
   * and voter roles. If the member is running, it then closes itself.
   *
   * Rejects with `RemovalRefused` if the removal would lose data. Also rejects with `RemovalTimeout` or
   * `InvalidOption`.
   */
  removePeer(name: string, options?: RemovePeerOptions): Promise<Member>
  /** Returns how the partitions of logs are spread over the members, and the moves that are not complete. */
  balance(): Promise<Balance>
  /**
   * Spreads the replicas and leaders of all logs evenly over the running members. Resolves with the plan as soon as it
   * is stored. The moves then continue without this peer, and `balance()` shows what is left.
   *
   * Rejects with `InvalidOption`.
   */
  rebalance(options?: RebalanceOptions): Promise<Balance>
  /**
   * Returns the namespace with this name. A namespace corresponds to an AMQP vhost or an SQS account. You can use a
   * namespace without creating it first. Throws `InvalidOption`.
   */
  namespace(name: string): Namespace
  /**
   * Sends messages and acknowledges received messages, either all or none. Rejects with `CommitUnknown` if the outcome
   * is unknown. After any other error, such as `TransactionAborted` or `QueueTooLong`, nothing has happened.
   */
  commit(work: CommitWork): Promise<void>
  /** Sends messages later, once or repeatedly. */
  readonly schedules: Schedules
  /** Lists, creates, configures and deletes namespaces. */
  readonly namespaces: Namespaces
  /** Lists, creates, configures and deletes tenants, which are groups of namespaces. */
  readonly tenants: Tenants
  /** Rotates the cluster secret, and issues invites that expire. */
  readonly secret: ClusterSecret
  /** The links to other clusters. */
  readonly links: MeshLinks
  /** Manages the users that clients log in as, and the permissions of those users. */
  readonly users: Users
  /** Lists everything that is under-replicated, which means that it has too few running replicas or voters. */
  shortfalls(): Promise<Shortfall[]>
  /**
   * Lists the queues, logs, subscriptions, sessions, schemas and connections of the whole cluster, with their backlogs
   * and consumers, and what can run out on each peer. Rejects with `InvalidOption`.
   */
  inventory(options?: InventoryOptions): Promise<ClusterInventory>
  /** Lists the known topics, sorted by name, with the amount that this peer stores of each topic. */
  topics(): Promise<TopicStatus[]>
  /**
   * Lists up to 1,000 consumer groups: the groups of `topic`, or all known groups if you omit `topic`.
   * Rejects with `InvalidTopic`.
   */
  groups(topic?: string): Promise<GroupSummary[]>
  /** Lists up to 1,000 queues, sorted by name. */
  queues(): Promise<QueueSummary[]>
  /**
   * Asks all peers of the cluster to describe themselves. Resolves with the responses that arrive within `timeoutMs`
   * (default 2,000), beginning with this peer's own. Each peer signs its response.
   */
  mesh(options?: { timeoutMs?: number }): Promise<MeshPeer[]>
  /**
   * Traces one record through the cluster. `id` has the form `feed/index`. Each peer reports whether it stores the
   * record, which peer sent it the record, and which peer is processing the record.
   *
   * Resolves with the reports that arrive within `timeoutMs` (default 2,000). The array is empty if no peer knows the
   * record. Rejects with `InvalidOption` if the id is invalid.
   */
  why(id: string, options?: { timeoutMs?: number }): Promise<RecordSight[]>
  /** Returns the peer's metrics in the Prometheus text format. In the simulator, the result is an empty string. */
  metrics(): Promise<string>
  /** Yields the peer's events from now on, until you end the iteration. */
  events(): AsyncIterable<PeerEvent>
  /**
   * Prepares a graceful shutdown. Call `close()` afterwards. While it drains, the peer:
   *
   * - Gives consumers up to 5 seconds to finish their current records.
   * - Stops accepting publishes, and waits for pending confirmations and acknowledgements.
   * - Hands its roles as leader and voter of logs over to other peers.
   * - Waits until another replica has the records that only this peer holds, or emits `not-handed-over`.
   *
   * Resolves after `timeoutMs` at the latest. Publishes that are still unconfirmed then reject with `PeerClosed`,
   * although their records can still be replicated. Rejects with `InvalidOption`.
   */
  drain(options?: DrainOptions): Promise<void>
  /** Stops the peer immediately. Records that are not on disk yet are lost, as in a crash. */
  close(): Promise<void>
}
