/** Errors of AMQP: a reply code, and a text for people. Some codes close the channel, others the connection. */
import { isError } from '../../errors.ts'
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

  /** As RabbitMQ writes it, since programs look for it. */
  get replyText(): string {
    return `${this.code} - ${this.message}`
  }
}

export function amqpErrorOf(error: unknown): AmqpError {
  if (error instanceof AmqpError) return error
  const message = error instanceof Error ? error.message : String(error)
  if (isError(error, 'InvalidOption') || isError(error, 'InvalidTopic') || isError(error, 'GroupConflict'))
    return new AmqpError('PRECONDITION_FAILED', message)
  if (isError(error, 'RegistryFull')) return new AmqpError('PRECONDITION_FAILED', message)
  if (isError(error, 'PeerClosed')) return new AmqpError('CONNECTION_FORCED', 'the peer is closed')
  return new AmqpError('INTERNAL_ERROR', message)
}

/** As in RabbitMQ, what is gone already counts as deleted or unbound: then this resolves with undefined. */
export async function unlessMissing<T>(act: () => Promise<T>): Promise<T | undefined> {
  try {
    return await act()
  } catch (error) {
    if (error instanceof AmqpError && error.code === 'NOT_FOUND') return undefined
    throw error
  }
}
