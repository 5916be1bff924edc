/**
 * The compacted view of a topic. Up to the offset of the last compaction, a consumer that reads the compacted topic
 * receives only the newest message of each key. Other consumers still receive every message, so the log is not changed.
 */

import { limits } from '../../base/limits.ts'
import { entryIn, recordsOfBlock } from '../../base/wire/block.ts'
import { buffer, sha256 } from '../../base/wire/bytes.ts'
import { isOpaque, metadataOf } from '../../base/wire/pulsar-entry.ts'
import { type Loan, type OffsetRange, OffsetSet } from '../../broker/log-groups.ts'
import { PulsarError, pulsarErrors } from './errors.ts'
import { policiesOf } from './policies.ts'
import type { Topic } from './topics.ts'

export interface CompactedView {
  readonly end: number
  /** The offsets that are part of the view, which include all offsets from `end` on. */
  readonly kept: OffsetSet
  /** The last offset before `end` that is part of the view. */
  readonly last: number | undefined
}

/**
 * Returns where the view ends. Each consumer computes its own view, so a threshold needs no background work: the view
 * reaches up to the newest messages that together are smaller than the threshold.
 */
export async function compactedEndOf(topic: Topic): Promise<number> {
  const { compactedTo, compactionThreshold } = policiesOf(topic)
  const end = compactedTo?.[Math.max(0, topic.index)] ?? 0
  if (compactionThreshold === 0) return end
  return Math.max(end, await topic.partition.groups.startOfLast(compactionThreshold))
}

/** Reads the topic up to `end`. `group` is an unused name for the temporary group that does the reading. */
export async function compactedViewOf({ partition, scope }: Topic, end: number, group: string): Promise<CompactedView> {
  const newest = new Map<string, OffsetRange>()
  const { promise: finished, resolve, reject } = Promise.withResolvers<void>()
  const onLent = (loans: readonly Loan[], { next }: { next: number }) => {
    for (const loan of loans) addKeys(newest, loan, end)
    if (newest.size > limits.pulsarCompactedKeysMax)
      reject(new PulsarError('NotAllowedError', 'the topic has too many keys'))
    if (Math.max(next, loans.at(-1)?.end ?? 0) >= end) resolve()
    if (loans.length > 0) borrower.ack(loans.map(({ first, end: to }) => [first, to])).catch(reject)
  }
  const bounds = { unackedMax: Number.MAX_SAFE_INTEGER, consumersMax: 1 }
  const terms = {
    mode: 'exclusive',
    name: '',
    leaseMs: limits.groupLeaseMs,
    priority: 0,
    countsLoss: false,
    ...bounds,
  } as const
  const options = { group, start: 'earliest', isTemporary: true, isUncounted: true, terms } as const
  const borrower = partition.groups.borrower(options, { hasRoom: () => true, onLent, onEnded: reject })
  const reading = borrower.open().then(() => borrower.grant(end))
  await Promise.all([reading, finished]).finally(() =>
    borrower.leave().catch(scope.clock.tasks.reporting('leave a group', pulsarErrors)),
  )
  const ranges = [...newest.values()].sort((a, b) => a[0] - b[0])
  const kept = new OffsetSet([...ranges, [end, Number.MAX_SAFE_INTEGER]])
  return { end, kept, last: ranges.length === 0 ? undefined : (ranges.at(-1) as OffsetRange)[1] - 1 }
}

/** As in Pulsar, an empty value deletes its key, and messages without a key are dropped. */
function addKeys(newest: Map<string, OffsetRange>, { first, end: to, content }: Loan, end: number): void {
  if (first >= end) return
  // The keys in an encrypted batch are unknown, and the chunks of a message all have the same key.
  if (content instanceof Uint8Array && isOpaque(metadataOf(entryIn(content)?.entry as Buffer))) {
    newest.set(`@${first}`, [first, to])
    return
  }
  for (const { offset, key, value } of content instanceof Uint8Array ? recordsOfBlock(content, first) : [content]) {
    if (key === null) continue
    const name = key.length > 32 ? `#${buffer(sha256(key)).toString('latin1')}` : `=${buffer(key).toString('latin1')}`
    if (value === null || value.length === 0) newest.delete(name)
    else newest.set(name, [offset, offset + 1])
  }
}
