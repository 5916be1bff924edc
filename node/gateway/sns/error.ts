/** The errors of SNS. The codes, the HTTP statuses and the messages that applications compare match those of AWS. */
import { isError } from '../../base/errors.ts'
import { BrokerError } from '../../broker/errors.ts'
import { sqsErrorOf } from '../sqs/error.ts'

const statuses = {
  AuthorizationError: 403,
  BatchEntryIdsNotDistinct: 400,
  BatchRequestTooLong: 400,
  EmptyBatchRequest: 400,
  FilterPolicyLimitExceeded: 403,
  InternalError: 500,
  InvalidAction: 400,
  InvalidBatchEntryId: 400,
  InvalidParameter: 400,
  NotFound: 404,
  ParameterValueInvalid: 400,
  ResourceNotFound: 404,
  SubscriptionLimitExceeded: 403,
  TagLimitExceeded: 400,
  TooManyEntriesInBatchRequest: 400,
  TopicLimitExceeded: 403,
  ValidationError: 400,
} as const

type Code = keyof typeof statuses

export class SnsError extends Error {
  readonly code: Code
  readonly status: number

  constructor(code: Code, message: string, cause?: unknown) {
    super(message.slice(0, 1_000), { cause })
    this.code = code
    this.status = statuses[code]
  }
}

const invalidPrefix = 'Invalid parameter: '

export function invalid(what: string): SnsError {
  return new SnsError('InvalidParameter', `${invalidPrefix}${what}`)
}

export function noTopic(): SnsError {
  return new SnsError('NotFound', 'Topic does not exist')
}

/** Runs a check of the parameter `Attributes`, and names that parameter in the check's error. */
export function inAttributes<T>(check: () => T): T {
  try {
    return check()
  } catch (error) {
    if (!(error instanceof SnsError) || error.code !== 'InvalidParameter') throw error
    throw invalid(`Attributes Reason: ${error.message.slice(invalidPrefix.length)}`)
  }
}

/** Translates an error of the core or of a queue. An error that may pass gets status 500, so that SDKs retry. */
export function snsErrorOf(error: unknown, whenFull: Code = 'InvalidParameter'): SnsError {
  if (error instanceof SnsError) return error
  if (isError(error, 'NoExchange')) return noTopic()
  if (isError(error, 'RegistryFull')) return new SnsError(whenFull, error.message, error)
  if (error instanceof BrokerError && error.refusal === 'not-found') return noTopic()
  if (error instanceof BrokerError && error.refusal === 'forbidden') {
    const sentence = `The user is not authorized to perform this action on resource: ${error.subject.name}`
    return new SnsError('AuthorizationError', sentence, error)
  }
  const { message, isOfSender } = sqsErrorOf(error)
  return new SnsError(isOfSender ? 'InvalidParameter' : 'InternalError', message, error)
}
