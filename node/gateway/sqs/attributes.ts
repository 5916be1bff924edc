/** Reads and checks the queue attributes that `options.ts` lists, and has their defaults. */

import type { Broker } from '../contract.ts'
import { SqsError } from './error.ts'
import { type Input, textMapIn } from './input.ts'
import { isFifoName } from './name.ts'
import { queueAttributes } from './options.ts'

export type Attributes = Readonly<Record<string, string>>

const flags = ['FifoQueue', 'ContentBasedDeduplication', 'SqsManagedSseEnabled']
const unknownUnlessFifo = ['FifoQueue', 'ContentBasedDeduplication']
const onlyFifo = ['DeduplicationScope', 'FifoThroughputLimit']
/** Read-only attributes, which only `GetQueueAttributes` returns. */
const readOnly = [
  'ApproximateNumberOfMessages',
  'ApproximateNumberOfMessagesDelayed',
  'ApproximateNumberOfMessagesNotVisible',
  'CreatedTimestamp',
  'LastModifiedTimestamp',
  'QueueArn',
]

const usual: Attributes = {
  DelaySeconds: '0',
  MaximumMessageSize: '1048576',
  MessageRetentionPeriod: '345600',
  ReceiveMessageWaitTimeSeconds: '0',
  VisibilityTimeout: '30',
  SqsManagedSseEnabled: 'true',
}
const fifoDefaults: Attributes = {
  ...usual,
  FifoQueue: 'true',
  ContentBasedDeduplication: 'false',
  DeduplicationScope: 'queue',
  FifoThroughputLimit: 'perQueue',
}

export const isNumber = (name: string): boolean => /(Seconds|Size|Period|Timeout)$/.test(name)

export function usualOf(queue: string): Attributes {
  return isFifoName(queue) ? fifoDefaults : usual
}

/** Reads the attributes of a request. Booleans are lowercased, because Python sends `True` and AWS accepts that. */
export function attributesIn(input: Input): Attributes {
  const given = Object.entries(textMapIn(input, 'Attributes'))
  return Object.fromEntries(
    given.map(([name, value]) => [
      name,
      flags.includes(name) && /^(true|false)$/i.test(value) ? value.toLowerCase() : value,
    ]),
  )
}

export function checkAttributes(queue: string, attributes: Attributes, unmet: Broker['unmet']): void {
  for (const [name, value] of Object.entries(attributes)) {
    if (unknownUnlessFifo.includes(name) && !isFifoName(queue)) throw unknownAttribute(name)
    if (onlyFifo.includes(name) && !isFifoName(queue))
      throw new SqsError('InvalidAttributeName', `You can specify the ${name} only when FifoQueue is set to true.`)
    const option = queueAttributes.find(name)
    if (option === undefined) throw unknownAttribute(name)
    const problem = queueAttributes.problemIn({ [name]: value }, unmet)
    if (problem === undefined) continue
    const allowed = problem.reason ?? option.shape.description
    throw new SqsError('InvalidAttributeValue', `Invalid value for the parameter ${name}. Reason: ${allowed}`)
  }
}

export function checkAsked(names: readonly string[]): void {
  const known = [...Object.keys(queueAttributes.rows), ...readOnly, 'All']
  const unknown = names.find((name) => !known.includes(name))
  if (unknown !== undefined) throw unknownAttribute(unknown)
}

function unknownAttribute(name: string): SqsError {
  return new SqsError('InvalidAttributeName', `Unknown Attribute ${name.slice(0, 100)}.`)
}
