/** Limits for records, publishing and subscriptions. */
import { KiB, MiB, second } from './units.ts'

export const topicLimits = {
  /**
   * The maximum length of a topic name, which appears in every batch head and presence card. A longer name fails with
   * `InvalidTopic`.
   */
  topicBytesMax: 249,
  /** The maximum sizes of a record, its key and its headers. Exceeding any of them fails with `RecordTooLarge`. */
  recordBytesMax: 16 * MiB,
  keyBytesMax: 4 * KiB,
  headerBytesMax: 64 * KiB,
  /**
   * A batch is sealed at this size or record count, which limits latency and memory. A larger record forms its own
   * batch.
   */
  batchBytesMax: 2 * MiB,
  batchRecordsMax: 20_000,
  /**
   * The maximum size of a batch body, on the wire or decompressed, which is enough for the largest record and its
   * framing. A larger body is invalid.
   */
  bodyBytesMax: 16 * MiB + 256 * KiB,
  /** The maximum size of a signed batch head. A larger head is invalid. */
  headBytesMax: 1 * KiB,
  /** Batch bodies up to this size are included in the gossip message with their head, which saves a round trip. */
  inlineBodyBytesMax: 4 * KiB,
  /**
   * A publisher sends batches directly, without gossip, only when no peer has joined, left or subscribed for this long.
   * Presence cards need that time to spread.
   */
  gossipCalmMs: 2 * second,
  /** Replaces `gossipCalmMs` for control topics. With 2 s, an overloaded machine redelivered acknowledged records. */
  gossipOwnCalmMs: 5 * second,
  /** The cache of decompressed batches, shared by all peers in a process. */
  openedBytesMax: 32 * MiB,
  /** Batch bodies below this size are not compressed. */
  compressBytesMin: 4 * KiB,

  /**
   * Published records that are waiting for the disk. At the limit, `publish` fails with `QueueFull`, and `publishMany`
   * waits.
   */
  publishQueueBytesMax: 64 * MiB,
  /** The default time for a publish to be confirmed. After that, the publish fails with `ConfirmTimeout`. */
  confirmTimeoutMs: 30 * second,
  /**
   * The longest linger (wait for more records) between two small batches of a topic, while friends are slow to store
   * batches.
   */
  gatherMsMax: 35,
  /** A batch that has reached this size does not linger (guess). */
  gatherBytesMax: 16 * KiB,
  /** Storage delays at friends below this time are normal, and cause no linger. */
  gatherNoiseMs: 3,
  /** A peer reports itself as busy if its event loop was active for `busyShare` of the last `busyMs`. */
  busyShare: 0.05,
  busyMs: 200,
  /** Above this share, a peer is saturated, and delays some work in order to do it in larger steps. */
  saturatedShare: 0.6,
  /** How long a saturated peer goes on reading before it writes to its disk and to other peers. */
  turnGatherMs: 2,
  /** A saturated peer delivers a steady stream at this interval. No message waits for more than twice as long. */
  bundleMs: 30,
  /** Above this share, a peer is overloaded, and lengthens the interval of a slow stream up to `bundleMsMax`. */
  overloadedShare: 0.8,
  bundleMsMax: 120,
  /**
   * Smooths the measured delay of friends. After this many confirmations, the moving average reflects two thirds of a
   * change (guess).
   */
  gatherAnswers: 32,
  /** Measured delays expire after this time. */
  gatherForgetMs: 1 * second,
  /** A slow friend is asked to confirm a batch immediately once per `gatherAskMs`, or once per `gatherAskBytes`. */
  gatherAskMs: 300,
  gatherAskBytes: 64 * KiB,
  /**
   * Batches per topic whose confirmation time is being measured. Above the limit, the oldest measurement is dropped.
   */
  gatherBatchesMax: 256,
  /** How long `publishMany` may spend filling one batch (guess: the time for 20,000 records). */
  fillMsMax: 20,
  /** The turns of the event loop that a batch waits while several publishers keep adding to it. */
  gatherTurnsMax: 4,
  /** Unconfirmed batches per topic. At the limit, the next batch waits. */
  unconfirmedBatchesMax: 1_000,

  /**
   * Ranges of acknowledged records that a subscription tracks after a feed's oldest unacknowledged record. At the
   * limit, the subscription waits for that record to be acknowledged.
   */
  ackRangesMax: 10_000,
  /**
   * Records delivered to a subscriber in one turn of the event loop. With more, the record objects live long enough to
   * make garbage collection expensive.
   */
  deliveredMax: 1_000,
  /** Unacknowledged records per subscriber. At the limit, delivery pauses. */
  unackedMax: 100_000,
  /**
   * While a peer drains, the time for consumers to finish their current records, and the time for the whole drain.
   * Containers are killed 10 s after they are asked to stop. A longer drain gives the extra time to the consumers.
   */
  lastRecordMs: 5 * second,
  drainMs: 8 * second,
  /**
   * The least and the longest time after which a new peer reports that no member has admitted it. The least time
   * applies if all join addresses refuse connections.
   */
  joinWaitMsMin: 1.5 * second,
  joinWaitMsMax: 10 * second,
  /** The failed handshakes of a peer that has never met its cluster. At the limit, its publishes fail. */
  joinHandshakesMax: 3,
  /**
   * Deleted keys that a table remembers, at 200 B each. Above the limit, the oldest deletion is forgotten, and a late
   * record may bring that key back.
   */
  tableRemovedMax: 100_000,
  /** How often compacted topics are checked, and the size below which a topic is not compacted. */
  compactSweepMs: 10 * second,
  compactBytesMin: 4 * MiB,
  /**
   * The keys of a compacted topic, plus its records without a key. Each takes 200 B during compaction. A topic above
   * the limit is not compacted.
   */
  compactKeysMax: 2_500_000,
  /** How often a subscription's acknowledgements are shared with the other peers that store the topic. */
  cursorShareMs: 1 * second,
  /** The longest back-off after sharing has failed. It is long because each failed write starts a new feed (guess). */
  cursorRetryMsMax: 300 * second,
  /** The target size of a topic's cursor log. Above this size, the older half of the log is compacted. */
  cursorLogBytes: 2 * MiB,
  cursorSweepMs: 10 * second,
} as const
