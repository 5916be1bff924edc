/** Limits for the coordinator of Kafka's groups and transactions. A request that would exceed a limit is refused. */
import { MiB, second } from './units.ts'

export const coordinatorLimits = {
  /** The groups of the cluster, and the members of one group. */
  coordinatorGroupsMax: 100_000,
  coordinatorMembersMax: 2_000,
  /** The size of one group's member data, of its assignment, or of one transaction. Each is stored in one record. */
  coordinatorGroupBytesMax: 6 * MiB,
  /** The committed offsets of all groups. */
  coordinatorOffsetsMax: 1_000_000,
  /** The offsets that one transaction commits. They are written in one batch. */
  coordinatorCommitMax: 10_000,
  /** At the limit, a new transactional id replaces the idle id that was used least recently. */
  coordinatorTransactionsMax: 100_000,
  /** How long the offsets of an empty group and an unused transactional id are kept. Kafka has the same default. */
  coordinatorKeepMs: 7 * 86_400 * second,
  /** How often the coordinator looks for state that has expired. */
  coordinatorSweepMs: 600 * second,
  /**
   * For groups whose assignment the coordinator computes: the session timeout, and the interval between heartbeats in a
   * stable group and during a rebalance.
   */
  coordinatorSessionMs: 45 * second,
  coordinatorBeatMs: 2 * second,
  coordinatorBeatSoonMs: 250,
  /** How long a peer waits for the coordinator. It allows for an election, and is below the timeouts of clients. */
  coordinatorCallMs: 12 * second,
  /**
   * After clusters have merged, how long requests about offsets and transactions wait for the state of the superseded
   * coordinator. It allows for an election in that coordinator's log (guess).
   */
  coordinatorTakeoverMs: 10 * second,
  /** That state is sent in pages, which end at this number of records or after this size. */
  coordinatorPageRecordsMax: 2_000,
  coordinatorPageBytes: 1 * MiB,
  /** The default timeout of a transaction in the JavaScript API. Kafka's producers have the same default. */
  transactionMs: 60 * second,
  /** A transaction begins another block at this size. Kafka's producers limit their requests to the same size. */
  transactionBlockBytes: 1 * MiB,
} as const
