/** Reads and writes SNS's Query protocol, in which lists have `member` items and maps have `entry` items. */
import { inOrder, type Tree } from '../sqs/query.ts'
import { escaped } from '../sqs/query-answer.ts'
import { invalid, type SnsError } from './error.ts'

export type Texts = Readonly<Record<string, string>>

const xmlns = 'xmlns="http://sns.amazonaws.com/doc/2010-03-31/"'

export function textIn(input: Tree, name: string): string | undefined {
  const value = input[name]
  if (typeof value === 'object') throw invalid(`${name} Reason: must be a string`)
  return value
}

export function neededText(input: Tree, name: string): string {
  const value = textIn(input, name)
  if (value === undefined) throw invalid(`${name} Reason: no value for required parameter`)
  return value
}

/** Clients send an empty list or map in the form `NAME=`. */
function itemsIn(input: Tree, name: string, item: 'member' | 'entry'): (Tree | string)[] {
  const value = input[name]
  if (value === undefined || value === '') return []
  const items = typeof value === 'string' ? undefined : value[item]
  if (typeof items !== 'object') throw invalid(`${name} Reason: must have the form ${name}.${item}.N`)
  return inOrder(items)
}

export function textsIn(input: Tree, name: string): string[] {
  const items = itemsIn(input, name, 'member')
  if (!items.every((item) => typeof item === 'string')) throw invalid(`${name} Reason: must be a list of strings`)
  return items
}

export function treesIn(input: Tree, name: string, item: 'member' | 'entry'): Tree[] {
  const items = itemsIn(input, name, item)
  if (!items.every((each) => typeof each === 'object')) throw invalid(`${name} Reason: each ${item} must have fields`)
  return items
}

export function attributesIn(input: Tree): Texts {
  const entries = treesIn(input, 'Attributes', 'entry')
  return Object.fromEntries(entries.map((entry) => [neededText(entry, 'key'), textIn(entry, 'value') ?? '']))
}

export function answerOf(action: string, result: object, requestId: string): string {
  const hasResult = action !== 'Unsubscribe' && !action.endsWith('Permission')
  const content = { ...(hasResult && { [`${action}Result`]: result }), ResponseMetadata: { RequestId: requestId } }
  return `<?xml version="1.0"?><${action}Response ${xmlns}>${xmlOf(content)}</${action}Response>`
}

export function errorAnswerOf({ code, message, status }: SnsError, requestId: string): string {
  const error = { Type: status < 500 ? 'Sender' : 'Receiver', Code: code, Message: message }
  return `<?xml version="1.0"?><ErrorResponse ${xmlns}>${xmlOf({ Error: error, RequestId: requestId })}</ErrorResponse>`
}

function xmlOf(value: unknown): string {
  if (typeof value !== 'object' || value === null) return escaped(String(value))
  if (Array.isArray(value)) return value.map((member) => xmlOf({ member })).join('')
  if (value instanceof Map) return Array.from(value, ([key, text]) => xmlOf({ entry: { key, value: text } })).join('')
  const fields = Object.entries(value).filter(([, field]) => field !== undefined)
  return fields.map(([name, field]) => `<${name}>${xmlOf(field)}</${name}>`).join('')
}
