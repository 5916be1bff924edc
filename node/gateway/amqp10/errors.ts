/** The error conditions of AMQP 1.0, and their mapping from the errors of the JMS layer. */
import { type JmsReason, jmsErrorOf } from '../jms/errors.ts'

export class AmqpError extends Error {
  /** A symbol such as `amqp:not-found`. */
  readonly condition: string

  constructor(condition: string, message: string, options?: ErrorOptions) {
    super(message, options)
    this.condition = condition
  }
}

export function decodeError(sentence: string): AmqpError {
  return new AmqpError('amqp:decode-error', sentence)
}

const conditions: Readonly<Record<JmsReason, string>> = {
  forbidden: 'amqp:unauthorized-access',
  'invalid-destination': 'amqp:not-found',
  'not-found': 'amqp:not-found',
  'invalid-selector': 'amqp:invalid-field',
  'invalid-message': 'amqp:invalid-field',
  'client-id-in-use': 'amqp:resource-locked',
  'in-use': 'amqp:resource-locked',
  'illegal-state': 'amqp:illegal-state',
  limit: 'amqp:resource-limit-exceeded',
  'unknown-outcome': 'amqp:internal-error',
  failed: 'amqp:internal-error',
}

export function amqpErrorOf(cause: unknown): AmqpError {
  if (cause instanceof AmqpError) return cause
  const { reason, message } = jmsErrorOf(cause)
  return new AmqpError(conditions[reason], message, { cause })
}
