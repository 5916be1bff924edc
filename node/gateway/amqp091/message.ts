/**
 * Converts between the properties of AMQP messages and the headers of records.
 *
 * The properties are stored in two forms. One header holds their original bytes, so that AMQP consumers get exactly
 * what the publisher sent. Clients of other protocols get readable headers: the application headers as strings, and
 * standard properties such as `content-type` and `reply-to`.
 */
import { limits } from '../../base/limits.ts'
import { scheduleHeaders, stampsIn } from '../../base/message/headers.ts'
import { isPersistent } from '../../base/message/jms.ts'
import {
  applicationProperty,
  headersOf,
  type Property,
  type PropertyType,
  propertiesIn,
} from '../../base/message/properties.ts'
import { typedValueOf } from '../../base/message/values.ts'
import type { Headers } from '../../base/types.ts'
import { ByteReader, ByteWriter } from './bytes.ts'
import { changeProperties } from './change.ts'
import { readProperties, writeProperties } from './codec.ts'
import { isDead, withDeaths } from './death.ts'
import { AmqpError } from './errors.ts'
import type { FieldValue } from './field-table.ts'
import type { Properties } from './methods.ts'

/** The header that holds the original encoded properties, in base64. */
const exactHeader = 'grapevine-amqp'

/** A message with the default AMQP properties is stored as a record without headers. This is the usual case. */
const noHeaders: Headers = {}
const defaultProperties = propertiesOf(noHeaders)

export interface ReadProperties {
  /** The encoded properties, exactly as in the content header frame. */
  readonly exact: Buffer
  readonly properties: Properties
  readonly headers: Headers
}

/** Decodes properties. Caches the last result, because most publishers send the same properties with each message. */
export class PropertiesReader {
  #last: ReadProperties | undefined

  /** Decodes a message's AMQP properties from the bytes in `exact`. Throws `AmqpError` if the bytes are invalid. */
  read(exact: Buffer): ReadProperties {
    if (this.#last?.exact.equals(exact)) return this.#last
    const properties = readProperties(new ByteReader(exact))
    this.#last = { exact: Buffer.from(exact), properties, headers: headersFor(exact, properties) }
    return this.#last
  }

  /**
   * Drops the cached properties if they are large. Each channel has its own cache, so large entries would add up to too
   * much memory. Call this after processing each chunk of data from the socket.
   */
  forgetLarge(): void {
    if (this.#last !== undefined && this.#last.exact.length > limits.amqpCachedBytesMax) this.#last = undefined
  }
}

function headersFor(exact: Buffer, properties: Properties): Headers {
  if (exact.equals(defaultProperties)) return noHeaders
  // The properties are stored twice in a record's headers: as the original bytes, and as readable text. If they are
  // large, omit the readable copy of the application headers, so that the record's headers stay within their limit.
  const given = exact.length > limits.amqpReadableBytesMax ? undefined : properties.headers
  const headers = headersOf(
    properties,
    given === undefined ? [] : Object.entries(given).map(([name, value]) => [name, propertyOf(value)]),
  )
  headers[exactHeader] = exact.toString('base64')
  return headers
}

/** Returns the header that gives AMQP consumers exactly these properties. */
export function exactHeaderOf(properties: Properties): Headers {
  const to = new ByteWriter()
  writeProperties(to, properties)
  return { [exactHeader]: to.take().toString('base64') }
}

/** Returns the properties that an AMQP consumer would get with the record. */
export function deliveredProperties(headers: Headers): Properties {
  try {
    return readProperties(new ByteReader(new PropertiesWriter().of(headers)))
  } catch (error) {
    // A sender of another protocol can put any text into the header.
    if (!(error instanceof AmqpError)) throw error
    return readProperties(new ByteReader(propertiesOf(headers)))
  }
}

export function propertyOf(value: FieldValue): Property & { type: PropertyType } {
  return { text: textOf(value), type: typeOf(value) }
}

function typeOf(value: FieldValue): PropertyType {
  if (typeof value === 'string') return 'string'
  if (typeof value === 'boolean') return 'boolean'
  if (typeof value !== 'object') return 'number'
  if (value === null) return 'null'
  if (value instanceof Date) return 'timestamp'
  return value instanceof Uint8Array ? 'bytes' : 'json'
}

function textOf(value: FieldValue): string {
  if (typeof value === 'string') return value
  if (value === null) return ''
  if (value instanceof Date) return value.toISOString()
  if (value instanceof Uint8Array) return Buffer.from(value).toString('base64')
  if (typeof value === 'object')
    return JSON.stringify(value, (_, each) => (typeof each === 'bigint' ? `${each}` : each))
  return String(value)
}

/** Encodes the properties of a record for delivery. Caches the last result. */
export class PropertiesWriter {
  #text = ''
  #exact = defaultProperties

  /** Returns the encoded AMQP properties of a message. For a dead letter, the `x-death` header is added to them. */
  of(headers: Headers): Buffer {
    const stamps = stampsIn(headers)
    const sent = stamps ? changeProperties(this.exactOf(headers), { headers: stamps }) : this.exactOf(headers)
    const exact = headers['x-delay'] === undefined ? sent : withPastDelay(sent, headers)
    return isDead(headers) ? withDeaths(exact, headers) : exact
  }

  /** Returns the encoded properties exactly as the publisher sent them. */
  exactOf(headers: Headers): Buffer {
    const text = headers[exactHeader]
    if (text === undefined) return Object.keys(headers).length === 0 ? defaultProperties : propertiesOf(headers)
    if (text.length > limits.amqpCachedBytesMax) return Buffer.from(text, 'base64')
    if (text !== this.#text) {
      this.#exact = Buffer.from(text, 'base64')
      this.#text = text
    }
    return this.#exact
  }
}

/** RabbitMQ negates the `x-delay` of a delayed message, so that a copy of the message is not delayed again. */
function withPastDelay(exact: Buffer, headers: Headers): Buffer {
  const ms = Number(applicationProperty(headers, 'x-delay')?.text)
  return ms > 0 && headers[scheduleHeaders.id] ? changeProperties(exact, { headers: { 'x-delay': -ms } }) : exact
}

/** Builds the properties for a message that was sent through another protocol. */
function propertiesOf(headers: Headers): Buffer {
  const { standard, application } = propertiesIn(headers)
  const to = new ByteWriter()
  const table: Record<string, FieldValue> = Object.create(null)
  for (const [name, property] of application) table[name] = typedValueOf(property).value
  writeProperties(to, { deliveryMode: isPersistent(headers) ? 2 : 1, headers: table, ...standard })
  return to.take()
}
