/** Implements the SQS actions `SendMessage` and `SendMessageBatch`. */
import { hash } from 'node:crypto'
import { packContent } from '../../base/message/overflow.ts'
import { usualOf } from './attributes.ts'
import { each, entriesIn } from './batch.ts'
import { type Call, queueOf } from './call.ts'
import { firstSent } from './duplicate.ts'
import { invalid, missing, SqsError } from './error.ts'
import { type Input, idIn, integerIn, neededText } from './input.ts'
import { hiddenDedupPrefix, md5, messageIdOf, sequenceOf, sqsHeaders } from './message.ts'
import {
  attributesIn,
  checkCharacters,
  headersOf,
  type MessageAttributes,
  md5Of,
  sizeOf,
} from './message-attributes.ts'
import { attributesOf, type SqsQueue } from './queues.ts'

const batchBytesMax = 1_048_576
const delay = { min: 0, max: 900, reason: 'DelaySeconds must be >= 0 and <= 900.' }

export interface Outgoing {
  body: string
  attributes: MessageAttributes
  system: MessageAttributes
  delaySeconds: number | undefined
  groupId: string | undefined
  dedupId: string | undefined
  /** Set by a FIFO topic of SNS whose deduplication ids count across all message groups. */
  dedupScope?: 'queue' | undefined
  /** The id by which a FIFO topic of SNS deduplicates in a standard queue. */
  topicDedupId?: string | undefined
}

export async function sendMessage(call: Call): Promise<object> {
  const queue = await queueOf(call)
  await call.queues.admit(queue, call.bytes)
  return send(call, queue, outgoingIn(call.input))
}

export async function sendMessageBatch(call: Call): Promise<object> {
  const queue = await queueOf(call)
  await call.queues.admit(queue, call.bytes)
  const entries = entriesIn(call.input)
  if (queue.isFifo) checkIds(queue, entries)
  const messages = entries.map((entry) => {
    try {
      return outgoingIn(entry)
    } catch (error) {
      return error as Error
    }
  })
  const bytes = messages.reduce((sum, message) => sum + (message instanceof Error ? 0 : bytesOf(message)), 0)
  if (bytes > batchBytesMax) throw tooLong(bytes)
  return each(entries, async (_, at) => {
    const message = messages[at] as Outgoing | Error
    if (message instanceof Error) throw message
    return send(call, queue, message)
  })
}

/**
 * Checks that each entry of a FIFO batch has the required group id and deduplication id. If one id is missing, the
 * whole batch fails. The error for a missing group id is "invalid parameter" here, but "missing parameter" in
 * `SendMessage`.
 */
function checkIds(queue: SqsQueue, entries: readonly Input[]): void {
  const needsId = attributesOf(queue).ContentBasedDeduplication !== 'true'
  for (const { MessageGroupId, MessageDeduplicationId } of entries) {
    if (MessageGroupId === undefined)
      throw new SqsError('InvalidParameterValueException', missing('MessageGroupId').message)
    if (MessageDeduplicationId === undefined && needsId) throw noDedupId()
  }
}

function noDedupId(): SqsError {
  return new SqsError(
    'InvalidParameterValueException',
    'The queue should either have ContentBasedDeduplication enabled or MessageDeduplicationId provided explicitly',
  )
}

function bytesOf({ body, attributes }: Outgoing): number {
  return Buffer.byteLength(body) + sizeOf(attributes)
}

function tooLong(bytes: number): SqsError {
  const sentence = `Batch requests cannot be longer than ${batchBytesMax} bytes. You have sent ${bytes} bytes.`
  return new SqsError('BatchRequestTooLong', sentence)
}

function outgoingIn(input: Input): Outgoing {
  const body = neededText(input, 'MessageBody')
  checkCharacters(body)
  return {
    body,
    attributes: attributesIn(input, 'MessageAttributes'),
    system: attributesIn(input, 'MessageSystemAttributes'),
    delaySeconds: integerIn(input, 'DelaySeconds', delay),
    groupId: idIn(input, 'MessageGroupId'),
    dedupId: idIn(input, 'MessageDeduplicationId'),
  }
}

/** Resolves when the queue has confirmed the message. Calls in the same turn of the event loop keep their order. */
export async function send(
  { queues, user, trace: requestTrace }: Pick<Call, 'queues' | 'user' | 'trace'>,
  queue: SqsQueue,
  message: Outgoing,
): Promise<object> {
  const { body, attributes, system } = message
  const defaults = usualOf(queue.name)
  const bytesMax = Number(queue.settings.attributes.MaximumMessageSize ?? defaults.MaximumMessageSize)
  if (bytesOf(message) > bytesMax)
    throw new SqsError(
      'InvalidParameterValueException',
      `One or more parameters are invalid. Reason: Message must be shorter than ${bytesMax} bytes.`,
    )
  const { sequence, options } = queue.isFifo ? fifoOptionsOf(queue, message) : standardOptionsOf(message)
  const trace = system.AWSTraceHeader?.StringValue ?? requestTrace
  const { value, headers } = packContent({
    value: Buffer.from(body),
    headers: {
      ...headersOf(attributes),
      ...(trace !== undefined && { [sqsHeaders.trace]: trace }),
      ...(user.name !== '' && { [sqsHeaders.sender]: user.name }),
    },
  })
  const receipt = await queue.core.send(value, {
    // Only a standard queue lets a message override the queue's delay.
    delayMs: queue.isFifo || message.delaySeconds === undefined ? undefined : message.delaySeconds * 1_000,
    // If the queue has a retention rule, the core applies it. Otherwise use the default retention of SQS.
    expiresMs: queue.rules.expiresMs === undefined ? Number(defaults.MessageRetentionPeriod) * 1_000 : undefined,
    expiresDead: queue.deadRetentionMs,
    ...options,
    headers: { ...headers, ...options.headers },
  })
  const [sum, systemSum] = [md5Of(attributes), md5Of(system)]
  const ids = {
    MessageId: messageIdOf(receipt.feed, receipt.index),
    ...(sequence !== undefined && { SequenceNumber: sequenceOf(receipt, sequence) }),
  }
  return {
    ...('groupId' in options ? await firstSent(queues, queue, options, { receipt, ids }) : ids),
    MD5OfMessageBody: md5(body),
    ...(sum !== undefined && { MD5OfMessageAttributes: sum }),
    ...(systemSum !== undefined && { MD5OfMessageSystemAttributes: systemSum }),
  }
}

function standardOptionsOf({ groupId, dedupId, topicDedupId }: Outgoing) {
  if (dedupId !== undefined) throw invalidHere('MessageDeduplicationId', dedupId)
  // In a standard queue, the message group id does not order messages. It names a tenant, and the queue shares its
  // deliveries fairly between tenants.
  const deduplication = topicDedupId !== undefined && { dedupId: `${hiddenDedupPrefix}${topicDedupId}` }
  return { sequence: undefined, options: { tenant: groupId, ...deduplication, headers: {} } }
}

function fifoOptionsOf(queue: SqsQueue, { body, groupId, dedupId, dedupScope, delaySeconds }: Outgoing) {
  if (delaySeconds) throw invalidHere('DelaySeconds', delaySeconds)
  if (groupId === undefined) throw missing('MessageGroupId')
  const { ContentBasedDeduplication, DeduplicationScope } = attributesOf(queue)
  if (dedupId === undefined && ContentBasedDeduplication !== 'true') throw noDedupId()
  const sequence = nextSequence()
  return {
    sequence,
    options: {
      groupId,
      dedupId: dedupId ?? hash('sha256', body),
      dedupScope: dedupScope ?? (DeduplicationScope === 'messageGroup' ? ('group' as const) : ('queue' as const)),
      headers: { [sqsHeaders.sequence]: sequence },
    },
  }
}

function invalidHere(name: string, value: unknown): SqsError {
  return invalid(name, value, 'The request include parameter that is not valid for this queue type.')
}

let lastSequence = 0n

/** Returns an increasing 20-digit sequence number: the time in ms, followed by a counter within that millisecond. */
export function nextSequence(): string {
  const now = BigInt(Date.now()) * 10_000_000n
  lastSequence = now > lastSequence ? now : lastSequence + 1n
  return String(lastSequence)
}
