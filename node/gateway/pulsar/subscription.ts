/** Translates a request to subscribe into the options of a shared group. */

import { limits } from '../../base/limits.ts'
import type { Pace, Position, Terms } from '../../broker/log-groups.ts'
import { tenantOf } from '../../broker/tenancy.ts'
import { fail } from './errors.ts'
import { startAt } from './extents.ts'
import type { Command } from './frames.ts'
import { type PulsarSettings, policiesOf } from './policies.ts'
import { propertiesIn, type Session } from './session.ts'
import type { Topic } from './topics.ts'

/** In the order of their numbers in the protocol. */
const modes = ['exclusive', 'shared', 'failover', 'keys'] as const
export const subscriptionTypes = {
  exclusive: 'Exclusive',
  shared: 'Shared',
  failover: 'Failover',
  keys: 'Key_Shared',
} as const
const [earliest, sticky, slotCount] = [1, 1, 65_536]

export function termsOf(topic: Topic, request: Command<'subscribe'>, session: Session): Terms {
  const { type, name = '', priority = 0, keyShared, readsCompacted } = request
  const mode = modes[type] ?? fail('NotAllowedError', `the subscription type ${type} is unknown`)
  if (readsCompacted && (isShared(mode) || !topic.name.isPersistent))
    fail('NotAllowedError', 'readCompacted needs a persistent topic, and an exclusive or failover subscription')
  const { maxConsumers, maxSubscriptionConsumers, subscriptionTypes: allowed = [] } = policiesOf(topic)
  if (allowed.length > 0 && !allowed.includes(subscriptionTypes[mode]))
    fail('NotAllowedError', `the topic's policy does not allow the subscription type ${subscriptionTypes[mode]}`)
  requireSubscriptionName(topic, request.subscription, session)
  return {
    mode,
    name: name.slice(0, limits.logSubscriptionCharsMax),
    leaseMs: limits.groupLeaseMs,
    priority: mode === 'keys' ? 0 : priority,
    unackedMax: paceOf(topic, mode).unackedMax,
    consumersMax: Math.min(...[maxSubscriptionConsumers, maxConsumers, limits.logGroupMembersMax].filter(Boolean)),
    allConsumersMax: maxConsumers || undefined,
    countsLoss: false,
    position: mode === 'failover' && topic.index >= 0 ? topic.index : undefined,
    slots:
      keyShared?.mode === sticky && (mode === 'keys' || mode === 'exclusive') ? slotsOf(keyShared.ranges) : undefined,
    isUnordered: keyShared?.isUnordered,
    about: { ...session.about, since: String(session.client.clock.now()) },
    properties: propertiesIn(request.properties),
  }
}

export function isShared(mode: Terms['mode']): boolean {
  return mode === 'shared' || mode === 'keys'
}

/** As in Pulsar, only shared subscriptions have limits on unacknowledged messages. */
export function paceOf(topic: Topic, mode: Terms['mode']): Pace {
  const unlimited = Number.MAX_SAFE_INTEGER
  const { maxUnacked, maxSubscriptionUnacked, dispatchRate, subscriptionDispatchRate } = policiesOf(topic)
  const rates = { partitionRate: rateOf(dispatchRate), groupRate: rateOf(subscriptionDispatchRate) }
  if (!isShared(mode)) return { ...rates, unackedMax: unlimited, groupUnackedMax: unlimited }
  const unackedMax = Math.min(maxUnacked || unlimited, limits.logUnackedMax)
  return { ...rates, unackedMax, groupUnackedMax: maxSubscriptionUnacked || unlimited }
}

function rateOf(policy: PulsarSettings['dispatchRate']): Pace['groupRate'] {
  const { dispatchThrottlingRateInMsg: records = 0, dispatchThrottlingRateInByte: bytes = 0 } = policy ?? {}
  const perSecond = (limit: number) => (limit > 0 ? limit / (policy?.ratePeriodInSecond || 1) : Number.MAX_SAFE_INTEGER)
  return records > 0 || bytes > 0 ? { records: perSecond(records), bytes: perSecond(bytes) } : undefined
}

/** What the topic's policies say about a subscription that a client would create by using it. */
export function creationRulesOf(topic: Topic, isTemporary = false): { mustExist: boolean; groupsMax?: number } {
  const { autoSubscription, maxSubscriptions } = policiesOf(topic)
  const mustExist = !isTemporary && !autoSubscription.allowAutoSubscriptionCreation
  return { mustExist, ...(maxSubscriptions > 0 && { groupsMax: maxSubscriptions }) }
}

/** Throws `PulsarError` if the namespace wants the names of subscriptions to begin with the user's name. */
export function requireSubscriptionName(
  topic: Topic,
  subscription: string,
  { broker, user, isAdministrator }: Pick<Session, 'broker' | 'user' | 'isAdministrator'>,
): void {
  if (isAdministrator || policiesOf(topic).subscriptionAuthMode !== 'Prefix' || subscription.startsWith(user)) return
  if (!broker.tenancy.administeredBy(user).includes(tenantOf(topic.name.namespace)))
    fail('AuthorizationError', `the name of the subscription must begin with the name of the user, ${user}`)
}

function slotsOf(ranges: readonly { start: number; end: number }[] = []): Terms['slots'] {
  const isValid = ranges.every(({ start, end }) => start >= 0 && start <= end && end < slotCount)
  if (!isValid || ranges.length === 0 || ranges.length > limits.pulsarRangesMax)
    fail('ConsumerAssignError', `a consumer needs 1 to ${limits.pulsarRangesMax} key ranges from 0 to ${slotCount - 1}`)
  return ranges.map(({ start, end }) => [start, end + 1])
}

/** Returns where the subscription starts if it is new. */
export async function startOf(topic: Topic, request: Command<'subscribe'>, now: number): Promise<Position> {
  const { isDurable = true, start, rollbackSeconds = 0, initialPosition } = request
  if (!topic.name.isPersistent) return 'latest'
  const position = isDurable || start === undefined ? undefined : await startAt(topic, start)
  // A reader that reconnects still sends its rollback, together with the last message that it has received.
  if (rollbackSeconds > 0 && typeof position !== 'object') return { time: now - rollbackSeconds * 1_000 }
  return position ?? (initialPosition === earliest ? 'earliest' : 'latest')
}
