/**
 * Publishes dead letters. A dead letter is a copy of a record, with extra headers that give its origin and the reason.
 */

import { isError } from '../../base/errors.ts'
import { limits } from '../../base/limits.ts'
import { deadLetterHeaders, earlierPrefix, withoutProvenance } from '../../base/message/headers.ts'
import type { DeadReason, GroupSettings, Headers, PeerId, TopicName } from '../../base/types.ts'
import type { RecordInput } from '../../base/wire/body.ts'
import { isOwn } from '../../base/wire/topic.ts'
import type { Opened } from '../topic/message.ts'
import type { Topics } from '../topic/topics.ts'
import type { DeliveryId } from './client/delivery.ts'

export interface DeadRecord {
  delivery: Pick<DeliveryId, 'feed' | 'index'>
  batch: {
    records: Pick<Opened['records'], 'value' | 'key' | 'headers' | 'timeDelta'>
    head: { author: PeerId; fields: { time: number } }
  }
  /** The position of the record within the batch. */
  at: number
}

export interface DeadLetterCause {
  /** Stores the dead letter at its destination. */
  send(letter: RecordInput): Promise<void>
  topic: TopicName
  /**
   * True if `topic` is the name of an ordered log. The name alone does not show this, because a log and a topic can
   * have the same name.
   */
  isLog?: boolean
  group: string
  reason: DeadReason
  attempts: number
  /** The reason that a consumer gave last. */
  error: string | undefined
}

/** Whether a record that fails for this reason is kept as a dead letter. Otherwise the record is discarded. */
export function isKept(
  { dropDead, keepDropped }: Readonly<Pick<GroupSettings, 'dropDead' | 'keepDropped'>>,
  reason: DeadReason,
): boolean {
  return !dropDead && (keepDropped === true || (reason !== 'expired' && reason !== 'maxlen'))
}

export async function moveToDeadLetters(
  { batch: { head, records }, at, delivery }: DeadRecord,
  cause: DeadLetterCause,
): Promise<void> {
  const value = records.value(at)
  const about = {
    [deadLetterHeaders.reason]: cause.reason,
    ...(cause.error !== undefined && { [deadLetterHeaders.error]: cause.error }),
    [deadLetterHeaders.group]: cause.group,
    [cause.isLog ? deadLetterHeaders.log : deadLetterHeaders.topic]: cause.topic,
    [deadLetterHeaders.feed]: delivery.feed,
    [deadLetterHeaders.index]: String(delivery.index),
    [deadLetterHeaders.publisher]: head.author,
    [deadLetterHeaders.time]: String(head.fields.time + records.timeDelta(at)),
    [deadLetterHeaders.attempts]: String(cause.attempts),
    ...(value.length === 0 && { [deadLetterHeaders.isEmpty]: 'true' }),
  }
  const earlier = Object.entries(records.headers(at, 'grapevine-dead-')).map(([name, value]) => [
    earlierPrefix + name,
    value,
  ])
  const { [deadLetterHeaders.error]: _earlier, ...own } = records.headers(at)
  const had: Headers = { ...own, ...Object.fromEntries(earlier) }
  // A log keeps every header as the client has sent it, so its headers prove nothing.
  const headers = { ...(cause.isLog ? withoutProvenance(had) : had), ...about }
  // A record from a Kafka client can have a key that is too large for a dead letter.
  const key = records.key(at)
  const record = { value, key: Buffer.byteLength(key ?? '') > limits.keyBytesMax ? undefined : key, headers }
  await cause.send(record).catch((error) => {
    // The record's own headers and the dead-letter headers are too large together, so send only the dead-letter
    // headers. A redrive restores the other headers from the original record.
    if (!isError(error, 'RecordTooLarge')) throw error
    return cause.send({ ...record, headers: about })
  })
}

/**
 * Sends a dead letter to the queue `to`, which it creates, or to an internal topic. Resolves when the dead letter is
 * confirmed. Rejects with the same errors as `publish`.
 */
export async function appendDeadLetter(
  topics: Topics,
  to: TopicName,
  record: RecordInput,
  { isForced = true } = {},
): Promise<void> {
  const wait = { confirm: 'auto', timeoutMs: limits.confirmTimeoutMs, isReplicated: true, isForced } as const
  await topics.append(to, record, wait, isOwn(to) ? undefined : true)
}
