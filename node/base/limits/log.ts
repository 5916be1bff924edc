/** Limits for ordered logs. */
import { KiB, MiB, second } from './units.ts'

export const logLimits = {
  /** An `appendMany` up to this size is atomic. A larger one is appended as a stream, and may succeed in part. */
  logBatchBytesMax: 15 * MiB,
  /** How long the recovery of a partition may spend fetching records from the surviving replicas. */
  logRecoverMs: 600 * second,
  /**
   * The maximum number of partitions in a log. Each partition has its own files, feeds and elections. A higher number
   * fails with `InvalidOption`.
   */
  logPartitionsMax: 1_000,
  /** The bindings from logs to queues and exchanges, in the whole cluster. */
  logBindingsMax: 1_000,
  /** The number of peers that share the forwarding of a log's bindings. */
  logBindingPeers: 3,
  /** The records that one peer is sending for one binding at the same time. */
  logBindingInFlightMax: 1_000,
  /** How long a binding waits for a silent peer, before another peer sends that peer's records. */
  logBindingLeaseMs: 10_000,
  /** The pause between the checks of which peers forward a binding. */
  logBindingRetryMs: 1_000,
  /**
   * An application's records that are waiting to be appended to one partition. At the limit, `append` fails with
   * `QueueFull`, and `appendMany` waits.
   */
  logPendingMax: 20_000,
  /**
   * The number of registers (small replicated values) per partition, and the size of each register. Writes beyond these
   * limits are refused. A partition has one register for each group.
   */
  logRegistersMax: 10_000,
  logRegisterBytesMax: 64 * KiB,
  /** How often each member of a group on a log reports to the coordinator, which replies with the list of members. */
  logGroupReportMs: 1 * second,
  /** The maximum number of members in a group on a log. Further members wait until a member leaves. */
  logGroupMembersMax: 400,
  /** How many groups the status of a log lists. Groups that are not listed still work. */
  logGroupsListedMax: 500,
  /** The longest time that a member collects a partition's acknowledgements for one write (guess). */
  logGroupGatherMs: 50,
  /** A member reads ahead in a partition while fewer than this many records are waiting for delivery. */
  logGroupAheadMin: 500,
  /**
   * A member reads this far past its first unacknowledged record. It reads further only while fewer than
   * `logGroupGapsMax` records are unacknowledged, so that the progress fits into its register.
   */
  logGroupGapsMax: 1_000,
  logGroupWindowMax: 4_000,
  logGroupWindowBytesMax: 16 * MiB,
  /** A partition's redriven records that no member has picked up yet. Above the limit, records remain dead letters. */
  logGroupRedrivenMax: 4_000,
  /** How many redriven records a member picks up at a time. Every progress write of the member lists them. */
  logGroupRedrivenOpenMax: 200,
  /** The unacknowledged records of one consumer of a shared group, or their gaps. At the limit, deliveries pause. */
  logUnackedMax: 100_000,
  /** The loans in one response to a consumer's peer, and their size. A single larger entry is still lent. */
  logLoansMax: 5_000,
  logLoanBytesMax: 1 * MiB,
  /** How long a leader goes on reading its backlog to fill one response to a member of a share group. */
  logFillMs: 50,
  /** How many entries or records a shared group reads past a consumer that cannot take its keys. Then all wait. */
  logLookAheadMax: 10_000,
  /** The delayed entries or records of a shared group in one partition. At the limit, later records wait. */
  logDelayedMax: 1_000_000,
  /** The records of a shared group in one partition whose failed deliveries are counted. */
  logTriesMax: 100_000,
  /** The unfinished chunked messages whose consumer a shared group remembers. The oldest is forgotten first. */
  logChunkedMax: 10_000,
  /** The stored size of a group's acknowledgements in open transactions. Further acknowledgements are refused. */
  logPendingAcksBytesMax: 32 * KiB,
  /** How long a leader keeps a shared group without consumers in memory. After a seek, a reader has this long. */
  logSharedIdleMs: 10 * second,
  /** How often a leader looks for subscriptions that have expired. */
  logUnusedLookMs: 10 * second,
  /** The maximum number of producers that can register with one partition. Further producers are refused. */
  logWritersMax: 10_000,
  /** The length of the name of a Pulsar subscription or consumer. A longer name is refused. */
  logSubscriptionCharsMax: 300,
  /** A leader that has not heard from a majority of its voters for this long stops answering requests about groups. */
  logHeardMs: 2_500,
  /**
   * The maximum size of a message with records to append, which is enough for the largest record. A larger message
   * counts as a protocol violation.
   */
  logMessageBytesMax: 17 * MiB,
  /** A peer keeps this many first batches, up to this size, while it opens a replica. It fetches any others. */
  logEarlyBatchesMax: 4,
  logEarlyBatchBytesMax: 2 * KiB,
  /** How long a peer waits for news of a log that may just have been created, before it fails with `NoLog`. */
  logKnownMs: 2 * second,
  /** The longest pause between attempts to open the log protocol to a peer. */
  logLinkRetryMsMax: 60 * second,
  /**
   * Before a resend, a publisher waits one round trip for each `logBytesPerTrip` of the request, up to
   * `logResendMsMax`. Appends progress at about that rate with 2 % packet loss.
   */
  logBytesPerTrip: 4_096,
  logResendMsMax: 60 * second,
  /**
   * A leader that is silent for `logLeaseMs` is replaced. A leader whose connection is lost has `logReturnMs` to
   * reconnect.
   */
  logLeaseMs: 5 * second,
  logReturnMs: 1 * second,
  /**
   * The same timeouts in round trips, which apply if they are longer. The lease covers a packet that is lost three
   * times in a row. A reconnect takes about five round trips without loss.
   */
  logLeaseTrips: 12,
  logReturnTrips: 10,
  /**
   * How often a replica checks its timeouts. It is also the delay between voters, which stand for election one after
   * another.
   */
  logTickMs: 200,
  /** How long a candidate waits for votes before it tries again. */
  logVoteMs: 1 * second,
  /** The same timeout in round trips: one to vote, three to fetch a voter's batches, and two for a lost packet. */
  logVoteTrips: 6,
  /**
   * Followers learn the commit index from the next batch. If no record arrives within this time, the leader sends an
   * empty batch.
   */
  logTellMs: 10,
  /** The longest time for which a leader gathers blocks while its previous batch is not committed. */
  logGatherMs: 10,
  /**
   * This many partitions read ahead for their consumers, into a quarter of `cacheBytesMax`. A partition loses its place
   * if no consumer fetches for `logPrefetchMs` (guess).
   */
  logPrefetchesMax: 8,
  logPrefetchBytesMax: 1 * MiB,
  logPrefetchMs: 1 * second,
  /** How often a replica checks for records that retention or compaction should remove. */
  logRetainMs: 2 * second,
  /**
   * A log's base is the state that remains of removed records, and is sent to replicas that are far behind. This is the
   * size of one piece of the base. Only a piece with a single register or record can be larger.
   */
  logBasePieceBytes: 512 * KiB,
  /**
   * The maximum size of a whole base, which is enough for a million keys of 16 KiB. A replica refuses a larger base,
   * and stays behind.
   */
  logBaseBytesMax: 16_384 * MiB,
  /**
   * A replica writes a checkpoint after it has committed this much, so a start reads about this much of the log. Each
   * batch counts as 4 KiB more than its size, for the fixed cost of a read.
   */
  logCheckpointAfterBytes: 16 * MiB,
  /** A larger checkpoint is not written, and the next start reads the log from the previous checkpoint on. */
  logCheckpointBytesMax: 64 * MiB,
  /**
   * The keys in a checkpoint, which is enough for 100,000 keys of 24 bytes. A partition with a larger key index gets no
   * new checkpoints, because writing one would block the peer for too long.
   */
  logCheckpointKeyBytesMax: 4 * MiB,
  /** The ranges in a partition's time index. Above the limit, ranges are merged, and a search reads more batches. */
  logTimeRangesMax: 1_024,
  /** A log is compacted when its new records exceed both this size and the size that the last compaction left. */
  logCompactBytesMin: 2 * MiB,
  /** How long compaction keeps a tombstone (a record that deletes its key), so that all readers receive it. */
  logRemovalMsMin: 86_400 * second,
  /** The previous base of a compacted log is deleted when no replica has downloaded a piece for this long (guess). */
  logFormerBaseMs: 10 * second,
  /** A voter that is silent for this long is replaced. */
  logAbsentMs: 60 * second,
  /** How often a peer looks for copies of partitions that are placed elsewhere. It deletes them at the second look. */
  logShedMs: 3 * second,
  /** Such a copy stays for this long after a local read, so that occasional reads do not fetch it again each time. */
  logReadCopyMs: 600 * second,
  /** The number of stored batches in one read of blocks. A batch takes about the same time, however small it is. */
  logFetchBatchesMax: 1_000,
  /**
   * The minimum time that a leader stays in office before it moves leadership to a better replica. That is the replica
   * that receives most appends, or else the replica that ranks first.
   */
  logLeadMsMin: 10 * second,
  /**
   * How long a leader hears fewer voters than another voter does, before it hands over to that voter. After a crash,
   * the voters' reports differ for up to two heartbeats.
   */
  logOutreachedMs: 2.5 * second,
  /**
   * Publishers per partition whose sequence numbers are tracked for deduplication. Above the limit, the oldest
   * publisher is forgotten, and its retry may append a record twice.
   */
  logPublishersMax: 100_000,
  /**
   * Idempotent producers that a partition remembers. Above the limit, the producer that wrote least recently is
   * forgotten. That producer can continue, but a retry of its last batches would be stored twice.
   */
  logProducersMax: 100_000,
  /**
   * Producers or members whose latest connection a leader remembers, and partitions for which a connection keeps a
   * ticket. Above the limit, the oldest are forgotten, which costs some requests a round trip for a new ticket.
   */
  logTurnsMax: 10_000,
  /**
   * A block is a producer's batch of records, stored unchanged. These limits bound the memory and the time for decoding
   * a block: its decompressed size, its records and headers together, and its compressed chunks. A larger block is
   * refused.
   */
  blockRawBytesMax: 64 * MiB,
  blockItemsMax: 1_000_000,
  blockChunksMax: 4_096,
  /** The most bytes that one read of blocks returns from one partition, unless a single block is larger. */
  logFetchBytesMax: 8 * MiB,
  /** The longest time that a leader holds a request while it waits for new records. */
  logWaitMsMax: 30 * second,
} as const
