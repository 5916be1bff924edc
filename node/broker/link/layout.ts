/**
 * Gives a new destination the partitions, retention and compaction of its source. A link creates a log before it knows
 * the source, so the layout comes with the first records. It changes no object that has records.
 */
import { z } from 'zod'
import { limits } from '../../base/limits.ts'
import type { TopicName } from '../../base/types.ts'
import { jsonOf } from '../../base/wire/json.ts'
import { logTopicOf } from '../../base/wire/topic.ts'
import { storedSettings } from '../../cluster/registry/topics.ts'
import type { LogEntry } from '../../messaging/log/catalog/entries.ts'
import type { ForwardParts } from '../forward/parts.ts'
import type { FlowKind } from './flows.ts'

const keeping = z.object(storedSettings.shape).pick({
  maxAgeMs: true,
  maxBytes: true,
  maxRecords: true,
  compact: true,
  expiresKeys: true,
  compactAfterMs: true,
  compactWithinMs: true,
  expiresByRecordTime: true,
})

const amount = z
  .string()
  .regex(/^-?\d{1,19}(\.\d{1,20})?$/)
  .optional()
  .catch(undefined)
/** Kafka's configs for the same. Some have no other stored form. */
const configs = z.object({
  'cleanup.policy': z
    .string()
    .regex(/^(compact|delete)(, ?(compact|delete))?$/)
    .optional()
    .catch(undefined),
  'retention.ms': amount,
  'retention.bytes': amount,
  'min.compaction.lag.ms': amount,
  'max.compaction.lag.ms': amount,
  'min.cleanable.dirty.ratio': amount,
  'delete.retention.ms': amount,
  'segment.ms': amount,
  'max.message.bytes': amount,
})

export const layoutShape = z.object({
  partitions: z.int().min(1).max(limits.logPartitionsMax).optional(),
  keyHash: z.enum(['crc32', 'murmur2']).optional(),
  keeping,
  configs: configs.optional(),
})
export type Layout = z.infer<typeof layoutShape>

/** Holds the layout that has won, because several sites can send their first records at once. */
const register = 'link-layout'
const unchanged: Layout = { keeping: {} }

export function layoutOf({ logs, registry }: ForwardParts, kind: FlowKind, name: TopicName): Layout | undefined {
  if (kind === 'topic') return { keeping: keeping.parse(registry.settings(name)) }
  const log = kind === 'log' ? logs.entries.find(name) : undefined
  if (log === undefined) return undefined
  const settings = logs.backlogs.settingsOf(log)
  const { properties, defaults } = settings
  return {
    partitions: log.partitions,
    keyHash: log.keyHash,
    keeping: keeping.parse(settings),
    configs: properties && configs.parse({ ...defaults, ...properties }),
  }
}

export async function createLog({ logs }: ForwardParts, name: TopicName): Promise<void> {
  const settings = { partitions: 1, replicas: 3 } as const
  await logs.create(name, { settings, stored: { awaitsLayout: true }, isGiven: false, codec: 'bytes', change: {} })
}

/** Each step can be repeated. The log's own settings stay. */
export async function layOutLog({ logs }: ForwardParts, log: LogEntry, layout: Layout): Promise<void> {
  if (logs.settings(log).awaitsLayout !== true) return
  const topic = logTopicOf(log.id, 0)
  const { end } = await logs.blocks.bounds(topic, limits.confirmTimeoutMs)
  const value = Buffer.from(JSON.stringify(end === 0 && log.partitions === 1 ? layout : unchanged))
  const answer = await logs.setRegister(topic, { name: register, expect: 0, value })
  const {
    partitions = 1,
    keyHash,
    keeping,
    configs: given,
  } = (answer.register && jsonOf(answer.register.value, layoutShape)) ?? unchanged
  if (partitions > 1 && partitions >= log.partitions) await logs.creation.grow(log, partitions, keyHash)
  const { awaitsLayout: _, ...own } = logs.settings(log)
  const properties = given && Object.fromEntries(Object.entries(given).filter(([, text]) => text !== undefined))
  await logs.store(log, { ...keeping, ...(properties && { properties }), ...own })
}

/** A topic is never created, so it counts as new while it has neither settings nor records. */
export async function layOutTopic(parts: ForwardParts, name: TopicName, { keeping }: Layout): Promise<void> {
  const { registry, queues, view } = parts
  const isNew = (): boolean =>
    Object.keys(registry.settings(name)).length === 0 && !queues.topicEndOf(name) && !queues.rules.catalog.has(name)
  if (Object.keys(keeping).length === 0 || !isNew()) return
  await view.lookUp()
  if (isNew()) await registry.configure(name, keeping)
}
