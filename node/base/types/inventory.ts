/** The public types for the inventory. A count is undefined if no peer that stores the object has answered. */
import type { PeerId } from './common.ts'
import type { PushStatus } from './push.ts'
import type { SchemaSummary } from './schema.ts'

/** The options of `peer.inventory()`. */
export interface InventoryOptions {
  /** Lists only the objects of this namespace. `peers` always covers the whole cluster. */
  namespace?: string | undefined
}

/** Everything that the cluster holds, whether or not a client has it open. Each list is sorted by name. */
export interface ClusterInventory {
  peers: InventoryPeer[]
  queues: InventoryQueue[]
  logs: InventoryLog[]
  subscriptions: InventorySubscription[]
  /** Up to 10,000 sessions from each peer. Those with the largest backlogs are chosen. */
  sessions: InventorySession[]
  schemas: (SchemaSummary & { namespace: string })[]
  connections: InventoryConnection[]
  quotas: InventoryQuota[]
}

/** The fields that the objects of the inventory share. */
export interface InventoryItem {
  namespace: string
  /** The name within the namespace. */
  name: string
  /** The age of the oldest unacknowledged message that is due. For a log, the age of its oldest record. */
  oldestAgeMs: number | undefined
  /** Set while a long backlog is still being counted. The messages that were not read yet count as ready. */
  isEstimate?: true
  /** The number of running replicas that accept new messages. For a log, that of the partition with the fewest. */
  copies: number
}

/** Messages per second in the whole cluster, over the last 5 to 10 seconds. */
export interface InventoryRates {
  stored: number
  delivered: number
  acknowledged: number
}

/** A consumer, with the peer to which it is connected. */
export interface InventoryConsumer {
  /** The peer that the consumer is connected to. */
  peer: PeerId
  /** `grapevine` stands for the JavaScript API, the HTTP API and the command line. */
  protocol: string
  /** The consumer's tag or name, or the name of its client. */
  name?: string | undefined
  address?: string | undefined
  user?: string | undefined
  /** The limit of unacknowledged messages. Undefined if there is none, or if only the client knows it. */
  prefetch?: number | undefined
  unacknowledged?: number | undefined
}

/** A queue with its backlog, rates and consumers. */
export interface InventoryQueue extends InventoryItem {
  /** The name with the namespace's prefix, as `Peer.queue` takes it. */
  storedName: string
  /** True for a queue in the memory of one peer. */
  isTemporary: boolean
  /** The sum of `ready`, `inFlight` and `delayed`. */
  backlog: number | undefined
  ready: number | undefined
  inFlight: number | undefined
  delayed: number | undefined
  /** The size on one replica's disk, which includes acknowledged messages until they are removed. */
  bytes: number | undefined
  /** The stored name of the queue's dead-letter queue. `deadLetters` is the same as `QueueStats.dead`. */
  deadLetterQueue: string | undefined
  deadLetters: number
  /** Set if new dead letters go to an exchange or are discarded, and so are not counted. */
  keepsNoDeadLetters?: true
  holdsDeadLetters: boolean
  isPaused: boolean
  /** True for a durable queue that has lost its majority. */
  isOffline: boolean
  /** The queue's limit on ready messages, if it has one. */
  maxLength: number | undefined
  /** Set if the queue is delivered to an HTTP endpoint. */
  push?: PushStatus
  rates: InventoryRates
  consumers: InventoryConsumer[]
}

/** A log, summed over its partitions. */
export interface InventoryLog extends InventoryItem {
  storedName: string
  partitions: number
  /** The number of partitions that have no leader. */
  offlinePartitions: number
  /** The number of offsets between the start and the end, over all partitions. */
  records: number | undefined
  bytes: number | undefined
  /** The largest backlog of any group. Undefined if a partition or the coordinator of Kafka's groups did not answer. */
  backlog: number | undefined
  /** Of the deliveries and acknowledgements, only those of shared groups and Pulsar subscriptions count. */
  rates: InventoryRates
}

/** A group or a named subscription, with its backlog in one topic or log. */
export interface InventorySubscription extends InventoryItem {
  /** `group` and `subscription` read a topic. `log-group` includes Kafka's groups and Pulsar's subscriptions. */
  kind: 'group' | 'subscription' | 'log-group'
  /** The name of the topic or log within the namespace. `storedSource` has the namespace's prefix. */
  source: string
  storedSource: string
  /** As in Kafka's tools, a group has no backlog in a partition before its first commit there. */
  backlog: number
  /** The progress since an earlier reading on this peer. Undefined in the first reading. */
  acknowledgedPerSecond: number | undefined
  /** Always empty for the kind `subscription`, whose readers do not register. */
  consumers: InventoryConsumer[]
}

/** The session of an MQTT client, which is named `mqtt/CLIENT-ID`, or a durable subscriber of subjects. */
export interface InventorySession extends InventoryItem {
  /** The first 20 filters. */
  filters: string[]
  /** The peer that has the client's connection. Undefined while the client is offline. */
  peer: PeerId | undefined
  offlineMs: number | undefined
  /** When an offline session expires. Undefined if it does not. */
  expiresAt: number | undefined
  /** The messages that wait for the client, including those in flight. */
  backlog: number | undefined
  inFlight: number
}

/** A client's connection to one of the peers. */
export interface InventoryConnection {
  peer: PeerId
  /** Both ends of the connection. */
  name: string
  protocol: string
  namespace: string
  user: string
  address: string
  /** With `flow` and `blocked`, the peer has stopped reading from the client. */
  state: 'running' | 'flow' | 'blocked'
  since: number
  isSecure: boolean
  /** What the client has reported about itself. */
  client: Record<string, string>
}

/** The use of one limit of a namespace or tenant. */
export interface InventoryQuota {
  kind: 'namespace' | 'tenant'
  name: string
  limit: 'maxQueues' | 'maxConnections' | 'maxStorageBytes'
  used: number
  max: number
}

/** A running peer, or a member that is down. A peer that has not answered has only its id and name. */
export interface InventoryPeer {
  id: PeerId
  name: string | undefined
  /** `silent` means that the peer runs but has not answered in time. */
  state: 'running' | 'silent' | 'down'
  /** Why the peer blocks publishers. `disk` can also mean that most other members are low on disk space. */
  blockedBy?: 'disk' | 'memory' | undefined
  /** The free space, and the watermark below which publishers are blocked. Missing for a peer in memory. */
  disk?: { freeBytes: number; freeBytesMin: number } | undefined
  /**
   * What else can run out: `memory` (in bytes, up to its watermark), `memory-store`, `open-files`, `connections`,
   * `registry-entries`, `registry-bytes`, `topics`, and the `sessions` and `retained-values` of the fullest namespace.
   */
  resources: { name: string; used: number; max: number }[]
  /** The certificates that the peer serves, and its invites that are still valid. */
  expiries: { kind: 'certificate' | 'invite'; name: string; at: number }[]
}
