/** Validates the options of queue methods and fills in their defaults. */

import { z } from 'zod'
import { limits } from '../../base/limits.ts'
import type { QueueRulesChange } from '../../base/types/queue.ts'
import type { CodecName, Headers, QueueOptions, ReceiveOptions, SendOptions, TopicName } from '../../base/types.ts'
import { checkNames, checkObject, checkOptions, checkTexts, invalidOption } from '../../base/validate.ts'
import { shown, shownWhole } from '../../base/wire/given.ts'
import { checkRulesChange, settingsShape } from './rules-change.ts'

const codecShape = z.enum(['json', 'text', 'bytes']).default('json').describe('takes one of json, text, bytes')
const queueShape = settingsShape.extend({ codec: codecShape })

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
  jobId: id,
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

/** `asked` has only the settings that the caller has given. */
export function checkQueueOptions(
  topic: TopicName,
  options: QueueOptions<CodecName>,
): { codec: CodecName; asked: QueueRulesChange } {
  checkObject('options', options)
  const { codec, ...settings } = checkOptions(queueShape, options)
  return { codec, asked: checkRulesChange(topic, settings) }
}

/** `fifo` is undefined while the queue's kind is unknown. */
export function checkSendOptions(options: SendOptions, fifo: boolean | undefined): z.output<typeof sendShape> {
  checkObject('options', options)
  checkHeaders(options.headers)
  const checked = checkOptions(sendShape, options)
  for (const name of ['tenant', 'groupId', 'stickyGroup', 'dedupId', 'jobId'] as const)
    if (checked[name]?.isWellFormed() === false)
      throw invalidOption(name, 'has half of a surrogate pair: check whether the string was truncated')
  if (fifo && checked.groupId === undefined)
    throw invalidOption('groupId', 'is missing: in a queue with `fifo` each record belongs to a message group')
  if (fifo && checked.stickyGroup !== undefined)
    throw invalidOption('stickyGroup', 'is given, but a queue with `fifo` orders its messages by `groupId` instead')
  if (fifo === false && checked.groupId !== undefined)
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
