/** The options and table rows for the settings of a log that depend on what its groups have acknowledged. */
import { type Command, Option } from 'commander'
import type { BacklogQuota, LogChange, LogKeeping, RecordAmounts } from '../../node/index.ts'
import { age, periodText, size } from '../options/argument.ts'
import { type Limit, orNone } from '../options/keeping.ts'
import { byteText } from '../output.ts'

export interface BacklogOptions {
  ackedMaxAge?: Limit
  ackedMaxBytes?: Limit
  backlogMaxAge?: Limit
  backlogMaxBytes?: Limit
  backlogAction?: BacklogQuota['action']
  ttl?: Limit
}

export function addBacklogOptions(command: Command): Command {
  const ageOrZero = (text: string) => (text === '0' ? 0 : age(text))
  const action = 'what happens while the backlog exceeds a limit (default: refuse)'
  return command
    .option(
      '--acked-max-age <duration>',
      'remove records of this age once all groups have acknowledged them. 0 removes them at once',
      orNone(ageOrZero),
    )
    .option(
      '--acked-max-bytes <size>',
      'keep at most this much of acknowledged records in each partition',
      orNone(size),
    )
    .option('--backlog-max-age <duration>', 'the limit on the age of unacknowledged records', orNone(age))
    .option('--backlog-max-bytes <size>', 'the limit on the unacknowledged records of each partition', orNone(size))
    .addOption(new Option('--backlog-action <action>', action).choices(['refuse', 'hold', 'evict']))
    .option('--ttl <duration>', 'treat records of this age as acknowledged by all groups', orNone(age))
}

export function backlogChangeOf(options: BacklogOptions, has: LogKeeping): LogChange {
  const { ackedMaxAge, ackedMaxBytes, backlogMaxAge, backlogMaxBytes, backlogAction, ttl } = options
  const change: LogChange = ttl === undefined ? {} : { ttlMs: ttl === 'none' ? null : ttl }
  if ((ackedMaxAge ?? ackedMaxBytes) !== undefined)
    change.acknowledged = changed(has.acknowledged, ackedMaxAge, ackedMaxBytes)
  if ((backlogMaxAge ?? backlogMaxBytes ?? backlogAction) === undefined) return change
  const amounts = changed(has.backlog, backlogMaxAge, backlogMaxBytes)
  const action = backlogAction ?? has.backlog?.action ?? 'refuse'
  // The peer refuses an action without a limit.
  return { ...change, backlog: amounts === null && backlogAction === undefined ? null : { ...amounts, action } }
}

/** Returns null if no limit remains. */
function changed(
  has: RecordAmounts | undefined,
  age: Limit | undefined,
  bytes: Limit | undefined,
): RecordAmounts | null {
  const [maxAgeMs, maxBytes] = [age ?? has?.maxAgeMs, bytes ?? has?.maxBytes].map((its) =>
    its === 'none' ? undefined : its,
  )
  return (maxAgeMs ?? maxBytes) === undefined ? null : { maxAgeMs, maxBytes }
}

export function backlogRows({ acknowledged, backlog, ttlMs, terminated }: LogKeeping): string[][] {
  const rows = [
    acknowledged && ['keeps acknowledged', textOf(acknowledged)],
    backlog && ['backlog quota', `${textOf(backlog)}, then ${backlog.action}`],
    ttlMs === undefined ? undefined : ['ttl', periodText(ttlMs)],
    terminated && ['terminated', 'yes'],
  ]
  return rows.filter((row) => row !== undefined)
}

function textOf({ maxAgeMs, maxBytes }: RecordAmounts): string {
  if (maxAgeMs === 0) return 'nothing'
  const limits = [maxAgeMs && periodText(maxAgeMs), maxBytes !== undefined && byteText(maxBytes)]
  return limits.filter(Boolean).join(' or ') || 'all'
}
