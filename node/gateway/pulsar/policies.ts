/** The policies that apply to a Pulsar topic. See docs/pulsar-admin.md, "Policies". */
import type { Topic } from './topics.ts'

export interface TopicPolicies {
  /** Whether a producer's repeated sequence ids are dropped. */
  readonly deduplicates: boolean
  /** Up to this offset, consumers that read the compacted topic see only the newest record of each key. */
  readonly compactedTo: number
  /** The most unacknowledged messages of one consumer. This limit and the next ones are `Infinity` if not set. */
  readonly maxUnacked: number
  readonly maxConsumers: number
  readonly maxProducers: number
  /** The offset that follows the last record of a terminated topic. */
  readonly terminatedAt?: number | undefined
}

const defaults: TopicPolicies = {
  deduplicates: false,
  compactedTo: 0,
  maxUnacked: 50_000,
  maxConsumers: Number.POSITIVE_INFINITY,
  maxProducers: Number.POSITIVE_INFINITY,
}

export function policiesOf(_topic: Topic): TopicPolicies {
  return defaults
}
