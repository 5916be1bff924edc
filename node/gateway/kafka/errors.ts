/** Kafka's error codes, and the translation of the core's errors into them. */

import { type ErrorCode, isError } from '../../base/errors.ts'
import { BlockCorrupt } from '../../base/wire/block.ts'
import { BlockTooLarge } from '../../base/wire/block-compression.ts'
import { WireError } from '../../base/wire/error.ts'
import { BrokerError } from '../../broker/errors.ts'
import { SharingRefused } from '../../broker/log-groups.ts'
import {
  type BlockRefusal,
  BlockRefused,
  type CoordinatorRefusal,
  CoordinatorRefused,
  TurnRefused,
} from '../../broker/logs.ts'

export const codes = {
  UNKNOWN_SERVER_ERROR: -1,
  OFFSET_OUT_OF_RANGE: 1,
  CORRUPT_MESSAGE: 2,
  UNKNOWN_TOPIC_OR_PARTITION: 3,
  LEADER_NOT_AVAILABLE: 5,
  NOT_LEADER_OR_FOLLOWER: 6,
  REQUEST_TIMED_OUT: 7,
  REPLICA_NOT_AVAILABLE: 9,
  MESSAGE_TOO_LARGE: 10,
  OFFSET_METADATA_TOO_LARGE: 12,
  COORDINATOR_NOT_AVAILABLE: 15,
  INVALID_TOPIC_EXCEPTION: 17,
  NOT_ENOUGH_REPLICAS: 19,
  NOT_ENOUGH_REPLICAS_AFTER_APPEND: 20,
  INVALID_REQUIRED_ACKS: 21,
  ILLEGAL_GENERATION: 22,
  INCONSISTENT_GROUP_PROTOCOL: 23,
  INVALID_GROUP_ID: 24,
  UNKNOWN_MEMBER_ID: 25,
  INVALID_SESSION_TIMEOUT: 26,
  REBALANCE_IN_PROGRESS: 27,
  TOPIC_AUTHORIZATION_FAILED: 29,
  GROUP_AUTHORIZATION_FAILED: 30,
  CLUSTER_AUTHORIZATION_FAILED: 31,
  INVALID_TIMESTAMP: 32,
  UNSUPPORTED_SASL_MECHANISM: 33,
  ILLEGAL_SASL_STATE: 34,
  UNSUPPORTED_VERSION: 35,
  TOPIC_ALREADY_EXISTS: 36,
  INVALID_PARTITIONS: 37,
  INVALID_REPLICATION_FACTOR: 38,
  INVALID_REPLICA_ASSIGNMENT: 39,
  INVALID_CONFIG: 40,
  INVALID_REQUEST: 42,
  POLICY_VIOLATION: 44,
  OUT_OF_ORDER_SEQUENCE_NUMBER: 45,
  INVALID_PRODUCER_EPOCH: 47,
  INVALID_TXN_STATE: 48,
  INVALID_PRODUCER_ID_MAPPING: 49,
  INVALID_TRANSACTION_TIMEOUT: 50,
  CONCURRENT_TRANSACTIONS: 51,
  TRANSACTIONAL_ID_AUTHORIZATION_FAILED: 53,
  OPERATION_NOT_ATTEMPTED: 55,
  KAFKA_STORAGE_ERROR: 56,
  LOG_DIR_NOT_FOUND: 57,
  SASL_AUTHENTICATION_FAILED: 58,
  DELEGATION_TOKEN_AUTH_DISABLED: 61,
  DELEGATION_TOKEN_REQUEST_NOT_ALLOWED: 64,
  NON_EMPTY_GROUP: 68,
  GROUP_ID_NOT_FOUND: 69,
  FETCH_SESSION_ID_NOT_FOUND: 70,
  UNSUPPORTED_COMPRESSION_TYPE: 76,
  MEMBER_ID_REQUIRED: 79,
  GROUP_MAX_SIZE_REACHED: 81,
  FENCED_INSTANCE_ID: 82,
  PREFERRED_LEADER_NOT_AVAILABLE: 80,
  ELIGIBLE_LEADERS_NOT_AVAILABLE: 83,
  ELECTION_NOT_NEEDED: 84,
  NO_REASSIGNMENT_IN_PROGRESS: 85,
  GROUP_SUBSCRIBED_TO_TOPIC: 86,
  INVALID_RECORD: 87,
  UNSTABLE_OFFSET_COMMIT: 88,
  PRODUCER_FENCED: 90,
  RESOURCE_NOT_FOUND: 91,
  DUPLICATE_RESOURCE: 92,
  UNACCEPTABLE_CREDENTIAL: 93,
  INVALID_UPDATE_VERSION: 95,
  UNKNOWN_TOPIC_ID: 100,
  TRANSACTIONAL_ID_NOT_FOUND: 105,
  FENCED_MEMBER_EPOCH: 110,
  UNRELEASED_INSTANCE_ID: 111,
  UNSUPPORTED_ASSIGNOR: 112,
  STALE_MEMBER_EPOCH: 113,
  MISMATCHED_ENDPOINT_TYPE: 114,
  UNSUPPORTED_ENDPOINT_TYPE: 115,
  TRANSACTION_ABORTABLE: 120,
  INVALID_RECORD_STATE: 121,
  SHARE_SESSION_NOT_FOUND: 122,
  INVALID_SHARE_SESSION_EPOCH: 123,
  INVALID_REGULAR_EXPRESSION: 128,
  SHARE_SESSION_LIMIT_REACHED: 133,
} as const
export type CodeName = keyof typeof codes

class KafkaError extends Error {
  readonly code: CodeName

  constructor(code: CodeName, message: string = code) {
    super(message)
    this.code = code
  }
}

export function fail(code: CodeName, message?: string): never {
  throw new KafkaError(code, message)
}

/** For a request that Kafka refuses. `request` describes the kind of request, and has no client's text. */
export function failInvalid(code: CodeName, request: string): never {
  fail(code, `Kafka refuses ${request}.`)
}

export interface Failure {
  readonly errorCode: number
  readonly errorMessage: string
}

/** Replaces some codes, for the requests and versions whose clients do not expect those codes. */
export type Replacements = Partial<Record<CodeName, CodeName>>

/** For requests to the coordinator. Clients repeat a request after these codes, so an unknown outcome does no harm. */
export const ofCoordinator: Replacements = {
  NOT_LEADER_OR_FOLLOWER: 'COORDINATOR_NOT_AVAILABLE',
  REQUEST_TIMED_OUT: 'COORDINATOR_NOT_AVAILABLE',
  KAFKA_STORAGE_ERROR: 'COORDINATOR_NOT_AVAILABLE',
}

/** For changes by administrators, whose outcome is unknown when no majority responds. */
export const ofAdministration: Replacements = { NOT_LEADER_OR_FOLLOWER: 'REQUEST_TIMED_OUT' }

const ofCoordinatorRefusal: Record<CoordinatorRefusal, CodeName> = {
  'no-group': 'GROUP_ID_NOT_FOUND',
  'not-empty': 'NON_EMPTY_GROUP',
  full: 'GROUP_MAX_SIZE_REACHED',
  'unknown-member': 'UNKNOWN_MEMBER_ID',
  'wrong-generation': 'ILLEGAL_GENERATION',
  rebalancing: 'REBALANCE_IN_PROGRESS',
  'other-protocol': 'INCONSISTENT_GROUP_PROTOCOL',
  replaced: 'FENCED_INSTANCE_ID',
  'instance-in-use': 'UNRELEASED_INSTANCE_ID',
  'stale-epoch': 'STALE_MEMBER_EPOCH',
  'fenced-member': 'FENCED_MEMBER_EPOCH',
  'unknown-assignor': 'UNSUPPORTED_ASSIGNOR',
  'invalid-pattern': 'INVALID_REGULAR_EXPRESSION',
  'fenced-producer': 'PRODUCER_FENCED',
  'unknown-producer': 'INVALID_PRODUCER_ID_MAPPING',
  'transaction-state': 'INVALID_TXN_STATE',
  busy: 'CONCURRENT_TRANSACTIONS',
  'other-transaction': 'COORDINATOR_NOT_AVAILABLE',
}

const ofBlockRefusal: Record<BlockRefusal, KafkaError> = {
  fenced: new KafkaError('INVALID_PRODUCER_EPOCH', 'a producer with a later epoch has written to the partition'),
  'out-of-order': new KafkaError('OUT_OF_ORDER_SEQUENCE_NUMBER', 'the batch does not follow the previous batch'),
  'transaction-state': new KafkaError('INVALID_TXN_STATE', 'the batch is not part of an open transaction'),
  duplicate: new KafkaError('OUT_OF_ORDER_SEQUENCE_NUMBER', 'the partition already has the batch'),
}

/** `REQUEST_TIMED_OUT` tells a client that the outcome is unknown. */
const ofCore: Partial<Record<ErrorCode, CodeName>> = {
  NoLog: 'UNKNOWN_TOPIC_OR_PARTITION',
  NoMajority: 'NOT_LEADER_OR_FOLLOWER',
  QueueFull: 'NOT_ENOUGH_REPLICAS',
  ConfirmTimeout: 'REQUEST_TIMED_OUT',
  ReadTimeout: 'REQUEST_TIMED_OUT',
  PeerClosed: 'REQUEST_TIMED_OUT',
  SchemaViolation: 'INVALID_RECORD',
  RecordTooLarge: 'MESSAGE_TOO_LARGE',
  LogTerminated: 'POLICY_VIOLATION',
  BacklogFull: 'POLICY_VIOLATION',
  RegistryFull: 'POLICY_VIOLATION',
  InvalidOption: 'INVALID_REQUEST',
  StorageFull: 'KAFKA_STORAGE_ERROR',
  StorageFailed: 'KAFKA_STORAGE_ERROR',
}

/** Translates an error. Rethrows an error that is a programming mistake. */
export function failureOf(error: unknown, replacements: Replacements = {}): Failure {
  const known = error instanceof BlockRefused ? ofBlockRefusal[error.refusal] : error
  const name = codeNameOf(known)
  return { errorCode: codes[replacements[name] ?? name], errorMessage: (known as Error).message }
}

/** Runs `act`, and resolves with its result or with the failure. */
export async function attempt<R>(act: () => Promise<R> | R, replacements?: Replacements): Promise<R | Failure> {
  try {
    return await act()
  } catch (error) {
    return failureOf(error, replacements)
  }
}

export function isFailure(outcome: object): outcome is Failure {
  return 'errorCode' in outcome && outcome.errorCode !== 0
}

function codeNameOf(error: unknown): CodeName {
  if (error instanceof KafkaError) return error.code
  if (error instanceof CoordinatorRefused) return ofCoordinatorRefusal[error.refusal]
  if (error instanceof SharingRefused) return ofSharing(error)
  if (error instanceof TurnRefused) return 'NOT_LEADER_OR_FOLLOWER'
  if (error instanceof BlockCorrupt) return 'CORRUPT_MESSAGE'
  if (error instanceof BlockTooLarge) return 'MESSAGE_TOO_LARGE'
  if (error instanceof WireError) return 'INVALID_RECORD'
  if (error instanceof BrokerError) return ofBroker(error)
  if (isError(error)) return ofCore[error.code] ?? 'UNKNOWN_SERVER_ERROR'
  throw error
}

/** A consumer that has lost its place has also lost its locks, as after a change of leader in Kafka. */
function ofSharing({ refusal }: SharingRefused): CodeName {
  if (refusal === 'in-use') return 'NON_EMPTY_GROUP'
  return refusal === 'full' ? 'GROUP_MAX_SIZE_REACHED' : 'NOT_LEADER_OR_FOLLOWER'
}

function ofBroker({ refusal, subject: { kind } }: BrokerError): CodeName {
  const isForbidden = refusal === 'forbidden'
  if (kind === 'group') return isForbidden ? 'GROUP_AUTHORIZATION_FAILED' : 'INVALID_GROUP_ID'
  if (kind === 'transaction') return isForbidden ? 'TRANSACTIONAL_ID_AUTHORIZATION_FAILED' : 'INVALID_REQUEST'
  if (kind === 'storage') return 'POLICY_VIOLATION'
  if (kind === 'namespace') return 'CLUSTER_AUTHORIZATION_FAILED'
  if (isForbidden) return 'TOPIC_AUTHORIZATION_FAILED'
  return refusal === 'not-found' ? 'UNKNOWN_TOPIC_OR_PARTITION' : 'INVALID_TOPIC_EXCEPTION'
}
