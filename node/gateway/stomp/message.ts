/** Converts between the frames SEND and MESSAGE and JMS messages, with the headers that ActiveMQ uses. */
import { isUtf8 } from 'node:buffer'
import { defaultPriority } from '../../base/message/jms.ts'
import type { Property } from '../../base/message/properties.ts'
import { javaTextOf, typedValueOf } from '../../base/message/values.ts'
import { JmsError } from '../jms/errors.ts'
import { decodeMap, decodeStream, type Primitive } from '../jms/primitives.ts'
import type { JmsDelivery, JmsMessage } from '../jms/types.ts'
import type { Frame } from './frames.ts'
import type { Names } from './names.ts'

/** Headers that describe the frame or a delivery. They never become properties, and no property becomes one of them. */
const frameHeaders = new Set(
  'destination receipt transaction content-length message-id subscription ack redelivered amq-msg-type'.split(' '),
)
const fieldHeaders = new Set(
  'correlation-id type expires timestamp priority persistent content-type JMSXGroupID JMSXGroupSeq JMSXUserID'.split(
    ' ',
  ),
)

/** Throws `JmsError`. */
export function integerHeader({ headers }: Frame, name: string): number | undefined {
  const text = headers.get(name)?.trim()
  if (text === undefined) return undefined
  if (/^[+-]?\d{1,19}$/.test(text)) return Math.max(0, Math.min(Number(text), Number.MAX_SAFE_INTEGER))
  throw new JmsError('invalid-message', `the header ${name} must be a whole number`)
}

/** Throws `JmsError`. */
export function messageOf(frame: Frame, names: Names, now: number): JmsMessage {
  const { headers, body } = frame
  const replyTo = names.replyDestinationOf(headers.get('reply-to') ?? '')
  const properties = new Map<string, Property>()
  for (const [name, text] of headers)
    if (!frameHeaders.has(name) && !fieldHeaders.has(name)) properties.set(name, { text, type: undefined })
  if (replyTo !== undefined) properties.delete('reply-to')
  return {
    kind: kindOf(frame),
    body,
    properties,
    isPersistent: headers.get('persistent') === 'true',
    priority: Math.min(integerHeader(frame, 'priority') ?? defaultPriority, 9),
    timestamp: integerHeader(frame, 'timestamp') ?? Math.floor(now),
    expiration: integerHeader(frame, 'expires') ?? 0,
    correlationId: headers.get('correlation-id'),
    replyTo,
    type: headers.get('type'),
    groupId: headers.get('JMSXGroupID'),
    groupSequence: sequenceIn(headers.get('JMSXGroupSeq')),
    contentType: headers.get('content-type'),
  }
}

/** The number can be -1, with which a client asks to close the group. */
function sequenceIn(text: string | undefined): number | undefined {
  return text === undefined ? undefined : Number(text) | 0
}

function kindOf({ headers, body }: Frame): 'text' | 'bytes' {
  const asked = headers.get('amq-msg-type')?.toLowerCase() ?? (headers.has('content-length') ? 'bytes' : 'text')
  if (asked !== 'text' && asked !== 'bytes') throw new JmsError('invalid-message', 'amq-msg-type must be text or bytes')
  return asked === 'text' && isUtf8(body) ? 'text' : 'bytes'
}

/** Returns the headers and the body of a MESSAGE frame, without the headers that identify the delivery. */
export function contentOf(delivery: JmsDelivery, names: Names): { headers: Map<string, string>; body: Uint8Array } {
  const { message, destination, originalDestination, attempt } = delivery
  const json = jsonOf(message)
  const body = json ?? message.body ?? new Uint8Array()
  // Clients take a frame with `content-length` for a bytes message. Text needs the header only if it has a zero byte.
  const hasLength = (message.kind !== 'text' && message.kind !== 'none') || body.includes(0)
  const fields = {
    destination: names.nameOf(destination),
    'content-length': hasLength ? body.length : undefined,
    'content-type': json === undefined ? message.contentType : 'application/json',
    expires: message.expiration,
    priority: message.priority,
    timestamp: message.timestamp,
    persistent: message.isPersistent || undefined,
    redelivered: attempt > 1 || undefined,
    'correlation-id': message.correlationId,
    'reply-to': message.replyTo && names.nameOf(message.replyTo),
    type: message.type,
    'original-destination': originalDestination && names.nameOf(originalDestination),
    JMSXGroupID: message.groupId,
    JMSXGroupSeq: message.groupSequence || undefined,
  }
  const headers = new Map<string, string>()
  for (const [name, value] of Object.entries(fields)) if (value !== undefined) headers.set(name, String(value))
  for (const [name, property] of message.properties)
    if (!headers.has(name) && !frameHeaders.has(name)) headers.set(name, textOf(property))
  return { headers, body }
}

function textOf(property: Property): string {
  const typed = property.type === 'number' ? typedValueOf(property) : undefined
  return typed?.type === 'float' || typed?.type === 'double' ? javaTextOf(typed) : property.text
}

/** Returns the body of a map or stream message as JSON.  */
function jsonOf({ kind, body }: JmsMessage): Buffer | undefined {
  if ((kind !== 'map' && kind !== 'stream') || body === undefined) return undefined
  try {
    const value: Primitive =
      kind === 'map' ? { type: 'map', value: decodeMap(body) } : { type: 'list', value: decodeStream(body) }
    return Buffer.from(jsonTextOf(value))
  } catch {
    // A body that cannot be decoded is delivered as it is.
    return undefined
  }
}

function jsonTextOf(each: Primitive): string {
  switch (each.type) {
    case 'null':
      return 'null'
    case 'long':
      return String(each.value)
    case 'bytes':
      return `"${Buffer.from(each.value).toString('base64')}"`
    case 'list':
      return `[${each.value.map(jsonTextOf).join(',')}]`
    case 'map':
      return `{${Array.from(each.value, ([name, value]) => `${JSON.stringify(name)}:${jsonTextOf(value)}`).join(',')}}`
    default:
      return JSON.stringify(each.value)
  }
}
