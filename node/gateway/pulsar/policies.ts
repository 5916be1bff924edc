/**
 * The policies that apply to a Pulsar topic. A topic's own policy takes precedence over the policy of its namespace.
 * The core enforces retention, time to live and backlog quotas. See docs/protocols/pulsar-admin.md, "Policies".
 */
import { z } from 'zod'
import { inherit } from '../../broker/log-groups.ts'
import type { LogStoredSettings } from '../../broker/logs.ts'
import { fail } from './errors.ts'
import type { Topic } from './topics.ts'

/** A limit of 0 or less means no limit. */
export const dispatchRate = z.object({
  dispatchThrottlingRateInMsg: z.number().default(-1),
  dispatchThrottlingRateInByte: z.number().default(-1),
  ratePeriodInSecond: z.number().min(0).default(1),
  relativeToPublishRate: z.boolean().default(false),
})

const stored = z
  .object({
    /** Without this mark, a log with one partition is a topic without partitions. */
    isPartitioned: z.boolean(),
    deduplicates: z.boolean(),
    /** For each partition. */
    compactedTo: z.array(z.number()),
    compactionThreshold: z.number(),
    /** For these limits, 0 means no limit. */
    maxUnacked: z.number(),
    maxSubscriptionUnacked: z.number(),
    maxConsumers: z.number(),
    maxSubscriptionConsumers: z.number(),
    maxProducers: z.number(),
    maxSubscriptions: z.number(),
    maxMessageBytes: z.number(),
    maxTopics: z.number(),
    dispatchRate,
    subscriptionDispatchRate: dispatchRate,
    /** An empty list allows all types. */
    subscriptionTypes: z.array(z.string()),
    autoSubscription: z.object({ allowAutoSubscriptionCreation: z.boolean() }),
    subscriptionAuthMode: z.string(),
    requiresEncryption: z.boolean(),
    /** Only for a namespace. `partitions` is 0 for topics without partitions. */
    autoCreation: z.object({ isAllowed: z.boolean(), partitions: z.number() }),
    /** The actions of the backlog quotas that have no limit. Such a quota exempts a topic from its namespace's. */
    unlimited: z.record(z.string(), z.enum(['refuse', 'hold', 'evict'])),
  })
  .partial()
/** What the gateway stores in the settings of a log or a namespace. */
export type PulsarSettings = z.infer<typeof stored>

/** What applies if neither the topic nor its namespace has the policy. */
export const defaultPolicies = {
  deduplicates: false,
  compactionThreshold: 0,
  maxUnacked: 50_000,
  maxSubscriptionUnacked: 0,
  maxConsumers: 0,
  maxSubscriptionConsumers: 0,
  maxProducers: 0,
  maxSubscriptions: 0,
  maxMessageBytes: 0,
  autoSubscription: { allowAutoSubscriptionCreation: true },
} satisfies PulsarSettings
export type TopicPolicies = Omit<PulsarSettings, keyof typeof defaultPolicies> & {
  [Name in keyof typeof defaultPolicies]: NonNullable<PulsarSettings[Name]>
}

const none: PulsarSettings = {}
const parsed = new WeakMap<object, PulsarSettings>()

export function pulsarSettingsOf({ pulsar }: LogStoredSettings): PulsarSettings {
  if (pulsar === undefined) return none
  if (!parsed.has(pulsar)) parsed.set(pulsar, stored.safeParse(pulsar).data ?? none)
  return parsed.get(pulsar) ?? none
}

export function withPulsarSettings(
  settings: LogStoredSettings,
  change: PulsarSettings | Record<string, unknown>,
): LogStoredSettings {
  return { ...settings, pulsar: { ...settings.pulsar, ...change } }
}

export function policiesOf({ scope, log }: Pick<Topic, 'scope' | 'log'>): TopicPolicies {
  const [own, shared] = [pulsarSettingsOf(log.settings), pulsarSettingsOf(scope.logs.defaults)]
  return { ...defaultPolicies, ...shared, ...own } as TopicPolicies
}

/** Returns the offset that follows the last record of a terminated topic. */
export function terminatedAt({ log, index }: Topic): number | undefined {
  return log.settings.terminatedAt?.[Math.max(0, index)]
}

/** Call this before accepting a producer. Rejects with `PulsarError` if the topic is terminated or over its quota. */
export async function requireWritable({ name, scope, log, partition }: Topic): Promise<void> {
  const { terminatedAt, backlog } = inherit(log.settings, scope.logs.defaults)
  if (terminatedAt !== undefined) fail('TopicTerminatedError', 'Topic was already terminated')
  if (backlog === undefined && !scope.logs.mayLackDisks) return
  const { blockage, lacksDisks } = await partition.sizes()
  if (lacksDisks) fail('ProducerBlockedQuotaExceededError', `The peers that store ${name.full} are low on disk`)
  if (blockage === undefined) return
  const code = blockage === 'hold' ? 'ProducerBlockedQuotaExceededError' : 'ProducerBlockedQuotaExceededException'
  fail(code, `Cannot create producer on topic with backlog quota exceeded: ${name.full}`)
}
