/** The stored settings that say when a log is compacted, and which of its records expire. */
import { z } from 'zod'

const texts = z.record(z.string(), z.string()).optional()

export const logCleaning = z.object({
  /** For a compacted log: whether retention also removes records with a key. */
  expiresKeys: z.boolean().optional(),
  /** For a compacted log: the shortest and the longest time for which a record stays uncompacted. */
  compactAfterMs: z.number().min(0).optional(),
  compactWithinMs: z.number().min(0).optional(),
  /** Whether a record also expires by the time that its producer gave it. */
  expiresByRecordTime: z.boolean().optional(),
  /** The configs that were set for a Kafka topic, and the changed defaults of the brokers that apply to it. */
  properties: texts,
  defaults: texts,
})

export interface CleaningPace {
  /** How long a tombstone stays after a compaction has kept it. */
  readonly tombstoneMs?: number | undefined
  /** The share of a log that must be uncompacted before a compaction is worthwhile. */
  readonly dirtyRatio?: number | undefined
  /** Records of this age count towards `dirtyRatio`, however small the log is. */
  readonly segmentMs?: number | undefined
  /** If true, retention by age also applies to the times that producers gave their records. */
  readonly expiresByRecordTime?: boolean | undefined
}

/** Grapevine's own config. A topic stores it as `expiresByRecordTime`. */
export const retentionTime = 'grapevine.retention.timestamp'
/** Kafka's default for `segment.ms`. */
export const segmentMsDefault = 604_800_000

/** These settings are read from Kafka's configs, which are their only stored form. */
export function paceOf({ properties, defaults, expiresByRecordTime }: z.infer<typeof logCleaning>): CleaningPace {
  if (properties === undefined) return {}
  const numberOf = (name: string) => {
    const text = properties[name] ?? defaults?.[name]
    return text === undefined ? undefined : Number(text)
  }
  return {
    tombstoneMs: numberOf('delete.retention.ms'),
    dirtyRatio: numberOf('min.cleanable.dirty.ratio'),
    segmentMs: numberOf('segment.ms') ?? segmentMsDefault,
    expiresByRecordTime: expiresByRecordTime ?? defaults?.[retentionTime] === 'record',
  }
}
