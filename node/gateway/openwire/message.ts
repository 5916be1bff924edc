/** Converts between OpenWire's messages and JMS messages. Only text and compression change a body. */

import { inflateSync } from 'node:zlib'
import { limits } from '../../base/limits.ts'
import { stampsIn } from '../../base/message/headers.ts'
import type { Property } from '../../base/message/properties.ts'
import { propertyOfValue, typedValueOf } from '../../base/message/values.ts'
import type { Destination } from '../jms/destination.ts'
import { JmsError } from '../jms/errors.ts'
import { fromJavaBytes, toJavaBytes } from '../jms/java-text.ts'
import { isScheduled } from '../jms/message.ts'
import { decodeMap, encodeMap, type Primitive } from '../jms/primitives.ts'
import type { BodyKind, JmsDelivery, JmsMessage } from '../jms/types.ts'
import type { DestinationKind, Draft, MessageKind, Structure } from './structures.ts'

const destinationKinds = { Queue: 'queue', Topic: 'topic', TempQueue: 'temp-queue', TempTopic: 'temp-topic' } as const
const bodyKinds = {
  Message: 'none',
  BytesMessage: 'bytes',
  MapMessage: 'map',
  ObjectMessage: 'object',
  StreamMessage: 'stream',
  TextMessage: 'text',
} as const
const destinationsByKind = inverseOf(destinationKinds)
const messagesByKind = inverseOf(bodyKinds)

/**
 * Marks a message whose id an OpenWire producer made. The value has the properties that headers cannot hold exactly
 * (characters, maps and lists), encoded and in base64.
 */
const nativeHeader = 'grapevine-openwire'
const producedId = /^(.*):(-?\d{1,15}):(-?\d{1,15}):(\d{1,15})$/s

export function destinationIn(given: Structure<DestinationKind> | undefined): Destination {
  if (!given?.name) throw new JmsError('invalid-destination', 'the command has no destination')
  return { kind: destinationKinds[given.kind], name: given.name }
}

export function draftOf({ kind, name }: Destination): Draft<DestinationKind> {
  return { kind: destinationsByKind[kind], name }
}

/** Identifies a message as the client does when it compares ids. */
export function keyOf({ producerId, producerSequenceId }: Draft<'MessageId'>): string {
  return `${producerId?.connectionId}:${producerId?.sessionId}:${producerId?.value}:${producerSequenceId}`
}

/** Throws `JmsError`. */
export function messageIn(given: Structure<MessageKind>): JmsMessage {
  if (given.kind === 'BlobMessage') throw new JmsError('invalid-message', 'blob messages are not supported')
  const { messageId, replyTo } = given
  const kind = bodyKinds[given.kind]
  const properties = new Map<string, Property>()
  const inexact = new Map<string, Primitive>()
  if (given.properties !== undefined && given.properties.length > limits.openWirePropertiesBytesMax)
    throw new JmsError('limit', `the properties can have at most ${limits.openWirePropertiesBytesMax} bytes`)
  for (const [name, value] of given.properties === undefined ? [] : decodeMap(given.properties)) {
    properties.set(name, propertyOf(value))
    if (value.type === 'char' || value.type === 'map' || value.type === 'list') inexact.set(name, value)
  }
  return {
    kind,
    body: bodyIn(kind, given),
    properties,
    isPersistent: given.persistent,
    priority: given.priority,
    timestamp: given.timestamp,
    expiration: given.expiration,
    id: messageId && (messageId.textView ?? keyOf(messageId)),
    correlationId: given.correlationId,
    replyTo: replyTo && destinationIn(replyTo),
    type: given.type,
    groupId: given.groupId,
    groupSequence: given.groupSequence,
    // A client with failover drops a second message with the same producer's id, such as the repeat of a schedule.
    native:
      inexact.size > 0 || !isScheduled(properties)
        ? { [nativeHeader]: inexact.size === 0 ? '' : encodeMap(inexact).toString('base64') }
        : undefined,
  }
}

/**
 * Returns the id under which a message is delivered. `tag` is the number of the delivery. A message from another
 * protocol gets `producerId` as its producer, and shows its own id as text.
 */
export function messageIdOf(message: JmsMessage, tag: number, producerId: Draft<'ProducerId'>): Draft<'MessageId'> {
  const parts = message.native?.[nativeHeader] === undefined ? null : producedId.exec(message.id ?? '')
  if (parts === null)
    return {
      kind: 'MessageId',
      textView: message.id,
      producerId,
      producerSequenceId: tag % 2 ** 31,
      brokerSequenceId: tag,
    }
  const [, connectionId, sessionId, value, sequence] = parts
  return {
    kind: 'MessageId',
    producerId: { kind: 'ProducerId', connectionId, sessionId: Number(sessionId), value: Number(value) },
    producerSequenceId: Number(sequence),
    brokerSequenceId: tag,
  }
}

export function messageFor(delivery: JmsDelivery, messageId: Draft<'MessageId'>, now: number): Draft<MessageKind> {
  const { message, destination, originalDestination, attempt } = delivery
  return {
    kind: messagesByKind[message.kind],
    producerId: messageId.producerId,
    destination: draftOf(destination),
    originalDestination: originalDestination && draftOf(originalDestination),
    messageId,
    groupId: message.groupId,
    groupSequence: message.groupSequence,
    correlationId: message.correlationId,
    persistent: message.isPersistent,
    expiration: message.expiration,
    priority: message.priority,
    replyTo: message.replyTo?.name.trim() ? draftOf(message.replyTo) : undefined,
    timestamp: message.timestamp,
    type: message.type,
    content: contentOf(message),
    properties: propertiesOf(message),
    redeliveryCounter: attempt - 1,
    brokerInTime: message.timestamp,
    brokerOutTime: Math.floor(now),
    groupFirstForConsumer: delivery.isFirstOfGroup,
  }
}

function bodyIn(kind: BodyKind, { content, compressed }: Structure<MessageKind>): Buffer | undefined {
  if (content === undefined) return undefined
  const body = compressed ? inflated(kind, content) : content
  if (kind !== 'text') return body
  const length = body.length < 4 ? Number.NaN : body.readInt32BE()
  if (!(length <= body.length - 4)) throw new JmsError('invalid-message', 'the text is cut short')
  return length < 0 ? undefined : fromJavaBytes(body.subarray(4, 4 + length))
}

/** Other protocols know nothing of this compression, and the log compresses its batches anyway. */
function inflated(kind: BodyKind, content: Buffer): Buffer {
  const options = { maxOutputLength: limits.openWireFrameBytesMax }
  try {
    if (kind !== 'bytes') return inflateSync(content, options)
    // The client compresses its whole buffer, so the length that precedes the data says where the body ends.
    return inflateSync(content.subarray(4), options).subarray(0, content.readUInt32BE())
  } catch (cause) {
    throw new JmsError('invalid-message', 'the compressed body is damaged or too large', { cause })
  }
}

function contentOf({ kind, body }: JmsMessage): Buffer | undefined {
  if (body === undefined) return undefined
  const bytes = Buffer.from(body.buffer, body.byteOffset, body.length)
  if (kind !== 'text') return bytes
  const text = toJavaBytes(bytes)
  const content = Buffer.allocUnsafe(4 + text.length)
  text.copy(content, content.writeUInt32BE(text.length))
  return content
}

function propertyOf(primitive: Primitive): Property {
  if (primitive.type === 'map' || primitive.type === 'list')
    return { text: JSON.stringify(plainOf(primitive)), type: 'json' }
  if (primitive.type === 'null') return propertyOfValue({ type: 'null', value: null })
  if (primitive.type === 'char' || primitive.type === 'string') return { text: primitive.value, type: 'string' }
  return propertyOfValue(primitive as Parameters<typeof propertyOfValue>[0])
}

function plainOf(primitive: Primitive): unknown {
  if (primitive.type === 'null') return null
  if (primitive.type === 'list') return primitive.value.map(plainOf)
  if (primitive.type === 'map')
    return Object.fromEntries([...primitive.value].map(([name, each]) => [name, plainOf(each)]))
  return primitive.type === 'long' || primitive.type === 'bytes' ? propertyOf(primitive).text : primitive.value
}

function propertiesOf({ properties, native }: JmsMessage): Buffer | undefined {
  if (properties.size === 0) return undefined
  const exact = exactIn(native?.[nativeHeader])
  for (const name in stampsIn(native ?? {})) exact?.delete(name)
  const primitives = new Map<string, Primitive>()
  for (const [name, property] of properties) primitives.set(name, exact?.get(name) ?? typedValueOf(property))
  return encodeMap(primitives)
}

function exactIn(text: string | undefined): Map<string, Primitive> | undefined {
  try {
    return text ? decodeMap(Buffer.from(text, 'base64')) : undefined
  } catch {
    // An application can write a damaged header through another protocol. The plain properties then apply.
    return undefined
  }
}

function inverseOf<K extends string, V extends string>(table: Readonly<Record<K, V>>): Record<V, K> {
  return Object.fromEntries(Object.entries(table).map(([key, value]) => [value, key]))
}
