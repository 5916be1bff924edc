/** Describes every setting and rule that is in effect for a queue. */
import type { ComponentChildren } from 'preact'
import type { GroupSettings, QueueSummary } from '../../base/types.ts'
import type { Rules } from '../../broker/queue-catalog.ts'
import { Fact, Named } from './parts.tsx'
import { usePush } from './state.ts'
import { bytes, exactDuration, many } from './text.ts'

/**
 * Maps the label of each rule to its description. The description is false or undefined if the rule is not in effect.
 */
type Described = Record<string, ComponentChildren>

export function QueueRules({ queue: { name, settings }, rules }: { queue: QueueSummary; rules: Rules }) {
  const isPushed = usePush(name)?.push !== undefined && rules.maxReceives === undefined
  const all = {
    ...deliveryOf(settings, rules),
    ...(isPushed && { 'Delivery limit': 'The webhook retries for over a day. Setting a limit replaces that.' }),
    ...limitsOf(settings, rules),
    ...jobsOf(rules),
    ...orderOf(settings, rules),
  }
  return (
    <section>
      <h2>Rules</h2>
      <dl>
        {Object.entries(all).map(
          ([name, description]) =>
            description && (
              <Fact key={name} name={name}>
                {description}
              </Fact>
            ),
        )}
      </dl>
    </section>
  )
}

export function deliveryLimit(maxReceives: number, noun: string): string {
  if (maxReceives === 0) return `None. A ${noun} is redelivered until it is acknowledged.`
  return `A ${noun} becomes a dead letter after ${many(maxReceives, 'delivery', 'deliveries')}.`
}

/**
 * Describes what happens to a queue's dead letters. Returns undefined for the usual case, in which they are moved to
 * the queue `settings.deadLetter`.
 */
export function deadLetterRouting({ dropDead }: GroupSettings, { deadLetter }: Rules): ComponentChildren {
  if (dropDead || deadLetter === 'drop') return 'Discarded.'
  if (deadLetter === undefined) return undefined
  const { exchange, route } = deadLetter
  return (
    <>
      Published to the{' '}
      {exchange === undefined ? (
        'default exchange'
      ) : (
        <>
          exchange <Named view="exchanges" name={exchange} />
        </>
      )}{' '}
      with{' '}
      {route === undefined ? (
        'their own routing key'
      ) : (
        <>
          the routing key <code>{route}</code>
        </>
      )}
      .
    </>
  )
}

function deliveryOf(settings: GroupSettings, rules: Rules): Described {
  const { visibilityMs, maxReceives, deadLetter, keepInFlight } = settings
  const { delayMs, singleActive } = rules
  return {
    'Visibility timeout': `An unacknowledged message is redelivered after ${exactDuration(visibilityMs)}. AMQP and JMS consumers keep theirs until they disconnect.`,
    'Delivery limit': deliveryLimit(maxReceives, 'message'),
    'Dead letters': deadLetterRouting(settings, rules) ?? (
      <>
        Moved to the queue <Named view="queues" name={deadLetter} />.
      </>
    ),
    'Default delay': !!delayMs && `A message without its own delay is held back for ${exactDuration(delayMs)}.`,
    'Single active consumer': singleActive && 'Only one consumer gets messages, and the others stand by.',
    'Peer failure':
      keepInFlight && 'A message stays in flight for the whole visibility timeout, even if its peer dies.',
  }
}

function jobsOf(rules: Rules): Described {
  const { maxInFlight, maxInFlightPerTenant, maxRate, maxRatePerTenant, ratePeriodMs = 1_000, keepResultsMs } = rules
  const rate = (count: number) =>
    `At most ${many(count, 'delivery', 'deliveries')} within ${exactDuration(ratePeriodMs)}`
  const size = rules.keepResultsBytes === undefined ? '' : `, within ${bytes(rules.keepResultsBytes)}`
  return {
    'In flight': maxInFlight !== undefined && `At most ${many(maxInFlight, 'message')}`,
    'In flight for a tenant': maxInFlightPerTenant !== undefined && `At most ${many(maxInFlightPerTenant, 'message')}`,
    Rate: maxRate !== undefined && rate(maxRate),
    'Rate for a tenant': maxRatePerTenant !== undefined && rate(maxRatePerTenant),
    Results: keepResultsMs !== undefined && `Kept for ${exactDuration(keepResultsMs)}${size}`,
  }
}

function limitsOf(settings: GroupSettings, rules: Rules): Described {
  const { expiresMs, unusedMs, autoDelete } = rules
  // In `settings`, 0 means that there is no limit. In `rules`, 0 is a real limit.
  const maxLength = rules.maxLength ?? (settings.maxLength || undefined)
  const maxBytes = rules.maxBytes ?? (settings.maxBytes || undefined)
  const fate = settings.keepDropped && !settings.dropDead ? 'becomes a dead letter' : 'is discarded'
  const overflows = {
    'drop-head': `When the queue is full, the oldest message ${fate}.`,
    'reject-publish': 'When the queue is full, new messages are rejected.',
    'reject-publish-dlx': 'When the queue is full, new messages are rejected and become dead letters.',
  }
  const unless =
    expiresMs === 0 ? 'a consumer is waiting for it' : `it is delivered within ${exactDuration(expiresMs ?? 0)}`
  return {
    'Message TTL':
      expiresMs === undefined
        ? settings.keepDropped && `None. A message whose own TTL runs out ${fate}.`
        : `A message ${fate} unless ${unless}. Earlier messages keep the TTL that they were sent with.`,
    'Maximum length': maxLength !== undefined && many(maxLength, 'waiting message'),
    'Maximum size': maxBytes !== undefined && `${bytes(maxBytes)} of waiting messages`,
    Overflow: (maxLength ?? maxBytes) !== undefined && overflows[rules.overflow ?? settings.overflow ?? 'drop-head'],
    'Queue TTL': unusedMs !== undefined && `The queue is deleted after ${exactDuration(unusedMs)} without use.`,
    'Auto-delete': autoDelete && 'The queue is deleted when its last consumer leaves.',
  }
}

function orderOf({ type, strictPriority, keepPlace }: GroupSettings, { maxPriority }: Rules): Described {
  const range = maxPriority === undefined ? '' : ` Priorities range from 0 to ${maxPriority}.`
  return {
    FIFO: type === 'key-shared' && 'The messages of a message group are delivered in order.',
    'Strict priority': strictPriority && `Higher priorities are always delivered first.${range}`,
    Requeueing: keepPlace && 'A requeued message returns to its original position.',
  }
}
