/** The options of a consumer group: their defaults, validation and conflicts. */

import { z } from 'zod'
import { GrapevineError } from '../../base/errors.ts'
import { limits } from '../../base/limits.ts'
import { checkWhere } from '../../base/message/where.ts'
import type { TopicName } from '../../base/types/common.ts'
import type { GroupOptions, GroupPosition, GroupSettings, GroupType } from '../../base/types/group.ts'
import type { QueueRulesChange } from '../../base/types/queue.ts'
import { checkOptions, invalidOption } from '../../base/validate.ts'
import { shown } from '../../base/wire/given.ts'
import { groupNameMax } from '../../base/wire/topic.ts'
import { checkDeadLetter } from '../lending/settings.ts'

export const groupTypes = ['shared', 'key-shared', 'exclusive', 'failover'] as const

const position = z.union([z.enum(['earliest', 'latest']), z.date()])
const positionText = "takes 'earliest', 'latest' or a Date"

export const leaseShape = z
  .number()
  .min(limits.groupLeaseMsMin)
  .max(limits.groupLeaseMsMax)
  .describe(`takes milliseconds from ${limits.groupLeaseMsMin} to ${limits.groupLeaseMsMax}`)

export const receivesShape = z.int().min(0).max(1_000).describe('takes a whole number from 0 (no limit) to 1,000')

const shape = z.strictObject({
  type: z
    .enum(groupTypes)
    .optional()
    .describe(`takes one of ${groupTypes.join(', ')}`),
  leaseMs: leaseShape.optional().describe(leaseShape.description as string),
  maxReceives: receivesShape.optional().describe(receivesShape.description as string),
  deadLetter: z.string().optional().describe('takes the name of a topic'),
  where: z.string().optional().describe('takes a selector'),
  from: position.default('latest').describe(positionText),
})

const groupName = new RegExp(`^[A-Za-z0-9][A-Za-z0-9_-]{0,${groupNameMax - 1}}$`)

export interface CheckedGroupOptions {
  /** These two are fixed when the group is created. Undefined accepts what the group has. */
  readonly type: GroupType | undefined
  readonly where: string | undefined
  /** The other settings, as the group's queue stores them. */
  readonly asked: QueueRulesChange
  /** Where a new group starts. A function is called only when the group is new. */
  readonly from: GroupPosition | (() => Promise<GroupPosition>)
}

export function checkGroupOptions(topic: TopicName, name: string, options: GroupOptions): CheckedGroupOptions {
  if (typeof name !== 'string' || !groupName.test(name)) {
    const sentence = `is ${shown(name)}: a group name must have 1 to ${groupNameMax} characters from A-Z a-z 0-9 _ -, and start with a letter or a digit`
    throw invalidOption('name', sentence)
  }
  const { type, leaseMs: visibilityMs, maxReceives, deadLetter, from, where } = checkOptions(shape, options)
  checkDeadLetter(topic, deadLetter)
  const given = Object.entries({ visibilityMs, maxReceives, deadLetter }).filter(([, value]) => value !== undefined)
  return { type, where: checkWhere(where) && where, asked: Object.fromEntries(given), from }
}

/** Validates a position. A Date is copied, because the caller may modify it later. */
export function checkPosition(given: GroupPosition): GroupPosition {
  const { to } = checkOptions(z.strictObject({ to: position.describe(positionText) }), { to: given })
  return to instanceof Date ? new Date(to) : to
}

/**
 * After a seek to a future time, a group would skip the records that are published until then. Throws `InvalidOption`
 * for such a time, or returns `now` if the caller's clock may just be ahead.
 */
export function notInFuture<P>(to: P | Date, now: number): P | Date {
  if (!(to instanceof Date) || to.getTime() <= now) return to
  if (to.getTime() <= now + limits.clockAheadMsMax) return new Date(now)
  const problem = `is ${to.toISOString()}, which is in the future, so the group would skip new records: choose an earlier time, or 'latest'`
  throw invalidOption('to', problem)
}

/** Throws `GroupConflict` if the group has another `type` or `where` than the caller has given. */
export function checkFixed(
  place: { topic: TopicName; group: string },
  given: CheckedGroupOptions,
  has: GroupSettings,
): void {
  const names = (['type', 'where'] as const).filter((name) => given[name] !== undefined && given[name] !== has[name])
  if (names.length === 0) return
  const asked: GroupSettings = { ...has, ...Object.fromEntries(names.map((name) => [name, given[name]])) }
  const shown = (settings: GroupSettings) => names.map((name) => `${name} ${settings[name] ?? 'unset'}`).join(', ')
  const sentence = `group ${place.group} on ${place.topic} exists with ${shown(has)}, but ${shown(asked)} was requested: use the existing settings, or choose another name`
  throw new GrapevineError('GroupConflict', sentence, { ...place, has, asked })
}
