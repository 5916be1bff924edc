/**
 * Converts a queue's rules between their stored form and their public form. `queue.configure` takes and returns the
 * public form.
 */
import { z } from 'zod'
import { limits } from '../../base/limits.ts'
import type { QueueRules, QueueRulesChange } from '../../base/types.ts'
import { checkObject, checkOptions, invalidOption } from '../../base/validate.ts'
import { parseTopic } from '../../base/wire/topic.ts'
import { deadLetterRouteOf, type Rules } from './rules.ts'

const yearMs = 31_536_000_000
const flag = z.boolean().nullish().describe('takes true, false or null')
const backoff = z
  .int()
  .positive()
  .max(limits.groupExtendMsMax)
  .nullish()
  .describe('takes whole milliseconds above 0, up to 12 hours, or null')
const shape = z.strictObject({
  expiresMs: z.int().min(0).nullish().describe('takes whole milliseconds from 0, or null'),
  delayMs: z.int().min(0).max(yearMs).nullish().describe('takes whole milliseconds from 0 to a year, or null'),
  deadLetterExchange: z.string().nullish().describe('takes the name of an exchange, or null'),
  deadLetterRoute: z
    .string()
    .refine((route) => route.isWellFormed() && Buffer.byteLength(route) <= limits.routeBytesMax)
    .nullish()
    .describe(`takes a text of up to ${limits.routeBytesMax} bytes, or null`),
  unusedMs: z.int().positive().nullish().describe('takes whole milliseconds above 0, or null'),
  autoDelete: flag,
  singleActive: flag,
  ignorePriority: flag,
  backoffMs: backoff,
  backoffMaxMs: backoff,
  paused: flag,
})

/**
 * Returns the rules with `change` applied, or undefined if `change` is empty. Throws `InvalidOption` or `InvalidTopic`.
 */
export function changedRules(rules: Rules, change: QueueRulesChange): Rules | undefined {
  checkObject('options', change)
  // A pause has a registry entry of its own, so that a concurrent change of the rules cannot undo it.
  const { paused: _, ...given } = checkOptions(shape, change)
  const checked = Object.entries(given).filter(([, value]) => value !== undefined)
  if (checked.length === 0) return undefined
  const { deadLetterExchange, deadLetterRoute, ...others }: QueueRules = Object.fromEntries(
    checked.map(([name, value]) => [name, value ?? undefined]),
  )
  if (change.deadLetterExchange === undefined && change.deadLetterRoute === undefined) return { ...rules, ...others }
  const before = deadLetterRouteOf(rules)
  const exchange = change.deadLetterExchange === undefined ? before?.exchange : deadLetterExchange
  if (exchange === undefined && deadLetterRoute !== undefined)
    throw invalidOption('deadLetterRoute', 'is given, but the queue has no `deadLetterExchange`')
  const route = change.deadLetterRoute === undefined ? before?.route : deadLetterRoute
  return {
    ...rules,
    ...others,
    deadLetter: exchange === undefined ? undefined : { exchange: parseTopic(exchange), route },
  }
}

/** Returns the rules in their public form, omitting rules that are not set. */
export function publicRulesOf(rules: Rules, paused = false): QueueRules {
  const { expiresMs, delayMs, unusedMs, autoDelete, singleActive, ignorePriority, backoffMs, backoffMaxMs } = rules
  const { exchange: deadLetterExchange, route: deadLetterRoute } = deadLetterRouteOf(rules) ?? {}
  const all = {
    expiresMs,
    delayMs,
    deadLetterExchange,
    deadLetterRoute,
    unusedMs,
    autoDelete,
    singleActive,
    ignorePriority,
    backoffMs,
    backoffMaxMs,
    paused,
  }
  return Object.fromEntries(Object.entries(all).filter(([, value]) => value !== undefined && value !== false))
}
