/**
 * The messages on the WebSockets of the local API. A control message is JSON text. A binary message carries records,
 * and consists of a header length (u32, big-endian), a JSON header, and a record batch.
 */
import { z } from 'zod'
import { limits } from '../../base/limits.ts'
import type { FeedId, GroupOptions, Outgoing, QueueOptions, StartPosition, TopicName } from '../../base/types.ts'
import { encodeRecords, type RecordInput } from '../../base/wire/body.ts'
import { countedJsonOf } from '../../base/wire/json.ts'
import { reasonOf } from '../../base/wire/reason.ts'
import { openRecords } from '../../base/wire/record.ts'
import { badRequest } from './failures.ts'

const confirm = z.union([z.literal('auto'), z.int().min(0)]).optional()
const timeoutMs = z
  .number()
  .positive()
  .max(2 ** 31 - 1)
  .optional()
export const whole = z.int().min(0)

/** The first message on `/v1/publish`. If `many` is set, the whole connection serves a single call of `publishMany`. */
export const publishOpening = z.strictObject({
  topic: z.string(),
  many: z.strictObject({ confirm, timeoutMs }).optional(),
})
/**
 * The header of a binary message on `/v1/publish`. `topic` defaults to the topic in the connection's first message.
 * `id` identifies the message's first record. The following records have the ids `id + 1`, `id + 2` and so on.
 */
export const publishHead = z.strictObject({
  topic: z.string().optional(),
  count: z.int().min(1).max(limits.batchRecordsMax),
  id: whole.optional(),
  confirm,
  timeoutMs,
  /** If true, the records fail with `TopicDeleted` unless the topic is a queue. */
  isQueue: z.boolean().optional(),
})
export const topicName = z.string().transform((text) => text as TopicName)
export const feedId = z.string().transform((text) => text as FeedId)
export const subscribeOpening = z.strictObject({
  topic: z.string(),
  name: z.string().optional(),
  from: z
    .union([z.literal(['earliest', 'latest']), z.strictObject({ time: z.number() }), z.strictObject({ offset: whole })])
    .optional(),
  /**
   * Used to resume a subscription to a topic pattern. For each topic, it gives the last record that the client received
   * before it lost its connection.
   */
  points: z
    .array(z.strictObject({ topic: topicName, feed: feedId, index: whole, offset: whole }))
    .max(limits.apiPointsMax)
    .optional(),
  /** If true, the peer sends `{ type: 'filled' }` when it has sent all existing records. */
  marksEnd: z.boolean().optional(),
  where: z.string().optional(),
})
/**
 * The messages from a subscriber to the peer.
 * - `taken` says how many bytes the subscriber has processed.
 * - `ack` acknowledges ranges of delivery numbers. The peer gives consecutive delivery numbers to the records that it
 *   sends on a WebSocket.
 */
export const subscriberMessage = z.discriminatedUnion('type', [
  z.strictObject({ type: z.literal('taken'), bytes: whole }),
  z.strictObject({
    type: z.literal('ack'),
    id: whole,
    ranges: z.array(z.tuple([whole, whole])).max(limits.unackedMax),
  }),
  z.strictObject({ type: z.literal('close') }),
])
export const publisherMessage = z.strictObject({ type: z.literal('end') })

/**
 * A number that may be NaN. JSON encodes NaN as null, and this schema turns null back into NaN. The core can then
 * reject the NaN with its usual error message.
 */
const jsonNumber = z
  .number()
  .nullable()
  .transform((number) => number ?? Number.NaN)
/** A start position. JSON has no dates, so a date is sent as `{ time }`. The core validates all other values. */
const position = z.union([z.strictObject({ time: jsonNumber }).transform(({ time }) => new Date(time)), z.unknown()])
export const positionOf = <T>() => position.transform((to) => to as T)
/**
 * Identifies what a client wants to open. The core validates the options.
 * - By default, the client opens the group `group` on the topic `topic`.
 * - If `log` is true, the group is on an ordered log, and `topic` is the log's name.
 * - If `queue` is true, the client opens a queue, and `topic` is the queue's name.
 */
export const groupOpening = z.strictObject({
  topic: z.string(),
  group: z.string(),
  options: z.looseObject({ from: position.optional() }).transform((options) => options as GroupOptions & QueueOptions),
  queue: z.boolean().optional(),
  log: z.boolean().optional(),
})
export type GroupOpening = z.infer<typeof groupOpening>
/** Stands for `Infinity`, which JSON cannot encode. */
export const unlimited = 'unlimited'
const concurrency = z.union([z.literal(unlimited).transform(() => Number.POSITIVE_INFINITY), jsonNumber])
export const consumeOpening = groupOpening.extend({ concurrency: concurrency.optional(), where: z.string().optional() })
/**
 * A record above this size might exhaust the memory of the client that reads it. The peer sends each such record in a
 * separate WebSocket message.
 */
export const largeBytes = 65_536
const deliveryNumbers = z.array(whole).max(limits.groupConcurrencyMax)
/** Ranges of delivery numbers. Each range is a pair `[first, last]`, and includes both ends. */
const deliveryRanges = z
  .array(z.tuple([whole, whole]).refine(([from, to]) => from <= to))
  .refine((ranges) => ranges.reduce((sum, [from, to]) => sum + 1 + to - from, 0) <= limits.groupConcurrencyMax)
/** Lets the acknowledgement wait for the queue's next write. */
const mayWait = z.boolean().optional()

/**
 * The messages from a consumer to the peer. If a message has an `id`, the peer's answer has the same `id`.
 * - `taken` lists the records that the client has passed to the application.
 * - `ask` tells the peer to resume delivery. The peer suspends delivery when the application has taken no record for a
 *   long time.
 */
export const consumerMessage = z.discriminatedUnion('type', [
  z.strictObject({ type: z.literal('taken'), numbers: deliveryNumbers }),
  z.strictObject({ type: z.literal('take'), id: whole, number: whole }),
  z.strictObject({ type: z.literal('ask') }),
  z.strictObject({ type: z.literal('ack'), id: whole, number: whole, result: z.unknown().optional(), mayWait }),
  z.strictObject({ type: z.literal('acks'), id: whole, ranges: deliveryRanges, mayWait }),
  z.strictObject({
    type: z.literal('nack'),
    id: whole,
    number: whole,
    delayMs: jsonNumber.optional(),
    backoffMs: jsonNumber.optional(),
    pauseMs: jsonNumber.optional(),
    reason: z.string().optional(),
  }),
  z.strictObject({ type: z.literal('reject'), id: whole, number: whole, reason: z.string().optional() }),
  z.strictObject({
    type: z.literal('extend'),
    id: whole,
    number: whole,
    ms: jsonNumber,
    progress: z.unknown().optional(),
  }),
  z.strictObject({ type: z.literal('end') }),
])
export type ConsumerMessage = z.infer<typeof consumerMessage>

export const frameType = 'application/octet-stream'

export function wirePosition(position: StartPosition): unknown {
  return position instanceof Date ? { time: position.getTime() } : position
}

export function wireOptions({ from, ...options }: GroupOptions & QueueOptions): Record<string, unknown> {
  return from === undefined ? options : { ...options, from: wirePosition(from) }
}

export function packFrame(head: object, body: Uint8Array): Uint8Array {
  const json = Buffer.from(JSON.stringify(head))
  const bytes = Buffer.allocUnsafe(4 + json.length + body.byteLength)
  bytes.writeUInt32BE(json.length, 0)
  json.copy(bytes, 4)
  bytes.set(body, 4 + json.length)
  return bytes
}

/** Splits a binary message into header and body. Throws `ApiFailed` with status 400 if the message is malformed. */
export function openFrame<T>(bytes: Buffer, head: z.ZodType<T>): { head: T; body: Uint8Array } {
  const length = bytes.length >= 4 ? bytes.readUInt32BE(0) : bytes.length
  if (4 + length > bytes.length) throw badRequest('a binary message is shorter than it says')
  return {
    head: parseJson(bytes.toString('utf8', 4, 4 + length), head),
    body: new Uint8Array(bytes.buffer, bytes.byteOffset + 4 + length, bytes.length - 4 - length),
  }
}

export function parseJson<T>(text: string, shape: z.ZodType<T>): T {
  const value = countedJsonOf(text)
  if (value === undefined) throw badRequest('a message is not JSON')
  return checkShape(value, shape)
}

export function checkShape<T>(value: unknown, shape: z.ZodType<T>): T {
  const parsed = shape.safeParse(value)
  if (parsed.success) return parsed.data
  throw badRequest(`a message has the wrong shape: ${z.prettifyError(parsed.error)}`)
}

export function packOutgoing(head: Omit<z.infer<typeof publishHead>, 'count'>, records: RecordInput[]): Uint8Array {
  return packFrame({ ...head, count: records.length }, encodeRecords(records, 0))
}

/** Throws `ApiFailed` for malformed records. */
export function openOutgoing(body: Uint8Array, count: number): Outgoing<Uint8Array>[] {
  try {
    const batch = openRecords(body, count)
    return Array.from({ length: count }, (_, i) => ({
      value: batch.value(i),
      key: batch.key(i),
      headers: batch.headers(i),
    }))
  } catch (error) {
    throw badRequest(`the records cannot be read: ${reasonOf(error)}`)
  }
}
