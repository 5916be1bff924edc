/**
 * Defines the rules of a queue, such as the time to live and the length limit. The same rules apply to durable and
 * temporary queues.
 */

import { z } from 'zod'
import { limits } from '../../base/limits.ts'
import type { Random } from '../../base/ports.ts'
import type { GroupSettings } from '../../base/types/group.ts'
import type { TopicName } from '../../base/types.ts'
import { forwardingQueue, namespaceOf, storedNameOf } from '../../base/wire/namespace.ts'
import { isTopicName } from '../../base/wire/topic.ts'
import type { QueueKind, QueueLog } from './catalog.ts'
import type { RequestedAttributes } from './headers.ts'
import { storedRetention } from './retention.ts'

const count = z.int().min(0).optional()
const flag = z.boolean().optional()

export const storedRules = z.object({
  /** The queue's real name, if the queue is stored under a hash of that name. */
  name: z.string().optional(),
  /** These are described in `QueueRules`. */
  fifo: flag,
  visibilityMs: z.number().min(limits.queueVisibilityMsMin).max(limits.groupExtendMsMax).optional(),
  keepInFlight: flag,
  keepDropped: flag,
  strictPriority: flag,
  paused: flag,
  /** The time to live of a message. With 0, a message is delivered only if a consumer is ready for it. */
  expiresMs: count,
  /** The retention period that SQS has set together with `expiresMs`. It also applies to the waiting messages. */
  retention: storedRetention.optional(),
  /** The default delay, for messages that set no delay of their own. */
  delayMs: count,
  /**
   * `maxLength` limits the number of ready messages, and `maxBytes` limits the total size of their values. Neither
   * limit includes messages in flight.
   */
  maxLength: count,
  maxBytes: count,
  /**
   * What happens when the queue is full, as in RabbitMQ's `x-overflow`. The default is `drop-head`. With
   * `reject-publish-dlx`, the rejected message is also dead-lettered.
   */
  overflow: z.enum(['drop-head', 'reject-publish', 'reject-publish-dlx']).optional(),
  /** The highest priority. If set, the queue delivers strictly by priority, from this value down to 0. */
  maxPriority: z.int().min(0).max(limits.queueLevelMax).optional(),
  /** A message is dead-lettered after this many deliveries. 0 means no limit. */
  maxReceives: count,
  /** Set if `maxReceives` is only the protocol's default, which a policy may also raise. */
  hasDefaultReceives: flag,
  /** If true, a requeued message goes back to its original position instead of to the end of the queue. */
  keepPlace: flag,
  /**
   * The destination of dead letters.
   * - `exchange` is the internal name of an exchange. If it is omitted, the routing key is used as the name of a queue.
   * - `route` is the routing key. If it is omitted, each message keeps its own routing key.
   * - `onlyPersistent` drops the messages that a JMS client has sent as non-persistent, as ActiveMQ does.
   */
  deadLetter: z
    .union([
      z.literal('drop'),
      z.object({ exchange: z.string().optional(), route: z.string().optional(), onlyPersistent: flag }),
    ])
    .optional(),
  /**
   * The topic name of the dead-letter queue, if an application or an SQS client has set one. If the rule `deadLetter`
   * is also set, that rule takes precedence.
   */
  deadLetterQueue: z.string().refine(isTopicName).optional(),
  /** The queue is deleted when no peer has used it for this long. */
  unusedMs: z.int().positive().optional(),
  /** If true, the queue is deleted when its last consumer leaves. */
  autoDelete: flag,
  /** If true, only one consumer in the whole cluster receives messages. The other consumers stand by. */
  singleActive: flag,
  /** If true, a dead letter stays in its queue until a destination has taken it. */
  keepsDeadLetters: flag,
  /** If true, as in RabbitMQ's quorum queues, a sender's priority counts only as normal or as high, from 5. */
  hasTwoPriorities: flag,
  /** If true, the queue lends no messages. Consumers read its log by offset, and only its limits remove them. */
  isStream: flag,
  /** If true, all messages get the default priority. */
  ignorePriority: flag,
  /** Set for a queue from a file of definitions. A client's declaration can add rules, but cannot change any. */
  locked: flag,
  /** See `QueueRules.backoffMs`. */
  backoffMs: count,
  backoffMaxMs: count,
  /** These are described in `QueueRules`. */
  keepResultsMs: z.int().positive().optional(),
  keepResultsBytes: z.int().positive().optional(),
  maxInFlight: z.int().positive().optional(),
  maxInFlightPerTenant: z.int().positive().optional(),
  maxRate: z.int().positive().optional(),
  maxRatePerTenant: z.int().positive().optional(),
  ratePeriodMs: z.int().positive().optional(),
})
export interface Rules extends Readonly<z.infer<typeof storedRules>> {}
export type DeadLetterRoute = Exclude<Rules['deadLetter'], 'drop' | undefined>

export const noRules: Rules = {}

export function deadLetterRouteOf({ deadLetter }: Rules): DeadLetterRoute | undefined {
  return typeof deadLetter === 'object' ? deadLetter : undefined
}

export function isRefusing({ overflow = 'drop-head' }: Rules): boolean {
  return overflow !== 'drop-head'
}

/** Whether the message must be delivered immediately or not at all, because a time to live or length limit is 0. */
export function isImmediate(rules: Rules, expiresMs: number | undefined): boolean {
  return (expiresMs === 0 && !rules.isStream) || rules.expiresMs === 0 || hasNoRoom(rules)
}

export function hasNoRoom({ maxLength, maxBytes }: Rules): boolean {
  return maxLength === 0 || maxBytes === 0
}

/** Returns the delay after the failure of a delivery attempt. */
export function backoffMsOf({ backoffMs, backoffMaxMs }: Rules, attempt: number, random: Random): number {
  if (!backoffMs) return 0
  const fullMs = Math.min(backoffMs * 2 ** (attempt - 1), backoffMaxMs ?? Math.max(backoffMs, limits.queueBackoffMsMax))
  return Math.ceil((fullMs * (1 + random.float())) / 2)
}

export interface Wishes extends RequestedAttributes {
  /** The priority that the sender requested. Only a queue with `maxPriority` or `hasTwoPriorities` uses it. */
  rank?: number | undefined
}

/** Combines the sender's options with the rules of a durable queue. Returns the message's resulting attributes. */
export function applyRules(rules: Rules, given: Wishes): RequestedAttributes {
  const requested = rules.isStream ? { ...given, expiresMs: undefined } : given
  const { rank, delayMs = rules.delayMs ?? 0 } = requested
  // A stream's messages store no expiry, because its leader derives that from the present rules.
  const ruledMs = rules.isStream ? undefined : rules.expiresMs
  const lifeMs = Math.min(requested.expiresMs ?? Number.POSITIVE_INFINITY, ruledMs ?? Number.POSITIVE_INFINITY)
  // A message that must be delivered immediately still gets a short time to live, because it needs time to reach a
  // consumer on another peer.
  const expiresMs = isImmediate(rules, requested.expiresMs)
    ? Math.min(lifeMs || Infinity, limits.queueImmediateMs)
    : lifeMs
  const ownMs = isImmediate(rules, requested.expiresMs)
    ? expiresMs
    : Math.min(requested.expiresMs ?? Infinity, rules.retention?.policyMs ?? Infinity)
  const since = rules.expiresMs === undefined ? undefined : rules.retention?.since
  return {
    ...requested,
    ...(since !== undefined && { retained: { since, ms: expiresMs, ownMs: ownMs === Infinity ? undefined : ownMs } }),
    delayMs,
    expiresMs: expiresMs === Number.POSITIVE_INFINITY ? undefined : expiresMs,
    ...(rules.hasTwoPriorities && (rank ?? 0) > limits.queuePriority && { priority: limits.queuePriority + 1 }),
    ...(rank !== undefined && rules.maxPriority !== undefined && priorityOf(rank, rules.maxPriority)),
    // The level decides the order, so a consumer still sees the priority that the sender gave.
    ...(rules.ignorePriority && { level: limits.queuePriority }),
  }
}

/**
 * Converts the requested priority `rank` into message attributes. The attribute `priority` has ten possible values. A
 * queue with more than ten priorities therefore stores the exact value in a second attribute, `level`. In that case,
 * `priority` is scaled down to fit.
 */
function priorityOf(rank: number, highest: number): Pick<RequestedAttributes, 'priority' | 'level'> {
  const level = Math.min(rank, highest)
  if (highest <= limits.queuePriorityMax) return { priority: level }
  return { priority: Math.floor((level * limits.queuePriorityMax) / highest), level }
}

/**
 * If the `deadLetter` rule has a routing key but no exchange, the routing key is the name of a queue. Returns that
 * queue, or undefined in all other cases.
 */
export function deadLetterQueueOf(queue: TopicName, rules: Rules): TopicName | undefined {
  const { exchange, route } = deadLetterRouteOf(rules) ?? {}
  return exchange === undefined && route !== undefined ? storedNameOf(namespaceOf(queue), route) : undefined
}

export type RulesReader = (queue: TopicName, settings: string) => Rules

/** Gives rules to the queues that have only a protocol's settings. */
export interface RuleDeriver {
  addReader(protocol: string, reader: RulesReader): void
  onSetting(queue: TopicName, about: string): void
  /** Resolves when the queue has its rules. */
  derive(queue: TopicName): Promise<void>
}

/**
 * Returns the settings of a queue or group, with the defaults. `rulesOf` returns the rules of any queue, or undefined
 * if no durable queue has that name.
 */
export function settingsOf(
  { name: queue, isFifo = false, group }: Pick<QueueLog, 'name'> & Partial<QueueKind>,
  rulesOf: (queue: TopicName) => Rules | undefined,
): GroupSettings {
  const rules = rulesOf(queue) ?? noRules
  const { fifo = isFifo, visibilityMs = limits.queueVisibilityMs, maxReceives = limits.queueReceives } = rules
  const { keepPlace, keepInFlight, keepDropped, strictPriority, maxLength, maxBytes, maxPriority, deadLetter } = rules
  const given = Object.entries({
    where: group?.where,
    keepPlace,
    keepInFlight,
    keepDropped,
    strictPriority,
    maxLength,
    maxBytes,
    keepResultsMs: rules.keepResultsMs,
  })
  // If the usual name would be too long, the dead letters go to the forwarding queue.
  const usual = `${group?.topic ?? queue}.dead`
  const target = deadLetterQueueOf(queue, rules)
  // The settings name the real destination only if none of that queue's rules would affect a dead letter.
  const destination = target !== undefined && target !== queue && isPlain(rulesOf(target)) ? target : forwardingQueue
  return {
    type: group?.type ?? (fifo ? 'key-shared' : 'shared'),
    leaseMs: visibilityMs,
    visibilityMs,
    maxReceives,
    deadLetter: rules.deadLetterQueue ?? (isTopicName(usual) ? usual : forwardingQueue),
    ...Object.fromEntries(given.filter(([, value]) => value !== undefined)),
    ...(isRefusing(rules) && { overflow: 'reject-publish' }),
    ...(maxPriority !== undefined && { strictPriority: true }),
    ...(deadLetter === 'drop' && { dropDead: true }),
    ...(typeof deadLetter === 'object' && { dropDead: false, keepDropped: true, deadLetter: destination }),
  }
}

function isPlain(rules: Rules | undefined): boolean {
  return rules !== undefined && (rules.expiresMs ?? rules.maxPriority ?? deadLetterRouteOf(rules)) === undefined
}
