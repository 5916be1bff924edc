/** What a replica of a partition needs from its peer: the disk, the network, the clock and the other replicas. */

import type { Clock, Random } from '../../../base/ports.ts'
import type { FeedId, PeerId, TopicName } from '../../../base/types.ts'
import type { Batch } from '../../../base/wire/head.ts'
import type { SigningKey } from '../../../base/wire/key.ts'
import type { Promised } from '../consensus/campaign.ts'
import type { ReplicaId } from '../consensus/replica-id.ts'
import type { LogRule } from '../retention/removal.ts'
import type { BacklogSources } from '../retention/unacknowledged.ts'
import type { Finished } from '../snapshot/base-move.ts'
import type { BaseFiles } from '../snapshot/stored-base.ts'
import type { PartitionLog, StoredChain } from '../state/stored-chain.ts'
import type { LogMessage } from '../transport/message.ts'
import type { Recipients } from '../transport/pushes.ts'

export interface PartitionOptions {
  readonly topic: TopicName
  readonly me: ReplicaId
  readonly creator: ReplicaId
  readonly hasKeyIndex: boolean
  /** Whether a deleted log had the same name. */
  readonly isRecreated?: boolean
  /** Set for the log of a queue, whose compaction keeps the unfinished records, whatever their keys. */
  readonly finishedIn?: ((stored: StoredChain) => Finished) | undefined
  readonly key: SigningKey
  readonly log: PartitionLog
  readonly clock: Clock
  readonly random: Random
  readonly promised: Promised
  /**
   * True if the replica may have lost data. For example, the store may have truncated the log because its end was
   * damaged or incomplete.
   */
  readonly isCut: boolean
  /** Persists the election state. Resolves when the state is synced to disk. */
  save(promised: Promised): Promise<void>
  readonly baseFiles: BaseFiles
  /** Returns the current retention settings, and the time against which record ages are measured. */
  retention(): { rule: LogRule; now: number }
  readonly backlog?: BacklogSources
  stamp(): { time: number; tick: number }
  send(to: ReplicaId, message: LogMessage): void
  /** Returns the other reachable replicas, both voters and non-voters. */
  others(): readonly ReplicaId[]
  /** Whether a message from the replica has arrived recently. */
  isAlive(replica: ReplicaId): boolean
  /** Whether another replica says that it hears `other`. Undefined if it has not said. */
  hears?(replica: ReplicaId, other: ReplicaId): boolean | undefined
  /** Returns the longest measured round trip to any of the replicas. */
  roundTripMs(replicas: readonly ReplicaId[]): number
  /** Whether the replica's peer is shutting down or is being removed from the cluster. */
  isLeaving(replica: ReplicaId): boolean
  /** Whether the replica's peer is below its disk's watermark. */
  isLowOnDisk(replica: ReplicaId): boolean
  isAnyLowOnDisk?(): boolean
  /** Set for the logs of consumer groups, transactions and schemas, which go on while disk space is short. */
  readonly isInternal?: boolean
  /**
   * Sorts replicas by rank, highest first. The rank is a hash of peer and partition, so all peers get the same order.
   */
  ranked(replicas: readonly ReplicaId[]): ReplicaId[]
  /** Returns the voters that the partition should have, given its current voters. */
  desiredVoters(voters: readonly ReplicaId[]): readonly ReplicaId[]
  /** See `VoterChoice.witnesses`. */
  witnesses(): readonly ReplicaId[] | undefined
  /** Whether a confirmation needs two members, of which this peer is not one. */
  readonly needsTwoOthers?: () => boolean
  /** Returns the voters with which a new partition begins. */
  foundingVoters(): readonly ReplicaId[]
  /** Whether the leader may now hand over to a better replica. Such transfers are spread over time. */
  mayTransfer(isPreferred: boolean): boolean
  /** Whether the partition's placement names the replica as the leader. */
  isPreferred(replica: ReplicaId): boolean
  /** Sends a batch to the followers before the leader writes it, and returns the peers that it was sent to. */
  sendBatch(batch: Batch, recipients: Recipients): ReadonlySet<PeerId>
  /** Called on the leader when a follower has acknowledged the feed up to batch `seq`. */
  onHeld?(follower: ReplicaId, feed: FeedId, seq: number): void
  /** Offers a stored batch to the other peers that store the partition. */
  announce(batch: Batch, sent: ReadonlySet<PeerId>): void
  /** Starts fetching missing batches from other replicas. */
  fetch(): void
  /** Resolves when this replica has fetched its missing batches from all reachable replicas. Never rejects. */
  copiesFetched(): Promise<void>
  /** Called on the leader for each batch with new records. Markers are not counted. */
  onSealed?(records: number, bytes: number): void
  /** Called while the committed records from `offset` on, which a recovery has discarded, can still be read. */
  beforeRewind?(offset: number): Promise<void>
  /** Called when records are committed or the leader changes. */
  onChange(): void
  onFailed(error: unknown): void
}
