/** Translates errors into the Java exceptions that OpenWire carries. */
import { JmsError, type JmsReason, jmsErrorOf } from '../jms/errors.ts'
import type { Throwable } from './structures.ts'

/** The client has broken the protocol, so the connection closes. */
export class ProtocolError extends Error {}

export class RolledBackError extends Error {}

/** A producer names a temporary destination that does not exist. The error's message is the qualified name. */
export class GoneError extends Error {}

/** Version 5 of the client needs the package `javax`. Version 6 converts it to `jakarta`. */
const classNames: Readonly<Record<JmsReason, string>> = {
  forbidden: 'java.lang.SecurityException',
  'invalid-destination': 'javax.jms.InvalidDestinationException',
  'not-found': 'javax.jms.InvalidDestinationException',
  'invalid-selector': 'javax.jms.InvalidSelectorException',
  'invalid-message': 'javax.jms.MessageFormatException',
  'client-id-in-use': 'javax.jms.InvalidClientIDException',
  'in-use': 'javax.jms.JMSException',
  'illegal-state': 'javax.jms.IllegalStateException',
  limit: 'javax.jms.ResourceAllocationException',
  'unknown-outcome': 'javax.jms.JMSException',
  failed: 'javax.jms.JMSException',
}

export function throwableOf(error: unknown): Throwable {
  if (error instanceof ProtocolError) return { className: 'java.io.IOException', message: error.message }
  if (error instanceof RolledBackError)
    return { className: 'javax.jms.TransactionRolledBackException', message: error.message }
  if (error instanceof GoneError)
    return { className: 'org.apache.activemq.DestinationDoesNotExistException', message: error.message }
  const { reason, message } = jmsErrorOf(error)
  return { className: classNames[reason], message }
}

/** Returns a field that the command must have. */
export function required<T>(value: T | undefined, name: string): T {
  if (value === undefined) throw new JmsError('illegal-state', `the command has no ${name}`)
  return value
}
