/**
 * Completes a log's settings by those of its namespace. A log with `inherits` takes all of them. Any other log takes
 * only the rules that are marked for all logs.
 */
import type { StoredSettings } from '../../../cluster/registry/topics.ts'

/** Each mark is a field of its own, so that concurrent changes of different rules merge. */
const marks = { acknowledged: 'acknowledgedForAll', ttlMs: 'ttlForAll', backlog: 'backlogForAll' } as const

export function inherit(own: StoredSettings, namespace: StoredSettings): StoredSettings {
  const inherited = own.inherits === undefined ? forAllIn(namespace, own) : { ...own.inherits, ...namespace }
  return inherited === undefined && own.ageBacklog === undefined ? own : withOneQuota({ ...inherited, ...own }, own)
}

/** Marks a rule of a namespace, so that it applies to all logs. */
export function forAll(namespace: StoredSettings, rule: keyof typeof marks): StoredSettings {
  return { ...namespace, [marks[rule]]: namespace[rule] === undefined ? undefined : true }
}

function forAllIn(namespace: StoredSettings, own: StoredSettings): StoredSettings | undefined {
  const { acknowledged, ttlMs, backlog, ageBacklog } = namespace
  if ((acknowledged ?? ttlMs ?? backlog ?? ageBacklog) === undefined) return undefined
  return {
    acknowledged: namespace[marks.acknowledged] && !hasOwnRetention(own) ? acknowledged : undefined,
    ttlMs: namespace[marks.ttlMs] && !hasOwnRetention(own) ? ttlMs : undefined,
    backlog: backlog && namespace[marks.backlog] ? { action: backlog.action, maxBytes: backlog.maxBytes } : undefined,
    ageBacklog,
  }
}

/** A Kafka topic always has limits, but its `properties` show whether somebody has chosen them. */
function hasOwnRetention({ properties, maxAgeMs, maxBytes, maxRecords }: StoredSettings): boolean {
  if (properties === undefined) return (maxAgeMs ?? maxBytes ?? maxRecords) !== undefined
  return (properties['retention.ms'] ?? properties['retention.bytes']) !== undefined
}

/** Moves the quota on age into `backlog`, unless the two quotas have different actions. */
function withOneQuota(settings: StoredSettings, own: StoredSettings): StoredSettings {
  const { ageBacklog: age, ...rest } = settings
  const isInherited = own.backlog === undefined && own.ageBacklog !== undefined
  const backlog = isInherited && rest.backlog ? { ...rest.backlog, maxAgeMs: undefined } : rest.backlog
  if (age?.maxAgeMs === undefined || backlog?.maxAgeMs !== undefined) return { ...rest, backlog }
  if (backlog?.maxBytes === undefined) return { ...rest, backlog: age }
  return backlog.action === age.action ? { ...rest, backlog: { ...backlog, ...age } } : { ...settings, backlog }
}
