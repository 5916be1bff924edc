/**
 * Translates between the properties of an MQTT 5 message and headers. Other protocols and selectors read the common
 * headers. MQTT clients get the original properties from one opaque header, because the common headers cannot express
 * repeated user properties, their order, or binary correlation data.
 */
import { isUtf8 } from 'node:buffer'
import type { IPublishPacket } from 'mqtt-packet'
import { stampsIn } from '../../base/message/headers.ts'
import { propertiesIn, untypedHeadersOf } from '../../base/message/properties.ts'
import type { Headers } from '../../base/types.ts'
import { fromDotted, toDotted } from '../../base/wire/subject.ts'
import { MqttError } from './errors.ts'
import { checkProperties, messageOptions } from './options.ts'
import { isSafeText, safeTextOf, safeTopicOf } from './text.ts'

export type MessageProperties = NonNullable<IPublishPacket['properties']>
type Pair = readonly [name: string, value: string]

export const propertyIds = {
  format: 0x01,
  expiry: 0x02,
  contentType: 0x03,
  responseTopic: 0x08,
  correlation: 0x09,
  subscription: 0x0b,
  alias: 0x23,
  user: 0x26,
} as const

const opaqueHeader = 'grapevine-mqtt'
const replyPrefix = 'topic://'
const fieldBytesMax = 0xffff
export const noHeaders: Headers = Object.freeze({})
export const noBytes: Buffer = Buffer.alloc(0)

/** `packet` is the encoded `PUBLISH`, which alone has the order of the user properties. A will has none. */
export function headersOf(properties: MessageProperties | undefined, packet?: Buffer): Headers {
  if (properties === undefined) return noHeaders
  checkProperties(messageOptions, properties)
  const { contentType, responseTopic, correlationData, userProperties } = properties
  const grouped = Object.entries(userProperties ?? {}).flatMap(([name, values]) =>
    [values].flat().map((value): Pair => [name, value]),
  )
  if (![contentType ?? '', responseTopic ?? '', ...grouped.flat()].every(isSafeText))
    throw new MqttError('malformed', 'a property has control characters')
  const pairs = packet === undefined || grouped.length < 2 ? grouped : userPropertiesIn(packet)
  const encoded = encode(properties, pairs)
  if (encoded.length === 0) return noHeaders
  const correlationId = correlationData?.toString(isUtf8(correlationData) ? 'utf8' : 'base64')
  const replyTo = responseTopic === undefined ? undefined : `${replyPrefix}${toDotted(responseTopic)}`
  const headers = untypedHeadersOf({ contentType, correlationId, replyTo }, pairs)
  headers[opaqueHeader] = encoded.toString('base64')
  return headers
}

/** Returns the encoded properties that a subscriber gets with a message from any protocol. */
export function encodedPropertiesOf(headers: Headers): Buffer {
  const opaque = headers[opaqueHeader]
  if (opaque !== undefined) return stamped(Buffer.from(opaque, 'base64'), stampsIn(headers))
  const { standard, application } = propertiesIn(headers)
  const { contentType, correlationId, replyTo } = standard
  const isTopic = replyTo?.startsWith(replyPrefix)
  const responseTopic = replyTo && isTopic ? safeTopicOf(fromDotted(replyTo.slice(replyPrefix.length))) : undefined
  const correlationData = correlationId === undefined ? undefined : Buffer.from(correlationId)
  const pairs = application.map(([name, { text }]): Pair => [safeTextOf(name), safeTextOf(text)])
  return encode({ contentType: contentType && safeTextOf(contentType), responseTopic, correlationData }, pairs)
}

/** `encoded` is a result of `encode`, unless a sender of another protocol has written the opaque header. */
function stamped(encoded: Buffer, stamps: ReturnType<typeof stampsIn>): Buffer {
  if (stamps === undefined) return encoded
  const kept: Buffer[] = []
  const endOf = (at: number) => at + 2 + 256 * (encoded[at] ?? 0) + (encoded[at + 1] ?? 0)
  for (let [at, end] = [0, 0]; at < encoded.length; at = end) {
    const [id, nameEnd] = [encoded[at], endOf(at + 1)]
    end = id === propertyIds.format ? at + 2 : id === propertyIds.user ? endOf(nameEnd) : nameEnd
    const isStamp = id === propertyIds.user && Object.hasOwn(stamps, encoded.toString('utf8', at + 3, nameEnd))
    if (!isStamp && end <= encoded.length) kept.push(encoded.subarray(at, end))
  }
  const pairs = Object.entries(stamps).flatMap(([name, text]): Pair[] => (text ? [[name, safeTextOf(text)]] : []))
  return Buffer.concat([...kept, encode({}, pairs)])
}

function encode(properties: MessageProperties, pairs: readonly Pair[]): Buffer {
  const { payloadFormatIndicator, contentType, responseTopic, correlationData } = properties
  const parts: Buffer[] = []
  const add = (id: number, ...fields: (string | Buffer | undefined)[]) => {
    // Leave out a property of another protocol that is too long for MQTT.
    if (!fields.every((field) => field !== undefined && Buffer.byteLength(field) <= fieldBytesMax)) return
    parts.push(Buffer.of(id))
    for (const bytes of fields.map((field) => Buffer.from(field as string)))
      parts.push(Buffer.of(bytes.length >> 8, bytes.length & 255), bytes)
  }
  if (payloadFormatIndicator !== undefined) parts.push(Buffer.of(propertyIds.format, Number(payloadFormatIndicator)))
  add(propertyIds.contentType, contentType)
  add(propertyIds.responseTopic, responseTopic)
  add(propertyIds.correlation, correlationData)
  for (const pair of pairs) add(propertyIds.user, ...pair)
  return parts.length === 0 ? noBytes : Buffer.concat(parts)
}

const fixedSizes: Readonly<Record<number, number>> = {
  [propertyIds.format]: 1,
  [propertyIds.expiry]: 4,
  [propertyIds.alias]: 2,
}

/** Reads the user properties of a `PUBLISH` that the parser has accepted, and that has only `PUBLISH` properties. */
function userPropertiesIn(packet: Buffer): Pair[] {
  let at = 1
  const number = () => {
    let value = 0
    for (let scale = 1, byte = 128; byte >= 128; scale *= 128) {
      byte = packet.readUInt8(at++)
      value += (byte & 127) * scale
    }
    return value
  }
  const field = () => {
    const start = at + 2
    at = start + packet.readUInt16BE(at)
    return packet.toString('utf8', start, at)
  }
  number()
  field()
  if ((packet.readUInt8(0) & 6) !== 0) at += 2
  const length = number()
  const pairs: Pair[] = []
  for (const end = at + length; at < end; ) {
    const id = packet.readUInt8(at++)
    const size = fixedSizes[id]
    if (size !== undefined) at += size
    else if (id === propertyIds.user) pairs.push([field(), field()])
    else field()
  }
  return pairs
}
