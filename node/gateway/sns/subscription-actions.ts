/** Implements the actions that create, list, change and delete subscriptions. */
import { limits } from '../../base/limits.ts'
import { expecting } from '../../base/tasks.ts'
import type { TopicName } from '../../base/types.ts'
import { nameOf, namespaceOf } from '../../base/wire/namespace.ts'
import { isNoQueue } from '../sqs/error.ts'
import { isFifoName, queueInArn } from '../sqs/name.ts'
import { may } from '../sqs/rights.ts'
import { agrees, checkedForSubscription, subscriptionDefaults } from './attributes.ts'
import type { Call } from './call.ts'
import { inAttributes, invalid, SnsError } from './error.ts'
import { pageOf } from './page.ts'
import {
  addSubscription,
  changeSubscription,
  idOf,
  removeSubscription,
  type Subscription,
  subscriptionsOf,
} from './subscription.ts'
import { arnIn, ownTopics, type Topic, topicIn } from './topic.ts'
import { attributesIn, neededText, type Texts, textIn } from './wire.ts'

const otherProtocols = ['http', 'https', 'email', 'email-json', 'sms', 'application', 'lambda', 'firehose']

export async function subscribe(call: Call): Promise<object> {
  const { input, user, broker } = call
  const topic = topicIn(call)
  topic.require('read')
  await topic.get()
  const endpoint = textIn(input, 'Endpoint') ?? ''
  const queue = queueInArn(user, endpoint) as TopicName
  const given = attributesIn(input)
  const attributes = inAttributes(() => checkedForSubscription(given, { known: {}, queue }, broker.unmet))
  checkProtocol(neededText(input, 'Protocol'))
  await checkQueue(call, topic, queue)
  const all = await subscriptionsOf(topic)
  const known = all.find((each) => each.queue === queue)
  if (known === undefined) {
    checkRoom(all, attributes)
    await addSubscription(topic, { queue, endpoint, user: user.name, attributes })
  } else if (!agrees(attributes, { ...subscriptionDefaults, ...known.attributes }))
    throw invalid('Attributes Reason: Subscription already exists with different attributes')
  else if (known.bindings.length === 1 && !known.label.lasting)
    await changeSubscription(topic, known, {}, broker.clock.now())
  return { SubscriptionArn: `${topic.arn}:${known?.id ?? idOf(topic, queue)}` }
}

function checkProtocol(protocol: string): void {
  if (protocol === 'sqs') return
  if (!otherProtocols.includes(protocol)) throw invalid(`Amazon SNS does not support this protocol string: ${protocol}`)
  throw invalid(`Protocol Reason: Grapevine does not support ${protocol} subscriptions. Subscribe an SQS queue.`)
}

async function checkQueue({ user, queues }: Call, topic: Topic, queue: string): Promise<void> {
  if (queue === '') throw invalid('SQS endpoint ARN')
  if (namespaceOf(queue) !== topic.namespace)
    throw invalid('Endpoint Reason: The queue and the topic must be in the same account')
  if (!may(user, 'write', queue))
    throw new SnsError('AuthorizationError', `User: ${user.name} needs the permission write on queue ${nameOf(queue)}.`)
  if (isFifoName(queue) && !topic.isFifo)
    throw invalid('Invalid parameter: Endpoint Reason: FIFO SQS Queues can not be subscribed to standard SNS topics')
  if ((await queues.get(queue).catch(expecting(isNoQueue))) === undefined)
    throw invalid('Endpoint Reason: The queue does not exist. Create it first.')
}

/** Throws unless the topic has room for a subscription with these attributes, beside the others. */
function checkRoom(others: readonly Subscription[], { FilterPolicy }: Texts): void {
  const { snsSubscriptionsMax, snsFilterPoliciesMax } = limits
  if (others.length >= snsSubscriptionsMax)
    throw new SnsError('SubscriptionLimitExceeded', `A topic takes at most ${snsSubscriptionsMax} subscriptions.`)
  if (FilterPolicy && others.filter(({ attributes }) => attributes.FilterPolicy).length >= snsFilterPoliciesMax)
    throw new SnsError('FilterPolicyLimitExceeded', `A topic takes at most ${snsFilterPoliciesMax} filter policies.`)
}

export async function unsubscribe(call: Call): Promise<object> {
  const { topic, subscription } = await find(call)
  topic.require('read')
  if (subscription !== undefined) await removeSubscription(topic, subscription)
  return {}
}

export async function getSubscriptionAttributes(call: Call): Promise<object> {
  const { topic, subscription } = await find(call)
  if (subscription === undefined) throw noSubscription()
  const { FilterPolicyScope = 'MessageAttributes', ...attributes } = subscription.attributes
  const all = {
    RawMessageDelivery: 'false',
    ...attributes,
    ...(attributes.FilterPolicy && { FilterPolicyScope }),
    ...summaryOf(topic, subscription),
    SubscriptionPrincipal: `arn:aws:iam::${topic.account}:user/${subscription.label.user || 'anybody'}`,
    PendingConfirmation: 'false',
    ConfirmationWasAuthenticated: 'true',
  }
  return { Attributes: new Map(Object.entries(all)) }
}

export async function setSubscriptionAttributes(call: Call): Promise<object> {
  const { input, broker } = call
  const { topic, subscription, others } = await find(call)
  topic.require('read')
  if (subscription === undefined) throw noSubscription()
  const { attributes: known, queue } = subscription
  const given = { [neededText(input, 'AttributeName')]: textIn(input, 'AttributeValue') ?? '' }
  const changes = checkedForSubscription(given, { known, queue }, broker.unmet)
  if (changes.FilterPolicy && !known.FilterPolicy) checkRoom(others, changes)
  await changeSubscription(topic, subscription, changes, broker.clock.now())
  return {}
}

export async function listSubscriptions(call: Call): Promise<object> {
  return list(call, await ownTopics(call))
}

export async function listSubscriptionsByTopic(call: Call): Promise<object> {
  const topic = topicIn(call)
  await topic.get()
  return list(call, [topic])
}

async function list({ input }: Call, topics: readonly Topic[]): Promise<object> {
  const summaries = topics.map(async (topic) => (await subscriptionsOf(topic)).map((each) => summaryOf(topic, each)))
  const { items, NextToken } = pageOf(input, (await Promise.all(summaries)).flat(), (each) => each.SubscriptionArn)
  return { Subscriptions: items, NextToken }
}

function summaryOf({ arn, account }: Topic, { id, label }: Subscription) {
  return {
    SubscriptionArn: `${arn}:${id}`,
    Owner: account,
    Protocol: 'sqs',
    Endpoint: label['sns-endpoint'],
    TopicArn: arn,
  }
}

async function find(
  call: Call,
): Promise<{ topic: Topic; subscription?: Subscription | undefined; others: Subscription[] }> {
  const { topic, rest } = arnIn(call, 'SubscriptionArn')
  if (rest.length !== 1) throw invalid('SubscriptionId')
  const all = (await topic.find()) === undefined ? [] : await subscriptionsOf(topic)
  const subscription = all.find(({ id }) => id === rest[0])
  return { topic, subscription, others: all.filter((each) => each !== subscription) }
}

function noSubscription(): SnsError {
  return new SnsError('NotFound', 'Subscription does not exist')
}
