import { limits } from '../../../base/limits.ts'
import type { Clock } from '../../../base/ports.ts'
import type { PeerId } from '../../../base/types.ts'
import type { SignedHead } from '../../../base/wire/head.ts'
import type { RecordBatch } from '../../../base/wire/record.ts'
import type { BacklogEntry } from './queued-record.ts'

export interface SendAttributes
  extends Pick<BacklogEntry, 'notBefore' | 'priority' | 'tenant' | 'expires' | 'expiresNow' | 'dedupId' | 'group'> {
  /**
   * If true, records with the same `dedupId` are duplicates even if their keys differ. Otherwise, in a group that
   * orders records by key, duplicates must also have the same key.
   */
  isForAllKeys?: boolean
}

export interface AttributesOf {
  /** A caller that uses the expiry must pass `batchTime`, the time in the batch's head. */
  (records: RecordBatch, at: number, batchTime?: number): SendAttributes
  /** The result changes when the expiries of stored records change. */
  revision?: (() => number | undefined) | undefined
}

/**
 * If a sender's clock seems to be at least this far behind ours, we correct the delay and expiry times of the sender's
 * records. A smaller difference may just be network latency. The threshold is an estimate.
 */
export const behindMsMin = 1_000

export interface SenderClockOptions {
  clock: Clock
  /** Returns the wall-clock time, which can jump backwards. */
  wallTime(): number
  /** Reads the send attributes of a record. Defined only for queues. */
  attributesOf: AttributesOf | undefined
  behindMs(author: PeerId, stamp: number): number
}

/** Returns a record's send attributes, with the delay and expiry times corrected for the sender's clock skew. */
export function correctedAttributes(
  { attributesOf, behindMs, clock, wallTime }: SenderClockOptions,
  records: RecordBatch,
  i: number,
  head: SignedHead,
): SendAttributes | undefined {
  const attributes = attributesOf?.(records, i, head.fields.time)
  const { notBefore, expires, expiresNow } = attributes ?? {}
  if (notBefore === undefined && expires === undefined) return attributes
  const seenMs = behindMs(head.author, head.fields.time)
  const laterMs = seenMs < behindMsMin ? 0 : seenMs
  const futureMs = head.fields.time + records.timeDelta(i) - wallTime()
  const shiftMs = expires === undefined ? 0 : laterMs - aheadMs(futureMs, expires - wallTime())
  return {
    ...attributes,
    ...(notBefore !== undefined && { notBefore: notBefore + laterMs - aheadMs(futureMs, notBefore - clock.now()) }),
    ...(expires !== undefined && { expires: expires + shiftMs }),
    ...(expiresNow !== undefined && shiftMs !== 0 && { expiresNow: () => expiresNow() + shiftMs }),
  }
}

/**
 * Returns how far the sender's wall clock is ahead of ours. `futureMs` is how far the record's timestamp is in the
 * future. `leftMs` is the time until the record's deadline, which is its expiry or the end of its delay.
 *
 * Returns 0 in two cases, in which the timestamp does not prove that the sender's wall clock is ahead:
 * - `futureMs` is at most `limits.clockAheadMsMax`. Timestamps come from the hybrid logical clock, which other peers
 *   can advance by that much.
 * - `leftMs` is less than `futureMs`. The sender computes the deadline from its wall clock. If that clock were
 *   `futureMs` ahead, the deadline would be at least that far in the future too.
 */
function aheadMs(futureMs: number, leftMs: number): number {
  return futureMs > limits.clockAheadMsMax && leftMs >= futureMs ? futureMs : 0
}
