/** Validates the options of groups on logs. */

import { z } from 'zod'
import { limits } from '../../base/limits.ts'
import type { LogGroupOptions, StartPosition, TopicName } from '../../base/types.ts'
import { checkOptions, invalidOption } from '../../base/validate.ts'
import { shown } from '../../base/wire/given.ts'
import { groupNameMax } from '../../base/wire/topic.ts'
import { leaseShape, receivesShape } from '../group/settings.ts'
import { checkDeadLetter } from '../lending/settings.ts'
import { sharePrefix } from '../log-progress/members.ts'

const position = z.union([z.enum(['earliest', 'latest']), z.date()])

const shape = z.strictObject({
  leaseMs: leaseShape.default(limits.groupLeaseMs).describe(leaseShape.description as string),
  maxReceives: receivesShape.default(limits.queueReceives).describe(receivesShape.description as string),
  deadLetter: z.string().optional().describe('takes the name of a topic'),
  mode: z
    .enum(['partitions', 'shared', 'keys', 'exclusive', 'failover'])
    .default('partitions')
    .describe('takes partitions, shared, keys, exclusive or failover'),
  from: position.default('latest').describe("takes 'earliest', 'latest' or a Date"),
})

const seekShape = z.strictObject({
  to: z.union([position, z.int().min(0)]).describe("takes 'earliest', 'latest', a Date or an offset from 0"),
  partition: z.int().min(0).optional().describe('takes the number of a partition, from 0'),
})

export type CheckedLogGroupOptions = Required<Omit<LogGroupOptions, 'deadLetter'>> & { readonly deadLetter: TopicName }

/** The prefix of the groups of Kafka clients. No other group has it, because a colon is not allowed in a name. */
export const coordinatedPrefix = 'kafka:'

const groupName = new RegExp(`^[A-Za-z0-9][A-Za-z0-9_-]{0,${groupNameMax - 1}}$`)

/** The prefix of a Pulsar subscription whose name is not a valid group name. */
const subscriptionPrefix = 'pulsar:'

/** Returns the name of the group that stores a Pulsar subscription. Throws `InvalidOption`. */
export function groupNameOf(subscription: string): string {
  if (subscription === '' || subscription.length > limits.logSubscriptionCharsMax)
    throw invalidOption('subscription', `must have 1 to ${limits.logSubscriptionCharsMax} characters`)
  return groupName.test(subscription) ? subscription : subscriptionPrefix + subscription
}

export function subscriptionNameOf(group: string): string {
  return group.startsWith(subscriptionPrefix) ? group.slice(subscriptionPrefix.length) : group
}

/** Throws `InvalidOption`. */
export function checkLogGroupOptions(log: TopicName, name: string, options: LogGroupOptions): CheckedLogGroupOptions {
  if (typeof name !== 'string' || !(isOfKafka(name) || isOwnOrSubscription(name))) {
    const sentence = `is ${shown(name)}: a group name must have 1 to ${groupNameMax} characters from A-Z a-z 0-9 _ -, and start with a letter or a digit`
    throw invalidOption('name', sentence)
  }
  const { deadLetter, ...checked } = checkOptions(shape, options)
  return { ...checked, deadLetter: checkDeadLetter(log, deadLetter) }
}

/** Throws `InvalidOption`. */
export function checkSeek(to: StartPosition, options: { partition?: number }): z.output<typeof seekShape> {
  return checkOptions(seekShape, { ...options, to })
}

export function isOfKafka(name: string): boolean {
  return name.startsWith(coordinatedPrefix) || name.startsWith(sharePrefix)
}

function isOwnOrSubscription(name: string): boolean {
  const { length } = subscriptionNameOf(name)
  return length > 0 && length <= limits.logSubscriptionCharsMax && groupNameOf(subscriptionNameOf(name)) === name
}
