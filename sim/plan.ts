/**
 * The plan of a run, as plain JSON. The same plan always produces the same run, event for event. Times are virtual
 * milliseconds since the start of the run, and peers are identified by name.
 */

import type { GroupType, limits } from '../node/index.ts'
import type { FaultEvent, FaultKind } from './fault/kinds.ts'
import type { KafkaPlan } from './workload/kafka/draw.ts'
import type { MqttPlan } from './workload/mqtt/draw.ts'
import type { PulsarPlan } from './workload/pulsar/draw.ts'
import type { LinkQuality } from './world/network.ts'

/** A peer of a plan, and its machine. */
export interface PeerPlan {
  name: string
  /** The peers whose addresses this peer is given at startup. It discovers the remaining peers by itself. */
  join: string[]
  role?: 'peer' | 'guest'
  zone?: string
  /** If true, the peer is behind a router of its own, and no other peer can dial it. */
  router?: boolean
  ephemeral?: boolean
  /** Peers with the same machine know when one of them is down. */
  machine?: string
  /** When the peer first starts. Default: at once. */
  startMs?: number
  skewMs?: number
  driftPerMille?: number
}

/**
 * `group` and the kinds after it run only on request. Each of them has its own random stream, so that adding a kind
 * does not change the runs of existing seeds.
 */
export const workloadKinds = [
  'pubsub',
  'bulk',
  'durable',
  'latecomer',
  'large',
  'hostile',
  'amnesia',
  'group',
  'queue',
  'fifo',
  'request',
  'deletion',
  'log',
  'names',
  'gateways',
  'selectors',
  'commits',
  'kafka',
  'mqtt',
  'sharing',
  'rebalance',
  'metadata',
  'pulsar',
  'shares',
  'jobs',
] as const
/** One of `workloadKinds`. */
export type WorkloadKind = (typeof workloadKinds)[number]

/** An application that publishes records. Like every simulated application, it restarts whenever its peer restarts. */
export interface PublisherPlan {
  peer: string
  topic: string
  fromMs: number
  untilMs: number
  everyMs: number
  /** The number of records that are published concurrently, without waiting for confirmations in between. */
  burst: number
  bytesMin: number
  bytesMax: number
  confirm: number | 'auto'
  count?: number
  /** The number of distinct keys. By default, only some records have a key, chosen from ten. */
  keys?: number
  /** The options of the messages. Set only if the publisher sends to a queue. */
  asks?: AsksPlan
}

/** The fractions of a sender's messages that have a delay, an expiry, a priority, or a reused deduplication id. */
export interface AsksPlan {
  delayed: number
  delayMsMax: number
  expiring: number
  expiresMsMax: number
  prioritised: number
  repeated: number
  /** How many consecutive messages, counted over all senders, can share a deduplication id. */
  repeatedWithin: number
}

/** A subscription of a workload. */
export interface ReaderPlan {
  peer: string
  topic: string
  name?: string
  from: 'earliest' | 'latest'
  startMs: number
  /** When the reader stops. By default, it reads until the end of the run. */
  endMs?: number
  /** The fraction of records that a durable reader acknowledges. */
  acks?: number
  slowMs?: number
}

/** A consumer group or a queue of a workload. */
export interface GroupPlan {
  topic: string
  name: string
  type: GroupType
  leaseMs: number
  visibilityMs?: number
  maxReceives: number
  from: 'earliest' | 'latest'
  consumers: ConsumerPlan[]
}

/** During the faults, a consumer rejects some records, holds some beyond its lease, and extends the lease of some. */
export interface ConsumerPlan {
  peer: string
  startMs: number
  concurrency: number
  oneByOne?: boolean
  /** If set, the consumer polls a queue with `receive` instead of calling `consume`. */
  receive?: { max: number; waitMs: number }
  /** The average time to process a record. */
  workMs: number
  nacks: number
  hangs: number
  extends: number
  /** Every `poison`th published record is a poison message, which kills the consumer's process on each delivery. */
  poison?: number
  /** The times at which the consumer drains and leaves the group. It rejoins after `awayMs`. */
  drains: number[]
  awayMs: number
}

/** The senders and the responders of one topic's requests. */
export interface RequestPlan {
  topic: string
  responders: ResponderPlan[]
  askers: AskerPlan[]
}

/** An application that answers requests. */
export interface ResponderPlan {
  peer: string
  startMs: number
  concurrency: number
  workMs: number
  /** The fraction of requests for which the handler throws an error during the faults. */
  fails: number
  /** The times at which the responder closes. It reopens after `awayMs`. */
  closes: number[]
  awayMs: number
}

/** An application that sends requests. */
export interface AskerPlan {
  peer: string
  startMs: number
  /** The average interval between requests. The application does not wait for a reply before the next request. */
  everyMs: number
  timeoutMs: number
}

/** An application that deletes a topic, or only one group or named subscription of the topic. */
export interface DeleterPlan {
  peer: string
  topic: string
  group?: string
  subscription?: string
  atMs: number
}

/** A log of a workload, with its writers. */
export interface LogPlan {
  name: string
  partitions: number
  replicas: 1 | 3 | 5
  /** The number of distinct keys. */
  keys: number
  /** The retention limit: the oldest records are removed when the log has more than this many. */
  maxRecords?: number
  /** Enables compaction, which keeps the newest record per key. `maxRecords` then applies only to keyless records. */
  compact?: boolean
  changes?: LogChangePlan[]
  writers: LogWriterPlan[]
  /** The peers that run an application which reads the whole log. */
  readers: string[]
  /** When the readers start. A late start makes a peer without a replica fetch the log after records were removed. */
  readFromMs?: number
  /** The peers that run a member of the log's consumer group. */
  members?: string[]
}

/** An application that changes a log's retention. Omitted settings are unchanged, and null removes the limit. */
export interface LogChangePlan {
  peer: string
  atMs: number
  maxRecords?: number | null
  compact?: boolean
}

/** An application that appends to a log. */
export interface LogWriterPlan {
  peer: string
  /** True for the writer that creates the log. The other writers wait until the log exists. */
  creates: boolean
  startMs: number
  everyMs: number
}

/** The applications that run during a simulation. */
export interface WorkloadPlan {
  kinds: WorkloadKind[]
  publishers: PublisherPlan[]
  readers: ReaderPlan[]
  /** The peers that send corrupted bytes until the faults end. */
  hostile: string[]
  /**
   * The peers whose clock and random numbers repeat after each restart. If such a peer restarts on an empty disk, it
   * reuses its sequence numbers and so forks its feeds.
   */
  amnesic?: string[]
  groups?: GroupPlan[]
  requests?: RequestPlan[]
  deleters?: DeleterPlan[]
  logs?: LogPlan[]
  names?: NamesPlan
  gateways?: GatewaysPlan
  kafka?: KafkaPlan
  mqtt?: MqttPlan
  /** Whether services change bindings and permissions. */
  metadata?: true
  pulsar?: PulsarPlan
}

/** AMQP and SQS clients. All queues share one dead-letter queue, which a client on the peer `deadReader` consumes. */
export interface GatewaysPlan {
  queues: GatewayQueuePlan[]
  deadReader: string
  /** Whether the dead-letter exchange is internal. */
  isInternal: boolean
}

/** A queue that AMQP or SQS clients use. */
export interface GatewayQueuePlan {
  name: string
  /** `sqs` and `fifo` queues are created over SQS, and the others over AMQP. An `sqs` queue has a redrive policy. */
  kind: 'durable' | 'temporary' | 'quorum' | 'sqs' | 'fifo'
  ttlMs?: number
  maxLength?: number
  isRefusing?: boolean
  unusedMs?: number
  autoDelete?: boolean
  /** If true, each consumer requests exclusive access to the queue. */
  isExclusive?: boolean
  senders: GatewaySenderPlan[]
  consumers: GatewayConsumerPlan[]
}

/** An AMQP or SQS client that sends messages. */
export interface GatewaySenderPlan {
  peer: string
  protocol: 'amqp' | 'sqs'
  everyMs: number
  /** After the faults, the sender sends `backlog` messages of `bytes` bytes at once. */
  backlog: number
  bytes: number
}

/** An AMQP or SQS client that consumes messages. */
export interface GatewayConsumerPlan {
  peer: string
  protocol: 'amqp' | 'sqs'
  /** A `visiting` consumer repeatedly loses its connection. A `busy` consumer never acknowledges its first message. */
  habit: 'steady' | 'visiting' | 'busy'
  prefetch: number
}

/** A workload in which services on all peers create, use and delete logs with the same names. */
export interface NamesPlan {
  logs: string[]
  everyMs: number
  /** The fraction of a service's rounds that end by deleting the log. */
  deleteShare: number
  /** If true, the peers start with the option `expectPeers`, so that they know the size of the cluster. */
  expectsPeers: boolean
}

/** Settings that make rare conditions common: lowered limits, and pauses in the middle of long computations. */
export interface Strain {
  bounds?: Partial<Record<keyof typeof limits, number>>
  /** The fraction of computation steps that pause, and the longest pause. */
  pauses?: { share: number; maxMs: number }
  /** Whether the peers take their CPUs for saturated, although computing takes no virtual time. */
  isSaturated?: boolean
}

/** The peers, the workload and the faults of one run. */
export interface Plan {
  seed: number
  peers: PeerPlan[]
  /** Set if the cluster has many visitors, so that only some peers consume. */
  mixed?: true
  quality: LinkQuality
  strain?: Strain
  workload: WorkloadPlan
  timeline: FaultEvent[]
  /** With `survivable`, the fault atlas limits the damage, and no loss is excused. Default: `any`. */
  damage?: 'survivable' | 'any'
  /** The length of the safety phase, in which faults are injected and applications publish. */
  safetyMs: number
  /** The maximum length of the liveness phase, which has no faults. Every guarantee must hold by its end. */
  livenessMs: number
  /** If true, the run ends with a power cut of all peers, after which all records are read again from disk. */
  blackout?: boolean
  /** How many of the peers that store a topic read the whole topic at the end of the run. Default: all of them. */
  freshReaders?: number
}

/** The rare situations that a plan can be drawn to provoke. */
export const focuses = ['lease', 'vote', 'damage', 'loan'] as const
/** One of `focuses`. */
export type Focus = (typeof focuses)[number]

/** The parts of a plan that the caller chooses. The remaining parts are generated from the seed. */
export interface Wish {
  /** Default: `survivable`. */
  damage?: Plan['damage']
  peers?: number
  /**
   * The default, `any`, draws 1, 2, 3 or 5 members, with or without disks, that start together or apart. `mixed` draws
   * as many servers, and up to ten guests or peers in memory. `equal` draws 3 to 20 peers.
   * With `peers`, the shape is `equal`.
   */
  shape?: 'any' | 'equal' | 'mixed'
  seconds?: number
  faults?: readonly FaultKind[] | 'none'
  /** Fault kinds to leave out. A seed then gives the plan that it gave before those kinds existed. */
  without?: readonly FaultKind[]
  workload?: readonly WorkloadKind[]
  /** Replaces the random faults with faults that provoke one specific situation. See `focus.ts`. */
  focus?: Focus
}
