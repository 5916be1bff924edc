/** The actions that create, list, configure, purge and delete queues. */
import { namespaceOf } from '../../base/wire/namespace.ts'
import { type Attributes, attributesIn, checkAsked, checkAttributes } from './attributes.ts'
import { type Call, queueOf } from './call.ts'
import { SqsError } from './error.ts'
import { integerIn, neededText, textIn, textMapIn, textsIn } from './input.ts'
import { addressOf, arnOf, checkNewName, namespaceFor, storedIn, urlOf } from './name.ts'
import { redrivePolicyOf } from './policy.ts'
import { attributesOf, type SqsQueue } from './queues.ts'
import { may, maySee, requireRedirect, requireRight } from './rights.ts'
import { checkTags } from './tags.ts'

const results = { min: 1, max: 1_000, reason: 'Must be between 1 and 1000.' }

export async function createQueue(call: Call): Promise<object> {
  const { input, queues, place } = call
  const given = neededText(input, 'QueueName')
  const attributes = attributesIn(input)
  checkNewName(given, attributes.FifoQueue === 'true')
  const name = storedIn(namespaceFor(call.user), given)
  // The JSON protocol names this parameter `tags`, and the parser of the Query protocol names it `Tags`.
  const tags = textMapIn(input, input.tags === undefined ? 'Tags' : 'tags')
  checkTags(tags)
  requireRight(call, name)
  requireRedriveRights(call, name, attributes)
  await queues.create(name, attributes, tags)
  return { QueueUrl: urlOf(name, place) }
}

/** A redrive policy moves messages, so it needs read permission on the source and write permission on the target. */
function requireRedriveRights(
  call: Call,
  name: string,
  { RedrivePolicy }: Attributes,
  rules?: SqsQueue['rules'],
): void {
  const target = redrivePolicyOf(name, RedrivePolicy)?.deadLetter
  if (target === undefined) return
  requireRedirect(call, name, rules)
  requireRight(call, target, 'write')
}

export async function getQueueUrl(call: Call): Promise<object> {
  const namespace = namespaceFor(call.user, textIn(call.input, 'QueueOwnerAWSAccountId'))
  const name = storedIn(namespace, neededText(call.input, 'QueueName'))
  requireRight(call, name)
  await call.queues.get(name)
  return { QueueUrl: urlOf(name, call.place) }
}

export async function listQueues(call: Call): Promise<object> {
  const prefix = textIn(call.input, 'QueueNamePrefix') ?? ''
  const namespace = namespaceFor(call.user)
  const isListed = (name: string) => namespaceOf(name) === namespace && addressOf(name).name.startsWith(prefix)
  const names = call.user.mayEnter(namespace) ? (await call.queues.names()).filter(isListed) : []
  const { urls, more } = page(call, names)
  return { ...(urls.length > 0 && { QueueUrls: urls }), ...more }
}

export async function listDeadLetterSourceQueues(call: Call): Promise<object> {
  const { name } = await queueOf(call)
  const { urls, more } = page(
    call,
    call.queues.sourcesOf(name).filter((source) => maySee(call.user, source)),
  )
  return { queueUrls: urls, ...more }
}

/**
 * Returns one page of queue URLs. `NextToken` encodes the last name on the page, so the token stays valid when queues
 * are created or deleted.
 */
function page({ input, place }: Call, names: readonly string[]) {
  const max = integerIn(input, 'MaxResults', results)
  const token = textIn(input, 'NextToken')
  const after = token === undefined ? undefined : Buffer.from(token, 'base64url').toString()
  const left = after === undefined ? names : names.filter((name) => name > after)
  const shown = left.slice(0, max ?? results.max)
  const last = shown.at(-1)
  const hasMore = max !== undefined && last !== undefined && left.length > shown.length
  return {
    urls: shown.map((name) => urlOf(name, place)),
    more: hasMore ? { NextToken: Buffer.from(last).toString('base64url') } : {},
  }
}

export async function deleteQueue(call: Call): Promise<object> {
  await call.queues.delete(await queueOf(call))
  return {}
}

export async function purgeQueue(call: Call): Promise<object> {
  const [{ queues, user }, queue] = [call, await queueOf(call)]
  const reason = 'The permission read also allows purging, unless the peer is strict. Then purging needs configure too.'
  if (!may(user, 'configure', queue.name) && !queues.unmet.tolerate('SQS', 'PurgeQueue', reason))
    requireRight(call, queue.name, 'configure')
  await queues.purge(queue, call.signal)
  return {}
}

export async function getQueueAttributes(call: Call): Promise<object> {
  const asked = textsIn(call.input, 'AttributeNames')
  checkAsked(asked)
  const queue = await queueOf(call)
  if (asked.length === 0) return {}
  const all = { ...attributesOf(queue), ...(await describe(queue, call)) }
  const shown = Object.entries(all).filter(([name, value]) => value && (asked.includes('All') || asked.includes(name)))
  return shown.length > 0 ? { Attributes: Object.fromEntries(shown) } : {}
}

async function describe(queue: SqsQueue, { place }: Call): Promise<Record<string, string>> {
  const { createdMs, changedMs } = queue.settings
  const { ready, inFlight, delayed, settings } = await queue.core.stats()
  return {
    ApproximateNumberOfMessages: String(ready),
    ApproximateNumberOfMessagesDelayed: String(delayed),
    ApproximateNumberOfMessagesNotVisible: String(inFlight),
    CreatedTimestamp: String(Math.floor(createdMs / 1_000)),
    LastModifiedTimestamp: String(Math.floor(changedMs / 1_000)),
    QueueArn: arnOf(queue.name, place),
    // Take the timeout from the queue's current settings, because an application can change it without using SQS.
    VisibilityTimeout: String(Math.round(settings.visibilityMs / 1_000)),
  }
}

export async function setQueueAttributes(call: Call): Promise<object> {
  const queue = await queueOf(call)
  const changes = attributesIn(call.input)
  if (queue.isFifo && changes.FifoQueue === 'false')
    throw new SqsError(
      'InvalidAttributeValue',
      'Invalid value for the parameter FifoQueue. Reason: Modifying queue type is not supported.',
    )
  requireRedriveRights(call, queue.name, changes, queue.rules)
  if (queue.isFifo && changes.DelaySeconds !== undefined) await checkNewDelay(call, queue, changes.DelaySeconds)
  await call.queues.change(queue, changes)
  return {}
}

/** Amazon applies a FIFO queue's new delay to the waiting messages too, which Grapevine cannot do. */
async function checkNewDelay({ queues }: Call, { core, name, rules }: SqsQueue, DelaySeconds: string): Promise<void> {
  checkAttributes(name, { DelaySeconds }, queues.unmet)
  const longerMs = Number(DelaySeconds) * 1_000 - (rules.delayMs ?? 0)
  if (longerMs === 0) return
  const { ready, delayed } = await core.stats()
  if (delayed === 0 && (longerMs < 0 || ready === 0)) return
  const reason = 'The messages that already wait in a FIFO queue keep their delay: change it while the queue is empty.'
  if (!queues.unmet.tolerate('SQS', 'DelaySeconds', reason))
    throw new SqsError('InvalidAttributeValue', `Invalid value for the parameter DelaySeconds. Reason: ${reason}`)
}
