/** The binary messages that deliver the records of topics and queues. `frame.ts` describes the framing. */
import { z } from 'zod'
import type { PeerId, PlainMessage } from '../../base/types.ts'
import type { BrokerRecord } from './broker.ts'
import { feedId, packFrame, topicName, whole } from './frame.ts'
import { encodeAnyRecords, unusualRecords } from './unusual-records.ts'

const run = z.object({
  publisher: z.string().transform((text) => text as PeerId),
  feed: feedId,
  seq: whole,
  index: whole,
  offset: whole,
  count: z.int().min(1),
})
type Run = z.infer<typeof run>
/**
 * The header of a binary message that delivers records.
 * - `first` is the delivery number of the message's first record. Delivery numbers are consecutive on each WebSocket.
 * - `time` is the earliest timestamp of the message's records.
 * - `topic` is present only if the client subscribed to a pattern.
 */
export const deliveryHead = z.object({
  first: whole,
  time: z.number(),
  runs: z.array(run),
  topic: topicName.optional(),
  unusual: unusualRecords,
})
export type DeliveryHead = z.infer<typeof deliveryHead>
/**
 * The header of a delivery to a consumer. If the records have different fencing tokens, `fencingTokens` lists the token
 * of each record.
 *
 * `isSuspect` is true for a record that may have crashed an earlier client. The client must not pass such a record to
 * the application straight away. It first sends a `take` message and waits for the peer's answer. The peer then knows
 * about the delivery attempt even if this client crashes too.
 */
export const consumerDeliveryHead = deliveryHead.extend({
  attempt: whole,
  fencingToken: whole,
  fencingTokens: z.array(whole).optional(),
  isSuspect: z.boolean().optional(),
  visibilityMs: z.number().optional(),
  keepsResults: z.boolean().optional(),
})

/**
 * The header of the response to `/v1/queue/receive`. Each array below has one element for each record. Two common cases
 * have a shorter form:
 * - If no record is a redelivery, `attempts` is omitted and `firstReceivedAt` is a single number.
 * - If the client can compute every receipt with the function `usualReceipt`, `receipts` is omitted.
 */
export const receivedHead = deliveryHead.extend({
  attempts: z.array(whole).optional(),
  fencingToken: whole,
  fencingTokens: z.array(whole).optional(),
  firstReceivedAt: z.union([z.number(), z.array(z.number().nullable())]).optional(),
  receipts: z.array(z.string()).optional(),
})
type Delivered = PlainMessage<Uint8Array>

/**
 * Encodes records that all belong to one topic. `opened` is the topic name or pattern to which the client subscribed.
 * The records are numbered consecutively for the client, starting at `first`.
 */
export function packDelivery(
  messages: readonly Delivered[],
  first: number,
  opened: string,
  more: object = {},
): Uint8Array {
  const time = messages.reduce((least, message) => Math.min(least, message.time), Number.POSITIVE_INFINITY)
  const topic = messages[0]?.topic
  const { body, unusual } = encodeAnyRecords(messages, time)
  return packFrame({ first, time, runs: runsOf(messages), ...(topic !== opened && { topic }), unusual, ...more }, body)
}

/** Encodes messages that were received from one queue. */
export function packReceived(records: readonly BrokerRecord[], queue: string): Uint8Array {
  const [{ fencingToken, firstReceivedAt }] = records as [BrokerRecord]
  const isUsual = records.every(
    (record) => record.receipt === usualReceipt(record, record.attempt, record.fencingToken),
  )
  const isNew = records.every(({ attempt }) => attempt === 1)
  const history = {
    attempts: records.map(({ attempt }) => attempt),
    firstReceivedAt: records.map(({ firstReceivedAt = null }) => firstReceivedAt),
  }
  return packDelivery(records, 0, queue, {
    ...(isNew ? { firstReceivedAt } : history),
    fencingToken,
    fencingTokens: fencingTokensOf(records),
    ...(!isUsual && { receipts: records.map(({ receipt }) => receipt) }),
  })
}

/** Returns the fencing token of each record, or undefined if all of the tokens are equal. */
export function fencingTokensOf(records: readonly BrokerRecord[]): number[] | undefined {
  const first = records[0]?.fencingToken
  return records.some(({ fencingToken }) => fencingToken !== first)
    ? records.map(({ fencingToken }) => fencingToken)
    : undefined
}

export function usualReceipt(
  { feed, index }: Pick<Delivered, 'feed' | 'index'>,
  attempt: number,
  fencingToken: number,
) {
  return `${feed}/${index}/${attempt}/${fencingToken}`
}

export function fieldsOf({ key, headers, time, publisher, feed, seq, index, offset }: Delivered) {
  return { key, headers, time, publisher, feed, seq, index, offset }
}

function runsOf(messages: readonly Delivered[]): Run[] {
  const runs: Run[] = []
  for (const { publisher, feed, seq, index, offset } of messages) {
    const last = runs.at(-1)
    if (
      last?.feed === feed &&
      last.seq === seq &&
      last.index + last.count === index &&
      last.offset + last.count === offset
    ) {
      last.count++
    } else {
      runs.push({ publisher, feed, seq, index, offset, count: 1 })
    }
  }
  return runs
}
