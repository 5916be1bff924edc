/**
 * The policies that apply to a Pulsar topic. A topic's own policy takes precedence over the policy of its namespace.
 * The core enforces retention, time to live and backlog quotas. See docs/pulsar-admin.md, "Policies".
 */
import { z } from 'zod'
import type { LogStoredSettings } from '../../broker/logs.ts'
import { fail } from './errors.ts'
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

const stored = z
  .object({
    /** Without this mark, a log with one partition is a topic without partitions. */
    isPartitioned: z.boolean(),
    deduplicates: z.boolean(),
    /** For each partition. */
    compactedTo: z.array(z.number()),
    compactionThreshold: z.number(),
    /** For this limit and the next two, 0 means no limit. */
    maxUnacked: z.number(),
    maxConsumers: z.number(),
    maxProducers: z.number(),
    /** Only for a namespace. `partitions` is 0 for topics without partitions. */
    autoCreation: z.object({ isAllowed: z.boolean(), partitions: z.number() }),
    /** The actions of the backlog quotas that have no limit. Such a quota exempts a topic from its namespace's. */
    unlimited: z.record(z.string(), z.enum(['refuse', 'hold', 'evict'])),
    /** The properties that an administrator gave to the topic. */
    properties: z.record(z.string(), z.string()),
  })
  .partial()
/** What the gateway stores in the settings of a log or a namespace. */
export type PulsarSettings = z.infer<typeof stored>

/** Pulsar's default for `maxUnackedMessagesPerConsumer`. */
const defaultMaxUnacked = 50_000
const none: PulsarSettings = {}
const parsed = new WeakMap<object, PulsarSettings>()

export function pulsarSettingsOf({ pulsar }: LogStoredSettings): PulsarSettings {
  if (pulsar === undefined) return none
  if (!parsed.has(pulsar)) parsed.set(pulsar, stored.safeParse(pulsar).data ?? none)
  return parsed.get(pulsar) ?? none
}

export function withPulsarSettings(settings: LogStoredSettings, change: PulsarSettings): LogStoredSettings {
  return { ...settings, pulsar: { ...settings.pulsar, ...change } }
}

export function policiesOf({ scope, log, index }: Topic): TopicPolicies {
  const { settings } = log
  const [own, shared] = [pulsarSettingsOf(settings), pulsarSettingsOf(scope.logs.defaults)]
  const partition = Math.max(0, index)
  return {
    deduplicates: own.deduplicates ?? shared.deduplicates ?? false,
    compactedTo: own.compactedTo?.[partition] ?? 0,
    maxUnacked: (own.maxUnacked ?? shared.maxUnacked ?? defaultMaxUnacked) || Number.POSITIVE_INFINITY,
    maxConsumers: (own.maxConsumers ?? shared.maxConsumers) || Number.POSITIVE_INFINITY,
    maxProducers: (own.maxProducers ?? shared.maxProducers) || Number.POSITIVE_INFINITY,
    terminatedAt: settings.terminatedAt?.[partition],
  }
}

/** Call this before accepting a producer. Rejects with `PulsarError` if the topic is terminated or over its quota. */
export async function requireWritable({ name, scope, log, partition }: Topic): Promise<void> {
  const { terminatedAt, backlog, inherits } = log.settings
  if (terminatedAt !== undefined) fail('TopicTerminatedError', 'Topic was already terminated')
  if ((backlog ?? (inherits && scope.logs.defaults.backlog)) === undefined) return
  const { blockage } = await partition.sizes()
  if (blockage === undefined) return
  const code = blockage === 'hold' ? 'ProducerBlockedQuotaExceededError' : 'ProducerBlockedQuotaExceededException'
  fail(code, `Cannot create producer on topic with backlog quota exceeded: ${name.full}`)
}
