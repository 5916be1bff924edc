/** AddPermission and RemovePermission. They edit the topic's `Policy` attribute, which is stored but not enforced. */
import { policyOf } from '../sqs/statements.ts'
import { checkedForTopic, usualPoliciesOf } from './attributes.ts'
import type { Call } from './call.ts'
import { invalid } from './error.ts'
import { topicIn } from './topic.ts'
import { neededText, textsIn } from './wire.ts'

type Statements = NonNullable<ReturnType<typeof policyOf>>['Statement']

const actions = `AddPermission DeleteTopic GetDataProtectionPolicy GetTopicAttributes ListSubscriptionsByTopic
  ListTagsForResource Publish PutDataProtectionPolicy Receive RemovePermission SetTopicAttributes Subscribe`.split(
  /\s+/,
)

export function addPermission(call: Call): Promise<object> {
  const Sid = neededText(call.input, 'Label')
  const [accounts, asked] = [textsIn(call.input, 'AWSAccountId'), textsIn(call.input, 'ActionName')]
  if (accounts.length === 0) throw invalid('AWSAccountId Reason: no value for required parameter')
  if (asked.length === 0 || asked.some((action) => !actions.includes(action)))
    throw invalid('Policy statement action out of service scope!')
  const listOf = (texts: string[]) => (texts.length === 1 ? texts[0] : texts)
  const Principal = { AWS: listOf(accounts.map((account) => `arn:aws:iam::${account}:root`)) }
  const Action = listOf(asked.map((action) => `SNS:${action}`))
  return changePolicy(call, (known, Resource) => {
    if (known.some((each) => each?.Sid === Sid)) throw invalid('Statement already exists')
    return [...known, { Sid, Effect: 'Allow', Principal, Action, Resource }]
  })
}

export function removePermission(call: Call): Promise<object> {
  const label = neededText(call.input, 'Label')
  return changePolicy(call, (known) => known.filter((each) => each?.Sid !== label))
}

async function changePolicy(call: Call, change: (known: Statements, arn: string) => Statements): Promise<object> {
  const topic = topicIn(call)
  topic.require('configure')
  await topic.change('attributes', (known) => {
    const policy = policyOf(known.Policy ?? usualPoliciesOf(topic.arn, topic.account, known).Policy)
    if (policy === undefined) throw invalid('Policy Reason: The policy of the topic has no list of statements')
    const Policy = JSON.stringify({ ...policy, Statement: change(policy.Statement, topic.arn) })
    return { ...known, ...checkedForTopic({ Policy }, topic.isFifo, call.broker.unmet) }
  })
  return {}
}
