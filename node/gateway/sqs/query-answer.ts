/** Writes the responses of the Query protocol: XML, or the same structure in JSON if the client accepts JSON. */
import { noQueue, type SqsError } from './error.ts'
import type { Protocol } from './protocol.ts'

type Writer = Omit<Protocol, 'read'>

const namespace = 'http://queue.amazonaws.com/doc/2012-11-05/'

/** For each map, the name of the XML element that holds one entry. */
const mapElements = new Map(
  Object.entries({ Attributes: 'Attribute', MessageAttributes: 'MessageAttribute', Tags: 'Tag' }),
)
/**
 * For each list in a response, the name of the XML element that holds one item. For a list that is missing here, the
 * element is named after the action, for example `SendMessageBatchResultEntry`.
 */
const listElements = new Map(
  Object.entries({
    Failed: 'BatchResultErrorEntry',
    Messages: 'Message',
    QueueUrls: 'QueueUrl',
    queueUrls: 'QueueUrl',
    Results: 'ListMessageMoveTasksResultEntry',
  }),
)
/** Two lists are renamed when a response of the Query protocol is written as JSON. This map holds the new names. */
const jsonNames = new Map(Object.entries({ Messages: 'messages', QueueUrls: 'queueUrls' }))

export const xmlAnswers: Writer = {
  contentType: 'text/xml',

  write(action, result, requestId) {
    const fields = fieldsOf(result, action)
    // Old Python clients need the result element even when it is empty.
    const content = fields === '' ? `<${action}Result/>` : `<${action}Result>${fields}</${action}Result>`
    const about = `<ResponseMetadata><RequestId>${requestId}</RequestId></ResponseMetadata>`
    return `<?xml version="1.0"?><${action}Response xmlns="${namespace}">${content}${about}</${action}Response>`
  },

  writeError(error, requestId) {
    if (error.kind === 'MissingAction') return '<UnknownOperationException/>'
    const about = `${fieldsOf(errorFieldsOf(error), '')}<Detail/>`
    return `<?xml version="1.0"?><ErrorResponse xmlns="${namespace}"><Error>${about}</Error><RequestId>${requestId}</RequestId></ErrorResponse>`
  },
}

export const jsonAnswers: Writer = {
  contentType: 'application/json',

  write(action, result, RequestId) {
    const answer = { [`${action}Result`]: jsonOf(result), ResponseMetadata: { RequestId } }
    return JSON.stringify({ [`${action}Response`]: answer })
  },

  writeError(error, RequestId) {
    if (error.kind === 'MissingAction') return xmlAnswers.writeError(error, RequestId)
    return JSON.stringify({ Error: errorFieldsOf(error), RequestId })
  },
}

function errorFieldsOf({ kind, code, message, isOfSender }: SqsError): object {
  const isUsual = kind === 'QueueDoesNotExist' && message === noQueue().message
  const Message = isUsual ? 'The specified queue does not exist for this wsdl version.' : message
  return { Type: isOfSender ? 'Sender' : 'Receiver', Code: code, Message }
}

/** Converts `{ A: 'B' }` into `[{ Name: 'A', Value: 'B' }]`. */
function entriesOf(name: string, map: object): object[] {
  return Object.entries(map).map(([key, Value]) => ({ [name === 'Tags' ? 'Key' : 'Name']: key, Value }))
}

function jsonOf(value: unknown): unknown {
  if (Array.isArray(value)) return value.map(jsonOf)
  if (typeof value !== 'object' || value === null) return value
  const fields = Object.entries(value).map(([name, field]) => [
    jsonNames.get(name) ?? name,
    mapElements.has(name) ? entriesOf(name, field) : jsonOf(field),
  ])
  return Object.fromEntries(fields)
}

function fieldsOf(fields: object, action: string): string {
  return Object.entries(fields)
    .map(([name, value]) => elementOf(name, value, action))
    .join('')
}

function elementOf(name: string, value: unknown, action: string): string {
  if (typeof value !== 'object' || value === null) return `<${name}>${escaped(String(value))}</${name}>`
  const element = Array.isArray(value) ? (listElements.get(name) ?? `${action}ResultEntry`) : mapElements.get(name)
  if (element === undefined) return `<${name}>${fieldsOf(value, action)}</${name}>`
  const items = Array.isArray(value) ? value : entriesOf(name, value)
  return items.map((item) => elementOf(element, item, action)).join('')
}

const entities: Readonly<Record<string, string>> = {
  '&': '&amp;',
  '<': '&lt;',
  '>': '&gt;',
  '"': '&quot;',
  '\r': '&#13;',
}
// biome-ignore lint/suspicious/noControlCharactersInRegex: XML cannot hold these
const special = /[&<>"\0-\x08\x0b-\x1f\ufffe\uffff]|\p{Surrogate}/gu

/**
 * Escapes text for XML. Characters that XML cannot represent are replaced with U+FFFD. They can occur in queue tags and
 * in error messages.
 */
export function escaped(text: string): string {
  return text.replace(special, (character) => entities[character] ?? '\ufffd')
}
