/**
 * Parses requests in the Query protocol, which is the older of the two SQS protocols. A request is a URL-encoded form.
 * The entries of lists and maps are numbered, as in `Attribute.1.Name`.
 */
import { SqsError, unknownAction } from './error.ts'
import { splitUrl } from './name.ts'
import type { Asked, Protocol } from './protocol.ts'
import { jsonAnswers, xmlAnswers } from './query-answer.ts'

const fieldsMax = 1_000
const sqsDepthMax = 6

export type Tree = { [name: string]: Tree | string }

/** For each list parameter, maps its name in the Query protocol to its name in the JSON protocol. */
const lists = new Map(
  Object.entries({
    ActionName: 'Actions',
    AttributeName: 'AttributeNames',
    AWSAccountId: 'AWSAccountIds',
    ChangeMessageVisibilityBatchRequestEntry: 'Entries',
    DeleteMessageBatchRequestEntry: 'Entries',
    MessageAttributeName: 'MessageAttributeNames',
    MessageSystemAttributeName: 'MessageSystemAttributeNames',
    SendMessageBatchRequestEntry: 'Entries',
    TagKey: 'TagKeys',
  }),
)
const maps = new Map(
  Object.entries({
    Attribute: 'Attributes',
    MessageAttribute: 'MessageAttributes',
    MessageSystemAttribute: 'MessageSystemAttributes',
    Tag: 'Tags',
  }),
)
/** The names of all list and map parameters. Clients send an empty list or map in the form `NAME=`. */
const collections = new Set([...lists.values(), ...maps.values(), 'tags'])

const queuePath = /^\/\d{12}\/[^/]+\/?$/
/** The actions that do not refer to an existing queue. */
const rootActions = ['CreateQueue', 'ListQueues']

export const query: Protocol = { read, ...xmlAnswers }
export const queryWithJson: Protocol = { read, ...jsonAnswers }

/** Parses the parameters of a request, which may be in the URL, in the body, or in both. */
export function parametersIn(body: Buffer, url: string, depthMax: number): Tree {
  const form = new URLSearchParams(`${splitUrl(url)[1]}&${body}`)
  if (form.size > fieldsMax)
    throw new SqsError('SerializationException', `The request has more than ${fieldsMax} parameters.`)
  return treeOf(form, depthMax)
}

function read(body: Buffer, _headers: unknown, url: string): Asked {
  const [path] = splitUrl(url)
  const { Action, Version: _, ...tree } = parametersIn(body, url, sqsDepthMax)
  if (typeof Action !== 'string') throw new SqsError('MissingAction', 'The request has no parameter Action.')
  if (rootActions.includes(Action) && queuePath.test(path)) throw unknownAction(Action)
  // Old clients identify the queue only by the path of the URL.
  return { action: Action, input: { ...(path !== '/' && { QueueUrl: path }), ...inputOf(tree) } }
}

function treeOf(form: URLSearchParams, depthMax: number): Tree {
  const root = emptyTree()
  for (const [path, value] of form) {
    const names = path.split('.')
    const last = names.pop() ?? ''
    if (names.length >= depthMax) throw malformed(path)
    let at = root
    for (const name of names) {
      const next = at[name] ?? emptyTree()
      if (typeof next === 'string') throw malformed(path)
      at[name] = next
      at = next
    }
    if (at[last] !== undefined) throw malformed(path)
    at[last] = value
  }
  return root
}

/** Creates an object without a prototype, so that a key from a client, such as `__proto__`, is harmless. */
const emptyTree = (): Tree => Object.create(null)

function malformed(path: string): SqsError {
  return new SqsError('SerializationException', `The parameter ${path.slice(0, 200)} is malformed or given twice.`)
}

function inputOf(tree: Tree): Record<string, unknown> {
  const input: Record<string, unknown> = Object.create(null)
  for (const [name, value] of Object.entries(tree)) {
    const [list, map] = [lists.get(name), maps.get(name)]
    if (value === '' && collections.has(list ?? map ?? name)) continue
    if (typeof value === 'string') input[list ?? name] = list === undefined ? value : [value]
    else if (list !== undefined)
      input[list] = inOrder(value).map((item) => (typeof item === 'string' ? item : inputOf(item)))
    else if (map !== undefined) input[map] = mapOf(name, value)
    else input[name] = inputOf(value)
  }
  return input
}

export function inOrder(numbered: Tree): (Tree | string)[] {
  return Object.entries(numbered)
    .sort(([a], [b]) => Number(a) - Number(b))
    .map(([, item]) => item)
}

/** Converts `Attribute.1.Name=A&Attribute.1.Value=B` into `{ A: 'B' }`. A single entry may omit the number. */
function mapOf(name: string, numbered: Tree): Record<string, unknown> {
  const map: Record<string, unknown> = Object.create(null)
  const isSingle = numbered.Name !== undefined || numbered.Key !== undefined
  for (const item of isSingle ? [numbered] : inOrder(numbered)) {
    const key = typeof item === 'string' ? undefined : (item.Name ?? item.Key)
    if (typeof item === 'string' || typeof key !== 'string') throw malformed(name)
    map[key] = typeof item.Value === 'object' ? inputOf(item.Value) : item.Value
  }
  return map
}
