/** Converts records into SQS messages. */
import { isUtf8 } from 'node:buffer'
import { hash } from 'node:crypto'
import { deadLetterHeaders, fifoSequenceHeader, senderHeader } from '../../base/message/headers.ts'
import { unpackContent } from '../../base/message/overflow.ts'
import type { FeedId, Headers } from '../../base/types.ts'
import { isLogFeed } from '../../base/wire/topic.ts'
import type { PolledRecord } from '../contract.ts'
import { attributesOf, isAllowed, md5Of } from './message-attributes.ts'
import { arnOf, type Place } from './name.ts'
import { handleOf } from './receipt.ts'

/** The headers for message fields that exist only in SQS. */
export const sqsHeaders = {
  sequence: fifoSequenceHeader,
  trace: 'grapevine-sqs-trace',
  sender: senderHeader,
} as const
const dedupHeader = 'grapevine-dedup'
/** Marks a deduplication id that receivers do not see. No id of an SQS client has a space. */
export const hiddenDedupPrefix = 'sns '
const tenantHeader = 'grapevine-tenant'

export interface Asked {
  /** The names of the requested system attributes, or `All`. */
  system: ReadonlySet<string>
  /** The requested message attributes: exact names, `All`, `*`, or prefixes such as `order.*`. */
  attributes: readonly string[]
}

export function md5(text: string): string {
  return hash('md5', text)
}

/**
 * Derives a message id from the record's feed and index, so that all peers agree on it. The id is formatted as a UUID,
 * because some clients accept nothing else.
 */
export function messageIdOf(feed: FeedId, index: number): string {
  const end = (Number.parseInt(feed.slice(20), 16) + index) % 2 ** 48
  const [a, b, c, d] = [feed.slice(0, 8), feed.slice(8, 12), feed.slice(13, 16), feed.slice(17, 20)]
  return `${a}-${b}-4${c}-8${d}-${end.toString(16).padStart(12, '0')}`
}

/**
 * A message's sequence number follows from its offset, whichever peer took the message. The numbers begin
 * above those of imported messages, which come from the sender's clock.
 */
export function sequenceOf(
  { feed, index }: { feed: FeedId; index: number },
  sent: string | undefined,
): string | undefined {
  return sent !== undefined && isLogFeed(feed) ? `3${String(index).padStart(19, '0')}` : sent
}

export interface Received {
  queue: string
  place: Place
  receivedAt: number
}

export function messageOf(record: PolledRecord, asked: Asked, { queue, place, receivedAt }: Received): object {
  const { headers, value } = unpackContent(record)
  const body = bodyOf(value)
  const origin = originOf(record)
  const system = asked.system.size === 0 ? {} : chosen(systemAttributesOf(record, headers, place), asked.system)
  const attributes = asked.attributes.length === 0 ? {} : matching(attributesOf(headers), asked.attributes)
  const sum = md5Of(attributes)
  return {
    MessageId: messageIdOf(origin.feed, origin.index),
    ReceiptHandle: handleOf(queue, record.receipt, receivedAt),
    MD5OfBody: md5(body),
    Body: body,
    ...(Object.keys(system).length > 0 && { Attributes: system }),
    ...(sum !== undefined && { MD5OfMessageAttributes: sum, MessageAttributes: attributes }),
  }
}

/**
 * Returns the body as text. If the body is not valid text for SQS, returns it in base64. Such a body can only have been
 * sent through another protocol.
 */
function bodyOf(value: Uint8Array): string {
  const bytes = Buffer.from(value.buffer, value.byteOffset, value.byteLength)
  const text = isUtf8(bytes) ? bytes.toString() : undefined
  return text !== undefined && isAllowed(text) ? text : bytes.toString('base64')
}

/**
 * Returns the feed, index and time of a record. For a dead letter, they are taken from the original record. In SQS, a
 * dead letter keeps its message id and its `SentTimestamp`.
 */
function originOf({ headers, feed, index, time }: PolledRecord): { feed: FeedId; index: number; time: number } {
  const from = headers[deadLetterHeaders.feed]
  if (from === undefined || !/^[0-9a-f]{32}$/.test(from)) return { feed, index, time }
  return {
    feed: from as FeedId,
    index: Number(headers[deadLetterHeaders.index]),
    time: Number(headers[deadLetterHeaders.time]),
  }
}

function systemAttributesOf(record: PolledRecord, headers: Headers, place: Place): Record<string, string | undefined> {
  const { key, attempt, publisher, firstReceivedAt = Date.now() } = record
  const source = headers[deadLetterHeaders.topic]
  const receivedBefore = Number(headers[deadLetterHeaders.attempts] ?? 0)
  return {
    SenderId: headers[sqsHeaders.sender] ?? headers[deadLetterHeaders.publisher] ?? publisher,
    SentTimestamp: String(Math.floor(originOf(record).time)),
    ApproximateReceiveCount: String(receivedBefore + attempt),
    ApproximateFirstReceiveTimestamp: String(Math.floor(firstReceivedAt)),
    SequenceNumber: sequenceOf(record, headers[sqsHeaders.sequence]),
    MessageDeduplicationId: headers[dedupHeader]?.startsWith(hiddenDedupPrefix) ? undefined : headers[dedupHeader],
    MessageGroupId: headers[tenantHeader] ?? key,
    AWSTraceHeader: headers[sqsHeaders.trace],
    DeadLetterQueueSourceArn: source && arnOf(source, place),
  }
}

function chosen(all: Record<string, string | undefined>, names: ReadonlySet<string>): Headers {
  const found: Record<string, string> = {}
  for (const [name, value] of Object.entries(all))
    if (value !== undefined && (names.has('All') || names.has(name))) found[name] = value
  return found
}

function matching<T>(all: Readonly<Record<string, T>>, names: readonly string[]): Record<string, T> {
  if (names.includes('All') || names.includes('*')) return all
  const isAsked = (name: string) =>
    names.some((each) => each === name || (each.endsWith('.*') && name.startsWith(each.slice(0, -2))))
  return Object.fromEntries(Object.entries(all).filter(([name]) => isAsked(name)))
}
