import { KiB, second } from './units.ts'

export const tenantLimits = {
  /** A tenant's name is part of the stored name of each of its topics, which has at most 249 characters. */
  tenantNameCharsMax: 100,
  /** The administrators of one tenant, who are stored in one registry entry. */
  tenantAdministratorsMax: 200,
  /** The namespaces that one connection can use. A further namespace is refused. */
  connectionNamespacesMax: 10_000,
  /** After a quiet period, clients may send at once as much as their rate allows in this time (guess). */
  quotaBurstMs: 1 * second,
  /** A connection is charged in steps of this size, so that a heartbeat alone does not pause the connection. */
  quotaStepBytes: 1 * KiB,
  /**
   * A peer slows its heaviest publishers if a step of `fairStepMs` is late by `fairLateMs`, or if several namespaces
   * publish and its event loop is busy for more than `fairLoadMax` of the time.
   */
  fairStepMs: 100,
  fairLateMs: 200,
  /**
   * Replaces `fairLateMs` for `fairDeliveringMs` after a queue's delivery, which needs many turns of the event loops of
   * several peers. In `sim/bench/night.ts overload`, 40 kept the consumers going, and 100 did not.
   */
  fairDeliveryLateMs: 40,
  fairDeliveringMs: 60 * second,
  /** The share of busy time above which a flood yields to other namespaces. */
  fairLoadMax: 0.75,
  /** Only lasting lateness slows a namespace below this rate. */
  fairBytesPerSecondLow: 2_000 * KiB,
  /**
   * The rate that a slowed namespace keeps, and the longest pause of a connection and of an SQS request. A request may
   * wait longer, because no heartbeats or acknowledgements are behind it.
   */
  fairBytesPerSecondMin: 64 * KiB,
  fairWaitMsMax: 3 * second,
  fairRequestWaitMsMax: 15 * second,
  /**
   * A Kafka or Pulsar connection gets this many shares of a slowed namespace's rate. Its batches cost less for each
   * byte, and its client fails all messages that have waited for 30 seconds.
   */
  fairBatchWeight: 4,
  /** How often a peer measures the storage of a namespace or tenant that has a quota and receives messages. */
  quotaMeasureMs: 1 * second,
  /** The size of a token in a login. A larger token is refused unread. */
  tokenCharsMax: 32 * KiB,
  /** How far the clock of an identity provider may be ahead. A token is accepted this long before its `nbf`. */
  tokenEarlyMs: 60 * second,
  /** The age at which a login fetches a provider's keys again. A withdrawn key works for this long. */
  providerKeysMs: 300 * second,
  /** The least time between two fetches of the keys. A token with an unknown key waits for the next fetch. */
  providerPauseMs: 1 * second,
  /** The time for a fetch, and the pause before another attempt. Meanwhile, the last known keys stay in use. */
  providerTimeoutMs: 4 * second,
  providerRetryMs: 10 * second,
  /** The size of a provider's answer. A larger answer counts as an outage. */
  providerAnswerBytesMax: 1024 * KiB,
} as const
