/**
 * Converts a queue's settings between their stored form and their public form. `peer.queue()` and `configure()` take
 * the public form, and so do the command line, the console and definitions.
 */

import { z } from 'zod'
import { limits } from '../../base/limits.ts'
import type { TopicName } from '../../base/types/common.ts'
import type { QueueRules, QueueRulesChange } from '../../base/types/queue.ts'
import { checkObject, checkOptions, invalidOption } from '../../base/validate.ts'
import { parseTopic } from '../../base/wire/topic.ts'
import type { Rules } from '../lending/rules.ts'
import { deadLetterRouteOf, isRefusing, storedRules } from '../lending/rules.ts'
import { checkDeadLetter } from '../lending/settings.ts'

const yearMs = 31_536_000_000
const flag = z.boolean().nullish().describe('takes true or false')
const backoff = z
  .int()
  .positive()
  .max(limits.groupExtendMsMax)
  .nullish()
  .describe('takes whole milliseconds above 0, up to 12 hours')
const messages = z.int().min(1).max(limits.queueRatedMax).nullish().describe('takes a whole number from 1 to 1,000,000')

/** `null` removes a setting. */
export const settingsShape = z.strictObject({
  fifo: flag,
  visibilityMs: z
    .number()
    .min(limits.queueVisibilityMsMin)
    .max(limits.groupExtendMsMax)
    .nullish()
    .describe(`takes milliseconds from ${limits.queueVisibilityMsMin} to ${limits.groupExtendMsMax} (12 hours)`),
  maxReceives: z.int().min(0).max(1_000).nullish().describe('takes a whole number from 0 (no limit) to 1,000'),
  deadLetter: z.string().nullish().describe('takes the name of a queue'),
  dropDead: flag,
  keepDropped: flag,
  keepInFlight: flag,
  keepPlace: flag,
  strictPriority: flag,
  maxLength: z.int().min(0).nullish().describe('takes a whole number from 0 (no limit)'),
  maxBytes: z.int().min(0).nullish().describe('takes a number of bytes from 0 (no limit)'),
  overflow: z.enum(['drop-head', 'reject-publish']).nullish().describe('takes one of drop-head, reject-publish'),
  expiresMs: z.int().min(0).nullish().describe('takes whole milliseconds from 0'),
  delayMs: z.int().min(0).max(yearMs).nullish().describe('takes whole milliseconds from 0 to a year'),
  deadLetterExchange: z.string().nullish().describe('takes the name of an exchange'),
  deadLetterRoute: z
    .string()
    .refine((route) => route.isWellFormed() && Buffer.byteLength(route) <= limits.routeBytesMax)
    .nullish()
    .describe(`takes a text of up to ${limits.routeBytesMax} bytes`),
  unusedMs: z.int().positive().nullish().describe('takes whole milliseconds above 0'),
  autoDelete: flag,
  singleActive: flag,
  ignorePriority: flag,
  backoffMs: backoff,
  backoffMaxMs: backoff,
  paused: flag,
  keepResultsMs: z.int().positive().max(yearMs).nullish().describe('takes whole milliseconds above 0, up to a year'),
  keepResultsBytes: z.int().positive().nullish().describe('takes a number of bytes above 0'),
  maxInFlight: messages,
  maxInFlightPerTenant: messages,
  maxRate: messages,
  maxRatePerTenant: messages,
  ratePeriodMs: z
    .int()
    .min(100)
    .max(limits.queueThrottleMsMax)
    .nullish()
    .describe('takes whole milliseconds from 100 to an hour'),
})

/** Returns a copy without the undefined settings. Throws `InvalidOption` or `InvalidTopic`. */
export function checkRulesChange(queue: TopicName, change: QueueRulesChange): QueueRulesChange {
  checkObject('options', change)
  const given = Object.entries(checkOptions(settingsShape, change)).filter(([, value]) => value !== undefined)
  const checked: QueueRulesChange = Object.fromEntries(given)
  if (typeof checked.deadLetter === 'string') checkDeadLetter(queue, checked.deadLetter)
  if (typeof checked.deadLetterExchange === 'string') parseTopic(checked.deadLetterExchange)
  return checked
}

/** Returns the rules with a checked change applied, or undefined if nothing changes. Throws `InvalidOption`. */
export function changedRules(rules: Rules, change: QueueRulesChange): Rules | undefined {
  const { deadLetter, dropDead, deadLetterExchange, deadLetterRoute, maxLength, maxBytes, overflow, ...plain } = change
  const next: Record<string, unknown> = { ...rules }
  for (const [name, value] of Object.entries(plain)) next[name] = value ?? undefined
  // A setting of 0 means no limit, but a rule of 0 is a real limit.
  if (maxLength !== undefined) next.maxLength = maxLength || undefined
  if (maxBytes !== undefined) next.maxBytes = maxBytes || undefined
  if (overflow !== undefined && (overflow !== 'reject-publish' || !isRefusing(rules)))
    next.overflow = overflow ?? undefined
  if (deadLetter !== undefined) next.deadLetterQueue = deadLetter ?? undefined
  next.deadLetter = changedDestination(rules, change)
  return JSON.stringify(storedRules.parse(next)) === JSON.stringify(storedRules.parse(rules)) ? undefined : next
}

/** The rule `deadLetter` takes precedence over `deadLetterQueue`, so naming another queue removes that rule. */
function changedDestination(rules: Rules, change: QueueRulesChange): Rules['deadLetter'] {
  const { deadLetter, dropDead, deadLetterExchange, deadLetterRoute } = change
  const before = deadLetterRouteOf(rules)
  if (dropDead === true) return 'drop'
  if (deadLetterExchange === undefined && deadLetterRoute === undefined) {
    const isMoved = typeof deadLetter === 'string' && deadLetter !== rules.deadLetterQueue
    return isMoved || (dropDead !== undefined && before === undefined) ? undefined : rules.deadLetter
  }
  const exchange = deadLetterExchange === undefined ? before?.exchange : (deadLetterExchange ?? undefined)
  if (exchange === undefined && typeof deadLetterRoute === 'string')
    throw invalidOption('deadLetterRoute', 'is given, but the queue has no `deadLetterExchange`')
  if (exchange === undefined) return before === undefined ? rules.deadLetter : undefined
  return { exchange, route: deadLetterRoute === undefined ? before?.route : (deadLetterRoute ?? undefined) }
}

/** Returns the settings in their public form, omitting those that are not set. */
export function publicRulesOf(rules: Rules): QueueRules {
  const { exchange: deadLetterExchange, route: deadLetterRoute } = deadLetterRouteOf(rules) ?? {}
  const all: Record<string, unknown> = {
    ...rules,
    deadLetter: rules.deadLetterQueue,
    dropDead: rules.deadLetter === 'drop',
    overflow: isRefusing(rules) ? 'reject-publish' : undefined,
    deadLetterExchange,
    deadLetterRoute,
  }
  const names = Object.keys(settingsShape.shape).filter((name) => all[name] !== undefined && all[name] !== false)
  return Object.fromEntries(names.map((name) => [name, all[name]]))
}
