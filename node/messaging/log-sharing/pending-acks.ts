/**
 * Acknowledgements that belong to an open transaction. They are stored with the group's progress, and the marker that
 * the coordinator appends to the partition decides whether they take effect.
 */

import { limits } from '../../base/limits.ts'
import { blockHeaderOf } from '../../base/wire/block.ts'
import type { BlockReplica } from '../log/access/block-reads.ts'
import { blocksOf } from '../log/state/log-part.ts'
import { type OffsetRange, OffsetSet } from '../log-progress/offset-set.ts'
import type { PendingAcks } from '../log-progress/progress.ts'
import { refuse } from '../log-progress/refusal.ts'
import type { TransactionId } from './calls.ts'

/** Returns the pending acknowledgements with further offsets. Throws `SharingRefused`. */
export function withPending(
  all: readonly PendingAcks[],
  { producer, transaction }: TransactionId,
  added: readonly OffsetRange[],
  partition: BlockReplica,
): PendingAcks[] {
  const own = all.find((each) => each.producer === producer && each.transaction === transaction)
  const others = all.filter((each) => each !== own)
  const taken = new OffsetSet(others.flatMap(({ ranges }) => ranges))
  if (hasEnded(partition, { producer, transaction }) || added.some(([from, to]) => taken.overlaps(from, to)))
    refuse('conflict')
  const ranges = new OffsetSet([...(own?.ranges ?? []), ...added]).ranges()
  const pending = [...others, { producer, transaction, from: own?.from ?? partition.committedEnd, ranges }]
  return JSON.stringify(pending).length > limits.logPendingAcksBytesMax ? refuse('full') : pending
}

export function hasEnded({ stored }: BlockReplica, { producer, transaction }: TransactionId): boolean {
  return (stored.producers.stateOf(producer)?.ended ?? 0) >= transaction
}

/** Finds the marker of a transaction that has ended. Returns undefined if the records cannot be read now. */
export async function outcomeOf(
  partition: BlockReplica,
  pending: PendingAcks,
): Promise<'commit' | 'abort' | undefined> {
  const { chain, producers } = partition.stored
  const state = producers.stateOf(pending.producer)
  // Unless the producer has begun another transaction, its last block is the marker.
  const isLast = state?.ended === pending.transaction && state.open === undefined
  let offset = Math.max(isLast ? state.offset : pending.from, chain.endOf(chain.base))
  while (offset < chain.committedEnd) {
    const stored = await partition.batchAt(offset)
    if (stored === undefined) return undefined
    for (const { producer, transaction, marker } of (blocksOf(stored.batch) ?? []).map(blockHeaderOf))
      if (marker !== undefined && producer === pending.producer && transaction === pending.transaction) return marker
    const place = chain.find(offset)
    if (place === undefined) return undefined
    offset = chain.endOf(place.position)
  }
  // The marker has been removed from the log. Delivering the records again loses nothing.
  return 'abort'
}
