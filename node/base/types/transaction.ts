/** The public types for transactions across logs. */
import type { AppendOptions, Log, LogPlace, RawRecord } from './log.ts'

/** The options of `peer.producer()`. */
export interface ProducerOptions {
  /**
   * How long a transaction may stay open before the cluster aborts it, in ms, counted from its first append. This is
   * also how long each step is retried while the cluster is unavailable. At most 15 minutes. Default: 60,000.
   */
  timeoutMs?: number | undefined
}

/** Runs transactions under one transactional id, one at a time. */
export interface Producer {
  readonly id: string
  /**
   * Calls `run`, and commits its appends when it returns. Resolves with the result of `run`. If `run` throws or one of
   * its appends fails, the transaction is aborted, and the call rejects with that error.
   *
   * The first call fences all earlier producers with the same id, and aborts their open transaction.
   *
   * After `CommitUnknown`, the transaction may or may not be committed. **After any other error, it is not committed.**
   * You can run the transaction again after `TransactionAborted`, but not after `ProducerFenced`. Rejects with
   * `InvalidOption` while another transaction of this producer is running.
   */
  transaction<R>(run: (transaction: Transaction) => R | Promise<R>): Promise<R>
}

/**
 * Appends records that readers see only after the commit. You need not await the appends: the commit waits for them,
 * and they keep their order within each partition. Appends that you start together are sent in batches.
 */
export interface Transaction {
  /**
   * Appends a record, and resolves with the position that the record has if the transaction is committed. Rejects with
   * `TransactionAborted`, `ProducerFenced`, `NoLog`, `InvalidOption`, `RecordTooLarge`, `CodecFailed` or `QueueFull`.
   */
  append<T>(log: Log<T>, value: T, options?: Pick<AppendOptions, 'key' | 'headers' | 'partition'>): Promise<LogPlace>
  /** Like `append`, for a record in Kafka's form. A record without `time` gets the current time. */
  appendRaw(
    log: Log<unknown>,
    record: Partial<RawRecord>,
    options?: Pick<AppendOptions, 'partition'>,
  ): Promise<LogPlace>
}

/** A transaction that has not ended, and therefore holds back the readers of its partitions. */
export interface TransactionSummary {
  /** The transactional id. */
  id: string
  /** `committing` and `aborting` mean that the outcome is decided, but has not reached all partitions. */
  state: 'open' | 'committing' | 'aborting'
  startedAt: number
  timeoutMs: number
  partitions: { log: string; partition: number }[]
}
