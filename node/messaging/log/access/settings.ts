/** Validates the options of the log API. */
import { z } from 'zod'
import { GrapevineError, optionError } from '../../../base/errors.ts'
import { limits } from '../../../base/limits.ts'
import { sendHeaders } from '../../../base/message/headers.ts'
import type {
  AppendManyOptions,
  AppendOptions,
  CodecName,
  LatestOptions,
  LogChange,
  LogKeeping,
  LogOptions,
  LogReadOptions,
  LogSettings,
  RecoverOptions,
} from '../../../base/types.ts'
import { checkObject, checkOptions, checkTexts, invalidOption } from '../../../base/validate.ts'
import { coordinatorLog, parseTopic, queueLogPrefix, schemaLogPrefix } from '../../../base/wire/topic.ts'
import type { StoredSettings } from '../../../cluster/registry/topics.ts'
import { changed, settingsOf } from '../../topic/settings.ts'

const amount = z.int().min(0).optional()
const amounts = z.strictObject({ maxAgeMs: amount, maxBytes: amount })
const backlogChange = z.object({
  acknowledged: amounts.nullish().describe('takes { maxAgeMs, maxBytes } with whole numbers from 0, or null'),
  backlog: amounts
    .extend({ action: z.enum(['refuse', 'hold', 'evict']) })
    .refine(({ maxAgeMs, maxBytes }) => (maxAgeMs ?? maxBytes) !== undefined && maxAgeMs !== 0)
    .nullish()
    .describe(
      'takes { action, maxBytes, maxAgeMs } with the action refuse, hold or evict and at least one limit, or null',
    ),
  ttlMs: z.int().min(1_000).nullish().describe('takes milliseconds from 1,000, or null'),
})

const logOptions = z.strictObject({
  partitions: z
    .int()
    .min(1)
    .max(limits.logPartitionsMax)
    .default(1)
    .describe(`takes a whole number from 1 to ${limits.logPartitionsMax}`),
  replicas: z
    .union([z.literal(1), z.literal(3), z.literal(5)])
    .default(3)
    .describe('takes 1, 3 or 5'),
  keyHash: z.enum(['crc32', 'murmur2']).optional().describe('takes crc32 or murmur2'),
  keyIndex: z.boolean().optional().describe('takes true or false'),
  codec: z.enum(['json', 'text', 'bytes']).default('json').describe('takes json, text or bytes'),
  // This schema accepts any value for `retention` and `compact`. The function `changedKeeping` validates them later.
  retention: z.custom<LogChange['retention']>().optional(),
  compact: z.custom<LogChange['compact']>().optional(),
  ...backlogChange.shape,
})

export type { LogChange, LogKeeping }

const offset = z.int().min(0)
const appendOptions = z.strictObject({
  key: z.string().optional().describe('takes a string'),
  headers: z.custom<AppendOptions['headers']>().optional(),
  partition: offset.optional().describe('takes the number of a partition, from 0'),
  expect: offset.nullable().optional().describe('takes an offset, or null to require that no record exists yet'),
  delayMs: z.number().min(0).max(31_536_000_000).optional().describe('takes milliseconds from 0, up to a year'),
  timeoutMs: z
    .number()
    .positive()
    .transform((ms) => Math.min(ms, 2 ** 31 - 1))
    .default(limits.confirmTimeoutMs)
    .describe('takes a time in ms above 0'),
})

const flag = z.boolean().default(false).describe('takes true or false')
const appendManyOptions = appendOptions
  .pick({ partition: true, expect: true, timeoutMs: true })
  .extend({ atomic: flag })
const latestOptions = appendOptions.pick({ timeoutMs: true }).extend({ linearizable: flag })
const recoverOptions = z.strictObject({ dryRun: flag })

const trimOptions = z.strictObject({
  partition: offset.default(0).describe('takes the number of a partition, from 0'),
  before: offset.describe('takes an offset from 0'),
})

const readOptions = z.strictObject({
  from: z
    .union([z.literal('earliest'), z.literal('latest'), z.date(), offset])
    .default('latest')
    .describe("takes 'earliest', 'latest', a Date or an offset from 0"),
  partition: offset.optional().describe('takes the number of a partition, from 0'),
  signal: z.custom<AbortSignal>().optional(),
})

export type CheckedAppendOptions = z.output<typeof appendOptions>
export type CheckedReadOptions = z.output<typeof readOptions>

export interface CheckedLogOptions {
  readonly settings: LogSettings
  /** Whether the caller specified `partitions` or `replicas`. If so, an existing log must match `settings`. */
  readonly isGiven: boolean
  readonly codec: CodecName
  readonly change: LogChange
  /** The initial settings of a new log, in the form in which the registry stores them. */
  readonly stored?: StoredSettings
}

/** Throws `InvalidTopic` if the name is invalid, and `InvalidOption` if an option is invalid. */
export function checkLogOptions(name: string, options: object): CheckedLogOptions {
  const [base = ''] = String(name).split('@')
  parseTopic(base, {
    own: base === coordinatorLog || [schemaLogPrefix, queueLogPrefix].some((prefix) => base.startsWith(prefix)),
  })
  const { partitions, replicas }: LogOptions = options
  const isGiven = partitions !== undefined || replicas !== undefined
  const { codec, retention, compact, acknowledged, backlog, ttlMs, ...settings } = checkOptions(logOptions, options)
  const given = Object.entries({ retention, compact, acknowledged, backlog, ttlMs })
  const change: LogChange = Object.fromEntries(given.filter(([, value]) => value !== undefined))
  changedKeeping({}, change, codec)
  return { settings, isGiven, codec, change }
}

/** Applies `change` to a log's retention and compaction settings. Throws `InvalidOption` if `change` is invalid. */
export function changedKeeping(stored: StoredSettings, change: LogChange, codec: CodecName): StoredSettings {
  checkObject('settings', change)
  if ('keep' in change)
    throw optionError('keep', '`keep` does not apply to logs: use `replicas` when you create the log')
  const { acknowledged, backlog, ttlMs, ...keeping } = change
  const rules = Object.entries(checkOptions(backlogChange, { acknowledged, backlog, ttlMs }))
  const next = changed(stored, keeping, codec, 0)
  for (const [name, value] of rules) if (value !== undefined) next[name] = value ?? undefined
  if (backlog !== undefined) next.ageBacklog = undefined
  // Only Kafka's `cleanup.policy` makes keys expire. Compaction that is switched on here keeps every key.
  return stored.expiresKeys && !next.compact ? { ...next, expiresKeys: false } : next
}

export function keepingOf(stored: StoredSettings): LogKeeping {
  const { retention, compact } = settingsOf(stored)
  const { acknowledged, backlog, ttlMs, terminatedAt } = stored
  return {
    retention,
    ...(compact && { compact }),
    ...(compact && stored.expiresKeys && { expiresKeys: true }),
    ...(acknowledged && { acknowledged: { ...acknowledged } }),
    ...(backlog && (backlog.maxBytes ?? backlog.maxAgeMs) !== undefined && { backlog: { ...backlog } }),
    ...(ttlMs !== undefined && { ttlMs }),
    ...(terminatedAt && { terminated: true }),
  }
}

const noOptions = checkOptions(appendOptions, {})

/** Throws `InvalidOption` if an option is invalid. */
export function checkAppendOptions(options: AppendOptions | undefined): CheckedAppendOptions {
  if (options === undefined) return noOptions
  const checked = checkOptions(appendOptions, options)
  checkTexts(checked)
  return checked
}

/** Returns a record's headers, with the time of delivery if the append is delayed. */
export function headersOf({ headers, delayMs }: CheckedAppendOptions, now: () => number): AppendOptions['headers'] {
  return delayMs ? { ...headers, [sendHeaders.notBefore]: String(Math.ceil(now() + delayMs)) } : headers
}

/** Throws `InvalidOption` if an option is invalid. */
export function checkAppendManyOptions(options: AppendManyOptions = {}): z.output<typeof appendManyOptions> {
  return checkOptions(appendManyOptions, options)
}

/** Throws `InvalidOption` if the key or an option is invalid. */
export function checkLatestOptions(key: string, options: LatestOptions = {}): z.output<typeof latestOptions> {
  checkTexts({ key })
  return checkOptions(latestOptions, options)
}

/** Throws `InvalidOption` if an option is invalid. */
export function checkRecoverOptions(options: RecoverOptions = {}): z.output<typeof recoverOptions> {
  return checkOptions(recoverOptions, options)
}

/** Throws `InvalidOption` if an option is invalid. */
export function checkReadOptions(options: LogReadOptions): CheckedReadOptions {
  return checkOptions(readOptions, options)
}

/** Throws `InvalidOption`. */
export function checkTrimOptions(options: object): z.output<typeof trimOptions> {
  checkObject('options', options)
  return checkOptions(trimOptions, options)
}

/** Throws `InvalidOption` if an existing log differs from a key setting that the caller has specified. */
export function checkKeySettings(
  log: string,
  asked: LogSettings,
  { keyHash = 'crc32', keyIndex = true }: LogSettings,
): void {
  for (const [option, has] of [
    ['keyHash', keyHash],
    ['keyIndex', keyIndex],
  ] as const)
    if ((asked[option] ?? has) !== has) throw invalidOption(option, `cannot be changed: log ${log} exists with ${has}`)
}

export function logConflict(
  log: string,
  asked: LogSettings,
  has: LogSettings,
): GrapevineError<'LogConflict'> | undefined {
  if (asked.partitions === has.partitions && asked.replicas === has.replicas) return undefined
  const shown = ({ partitions, replicas }: LogSettings) => `${partitions} partitions and ${replicas} replicas`
  const sentence = `log ${log} already exists with ${shown(has)}, but ${shown(asked)} were requested. Use the existing settings, or delete the log first`
  return new GrapevineError('LogConflict', sentence, { log, has, asked })
}
