/**
 * Converts an AMQP 1.0 message into a JMS message. The result has the properties in two forms: readable by selectors
 * and by other protocols, and as the original bytes for AMQP 1.0 consumers. Its body is the bare content, such as text.
 */
import { isUtf8 } from 'node:buffer'
import { limits } from '../../base/limits.ts'
import { defaultPriority } from '../../base/message/jms.ts'
import type { Property } from '../../base/message/properties.ts'
import { type Destination, destinationOf } from '../jms/destination.ts'
import { encodeMap, encodeStream } from '../jms/primitives.ts'
import type { BodyKind, JmsMessage } from '../jms/types.ts'
import { fieldsIn } from './composites.ts'
import { idTextOf, primitiveOf, propertyOf } from './conversion.ts'
import { Decoder } from './decode.ts'
import { shortCodes } from './encode.ts'
import { decodeError } from './errors.ts'
import {
  type BodyForm,
  bodyKinds,
  destinationKinds,
  isBody,
  javaObjectType,
  jmsAnnotations,
  nativeHeaders,
  type Section,
  sectionsIn,
  valueIn,
} from './sections.ts'
import { entriesIn, numberIn, textIn, type Value } from './values.ts'

interface Body {
  readonly form: BodyForm
  readonly kind: BodyKind
  readonly bytes: Uint8Array | undefined
  readonly original?: Buffer | undefined
}

/** Also returns the destination in the field `to`, which a link without a target needs. Throws `AmqpError`. */
export function messageIn(bytes: Buffer, now: number): { message: JmsMessage; to: Destination | undefined } {
  const sections = sectionsIn(bytes)
  const find = (name: Section['name']) => sections.find((each) => each.name === name)
  const fields = <N extends 'header' | 'properties'>(name: N) => {
    const section = find(`${name}:list`)
    return fieldsIn(name, section && new Decoder(section.bytes).value())
  }
  const kept = [find('message-annotations:map'), find('properties:list'), find('application-properties:map')]
  const [header, standard = {}] = [fields('header'), fields('properties')]
  const annotations = entriesIn(valueIn(kept[0]))
  const destination = (address: string | undefined, annotation: string) =>
    address ? destinationOf(address, destinationKinds[numberIn(annotations.get(annotation)) ?? 0]) : undefined
  const declared = bodyKinds[numberIn(annotations.get(jmsAnnotations.kind)) ?? -1]
  const body = bodyIn(sections.filter(isBody), declared, standard.contentType)
  const expiration = Math.max(0, standard.absoluteExpiryTime ?? 0) || (header?.ttl ? Math.ceil(now + header.ttl) : 0)
  const footer = find('footer:map')
  const message: JmsMessage = {
    kind: body.kind,
    body: body.bytes,
    properties: propertiesOf(entriesIn(valueIn(kept[2])), annotations, now),
    isPersistent: header?.durable === true,
    priority: Math.min(header?.priority ?? defaultPriority, 9),
    timestamp: Math.max(0, standard.creationTime ?? 0),
    expiration: Math.min(expiration, Number.MAX_SAFE_INTEGER),
    id: idTextOf(standard.messageId),
    correlationId: idTextOf(standard.correlationId),
    replyTo: destination(standard.replyTo, jmsAnnotations.replyTo),
    type: standard.subject,
    groupId: standard.groupId,
    groupSequence: standard.groupSequence && standard.groupSequence | 0,
    contentType: standard.contentType,
    contentEncoding: standard.contentEncoding,
    native: {
      [nativeHeaders.sections]: Buffer.concat(kept.flatMap((each) => each?.bytes ?? [])).toString('base64'),
      [nativeHeaders.form]: body.form,
      ...(body.original !== undefined && { [nativeHeaders.body]: body.original.toString('base64') }),
      ...(footer !== undefined && { [nativeHeaders.footer]: footer.bytes.toString('base64') }),
      ...(standard.absoluteExpiryTime && { [nativeHeaders.expires]: 'true' }),
    },
  }
  return { message, to: destination(standard.to, jmsAnnotations.to) }
}

function propertiesOf(given: Map<string, Value>, annotations: Map<string, Value>, now: number): Map<string, Property> {
  const properties = new Map<string, Property>()
  for (const [name, value] of given) {
    const property = propertyOf(value)
    if (property !== undefined) properties.set(name, property)
  }
  const numberOf = (name: string) => numberIn(annotations.get(`x-opt-delivery-${name}`))
  const schedule = {
    DELAY: numberOf('delay') ?? (numberOf('time') ?? 0) - now,
    PERIOD: numberOf('period') ?? 0,
    REPEAT: numberOf('repeat') ?? 0,
  }
  for (const [name, value] of Object.entries(schedule))
    if (value > 0) properties.set(`AMQ_SCHEDULED_${name}`, { text: String(Math.ceil(value)), type: 'number' })
  const cron = textIn(annotations.get('x-opt-delivery-cron'))
  if (cron !== undefined) properties.set('AMQ_SCHEDULED_CRON', { text: cron, type: 'string' })
  return properties
}

function bodyIn(sections: readonly Section[], declared: BodyKind | undefined, contentType = ''): Body {
  const [first] = sections
  if (first === undefined) return { form: 'none', kind: declared ?? 'none', bytes: undefined }
  const encoded = (): Body => ({
    form: 'encoded',
    kind: 'bytes',
    bytes: Buffer.concat(sections.map(({ bytes }) => bytes)),
  })
  if (sections.length > 1) return encoded()
  const code = first.bytes[first.valueAt] as number
  const shortCode = code & ~0x10
  const content = first.bytes.subarray(first.valueAt + (code === shortCode ? 2 : 5))
  if (first.name === 'data:binary') {
    if (shortCode !== shortCodes.binary) throw decodeError('a data section must hold a binary')
    const isText = (declared === 'text' || contentType.startsWith('text/')) && isUtf8(content)
    return { form: 'data', kind: contentType === javaObjectType ? 'object' : isText ? 'text' : 'bytes', bytes: content }
  }
  if (first.name === 'amqp-value:*') {
    if (code === 0x40) return { form: 'null', kind: declared ?? 'none', bytes: undefined }
    if (shortCode === shortCodes.string) return { form: 'string', kind: 'text', bytes: content }
    if (shortCode === shortCodes.binary) return { form: 'binary', kind: 'bytes', bytes: content }
  }
  return collectionIn(first) ?? encoded()
}

/** Converts a map or a list into the body of a map or stream message. Returns undefined if that is not possible. */
function collectionIn(section: Section): Body | undefined {
  let original: Buffer | undefined
  let value: Value | undefined
  try {
    value = valueIn(section)
  } catch {
    // The body belongs to the application. If it exceeds the decoder's limits, it passes through as it is.
    return undefined
  }
  const primitive = primitiveOf(value ?? null, () => {
    original = section.bytes
  })
  if (original !== undefined && original.length > limits.amqp10CopiedBodyBytesMax) return undefined
  const isSequence = section.name === 'amqp-sequence:list'
  if (primitive?.type === 'map' && !isSequence)
    return { form: 'map', kind: 'map', bytes: encodeMap(primitive.value), original }
  if (primitive?.type !== 'list') return undefined
  return { form: isSequence ? 'sequence' : 'list', kind: 'stream', bytes: encodeStream(primitive.value), original }
}
