/**
 * The steps of a transaction that need the cluster. The caller holds all of a producer's state, so each call can be
 * repeated, and can travel over the local API. See docs/internals/logs.md, "Transactions".
 */

import type { CodecName, LogSettings } from '../../base/types.ts'
import type { PartitionKey } from '../coordinator/member.ts'
import type { ProducerRef, TransactionRef } from '../coordinator/transactions.ts'
import type { Codec } from '../topic/codec.ts'

/** The calls reject with `ProducerFenced`, `TransactionAborted`, or an error after which they can be repeated. */
export interface ProducerCalls {
  /** Returns a new epoch. A `producer` of -1 takes the id away from its current producer. */
  start(request: TransactionRef & { timeoutMs: number }): Promise<ProducerRef>
  /** Adds the partition to the transaction, and appends the block. Resolves with the block's first offset. */
  append(request: TransactionRef & { partition: PartitionKey; block: Buffer }): Promise<{ offset: number }>
  /** Checks that the transaction is still open. */
  verify(request: TransactionRef): Promise<object>
  /** A commit can also reject with `CommitUnknown`. */
  end(
    request: TransactionRef & { outcome: 'commit' | 'abort'; partitions: readonly PartitionKey[] },
  ): Promise<ProducerRef>
}

/** The peer or the client through which a producer works. */
export interface ProducerParts {
  readonly calls: ProducerCalls
  /** Returns the time for new records. */
  now(): number
  /** Returns the time on a monotonic clock. */
  steadyNow(): number
  /** Waits before a retry. Rejects with `PeerClosed` if no retry can succeed. */
  pause(ms: number): Promise<void>
}

/** The facts about a log that a producer needs to build blocks for it. */
export interface LogShape extends Pick<LogSettings, 'partitions' | 'keyHash'> {
  readonly id: string
  /** The codec that defines tombstones, if the log is compacted. */
  readonly compact?: CodecName | undefined
  /** The partition for records without a key. */
  readonly keyless: number
}

/** Each `Log` object has a field `transactionTarget` of this type, which the public interface omits. */
export interface TransactionTarget {
  /** The name under which the cluster stores the log. */
  readonly name: string
  readonly codec: Codec
  /** Rejects with `NoLog` or `LogSuperseded`. */
  shape(): Promise<LogShape>
}
