/** The configs of Kafka's topics, brokers and groups, compiled from `LogConfig`, `DynamicConfig` and `GroupConfig`. */
import { z } from 'zod'
import { limits } from '../../base/limits.ts'
import { retentionTime, segmentMsDefault } from '../../broker/logs.ts'
import * as kit from '../kit/option-table.ts'

/** Kafka's numbers for the types of configs. */
export const configTypes = { boolean: 1, string: 2, int: 3, long: 5, double: 6, list: 7 } as const

interface Values {
  readonly type: keyof typeof configTypes
  readonly initial: string
  /** Describes the valid values, for an error message. */
  readonly expected: string
  /** Converts a value to the form in which Kafka shows it. */
  readonly shape: z.ZodType<string>
}

export interface Config extends kit.Option, Omit<Values, 'shape'> {
  /** For a topic config: the broker config that sets its default. */
  readonly synonym?: string | undefined
}

export const longMax = '9223372036854775807'

function values(
  type: Values['type'],
  initial: string | number,
  expected: string,
  parse: (text: string) => string | undefined,
): Values {
  const parsed = z.string().transform((text) => parse(text.trim()))
  return { type, initial: String(initial), expected, shape: parsed.pipe(z.string()) }
}

function whole(type: 'int' | 'long', initial: string | number, min = 0, max = type === 'int' ? 2 ** 31 - 1 : longMax) {
  return values(type, initial, `a whole number from ${min} to ${max}`, (text) => {
    const number = /^[+-]?\d{1,19}$/.test(text) ? BigInt(text) : undefined
    return number !== undefined && number >= min && number <= BigInt(max) ? String(number) : undefined
  })
}

export function listIn(value: string): string[] {
  return value
    .split(',')
    .map((each) => each.trim())
    .filter((each) => each !== '')
}

const oneOf = (...all: [string, ...string[]]) =>
  values('string', all[0], `one of ${all.join(', ')}`, (text) => all.find((each) => each === text))
const flag = (initial: boolean) =>
  values('boolean', String(initial), 'true or false', (text) =>
    ['true', 'false'].find((each) => each === text.toLowerCase()),
  )
const listOf = (initial: string, item: RegExp) =>
  values('list', initial, `a list of up to 200 characters, whose items match ${item.source}`, (text) =>
    text.length <= 200 && listIn(text).every((each) => item.test(each)) ? listIn(text).join() : undefined,
  )
const ratio = values('double', '0.5', 'a number from 0 to 1', (text) => {
  const number = /^[\d.][\d.eE+-]*$/.test(text) ? Number(text) : Number.NaN
  return number <= 1 ? String(number).replace(/^\d$/, '$&.0') : undefined
})
const gzipLevel = values('int', -1, '-1, or a level from 1 to 9', (text) =>
  /^(-1|\+?[1-9])$/.test(text) ? String(Number(text)) : undefined,
)
const anyText = values('string', '', 'a text of up to 200 characters', (text) =>
  text.length <= 200 ? text : undefined,
)
const isFalse = (value: unknown) => String(value).trim().toLowerCase() === 'false'

const honoured = (given: Values, synonym?: string, note = ''): Config => ({
  ...kit.honoured(given.shape, note),
  ...given,
  synonym,
})
const harmless = (note: string, given = anyText, synonym?: string): Config => ({
  ...kit.harmless(note),
  ...given,
  synonym,
})
const refused = (note: string): Config => ({ ...anyText, ...kit.refused(note) })
const all = (names: string, config: Config) => Object.fromEntries(names.split(/\s+/).map((name) => [name, config]))
const headingOf = (title: string) => ({ system: 'Kafka', version: '4.3.2', title })

const files = 'Peers lay out their own files.'
const syncs = 'Every batch is synced before it is confirmed.'
const throttles = 'Peers pace their own replication.'
const assigns = 'The coordinator assigns partitions at once.'
const noTiers = 'There is no tiered storage.'
/** The largest array of Java, which stands for no limit. */
const arrayBytesMax = 2_147_483_639
export const throttleRates: readonly string[] = [
  'follower.replication.throttled.rate',
  'leader.replication.throttled.rate',
  'replica.alter.log.dirs.io.max.bytes.per.second',
]
const throttled = listOf('', /^(\*|\d+:\d+)$/)

export const topicConfigs = new kit.OptionTable<Record<string, Config>>(headingOf('Topic configs'), {
  'cleanup.policy': honoured(listOf('delete', /^(compact|delete)$/), 'log.cleanup.policy'),
  'retention.ms': honoured(whole('long', 604_800_000, -1), 'log.retention.ms', 'Less than a second acts as a second.'),
  'retention.bytes': honoured(whole('long', -1, -(2 ** 63)), 'log.retention.bytes', 'Less than 2 MiB acts as 2 MiB.'),
  [retentionTime]: honoured(
    oneOf('storage', 'record'),
    'grapevine.log.retention.timestamp',
    'Not in Kafka. With `record`, records also expire by their timestamps.',
  ),
  'min.compaction.lag.ms': honoured(whole('long', 0), 'log.cleaner.min.compaction.lag.ms'),
  'max.compaction.lag.ms': honoured(whole('long', longMax, 1), 'log.cleaner.max.compaction.lag.ms'),
  'min.cleanable.dirty.ratio': honoured(ratio, 'log.cleaner.min.cleanable.ratio'),
  'delete.retention.ms': honoured(
    whole('long', limits.logRemovalMsMin),
    'log.cleaner.delete.retention.ms',
    'A tombstone can stay twice as long.',
  ),
  'segment.ms': honoured(whole('long', segmentMsDefault, 1), 'log.roll.ms', 'Records of this age can be compacted.'),
  'max.message.bytes': honoured(whole('int', 1_048_588), 'message.max.bytes', 'More than 15 MiB acts as 15 MiB.'),
  'message.timestamp.type': honoured(oneOf('CreateTime', 'LogAppendTime'), 'log.message.timestamp.type'),
  'message.timestamp.after.max.ms': honoured(whole('long', 3_600_000), 'log.message.timestamp.after.max.ms'),
  'message.timestamp.before.max.ms': honoured(whole('long', longMax), 'log.message.timestamp.before.max.ms'),
  'min.insync.replicas': honoured(whole('int', 1, 1), 'min.insync.replicas', 'A majority is always needed.'),
  'compression.type': honoured(oneOf('producer', 'uncompressed', 'gzip', 'snappy', 'lz4', 'zstd'), 'compression.type'),
  'compression.gzip.level': honoured(gzipLevel, 'compression.gzip.level'),
  'compression.zstd.level': honoured(whole('int', 3, -131_072, 22), 'compression.zstd.level'),
  'compression.lz4.level': harmless('LZ4 has one level.', whole('int', 9, 1, 17), 'compression.lz4.level'),
  'file.delete.delay.ms': harmless(files, whole('long', 60_000), 'log.segment.delete.delay.ms'),
  'index.interval.bytes': harmless(files, whole('int', 4_096), 'log.index.interval.bytes'),
  preallocate: harmless(files, flag(false), 'log.preallocate'),
  'segment.bytes': harmless(files, whole('int', 1_073_741_824, 1_048_576), 'log.segment.bytes'),
  'segment.index.bytes': harmless(files, whole('int', 10_485_760, 4), 'log.index.size.max.bytes'),
  'segment.jitter.ms': harmless(files, whole('long', 0), 'log.roll.jitter.ms'),
  'flush.messages': harmless(syncs, whole('long', longMax, 1), 'log.flush.interval.messages'),
  'flush.ms': harmless(syncs, whole('long', longMax), 'log.flush.interval.ms'),
  'follower.replication.throttled.replicas': harmless(throttles, throttled),
  'leader.replication.throttled.replicas': harmless(throttles, throttled),
  'local.retention.bytes': harmless(noTiers, whole('long', -2, -2), 'log.local.retention.bytes'),
  'local.retention.ms': harmless(noTiers, whole('long', -2, -2), 'log.local.retention.ms'),
  'remote.log.copy.disable': harmless(noTiers, flag(false)),
  'remote.log.delete.on.disable': harmless(noTiers, flag(false)),
  'internal.segment.bytes': refused('It serves only the tests of Kafka.'),
  'max.decompressed.message.bytes': {
    ...kit.refused('A decompressed record can always have 15 MiB.', (value) => Number(value) === arrayBytesMax),
    ...whole('int', arrayBytesMax, 1),
  },
  'remote.storage.enable': { ...kit.refused(noTiers, isFalse), ...flag(false) },
  'unclean.leader.election.enable': harmless(
    'No confirmed record is given up: a partition without a majority stays offline until `grapevine log recover`.',
    flag(false),
    'unclean.leader.election.enable',
  ),
})

const topicDefaults = Object.values(topicConfigs.rows).flatMap(({ synonym, ...config }) =>
  synonym === undefined ? [] : [[synonym, { ...config, note: 'The default of a topic config.' }] as const],
)
const isStatic = 'Kafka reads this config only from its file.'

const startOfShares = values('string', 'latest', 'latest, earliest or a duration such as by_duration:PT1H', (text) =>
  ['latest', 'earliest'].includes(text) || durationIn(text) !== undefined ? text : undefined,
)

/** Returns the milliseconds of a text such as `by_duration:P1DT2H`. */
export function durationIn(text: string): number | undefined {
  const pattern =
    /^by_duration:P(?=.)(?:(\d{1,9})D)?(?:T(?=.)(?:(\d{1,9})H)?(?:(\d{1,9})M)?(?:(\d{1,9}(?:\.\d{1,9})?)S)?)?$/i
  const parts = pattern.exec(text)?.slice(1)
  return parts && [86_400, 3_600, 60, 1].reduce((ms, seconds, at) => ms + 1_000 * seconds * Number(parts[at] ?? 0), 0)
}

export const brokerConfigs = new kit.OptionTable<Record<string, Config>>(headingOf('Broker configs that can be set'), {
  ...Object.fromEntries(topicDefaults),
  'auto.create.topics.enable': honoured(flag(true), undefined, isStatic),
  'num.partitions': honoured(whole('int', 1, 1, limits.logPartitionsMax), undefined, isStatic),
  'default.replication.factor': honoured(whole('int', 3, 1, 5), undefined, isStatic),
  'group.min.session.timeout.ms': honoured(whole('int', limits.kafkaSessionMsMin, 1), undefined, isStatic),
  'group.max.session.timeout.ms': honoured(whole('int', limits.kafkaSessionMsMax, 1), undefined, isStatic),
  'group.share.record.lock.duration.ms': honoured(whole('int', 30_000, 1_000, 3_600_000), undefined, isStatic),
  'group.share.delivery.count.limit': honoured(whole('int', 5, 2, 10), undefined, isStatic),
  'group.share.partition.max.record.locks': honoured(whole('int', 2_000, 100, 10_000), undefined, isStatic),
  'transaction.max.timeout.ms': honoured(whole('int', limits.kafkaTransactionMsMax, 1), undefined, isStatic),
  ...all(
    `background.threads log.cleaner.backoff.ms log.cleaner.dedupe.buffer.size log.cleaner.io.buffer.load.factor
    log.cleaner.io.buffer.size log.cleaner.io.max.bytes.per.second log.cleaner.threads num.io.threads
    num.network.threads num.recovery.threads.per.data.dir num.replica.fetchers`,
    harmless('Peers size their own work.'),
  ),
  ...all(throttleRates.join(' '), harmless(throttles)),
  ...all(
    `remote.fetch.max.wait.ms remote.list.offsets.request.timeout.ms remote.log.index.file.cache.total.size.bytes
    remote.log.manager.copier.thread.pool.size remote.log.manager.copy.max.bytes.per.second
    remote.log.manager.expiration.thread.pool.size remote.log.manager.fetch.max.bytes.per.second
    remote.log.reader.threads`,
    harmless(noTiers),
  ),
  ...all(
    `listener.security.protocol.map listeners max.connection.creation.rate max.connections max.connections.per.ip
    max.connections.per.ip.overrides metric.reporters principal.builder.class sasl.enabled.mechanisms sasl.jaas.config
    sasl.kerberos.kinit.cmd sasl.kerberos.min.time.before.relogin sasl.kerberos.principal.to.local.rules
    sasl.kerberos.service.name sasl.kerberos.ticket.renew.jitter sasl.kerberos.ticket.renew.window.factor
    sasl.login.refresh.buffer.seconds sasl.login.refresh.min.period.seconds sasl.login.refresh.window.factor
    sasl.login.refresh.window.jitter sasl.mechanism.inter.broker.protocol ssl.cipher.suites ssl.client.auth
    ssl.enabled.protocols ssl.endpoint.identification.algorithm ssl.engine.factory.class ssl.key.password
    ssl.keymanager.algorithm ssl.keystore.certificate.chain ssl.keystore.key ssl.keystore.location
    ssl.keystore.password ssl.keystore.type ssl.protocol ssl.provider ssl.secure.random.implementation
    ssl.trustmanager.algorithm ssl.truststore.certificates ssl.truststore.location ssl.truststore.password
    ssl.truststore.type`,
    refused('Listeners, logins, quotas and metrics are set up with `grapevine`.'),
  ),
  ...all(
    'producer.id.expiration.ms transaction.partition.verification.enable',
    refused('Partitions always verify transactions, and forget producers only by number.'),
  ),
})

export const groupConfigs = new kit.OptionTable<Record<string, Config>>(headingOf('Group configs'), {
  'consumer.session.timeout.ms': honoured(whole('int', limits.coordinatorSessionMs, 45_000, 60_000)),
  'consumer.heartbeat.interval.ms': honoured(whole('int', limits.coordinatorBeatMs, 5_000, 15_000)),
  'share.session.timeout.ms': honoured(whole('int', limits.coordinatorSessionMs, 45_000, 60_000)),
  'share.heartbeat.interval.ms': honoured(whole('int', limits.coordinatorBeatMs, 5_000, 15_000)),
  'share.auto.offset.reset': honoured(startOfShares),
  'share.isolation.level': honoured(oneOf('read_uncommitted', 'read_committed')),
  'share.record.lock.duration.ms': honoured(whole('int', 30_000, 15_000, 60_000)),
  'share.delivery.count.limit': honoured(whole('int', 5, 2, 10)),
  'share.partition.max.record.locks': honoured(whole('int', 2_000, 100, 4_000)),
  'share.renew.acknowledge.enable': honoured(flag(true)),
  ...all(
    'consumer.assignment.interval.ms share.assignment.interval.ms',
    harmless(assigns, whole('int', 1_000, 0, 15_000)),
  ),
  ...all('consumer.assignor.offload.enable share.assignor.offload.enable', harmless(assigns, flag(true))),
  ...all(
    `streams.assignment.interval.ms streams.assignor.offload.enable streams.heartbeat.interval.ms
    streams.initial.rebalance.delay.ms streams.num.standby.replicas streams.session.timeout.ms`,
    refused('There are no streams groups.'),
  ),
})
