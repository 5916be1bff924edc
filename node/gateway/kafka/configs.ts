/** Translates between the configs of a Kafka topic and the settings of a log. See docs/kafka.md, "Topic configs". */

import { limits } from '../../base/limits.ts'
import type { LogStoredSettings } from '../../broker/logs.ts'
import { fail } from './errors.ts'

/** Kafka's numbers for the types of configs. */
export const configTypes = { boolean: 1, string: 2, int: 3, long: 5, double: 6, list: 7 } as const

interface Config {
  readonly type: keyof typeof configTypes
  readonly initial: string
  /** Takes a value without spaces around it. Returns the value as Kafka shows it, or undefined if it is invalid. */
  parse(value: string): string | undefined
}

const longMax = '9223372036854775807'
const whole = (
  type: 'int' | 'long',
  initial: string | number,
  min = 0,
  max = type === 'int' ? 2 ** 31 - 1 : longMax,
): Config => ({
  type,
  initial: String(initial),
  parse(value) {
    const number = /^[+-]?\d{1,19}$/.test(value) ? BigInt(value) : undefined
    return number !== undefined && number >= min && number <= BigInt(max) ? String(number) : undefined
  },
})
const oneOf = (initial: string, ...others: string[]): Config => ({
  type: initial === 'false' ? 'boolean' : 'string',
  initial,
  parse: (value) => [initial, ...others].find((each) => each === (initial === 'false' ? value.toLowerCase() : value)),
})
const listOf = (initial: string, item: RegExp): Config => ({
  type: 'list',
  initial,
  parse: (value) =>
    value.length <= 200 && listIn(value).every((each) => item.test(each)) ? listIn(value).join() : undefined,
})
const replicas = listOf('', /^(\*|\d+:\d+)$/)
const gzipLevel = whole('int', -1, -1, 9)

export const topicConfigs: Readonly<Record<string, Config>> = {
  'cleanup.policy': listOf('delete', /^(compact|delete)$/),
  'retention.ms': whole('long', 604_800_000, -1),
  'retention.bytes': whole('long', -1, -(2 ** 63)),
  'min.compaction.lag.ms': whole('long', 0),
  'max.compaction.lag.ms': whole('long', longMax, 1),
  'max.message.bytes': whole('int', 1_048_588),
  'message.timestamp.type': oneOf('CreateTime', 'LogAppendTime'),
  'message.timestamp.after.max.ms': whole('long', 3_600_000),
  'message.timestamp.before.max.ms': whole('long', longMax),
  'min.insync.replicas': whole('int', 1, 1),
  // The other configs are stored and shown, but have no effect.
  'compression.type': oneOf('producer', 'uncompressed', 'gzip', 'snappy', 'lz4', 'zstd'),
  'compression.gzip.level': {
    ...gzipLevel,
    parse: (value) => (Number(value) === 0 ? undefined : gzipLevel.parse(value)),
  },
  'compression.lz4.level': whole('int', 9, 1, 17),
  'compression.zstd.level': whole('int', 3, -131_072, 22),
  'delete.retention.ms': whole('long', limits.logRemovalMsMin),
  'file.delete.delay.ms': whole('long', 60_000),
  'flush.messages': whole('long', longMax, 1),
  'flush.ms': whole('long', longMax),
  'follower.replication.throttled.replicas': replicas,
  'leader.replication.throttled.replicas': replicas,
  'index.interval.bytes': whole('int', 4_096),
  'local.retention.bytes': whole('long', -2, -2),
  'local.retention.ms': whole('long', -2, -2),
  'min.cleanable.dirty.ratio': {
    type: 'double',
    initial: '0.5',
    parse(value) {
      const ratio = /^[\d.][\d.eE+-]*$/.test(value) ? Number(value) : Number.NaN
      return ratio <= 1 ? String(ratio).replace(/^\d$/, '$&.0') : undefined
    },
  },
  preallocate: oneOf('false', 'true'),
  'remote.log.copy.disable': oneOf('false', 'true'),
  'remote.log.delete.on.disable': oneOf('false', 'true'),
  'remote.storage.enable': oneOf('false'),
  'segment.bytes': whole('int', 1_073_741_824, 1_048_576),
  'segment.index.bytes': whole('int', 10_485_760, 4),
  'segment.jitter.ms': whole('long', 0),
  'segment.ms': whole('long', 604_800_000, 1),
  'unclean.leader.election.enable': oneOf('false', 'true'),
}

export function listIn(value: string): string[] {
  return value
    .split(',')
    .map((each) => each.trim())
    .filter((each) => each !== '')
}

export function configOf(name: string): Config {
  return (
    (Object.hasOwn(topicConfigs, name) && topicConfigs[name]) ||
    fail('INVALID_CONFIG', `Unknown topic config name: ${name}`)
  )
}

/** Returns the value of a config that only this gateway interprets. */
export function propertyOf({ properties }: LogStoredSettings, name: string): string {
  return properties?.[name] ?? configOf(name).initial
}

/**
 * Returns the settings for a topic with these configs, where every other config has its default. `before` are the
 * current settings of an existing log. Throws `KafkaError` for an invalid config.
 */
export function settingsOf(given: ReadonlyMap<string, string>, before: LogStoredSettings = {}): LogStoredSettings {
  const configs = new Map<string, string>()
  for (const [name, value] of given)
    configs.set(
      name,
      configOf(name).parse(value.trim()) ?? fail('INVALID_CONFIG', `Invalid value ${value} for configuration ${name}`),
    )
  const textOf = (name: string) => configs.get(name) ?? configOf(name).initial
  if (Number(textOf('min.compaction.lag.ms')) > Number(textOf('max.compaction.lag.ms')))
    fail('INVALID_CONFIG', 'min.compaction.lag.ms must not exceed max.compaction.lag.ms')
  const policies = listIn(textOf('cleanup.policy'))
  const limitOf = (name: string, min: number) => {
    const limit = Number(textOf(name))
    return limit < 0 || policies.length === 0 ? undefined : Math.max(min, limit)
  }
  const maxLagMs = textOf('max.compaction.lag.ms')
  const isCompacted = policies.includes('compact')
  return {
    ...before,
    maxAgeMs: limitOf('retention.ms', 1_000),
    maxBytes: limitOf('retention.bytes', 2 * limits.segmentBytesMin),
    compact: isCompacted ? before.compact || 'json' : before.compact && false,
    expiresKeys: isCompacted && policies.includes('delete'),
    compactAfterMs: Number(textOf('min.compaction.lag.ms')),
    compactWithinMs: maxLagMs === longMax ? undefined : Number(maxLagMs),
    properties: Object.fromEntries(configs),
  }
}

/**
 * Returns the configs that were set for a log. If the log's retention or compaction was changed by other means than
 * Kafka's protocol, the result shows the current values.
 */
export function configsOf(settings: LogStoredSettings): Map<string, string> {
  const configs = new Map(Object.entries(settings.properties ?? {}))
  const implied = settingsOf(configs, settings)
  if (implied.maxAgeMs !== settings.maxAgeMs) configs.set('retention.ms', String(Math.ceil(settings.maxAgeMs ?? -1)))
  if (implied.maxBytes !== settings.maxBytes) configs.set('retention.bytes', String(settings.maxBytes ?? -1))
  if (Boolean(implied.compact) !== Boolean(settings.compact) || (implied.expiresKeys && !settings.expiresKeys))
    configs.set('cleanup.policy', settings.compact ? 'compact' : 'delete')
  return configs
}
