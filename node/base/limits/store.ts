/** Limits for the storage of topics, on disk and in memory. */
import { KiB, MiB, second } from './units.ts'

export const storeLimits = {
  /** The maximum size of a segment file. Retention removes whole segments, and recovery reads one segment at a time. */
  segmentBytesMax: 64 * MiB,
  /**
   * The smallest segment size, used for topics with a small `maxBytes`. Each segment costs one or two files (guess).
   */
  segmentBytesMin: 1 * MiB,
  /** The fraction of the machine's memory that an in-memory peer may fill with records (guess). */
  memoryShareMax: 0.25,
  /**
   * The default watermark of the disk is the smaller of these. Below it, publishers are blocked. The first half of it
   * holds the records that are already on their way.
   */
  diskFreeBytesMin: 256 * MiB,
  diskFreeShareMin: 0.1,
  /** How often a peer measures its free space. */
  diskMeasureMs: 1 * second,
  /**
   * The space that a peer reserves for a full disk, as a share of its stored bytes (guess). The minimum covers the
   * table of up to 4 MiB that LevelDB writes when it opens.
   */
  diskReserveShare: 1 / 32,
  diskReserveBytesMin: 8 * MiB,
  diskReserveBytesMax: 256 * MiB,
  /** How often a write takes space from the reserve. Another write or program can get that space first. */
  diskAttemptsMax: 6,
  /**
   * The default watermark of the memory, as a share of the container's or the machine's memory. Above it, the
   * publishers of the served protocols are blocked, until the process uses less than `memoryLiftShare` of it.
   */
  memoryWatermarkShare: 0.8,
  memoryLiftShare: 0.95,
  /** Publishers are also blocked above this share of V8's heap limit. The rest absorbs a burst, and garbage. */
  memoryHeapShare: 0.7,
  /** How often a peer reads the memory limit of its container. */
  memoryLimitReadMs: 10 * second,
  /** How often a peer measures its memory. */
  memoryMeasureMs: 500,
  /** How often a peer that is above its memory watermark collects garbage. */
  memoryCollectMs: 3 * second,
  /** Resident memory counts up to this multiple of the heap and the buffers (guess). */
  memoryResidentFactorMax: 2.5,
  /**
   * How long a write to the state database stays unsynced, if no caller waits for its sync. Until then, its loss looks
   * like a power cut. It limits these syncs to five a second.
   */
  stateSyncMs: 200,
  /** The number of unsynced rows in the state database. Above it, the next write waits for a sync. */
  stateUnsyncedMax: 10_000,
  /** How many rows of the state database a scan reads at a time. */
  statePageRows: 1_024,
  /** The size of a batch that adds checksums to a restored or converted state database. */
  stateBatchBytes: 1 * MiB,
  /** How many damaged state databases a peer keeps. The next rebuild removes the oldest. */
  damagedStatesMax: 3,
  /** The speed of the scan for damaged data after a start. It leaves disk and CPU capacity for other work (guess). */
  scrubBytesPerSecond: 32 * MiB,
  /** The maximum size of one group commit, which limits the delay of the commit's first batch. */
  commitBytesMax: 8 * MiB,
  /**
   * How long a batch that no caller is waiting for may be delayed, so that it can share a disk sync with later batches.
   * It must be less than `gatherMsMax`.
   */
  commitLingerMs: 30,
  /** This many logs sync their own segments at a time. Further logs share the journal's sync. */
  directSyncsMax: 8,
  /** A larger append syncs its own segment, because writing it twice costs more than a sync (guess). */
  journalEntryBytesMax: 128 * KiB,
  /** An ordered log sends an append up to this size to the journal, however few logs are writing (guess). */
  journalLogEntryBytesMax: 16 * KiB,
  /**
   * The journaled bytes that wait in memory, for one segment and for all. At either limit, a segment gets its bytes.
   * The total is well below `diskReserveBytesMin`, so it fits on a disk that fills up suddenly.
   */
  journalHeldBytesMax: 64 * KiB,
  journalHeldTotalBytesMax: 4 * MiB,
  /** A checkpoint begins when the journal's file has this size or this age. A replay reads a whole file (guess). */
  journalBytesMax: 32 * MiB,
  journalCheckpointMs: 5 * second,
  /** As long as the disk completes writes within this time, small writes are made on the main thread. */
  diskQuickMs: 1,
  /**
   * The delay before writing the mark that records how far a log is synced. Writing the mark after every write was 10 %
   * slower.
   */
  syncMarkMs: 20,
  /** The space that is preallocated with zeros beyond the end of a growing file. */
  roomBytesMax: 1 * MiB,
  /** The cache of recent batch bodies for readers and friends, shared by all topics. */
  cacheBytesMax: 32 * MiB,
  /** How long a reader waits for damaged records to be repaired before it skips them. */
  repairWaitMs: 30 * second,
  /**
   * How long a damaged batch is still offered to friends, in the hope that another peer supplies it. Friends wait for
   * the batch during this time.
   */
  lostWaitMs: 300 * second,
  /**
   * Fetched batches per topic that are buffered until their damaged region can be rewritten. Above the limit, the
   * repair is abandoned and the region stays empty.
   */
  repairBytesMax: 32 * MiB,
  /** The maximum number of a topic's lost batches that are requested at one time. */
  holesMax: 10_000,
  /**
   * The maximum number of open segment files. At the limit, the least recently used file is closed. With a limit of
   * 128, a thousand groups that woke up together opened and closed a file for each heartbeat, which was so slow that
   * the groups never became idle again.
   */
  openFilesMax: 2_048,
  /** Beyond `idleFilesMax` open files, a file is closed when it has not been used for one to two `idleFileMs`. */
  idleFilesMax: 128,
  idleFileMs: 10 * second,
  /**
   * Feeds per topic that retention has emptied, which are remembered so that they are not fetched again. Above the
   * limit, the oldest feeds are forgotten and may be fetched again.
   */
  emptiedFeedsMax: 10_000,
  /**
   * How much later a record's timestamp can be than the timestamp of its batch (guess). A read from a given time starts
   * this much earlier.
   */
  batchSpanMsMax: 60 * second,
  /** The maximum number of feeds per topic, at 200 B each. Further feeds are refused. */
  feedsPerTopicMax: 100_000,
  /** The maximum number of topics that a peer stores. Further topics are refused. */
  topicsMax: 100_000,
  /** How many topics a start opens at once, so that their reads and syncs overlap. */
  topicsOpenedAtOnce: 4,
} as const
