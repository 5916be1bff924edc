/** Translates a request to subscribe into the options of a shared group. */

import { limits } from '../../base/limits.ts'
import type { Position, Terms } from '../../broker/log-groups.ts'
import { fail } from './errors.ts'
import { startAt } from './extents.ts'
import type { Command } from './frames.ts'
import { policiesOf } from './policies.ts'
import type { Session } from './session.ts'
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

export function termsOf(topic: Topic, request: Command<'subscribe'>, { about, client }: Session): Terms {
  const { type, name = '', priority = 0, keyShared, readsCompacted } = request
  const mode = modes[type] ?? fail('NotAllowedError', `the subscription type ${type} is unknown`)
  const isShared = mode === 'shared' || mode === 'keys'
  if (readsCompacted && (isShared || !topic.name.isPersistent))
    fail('NotAllowedError', 'readCompacted needs a persistent topic, and an exclusive or failover subscription')
  const { maxUnacked, maxConsumers } = policiesOf(topic)
  return {
    mode,
    name: name.slice(0, limits.logSubscriptionCharsMax),
    leaseMs: limits.groupLeaseMs,
    priority: mode === 'keys' ? 0 : priority,
    unackedMax: isShared ? Math.min(maxUnacked, limits.logUnackedMax) : Number.MAX_SAFE_INTEGER,
    consumersMax: Math.min(maxConsumers, limits.logGroupMembersMax),
    countsLoss: false,
    position: mode === 'failover' && topic.index >= 0 ? topic.index : undefined,
    slots:
      keyShared?.mode === sticky && (mode === 'keys' || mode === 'exclusive') ? slotsOf(keyShared.ranges) : undefined,
    isUnordered: keyShared?.isUnordered,
    about: { ...about, since: String(client.clock.now()) },
  }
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
