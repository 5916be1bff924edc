/** The policies of namespaces and topics, and the query parameters of the admin API. */
import { z } from 'zod'
import { harmless, honoured, type Option, OptionTable, refused } from '../kit/option-table.ts'
import { alike, pulsar } from '../pulsar/options.ts'
import { dispatchRate } from '../pulsar/policies.ts'

export const cluster = 'standalone'

/** A policy is named by its path below a namespace. */
export interface PolicyOption<T = unknown> extends Option<T> {
  /** The path below a topic. `only` means that namespaces lack the policy. */
  readonly topic?: string
  /** The field among all policies of a namespace. */
  readonly field?: string
  /** The method that sets the policy of a namespace, if that is not POST. */
  readonly method?: 'PUT'
}

const at = <T>(option: Option<T>, places: Omit<PolicyOption, keyof Option> = {}): PolicyOption<T> => ({
  ...option,
  ...places,
})

/** Pulsar also reads a number from a text. */
const whole = (min = Number.MIN_SAFE_INTEGER) =>
  z.preprocess(
    (value) => (typeof value === 'string' && /^-?\d+$/.test(value) ? Number(value) : value),
    z.int().min(min),
  )
const count = honoured(whole(0))
const flag = honoured(z.boolean())
const ofSchemas = honoured(z.unknown())

const retention = z
  .object({ retentionTimeInMinutes: whole(-1), retentionSizeInMB: whole(-1) })
  .refine((each) => (each.retentionTimeInMinutes === 0) === (each.retentionSizeInMB === 0), {
    error: 'Set both limits to 0, or neither. -1 means no limit',
  })
const quota = z.object({
  limitSize: whole().optional(),
  /** The older name of `limitSize`. */
  limit: whole().default(-1),
  limitTime: whole().default(-1),
  policy: z.enum(['producer_exception', 'producer_request_hold', 'consumer_backlog_eviction']),
})
const autoCreation = z
  .object({
    allowAutoTopicCreation: z.boolean(),
    topicType: z.enum(['partitioned', 'non-partitioned']).nullish(),
    defaultNumPartitions: whole(0).nullish(),
  })
  .refine((each) => each.topicType !== 'partitioned' || Boolean(each.defaultNumPartitions), {
    error: 'A partitioned topic needs defaultNumPartitions',
  })

const hasOnly = (isOff: (field: string, value: unknown) => boolean) => (value: unknown) =>
  typeof value === 'object' && Object.entries(value ?? {}).every(([field, its]) => isOff(field, its))
const noRates = refused(
  'Use the rate quota of a namespace or a tenant.',
  hasOnly((field, value) => !field.includes('hrottlingRate') || Number(value) <= 0),
)
const rate = honoured(
  dispatchRate.refine(
    (each) =>
      !each.relativeToPublishRate || Math.max(each.dispatchThrottlingRateInMsg, each.dispatchThrottlingRateInByte) <= 0,
    { error: 'A rate cannot be relative to the publish rate' },
  ),
  'For each partition.',
)
const isOneCluster = (value: unknown) => Array.isArray(value) && value.every((each) => each === cluster)
const oneCluster = refused('There is one cluster.', isOneCluster)
const noOffload = refused('There is no tiered storage.', (value) => value === -1)
const keptIdle = 'Idle topics are not deleted.'
const noFeature = refused('Grapevine lacks the feature.')
const tuning = harmless('It tunes how Pulsar stores and places topics.')

export const policies = new OptionTable(
  { ...pulsar, title: 'Policies of namespaces and topics' },
  {
    retention: at(honoured(retention), { topic: 'retention', field: 'retention_policies' }),
    messageTTL: at(count, { topic: 'messageTTL', field: 'message_ttl_in_seconds' }),
    backlogQuota: at(honoured(quota), { topic: 'backlogQuota', field: 'backlog_quota_map' }),
    compactionThreshold: at(count, { topic: 'compactionThreshold', field: 'compaction_threshold', method: 'PUT' }),
    deduplication: at(flag, { topic: 'deduplicationEnabled', field: 'deduplicationEnabled' }),
    maxProducersPerTopic: at(count, { topic: 'maxProducers', field: 'max_producers_per_topic' }),
    maxConsumersPerTopic: at(count, { topic: 'maxConsumers', field: 'max_consumers_per_topic' }),
    maxConsumersPerSubscription: at(count, {
      topic: 'maxConsumersPerSubscription',
      field: 'max_consumers_per_subscription',
    }),
    maxSubscriptionsPerTopic: at(count, { topic: 'maxSubscriptionsPerTopic', field: 'max_subscriptions_per_topic' }),
    maxUnackedMessagesPerConsumer: at(count, {
      topic: 'maxUnackedMessagesOnConsumer',
      field: 'max_unacked_messages_per_consumer',
    }),
    maxUnackedMessagesPerSubscription: at(count, {
      topic: 'maxUnackedMessagesOnSubscription',
      field: 'max_unacked_messages_per_subscription',
    }),
    maxMessageSize: at(count, { topic: 'only' }),
    maxTopicsPerNamespace: at(count, { field: 'max_topics_per_namespace' }),
    autoTopicCreation: at(honoured(autoCreation), { field: 'autoTopicCreationOverride' }),
    autoSubscriptionCreation: at(honoured(z.object({ allowAutoSubscriptionCreation: z.boolean() })), {
      topic: 'autoSubscriptionCreation',
      field: 'autoSubscriptionCreationOverride',
    }),
    subscriptionTypesEnabled: at(honoured(z.array(z.enum(['Exclusive', 'Shared', 'Failover', 'Key_Shared']))), {
      topic: 'subscriptionTypesEnabled',
      field: 'subscription_types_enabled',
    }),
    subscriptionAuthMode: at(honoured(z.enum(['None', 'Prefix'])), { field: 'subscription_auth_mode' }),
    encryptionRequired: at(flag, { field: 'encryption_required' }),
    properties: at(honoured(z.record(z.string(), z.string())), {
      topic: 'properties',
      field: 'properties',
      method: 'PUT',
    }),
    permissions: at(honoured(z.unknown()), { field: 'auth_policies' }),
    schemaCompatibilityStrategy: at(ofSchemas, { field: 'schema_compatibility_strategy', method: 'PUT' }),
    schemaAutoUpdateCompatibilityStrategy: at(ofSchemas, {
      field: 'schema_auto_update_compatibility_strategy',
      method: 'PUT',
    }),
    schemaValidationEnforced: at(ofSchemas, { field: 'schema_validation_enforced' }),
    isAllowAutoUpdateSchema: at(ofSchemas, { field: 'is_allow_auto_update_schema' }),
    deduplicationSnapshotInterval: at(tuning, {
      topic: 'deduplicationSnapshotInterval',
      field: 'deduplicationSnapshotIntervalSeconds',
    }),
    antiAffinity: at(tuning, { field: 'antiAffinityGroup' }),
    bundles: at(tuning, { field: 'bundles' }),
    replicatorDispatchRate: at(harmless('There is one cluster.'), {
      topic: 'replicatorDispatchRate',
      field: 'replicatorDispatchRate',
    }),
    publishRate: at(noRates, { topic: 'publishRate', field: 'publishMaxMessageRate' }),
    dispatchRate: at(rate, { topic: 'dispatchRate', field: 'topicDispatchRate' }),
    subscriptionDispatchRate: at(rate, { topic: 'subscriptionDispatchRate', field: 'subscriptionDispatchRate' }),
    clusterDispatchRate: at(noRates, { field: 'clusterDispatchRate' }),
    subscribeRate: at(noRates, { topic: 'subscribeRate', field: 'clusterSubscribeRate' }),
    resourcegroup: at(noRates, { field: 'resource_group_name' }),
    replication: at(
      refused(`${oneCluster.note} When a namespace is created, other clusters are unmet.`, isOneCluster),
      { topic: 'replication', field: 'replication_clusters' },
    ),
    allowedClusters: at(oneCluster, { field: 'allowed_clusters' }),
    migration: at(
      refused(oneCluster.note, (value) => value === false),
      { field: 'migrated' },
    ),
    persistence: at(refused('A topic has three replicas.'), { topic: 'persistence', field: 'persistence' }),
    offloadPolicies: at(refused(noOffload.note), { topic: 'offloadPolicies', field: 'offload_policies' }),
    offloadThreshold: at(noOffload, { field: 'offload_threshold', method: 'PUT' }),
    offloadThresholdInSeconds: at(noOffload, { field: 'offload_threshold_in_seconds', method: 'PUT' }),
    offloadDeletionLagMs: at(noOffload, { field: 'offload_deletion_lag_ms', method: 'PUT' }),
    inactiveTopicPolicies: at(
      refused(
        keptIdle,
        hasOnly((field, value) => field !== 'deleteWhileInactive' || !value),
      ),
      {
        topic: 'inactiveTopicPolicies',
        field: 'inactive_topic_policies',
      },
    ),
    subscriptionExpirationTime: at(count, { field: 'subscription_expiration_time_minutes' }),
    delayedDelivery: at(
      refused(
        'Delayed delivery is always on, and has no limit.',
        (value) => Object(value).active === true && !Object(value).maxDeliveryDelayInMillis,
      ),
      { topic: 'delayedDelivery', field: 'delayed_delivery_policies' },
    ),
    'persistence/bookieAffinity': at(noFeature),
    entryFilters: at(noFeature, { topic: 'entryFilters', field: 'entryFilters' }),
    shadowTopics: at(noFeature, { topic: 'only', method: 'PUT' }),
    dispatcherPauseOnAckStatePersistent: at(harmless('Every acknowledgement is stored.'), {
      topic: 'dispatcherPauseOnAckStatePersistent',
      field: 'dispatcherPauseOnAckStatePersistentEnabled',
    }),
  },
)
export type PolicyName = keyof typeof policies.rows
export type PolicyValue<Name extends PolicyName> = z.infer<(typeof policies.rows)[Name]['shape']>

/** As in Pulsar, any other text means false. */
const isTrue = honoured(z.string().transform((text) => text.toLowerCase() === 'true'))
const anyPeer = harmless('Every peer serves every topic, and there is one cluster.')

export const queryParameters = new OptionTable(
  { ...pulsar, title: 'Query parameters of the admin API' },
  {
    force: isTrue,
    applied: isTrue,
    checkAllowAutoCreation: isTrue,
    perPartition: isTrue,
    subscriptionBacklogSize: isTrue,
    getEarliestTimeInBacklog: isTrue,
    excludePublishers: isTrue,
    excludeConsumers: isTrue,
    mode: honoured(z.enum(['PERSISTENT', 'NON_PERSISTENT', 'ALL'])),
    backlogQuotaType: honoured(z.enum(['destination_storage', 'message_age'])),
    messageTTL: count,
    key: honoured(z.string()),
    initialPosition: honoured(
      z
        .string()
        .toLowerCase()
        .pipe(z.enum(['earliest', 'latest'])),
    ),
    messagePosition: honoured(whole(1)),
    authoritative: anyPeer,
    isGlobal: anyPeer,
    replicated: anyPeer,
    listenerName: anyPeer,
    createLocalTopicOnly: anyPeer,
    updateLocalTopicOnly: anyPeer,
    getPreciseBacklog: harmless('The backlog is always counted exactly.'),
    includeSystemTopic: harmless('There are no system topics.'),
    metadata: harmless('There are no ledgers to describe.'),
    topicVersion: harmless('The health check uses no topic.'),
    ...alike(
      harmless('Only requests that are not supported read them.'),
      'brokerId',
      'destinationBroker',
      'forcedTerminateTopic',
      'maxConcurrentUnloadPerSec',
      'splitAlgorithmName',
      'tenant',
      'topics',
      'unload',
    ),
    bundle: refused('There are no bundles.', (value) => value === '' || value === '0x00000000_0xffffffff'),
  },
)
