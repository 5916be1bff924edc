/** Implements the actions that create, list, change and delete topics. */
import { namespaceFor } from '../sqs/name.ts'
import { agrees, checkedForTopic, topicDefaults, usualPoliciesOf, withoutEmpty } from './attributes.ts'
import type { Call } from './call.ts'
import { checkUnmet, effectivePolicyOf } from './delivery-policy.ts'
import { inAttributes, invalid } from './error.ts'
import { deleteQueueOf, httpSubscriptionsOf } from './http-actions.ts'
import { applyToQueue } from './http-queue.ts'
import { pageOf } from './page.ts'
import { checkLarge, protocolOf, stateOf, subscriptionsOf } from './subscription.ts'
import { tagsIn } from './tags.ts'
import { isTopicName, ownTopics, Topic, topicIn } from './topic.ts'
import { attributesIn, neededText, textIn } from './wire.ts'

export async function createTopic(call: Call): Promise<object> {
  const { input, user, broker } = call
  const topic = new Topic(call, namespaceFor(user), textIn(input, 'Name') ?? '')
  const given = attributesIn(input)
  if (!isTopicName(topic.name) || topic.isFifo !== (given.FifoTopic?.toLowerCase() === 'true'))
    throw invalid('Topic Name')
  topic.require('configure')
  const DataProtectionPolicy = textIn(input, 'DataProtectionPolicy')
  const all = { ...given, ...(DataProtectionPolicy && { DataProtectionPolicy }) }
  const attributes = inAttributes(() => checkedForTopic(all, topic.isFifo, broker.unmet))
  const tags = tagsIn(input)
  const stored = await topic.create({ attributes: withoutEmpty(attributes), tags })
  if (!agrees(attributes, { ...topicDefaults, ...stored.attributes }))
    throw invalid('Attributes Reason: Topic already exists with different attributes')
  if (!agrees(tags, stored.tags)) throw invalid('Tags Reason: Topic already exists with different tags')
  return { TopicArn: topic.arn }
}

export async function deleteTopic(call: Call): Promise<object> {
  const topic = topicIn(call)
  topic.require('configure')
  if ((await topic.find()) === undefined) return {}
  for (const subscription of await httpSubscriptionsOf(topic)) await deleteQueueOf(call, subscription)
  await topic.exchanges.delete(topic.exchange, { ifUnused: false })
  return {}
}

export async function listTopics(call: Call): Promise<object> {
  const { items, NextToken } = pageOf(call.input, await ownTopics(call), ({ arn }) => arn)
  return { Topics: items.map(({ arn }) => ({ TopicArn: arn })), NextToken }
}

export async function getTopicAttributes(call: Call): Promise<object> {
  const topic = topicIn(call)
  const { attributes } = await topic.get()
  const { confirmed = [], pending = [] } = Object.groupBy(await subscriptionsOf(topic), stateOf)
  const all = {
    ...usualPoliciesOf(topic.arn, topic.account, attributes),
    DisplayName: '',
    ...(topic.isFifo && { ContentBasedDeduplication: 'false' }),
    ...attributes,
    TopicArn: topic.arn,
    Owner: topic.account,
    SubscriptionsConfirmed: confirmed.length,
    SubscriptionsPending: pending.length,
    SubscriptionsDeleted: 0,
  }
  return { Attributes: new Map(Object.entries(all)) }
}

export async function setTopicAttributes(call: Call): Promise<object> {
  const topic = topicIn(call)
  topic.require('configure')
  const name = neededText(call.input, 'AttributeName')
  if (name === 'FifoTopic') throw invalid('AttributeName')
  const given = { [name]: textIn(call.input, 'AttributeValue') ?? '' }
  const changes = checkedForTopic(given, topic.isFifo, call.broker.unmet)
  if (name === 'MaximumMessageSize') checkLarge(changes, (await subscriptionsOf(topic)).map(protocolOf))
  const affected = name === 'DeliveryPolicy' ? await httpSubscriptionsOf(topic) : []
  if (affected.length > 0) checkUnmet(effectivePolicyOf(changes.DeliveryPolicy, undefined), call.broker.unmet)
  await topic.change('attributes', (known) => withoutEmpty({ ...known, ...changes }))
  for (const subscription of affected) await applyToQueue(call, topic, subscription)
  return {}
}
