/** Converts between JMS messages and the records of the core. `message/jms.ts` has the headers of the JMS fields. */
import { isUtf8 } from 'node:buffer'
import { limits } from '../../base/limits.ts'
import { deadLetterHeaders, jmsHeaders } from '../../base/message/headers.ts'
import { jmsHeadersOf, jmsPartsIn, messageIdIn, untypedJmsHeadersOf } from '../../base/message/jms.ts'
import { type Content, packContent, unpackContent } from '../../base/message/overflow.ts'
import type { Headers, Schedule } from '../../base/types.ts'
import { nameOf } from '../../base/wire/namespace.ts'
import { subjectHeaders } from '../../base/wire/subject.ts'
import { type Destination, destinationOf } from './destination.ts'
import { JmsError } from './errors.ts'
import { replyToOf, topicOf } from './names.ts'
import { messageProperties } from './options.ts'
import type { BodyKind, JmsMessage } from './types.ts'

/** The kind of the body. It ends with `-null` if the body is null. */
const bodyHeader = 'grapevine-jms-body'
const kinds: readonly string[] = ['text', 'bytes', 'map', 'stream', 'object', 'none'] satisfies BodyKind[]
const textual = /^text\/|^application\/(?:.*\+)?(?:json|xml)\b/i
const empty = new Uint8Array(0)

/** A record from a queue, a browser or a subject. */
export interface Received extends Content {
  /** The subject, if the record comes straight from one. */
  readonly name?: string | undefined
  readonly time?: number | undefined
  readonly id?: string | undefined
}

/** Throws `JmsError` if the message is too large. */
export function contentOf(message: JmsMessage): Content {
  const { kind, body, replyTo, timestamp, groupId } = message
  // A consumer that forwards a scheduled message must not schedule it again. Its expiration is set when it is due.
  const isLater = isScheduled(message.properties)
  const properties = isLater ? withoutSchedule(message.properties) : message.properties
  const fields = {
    messageId: message.id,
    correlationId: message.correlationId,
    type: message.type,
    replyTo: replyTo && replyToOf(replyTo),
    contentType: message.contentType,
    contentEncoding: message.contentEncoding,
    priority: message.priority,
    isPersistent: message.isPersistent,
    timestamp,
    expiration: isLater ? 0 : Math.max(0, Math.min(message.expiration, latestTime)),
    groupId: groupId || undefined,
    groupSequence: message.groupSequence,
  }
  const headers = isUntyped(properties)
    ? untypedJmsHeadersOf(fields, textsOf(properties))
    : jmsHeadersOf(fields, properties)
  headers[bodyHeader] = body === undefined && kind !== 'none' ? `${kind}-null` : kind
  const content = packContent({ value: body ?? empty, headers: Object.assign(headers, message.native) })
  if (content.value.length <= limits.jmsMessageBytesMax) return content
  throw new JmsError('limit', `a message can have at most ${limits.jmsMessageBytesMax} bytes`)
}

/** The core ignores times with more than 15 digits. */
const latestTime = 10 ** 15 - 1

function isUntyped(properties: JmsMessage['properties']): boolean {
  for (const { type } of properties.values()) if (type !== undefined) return false
  return properties.size > 0
}

function textsOf(properties: JmsMessage['properties']): [string, string][] {
  return Array.from(properties, ([name, { text }]) => [name, text])
}

/** Reads a record from any protocol. `newId` supplies the id of a record that has none. */
export function messageOf(record: Received, newId: () => string): JmsMessage {
  const { value, headers } = unpackContent(record)
  const { fields, properties } = jmsPartsIn(headers)
  const [given = '', isNull] = headers[bodyHeader]?.split('-') ?? []
  const kind = kinds.includes(given) ? (given as BodyKind) : guessKind(record, value, fields.contentType)
  const reason = headers[deadLetterHeaders.reason]
  if (reason !== undefined) {
    const expiration = /^\d{1,15}$/.exec(headers[jmsHeaders.expiration] ?? '')?.[0] ?? '0'
    properties.push(['dlqDeliveryFailureCause', { text: reason, type: 'string' }])
    properties.push(['originalExpiration', { text: expiration, type: 'number', width: 'long' }])
  }
  return {
    kind,
    body: (isNull !== undefined || kind === 'none') && value.length === 0 ? undefined : value,
    properties: new Map(properties),
    isPersistent: fields.isPersistent,
    priority: fields.priority,
    timestamp: fields.timestamp ?? Math.floor(record.time ?? 0),
    expiration: fields.expiration,
    id: messageIdIn(headers, record.id) ?? newId(),
    correlationId: fields.correlationId,
    replyTo: fields.replyTo ? destinationOf(fields.replyTo) : undefined,
    type: fields.type,
    groupId: fields.groupId,
    groupSequence: fields.groupSequence,
    contentType: fields.contentType,
    contentEncoding: fields.contentEncoding,
    native: headers,
  }
}

/** A topic's message without a content type is bytes, because ActiveMQ delivers the messages of MQTT as bytes. */
function guessKind({ name, headers }: Received, body: Uint8Array, contentType: string | undefined): BodyKind {
  const isFromTopic = name !== undefined || headers[subjectHeaders.name] !== undefined
  return (contentType === undefined ? !isFromTopic : textual.test(contentType)) && isUtf8(body) ? 'text' : 'bytes'
}

/** Returns where a dead letter, or the copy of a topic's message, was first sent to. */
export function originIn(headers: Headers): Destination | undefined {
  const [subject, queue] = [headers[subjectHeaders.name], headers[deadLetterHeaders.topic]]
  if (subject !== undefined) return topicOf(subject)
  return queue === undefined ? undefined : destinationOf(nameOf(queue))
}

/** Reads the properties of ActiveMQ's scheduler. Throws `JmsError`. */
export function scheduleOf(properties: JmsMessage['properties']): Schedule | undefined {
  if (properties.size === 0) return undefined
  const given = optionsIn(properties)
  const delayMs = messageProperties.read(given, 'AMQ_SCHEDULED_DELAY')
  const periodMs = messageProperties.read(given, 'AMQ_SCHEDULED_PERIOD')
  const repeat = messageProperties.read(given, 'AMQ_SCHEDULED_REPEAT')
  const cron = messageProperties.read(given, 'AMQ_SCHEDULED_CRON') || undefined
  if (!delayMs && !repeat && cron === undefined) return undefined
  return { delayMs: delayMs && Math.max(0, delayMs), periodMs: periodMs && Math.max(0, periodMs), repeat, cron }
}

export function isScheduled(properties: JmsMessage['properties']): boolean {
  return scheduleOf(properties) !== undefined
}

function withoutSchedule(properties: JmsMessage['properties']): JmsMessage['properties'] {
  return new Map([...properties].filter(([name]) => !name.startsWith('AMQ_SCHEDULED_')))
}

/** Returns the texts of the properties that `options.ts` lists. */
export function optionsIn(properties: JmsMessage['properties']): Record<string, string> {
  const given: Record<string, string> = {}
  for (const [name, { text, type }] of properties)
    if (type !== 'null' && messageProperties.find(name)) given[name] = text
  return given
}
