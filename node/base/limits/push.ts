import { KiB, second } from './units.ts'

/** Limits for the delivery of queues to HTTP endpoints. */
export const pushLimits = {
  /** The pushes of a cluster, with SNS's HTTP subscriptions. Each keeps its queue open. More are refused. Guess. */
  pushesMax: 1_000,
  /** The length of an endpoint's URL. A longer URL is refused. */
  pushUrlCharsMax: 2_048,
  /** The open requests of one push on one peer, by default and at most. Further messages wait. Guess. */
  pushConcurrency: 8,
  pushConcurrencyMax: 100,
  /** The time for one attempt, by default and at most. Standard Webhooks recommends 15 to 30 seconds. */
  pushTimeoutMs: 15 * second,
  pushTimeoutMsMax: 300 * second,
  /** How long a message stays hidden beyond the time for its attempt, so that the outcome can be stored. Guess. */
  pushSettleMs: 5 * second,
  /** The first back-off in a queue without `backoffMs`. Guess. */
  pushBackoffMs: 10 * second,
  /** The attempts in a queue without `maxReceives`. With the default back-off, they span one to two days. */
  pushAttempts: 200,
  /** How long a replaced secret still signs, so that the endpoint can change to the new secret. As at Svix. */
  pushOldSecretMs: 86_400 * second,
  /** A longer `Retry-After` counts as this long, so that an endpoint cannot hide a message for good. */
  pushRetryAfterMsMax: 3_600 * second,
  /** The bytes that a peer reads of an answer's body. It then closes the connection, and the status decides. */
  pushAnswerBytesMax: 64 * KiB,
  /** How long an unused connection stays open. Node's servers close theirs after five seconds. */
  pushIdleMs: 4 * second,
  /** How long a push uses the addresses of one DNS lookup. Lookups share their threads with the disk. */
  pushLookupMs: 5 * second,
  /** The pause before a peer resumes a push that was refused, or whose queue failed. */
  pushResumeMs: 5 * second,
  /** The pushes in one question to another peer, which keeps the question within a frame. More need more questions. */
  pushesAskedMax: 20,
} as const
