import { KiB, second } from './units.ts'

/** A request that exceeds one of these limits is refused with an error of SNS. */
export const snsLimits = {
  /** A message with its attributes, and all messages of a batch together, as at Amazon. */
  snsMessageBytesMax: 256 * KiB,
  /** The subscriptions of a topic whose `MaximumMessageSize` is above that default, as at Amazon. More are refused. */
  snsLargeSubscriptionsMax: 100,
  /** The messages in a batch, as at Amazon. */
  snsBatchEntriesMax: 10,
  /** The subscriptions of a topic. A publisher waits for all of their queues. Guess. */
  snsSubscriptionsMax: 1_000,
  /** The queues that one request writes to at a time, which bounds the copies in memory. Further queues wait. Guess. */
  snsFanOutMax: 32,
  /** The subscriptions of a topic that have a filter policy, as at Amazon. */
  snsFilterPoliciesMax: 200,
  /** The text of a filter policy. It must fit in a registry entry, even if escaping makes it four times as long. */
  snsFilterBytesMax: 20 * KiB,
  /** The keys that a filter policy compares together, and its combinations of values, as at Amazon. */
  snsFilterKeysMax: 5,
  snsFilterCombinationsMax: 150,
  /** The `*` characters in one wildcard pattern, as at Amazon. */
  snsFilterWildcardsMax: 3,
  /** The steps for all filter policies and messages of one request. A step compares one short value. */
  snsFilterStepsMax: 10_000_000,
  /** The retries of a delivery policy, and the delay before one of them, as at Amazon. */
  snsRetriesMax: 100,
  snsRetryDelayMsMax: 3_600 * second,
  /** How long the peers try to deliver a confirmation, or the rest of an ended subscription's messages. Guess. */
  snsConfirmationMs: 3_600 * second,
  /** After that, how long a token can still confirm its subscription, as at Amazon. The subscription then expires. */
  snsPendingMs: 48 * 3_600 * second,
  /** The tags of a topic, as at Amazon. */
  snsTagsMax: 50,
  /** The topics or subscriptions in one page of a list, as at Amazon. */
  snsPageMax: 100,
} as const
