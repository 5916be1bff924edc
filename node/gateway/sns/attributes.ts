/** Checks the attributes of topics and subscriptions, and adds the defaults that Amazon reports. */
import { z } from 'zod'
import { limits } from '../../base/limits.ts'
import { jsonOf } from '../../base/wire/json.ts'
import type { Broker } from '../contract.ts'
import type { OptionTable } from '../kit/option-table.ts'
import { isFifoName, nameInArn } from '../sqs/name.ts'
import { checkDeliveryPolicy, topicPolicyOf } from './delivery-policy.ts'
import { invalid } from './error.ts'
import { filterOf } from './filter.ts'
import { httpSubscriptionAttributes, subscriptionAttributes, topicAttributes } from './options.ts'
import type { Texts } from './wire.ts'

const flags = ['FifoTopic', 'ContentBasedDeduplication', 'RawMessageDelivery']
const hints = new Map([
  ...flags.map((name): [string, string] => [name, 'Must be true or false.']),
  ['FilterPolicyScope', 'Please use either MessageBody or MessageAttributes'],
])

export const topicDefaults: Texts = {
  FifoTopic: 'false',
  ContentBasedDeduplication: 'false',
  FifoThroughputScope: 'Topic',
  MaximumMessageSize: String(limits.snsMessageBytesMax),
  SignatureVersion: '1',
  TracingConfig: 'PassThrough',
}
export const subscriptionDefaults: Texts = { RawMessageDelivery: 'false', FilterPolicyScope: 'MessageAttributes' }

export function messageBytesMaxOf({ MaximumMessageSize }: Texts): number {
  return Number(MaximumMessageSize ?? limits.snsMessageBytesMax)
}

/** Returns the attributes in the form in which they are stored. An empty value removes an attribute. */
function checked(table: OptionTable, given: Texts, unmet: Broker['unmet']): Texts {
  if (Object.keys(given).some((name) => table.find(name) === undefined)) throw invalid('AttributeName')
  const entries = Object.entries(given).map(([name, value]) => {
    if (name === 'FilterPolicy' && /^\s*\{\s*\}\s*$/.test(value)) return [name, '']
    return [name, flags.includes(name) ? value.toLowerCase() : value]
  })
  const attributes: Texts = Object.fromEntries(entries)
  const { name, reason } = table.problemIn(attributes, unmet) ?? {}
  if (name === undefined) return attributes
  const problem = reason ?? `Invalid value [${given[name]?.slice(0, 200)}]. ${hints.get(name) ?? ''}`
  throw invalid(`${name}: ${problem.trimEnd()}`)
}

export function checkedForTopic(given: Texts, isFifo: boolean, unmet: Broker['unmet']): Texts {
  const attributes = checked(topicAttributes, given, unmet)
  checkDeliveryPolicy(attributes.DeliveryPolicy, 'topic')
  if (isFifo) return attributes
  const { FifoTopic: _, ContentBasedDeduplication, FifoThroughputScope, ...others } = attributes
  if (ContentBasedDeduplication === 'true') throw invalid('ContentBasedDeduplication: It is only for FIFO topics.')
  if (FifoThroughputScope !== undefined) throw invalid('FifoThroughputScope: It is only for FIFO topics.')
  return others
}

/** `known` has the attributes that stay, because a filter policy must suit its scope. */
export function checkedForSubscription(
  given: Texts,
  { known, queue, isHttp }: { known: Texts; queue: string; isHttp?: boolean },
  unmet: Broker['unmet'],
): Texts {
  const attributes = checked(isHttp ? httpSubscriptionAttributes : subscriptionAttributes, given, unmet)
  const { FilterPolicy, FilterPolicyScope } = { ...known, ...attributes }
  if (FilterPolicy) filterOf(FilterPolicy, FilterPolicyScope === 'MessageBody')
  if (attributes.RedrivePolicy) checkRedrivePolicy(attributes.RedrivePolicy, queue)
  return attributes
}

function checkRedrivePolicy(text: string, queue: string): void {
  const policy = jsonOf(text, z.looseObject({}))
  if (policy === undefined) throw invalid('RedrivePolicy: failed to parse JSON.')
  const target = nameInArn(policy.deadLetterTargetArn)
  if (target === undefined) throw invalid('RedrivePolicy: deadLetterTargetArn is an invalid arn')
  if (isFifoName(queue) && !isFifoName(target))
    throw invalid('RedrivePolicy: must use a FIFO queue as DLQ for a FIFO Subscription to a FIFO Topic.')
}

export function withoutEmpty(attributes: Texts): Texts {
  return Object.fromEntries(Object.entries(attributes).filter(([, value]) => value !== ''))
}

/** Whether `known` has the value of each attribute in `asked`. */
export function agrees(asked: Texts, known: Texts): boolean {
  const normal = (text = '') => JSON.stringify(jsonOf(text, z.looseObject({})) ?? text)
  return Object.entries(asked).every(([name, value]) => normal(value) === normal(known[name]))
}

/** The policies that Amazon reports for a new topic. Tools such as Terraform parse them. */
export function usualPoliciesOf(arn: string, account: string, { DeliveryPolicy }: Texts): Texts {
  const actions = ['GetTopicAttributes', 'SetTopicAttributes', 'AddPermission', 'RemovePermission', 'DeleteTopic']
  const statement = {
    Sid: '__default_statement_ID',
    Effect: 'Allow',
    Principal: { AWS: '*' },
    Action: [...actions, 'Subscribe', 'ListSubscriptionsByTopic', 'Publish'].map((action) => `SNS:${action}`),
    Resource: arn,
    Condition: { StringEquals: { 'AWS:SourceOwner': account } },
  }
  return {
    Policy: JSON.stringify({ Version: '2008-10-17', Id: '__default_policy_ID', Statement: [statement] }),
    EffectiveDeliveryPolicy: JSON.stringify({ http: topicPolicyOf(DeliveryPolicy) }),
  }
}
