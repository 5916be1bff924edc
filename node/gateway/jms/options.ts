/** ActiveMQ Classic's options of consumers and messages. As in ActiveMQ, other headers and properties are accepted. */
import { z } from 'zod'
import type { Scope } from '../../broker/scope.ts'
import { harmless, honoured, OptionTable, unmet } from '../kit/option-table.ts'
import { JmsError } from './errors.ts'

const headingOf = (title: string) => ({ system: 'ActiveMQ', version: '6.1', title })
const flag = z.unknown().transform((value) => String(value) === 'true')
const whole = z
  .string()
  .regex(/^-?\d{1,15}$/)
  .transform(Number)
const threading = harmless("It tunes ActiveMQ's threads or its acknowledgements.")

export const consumerOptions = new OptionTable(
  headingOf('Consumer options: `?consumer.NAME`, or in STOMP `activemq.NAME`'),
  {
    selector: honoured(z.string()),
    noLocal: honoured(flag),
    exclusive: honoured(flag),
    prefetchSize: honoured(z.unknown(), 'STOMP takes it only as a header.'),
    priority: honoured(z.unknown().transform((value) => Number(value) | 0)),
    retroactive: honoured(flag, "As with ActiveMQ's default policy, it gives a plain subscriber the retained message."),
    dispatchAsync: threading,
    optimizedAcknowledge: threading,
    noRangeAcks: threading,
    maximumPendingMessageLimit: harmless('The messages of a slow subscriber wait on disk, and none is dropped.'),
  },
)

export const messageProperties = new OptionTable(headingOf('Message properties'), {
  AMQ_SCHEDULED_DELAY: honoured(whole),
  AMQ_SCHEDULED_PERIOD: honoured(whole),
  AMQ_SCHEDULED_REPEAT: honoured(whole),
  AMQ_SCHEDULED_CRON: honoured(z.string(), 'The time zone is UTC.'),
  'ActiveMQ.Retain': honoured(flag),
  JMSXGroupID: honoured(z.string()),
  JMSXGroupSeq: harmless('A negative number does not close the group, which keeps its order.'),
  AMQ_SCHEDULER_ACTION: unmet('Manage scheduled messages with `grapevine schedule`.'),
  transformation: unmet(
    'STOMP bodies are not converted to map or object messages.',
    (value) => !/^jms-(?!byte)/.test(String(value)),
  ),
})

/** Throws `JmsError` if an option is invalid or refused. */
export function checkOptions(
  table: OptionTable,
  given: Readonly<Record<string, unknown>>,
  scope: Pick<Scope, 'unmet'>,
): void {
  const { name, reason } = table.problemIn(given, scope.unmet) ?? {}
  if (reason !== undefined) throw new JmsError('illegal-state', `${name} is not supported. ${reason}`)
  if (name !== undefined) throw new JmsError('invalid-message', `${name} must be a whole number`)
}

/** Returns the entries whose names have the prefix, without the prefix. */
export function withPrefix(prefix: string, all: Iterable<[string, string]>): Record<string, string> {
  return Object.fromEntries(
    [...all].flatMap(([name, text]) => (name.startsWith(prefix) ? [[name.slice(prefix.length), text]] : [])),
  )
}
