/** AMQP errors, which have a reply code and a text. Some codes close the channel, and the rest close the connection. */

import { isError } from '../../base/errors.ts'
import { BrokerError } from '../../broker/errors.ts'
import { replyCodes } from './methods.ts'

export type ReplyCode = keyof typeof replyCodes

const ofChannels: ReadonlySet<ReplyCode> = new Set([
  'CONTENT_TOO_LARGE',
  'NO_ROUTE',
  'NO_CONSUMERS',
  'ACCESS_REFUSED',
  'NOT_FOUND',
  'RESOURCE_LOCKED',
  'PRECONDITION_FAILED',
])

export class AmqpError extends Error {
  readonly code: ReplyCode
  readonly closes: 'channel' | 'connection'

  constructor(code: ReplyCode, message: string, closes?: AmqpError['closes']) {
    super(message)
    this.code = code
    this.closes = closes ?? (ofChannels.has(code) ? 'channel' : 'connection')
  }

  get replyCode(): number {
    return replyCodes[this.code]
  }

  /** The error text in RabbitMQ's format. The format matters, because applications match this text against patterns. */
  get replyText(): string {
    return `${this.code} - ${this.message}`
  }
}

export function amqpErrorOf(error: unknown): AmqpError {
  if (error instanceof AmqpError) return error
  if (error instanceof BrokerError) return refusalOf(error)
  const message = error instanceof Error ? error.message : String(error)
  if (isError(error, 'InvalidOption') || isError(error, 'InvalidTopic') || isError(error, 'GroupConflict'))
    return new AmqpError('PRECONDITION_FAILED', message)
  if (isError(error, 'RegistryFull') || isError(error, 'QueueTooLong') || isError(error, 'TransactionAborted'))
    return new AmqpError('PRECONDITION_FAILED', message)
  if (isError(error, 'SchemaViolation') || isError(error, 'RecordTooLarge'))
    return new AmqpError('PRECONDITION_FAILED', message)
  // RabbitMQ also replies with NOT_FOUND while the node that hosts a queue is down.
  if (isError(error, 'RequestTimeout') || isError(error, 'NoExchange')) return new AmqpError('NOT_FOUND', message)
  if (isError(error, 'PeerClosed')) return new AmqpError('CONNECTION_FORCED', 'the peer is closed')
  return new AmqpError('INTERNAL_ERROR', message)
}

function refusalOf({ refusal, subject: { kind, name, namespace, missing } }: BrokerError): AmqpError {
  const what = `${kind} '${name}' in vhost '${namespace}'`
  switch (refusal) {
    case 'forbidden':
      if (missing !== undefined)
        return new AmqpError('ACCESS_REFUSED', `${missing.right} access to ${what} refused for user '${missing.user}'`)
      return kind === 'namespace'
        ? new AmqpError('NOT_ALLOWED', `access to vhost '${namespace}' refused`)
        : new AmqpError('ACCESS_REFUSED', `access to ${what} refused`)
    case 'not-found':
      return new AmqpError('NOT_FOUND', `no ${what}`)
    case 'invalid-name':
      return new AmqpError('PRECONDITION_FAILED', `the name ${JSON.stringify(name)} is too long or empty`)
    case 'locked':
      return lockedError(name)
    case 'in-use':
      return new AmqpError('PRECONDITION_FAILED', `${what} in use`)
    case 'not-empty':
      return new AmqpError('PRECONDITION_FAILED', `${what} not empty`)
    case 'exclusive-consumer':
      return new AmqpError('ACCESS_REFUSED', `${what} in exclusive use`)
    case 'internal-exchange':
      return new AmqpError('ACCESS_REFUSED', `cannot publish to internal ${what}`)
    case 'quota':
      if (kind === 'storage') return new AmqpError('PRECONDITION_FAILED', `the storage quota of '${name}' is reached`)
      return kind === 'namespace'
        ? new AmqpError('NOT_ALLOWED', `access to vhost '${namespace}' refused: connection limit is reached`)
        : new AmqpError('PRECONDITION_FAILED', `cannot declare ${what}: queue limit is reached`)
    default:
      return refusal satisfies never
  }
}

export function lockedError(queue: string): AmqpError {
  const sentence = `cannot obtain exclusive access to locked queue '${queue}': it belongs to another connection`
  return new AmqpError('RESOURCE_LOCKED', sentence)
}

/**
 * Runs `act`, and resolves with undefined if `act` fails because a queue or exchange does not exist. As in RabbitMQ,
 * deleting or unbinding something that does not exist succeeds.
 */
export async function unlessMissing<T>(act: () => Promise<T>): Promise<T | undefined> {
  try {
    return await act()
  } catch (error) {
    const isMissing =
      error instanceof BrokerError
        ? error.refusal === 'not-found'
        : error instanceof AmqpError && error.code === 'NOT_FOUND'
    if (isMissing) return undefined
    throw error
  }
}
