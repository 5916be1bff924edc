/**
 * Implements the actions `Publish` and `PublishBatch`.
 *
 * A FIFO topic leaves deduplication to its queues, so it holds through any peer, and a retry after a partial failure
 * reaches only the queues that lack the message. This peer also remembers its own answers, and repeats them.
 */
import { randomUUID } from 'node:crypto'
import { limits } from '../../base/limits.ts'
import type { Tree } from '../sqs/query.ts'
import { nextSequence } from '../sqs/send.ts'
import { messageBytesMaxOf } from './attributes.ts'
import type { Call, PublishedIds } from './call.ts'
import { invalid, SnsError } from './error.ts'
import { fanOut } from './fan-out.ts'
import { filterWork } from './filter.ts'
import { type Message, messageIn } from './message.ts'
import { Notification } from './notification.ts'
import { stateOf, subscriptionsOf } from './subscription.ts'
import { type Topic, topicIn } from './topic.ts'
import { textIn, treesIn } from './wire.ts'

/** The approximate memory used by one remembered answer. */
const rememberedBytes = 800

export async function publish(call: Call): Promise<object> {
  const { input } = call
  if (input.PhoneNumber !== undefined) throw invalid('PhoneNumber Reason: Grapevine does not send SMS')
  if (textIn(input, 'TargetArn')?.includes(':endpoint/'))
    throw invalid('TargetArn Reason: No endpoint found for the target arn specified')
  const topic = topicIn(call, input.TopicArn === undefined && input.TargetArn !== undefined ? 'TargetArn' : 'TopicArn')
  topic.require('write')
  const { attributes } = await topic.get()
  const message = messageIn(input, attributes)
  if (message.bytes > messageBytesMaxOf(attributes)) throw invalid('Message too long')
  const [outcome] = await publishAll(call, topic, [message])
  if (outcome instanceof SnsError) throw outcome
  return outcome as PublishedIds
}

export async function publishBatch(call: Call): Promise<object> {
  const topic = topicIn(call)
  topic.require('write')
  const { attributes } = await topic.get()
  const entries = treesIn(call.input, 'PublishBatchRequestEntries', 'member')
  const ids = entryIdsOf(entries)
  const messages = entries.map((entry, at) =>
    messageIn(entry, attributes, `publishBatchRequestEntries.${at + 1}.member.`),
  )
  if (messages.reduce((sum, { bytes }) => sum + bytes, 0) > messageBytesMaxOf(attributes))
    throw new SnsError('BatchRequestTooLong', 'The length of all the messages put together is more than the limit.')
  const [Successful, Failed]: [object[], object[]] = [[], []]
  for (const [at, outcome] of (await publishAll(call, topic, messages)).entries()) {
    if (outcome instanceof SnsError)
      Failed.push({ Id: ids[at], Code: outcome.code, Message: outcome.message, SenderFault: outcome.status < 500 })
    else Successful.push({ Id: ids[at], ...outcome })
  }
  return { Successful, Failed }
}

function entryIdsOf(entries: readonly Tree[]): string[] {
  if (entries.length === 0) throw new SnsError('EmptyBatchRequest', "The batch request doesn't contain any entries.")
  if (entries.length > limits.snsBatchEntriesMax)
    throw new SnsError('TooManyEntriesInBatchRequest', 'The batch request contains more entries than permissible.')
  const ids = entries.map((entry) => textIn(entry, 'Id') ?? '')
  const bad = ids.find((id) => !/^[\w-]{1,80}$/.test(id))
  if (bad !== undefined) {
    const problem = bad.length > 80 ? 'is too long' : 'contains an impermissible character'
    throw new SnsError('InvalidBatchEntryId', `The Id of a batch entry in the batch request ${problem}: ${bad}`)
  }
  if (new Set(ids).size < ids.length)
    throw new SnsError('BatchEntryIdsNotDistinct', 'Two or more batch entries in the request have the same Id.')
  return ids
}

async function publishAll(
  call: Call,
  topic: Topic,
  messages: readonly Message[],
): Promise<(PublishedIds | SnsError)[]> {
  const { published, place, broker } = call
  const { attributes, createdMs } = await topic.get()
  const timestamp = new Date(broker.clock.now()).toISOString()
  // A consumer may dispatch on the ARN that the publisher uses, which can still have the account at Amazon.
  const topicArn = textIn(call.input, 'TopicArn') ?? textIn(call.input, 'TargetArn') ?? topic.arn
  const origin = { topicArn, attributes, place, timestamp }
  const planned = messages.map((message) => {
    const group = attributes.FifoThroughputScope === 'MessageGroup' ? message.groupId : ''
    const dedupKey = message.dedupId && JSON.stringify([topic.namespace, topic.name, createdMs, group, message.dedupId])
    const known = dedupKey === undefined ? undefined : published.get(dedupKey)
    if (known !== undefined) return { ids: known }
    const ids = { MessageId: randomUUID(), ...(topic.isFifo && { SequenceNumber: nextSequence() }) }
    return { ids, dedupKey, notification: new Notification({ ...message, ids, dedupKey }, origin) }
  })
  const notifications = planned.flatMap(({ notification }) => notification ?? [])
  const failures = new Map<Notification, SnsError>()
  const served = new Set<string>()
  await broker.view.route(async () => {
    const subscriptions = (await subscriptionsOf(topic)).filter(
      (each) => stateOf(each) === 'confirmed' && !served.has(each.id),
    )
    for (const { id } of subscriptions) served.add(id)
    // All filters run before the first send, so that a refused request reaches no queue.
    const work = filterWork()
    for (const notification of notifications) notification.choose(subscriptions, work)
    for (const failure of await fanOut({ ...call, topic }, subscriptions, notifications)) failures.set(...failure)
  })
  return planned.map(({ ids, dedupKey, notification }) => {
    const failure = notification && failures.get(notification)
    if (failure !== undefined || dedupKey === undefined) return failure ?? ids
    const first = published.get(dedupKey)
    if (first === undefined) published.set(dedupKey, ids, rememberedBytes)
    return first ?? ids
  })
}
