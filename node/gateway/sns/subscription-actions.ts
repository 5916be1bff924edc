/** Implements the actions that create, list, change and delete subscriptions. */

import { expecting } from '../../base/tasks.ts'
import type { TopicName } from '../../base/types.ts'
import { nameOf, namespaceOf } from '../../base/wire/namespace.ts'
import { isNoQueue } from '../sqs/error.ts'
import { httpQueuePrefix, isFifoName, queueInArn } from '../sqs/name.ts'
import { may } from '../sqs/rights.ts'
import { agrees, checkedForSubscription, subscriptionDefaults } from './attributes.ts'
import { baseToStore } from './base-url.ts'
import type { Call } from './call.ts'
import { effectivePolicyOf } from './delivery-policy.ts'
import { inAttributes, invalid, SnsError } from './error.ts'
import { changeHttp, subscribeHttp, unsubscribeByToken, unsubscribeHttp } from './http-actions.ts'
import { pageOf } from './page.ts'
import {
  addSubscription,
  changeSubscription,
  checkLarge,
  checkRoom,
  idOf,
  isHttp,
  protocolOf,
  removeSubscription,
  type Subscription,
  stateOf,
  subscriptionsOf,
} from './subscription.ts'
import { arnIn, ownTopics, type Topic, topicIn } from './topic.ts'
import { attributesIn, neededText, textIn } from './wire.ts'

const otherProtocols = ['email', 'email-json', 'sms', 'application', 'lambda', 'firehose']

export async function subscribe(call: Call): Promise<object> {
  const { input, user, broker } = call
  const topic = topicIn(call)
  topic.require('read')
  const stored = await topic.get()
  const protocol = textIn(input, 'Protocol')
  if (protocol === 'http' || protocol === 'https') checkLarge(stored.attributes, [protocol])
  if (protocol === 'http' || protocol === 'https') return subscribeHttp(call, topic, protocol)
  const endpoint = textIn(input, 'Endpoint') ?? ''
  const queue = queueInArn(user, endpoint) as TopicName
  const given = attributesIn(input)
  const attributes = inAttributes(() => checkedForSubscription(given, { known: {}, queue }, broker.unmet))
  checkProtocol(neededText(input, 'Protocol'))
  checkQueue(call, topic, queue)
  const isEarly = (await call.queues.get(queue).catch(expecting(isNoQueue))) === undefined || undefined
  const all = await subscriptionsOf(topic)
  const known = all.find((each) => each.queue === queue)
  if (known === undefined) {
    checkRoom(all, attributes)
    checkLarge(stored.attributes, [...all.map(protocolOf), 'sqs'])
    await addSubscription(topic, {
      queue,
      endpoint,
      user: user.name,
      attributes,
      isEarly,
      base: baseToStore(call.place),
    })
  } else if (!agrees(attributes, { ...subscriptionDefaults, ...known.attributes }))
    throw invalid('Attributes Reason: Subscription already exists with different attributes')
  else if (known.bindings.length === 1 && !known.label.lasting)
    await changeSubscription(topic, known, {}, broker.clock.now())
  return { SubscriptionArn: `${topic.arn}:${known?.id ?? idOf(topic, queue)}` }
}

function checkProtocol(protocol: string): void {
  if (protocol === 'sqs') return
  if (!otherProtocols.includes(protocol)) throw invalid(`Amazon SNS does not support this protocol string: ${protocol}`)
  throw invalid(
    `Protocol Reason: Grapevine does not support ${protocol} subscriptions. Subscribe an SQS queue or an HTTP endpoint.`,
  )
}

function checkQueue({ user }: Call, topic: Topic, queue: string): void {
  if (queue === '' || nameOf(queue).startsWith(httpQueuePrefix)) throw invalid('SQS endpoint ARN')
  if (namespaceOf(queue) !== topic.namespace)
    throw invalid('Endpoint Reason: The queue and the topic must be in the same account')
  if (!may(user, 'write', queue))
    throw new SnsError('AuthorizationError', `User: ${user.name} needs the permission write on queue ${nameOf(queue)}.`)
  if (isFifoName(queue) && !topic.isFifo)
    throw invalid('Invalid parameter: Endpoint Reason: FIFO SQS Queues can not be subscribed to standard SNS topics')
}

export async function unsubscribe(call: Call): Promise<object> {
  if (call.input.Token !== undefined) return unsubscribeByToken(call)
  const { topic, subscription } = await find(call)
  topic.require('read')
  if (subscription === undefined) return {}
  await (isHttp(subscription) ? unsubscribeHttp(call, topic, subscription) : removeSubscription(topic, subscription))
  return {}
}

export async function getSubscriptionAttributes(call: Call): Promise<object> {
  const { topic, subscription } = await find(call)
  if (subscription === undefined) throw noSubscription()
  const { FilterPolicyScope = 'MessageAttributes', State, ...attributes } = subscription.attributes
  const policy = effectivePolicyOf((await topic.get()).attributes.DeliveryPolicy, attributes.DeliveryPolicy)
  const all = {
    RawMessageDelivery: 'false',
    ConfirmationWasAuthenticated: String(!isHttp(subscription)),
    ...(isHttp(subscription) && { EffectiveDeliveryPolicy: JSON.stringify(policy) }),
    ...attributes,
    ...(attributes.FilterPolicy && { FilterPolicyScope }),
    ...summaryOf(topic, subscription),
    SubscriptionPrincipal: `arn:aws:iam::${topic.account}:user/${subscription.label.user || 'anybody'}`,
    PendingConfirmation: String(State === 'pending'),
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
  const changes = checkedForSubscription(given, { known, queue, isHttp: isHttp(subscription) }, broker.unmet)
  if (changes.FilterPolicy && !known.FilterPolicy) checkRoom(others, changes)
  if (isHttp(subscription)) await changeHttp(call, topic, subscription, changes)
  else await changeSubscription(topic, subscription, changes, broker.clock.now())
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
  const listedOf = (topic: Topic, each: Subscription) => ({ ...summaryOf(topic, each), state: stateOf(each) })
  const summaries = topics.map(async (topic) => (await subscriptionsOf(topic)).map((each) => listedOf(topic, each)))
  const { items, NextToken } = pageOf(input, (await Promise.all(summaries)).flat(), (each) => each.SubscriptionArn)
  const Subscriptions = items.map(({ state, ...each }) =>
    state === 'pending' ? { ...each, SubscriptionArn: 'PendingConfirmation' } : each,
  )
  return { Subscriptions, NextToken }
}

function summaryOf({ arn, account }: Topic, subscription: Subscription) {
  const { id, label } = subscription
  return {
    SubscriptionArn: `${arn}:${id}`,
    Owner: account,
    Protocol: protocolOf(subscription),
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
