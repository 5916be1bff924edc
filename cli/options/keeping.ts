/** The options and table rows for the retention of a topic or log. */
import { type Command, InvalidArgumentError } from 'commander'
import type { TopicChange, TopicSettings } from '../../node/index.ts'
import { byteText } from '../output.ts'
import { age, atLeastOne, periodText, size } from './argument.ts'

/** `none` removes the limit. A parser cannot return null instead, because Commander treats null as a missing value. */
export type Limit = number | 'none'

export interface KeepingOptions {
  maxAge?: Limit
  maxBytes?: Limit
  maxRecords?: Limit
  compact?: boolean
}

export function addKeepingOptions(command: Command): Command {
  return command
    .option('--max-age <duration>', 'remove records older than this, such as 30d', orNone(age))
    .option(
      '--max-bytes <size>',
      'remove the oldest records when the total size exceeds this, such as 10GB',
      orNone(size),
    )
    .option('--max-records <n>', 'remove the oldest records when there are more than this many', orNone(atLeastOne))
    .option('--compact', 'turn on compaction, which keeps only the newest record of each key')
    .option('--no-compact', 'turn off compaction')
}

export function orNone(parse: (text: string) => number): (text: string) => Limit {
  return (text) => {
    try {
      return text === 'none' ? text : parse(text)
    } catch (error) {
      if (error instanceof InvalidArgumentError) error.message += ' Give none to remove the limit.'
      throw error
    }
  }
}

/** Turns `none` into null, and omits the limits that were not given, so that they stay unchanged. */
export function limitsOf<K extends string>(limits: Record<K, Limit | undefined>): { [name in K]?: number | null } {
  const asked = Object.entries<Limit | undefined>(limits).filter(([, limit]) => limit !== undefined)
  return Object.fromEntries(asked.map(([name, limit]) => [name, limit === 'none' ? null : limit])) as {
    [name in K]?: number | null
  }
}

export function changeOf({ maxAge, maxBytes, maxRecords, compact }: KeepingOptions): TopicChange {
  const retention = limitsOf({ maxAgeMs: maxAge, maxBytes, maxRecords })
  return { retention, ...(compact !== undefined && { compact }) }
}

type Keeping = Pick<TopicSettings, 'retention' | 'compact'> & { expiresKeys?: true }

export function keepingRows({ retention, compact, expiresKeys }: Keeping): string[][] {
  const { maxAgeMs, maxBytes, maxRecords } = retention
  return [
    ['max age', maxAgeMs === undefined ? '-' : periodText(maxAgeMs)],
    ['max bytes', maxBytes === undefined ? '-' : byteText(maxBytes)],
    ['max records', String(maxRecords ?? '-')],
    ['compact', expiresKeys ? 'yes, and old keys expire' : compact ? 'yes' : 'no'],
  ]
}
