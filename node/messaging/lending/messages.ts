/** Presents the records of a queue's log as records of the queue's topic. */

import type { FeedId, TopicName } from '../../base/types.ts'
import { openRecords, type RecordBatch } from '../../base/wire/record.ts'
import type { Opened } from '../topic/message.ts'
import { decodeRun, type MessageRun, type Messages } from './calls.ts'

/** The name of a queue, and the feed that stands for its log. A message's index in that feed is its offset. */
export interface QueueRef {
  readonly name: TopicName
  readonly feed: FeedId
}

interface Place extends Pick<MessageRun, 'offset' | 'time' | 'author'> {
  readonly records: RecordBatch
  readonly at: number
}

/** Each message counts as a batch of its own, because a subscription's start is stored as the number of a batch. */
export function openedOf({ name: topic, feed }: QueueRef, { records, at, offset, time, author }: Place): Opened {
  const fields = { topic, time, seq: offset + 1, firstIndex: offset - at }
  return { head: { feed, author, fields }, records, offset: offset - at }
}

/** Returns the results of calling `visit` for each message. */
export function unpack<T>(
  queue: QueueRef,
  { runs: sent, data }: Messages,
  visit: (batch: Opened, at: number, run: MessageRun) => T,
): T[] {
  const results: T[] = []
  if (data?.[0] === undefined) return results
  const runs = sent.map(decodeRun)
  const count = runs.reduce((sum, run) => sum + run.count, 0)
  const records = openRecords(data[0], count)
  let at = 0
  for (const run of runs) {
    const { offset: first, count: length, time, author } = run
    for (let offset = first; offset < first + length; offset++, at++)
      results.push(visit(openedOf(queue, { records, at, offset, time, author }), at, run))
  }
  return results
}
