/** Limits for queues, requests and exchanges. */
import { KiB, MiB, second } from './units.ts'

export const queueLimits = {
  /** The default visibility timeout of a queue, as in SQS, and the shortest allowed timeout. */
  queueVisibilityMs: 30 * second,
  queueVisibilityMsMin: 100,
  /** The deduplication window, as in SQS. Only one message per deduplication id is delivered within this time. */
  queueDedupMs: 300 * second,
  /** How long an unused leader stays loaded or keeps a selector's matches, and how far ahead it sets a timer. */
  queueIdleMs: 30 * second,
  /** A queue with this many records stays loaded, because loading reads them all. */
  queueUnloadedMax: 10_000,
  /** How often a peer checks whether its unloaded queues have work. */
  queueUnloadedLookMs: 5 * second,
  /**
   * How long acknowledged messages are kept for a subscription on another peer that has gone silent. If the
   * subscription returns later, it misses those messages.
   */
  queueReaderMs: 600 * second,
  /** The default timeout of a request. It leaves time for another responder, which takes over within 4 s. */
  requestMs: 10 * second,
  /** Requests per topic that are waiting for a response. Further requests fail with `TooManyRequests`. */
  requestsMax: 10_000,
  /** The bytes of the requests that wait for a handler on one peer. Further callers try again until their timeout. */
  requestsWaitingBytesMax: 64 * MiB,
  /**
   * A responder's peer reports this often that a handler still runs. After twice this time without a report, and the
   * time to send the request at `requestBytesPerMs`, the caller tries another responder.
   */
  requestProgressMs: 2 * second,
  requestBytesPerMs: 1_000,
  /** How many failed responders a caller remembers, so that it tries them last. */
  requestFailedPeersMax: 1_000,
  /** The default of `maxReceives`, for the consumers of this API. */
  queueReceives: 5,
  /** The latest events that the leader of a queue or group keeps for listeners. A slower listener misses the others. */
  queueEventsMax: 1_000,
  /**
   * The message groups whose consumer a peer remembers. Above the limit, the longest idle group may change consumer.
   */
  queueGroupOwnersMax: 100_000,
  /** The attempt ids of receives whose age a leader remembers. A forgotten id counts as new. */
  queueAttemptIdsMax: 20_000,
  /**
   * A leader keeps this many batches below this size for their delivery. Larger batches go to the store's cache, and
   * further ones are read from the disk.
   */
  queueRecentBatchesMax: 32,
  queueRecentBatchBytes: 4 * KiB,
  /** The empty polls that a leader remembers. A repeat of a forgotten poll can hide a message until its timeout. */
  queueEmptyPollsMax: 1_000,
  /** Priorities range from 0 (least urgent) to `queuePriorityMax`, as in JMS. `queuePriority` is the default. */
  queuePriorityMax: 9,
  queuePriority: 4,
  /** The highest priority that a queue's rules may allow, as in AMQP. */
  queueLevelMax: 255,
  /** The time that a message for immediate delivery has to reach a consumer of a durable queue (guess). */
  queueImmediateMs: 1 * second,
  /**
   * How long an acknowledgement that no client awaits may wait for its queue's next write. A crash in that time can
   * cause a redelivery.
   */
  queueLingerMs: 200,
  /** The same wait while the peer stays saturated. */
  queueLingerMsMax: 1 * second,
  /** How long a saturated leader collects a queue's batches for a replica that no confirmation waits for. */
  queueGatherMs: 120,
  /** Like `logTellMs`, for a queue. Its consumers read from the leader, so followers need the commit index late. */
  queueTellMs: 5 * second,
  /** How often a peer checks for queues in which it is responsible for expiring messages. */
  queueDutiesMs: 500,
  /** How long a peer waits for other peers to report their consumer counts. Later responses are ignored. */
  queueCountMs: 2 * second,
  /**
   * How long a peer waits for consumer counts before it deletes a queue. If a response is missing, a queue rule does
   * not delete the queue, and checks again after `queueRecheckMs`.
   */
  queueSurveyMs: 4 * second,
  /** How long a request for a single message waits for a leader that is busy or importing. */
  queueTakeMs: 3 * second,
  /** How soon a peer tries again when it lacks the answers to apply a queue's rule. */
  queueRecheckMs: 5 * second,
  /** How many members are asked whether a queue is in use, in addition to the peers that have the queue open. */
  queueSurveyedMax: 16,
  /** The longest time that a peer blocks new uses of a queue while another peer decides whether to delete the queue. */
  queueHoldMs: 15 * second,
  /** How long a consumer that has run out of credit keeps the messages that were prefetched for it. */
  queueCreditGraceMs: 100,
  /**
   * The total size of the copies of one message that are being written to queues at once. At the limit, the client
   * waits.
   */
  fanOutBytesMax: 16 * MiB,
  /**
   * The steps for routing one message of a client. A step compares one routing key, or a few characters of a header,
   * with one binding. A message that needs more is refused with `RecordTooLarge`. Guess: about half a second.
   */
  routingStepsMax: 5_000_000,
  /**
   * To prevent starvation, one in this many deliveries is the longest-waiting message, whatever its priority (guess).
   */
  queueFairEvery: 10,
  /** The messages of a queue, at 15 to 30 B each. Further sends fail with `QueueTooLong`. */
  queueIndexedMax: 50_000_000,
  /** Like `queueIndexedMax`, for the deduplication ids of five minutes (10,000 sends a second), at 130 B each. */
  queueRecentIdsMax: 3_000_000,
  /** The ids that clients give to their sends by themselves. Beyond this number, a queue forgets the oldest. */
  queueClientIdsMax: 1_000_000,
  /** Like `queueIndexedMax`, for the FIFO groups or sticky groups that have messages, at 200 B each. */
  queueLanesMax: 3_000_000,
  /** The messages that a consumer with unlimited concurrency holds. */
  queueConsumerHeldMax: 130_000,
  /** The settlements that wait for a leader on one peer. Further settlements fail with `QueueFull`. */
  queueSettlementsMax: 200_000,
  /** A leader adds no message to a response of this size. */
  queueResponseBytes: 1 * MiB,
  /** The longest wait of one request for messages. The consumer's peer then asks again. */
  queuePollMs: 20 * second,
  /** How long a message may take from the leader to the application. A later message is returned unseen (guess). */
  queueFreshMs: 2 * second,
  /** The pages of loans in one batch, and the size at which a batch takes no further page. */
  queuePagesPerWriteMax: 64,
  queuePageBytesPerWriteMax: 4 * MiB,
  /** A longer reason for a failed delivery is cut. A job keeps its latest reasons. */
  jobReasonBytesMax: 500,
  jobErrorsKept: 3,
  /** A job's progress and its result, as JSON. Larger values are refused. */
  jobProgressBytesMax: 200,
  jobResultBytesMax: 256 * 1_024,
  /** The results that one queue keeps, and the default of `keepResultsBytes`. Beyond them, the oldest results go. */
  jobResultsMax: 1_000_000,
  jobResultsBytes: 1_024 * MiB,
  /** The memory for the ids of a queue's unfinished jobs. A job beyond it may be missing from the ended jobs' list. */
  jobIdsBytesMax: 64 * MiB,
  /** The jobs in one page of a list. A request for more is refused. */
  jobsListedMax: 1_000,
  /** A summary of dead letters stops at this many messages, bytes or groups, and says that it is incomplete. */
  deadSummaryMessagesMax: 10_000,
  deadSummaryBytesMax: 64 * MiB,
  deadSummaryGroupsMax: 1_000,
  /** The children of one job, and the levels of one flow. More fail with `InvalidOption`. */
  flowChildrenMax: 10_000,
  flowDepthMax: 20,
  /** How long a queue keeps the children's results for a retry of their failed parent. */
  flowRetryMs: 7 * 86_400 * second,
  /** The children's endings that a queue's leader reports to their parents at the same time. */
  flowReportsAtOnce: 100,
  /** How often a worker reports on a named job, and so how soon it learns of a cancellation. */
  jobReportMs: second,
  /** The first and the longest delay before a worker's failed message comes again, in a queue without `backoffMs`. */
  workerBackoffMs: second,
  workerBackoffMsMax: 300 * second,
  /** The longest period of a rate limit, and the longest pause that a consumer can ask for. */
  queueThrottleMsMax: 3_600 * second,
  /** The deliveries of one period that a queue with a rate limit remembers. At this number, it stops delivering. */
  queueRatedMax: 1_000_000,
  /** How many unused selectors keep their matches for `queueIdleMs`. */
  queueSelectorsKept: 100,
  /** The pause before a dead letter that no queue has taken is sent again. */
  queueDeadRetryMs: 1 * second,
  /** A queue with more records keeps its leader when a better one is available, because a new leader reads them all. */
  queueMovableMax: 50_000,
  /** How many bytes of finished messages may wait on disk behind an unfinished message. */
  queueCompactBytesMin: 64 * MiB,
  /** A peer remembers which queues have got this many waiting dead letters. Beyond that, retries make duplicates. */
  queuePartlyDeadMax: 200_000,
  /** The default retention period of SQS. */
  queueRetentionMs: 345_600 * second,
  /** How many earlier SQS retention periods a queue remembers. It forgets the oldest first. */
  queueRetentionsMax: 32,
  /** How far a record's time can lie after the send: a send waits for a leader, and other peers advance our clock. */
  queueStoredLateMs: 120 * second,
  /** The default of the rule `backoffMaxMs`. */
  queueBackoffMsMax: 900 * second,
  /** The memory for this peer's temporary queues and their messages. Above the limit, writes fail with `QueueFull`. */
  temporaryBytesMax: 256 * MiB,
  /**
   * How long the temporary queues of an unreachable peer still count as existing. This exceeds the time between two
   * presence cards.
   */
  temporaryAbsentMs: 12 * second,
  /** The maximum number of unacknowledged messages for a consumer whose temporary queue is on another peer. */
  temporaryCreditMax: 1_000,
  /** The deliveries and acknowledgements for one other peer that wait for disk space. Further ones are dropped. */
  temporaryResentMax: 200_000,
  /** How often to look for the inbox topics of absent peers. An inbox that two consecutive sweeps find is deleted. */
  temporarySweepMs: 600 * second,
  /**
   * How long a peer waits for the claim on a queue name before it checks that it reaches a majority, and how long it
   * holds the claim.
   */
  nameRaceMs: 5 * second,
  nameHeldMs: 5 * second,
} as const
