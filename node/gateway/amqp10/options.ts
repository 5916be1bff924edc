/** What an AMQP 1.0 client can ask for. `../jms/options.ts` has the options that it shares with ActiveMQ's clients. */
import { z } from 'zod'
import type { JmsClient } from '../jms/types.ts'
import { harmless, honoured, OptionTable, refused, unmet } from '../kit/option-table.ts'
import { AmqpError } from './errors.ts'
import { entriesIn, type Value } from './values.ts'

const headingOf = (title: string) => ({ system: 'AMQP', version: '1.0', title })
/** `composites.ts` has checked the types. */
const any = z.unknown()
const isEmpty = (map: unknown) => entriesIn(map as Value).size === 0

export const linkOptions = new OptionTable(headingOf('Links and their sources'), {
  senderSettleMode: honoured(any),
  maxMessageSize: honoured(any),
  durable: honoured(any, 'It applies to topics. Queues are always durable.'),
  dynamic: honoured(any),
  distributionMode: honoured(any),
  filter: honoured(any, 'The answer leaves out all filters but the selector and no-local.'),
  defaultOutcome: honoured(any),
  capabilities: honoured(any),
  receiverSettleMode: harmless('The peer settles each delivery that the client leaves unsettled.'),
  outcomes: harmless('The peer supports all outcomes.'),
  unsettled: harmless('The answer resumes no delivery, so the client knows that its messages come again.'),
  expiryPolicy: harmless('As in ActiveMQ, `durable` alone decides whether a subscription outlasts its link.'),
  timeout: unmet('A subscription ends with its link, or never.', (seconds) => seconds === 0),
  nodeProperties: harmless('A dynamic node ends with its link, which is the default.'),
})

export const deliveryOptions = new OptionTable(headingOf('Flows, outcomes and transactions'), {
  drain: honoured(any),
  deliveryFailed: honoured(any),
  undeliverableHere: honoured(any, 'As in ActiveMQ, the message becomes a dead letter.'),
  messageAnnotations: unmet('A modified message keeps its annotations.', isEmpty),
  txnId: unmet('A flow cannot make its deliveries part of a transaction.'),
  globalId: refused('Grapevine has no distributed transactions.'),
})

/** Throws `AmqpError` if an option is refused. */
export function checkOptions(table: OptionTable, given: object | undefined, { unmet }: Pick<JmsClient, 'unmet'>): void {
  const { name, reason } = table.problemIn({ ...given }, unmet) ?? {}
  if (name !== undefined) throw new AmqpError('amqp:not-implemented', `${name} is not supported. ${reason}`)
}
