/** How the partitions of logs are spread over the members. */
import type { PeerId } from './common.ts'

/** The options of `peer.rebalance()`. */
export interface RebalanceOptions {
  /** If true, only returns the plan. Default: false. */
  dryRun?: boolean
  /** The average rate of copying, for the whole cluster. Default: 32 MiB. */
  bytesPerSecond?: number
  /** If true, withdraws the unfinished moves instead of planning new ones. Default: false. */
  cancel?: boolean
}

/** The partitions for which a member votes. */
export interface PeerLoad {
  replicas: number
  leaders: number
  bytes: number
}

/** A change of the peers that store one partition. */
export interface PartitionMove {
  log: string
  partition: number
  /** Set if the log stores this queue. */
  queue?: string
  /** The voters now. The leader comes first. */
  from: PeerId[]
  /** The voters after the move. The leader comes first. */
  to: PeerId[]
  /** The bytes for the new voters that have not begun to store the partition. */
  bytes: number
  /** The rate limit holds the move back until this time. */
  startsAt: number
}

/** The load of each member, and the moves that even it out. */
export interface Balance {
  peers: {
    id: PeerId
    name: string | undefined
    zone: string | undefined
    isRunning: boolean
    now: PeerLoad
    /** The load when all `moves` are complete. */
    planned: PeerLoad
  }[]
  /** The unfinished moves. */
  moves: PartitionMove[]
  /** The partitions that a rebalance leaves alone, because they lack a leader or a running voter. */
  skipped: Pick<PartitionMove, 'log' | 'partition' | 'queue'>[]
  /** Whether nothing is moving, and a rebalance would change some member's load by more than 20 % of the mean. */
  isUneven: boolean
}
