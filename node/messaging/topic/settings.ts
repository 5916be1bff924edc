/** Validates changes to a topic's settings, and converts between the public form and the form in the registry. */
import { z } from 'zod'
import { limits } from '../../base/limits.ts'
import type { CodecName, TopicChange, TopicSettings } from '../../base/types.ts'
import { checkObject, checkOptions } from '../../base/validate.ts'
import type { StoredSettings } from '../../cluster/registry/topics.ts'

const clearable = <T extends z.ZodType>(type: T) => type.nullable().optional()
/** Retention removes whole segments, so it cannot enforce a limit of less than two segments. */
const retentionBytesMin = 2 * limits.segmentBytesMin

const retentionShape = z.strictObject({
  maxAgeMs: clearable(z.number().min(1_000).max(Number.MAX_SAFE_INTEGER)).describe('takes milliseconds from 1,000'),
  maxBytes: clearable(z.int().min(retentionBytesMin)).describe(
    `takes a number of bytes from ${retentionBytesMin} (2 MiB), because whole segments are removed`,
  ),
  maxRecords: clearable(z.int().min(1)).describe('takes a whole number from 1'),
})

const shape = z.strictObject({
  retention: clearable(z.custom<object>((given) => typeof given === 'object')).describe(
    'takes { maxAgeMs, maxBytes, maxRecords }',
  ),
  keep: clearable(z.int().min(1).max(16)).describe('takes a whole number from 1 to 16'),
  compact: clearable(z.boolean()).describe('takes true or false'),
})

/**
 * Applies a change to the stored settings. Compaction needs `codec` to recognise tombstones. Throws `InvalidOption`.
 */
export function changed(stored: StoredSettings, change: TopicChange, codec: CodecName, now: number): StoredSettings {
  checkObject('settings', change)
  const { retention, keep, compact } = checkOptions(shape, change)
  const rule = retention && checkOptions(retentionShape, retention, { parent: 'retention' })
  const next = { ...stored }
  for (const name of ['maxAgeMs', 'maxBytes', 'maxRecords'] as const) {
    const value = retention === null ? null : rule?.[name]
    if (value !== undefined) next[name] = value ?? undefined
    if ((next[name] ?? Number.POSITIVE_INFINITY) > (stored[name] ?? Number.POSITIVE_INFINITY)) next.relaxedAt = now
  }
  if (keep !== undefined) next.keep = keep ?? undefined
  if (compact) next.compact = codec
  // Store false instead of clearing the setting: copies may remain, and readers must still recognise them.
  else if (compact !== undefined && stored.compact) next.compact = false
  // Turning compaction on or off both make some records stay longer, so either counts as relaxing retention.
  if (next.compact !== stored.compact) next.relaxedAt = now
  return next
}

export function settingsOf({ maxAgeMs, maxBytes, maxRecords, keep, compact }: StoredSettings): TopicSettings {
  const retention = {
    ...(maxAgeMs !== undefined && { maxAgeMs }),
    ...(maxBytes !== undefined && { maxBytes }),
    ...(maxRecords !== undefined && { maxRecords }),
  }
  return { retention, keep, ...(compact && { compact: true }) }
}
