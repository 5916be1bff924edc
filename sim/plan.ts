/**
 * The plan of a run, as plain JSON. The same plan gives the same run, event for event. Times are virtual milliseconds
 * since the start; peers go by name.
 */
import type { GroupType, limits } from '../node/index.ts'
import type { FaultEvent, FaultKind } from './fault/kinds.ts'
import type { LinkQuality } from './world/network.ts'

export interface PeerPlan {
  name: string
  /** Peers it is told of; it discovers the others itself. */
  join: string[]
  role?: 'peer' | 'guest'
  ephemeral?: boolean
  skewMs?: number
  driftPerMille?: number
}

/** From `group` on, drawn only on request and each from its own stream, so that old seeds stay the runs they were. */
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
] as const
export type WorkloadKind = (typeof workloadKinds)[number]

/** An application that publishes; like all applications, it begins again after each restart of its peer. */
export interface PublisherPlan {
  peer: string
  topic: string
  fromMs: number
  untilMs: number
  everyMs: number
  /** Records published at once, without waiting for one another. */
  burst: number
  bytesMin: number
  bytesMax: number
  confirm: number | 'auto'
  count?: number
  /** Number of different keys. Default: some records have one of ten. */
  keys?: number
  /** Set for the sender of a queue. */
  asks?: AsksPlan
}

/** Shares of a sender's records that have a delay, an expiry, a priority, or the deduplication id of others. */
export interface AsksPlan {
  delayed: number
  delayMsMax: number
  expiring: number
  expiresMsMax: number
  prioritised: number
  repeated: number
  /** Records in a row, of all senders, that share an id. */
  repeatedWithin: number
}

export interface ReaderPlan {
  peer: string
  topic: string
  name?: string
  from: 'earliest' | 'latest'
  startMs: number
  /** Default: reads to the end of the run. */
  endMs?: number
  /** Share of the records that a durable reader acknowledges. */
  acks?: number
  slowMs?: number
}

export interface GroupPlan {
  topic: string
  name: string
  type: GroupType
  leaseMs: number
  visibilityMs?: number
  maxReceives: number
  quorum: boolean
  from: 'earliest' | 'latest'
  consumers: ConsumerPlan[]
}

/** While there are faults, a consumer refuses some records, holds some longer than its lease, and extends some. */
export interface ConsumerPlan {
  peer: string
  startMs: number
  concurrency: number
  oneByOne?: boolean
  /** Receives from a queue, instead of consuming. */
  receive?: { max: number; waitMs: number }
  /** Average work on a record. */
  workMs: number
  nacks: number
  hangs: number
  extends: number
  /** Every `poison`th publication kills its process, each time it is delivered. */
  poison?: number
  /** Drains at these times, and returns after `awayMs`. */
  drains: number[]
  awayMs: number
}

export interface RequestPlan {
  topic: string
  responders: ResponderPlan[]
  askers: AskerPlan[]
}

export interface ResponderPlan {
  peer: string
  startMs: number
  concurrency: number
  workMs: number
  /** Share of the requests that it refuses, while there are faults. */
  fails: number
  /** Closes at these times, and returns after `awayMs`. */
  closes: number[]
  awayMs: number
}

export interface AskerPlan {
  peer: string
  startMs: number
  /** Average interval between requests; it does not wait for answers. */
  everyMs: number
  timeoutMs: number
}

/** An application that deletes a topic, or only a group or a named subscription on it. */
export interface DeleterPlan {
  peer: string
  topic: string
  group?: string
  subscription?: string
  atMs: number
}

export interface LogPlan {
  name: string
  partitions: number
  replicas: 1 | 3 | 5
  /** The number of different keys. */
  keys: number
  /** Older records are removed. */
  maxRecords?: number
  /** Only the newest record of each key stays. `maxRecords` is for records without one then. */
  compact?: boolean
  changes?: LogChangePlan[]
  writers: LogWriterPlan[]
  /** Peers with an application that reads everything. */
  readers: string[]
  /** Readers wait until then, so that a peer without a copy gets one after records were removed. */
  readFromMs?: number
  /** Peers with a member of a group. */
  members?: string[]
}

/** An application that changes how long records stay. What is left out stays as it is; null removes the limit. */
export interface LogChangePlan {
  peer: string
  atMs: number
  maxRecords?: number | null
  compact?: boolean
}

export interface LogWriterPlan {
  peer: string
  /** Creates the log; others wait for it. */
  creates: boolean
  startMs: number
  everyMs: number
}

export interface WorkloadPlan {
  kinds: WorkloadKind[]
  publishers: PublisherPlan[]
  readers: ReaderPlan[]
  /** Peers that send corrupted bytes until the faults end. */
  hostile: string[]
  /** Peers whose clock and randomness start over with the process: on an empty disk they fork their feeds. */
  amnesic?: string[]
  groups?: GroupPlan[]
  requests?: RequestPlan[]
  deleters?: DeleterPlan[]
  logs?: LogPlan[]
  names?: NamesPlan
  gateways?: GatewaysPlan
}

/** Clients of AMQP and SQS. The dead letters of all queues go to one queue, which the peer `deadReader` empties. */
export interface GatewaysPlan {
  queues: GatewayQueuePlan[]
  deadReader: string
  /** Whether the dead-letter exchange is internal. */
  isInternal: boolean
}

export interface GatewayQueuePlan {
  name: string
  /** AMQP declares `durable` and `temporary` queues. An `sqs` queue has a redrive policy. */
  kind: 'durable' | 'temporary' | 'sqs'
  ttlMs?: number
  maxLength?: number
  isRefusing?: boolean
  unusedMs?: number
  autoDelete?: boolean
  /** Each consumer asks to be the only one. */
  isExclusive?: boolean
  senders: GatewaySenderPlan[]
  consumers: GatewayConsumerPlan[]
}

export interface GatewaySenderPlan {
  peer: string
  protocol: 'amqp' | 'sqs'
  everyMs: number
  /** After the faults it sends so many messages of this size at once. */
  backlog: number
  bytes: number
}

export interface GatewayConsumerPlan {
  peer: string
  protocol: 'amqp' | 'sqs'
  /** A `visiting` consumer loses its connection again and again. A `busy` consumer keeps its first message. */
  habit: 'steady' | 'visiting' | 'busy'
  prefetch: number
}

/** Services on all peers create, use and delete logs of the same names. */
export interface NamesPlan {
  logs: string[]
  everyMs: number
  /** The share of rounds that end with deleting the log. */
  deleteShare: number
  /** The peers are told how many they are. */
  expectsPeers: boolean
}

/** Makes rare conditions common: small limits, and pauses within long computations. */
export interface Strain {
  bounds?: Partial<Record<keyof typeof limits, number>>
  /** The share of steps that pause, and for how long at most. */
  pauses?: { share: number; maxMs: number }
}

export interface Plan {
  seed: number
  peers: PeerPlan[]
  quality: LinkQuality
  strain?: Strain
  workload: WorkloadPlan
  timeline: FaultEvent[]
  /** Phase with faults, in which applications publish. */
  safetyMs: number
  /** Phase without faults, by whose end every promise must hold. */
  livenessMs: number
  /** Ends with a power cut of all peers, after which everything is read again from their disks. */
  blackout?: boolean
  /** Carriers of each topic that read everything at the end. Default all. */
  freshReaders?: number
}

export const focuses = ['lease', 'vote', 'damage', 'loan'] as const
export type Focus = (typeof focuses)[number]

/** Fixes parts of a plan; the rest is drawn from the seed. */
export interface Wish {
  peers?: number
  seconds?: number
  faults?: readonly FaultKind[] | 'none'
  workload?: readonly WorkloadKind[]
  /** Replaces the faults by those of the focus. */
  focus?: Focus
}
