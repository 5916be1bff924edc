/**
 * Stores the properties of a message as headers. Standard properties have fixed header names. Application properties
 * keep their names and are converted to strings, and one extra header records their original types. Routing reads these
 * headers, and never a protocol's own encoding.
 */
import type { BindOptions, Headers } from '../types.ts'
import { jsonOf } from '../wire/json.ts'
import { ownPrefix, typesHeader, widthsHeader } from './headers.ts'

const standardHeaders = {
  contentType: 'content-type',
  contentEncoding: 'content-encoding',
  correlationId: 'correlation-id',
  replyTo: 'reply-to',
  messageId: 'message-id',
  appId: 'app-id',
  type: 'type',
} as const

export type StandardProperties = { -readonly [P in keyof typeof standardHeaders]?: string | undefined }

export const propertyTypes = ['string', 'number', 'boolean', 'timestamp', 'bytes', 'null', 'json'] as const
export type PropertyType = (typeof propertyTypes)[number]

/** How a number is represented. Widths have a header of their own, because bindings treat all numbers as one type. */
const widths = ['byte', 'short', 'int', 'long', 'float', 'double'] as const
export type Width = (typeof widths)[number]

export interface Property {
  readonly text: string
  /** Undefined if the sender's protocol has no typed properties. */
  readonly type: PropertyType | undefined
  /** Set only for a number, and only if the width differs from the width that the text implies. */
  readonly width?: Width | undefined
}

export interface TypedBindOptions extends BindOptions {
  /**
   * The types of the values in `headers` that are not strings. A binding with `types` matches only application
   * properties of the same type. A binding without `types` matches any header by its text.
   */
  types?: Readonly<Record<string, PropertyType>> | undefined
  /**
   * Tells apart bindings that match the same messages. A removal without a label, or of a binding without one,
   * ignores the labels.
   */
  label?: string | undefined
}

/** Maps header names to types. Strings are omitted, and `standard` marks a header that holds a standard property. */
type Types = Readonly<Record<string, PropertyType | 'standard'>>
const noTypes: Types = {}

const standardEntries = Object.entries(standardHeaders) as [keyof StandardProperties, string][]
const standardFields = standardEntries.map(([property, header]) => {
  return { property, header, typeText: `"${header}":"standard"` }
})
const standardByHeader = new Map(standardEntries.map(([property, header]) => [header, property]))
/**
 * A prefix that escapes the name of an application property. It is added if the name begins with `ownPrefix`, or
 * collides with a standard property that the message has.
 */
const escapeMark = ':'

export function headersOf(
  standard: StandardProperties,
  application: Iterable<readonly [name: string, property: Property]>,
): Record<string, string> {
  const headers: Record<string, string> = {}
  // Concatenating the JSON is faster. This is a hot path, because standard properties differ in each request and reply.
  let typesText = ''
  for (const { property, header, typeText } of standardFields) {
    const value = standard[property]
    if (value === undefined) continue
    headers[header] = value
    typesText = typesText === '' ? typeText : `${typesText},${typeText}`
  }
  let types: Record<string, Types[string]> | undefined
  let numbers: Record<string, Width> | undefined
  for (const [name, { text, type = 'string', width }] of application) {
    if (name === '__proto__') continue
    types ??= Object.fromEntries(Object.keys(headers).map((header) => [header, 'standard']))
    const header = headerOf(name, types)
    headers[header] = text
    if (type !== 'string') types[header] = type
    if (width === undefined) continue
    numbers ??= {}
    numbers[header] = width
  }
  if (numbers !== undefined) headers[widthsHeader] = JSON.stringify(numbers)
  if (types !== undefined) headers[typesHeader] = JSON.stringify(types)
  else if (typesText !== '') headers[typesHeader] = `{${typesText}}`
  return headers
}

/** Stores properties without types, for a protocol in which all values are text. */
export function untypedHeadersOf(
  standard: StandardProperties,
  application: Iterable<readonly [name: string, text: string]>,
): Record<string, string> {
  const headers: Record<string, string> = {}
  for (const [name, text] of application) if (name !== '__proto__') headers[headerOf(name, noTypes)] = text
  for (const { property, header } of standardFields) {
    const value = standard[property]
    if (value !== undefined) headers[header] = value
  }
  return headers
}

/** Splits headers into standard and application properties. */
export function propertiesIn(headers: Headers): { standard: StandardProperties; application: [string, Property][] } {
  const types = typesIn(headers[typesHeader])
  const standard: StandardProperties = {}
  const application: [string, Property][] = []
  for (const header of Object.keys(headers)) {
    if (header.startsWith(ownPrefix)) continue
    const property = standardByHeader.get(header)
    if (property !== undefined && (types === undefined || types[header] === 'standard'))
      standard[property] = headers[header]
    else application.push([nameOf(header, types ?? noTypes), propertyAt(headers, header, types)])
  }
  return { standard, application }
}

export function standardProperty(headers: Headers, property: keyof StandardProperties): string | undefined {
  const header = standardHeaders[property]
  const types = typesIn(headers[typesHeader])
  return types === undefined || types[header] === 'standard' ? headers[header] : undefined
}

export function applicationProperty(headers: Headers, name: string): Property | undefined {
  const types = typesIn(headers[typesHeader])
  const header = headerOf(name, types ?? noTypes)
  return Object.hasOwn(headers, header) ? propertyAt(headers, header, types) : undefined
}

function propertyAt(headers: Headers, header: string, types: Types | undefined): Property {
  const text = headers[header] as string
  const type = types && (Object.hasOwn(types, header) ? (types[header] as PropertyType) : 'string')
  const width = type === 'number' ? widthsIn(headers[widthsHeader])?.[header] : undefined
  return width !== undefined && widths.includes(width) ? { text, type, width } : { text, type }
}

function headerOf(name: string, types: Types): string {
  return name.startsWith(ownPrefix) || types[name] === 'standard' ? `${escapeMark}${name}` : name
}

function nameOf(header: string, types: Types): string {
  if (!header.startsWith(escapeMark)) return header
  const name = header.slice(escapeMark.length)
  return headerOf(name, types) === header ? name : header
}

/** Returns a parser that caches its last result, because most messages have the same types as the previous message. */
function cachingParser<T>(): (text: string | undefined) => T | undefined {
  let last: { text: string | undefined; parsed: T | undefined } = { text: undefined, parsed: undefined }
  return (text) => {
    if (text === undefined) return undefined
    if (text !== last.text) {
      const value = jsonOf(text)
      last = { text, parsed: value === undefined ? undefined : Object(value) }
    }
    return last.parsed
  }
}

const typesIn = cachingParser<Types>()
const widthsIn = cachingParser<Readonly<Record<string, Width>>>()
