/** The errors of SQS. Each has a name in the JSON protocol, a code in the Query protocol, and an HTTP status. */

import { isError } from '../../base/errors.ts'
import { BrokerError } from '../../broker/errors.ts'

const service = 'AWS.SimpleQueueService.'

/** The SQS errors, keyed by their names in the JSON protocol. The codes and HTTP statuses match those of AWS. */
const kinds = {
  BatchEntryIdsNotDistinct: { code: `${service}BatchEntryIdsNotDistinct`, status: 400 },
  BatchRequestTooLong: { code: `${service}BatchRequestTooLong`, status: 400 },
  /** Used only as the failure reason of a message move task. */
  CouldNotDetermineMessageSource: { code: 'CouldNotDetermineMessageSource', status: 400 },
  EmptyBatchRequest: { code: `${service}EmptyBatchRequest`, status: 400 },
  InvalidAttributeName: { code: 'InvalidAttributeName', status: 400 },
  InvalidAttributeValue: { code: 'InvalidAttributeValue', status: 400 },
  InvalidBatchEntryId: { code: `${service}InvalidBatchEntryId`, status: 400 },
  InvalidMessageContents: { code: 'InvalidMessageContents', status: 400 },
  MessageNotInflight: { code: `${service}MessageNotInflight`, status: 400 },
  OverLimit: { code: 'OverLimit', status: 403 },
  QueueDoesNotExist: { code: `${service}NonExistentQueue`, status: 400 },
  QueueNameExists: { code: 'QueueAlreadyExists', status: 400 },
  ReceiptHandleIsInvalid: { code: 'ReceiptHandleIsInvalid', status: 400 },
  ResourceNotFoundException: { code: 'ResourceNotFoundException', status: 404 },
  TooManyEntriesInBatchRequest: { code: `${service}TooManyEntriesInBatchRequest`, status: 400 },
  UnsupportedOperation: { code: `${service}UnsupportedOperation`, status: 400 },
  // The following errors are common to all AWS services, and the SDKs have no classes for them.
  AccessDeniedException: { code: 'AccessDenied', status: 403 },
  IncompleteSignatureException: { code: 'IncompleteSignature', status: 400 },
  InternalFailure: { code: 'InternalFailure', status: 500 },
  InvalidParameterValueException: { code: 'InvalidParameterValue', status: 400 },
  InvalidSignatureException: { code: 'SignatureDoesNotMatch', status: 403 },
  MissingAction: { code: 'MissingAction', status: 404 },
  MissingAuthenticationTokenException: { code: 'MissingAuthenticationToken', status: 403 },
  MissingRequiredParameterException: { code: 'MissingParameter', status: 400 },
  RequestEntityTooLarge: { code: 'RequestEntityTooLarge', status: 413 },
  SerializationException: { code: 'MalformedInput', status: 400 },
  ServiceUnavailable: { code: 'ServiceUnavailable', status: 503 },
  UnknownOperationException: { code: 'InvalidAction', status: 400 },
  UnrecognizedClientException: { code: 'InvalidClientTokenId', status: 403 },
} as const

type Kind = keyof typeof kinds

export class SqsError extends Error {
  readonly kind: Kind
  readonly code: string
  readonly status: number

  constructor(kind: Kind, message: string, cause?: unknown) {
    super(message, { cause })
    this.kind = kind
    this.code = kinds[kind].code
    this.status = kinds[kind].status
  }

  /** True if the client caused the error, and false if the server did. */
  get isOfSender(): boolean {
    return this.status < 500
  }
}

export function missing(parameter: string): SqsError {
  return new SqsError('MissingRequiredParameterException', `The request must contain the parameter ${parameter}.`)
}

export function invalid(parameter: string, value: unknown, reason: string): SqsError {
  const shown = typeof value === 'string' ? value.slice(0, 300) : JSON.stringify(value)?.slice(0, 300)
  const message = `Value ${shown} for parameter ${parameter} is invalid. Reason: ${reason}`
  return new SqsError('InvalidParameterValueException', message)
}

export function unknownAction(action: string): SqsError {
  return new SqsError('UnknownOperationException', `The action ${action.slice(0, 100)} is not valid for this endpoint.`)
}

export function isNoQueue(error: unknown): boolean {
  return sqsErrorOf(error).kind === 'QueueDoesNotExist'
}

export function noQueue(): SqsError {
  return new SqsError('QueueDoesNotExist', 'The specified queue does not exist.')
}

/**
 * Translates an error of the core into an SQS error. An error with no SQS equivalent gets a 5xx status, so that SDKs
 * retry the request.
 */
export function sqsErrorOf(error: unknown): SqsError {
  if (error instanceof SqsError) return error
  if (error instanceof BrokerError && error.subject.kind === 'storage')
    return new SqsError('OverLimit', 'The account has reached its quota of storage.', error)
  if (error instanceof BrokerError && error.refusal === 'quota')
    return new SqsError('OverLimit', 'The account has reached its quota of queues.', error)
  if (!isError(error))
    return new SqsError('InternalFailure', `The request failed with an internal error: ${error}`, error)
  if (error.code === 'TopicDeleted' || error.code === 'GroupDeleted') return noQueue()
  if (error.code === 'RecordTooLarge' || error.code === 'InvalidOption' || error.code === 'InvalidTopic')
    return new SqsError('InvalidParameterValueException', error.message, error)
  if (error.code === 'SchemaViolation') return new SqsError('InvalidMessageContents', error.message, error)
  if (error.code === 'RegistryFull') return new SqsError('OverLimit', error.message, error)
  return new SqsError('ServiceUnavailable', error.message, error)
}
