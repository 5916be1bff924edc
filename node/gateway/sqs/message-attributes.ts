/**
 * Stores message attributes as record headers, so that clients of every protocol can read them. One extra header holds
 * the data type of each attribute that is not a plain `String`. Binary values are stored in base64.
 */
import { createHash } from 'node:crypto'
import type { Headers } from '../../base/types.ts'
import { invalid, SqsError } from './error.ts'
import { type Input, isObject, objectIn, textIn } from './input.ts'

export interface MessageAttribute {
  DataType: string
  StringValue?: string
  /** The value in base64. */
  BinaryValue?: string
}
export type MessageAttributes = Readonly<Record<string, MessageAttribute>>

const countMax = 10
const typesHeader = 'grapevine-sqs-types'
const reserved = /^(aws\.|amazon\.)/i
/**
 * The prefix of Grapevine's own headers. Message attributes are stored as headers too, so an attribute with this prefix
 * could collide with one of them. Such an attribute is therefore stored under the header name `:NAME`. No other
 * attribute can have that name, because SQS does not allow `:` in attribute names.
 */
const ownHeaders = 'grapevine-'
/** Matches the characters that SQS does not allow in bodies and attributes. */
// biome-ignore lint/suspicious/noControlCharactersInRegex: these are what SQS refuses
const invalidCharacters = /[\0-\x08\x0b\x0c\x0e-\x1f\ufffe\uffff]|\p{Surrogate}/u

const validCharacters =
  'Valid unicode characters are #x9 | #xA | #xD | #x20 to #xD7FF | #xE000 to #xFFFD | #x10000 to #x10FFFF.'

export function isAllowed(text: string): boolean {
  return !invalidCharacters.test(text)
}

export function checkCharacters(text: string): void {
  if (isAllowed(text)) return
  throw new SqsError('InvalidMessageContents', `Invalid characters found. ${validCharacters}`)
}

export function attributesIn(input: Input, parameter: 'MessageAttributes' | 'MessageSystemAttributes') {
  const given = Object.entries(objectIn(input, parameter))
  if (given.length > countMax)
    throw new SqsError(
      'InvalidParameterValueException',
      `Number of message attributes [${given.length}] exceeds the allowed maximum [${countMax}].`,
    )
  return Object.fromEntries(given.map(([name, value]) => [name, checked(name, value)]))
}

function checked(name: string, value: unknown): MessageAttribute {
  if (!/^[\w\u00c0-\u017f-][\w\u00c0-\u017f.-]{0,255}$/.test(name) || /\.$|\.\./.test(name) || reserved.test(name))
    throw invalid(
      'MessageAttributes.Name',
      name,
      'A name has letters, digits, hyphens, underscores and single periods inside, at most 256, and does not begin with AWS. or Amazon.',
    )
  if (!isObject(value)) throw new SqsError('SerializationException', `The attribute ${name} has to be an object.`)
  const [type, text, binary] = [textIn(value, 'DataType'), textIn(value, 'StringValue'), textIn(value, 'BinaryValue')]
  const kind = /^(String|Number|Binary)(\..*)?$/.exec(type ?? '')?.[1]
  if (type === undefined || kind === undefined || type.length > 256 || !isAllowed(type))
    throw new SqsError(
      'InvalidParameterValueException',
      `The type of message (user) attribute '${name}' is invalid. You must use only the following supported type prefixes: Binary, Number, String.`,
    )
  const wanted = kind === 'Binary' ? binary : text
  if (wanted === undefined || wanted === '')
    throw new SqsError(
      'InvalidParameterValueException',
      `Message (user) attribute '${name}' must contain a non-empty value of type '${kind}'.`,
    )
  if (kind === 'Binary') return { DataType: type, BinaryValue: wanted }
  if (!isAllowed(wanted))
    throw new SqsError(
      'InvalidParameterValueException',
      `Invalid characters found in message (user) attribute '${name}'. ${validCharacters}`,
    )
  if (kind === 'Number' && (wanted.trim() === '' || !Number.isFinite(Number(wanted))))
    throw new SqsError(
      'InvalidParameterValueException',
      `Can't cast the value of message (user) attribute '${name}' to a number.`,
    )
  return { DataType: type, StringValue: wanted }
}

export function sizeOf(attributes: MessageAttributes): number {
  let bytes = 0
  for (const [name, { DataType, StringValue = '', BinaryValue }] of Object.entries(attributes))
    bytes +=
      Buffer.byteLength(name) +
      Buffer.byteLength(DataType) +
      (BinaryValue === undefined ? Buffer.byteLength(StringValue) : Buffer.byteLength(BinaryValue, 'base64'))
  return bytes
}

export function headersOf(attributes: MessageAttributes): Record<string, string> {
  const headers = textMap()
  const types = textMap()
  for (const [name, { DataType, StringValue, BinaryValue }] of Object.entries(attributes)) {
    headers[name.startsWith(ownHeaders) ? `:${name}` : name] = StringValue ?? BinaryValue ?? ''
    if (DataType !== 'String') types[name] = DataType
  }
  if (Object.keys(types).length > 0) headers[typesHeader] = JSON.stringify(types)
  return headers
}

/**
 * Converts headers into attributes. A header that was written through another protocol becomes a `String` attribute. A
 * header is omitted if SQS does not allow its name or its value.
 */
export function attributesOf(headers: Headers): MessageAttributes {
  const types = typesIn(headers[typesHeader])
  const attributes: [string, MessageAttribute][] = []
  for (const [header, value] of Object.entries(headers)) {
    const name = header.startsWith(`:${ownHeaders}`) ? header.slice(1) : header
    if (header.startsWith(ownHeaders) || !/^[\w\u00c0-\u017f.-]{1,256}$/.test(name)) continue
    if (value === '' || !isAllowed(value)) continue
    const type = types.get(name) ?? 'String'
    const isBinary = type.startsWith('Binary')
    attributes.push([name, { DataType: type, ...(isBinary ? { BinaryValue: value } : { StringValue: value }) }])
  }
  return Object.fromEntries(attributes)
}

/** Creates an object without a prototype, so that a client can safely use a key such as `__proto__`. */
const textMap = (): Record<string, string> => Object.create(null)

function typesIn(text: string | undefined): ReadonlyMap<string, string> {
  try {
    const types: unknown = JSON.parse(text ?? '{}')
    const known = Object.entries(isObject(types) ? types : {}).filter(([, type]) => typeof type === 'string')
    return new Map(known as [string, string][])
  } catch {
    // The header is malformed, so it was not written by this gateway.
    return new Map()
  }
}

/**
 * Computes the MD5 digest of message attributes, which SDKs verify. The attributes are hashed in the order of their
 * names, and each name, type and value is prefixed with its length. Returns undefined if there are no attributes.
 */
export function md5Of(attributes: MessageAttributes): string | undefined {
  const names = Object.keys(attributes).sort()
  if (names.length === 0) return undefined
  const hash = createHash('md5')
  const add = (bytes: Buffer) => {
    const length = Buffer.alloc(4)
    length.writeUInt32BE(bytes.length)
    hash.update(length).update(bytes)
  }
  for (const name of names) {
    const { DataType = '', StringValue = '', BinaryValue } = attributes[name] ?? {}
    add(Buffer.from(name))
    add(Buffer.from(DataType))
    hash.update(Uint8Array.of(BinaryValue === undefined ? 1 : 2))
    add(BinaryValue === undefined ? Buffer.from(StringValue) : Buffer.from(BinaryValue, 'base64'))
  }
  return hash.digest('hex')
}
