/** Limits for consumer groups. */
import { KiB, MiB, second } from './units.ts'

export const groupLimits = {
  /** The default lease of a partition, in a group on a log. */
  groupLeaseMs: 5 * second,
  /**
   * The range of valid leases. Other values fail with `InvalidOption`. A shorter lease would expire during a normal
   * pause of the process.
   */
  groupLeaseMsMin: 1 * second,
  groupLeaseMsMax: 12 * 3_600 * second,
  /** The longest extension of a record's visibility timeout, as in SQS. A longer one fails with `InvalidOption`. */
  groupExtendMsMax: 12 * 3_600 * second,
  /** How long a closing peer waits for its background tasks. It then logs their names, and closes. */
  tasksCloseMs: second,
  /** Long-running tasks yield to the event loop after this time, or later on a busy peer. See `Clock.breathe`. */
  turnMs: 10,
  turnMsMax: 100,
  /** The records in flight for one consumer. A higher setting, except `Infinity`, fails with `InvalidOption`. */
  groupConcurrencyMax: 1_000,
  /** With fewer records in flight or ready, a consumer and its leader do not wait to fill a larger response. */
  groupBusyRecords: 32,
  /** The segment size of a control topic. Segments that a snapshot covers are removed. */
  groupNoticeSegmentBytes: 256 * KiB,
  /**
   * The retention limit for a topic's requests, and for responses. Above the limit, the oldest segments are removed,
   * even if they are unread.
   */
  passingBytesMax: 64 * MiB,
  /** A peer with little storage, such as an in-memory peer, lowers `passingBytesMax`, but never below this value. */
  passingBytesMin: 16 * MiB,
  /** The segment size of the topics that `passingBytesMax` limits. */
  passingSegmentBytes: 2 * MiB,
  /** The maximum number of groups in one listing, which asks each leader. List further groups by topic. */
  groupsListedMax: 1_000,
  /** The delay before a message of a temporary queue is sent to a peer again. */
  groupRetryMs: 1 * second,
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
