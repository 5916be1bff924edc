/** Translates between Pulsar's policies and the settings of a log or a namespace. */
import { forAll } from '../../broker/log-groups.ts'
import type { LogStoredSettings as Settings } from '../../broker/logs.ts'
import { defaultPolicies, type PulsarSettings, pulsarSettingsOf, withPulsarSettings } from '../pulsar/policies.ts'
import { type Call, refuse } from './call.ts'
import type { PolicyName, PolicyValue } from './options.ts'

export type Level = 'namespace' | 'topic'

export interface Store<T = unknown> {
  get(settings: Settings): unknown
  /** Removes the policy if `value` is undefined. */
  set(settings: Settings, value: T | undefined, level: Level, options: Call['options']): Settings
  /** What applies if the policy is set nowhere. */
  readonly usual?: unknown
}

const [minute, MiB] = [60_000, 2 ** 20]
const actions = {
  producer_exception: 'refuse',
  producer_request_hold: 'hold',
  consumer_backlog_eviction: 'evict',
} as const
/** A topic switches off the time to live of its namespace with a time that never ends. */
const neverMs = Number.MAX_SAFE_INTEGER
/** Each property is a setting of its own, so that concurrent changes merge. */
const propertyPrefix = 'property:'

const plain = (name: keyof PulsarSettings, usual: unknown = (defaultPolicies as PulsarSettings)[name]): Store => ({
  usual,
  get: (settings) => pulsarSettingsOf(settings)[name],
  set: (settings, value) => withPulsarSettings(settings, { [name]: value }),
})

/** Only stores the value, so that a tool reads back what it has written. */
export const hintStore = (name: string): Store => ({
  get: (settings) => settings.pulsar?.[name],
  set: (settings, value) => withPulsarSettings(settings, { [name]: value }),
})

const marked = (settings: Settings, level: Level, rule: Parameters<typeof forAll>[1]) =>
  level === 'namespace' ? forAll(settings, rule) : settings

export const stores: { readonly [Name in PolicyName]?: Store<PolicyValue<Name>> } = {
  deduplication: plain('deduplicates'),
  maxProducersPerTopic: plain('maxProducers'),
  maxConsumersPerTopic: plain('maxConsumers'),
  maxConsumersPerSubscription: plain('maxSubscriptionConsumers'),
  maxSubscriptionsPerTopic: plain('maxSubscriptions'),
  maxUnackedMessagesPerConsumer: plain('maxUnacked'),
  maxUnackedMessagesPerSubscription: plain('maxSubscriptionUnacked'),
  maxMessageSize: plain('maxMessageBytes'),
  maxTopicsPerNamespace: plain('maxTopics', 0),
  autoSubscriptionCreation: plain('autoSubscription'),
  subscriptionTypesEnabled: plain('subscriptionTypes', []),
  subscriptionAuthMode: plain('subscriptionAuthMode', 'None'),
  encryptionRequired: plain('requiresEncryption', false),
  dispatchRate: plain('dispatchRate'),
  subscriptionDispatchRate: plain('subscriptionDispatchRate'),
  subscriptionExpirationTime: {
    get: ({ groupsUnusedMs }) => groupsUnusedMs && groupsUnusedMs / minute,
    set: (settings, minutes) => ({ ...settings, groupsUnusedMs: minutes ? minutes * minute : undefined }),
  },
  retention: {
    get: ({ acknowledged: kept }) =>
      kept && {
        retentionTimeInMinutes: Math.ceil((kept.maxAgeMs ?? -minute) / minute),
        retentionSizeInMB: Math.ceil((kept.maxBytes ?? -MiB) / MiB),
      },
    set(settings, value, level) {
      const { retentionTimeInMinutes: time = 0, retentionSizeInMB: size = 0 } = value ?? {}
      const kept = { maxAgeMs: time < 0 ? undefined : time * minute, maxBytes: size < 0 ? undefined : size * MiB }
      return marked({ ...settings, acknowledged: value && kept }, level, 'acknowledged')
    },
  },
  messageTTL: {
    usual: 0,
    get: ({ ttlMs }) => ttlMs && (ttlMs === neverMs ? 0 : Math.ceil(ttlMs / 1_000)),
    set: (settings, value, level) =>
      marked({ ...settings, ttlMs: value === undefined ? value : value * 1_000 || neverMs }, level, 'ttlMs'),
  },
  compactionThreshold: {
    ...plain('compactionThreshold'),
    set(settings, compactionThreshold, level) {
      // Removing a topic's threshold leaves compaction on. Retention would otherwise remove the oldest keys.
      const otherwise = level === 'topic' ? settings.compact : undefined
      const compact = compactionThreshold ? settings.compact || 'bytes' : otherwise
      return withPulsarSettings({ ...settings, compact }, { compactionThreshold })
    },
  },
  autoTopicCreation: {
    get(settings) {
      const { isAllowed, partitions } = pulsarSettingsOf(settings).autoCreation ?? {}
      const type = partitions
        ? { topicType: 'partitioned', defaultNumPartitions: partitions }
        : { topicType: 'non-partitioned' }
      return isAllowed === undefined ? undefined : { allowAutoTopicCreation: isAllowed, ...type }
    },
    set(settings, value) {
      const partitions = value?.topicType === 'partitioned' ? (value.defaultNumPartitions as number) : 0
      const autoCreation = value && { isAllowed: value.allowAutoTopicCreation, partitions }
      return withPulsarSettings(settings, { autoCreation })
    },
  },
  backlogQuota: {
    get: quotasOf,
    set: (settings, value, level, { backlogQuotaType }) =>
      backlogQuotaType === 'message_age'
        ? withAgeQuota(settings, value)
        : marked(withSizeQuota(settings, value), level, 'backlog'),
  },
  properties: {
    get: propertiesOf,
    set(settings, value, _, { key }) {
      const removed = (key === undefined ? Object.keys(propertiesOf(settings)) : [key]).map((each) => [each, undefined])
      return withPulsarSettings(settings, storedPropertiesOf(value ?? Object.fromEntries(removed)))
    },
  },
}

export function storedPropertiesOf(properties: Record<string, string | undefined>): Record<string, unknown> {
  return Object.fromEntries(Object.entries(properties).map(([key, value]) => [propertyPrefix + key, value]))
}

export function propertiesOf({ pulsar = {} }: Settings): Record<string, unknown> {
  const stored = Object.entries(pulsar).filter(([name]) => name.startsWith(propertyPrefix))
  return Object.fromEntries(stored.map(([name, value]) => [name.slice(propertyPrefix.length), value]))
}

type Quota = PolicyValue<'backlogQuota'> | undefined

/** `backlog` can also have a limit on age, from `grapevine log set` . */
function withSizeQuota(settings: Settings, quota: Quota): Settings {
  const { maxBytes: _, ...unlimited } = pulsarSettingsOf(settings).unlimited ?? {}
  const [limit, action] = [quota?.limitSize ?? quota?.limit ?? 0, quota && actions[quota.policy]]
  const { maxAgeMs, action: ageAction } = settings.backlog ?? {}
  if (limit > 0 && maxAgeMs !== undefined && action !== ageAction)
    refuse(412, 'Set the quota message_age again, before you give the two quotas different policies')
  const kept = maxAgeMs === undefined ? (action ?? unlimited.maxAgeMs) : ageAction
  const backlog = kept && { action: kept, maxAgeMs, maxBytes: limit > 0 ? limit : undefined }
  return withPulsarSettings(
    { ...settings, backlog },
    { unlimited: { ...unlimited, maxBytes: limit > 0 ? undefined : action } },
  )
}

function withAgeQuota(settings: Settings, quota: Quota): Settings {
  const { maxAgeMs: wasUnlimited, ...unlimited } = pulsarSettingsOf(settings).unlimited ?? {}
  const maxAgeMs = quota !== undefined && quota.limitTime > 0 ? quota.limitTime * 1_000 : undefined
  const next = { ...settings, ageBacklog: quota && { action: actions[quota.policy], maxAgeMs } }
  const { backlog } = settings
  if (backlog === undefined || (backlog.maxAgeMs ?? wasUnlimited) === undefined) return next
  const onSize =
    (backlog.maxBytes ?? unlimited.maxBytes) === undefined ? undefined : { ...backlog, maxAgeMs: undefined }
  return withPulsarSettings({ ...next, backlog: onSize }, { unlimited })
}

function quotasOf(settings: Settings): object {
  const { backlog, ageBacklog } = settings
  const { unlimited = {} } = backlog === undefined ? {} : pulsarSettingsOf(settings)
  const quotaOf = (action: string | undefined, limit: object) => {
    const policy = Object.entries(actions).find(([, each]) => each === action)?.[0]
    return policy && { limitSize: -1, limitTime: -1, ...limit, policy }
  }
  const [maxBytes, age] = [backlog?.maxBytes, backlog?.maxAgeMs === undefined ? ageBacklog : backlog]
  const onSize = quotaOf(maxBytes === undefined ? unlimited.maxBytes : backlog?.action, { limitSize: maxBytes ?? -1 })
  const onAge = quotaOf(age?.action ?? unlimited.maxAgeMs, { limitTime: Math.ceil((age?.maxAgeMs ?? -1_000) / 1_000) })
  return { ...(onSize && { destination_storage: onSize }), ...(onAge && { message_age: onAge }) }
}
