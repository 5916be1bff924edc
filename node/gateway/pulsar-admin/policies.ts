/** The routes that read, set and remove the policies of namespaces and persistent topics. */
import { z } from 'zod'
import type { LogStoredSettings as Settings } from '../../broker/logs.ts'
import { anybody } from '../../broker/permissions.ts'
import { pulsarSettingsOf, withPulsarSettings } from '../pulsar/policies.ts'
import { administeredNamespace, type Call, type Routes, refuse } from './call.ts'
import { cluster } from './cluster.ts'
import { logIn } from './topics.ts'

/** 0 stands for a namespace, and 1 for a topic. */
type Level = 0 | 1

interface Policy {
  /** The policy's name in the path for a namespace, and for a topic if topics have the policy. */
  readonly paths: readonly [namespace: string, topic?: string]
  get(settings: Settings): unknown
  /** Removes the policy if `value` is undefined. */
  set(settings: Settings, value: unknown, level: Level): Settings
}

const [minute, MiB] = [60_000, 2 ** 20]
const count = z.int().min(0)
const retention = z.object({ retentionTimeInMinutes: z.int().min(-1), retentionSizeInMB: z.int().min(-1) })
const autoCreation = z.object({
  allowAutoTopicCreation: z.boolean(),
  topicType: z.enum(['partitioned', 'non-partitioned']).nullish(),
  defaultNumPartitions: count.nullish(),
})
const quota = z.object({
  limitSize: z.int().optional(),
  /** The older name of `limitSize`. */
  limit: z.int().default(-1),
  limitTime: z.int().default(-1),
  policy: z.enum(['producer_exception', 'producer_request_hold', 'consumer_backlog_eviction']),
})
const actions = {
  producer_exception: 'refuse',
  producer_request_hold: 'hold',
  consumer_backlog_eviction: 'evict',
} as const
/** A topic switches off the time to live of its namespace with a time that never ends. */
const neverMs = Number.MAX_SAFE_INTEGER

const plain = (
  name: 'deduplicates' | 'maxUnacked' | 'maxConsumers' | 'maxProducers',
  ...paths: Policy['paths']
): Policy => ({
  paths,
  get: (settings) => pulsarSettingsOf(settings)[name],
  set: (settings, value) =>
    withPulsarSettings(settings, { [name]: (name === 'deduplicates' ? z.boolean() : count).optional().parse(value) }),
})

const policies: readonly Policy[] = [
  plain('deduplicates', 'deduplication', 'deduplicationEnabled'),
  plain('maxUnacked', 'maxUnackedMessagesPerConsumer', 'maxUnackedMessagesOnConsumer'),
  plain('maxConsumers', 'maxConsumersPerTopic', 'maxConsumers'),
  plain('maxProducers', 'maxProducersPerTopic', 'maxProducers'),
  {
    paths: ['retention', 'retention'],
    get: ({ acknowledged: kept }) =>
      kept && {
        retentionTimeInMinutes: Math.ceil((kept.maxAgeMs ?? -minute) / minute),
        retentionSizeInMB: Math.ceil((kept.maxBytes ?? -MiB) / MiB),
      },
    set(settings, value) {
      if (value === undefined) return { ...settings, acknowledged: undefined }
      const { retentionTimeInMinutes: time, retentionSizeInMB: size } = retention.parse(value)
      if ((time === 0) !== (size === 0)) refuse(412, 'Set both limits to 0, or neither. -1 means no limit')
      const acknowledged = {
        maxAgeMs: time < 0 ? undefined : time * minute,
        maxBytes: size < 0 ? undefined : size * MiB,
      }
      return { ...settings, acknowledged }
    },
  },
  {
    paths: ['messageTTL', 'messageTTL'],
    get: ({ ttlMs }) => ttlMs && (ttlMs === neverMs ? 0 : Math.ceil(ttlMs / 1_000)),
    set: (settings, value) => ({
      ...settings,
      ttlMs: value === undefined ? value : count.parse(value) * 1_000 || neverMs,
    }),
  },
  {
    paths: ['compactionThreshold', 'compactionThreshold'],
    get: (settings) => pulsarSettingsOf(settings).compactionThreshold,
    set(settings, value, level) {
      const compactionThreshold = count.optional().parse(value)
      // Removing a topic's threshold leaves compaction on. Retention would otherwise remove the oldest keys.
      const compact = compactionThreshold ? settings.compact || 'bytes' : level === 0 ? undefined : settings.compact
      return withPulsarSettings({ ...settings, compact }, { compactionThreshold })
    },
  },
  {
    paths: ['autoTopicCreation'],
    get(settings) {
      const { isAllowed, partitions } = pulsarSettingsOf(settings).autoCreation ?? {}
      const type = partitions
        ? { topicType: 'partitioned', defaultNumPartitions: partitions }
        : { topicType: 'non-partitioned' }
      return isAllowed === undefined ? undefined : { allowAutoTopicCreation: isAllowed, ...type }
    },
    set(settings, value) {
      const given = autoCreation.optional().parse(value)
      const partitions = given?.topicType === 'partitioned' ? count.min(1).parse(given.defaultNumPartitions) : 0
      return withPulsarSettings(settings, {
        autoCreation: given && { isAllowed: given.allowAutoTopicCreation, partitions },
      })
    },
  },
]

/** Pulsar has one quota on size and one on age. The core has one quota with both limits and one action. */
function withQuota(settings: Settings, { query }: Call, value: unknown): Settings {
  const given = quota.optional().parse(value)
  const [field, otherField] =
    query.get('backlogQuotaType') === 'message_age'
      ? (['maxAgeMs', 'maxBytes'] as const)
      : (['maxBytes', 'maxAgeMs'] as const)
  const { [field]: _, ...unlimited } = pulsarSettingsOf(settings).unlimited ?? {}
  let backlog: Settings['backlog'] =
    settings.backlog?.[otherField] === undefined ? undefined : { ...settings.backlog, [field]: undefined }
  if (given !== undefined) {
    const limit = field === 'maxAgeMs' ? given.limitTime * 1_000 : (given.limitSize ?? given.limit)
    const action = actions[given.policy]
    if (limit <= 0) unlimited[field] = action
    else if (action === (backlog?.action ?? action)) backlog = { ...backlog, action, [field]: limit }
    else refuse(412, 'Both backlog quotas need the same policy')
  }
  const [action] = Object.values(unlimited)
  return withPulsarSettings({ ...settings, backlog: backlog ?? (action && { action }) }, { unlimited })
}

function quotasOf(settings: Settings): object {
  const { backlog } = settings
  const quotaOf = (field: 'maxBytes' | 'maxAgeMs', name: string, unit: number) => {
    const limit = backlog?.[field]
    const action = limit === undefined ? backlog && pulsarSettingsOf(settings).unlimited?.[field] : backlog?.action
    const policy = Object.entries(actions).find(([, each]) => each === action)?.[0]
    return policy && { limitSize: -1, limitTime: -1, [name]: Math.ceil((limit ?? -unit) / unit), policy }
  }
  return {
    destination_storage: quotaOf('maxBytes', 'limitSize', 1),
    message_age: quotaOf('maxAgeMs', 'limitTime', 1_000),
  }
}

type Target = (call: Call) => Promise<{ settings: Settings; store(settings: Settings): Promise<void> }>

function routesOf(prefix: string, level: Level, target: Target): Routes {
  const change = (apply: (settings: Settings, call: Call) => Settings) => async (call: Call) => {
    const { settings, store } = await target(call)
    await store(apply(settings, call))
  }
  // The time to live of a topic is the only value that clients send in the query.
  const valueIn = ({ body, query }: Call) => (query.has('messageTTL') ? Number(query.get('messageTTL')) : body)
  const each = policies.flatMap(({ paths: { [level]: path }, get, set }) =>
    path === undefined
      ? []
      : [
          [`GET ${prefix}/${path}`, async (call: Call) => get((await target(call)).settings)],
          [
            `${level === 0 && path === 'compactionThreshold' ? 'PUT' : 'POST'} ${prefix}/${path}`,
            change((settings, call) => set(settings, valueIn(call), level)),
          ],
          [`DELETE ${prefix}/${path}`, change((settings) => set(settings, undefined, level))],
        ],
  )
  return {
    ...Object.fromEntries(each),
    [`GET ${prefix}/backlogQuotaMap`]: async (call: Call) => quotasOf((await target(call)).settings),
    [`POST ${prefix}/backlogQuota`]: change((settings, call) => withQuota(settings, call, call.body)),
    [`DELETE ${prefix}/backlogQuota`]: change((settings, call) => withQuota(settings, call, undefined)),
  }
}

/** The fields of a namespace's policies as a whole, and the paths of the single policies. */
const namespaceFields = {
  deduplicationEnabled: 'deduplication',
  max_unacked_messages_per_consumer: 'maxUnackedMessagesPerConsumer',
  max_consumers_per_topic: 'maxConsumersPerTopic',
  max_producers_per_topic: 'maxProducersPerTopic',
  retention_policies: 'retention',
  message_ttl_in_seconds: 'messageTTL',
  compaction_threshold: 'compactionThreshold',
  autoTopicCreationOverride: 'autoTopicCreation',
}

export const policyRoutes: Routes = {
  'GET namespaces/*/*': async (call) => {
    const { defaults } = call.broker.enter(anybody, await administeredNamespace(call)).logs
    const valueAt = (path: string) => policies.find(({ paths }) => paths[0] === path)?.get(defaults)
    const fields = Object.entries(namespaceFields).map(([field, path]) => [field, valueAt(path)])
    return { ...Object.fromEntries(fields), backlog_quota_map: quotasOf(defaults), replication_clusters: [cluster] }
  },
  ...routesOf('namespaces/*/*', 0, async (call) => {
    const { logs } = call.broker.enter(anybody, await administeredNamespace(call))
    return { settings: logs.defaults, store: (settings) => logs.setDefaults(settings) }
  }),
  ...routesOf('persistent/*/*/*', 1, async (call) => {
    const { log } = await logIn(call, 'persistent')
    return { settings: log.settings, store: (settings) => log.configure(settings) }
  }),
}
