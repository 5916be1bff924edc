/**
 * Stores the header fields of a JMS message as headers. OpenWire, STOMP, AMQP 1.0 and selectors all use this mapping,
 * so a field means the same to each of them. A field with its default value takes no header.
 */
import type { Headers } from '../types.ts'
import { deadLetterHeaders, jmsHeaders, retainedIn, scheduleHeaders, sendHeaders } from './headers.ts'
import {
  headersOf,
  type Property,
  propertiesIn,
  type StandardProperties,
  standardProperty,
  untypedHeadersOf,
} from './properties.ts'

/** `messageId`, `correlationId`, `type` and `replyTo` are the JMS fields of the same names. */
export interface JmsFields extends StandardProperties {
  /** From 0 to 9. */
  priority: number
  isPersistent: boolean
  /** When the sender sent the message, in ms since 1970. If undefined, readers get the time of the record. */
  timestamp: number | undefined
  /** In ms since 1970, or 0 if the message never expires. The sender must also set `Envelope.expiresMs`. */
  expiration: number
  groupId?: string | undefined
  groupSequence?: number | undefined
}

export const defaultPriority = 4
const priorityMax = 9

export function jmsHeadersOf(
  fields: JmsFields,
  properties: Iterable<readonly [name: string, property: Property]>,
): Record<string, string> {
  return withFields(headersOf(fields, properties), fields)
}

/** Like `jmsHeadersOf`, for a protocol without types. Selectors can compare such properties with numbers. */
export function untypedJmsHeadersOf(
  fields: JmsFields,
  properties: Iterable<readonly [name: string, text: string]>,
): Record<string, string> {
  return withFields(untypedHeadersOf(fields, properties), fields)
}

function withFields(headers: Record<string, string>, fields: JmsFields): Record<string, string> {
  const { timestamp, expiration, groupId, groupSequence = 0 } = fields
  const priority = Math.max(0, Math.min(fields.priority, priorityMax))
  if (priority !== defaultPriority) headers[sendHeaders.priority] = String(priority)
  if (!fields.isPersistent) headers[jmsHeaders.isTransient] = 'true'
  if (timestamp !== undefined) headers[jmsHeaders.timestamp] = String(timestamp)
  // A queue replaces `expires` with a time on the peer's clock, but the receiver must see exactly the sender's value.
  if (expiration > 0) headers[sendHeaders.expires] = headers[jmsHeaders.expiration] = String(expiration)
  if (groupId !== undefined) headers[sendHeaders.group] = groupId
  if (groupSequence !== 0) headers[jmsHeaders.groupSequence] = String(groupSequence)
  return headers
}

/** Reads a message from any protocol as a JMS message. */
export function jmsPartsIn(headers: Headers): { fields: JmsFields; properties: [string, Property][] } {
  const { standard, application } = propertiesIn(headers)
  // `Object.assign` is much faster than a spread that is followed by more fields.
  const fields: JmsFields = Object.assign(standard, {
    priority: priorityIn(headers),
    isPersistent: isPersistent(headers),
    timestamp: timestampIn(headers),
    expiration: expirationIn(headers),
    groupId: headers[sendHeaders.group],
    groupSequence: groupSequenceIn(headers),
  })
  return { fields, properties: application }
}

export function isPersistent(headers: Headers): boolean {
  return headers[jmsHeaders.isTransient] === undefined
}

/** Returns `JMSMessageID`. A message without an id gets that of its record. Each repeat of a schedule has its own. */
export function messageIdIn(headers: Headers, recordId: string | undefined): string | undefined {
  const given = standardProperty(headers, 'messageId')
  if (given === undefined) return recordId && `ID:${recordId}`
  const occurrence = headers[scheduleHeaders.occurrence] ?? '0'
  return occurrence === '0' ? given : `${given}:${occurrence}`
}

/** Returns the priority that the sender gave. A queue with fewer levels replaces `priority`, but not `rank`. */
export function priorityIn(headers: Headers): number {
  const priority = integerIn(headers[sendHeaders.rank]) ?? integerIn(headers[sendHeaders.priority]) ?? defaultPriority
  return Math.max(0, Math.min(priority, priorityMax))
}

export function timestampIn(headers: Headers): number | undefined {
  return integerIn(headers[jmsHeaders.timestamp])
}

/** A dead letter, or a message that was sent again, has no expiration. A client would otherwise discard it. */
export function expirationIn(headers: Headers): number {
  const expires = headers[sendHeaders.expires]
  if (expires === undefined || headers[deadLetterHeaders.reason] !== undefined) return 0
  const [given, stored, retained] = [integerIn(headers[jmsHeaders.expiration]), integerIn(expires), retainedIn(headers)]
  if (given !== undefined || stored === undefined || retained === undefined) return given ?? stored ?? 0
  // A retention period can still be raised, so the client must not apply it.
  return retained.ownMs === undefined ? 0 : stored - retained.ms + retained.ownMs
}

export function groupSequenceIn(headers: Headers): number {
  return (integerIn(headers[jmsHeaders.groupSequence]) ?? 0) | 0
}

function integerIn(text: string | undefined): number | undefined {
  return text !== undefined && /^-?\d{1,18}$/.test(text) ? Number(text) : undefined
}
