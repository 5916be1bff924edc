/** Limits for subjects, their retained values, and the sessions of their subscribers. */
import { KiB, MiB, second } from './units.ts'

export const subjectLimits = {
  /** The maximum size and depth of a subject or a filter. A name beyond either limit is invalid. */
  subjectBytesMax: 4 * KiB,
  subjectLevelsMax: 201,
  /** The namespaces whose subjects a peer reads. Each takes up to three topics. Further namespaces are refused. */
  subjectNamespacesMax: 1_000,
  /** The filters of one subscriber, and their total size. Further filters are refused. */
  subjectFiltersMax: 20_000,
  subjectFiltersBytesMax: 2 * MiB,
  /** The readers that catch up for slow subscribers at the same time. Further subscribers take turns. */
  subjectReadersMax: 4,
  /**
   * How far a subscriber that is not durable may fall behind. Beyond this, its subscription or connection ends. While a
   * member of the cluster is absent, this many bytes are also kept for subscribers that may have registered there.
   */
  subjectLagBytesMax: 1_024 * MiB,
  /** How many replaced filters a filter keeps the waiting messages of. Beyond this, it takes all that match it. */
  subjectReplacedMax: 4,
  /** The deduplication ids that a subscriber remembers. It drops a message that repeats one of them. */
  subjectDedupIdsMax: 100,
  /** The retried messages that a peer remembers for all subscribers of a namespace, at about 100 B of memory each. */
  subjectRetriesMax: 100_000,
  /** The unacknowledged messages of an application's durable subscriber. At the limit, delivery pauses. */
  subjectHeldMax: 5_000,
  /** How often a peer removes the messages that no subscriber needs. */
  subjectSweepMs: 10 * second,
  /**
   * The retained values of a namespace, at about 300 B of memory each. At the limit, retaining a value under a new name
   * fails with `QueueFull`.
   */
  retainedMax: 2_000_000,
  /** The sessions of a namespace, at about 1 KB of memory each. At the limit, a new session fails with `QueueFull`. */
  sessionsMax: 500_000,
  /** How long a session collects progress before it saves it. After a crash, that much is delivered again. */
  sessionSaveMs: 1 * second,
  /** How long a subscription or a new session waits for a silent peer, before it goes on with what this peer has. */
  subjectAskMs: 2 * second,
  /** While friends do not answer, a will is retained only after this time. By then a partition has been noticed. */
  willDoubtMs: 30 * second,
  /** How long a minority waits before it publishes the wills of other peers' clients, which are probably connected. */
  willCutOffMs: 300 * second,
} as const
