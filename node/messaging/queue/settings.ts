/** Validates the options of queue methods and fills in their defaults. */
import { z } from 'zod'
import { limits } from '../../base/limits.ts'
import type {
  CodecName,
  GroupSettings,
  Headers,
  QueueEngineName,
  QueueOptions,
  ReceiveOptions,
  SendOptions,
  TopicName,
} from '../../base/types.ts'
import { checkNames, checkObject, checkOptions, checkTexts, invalidOption } from '../../base/validate.ts'
import { shown, shownWhole } from '../../base/wire/given.ts'
import { forwardingQueue } from '../../base/wire/namespace.ts'
import { isTopicName } from '../../base/wire/topic.ts'
import {
  type CheckedGroupOptions,
  checkDeadLetter,
  commonShape,
  type GroupChange,
  requestedChanges,
} from '../group/settings.ts'

const queueShape = z.strictObject({
  codec: z.enum(['json', 'text', 'bytes']).default('json').describe('takes one of json, text, bytes'),
  engine: z.enum(['classic', 'log']).optional().describe('takes one of classic, log'),
  visibilityMs: z
    .number()
    .min(limits.queueVisibilityMsMin)
    .max(limits.groupExtendMsMax)
    .default(limits.queueVisibilityMs)
    .describe(`takes milliseconds from ${limits.queueVisibilityMsMin} to ${limits.groupExtendMsMax} (12 hours)`),
  fifo: z.boolean().default(false).describe('takes true or false'),
  keepInFlight: z.boolean().optional().describe('takes true or false'),
  keepPlace: z.boolean().optional().describe('takes true or false'),
  dropDead: z.boolean().optional().describe('takes true or false'),
  keepDropped: z.boolean().optional().describe('takes true or false'),
  strictPriority: z.boolean().optional().describe('takes true or false'),
  maxLength: z.int().min(0).optional().describe('takes a whole number from 0 (no limit)'),
  maxBytes: z.int().min(0).optional().describe('takes a number of bytes from 0 (no limit)'),
  overflow: z.enum(['drop-head', 'reject-publish']).optional().describe('takes one of drop-head, reject-publish'),
  ...commonShape,
})

const id = z.string().min(1).max(1_024).optional().describe('takes a text of 1 to 1,024 characters')
/**
 * A schema that accepts headers without parsing them. Parsing would copy the object, and zod's copy would lose a header
 * named `__proto__`. `checkHeaders` validates the headers instead.
 */
export const givenHeaders = z.custom<Headers>().optional()
const texts = z.record(z.string(), z.string())
const sendShape = z.strictObject({
  delayMs: z
    .number()
    .min(0)
    .max(31_536_000_000)
    .default(0)
    .describe('takes milliseconds from 0 to 31,536,000,000 (a year)'),
  priority: z
    .int()
    .min(0)
    .max(limits.queuePriorityMax)
    .default(limits.queuePriority)
    .describe(`takes a whole number from 0 to ${limits.queuePriorityMax}, the most urgent`),
  tenant: id,
  groupId: id,
  stickyGroup: id,
  dedupId: id,
  dedupScope: z.enum(['group', 'queue']).default('group').describe('takes one of group, queue'),
  expiresMs: z.number().positive().optional().describe('takes milliseconds above 0'),
  expiresDead: z
    .union([z.boolean(), z.number().positive()])
    .default(false)
    .describe('takes true, false or milliseconds above 0'),
  headers: givenHeaders,
  confirm: z
    .union([z.literal('auto'), z.int().min(0)])
    .optional()
    .describe("takes 'auto' or a whole number from 0"),
  timeoutMs: z.number().positive().optional().describe('takes milliseconds above 0'),
})

const receiveShape = z.strictObject({
  max: z
    .int()
    .min(1)
    .max(limits.groupConcurrencyMax)
    .default(1)
    .describe(`takes a whole number from 1 to ${limits.groupConcurrencyMax}`),
  waitMs: z.number().min(0).default(0).describe('takes milliseconds from 0'),
  runs: z.boolean().default(false).describe('takes true or false'),
  where: z.string().optional().describe('takes a selector'),
  signal: z.instanceof(AbortSignal).optional().describe('takes an AbortSignal'),
})

export type CheckedQueueOptions = CheckedGroupOptions & { codec: CodecName; engine?: QueueEngineName }

export function checkQueueOptions(topic: TopicName, options: QueueOptions<CodecName>): CheckedQueueOptions {
  checkObject('options', options)
  const { codec, engine, visibilityMs, fifo, maxReceives, deadLetter, quorum, ...later } = checkOptions(
    queueShape,
    options,
  )
  const settings: GroupSettings = {
    type: fifo ? 'key-shared' : 'shared',
    leaseMs: limits.groupLeaseMs,
    visibilityMs,
    maxReceives,
    deadLetter: checkDeadLetter(topic, deadLetter),
    quorum,
    ...Object.fromEntries(Object.entries(later).filter(([, value]) => value !== undefined)),
  }
  // Start from the earliest record, so that the queue includes records sent before the first receiver joined.
  return { codec, ...(engine && { engine }), settings, asked: requestedChanges(options, settings), from: 'earliest' }
}

/**
 * Returns a queue's default settings. The dead-letter queue is `NAME.dead`. If that name would be too long, dead
 * letters go to the forwarding queue, `amqp-dead-letters`.
 */
export function defaultSettingsOf(name: TopicName): GroupSettings {
  return checkQueueOptions(name, isTopicName(`${name}.dead`) ? {} : { deadLetter: forwardingQueue }).settings
}

/** The options of a queue on a log, as the registry stores them. */
export const storedOptions = z.custom<GroupChange>((options) => queueShape.loose().safeParse(options).success)

export function checkSendOptions(options: SendOptions, fifo: boolean): z.output<typeof sendShape> {
  checkObject('options', options)
  checkHeaders(options.headers)
  const checked = checkOptions(sendShape, options)
  for (const name of ['tenant', 'groupId', 'stickyGroup', 'dedupId'] as const)
    if (checked[name]?.isWellFormed() === false)
      throw invalidOption(name, 'has half of a surrogate pair: check whether the string was truncated')
  if (fifo && checked.groupId === undefined)
    throw invalidOption('groupId', 'is missing: in a queue with `fifo` each record belongs to a message group')
  if (fifo && checked.stickyGroup !== undefined)
    throw invalidOption('stickyGroup', 'is given, but a queue with `fifo` orders its messages by `groupId` instead')
  if (!fifo && checked.groupId !== undefined)
    throw invalidOption(
      'groupId',
      'is given, but only a queue with `fifo` has message groups: open the queue with `fifo`',
    )
  return checked
}

export function checkReceiveOptions(options: ReceiveOptions): z.output<typeof receiveShape> {
  checkObject('options', options)
  return checkOptions(receiveShape, options)
}

export function checkHeaders(headers: Headers | undefined): void {
  if (headers === undefined) return
  checkObject('headers', headers)
  if (!texts.safeParse(headers).success)
    throw invalidOption('headers', `is ${shownWhole(headers)}: it takes an object of texts`)
  checkTexts({ headers })
}

export function checkMax(
  what: 'browse' | 'browseQueue' | 'redrive' | 'redriveQueue',
  options: { max?: number | undefined },
  usual: number,
): number {
  checkNames(what, options)
  const { max = usual } = options
  if (typeof max === 'number' && max >= 0) return max
  throw invalidOption('max', `is ${shown(max)}: it takes a number from 0`)
}

export interface RedriveOptions {
  max?: number
  ids?: readonly string[] | undefined
}

/** Returns the ids of the dead letters that a redrive is limited to. */
export function checkIds({ ids }: RedriveOptions): string[] | undefined {
  if (ids === undefined) return undefined
  if (Array.isArray(ids) && ids.length <= limits.redriveIdsMax && ids.every((id) => typeof id === 'string'))
    return [...ids]
  throw invalidOption('ids', `takes an array of up to ${limits.redriveIdsMax} ids of dead letters`)
}

export function checkReceipt(receipt: unknown): void {
  if (typeof receipt === 'string') return
  throw invalidOption('receipt', `is ${shown(receipt)}: it takes the receipt of a received record`)
}
