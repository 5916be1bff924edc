/** Limits for cluster members and for claims on names. */
import { KiB, MiB, second } from './units.ts'

export const membersLimits = {
  /** Calls from other peers that are handled concurrently. Above the limit, a call fails and the caller retries. */
  callsAnsweringMax: 2_000,
  /** An arbiter that is absent for this long is replaced. An in-memory member is then considered permanently lost. */
  memberAbsentMs: 60 * second,
  /** The default time that `removePeer` waits for the peer's votes and replicas to move to other peers. */
  removePeerMs: 3_600 * second,
  /** The default rate at which a rebalance copies partitions. It is a quarter of a gigabit link. */
  rebalanceBytesPerSecond: 32 * MiB,
  /** A restored peer that has met no other member for this long warns, and its `receive` calls return nothing. */
  restoredAloneMs: 3 * second,
  /** How long `close` waits for the council to replace this peer as an arbiter. */
  closingHandOverMs: 1 * second,
  /** Claimed names that the council stores, at 1 KB each. At the limit, new claims are refused. */
  claimsMax: 200_000,
  /**
   * Released names that the council remembers. Above the limit, a new council is elected, which starts without them.
   */
  claimsReleasedMax: 2_000,
  /** The sizes of a claim's name and value. */
  claimNameBytesMax: 512,
  claimValueBytesMax: 4 * KiB,
  /** The range of a claim's lease. */
  claimLeaseMsMin: 1 * second,
  claimLeaseMsMax: 300 * second,
  /** How often arbiters advance the lease timers and check whether the council's membership should change. */
  claimTickMs: 500,
  /**
   * How long a claim waits for all arbiters to agree in one round trip. After that, a majority decides in two round
   * trips (guess).
   */
  claimFastMs: 100,
  /** The same timeout in round trips, which applies if it is longer. */
  claimFastTrips: 1.5,
  /** The timeout for one attempt at a claim or an election. It doubles with each attempt, up to the maximum. */
  claimAttemptMsMin: 3 * second,
  claimAttemptMsMax: 20 * second,
  /** The shortest attempt in round trips. An election takes four round trips without loss. */
  claimAttemptTrips: 8,
  /** The range of the back-off between attempts, with jitter. */
  claimRetryMsMin: 20,
  claimRetryMsMax: 2 * second,
  /** The most rounds by which a claimant raises its ballot after other claimants have outbid it repeatedly (guess). */
  claimRoundStepMax: 1_024,
  /** Absent peers whose time of absence is tracked. Above the limit, the oldest peer's timer restarts. */
  absencesMax: 1_000,
  /** Connections to a peer's lock. Above the limit, a watcher does not learn that the peer is down. */
  lockWatchersMax: 64,
  /** Members in memory whose locks a peer watches. If another member is killed, the peer waits for `memberAbsentMs`. */
  locksWatchedMax: 8,
  /** How many remembered peers a starting peer dials before it concludes that it is the only peer in the cluster. */
  rememberedTriedMax: 8,
  /** How often a peer saves which topics the other members store. The saved list is used while a member is absent. */
  holdingsSaveMs: 10 * second,
  /** The maximum number of arbiters in the council. Five arbiters can decide claims while any two are unreachable. */
  councilSizeMax: 5,
  /** How many members elect the first council of a large cluster. */
  electorsMax: 9,
  /** Claim tables that an arbiter stores for proposed councils. Above the limit, the oldest table is dropped. */
  councilsProposedMax: 16,
} as const
