/** Encodes a delivery as an AMQP 1.0 message. A message from another protocol is converted as ActiveMQ does it. */
import { stampsIn } from '../../base/message/headers.ts'
import { textOf } from '../jms/destination.ts'
import { decodeMap, decodeStream } from '../jms/primitives.ts'
import type { BodyKind, JmsDelivery, JmsMessage } from '../jms/types.ts'
import { ByteWriter } from '../kit/bytes.ts'
import { composite } from './composites.ts'
import { idOf, valueOfPrimitive, valueOfProperty } from './conversion.ts'
import { bytesOf, shortCodes, writeDescriptor, writeSize } from './encode.ts'
import { AmqpError } from './errors.ts'
import {
  type BodyForm,
  bodyKinds,
  destinationKinds,
  javaObjectType,
  jmsAnnotations,
  nativeHeaders,
  sectionCodes,
  sectionsIn,
  valueIn,
} from './sections.ts'
import { described, type Entry, entriesIn, symbolMap, type Value } from './values.ts'

const usualForms: Readonly<Record<BodyKind, BodyForm>> = {
  none: 'none',
  text: 'string',
  bytes: 'data',
  object: 'data',
  map: 'map',
  stream: 'sequence',
}
const uintMax = 2 ** 32 - 1
const valueCode = sectionCodes['amqp-value:*']

/** Returns the parts of the encoded message. A large body is not copied. */
export function messageParts(delivery: JmsDelivery, now: number): Uint8Array[] {
  const { message, attempt } = delivery
  const { expiration, native = {} } = message
  const header = composite('header', {
    durable: message.isPersistent,
    priority: message.priority,
    ttl: expiration === 0 ? undefined : Math.min(Math.max(1, Math.ceil(expiration - now)), uintMax),
    deliveryCount: attempt - 1,
  })
  // A dead letter must lose its original expiry time, or the client would discard it.
  const isOutdated = expiration === 0 && native[nativeHeaders.expires] !== undefined
  const original = isOutdated ? undefined : stamped(decoded(native[nativeHeaders.sections]), stampsIn(native))
  const footer = decoded(native[nativeHeaders.footer])
  const front = original === undefined ? [bytesOf(header, ...sectionsOf(delivery))] : [bytesOf(header), original]
  return [...front, ...bodyParts(message), ...(footer === undefined ? [] : [footer])]
}

function decoded(base64: string | undefined): Buffer | undefined {
  return base64 === undefined ? undefined : Buffer.from(base64, 'base64')
}

/** Returns undefined for sections that a sender of another protocol has damaged. */
function stamped(sections: Buffer | undefined, stamps: ReturnType<typeof stampsIn>): Buffer | undefined {
  if (sections === undefined || stamps === undefined) return sections
  try {
    const all = sectionsIn(sections)
    const own = all.find(({ name }) => name === 'application-properties:map')
    const entries = new Map<string, Value | undefined>([...entriesIn(valueIn(own)), ...Object.entries(stamps)])
    const value = [...entries].filter((entry): entry is [string, Value] => entry[1] !== undefined)
    const others = all.filter(({ name }) => name !== 'application-properties:map').map(({ bytes }) => bytes)
    return Buffer.concat([
      ...others,
      bytesOf(described(sectionCodes['application-properties:map'], { type: 'map', value })),
    ])
  } catch (error) {
    if (!(error instanceof AmqpError)) throw error
    return undefined
  }
}

function sectionsOf({ message, destination }: JmsDelivery): Value[] {
  const { kind, replyTo, native } = message
  const byte = (value: number): Value => ({ type: 'byte', value })
  const annotations = symbolMap({
    [jmsAnnotations.kind]: native?.[nativeHeaders.form] === 'encoded' ? undefined : byte(bodyKinds.indexOf(kind)),
    [jmsAnnotations.to]: byte(destinationKinds.indexOf(destination.kind)),
    [jmsAnnotations.replyTo]: replyTo && byte(destinationKinds.indexOf(replyTo.kind)),
  })
  const standard = composite('properties', {
    messageId: idOf(message.id),
    to: textOf(destination),
    subject: message.type,
    replyTo: replyTo && textOf(replyTo),
    correlationId: idOf(message.correlationId),
    contentType: kind === 'object' ? javaObjectType : message.contentType,
    contentEncoding: message.contentEncoding,
    absoluteExpiryTime: message.expiration || undefined,
    creationTime: message.timestamp || undefined,
    groupId: message.groupId,
    groupSequence: message.groupSequence ? message.groupSequence >>> 0 : undefined,
  })
  const value = Array.from(message.properties, ([name, property]): Entry => [name, valueOfProperty(property)])
  const application = described(sectionCodes['application-properties:map'], { type: 'map', value })
  return [
    described(sectionCodes['message-annotations:map'], annotations),
    standard,
    ...(value.length > 0 ? [application] : []),
  ]
}

export function bodyParts({ kind, body, native = {} }: JmsMessage): Uint8Array[] {
  const original = decoded(native[nativeHeaders.body])
  if (original !== undefined) return [original]
  const form = native[nativeHeaders.form] ?? usualForms[kind]
  if (body === undefined) {
    const hasNoSection =
      native[nativeHeaders.form] === 'none' || (form !== 'null' && kind !== 'text' && kind !== 'none')
    return hasNoSection ? [] : [bytesOf(described(valueCode, null))]
  }
  if (form === 'encoded') return [body]
  if (form === 'string' || form === 'binary') return sized(valueCode, shortCodes[form], body)
  const collection = form === 'map' || form === 'list' || form === 'sequence' ? collectionOf(form, body) : undefined
  return collection === undefined ? sized(sectionCodes['data:binary'], shortCodes.binary, body) : [collection]
}

function sized(section: number, shortCode: number, bytes: Uint8Array): Uint8Array[] {
  const to = new ByteWriter()
  writeDescriptor(to, section)
  writeSize(to, shortCode, bytes.length)
  return [to.take(), bytes]
}

/** Returns undefined if the body cannot be decoded.  */
function collectionOf(form: BodyForm, body: Uint8Array): Buffer | undefined {
  try {
    const value = valueOfPrimitive(
      form === 'map' ? { type: 'map', value: decodeMap(body) } : { type: 'list', value: decodeStream(body) },
    )
    return bytesOf(described(form === 'sequence' ? sectionCodes['amqp-sequence:list'] : valueCode, value))
  } catch {
    // The body is then delivered as bytes.
    return undefined
  }
}
