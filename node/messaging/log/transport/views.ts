/** The state of a partition as its leader reports it. */

import type { ReplicaId } from '../consensus/replica-id.ts'

export interface PartitionView {
  readonly term: number
  readonly leader: ReplicaId | undefined
  readonly voters: readonly ReplicaId[]
  /** The unreachable voters. */
  readonly missing: readonly ReplicaId[]
  /** The offset after the last committed record. */
  readonly end: number
  /**
   * True if the leader's first batch is not committed yet. The leader then does not know the commit position, so `end`
   * may be too low.
   */
  readonly isOpening?: boolean
  /** The names of the log's groups. Only the first partition has them. */
  readonly groups: readonly string[]
  /** For each replica, how much of the log it has confirmed. Empty unless this view comes from the leader. */
  readonly copies: readonly ReplicaCopy[]
}

export interface ReplicaCopy {
  readonly replica: ReplicaId
  readonly end: number
}
