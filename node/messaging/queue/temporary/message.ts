/**
 * The wire format of the messages that peers exchange about temporary queues. Each message is sent as one record.
 * The record's headers are the message's headers, and the record's value is this protobuf:
 *   message Message { bytes value = 1; repeated string targets = 2; uint64 expiresMs = 3; string about = 4;
 *                     string run = 5; uint64 number = 6; repeated string except = 7; }
 * - `targets` lists the receiving peer's queues and bindings to which the payload `value` is delivered.
 * - `except` lists bindings whose queues already have the message, which has been routed again.
 * - `expiresMs` is the time to live of the message. If it is absent or 0, the message does not expire.
 * - If `run` and `number` are set, the receiver confirms the message with a receipt.
 * - `about` holds a request or a reply as JSON (see below).
 */
import { z } from 'zod'
import { propertyTypes, type TypedBindOptions } from '../../../base/message/properties.ts'
import type { Headers } from '../../../base/types.ts'
import { WireError } from '../../../base/wire/error.ts'
import { MessageReader, MessageWriter } from '../../../base/wire/protobuf.ts'

const id = z.string().max(64)
const queue = z.string().max(2_048)
const whole = z.int().min(0)
/**
 * A number that identifies the requesting peer's process, and changes with each restart. The peer's presence card has
 * the same number.
 */
const run = whole.optional()

/**
 * A request to the peer that hosts a temporary queue. `queue` is the id of the queue on that peer. `id` identifies the
 * consumer or the request, so that replies and later requests can refer to it.
 */
const request = z.discriminatedUnion('do', [
  z.object({
    do: z.literal('consume'),
    id,
    queue,
    credit: whole,
    priority: z.number(),
    // The host replies to the request. The reply is `done` if the consumer is accepted, and `failed` otherwise.
    isExclusive: z.boolean().optional(),
    run,
    selector: z.string().optional(),
  }),
  // The host sends a `record` reply for each message of one page, beginning with the message number `from` and ending
  // before `until`. Its `done` reply has the `until` for the next page, if there is one.
  z.object({
    do: z.literal('browse'),
    id,
    queue,
    from: whole,
    until: whole.optional(),
    selector: z.string().optional(),
  }),
  z.object({ do: z.literal('end'), id }),
  z.object({
    do: z.literal('settle'),
    id,
    how: z.enum(['ack', 'nack', 'reject']),
    numbers: z.array(whole),
    isUnused: z.boolean().optional(),
  }),
  z.object({ do: z.literal('credit'), id, credit: whole }),
  z.object({ do: z.literal('touch'), id, queue }),
  z.object({ do: z.enum(['take', 'count', 'purge', 'delete']), id, queue, run }),
  z.object({
    do: z.enum(['bind', 'unbind']),
    id,
    queue,
    exchange: z.string(),
    options: z.record(z.string(), z.unknown()).transform((options) => options as TypedBindOptions),
    types: z.record(z.string(), z.enum(propertyTypes)).optional(),
    label: z.string().optional(),
  }),
])
export type QueueRequest = z.output<typeof request>

const counts = z.object({ ready: whole, inFlight: whole, consumers: whole })
/** A `record` reply delivers a message to the consumer. A `gone` reply means that the queue no longer exists. */
const reply = z.discriminatedUnion('re', [
  z.object({ re: z.literal('record'), id, number: whole, attempt: whole }),
  z.object({
    re: z.literal('done'),
    id,
    count: whole.optional(),
    counts: counts.optional(),
    about: z.string().optional(),
    until: whole.optional(),
  }),
  z.object({ re: z.literal('failed'), id, reason: z.string() }),
  z.object({ re: z.literal('gone'), id }),
  z.object({ re: z.literal('taken'), id, taken: z.array(whole), refused: z.array(whole) }),
])
export type QueueReply = z.output<typeof reply>

export interface ReceiptRequest {
  run: string
  number: number
}

export interface PeerMessage {
  value: Uint8Array
  headers: Headers
  targets: readonly string[]
  except?: readonly string[] | undefined
  expiresMs?: number | undefined
  about?: QueueRequest | QueueReply | undefined
  receipt?: ReceiptRequest | undefined
}

export function encodeMessage({ value, targets, except = [], expiresMs, about, receipt }: PeerMessage): Uint8Array {
  const message = new MessageWriter().bytes(1, value)
  for (const target of targets) message.text(2, target)
  for (const target of except) message.text(7, target)
  if (expiresMs !== undefined) message.int(3, Math.max(1, Math.round(expiresMs)))
  if (about !== undefined) message.text(4, JSON.stringify(about))
  if (receipt !== undefined) message.text(5, receipt.run).int(6, receipt.number)
  return message.finish()
}

/** Throws `WireError`. */
export function decodeMessage(bytes: Uint8Array, headers: Headers): PeerMessage {
  const message = new MessageReader(bytes)
  return {
    value: message.bytes(1),
    headers,
    targets: message.all(2).map((target) => Buffer.from(target).toString()),
    ...(message.has(7) && { except: message.all(7).map((target) => Buffer.from(target).toString()) }),
    expiresMs: message.int(3) || undefined,
    about: message.has(4) ? aboutIn(message.text(4)) : undefined,
    receipt: message.has(5) ? { run: message.text(5), number: message.int(6) } : undefined,
  }
}

function aboutIn(text: string): QueueRequest | QueueReply {
  try {
    const about = JSON.parse(text)
    return 're' in about ? reply.parse(about) : request.parse(about)
  } catch (cause) {
    throw new WireError('not a request or reply about a queue', { cause })
  }
}
