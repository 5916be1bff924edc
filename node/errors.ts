import type { ExchangeSettings, GroupSettings, LogSettings } from './types.ts'

/** Error codes and the `data` of each. */
export interface ErrorData {
  /** An option, argument or value is wrong. */
  InvalidOption: { option: string }
  /** A topic name has invalid characters or an invalid length, or is a pattern where one topic is meant. */
  InvalidTopic: { topic: string }
  RecordTooLarge: { bytes: number; limitBytes: number }
  /** The topic's codec cannot encode or decode a value. */
  CodecFailed: { codec: string }
  /** Too many records wait for the disk: wait for earlier publishes. */
  QueueFull: { limitBytes: number }
  /** The queue has as many records as its `maxLength` or `maxBytes` allows. Receive some, or send later. */
  QueueTooLong: { queue: string }
  /** Too few other peers stored the record in time. It is on disk here, and is still sent. */
  ConfirmTimeout: { wanted: number; copies: number; timeoutMs: number; feed: string; seq: number }
  /** The mesh has as many settings, bindings and names as its registry has room for. `entry` was not written. */
  RegistryFull: { entry: string; limit: number; limitBytes: number }
  /** Peers that may have records did not send them in time. `waitingFor` has their ids, or addresses from `join`. */
  ReadTimeout: { topic: string; waitingFor: string[] }
  /** The disk is full. Stored records are not affected. */
  StorageFull: { path: string }
  /** The disk failed in another way. */
  StorageFailed: { path: string }
  /** Another process uses this data folder; `pid` is 0 if unknown. */
  FolderInUse: { folder: string; pid: number }
  /** A newer version wrote the data folder. */
  FolderTooNew: { folder: string; format: number; supported: number }
  /** The folder has other data, an unreadable key, or a topic in the folder of another one. */
  FolderInvalid: { folder: string }
  /** The file is no backup, or it is damaged, truncated or of a newer format. */
  BackupInvalid: { file: string }
  /** The data folder belongs to another mesh. */
  MeshChanged: { folder: string }
  /** No address is free to listen on. */
  ListenFailed: { addresses: string[] }
  /** Listening beyond loopback needs a mesh secret or `open`. */
  MeshOpen: { address: string }
  PeerClosed: Record<string, never>
  /** The peer of this data folder was removed from its mesh, and cannot start again. */
  PeerRemoved: { folder: string }
  /** Removing the peer would lose these topics, or leave these logs without a majority. */
  RemovalRefused: { peer: string; topics: string[]; logs: string[] }
  /** The peer has not handed over all of its votes and topics yet. That goes on. */
  RemovalTimeout: { peer: string; votes: number; topics: number }
  /** The topic, or the queue of this name, was deleted while it was read or written. Opening it again makes it anew. */
  TopicDeleted: { topic: string }
  /** This named subscription was deleted while it was open. Opening it again makes it anew. */
  SubscriptionDeleted: { topic: string; name: string }
  /** The group was deleted while it was used. Opening it again makes it anew. */
  GroupDeleted: { topic: string; group: string }
  /** Another subscription of this peer has the same name. */
  SubscriptionInUse: { name: string; topic: string }
  /** The group exists with other settings. */
  GroupConflict: { topic: string; group: string; has: GroupSettings; asked: GroupSettings }
  /** An `exclusive` group has a member, `holder`. */
  GroupInUse: { topic: string; group: string; holder: string }
  /**
   * This delivery ended: the record was settled before (`settled`), the time was over (`expired`), or another member
   * may have its slot, as `holder` has (`taken`). `unheard`: with a quorum, no majority heard the acknowledgement.
   */
  LeaseLost: {
    group: string
    record: string
    reason: 'settled' | 'expired' | 'taken' | 'unheard'
    holder: string | undefined
  }
  /** There is no exchange with this name, as far as is known here. */
  NoExchange: { exchange: string }
  /** The exchange exists with other settings. */
  ExchangeConflict: { exchange: string; has: ExchangeSettings; asked: ExchangeSettings }
  /** A `mandatory` message matched no binding: no queue has it. */
  NoRoute: { exchange: string; route: string }
  /** A message went to several queues, and only those in `stored` confirmed it. */
  PartlyPublished: { exchange: string; stored: string[]; failed: string[] }
  /** There is no log with this name, as far as is known here. */
  NoLog: { log: string }
  /** Another log has taken over the name after two meshes met. The log used so far is named `readableAs` now. */
  LogSuperseded: { log: string; readableAs: string }
  /** The log exists with other settings. */
  LogConflict: { log: string; has: LogSettings; asked: LogSettings }
  /**
   * `offset` is the last one instead of the expected one; null: there is no record. Nothing was appended to
   * the partition. `appendedTo`: other partitions that took their records of the same `appendMany`.
   */
  Conflict: { log: string; partition: number; offset: number | null; appendedTo?: readonly number[] }
  /** Most voters of a partition, or most of the peers that decide names, cannot be reached. `missing` are peers. */
  NoMajority: { log: string; partition: number; missing: string[] }
  /** The record that was to be read next, `offset`, was removed. `first` is the first one that there is. */
  OffsetRemoved: { log: string; partition: number; offset: number; first: number }
  NoResponders: { topic: string }
  TooManyRequests: { topic: string; limit: number }
  RequestTimeout: { topic: string; timeoutMs: number }
  /** The responder `by` failed with `reason`. */
  RequestFailed: { topic: string; by: string; reason: string }
  /** The local API refused a request, or cannot be reached. */
  ApiFailed: { status: number }
}

export type ErrorCode = keyof ErrorData

/** The error that all functions throw. Decide by `code`, never by the message. `ErrorData` lists the `data`. */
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

export function closedError(cause?: unknown): GrapevineError<'PeerClosed'> {
  return new GrapevineError('PeerClosed', 'the peer is closed', {}, cause)
}

/** True for a `GrapevineError`, with this code if one is given. */
export function isError<C extends ErrorCode>(error: unknown, code?: C): error is GrapevineError<C> {
  try {
    return error instanceof GrapevineError && (code === undefined || error.code === code)
  } catch {
    // Handlers may throw a revoked proxy, for which even `instanceof` throws.
    return false
  }
}
