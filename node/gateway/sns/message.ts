/** Reads and checks one message of a `Publish` or `PublishBatch` request. */
import { hash } from 'node:crypto'
import { jsonOf } from '../../base/wire/json.ts'
import { isObject } from '../sqs/input.ts'
import { type MessageAttributes, sizeOf } from '../sqs/message-attributes.ts'
import type { Tree } from '../sqs/query.ts'
import { invalid } from './error.ts'
import { messageAttributesIn } from './message-attributes.ts'
import { type Texts, textIn } from './wire.ts'

export interface Message {
  /** The text for each protocol. With `MessageStructure=json`, these are parts of what the client sent. */
  readonly bodies: Texts
  readonly subject: string | undefined
  readonly attributes: MessageAttributes
  readonly groupId: string | undefined
  /** Set for every message of a FIFO topic, and for no other. */
  readonly dedupId: string | undefined
  /** The size that counts towards the limit. */
  readonly bytes: number
}

/** `topic` has the topic's attributes. `path` is the place of the message in the request, for error messages. */
export function messageIn(input: Tree, topic: Texts, path = ''): Message {
  const text = textIn(input, 'Message')
  if (!text) throw invalid('Empty message')
  const subject = textIn(input, 'Subject')
  if (subject !== undefined && !/^\P{Cc}{1,100}$/u.test(subject)) throw invalid('Subject')
  const bodies = bodiesOf(text, textIn(input, 'MessageStructure'))
  const attributes = messageAttributesIn(input, path)
  const bytes = Buffer.byteLength(text) + sizeOf(attributes)
  return { bodies, subject, attributes, bytes, ...idsIn(input, topic, text) }
}

function bodiesOf(text: string, structure: string | undefined): Texts {
  if (!structure) return { sqs: text, http: text, https: text }
  if (structure !== 'json') throw invalid('MessageStructure Reason: The only structure is json')
  const parts = jsonOf(text)
  if (!isObject(parts)) throw invalid('Message Structure - JSON message body failed to parse')
  if (typeof parts.default !== 'string') throw invalid('Message Structure - No default entry in JSON message body')
  const usual = parts.default
  const partOf = (part: unknown) => (typeof part === 'string' ? part : usual)
  const bodies = { sqs: partOf(parts.sqs), http: partOf(parts.http), https: partOf(parts.https) }
  if (bodies.sqs === '') throw invalid('Empty message')
  return bodies
}

function idsIn(input: Tree, topic: Texts, text: string): Pick<Message, 'groupId' | 'dedupId'> {
  const [groupId, dedupId] = [idIn(input, 'MessageGroupId'), idIn(input, 'MessageDeduplicationId')]
  if (topic.FifoTopic !== 'true') {
    if (dedupId === undefined) return { groupId, dedupId }
    throw invalid(
      'MessageDeduplicationId Reason: The request includes MessageDeduplicationId parameter that is not valid for this topic type',
    )
  }
  if (groupId === undefined) throw invalid('The MessageGroupId parameter is required for FIFO topics')
  if (dedupId === undefined && topic.ContentBasedDeduplication !== 'true')
    throw invalid(
      'The topic should either have ContentBasedDeduplication enabled or MessageDeduplicationId provided explicitly',
    )
  return { groupId, dedupId: dedupId ?? hash('sha256', text) }
}

function idIn(input: Tree, name: string): string | undefined {
  const id = textIn(input, name)
  if (id === undefined || /^[\x21-\x7e]{1,128}$/.test(id)) return id
  throw invalid(`${name} Reason: It takes 1 to 128 alphanumeric and punctuation characters`)
}
