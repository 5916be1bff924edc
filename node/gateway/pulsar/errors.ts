/** Pulsar's error codes, and the translation of the core's errors into them. */

import { isError } from '../../base/errors.ts'
import type { Expected } from '../../base/tasks.ts'
import { BrokerError, brokerErrors } from '../../broker/errors.ts'
import { type SharingRefusal, SharingRefused } from '../../broker/log-groups.ts'
import { BlockRefused, CoordinatorRefused, TurnRefused } from '../../broker/logs.ts'

/** In the order of their numbers in the protocol. */
export const errorCodes = [
  'UnknownError',
  'MetadataError',
  'PersistenceError',
  'AuthenticationError',
  'AuthorizationError',
  'ConsumerBusy',
  'ServiceNotReady',
  'ProducerBlockedQuotaExceededError',
  'ProducerBlockedQuotaExceededException',
  'ChecksumError',
  'UnsupportedVersionError',
  'TopicNotFound',
  'SubscriptionNotFound',
  'ConsumerNotFound',
  'TooManyRequests',
  'TopicTerminatedError',
  'ProducerBusy',
  'InvalidTopicName',
  'IncompatibleSchema',
  'ConsumerAssignError',
  'TransactionCoordinatorNotFound',
  'InvalidTxnStatus',
  'NotAllowedError',
  'TransactionConflict',
  'TransactionNotFound',
  'ProducerFenced',
] as const
export type ErrorCode = (typeof errorCodes)[number]

export class PulsarError extends Error {
  readonly code: ErrorCode

  constructor(code: ErrorCode, message: string) {
    super(message)
    this.code = code
  }
}

export function fail(code: ErrorCode, message: string): never {
  throw new PulsarError(code, message)
}

/** Clients retry after `ServiceNotReady`, so that code stands for every failure that may pass. */
export function pulsarErrorOf(error: unknown): PulsarError {
  return error instanceof PulsarError ? error : new PulsarError(codeOf(error), String(Object(error).message))
}

export const pulsarErrors: Expected = [...brokerErrors, (error) => pulsarErrorOf(error).code !== 'UnknownError']

const ofSharing: Record<SharingRefusal, ErrorCode> = {
  busy: 'ConsumerBusy',
  'in-use': 'MetadataError',
  'other-mode': 'ConsumerBusy',
  'slots-taken': 'ConsumerAssignError',
  full: 'ConsumerBusy',
  'groups-full': 'NotAllowedError',
  'no-group': 'SubscriptionNotFound',
  moved: 'ServiceNotReady',
  expired: 'ServiceNotReady',
  conflict: 'TransactionConflict',
  fenced: 'ProducerFenced',
}

function codeOf(error: unknown): ErrorCode {
  if (error instanceof SharingRefused) return ofSharing[error.refusal]
  if (isError(error, 'LogTerminated')) return 'TopicTerminatedError'
  if (isError(error, 'BacklogFull')) return 'ProducerBlockedQuotaExceededException'
  if (error instanceof BrokerError) {
    if (error.refusal === 'forbidden') return 'AuthorizationError'
    return error.refusal === 'invalid-name' ? 'InvalidTopicName' : 'NotAllowedError'
  }
  if (error instanceof TurnRefused) return 'ServiceNotReady'
  if (error instanceof BlockRefused) return error.refusal === 'fenced' ? 'ProducerFenced' : 'ServiceNotReady'
  if (error instanceof CoordinatorRefused && error.refusal === 'busy') return 'ServiceNotReady'
  if (error instanceof CoordinatorRefused) return error.refusal === 'full' ? 'TooManyRequests' : 'InvalidTxnStatus'
  if (isError(error, 'NoLog')) return 'TopicNotFound'
  if (isError(error, 'InvalidOption') || isError(error, 'RegistryFull')) return 'NotAllowedError'
  return isError(error) ? 'ServiceNotReady' : 'UnknownError'
}
