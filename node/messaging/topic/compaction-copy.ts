/**
 * Compaction republishes old records as copies. A header in each copy identifies the original, so that readers treat
 * the two as the same record. See docs/internals/topics.md, "Compaction".
 */

import { copyHeader, movedHeader } from '../../base/message/headers.ts'
import type { FeedId, Headers, Message, PeerId } from '../../base/types.ts'
import type { RecordInput } from '../../base/wire/body.ts'
import type { RecordBatch } from '../../base/wire/record.ts'
import type { Opened, OpenedHead } from './message.ts'

const shape = /^([0-9a-f]{32})\/(\d{1,15})\/(\d{1,15})\/(\d{1,15})\/(\w{1,100})$/

export type Original = Pick<Message<unknown>, 'feed' | 'index' | 'seq' | 'time' | 'publisher'>

/** Returns the identity of the original if the record at `at` is a copy, and undefined otherwise. */
export function originalOf(records: RecordBatch, at: number): Original | undefined {
  return originalIn(records.headers(at, copyHeader))
}

export function originalIn({ [copyHeader]: text }: Headers): Original | undefined {
  if (text === undefined) return undefined
  const [, feed, index, seq, time, publisher] = shape.exec(text) ?? []
  if (feed === undefined) return undefined
  return {
    feed: feed as FeedId,
    index: Number(index),
    seq: Number(seq),
    time: Number(time),
    publisher: publisher as PeerId,
  }
}

export function copyOf({ author, feed, fields: head }: OpenedHead, records: RecordBatch, at: number): RecordInput {
  const original = originalOf(records, at) ?? {
    feed,
    index: head.firstIndex + at,
    seq: head.seq,
    time: head.time + records.timeDelta(at),
    publisher: author,
  }
  const { index, seq, time, publisher } = original
  const headers = { ...records.headers(at), [copyHeader]: [original.feed, index, seq, time, publisher].join('/') }
  return { key: records.key(at), value: records.value(at), headers }
}

/** Returns a view of the batch in which the copy at `at` has the feed, index, time and publisher of its original. */
export function asOriginal<O extends Opened>(opened: O, at: number, original = originalOf(opened.records, at)): O {
  if (original === undefined) return opened
  const { head, records } = opened
  const { feed, index, seq, publisher: author } = original
  const fields = { ...head.fields, seq, firstIndex: index - at, time: original.time - records.timeDelta(at) }
  return { ...opened, head: { ...head, feed, author, fields } }
}

export function withoutCopyHeader(headers: Headers): Headers {
  if (!(copyHeader in headers)) return headers
  const { [copyHeader]: _copy, [movedHeader]: _moved, ...others } = headers
  return others
}
