/** Converts messages as RabbitMQ does. Headers that begin with `x-` are annotations in AMQP 1.0. */
import { unescape as unescapeUrl } from 'node:querystring'
import type { Scope } from '../../../broker/scope.ts'
import type { FieldValue } from '../../amqp091/field-table.ts'
import { deliveredProperties, exactHeaderOf } from '../../amqp091/message.ts'
import type { Properties } from '../../amqp091/methods.ts'
import type { JmsDelivery, JmsMessage } from '../../jms/types.ts'
import { routingIn } from '../../rabbitmq/addresses.ts'
import { composite, type Fields, fieldsIn } from '../composites.ts'
import { Decoder } from '../decode.ts'
import { bytesOf } from '../encode.ts'
import { AmqpError } from '../errors.ts'
import { messageIn } from '../incoming-message.ts'
import { bodyParts } from '../outgoing-message.ts'
import { nativeHeaders, type Section, sectionCodes, sectionsIn, valueIn } from '../sections.ts'
import { described, entriesIn, symbolMap, type Value } from '../values.ts'
import { tableOf, valueOfField } from './fields.ts'

const queuePrefix = '/queues/'

export const queueAddressOf = (name: string): string => queuePrefix + encodeURIComponent(name.toWellFormed())

const find = (sections: readonly Section[], name: Section['name']) => sections.find((each) => each.name === name)
const short = (text: string | undefined) => (Buffer.byteLength(text ?? '') <= 255 ? text : undefined)

export function fieldsOf<N extends 'header' | 'properties'>(sections: readonly Section[], name: N): Fields<N> {
  const section = find(sections, `${name}:list`)
  return fieldsIn(name, section && new Decoder(section.bytes).value()) ?? {}
}

/** Throws `AmqpError`. */
export function rabbitMessageIn(
  bytes: Buffer,
  now: number,
): { message: JmsMessage; standard: Fields<'properties'>; copies: string[] } {
  const { message } = messageIn(bytes, now)
  const sections = sectionsIn(bytes)
  const [{ priority, ttl }, standard] = [fieldsOf(sections, 'header'), fieldsOf(sections, 'properties')]
  const annotations = tableOf(valueIn(find(sections, 'message-annotations:map')))
  const headers = Object.assign(
    tableOf(valueIn(find(sections, 'application-properties:map'))),
    Object.fromEntries(Object.entries(annotations).filter(([name]) => name.startsWith('x-'))),
  )
  const replyTo = standard.replyTo?.startsWith(queuePrefix)
    ? unescapeUrl(standard.replyTo.slice(queuePrefix.length))
    : standard.replyTo
  const exact = exactHeaderOf({
    headers,
    deliveryMode: message.isPersistent ? 2 : 1,
    priority,
    expiration: ttl?.toString(),
    timestamp: standard.creationTime && Math.max(0, Math.floor(standard.creationTime / 1_000)),
    messageId: short(message.id),
    correlationId: short(message.correlationId),
    replyTo: short(replyTo),
    userId: short(standard.userId && Buffer.from(standard.userId).toString()),
    contentType: short(standard.contentType),
    contentEncoding: short(standard.contentEncoding),
  })
  // RabbitMQ takes the time to live only from the header.
  const expiration = ttl === undefined ? 0 : Math.ceil(now + ttl)
  const properties = new Map(message.properties)
  if (typeof annotations['x-delay'] === 'number')
    properties.set('x-delay', { text: `${annotations['x-delay']}`, type: 'number' })
  const native = { ...message.native, ...exact }
  const copies = annotations['x-cc'] ?? []
  if (!Array.isArray(copies) || !copies.every((key) => typeof key === 'string'))
    throw new AmqpError('amqp:invalid-field', 'the annotation x-cc must be a list of strings')
  return { message: { ...message, properties, rank: priority ?? 0, expiration, native }, standard, copies }
}

/** Returns the parts of the encoded message. A large body is not copied. */
export function rabbitMessageParts(
  scope: Scope,
  { message, destination, attempt, streamOffset }: JmsDelivery,
): Uint8Array[] {
  const { native = {} } = message
  const properties = deliveredProperties(native)
  const header = composite('header', {
    durable: message.isPersistent,
    priority: properties.priority,
    ttl: properties.expiration === undefined ? undefined : Math.min(Number(properties.expiration) || 0, 2 ** 32 - 1),
    firstAcquirer: attempt === 1,
    deliveryCount: attempt - 1,
  })
  const original = originalIn(native[nativeHeaders.sections])
  const all = Object.entries(properties.headers ?? {})
  const { exchange, key } = routingIn(scope, native, destination.route?.key ?? '')
  const annotations = symbolMap({
    ...Object.fromEntries(
      all.filter(([name]) => name.startsWith('x-')).map(([name, value]) => [name, valueOfField(value)]),
    ),
    ...Object.fromEntries(original?.annotations ?? []),
    'x-exchange': exchange,
    'x-routing-key': key,
    'x-stream-offset': streamOffset === undefined ? undefined : valueOfField(streamOffset),
  })
  const front = bytesOf(header, described(sectionCodes['message-annotations:map'], annotations))
  if (original === undefined)
    return [front, bareSectionsOf(properties, all), ...bodyParts({ ...message, kind: 'bytes', native: {} })]
  const footer = Buffer.from(native[nativeHeaders.footer] ?? '', 'base64')
  return [front, ...original.bare, ...bodyParts(message), footer]
}

/** Returns undefined unless the sender used AMQP 1.0. A sender of another protocol can put any text into the header. */
function originalIn(base64: string | undefined): { annotations: Map<string, Value>; bare: Buffer[] } | undefined {
  if (base64 === undefined) return undefined
  try {
    const sections = sectionsIn(Buffer.from(base64, 'base64'))
    const own = find(sections, 'message-annotations:map')
    const bare = sections.filter((each) => each !== own).map(({ bytes }) => bytes)
    return { annotations: entriesIn(valueIn(own)), bare }
  } catch (error) {
    if (!(error instanceof AmqpError)) throw error
    return undefined
  }
}

function bareSectionsOf(properties: Properties, headers: [string, FieldValue][]): Buffer {
  const { messageId, correlationId, replyTo, userId, contentType, contentEncoding, timestamp, appId } = properties
  const standard = composite('properties', {
    messageId,
    correlationId,
    userId: userId === undefined ? undefined : Buffer.from(userId),
    replyTo: replyTo === undefined ? undefined : queueAddressOf(replyTo),
    contentType,
    contentEncoding,
    creationTime: timestamp && 1_000 * timestamp,
    groupId: appId,
  })
  const isSimple = (value: FieldValue) =>
    typeof value !== 'object' || value === null || value instanceof Date || value instanceof Uint8Array
  const own = headers.filter(([name, value]) => !name.startsWith('x-') && isSimple(value))
  const application = described(sectionCodes['application-properties:map'], valueOfField(Object.fromEntries(own)))
  return own.length === 0 ? bytesOf(standard) : bytesOf(standard, application)
}
