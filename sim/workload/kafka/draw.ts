/** Generates the random topics and clients of the `kafka` workload. */
import type { Rng } from '../../world/random.ts'

export interface KafkaPlan {
  topics: KafkaTopicPlan[]
  /** The producers outside transactions. A `plain` producer never sends a batch twice. */
  producers: { kind: 'idempotent' | 'plain'; everyMs: number }[]
  /** With `raisesEpoch`, a transactional producer uses the protocol of KIP-890. */
  transactors: { raisesEpoch: boolean; everyMs: number; timeoutMs: number }[]
  groups: { protocol: 'classic' | 'consumer'; members: number }[]
  readers: KafkaReaderPlan[]
  shares?: KafkaSharePlan[]
  /** The fraction of requests after which a client closes its connection instead of waiting for the response. */
  impatience: number
}

export interface KafkaTopicPlan {
  name: string
  partitions: number
  isCompacted: boolean
  /** When the topic gets one more partition. */
  growsAtMs?: number
  /** When an administrator deletes the older records of a partition. */
  trimsAtMs: number[]
}

export interface KafkaReaderPlan {
  peer: string
  isolation: 'committed' | 'uncommitted'
  /** The limit for each partition in a response. */
  bytesMax: number
}

export interface KafkaSharePlan {
  isolation: KafkaReaderPlan['isolation']
  members: number
}

/** Replaces the consumer groups with share groups. No topic is compacted, so a group must handle every record. */
export function drawShares(random: Rng, peers: readonly string[], safetyMs: number): KafkaPlan {
  const plan = drawKafka(random, peers, safetyMs)
  return {
    ...plan,
    topics: plan.topics.map((topic) => ({ ...topic, isCompacted: false })),
    groups: [],
    readers: plan.readers.slice(0, 1),
    shares: (['committed', 'uncommitted'] as const).map((isolation) => ({ isolation, members: random.int(2, 3) })),
  }
}

export function drawKafka(random: Rng, peers: readonly string[], safetyMs: number): KafkaPlan {
  const time = () => random.int(safetyMs >> 2, safetyMs)
  const topics = ['orders', 'stock'].map((name, at): KafkaTopicPlan => {
    const isCompacted = at === 1 && random.chance(0.6)
    return {
      name,
      partitions: at === 0 ? random.int(1, 2) : 1,
      isCompacted,
      ...(random.chance(0.25) && { growsAtMs: time() }),
      trimsAtMs: !isCompacted && random.chance(0.4) ? [time(), time()].sort((a, b) => a - b) : [],
    }
  })
  const everyMs = () => random.pick([400, 1_000])
  const isolations = ['committed', 'uncommitted', 'committed'] as const
  return {
    topics,
    producers: (['idempotent', 'plain'] as const).map((kind) => ({ kind, everyMs: everyMs() })),
    transactors: [false, true].map((raisesEpoch) => ({
      raisesEpoch,
      everyMs: everyMs(),
      timeoutMs: random.pick([2_000, 6_000]),
    })),
    groups: (['classic', 'consumer'] as const).map((protocol) => ({ protocol, members: random.int(2, 3) })),
    readers: random.sample(peers, isolations.length).map((peer, at) => ({
      peer,
      isolation: isolations[at] ?? 'committed',
      bytesMax: random.pick([1_500, 1_000_000]),
    })),
    impatience: random.pick([0, 0.03, 0.1]),
  }
}
