/** Finds a record in a topic's log by its feed and index, which identify the record on every peer. */

import { waitAtMost } from '../../base/async.ts'
import type { Clock } from '../../base/ports.ts'
import { diskErrors, expecting } from '../../base/tasks.ts'
import type { FeedId } from '../../base/types.ts'
import type { Batch, SignedHead } from '../../base/wire/head.ts'
import type { RecordBatch } from '../../base/wire/record.ts'
import type { TopicLog } from '../../storage/store/topic-log.ts'
import { recordsOf } from './message.ts'

export async function findRecord(
  log: TopicLog,
  feed: FeedId,
  index: number,
): Promise<{ head: SignedHead; records: RecordBatch; at: number } | undefined> {
  const head = await findHead(log, feed, index)
  const batch = head && (await log.read(feed, head.fields.seq))
  const records = batch && recordsOf(batch)
  return head && records && { head, records, at: index - head.fields.firstIndex }
}

/** Finds by binary search the head of the batch that contains the record with this index. */
export async function findHead(log: TopicLog, feed: FeedId, index: number): Promise<SignedHead | undefined> {
  const range = log.feeds.get(feed)
  let [low, high] = [range?.base ?? 1, range?.last ?? 0]
  while (low <= high) {
    const middle = Math.floor((low + high) / 2)
    // Batches in the middle of a queue may have been removed.
    const seq = log.firstFrom(feed, middle)
    if (seq > high) {
      high = middle - 1
      continue
    }
    const head = await log.head(feed, seq)
    // The batch is lost to damage, so the search cannot tell in which half to continue.
    if (head === undefined) return undefined
    const { firstIndex, count } = head.fields
    if (index < firstIndex) high = middle - 1
    else if (index >= firstIndex + count) low = seq + 1
    else return head
  }
  return undefined
}

/** Reads a batch that another peer has. If needed, waits until the time `until` for replication to bring the batch. */
export async function awaitBatch(
  log: TopicLog,
  clock: Clock,
  { feed, seq, until }: { feed: FeedId; seq: number; until: number },
): Promise<Batch | undefined> {
  for (;;) {
    const batch = await log.read(feed, seq).catch(expecting(...diskErrors))
    if (batch !== undefined || clock.now() >= until) return batch
    const { promise: changed, resolve } = Promise.withResolvers<void>()
    await waitAtMost(clock, until - clock.now(), changed).finally(log.onChange(() => resolve()))
  }
}
