/** Limits for consumer groups. A name that ends in `Beats` is a time in heartbeat intervals. */
import { KiB, MiB, second } from './units.ts'

export const groupLimits = {
  /** The default lease of a slot, which is also the default time that a consumer has to process a record. */
  groupLeaseMs: 5 * second,
  /**
   * The range of valid leases. Other values fail with `InvalidOption`. A shorter lease would expire during a normal
   * pause of the process.
   */
  groupLeaseMsMin: 1 * second,
  groupLeaseMsMax: 12 * 3_600 * second,
  /**
   * A member that has had no connection for this long may keep its slots for the same time again without writing
   * heartbeats (guess).
   */
  groupAloneMs: 60 * second,
  /** The heartbeat interval. If the lease is shorter than five intervals, a member sends five heartbeats per lease. */
  groupBeatMs: 1 * second,
  /**
   * A slot's holder treats its lease as expired this much earlier than the other members do, because message delays
   * vary (guess).
   */
  groupGuardBeats: 0.5,
  /** How long a new member announces itself before it claims slots. */
  groupMeetBeats: 0.2,
  /** The minimum time between a heartbeat and an extra, unscheduled heartbeat (guess). */
  groupSoonBeats: 0.1,
  /**
   * How long a claim on a slot must remain unopposed. A takeover must finish within the lease plus 2 s, and this value
   * leaves half a heartbeat of that time for reading the records to deliver.
   */
  groupClaimBeats: 1.5,
  /**
   * After a peer joins or leaves, claims on slots wait this long for presence cards to spread. Each hop takes 100 ms
   * (guess).
   */
  groupCalmMs: 500,
  /** A claim that has no majority after this time is repeated with the next term. */
  groupClaimAgainBeats: 5,
  /** How long the handover of a slot waits for records in flight, and the pause before the handover is tried again. */
  groupHandOverBeats: 2,
  groupHandOverPauseBeats: 10,
  /**
   * In a queue with a strict order, the only member waits this long after getting a slot for the remaining slots.
   * The time covers a claim on a free slot.
   */
  groupGatherBeats: 3,
  /** A member that takes over a dead member's slot keeps the slot for at least this long. */
  groupTakenBeats: 3,
  /** A member that has been silent for this long is assigned no free slots, because it may be dead. */
  groupSuspectBeats: 1.5,
  /** How long free slots are reserved for a member that has just joined. */
  groupNewcomerBeats: 3,
  /** The longest extension of a record's visibility timeout, as in SQS. A longer one fails with `InvalidOption`. */
  groupExtendMsMax: 12 * 3_600 * second,
  /**
   * Known members of a group, at 200 B each. At the limit, silent members are forgotten first, and then new members are
   * ignored.
   */
  groupMembersMax: 1_000,
  /** A member's share of the slots grows with its number of consumers, up to this many consumers. */
  groupSharesMax: 64,
  /** How long a closing peer waits for its background tasks. It then logs their names, and closes. */
  tasksCloseMs: second,
  /** Long-running tasks yield to the event loop after this time, or later on a busy peer. See `Clock.breathe`. */
  turnMs: 10,
  turnMsMax: 100,
  /** How many silent members a heartbeat lists. It lists the members that fell silent most recently. */
  groupSilentMax: 100,
  /** The maximum number of voters in a group with `quorum`. Further members do not vote. */
  groupVotersMax: 100,
  /** A voter that has been silent for this long is removed by a majority of the voters. */
  groupVoterMs: 60 * second,
  /** A member claims no slots while it has more unread group messages than this (guess: one or two seconds' worth). */
  groupUnreadMax: 256,
  /**
   * How long a member waits for a missing part of the control log. After that, the part is considered lost, and the
   * work that it recorded is repeated.
   */
  groupGapMs: 10 * second,
  /** How many recent heartbeats have their send times remembered. This covers more than a typical lease. */
  groupBeatsKept: 64,
  /** The most that one message may raise a slot's term, so that terms cannot overflow. A larger jump is ignored. */
  groupTermLead: 2 ** 32,
  /** Unacknowledged records of its slots that a member holds in memory, at 300 B each. At the limit, reading pauses. */
  groupBacklogMax: 5_000,
  /**
   * Replaces `groupBacklogMax` while no record is ready, because all are in flight or waiting behind a record with the
   * same key. This takes 39 MB. At the limit, records with other keys must wait too. The value must exceed
   * `sqsInFlightMax`.
   */
  groupBlockedMax: 130_000,
  /**
   * Ranges of acknowledged records per feed and slot. The value exceeds the number of gaps that unacknowledged records
   * can cause. Above the limit, ranges are forgotten and their records are redelivered.
   */
  groupRangesMax: 250_000,
  /** The records in flight for one consumer. A higher setting, except `Infinity`, fails with `InvalidOption`. */
  groupConcurrencyMax: 1_000,
  /** The minimum time between two scans for records that have become due. */
  groupWakeMs: 20,
  /** A lender reclaims a lent record this long after the record has timed out at the borrower (guess). */
  groupLoanGraceMs: 2 * second,
  /** How long a borrower waits for one member to lend records before it asks another member. */
  groupLoanWaitMs: 2 * second,
  /** If a feed has not advanced for this long, a borrower returns its missing records with this delay (guess). */
  groupLoanStalledMs: 30 * second,
  /** Outstanding loans of one member. At the limit, the member does not answer requests to borrow. */
  groupLoansMax: 1_000,
  /** The records that a consumer with a selector requests by name in one round. */
  groupPickMax: 500,
  /** The back-off before a refused record is requested again, and the interval for checking a busy record or slot. */
  groupPickRetryMsMin: 20,
  groupPickRetryMsMax: 1 * second,
  groupPickRetryMs: 100,
  /** How long later records wait for a record that its holder fails to supply. This outlasts the takeover of a slot. */
  groupPickOrderMs: 15 * second,
  /** After a search without a result, a consumer pauses for 1 ms for each so many candidates that it has searched. */
  groupPickSearchedPerMs: 1_000,
  /** How long the holder of a slot waits for a requested record that has not been replicated to it yet. */
  groupPickWaitMs: 500,
  /** How many matching records a selector's scan finds in advance. Priorities apply among these records. */
  groupCandidatesAhead: 5_000,
  /** The matching records that one scan keeps in memory, at 200 B each. At the limit, the scan pauses. */
  groupCandidatesMax: 130_000,
  /** How many scans are kept after their last consumer has left, and for how long. */
  groupFindersIdle: 8,
  groupFinderIdleMs: 60 * second,
  /** The minimum time between two offers to lend spare records, not counting the offers in heartbeats. */
  groupStockMs: 50,
  /** How long an offer to lend waits, so that it can be sent together with other messages. */
  groupStockSoonMs: 1,
  /** Sets of records whose delivery attempts are counted. Above the limit, the oldest counts restart from 0. */
  groupAttemptsMax: 20_000,
  /**
   * A member may receive acknowledgements that follow a seek before it receives the seek itself. It keeps them for this
   * many seeks. Above the limit, the earliest seek's acknowledgements are forgotten, and those records are redelivered.
   */
  groupErasAheadMax: 4,
  /**
   * The maximum number of records in one `work` message. With 1,000, a group with a few large consumers was a seventh
   * slower.
   */
  groupWorkMax: 4_000,
  /**
   * How long deliveries and acknowledgements are collected for the next `work` message while a write is in progress.
   */
  groupCollectMs: 10,
  /**
   * The collection time while no write is in progress. It applies only if the last `work` message covered at least
   * `groupBusyRecords` records.
   */
  groupCollectSoonMs: 1,
  groupBusyRecords: 32,
  /**
   * A consumer that finishes a full set of `concurrency` records within `groupAheadMs` prefetches `groupAheadSets`
   * sets.
   */
  groupAheadMs: 250,
  groupAheadSets: 3,
  /**
   * The other side of a network partition may have created the same group earlier, with a different start. After this
   * time, no such earlier `open` message is expected (guess).
   */
  groupOpeningMs: 3_600 * second,
  /** The maximum numbers of feeds and of acknowledged ranges (30 B each) in one part of a snapshot. */
  groupSumFeeds: 1_000,
  groupSumRanges: 100_000,
  /** How long an acknowledgement waits to be replicated to another peer. */
  groupConfirmMs: 5 * second,
  /**
   * How long a delivery waits to be replicated. Acknowledgements use this shorter time too while no friend is
   * confirming writes, for example because its disk is full.
   */
  groupConfirmSoonMs: 1 * second,
  /**
   * How long a member that was cut off waits to catch up with its friends. If it has not caught up by then, records may
   * be processed twice.
   */
  groupLevelMs: 2 * second,
  /**
   * The target size of a group's control log, and its segment size. Above the target, segments that a snapshot covers
   * are removed.
   */
  groupNoticeBytes: 2 * MiB,
  groupNoticeSegmentBytes: 256 * KiB,
  /**
   * How many idle groups may write heartbeats at once on an overloaded peer. The other idle groups take turns, until
   * they come to rest and need no heartbeats.
   */
  groupsBeatingMax: 8,
  /** On an overloaded peer, an idle group must take turns (see above) if it has not come to rest within this time. */
  groupRestlessMs: 10 * second,
  /** How long a member keeps its slots between the short-lived consumers of a client. */
  groupLingerMs: 1 * second,
  /** How often a peer does the housekeeping of its groups and queues. */
  groupSweepMs: 2 * second,
  /**
   * The hard limit on a control log that no snapshot has shortened. Above the limit, the oldest segments are removed,
   * and the work that they recorded is repeated.
   */
  groupNoticeBytesMax: 64 * MiB,
  /**
   * A snapshot is due when the control log has grown by `groupSumBytes` and by `groupSumTimes` times the size of the
   * last snapshot, and `groupSumMs` has passed.
   */
  groupSumBytes: 256 * KiB,
  groupSumTimes: 4,
  groupSumMs: 5 * second,
  /** Deliveries that are remembered in order to detect duplicates, at 150 B each. */
  groupDeliveriesMax: 10_000,
  /**
   * The retention limit for a topic's requests, and for responses. Above the limit, the oldest segments are removed,
   * even if they are unread.
   */
  passingBytesMax: 64 * MiB,
  /** A peer with little storage, such as an in-memory peer, lowers `passingBytesMax`, but never below this value. */
  passingBytesMin: 16 * MiB,
  /** The segment size of the topics that `passingBytesMax` limits. */
  passingSegmentBytes: 2 * MiB,
  /**
   * The maximum number of groups in one listing, which reads each group's control topic. If there are more groups, list
   * them by topic.
   */
  groupsListedMax: 1_000,
  /**
   * How long the peer keeps following a group's control topic after a status query, so that the next query reads only
   * new messages.
   */
  groupFollowMs: 300 * second,
  /** The delay before retrying a dead letter that could not be published. */
  groupRetryMs: 1 * second,
  /** Only records of at least this size count towards the next two limits. */
  groupLargeRecordBytes: 32 * KiB,
  /**
   * The bytes of large records that are loaded for the consumers of one client, and of all clients. Further records
   * stay on disk until there is room.
   */
  groupLoadedBytesMax: 32 * MiB,
  allGroupsLoadedBytesMax: 128 * MiB,
  /** A group's feeder stays this many ready records ahead of its consumers, so that they need not wait for the disk. */
  groupAheadRecords: 4_000,
  /**
   * The unacknowledged records and batches that a group tracks. It reaches them only if its consumers can take none of
   * those records, as behind a blocked key. Later records then wait.
   */
  groupWindowMax: 2_000_000,
  groupSpansMax: 100_000,
  /** The batches that a group's leader references in one write. */
  groupSpansPerWriteMax: 2_000,
  /** The feeds whose position a start from `latest` stores. In older feeds, the time of the start applies. */
  groupStartFeedsMax: 20_000,
  /** A group's log drops its old batches after this many changes of its registers. */
  groupTrimChanges: 2_000,
} as const
