import type { ExchangeSettings, GroupSettings, LogSettings } from './types.ts'

/** Lists every error code, with the type of the `data` that an error with that code has. */
export interface ErrorData {
  /** An option, argument or value is invalid. */
  InvalidOption: { option: string }
  /** A selector has a syntax error or exceeds a limit. `position` is the index of the character at fault. */
  InvalidSelector: { selector: string; position: number }
  /** A topic name has invalid characters or an invalid length, or a pattern was given in place of a single topic. */
  InvalidTopic: { topic: string }
  /** A record exceeds a size limit, and was not stored. */
  RecordTooLarge: { bytes: number; limitBytes: number }
  /** The topic's codec cannot encode or decode a value. */
  CodecFailed: { codec: string }
  /** Too many published records are waiting to be written to disk. Await earlier publishes before you publish more. */
  QueueFull: { limitBytes: number }
  /**
   * The queue has reached its `maxLength` or `maxBytes`. Consume some messages, or send again later. After a redrive,
   * `moved` counts the messages that had room.
   */
  QueueTooLong: { queue: string; moved?: number }
  /** The queue does not know the job. It was never sent, was purged, or its result is no longer kept. */
  NoJob: { queue: string; id: string }
  /** The job has failed for good, or was cancelled. `errors` has the reasons of its last attempts. */
  JobFailed: { queue: string; id: string; state: 'failed' | 'cancelled'; errors: string[] }
  /**
   * Too few other peers stored the record in time. For a topic or a queue, this peer has the record on disk and
   * continues to replicate it. For a log, the record may or may not be committed later. `feed` is empty if a new peer
   * still holds a queue's message in memory, and stores it after joining its cluster.
   */
  ConfirmTimeout: { wanted: number; copies: number; timeoutMs: number; feed: string; seq: number }
  /** The registry, which holds the cluster's settings, bindings and names, is full. `entry` was not written. */
  RegistryFull: { entry: string; limit: number; limitBytes: number }
  /**
   * Peers that may have records did not send them in time. `waitingFor` lists the ids of those peers, or their
   * addresses from the `join` option.
   */
  ReadTimeout: { topic: string; waitingFor: string[] }
  /** The disk is full. Records that are already stored are not affected. */
  StorageFull: { path: string }
  /** A disk operation failed for a reason other than lack of space. */
  StorageFailed: { path: string }
  /** Another process is using this data directory. `pid` is the id of that process, or 0 if the id is unknown. */
  FolderInUse: { folder: string; pid: number }
  /** The data directory was written by a newer version of Grapevine. */
  FolderTooNew: { folder: string; format: number; supported: number }
  /**
   * The directory cannot be used as a data directory. It contains unrelated files, its private key is unreadable, or
   * one topic's subdirectory holds the records of another topic.
   */
  FolderInvalid: { folder: string }
  /** The file is not a backup, is damaged or truncated, or has a newer format than this version can read. */
  BackupInvalid: { file: string }
  /** The data directory belongs to a different cluster. See the option `changeMesh`. */
  MeshChanged: { folder: string }
  /** The peer cannot listen on the given addresses, for example because the port is in use. */
  ListenFailed: { addresses: string[] }
  /** Listening beyond the loopback interface requires a cluster secret (`mesh`) or the option `open`. */
  MeshOpen: { address: string }
  /** The peer is closed, or is shutting down. */
  PeerClosed: Record<string, never>
  /** The peer that used this data directory was removed from the cluster, and cannot start again. */
  PeerRemoved: { folder: string }
  /**
   * Removing the peer would lose the listed `topics`, or leave the listed `logs` without a majority of their voters.
   */
  RemovalRefused: { peer: string; topics: string[]; logs: string[] }
  /** The peer has not yet handed over all of its log partitions (`votes`) and topics. The removal continues. */
  RemovalTimeout: { peer: string; votes: number; topics: number }
  /** The cluster secret is unchanged. `peers` lists the peers that prevented the rotation. */
  RotationRefused: {
    reason: 'open' | 'removed' | 'no-majority' | 'in-progress' | 'full'
    peers: string[]
  }
  /**
   * A peer without a data directory has never met its cluster, and its handshakes with `address` keep failing. Check
   * the cluster secret and the address.
   */
  JoinRefused: { address: string }
  /** An invite that expires cannot be used, or cannot be issued. */
  InviteRefused: { reason: 'unknown' | 'expired' | 'used' | 'unreachable' | 'open' | 'full' }
  /** The topic or queue was deleted while it was being read or written. Using it again creates a new, empty one. */
  TopicDeleted: { topic: string }
  /** The durable subscription was deleted while it was open. Opening it again creates a new subscription. */
  SubscriptionDeleted: { topic: string; name: string }
  /**
   * A limit has removed records before an open subscription read them, which ends the subscription. `topic` is the
   * topic, or the filter of a subscriber of subjects. Subscribe again to go on with the records that are left.
   */
  RecordsMissed: { topic: string }
  /** The consumer group was deleted while it was in use. Opening it again creates a new group. */
  GroupDeleted: { topic: string; group: string }
  /** A durable subscription with the same name is already open on this peer. */
  SubscriptionInUse: { name: string; topic: string }
  /** The group or queue already exists with different settings. `has` are its settings, and `asked` are yours. */
  GroupConflict: { topic: string; group: string; has: GroupSettings; asked: GroupSettings }
  /** The `exclusive` group already has a member, which is the peer `holder`. */
  GroupInUse: { topic: string; group: string; holder: string }
  /**
   * The delivery of this record has ended, so the call had no effect or was not confirmed. `reason` gives the cause:
   *
   * - `settled`: the record was already acknowledged, returned or rejected.
   * - `expired`: the time to acknowledge the record has passed.
   * - `taken`: another member may have taken over the record. `holder` is that member, if it is known.
   * - `unheard`: no majority confirmed the acknowledgement.
   */
  LeaseLost: {
    group: string
    record: string
    reason: 'settled' | 'expired' | 'taken' | 'unheard'
    holder: string | undefined
  }
  /** This peer knows of no exchange with this name. */
  NoExchange: { exchange: string }
  /** The exchange already exists with different settings. `has` are its settings, and `asked` are yours. */
  ExchangeConflict: { exchange: string; has: ExchangeSettings; asked: ExchangeSettings }
  /** A message that was published with `mandatory` matched no binding, so no queue received it. */
  NoRoute: { exchange: string; route: string }
  /** A message was routed to several queues, but only the queues in `stored` confirmed it. */
  PartlyPublished: { exchange: string; stored: string[]; failed: string[] }
  /** This peer knows of no log with this name. */
  NoLog: { log: string }
  /**
   * Two clusters have merged, and the other cluster's log has kept this name. The log that you were using is now
   * read-only, under the name `readableAs`.
   */
  LogSuperseded: { log: string; readableAs: string }
  /** The log already exists with different settings. `has` are its settings, and `asked` are yours. */
  LogConflict: { log: string; has: LogSettings; asked: LogSettings }
  /**
   * The `expect` condition of an append did not hold, so nothing was appended to this partition. `offset` is the actual
   * offset of the newest record that the condition refers to, or null if there is no such record. After `appendMany`,
   * `appendedTo` lists the other partitions in which the call succeeded.
   */
  Conflict: { log: string; partition: number; offset: number | null; appendedTo?: readonly number[] }
  /** The log was terminated. The record was not appended. */
  LogTerminated: { log: string }
  /** The unacknowledged records of the partition exceed the log's `backlog` setting. The record was not appended. */
  BacklogFull: { log: string; partition: number }
  /**
   * A majority of a partition's voters is unreachable, or a majority of the council, which approves the names of new
   * logs, and all metadata (`log` is then empty). `missing` lists the unreachable peers.
   */
  NoMajority: { log: string; partition: number; missing: string[] }
  /** The next record to read, at `offset`, has been removed. `first` is the offset of the oldest remaining record. */
  OffsetRemoved: { log: string; partition: number; offset: number; first: number }
  /** The transaction with this transactional id was not committed, and never will be. You can run it again. */
  TransactionAborted: { id: string }
  /** A newer producer has the same transactional id. This producer's transactions are no longer committed. */
  ProducerFenced: { id: string }
  /** The commit was requested but not confirmed. Either all records of the transaction become visible, or none. */
  CommitUnknown: { id: string }
  /** The schema cannot be parsed, exceeds a limit, or refers to a missing schema. */
  InvalidSchema: { reason: string }
  /** The schema breaks the compatibility level of the subject. */
  IncompatibleSchema: { subject: string; reasons: string[] }
  /** The schema registry has no such subject, version or schema. */
  NoSchema: { subject: string; missing: 'subject' | 'version' | 'schema' }
  /** The version is still in use, the subject's mode forbids the change, or a limit is reached. */
  SchemaRefused: { subject: string; reason: 'referenced' | 'required' | 'mode' | 'taken' | 'full'; version?: number }
  /** The value does not fit the required schema, and was not stored. `field` is empty for the value as a whole. */
  SchemaViolation: { name: string; field: string; reason: string }
  /** No peer responds to the requests of this topic. */
  NoResponders: { topic: string }
  /** Too many requests of this topic are waiting for a response. */
  TooManyRequests: { topic: string; limit: number }
  /** No response arrived in time. A responder may have handled the request. */
  RequestTimeout: { topic: string; timeoutMs: number }
  /** The request handler on the peer `by` threw an error. `reason` describes that error, and `code` is its code. */
  RequestFailed: { topic: string; by: string; reason: string; code?: string | number }
  /**
   * The peer's local HTTP API rejected a request with this HTTP `status`, or is unreachable (`status` is 0). `reason`
   * says why a browser's session has ended.
   */
  ApiFailed: { status: number; reason?: 'expired' | 'password-changed' | 'signed-out' | 'user-deleted' | 'unknown' }
}

/** The `code` of a `GrapevineError`. */
export type ErrorCode = keyof ErrorData

/**
 * The error that Grapevine's functions throw. Check its `code` rather than its message. `ErrorData` lists the codes,
 * and the `data` that belongs to each code.
 */
export class GrapevineError<C extends ErrorCode = ErrorCode> extends Error {
  readonly code: C
  readonly data: ErrorData[C]

  constructor(code: C, message: string, data: ErrorData[C], cause?: unknown) {
    super(message, cause === undefined ? undefined : { cause })
    this.name = 'GrapevineError'
    this.code = code
    this.data = data
  }
}

/** Stored records are unreadable until they are repaired. The store has reported the damage. */
export class DamageError extends Error {
  override readonly name = 'DamageError'
}

export function closedError(cause?: unknown): GrapevineError<'PeerClosed'> {
  return new GrapevineError('PeerClosed', 'the peer is closed', {}, cause)
}

export function optionError(option: string, sentence: string): GrapevineError<'InvalidOption'> {
  return new GrapevineError('InvalidOption', sentence, { option })
}

/** Returns whether `error` is a `GrapevineError`. If you pass `code`, the error must also have that code. */
export function isError<C extends ErrorCode>(error: unknown, code?: C): error is GrapevineError<C> {
  try {
    return error instanceof GrapevineError && (code === undefined || error.code === code)
  } catch {
    // An application's handler can throw any value, including a revoked proxy, on which even `instanceof` throws.
    return false
  }
}
