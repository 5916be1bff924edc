/** AddPermission and RemovePermission. They edit the queue's `Policy` attribute, which is stored but not enforced. */

import { type Call, queueOf } from './call.ts'
import { invalid, missing } from './error.ts'
import { neededText, textsIn } from './input.ts'
import { arnOf } from './name.ts'
import { policyOf } from './statements.ts'

export async function addPermission(call: Call): Promise<object> {
  const queue = await queueOf(call)
  const label = neededText(call.input, 'Label')
  const accounts = neededTexts(call, 'AWSAccountIds').map((account) => `arn:aws:iam::${account}:root`)
  const actions = neededTexts(call, 'Actions').map((action) => `SQS:${action}`)
  const arn = arnOf(queue.name, call.place)
  const policy = policyOf(queue.settings.attributes.Policy) ?? {
    Version: '2008-10-17',
    Id: `${arn}/SQSDefaultPolicy`,
    Statement: [],
  }
  if (policy.Statement.some((each) => each?.Sid === label)) throw invalid('Label', label, 'Already exists.')
  const Principal = { AWS: accounts.length === 1 ? accounts[0] : accounts }
  const Action = actions.length === 1 ? actions[0] : actions
  const statement = { Sid: label, Effect: 'Allow', Principal, Action, Resource: arn }
  const Policy = JSON.stringify({ ...policy, Statement: [...policy.Statement, statement] })
  await call.queues.change(queue, { Policy }, { [label]: JSON.stringify(statement) })
  return {}
}

export async function removePermission(call: Call): Promise<object> {
  const queue = await queueOf(call)
  const label = neededText(call.input, 'Label')
  const policy = policyOf(queue.settings.attributes.Policy)
  const Statement = policy?.Statement.filter((each) => each?.Sid !== label) ?? []
  if (Statement.length === (policy?.Statement.length ?? 0)) throw invalid('Label', label, "can't find label.")
  const Policy = Statement.length === 0 ? '' : JSON.stringify({ ...policy, Statement })
  await call.queues.change(queue, { Policy }, { [label]: '' })
  return {}
}

function neededTexts({ input }: Call, name: string): string[] {
  const texts = textsIn(input, name)
  if (texts.length === 0) throw missing(name)
  return texts
}
