/** Presents the records of a queue's log as records of the queue's topic. */

import type { FeedId, TopicName } from '../../../base/types.ts'
import { openRecords, type RecordBatch } from '../../../base/wire/record.ts'
import type { Opened } from '../../topic/message.ts'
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

export function* unpack(queue: QueueRef, { runs: sent, data }: Messages): Generator<[Opened, number, MessageRun]> {
  if (data?.[0] === undefined) return
  const runs = sent.map(decodeRun)
  const count = runs.reduce((sum, run) => sum + run.count, 0)
  const records = openRecords(data[0], count)
  let at = 0
  for (const run of runs) {
    const { offset: first, count: length, time, author } = run
    for (let offset = first; offset < first + length; offset++, at++)
      yield [openedOf(queue, { records, at, offset, time, author }), at, run]
  }
}
