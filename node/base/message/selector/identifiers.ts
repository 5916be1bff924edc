/** Finds the value that a name in a selector stands for: a JMS field, the job id, or an application property. */
import type { Headers } from '../../types.ts'
import type { Work } from '../../wire/work.ts'
import { sendHeaders } from '../headers.ts'
import { expirationIn, groupSequenceIn, isPersistent, messageIdIn, priorityIn, timestampIn } from '../jms.ts'
import { applicationProperty, type StandardProperties, standardProperty } from '../properties.ts'
import { typedValueOf } from '../values.ts'
import { no, unknown, type Value } from './operators.ts'

/** The parts of a message that a selector can read. */
export interface Selectable {
  readonly headers: Headers
  /** When the message was sent, in ms since 1970. */
  readonly time: number
  /** The id of the message's record, if the message is stored. */
  readonly id?: string | undefined
  /** Set while the message can still be refused. */
  readonly work?: Work | undefined
}

/** Reading this many characters counts as one step of `work`. */
export const stepChars = 32

export type Reader = (message: Selectable) => Value

const string = (value: string | undefined): Value => (value === undefined ? unknown : { type: 'string', value })
const int = (value: number): Value => ({ type: 'int', value })
const long = (value: number): Value => ({ type: 'long', value: BigInt(Math.floor(value)) })

function standard(property: keyof StandardProperties): Reader {
  return ({ headers }) => string(standardProperty(headers, property))
}

const fields = new Map<string, Reader>([
  // Every delivered message has an id. A message without a record gets its id only on delivery.
  ['JMSMessageID', ({ headers, id }) => string(messageIdIn(headers, id) ?? 'ID:')],
  ['JMSCorrelationID', standard('correlationId')],
  ['JMSType', standard('type')],
  ['JMSPriority', ({ headers }) => int(priorityIn(headers))],
  ['JMSDeliveryMode', ({ headers }) => string(isPersistent(headers) ? 'PERSISTENT' : 'NON_PERSISTENT')],
  ['JMSTimestamp', ({ headers, time }) => long(timestampIn(headers) ?? time)],
  ['JMSExpiration', ({ headers }) => long(expirationIn(headers))],
  ['JMSXGroupID', ({ headers }) => string(headers[sendHeaders.group])],
  ['JMSXGroupSeq', ({ headers }) => int(groupSequenceIn(headers))],
  [sendHeaders.job, ({ headers }) => string(headers[sendHeaders.job])],
  // A selector must give the same result on every peer and at any time, so it sees each message as a first delivery.
  ['JMSRedelivered', () => no],
  ['JMSXDeliveryCount', () => int(1)],
])

export function readerOf(name: string): Reader {
  return fields.get(name) ?? ((message) => propertyValue(message, name))
}

function propertyValue({ headers, work }: Selectable, name: string): Value {
  const property = applicationProperty(headers, name)
  work?.spend((property?.text.length ?? 0) / stepChars)
  if (property === undefined) return unknown
  return property.type === undefined ? { type: 'text', value: property.text } : typedValueOf(property)
}
