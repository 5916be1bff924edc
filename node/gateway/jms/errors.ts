/** The reasons why a JMS operation fails. Each gateway translates the reason into an error of its protocol. */

import { isError } from '../../base/errors.ts'
import type { Expected } from '../../base/tasks.ts'
import { reasonOf } from '../../base/wire/reason.ts'
import { BrokerError, brokerErrors, type Refusal } from '../../broker/errors.ts'

export type JmsReason =
  | 'forbidden'
  | 'invalid-destination'
  | 'not-found'
  | 'invalid-selector'
  | 'invalid-message'
  | 'client-id-in-use'
  /** The destination or the durable subscription has a consumer. */
  | 'in-use'
  /** The request makes no sense now, such as a durable subscription without a client id. */
  | 'illegal-state'
  /** A quota or a limit is reached, or a queue is full. */
  | 'limit'
  /** The commit may or may not have happened. */
  | 'unknown-outcome'
  | 'failed'

export class JmsError extends Error {
  readonly reason: JmsReason

  constructor(reason: JmsReason, message: string, options?: ErrorOptions) {
    super(message, options)
    this.reason = reason
  }
}

export class Unroutable extends JmsError {
  constructor() {
    super('not-found', 'no queue takes the message')
  }
}

export const jmsErrors: Expected = [...brokerErrors, (error) => error instanceof JmsError]

const refusals: Readonly<Record<Refusal, readonly [JmsReason, string]>> = {
  forbidden: ['forbidden', 'is not permitted for this user'],
  'not-found': ['not-found', 'does not exist'],
  'invalid-name': ['invalid-destination', 'has an invalid name'],
  locked: ['invalid-destination', 'belongs to another connection'],
  'in-use': ['in-use', 'still has a consumer'],
  'not-empty': ['in-use', 'is not empty'],
  'exclusive-consumer': ['in-use', 'has an exclusive consumer'],
  'internal-exchange': ['forbidden', 'is internal'],
  quota: ['limit', 'would exceed the quota of the namespace'],
}

/** Converts any error of the core. */
export function jmsErrorOf(cause: unknown): JmsError {
  if (cause instanceof JmsError) return cause
  if (cause instanceof BrokerError) {
    const [reason, sentence] = refusals[cause.refusal]
    const { kind, name, missing } = cause.subject
    const advice = missing === undefined ? '' : `: ${missing.user} needs the permission ${missing.right}`
    return new JmsError(reason, `${kind} ${name} ${sentence}${advice}`, { cause })
  }
  return new JmsError(reasonFor(cause), reasonOf(cause), { cause })
}

function reasonFor(error: unknown): JmsReason {
  if (isError(error, 'InvalidSelector')) return 'invalid-selector'
  if (isError(error, 'CommitUnknown')) return 'unknown-outcome'
  if (isError(error, 'InvalidOption') || isError(error, 'SchemaViolation')) return 'invalid-message'
  if (isError(error, 'StorageFull')) return 'limit'
  const isLimit = isError(error, 'RegistryFull') || isError(error, 'QueueFull') || isError(error, 'QueueTooLong')
  return isLimit ? 'limit' : 'failed'
}
