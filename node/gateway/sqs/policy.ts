/**
 * Parses two queue attributes. `RedrivePolicy` names a queue's dead-letter queue. `RedriveAllowPolicy` says which
 * queues may use a queue as their dead-letter queue.
 */

import { jsonOf } from '../../base/wire/json.ts'
import { invalid, SqsError } from './error.ts'
import { isObject } from './input.ts'
import { addressOf, nameInArn, storedInAccountOf } from './name.ts'

export interface RedrivePolicy {
  deadLetter: string
  maxReceives: number
}

const receivesMax = 1_000

/**
 * Parses the redrive policy of the queue `source`. Returns undefined if there is no policy. As in SQS, the dead-letter
 * queue belongs to the same AWS account as `source`.
 */
export function redrivePolicyOf(source: string, text: string | undefined): RedrivePolicy | undefined {
  if (text === undefined || text === '') return undefined
  const policy = objectOf('RedrivePolicy', text)
  for (const name of ['deadLetterTargetArn', 'maxReceiveCount'])
    if (policy[name] === undefined)
      throw invalid('RedrivePolicy', text, `Redrive policy does not contain mandatory attribute: ${name}.`)
  const maxReceives = Number(policy.maxReceiveCount)
  if (!Number.isInteger(maxReceives) || maxReceives < 1 || maxReceives > receivesMax)
    throw invalid(
      'RedrivePolicy',
      text,
      `Invalid value for maxReceiveCount: ${policy.maxReceiveCount}, valid values are from 1 to ${receivesMax} both inclusive.`,
    )
  const deadLetter = nameInArn(policy.deadLetterTargetArn)
  if (deadLetter === undefined) throw invalid('RedrivePolicy', text, 'Invalid value for deadLetterTargetArn.')
  return { deadLetter: storedInAccountOf(source, deadLetter), maxReceives }
}

/** Whether a queue with this `RedriveAllowPolicy` accepts dead letters from the queue `source`. */
export function allows(text: string | undefined, source: string): boolean {
  if (text === undefined || text === '') return true
  const { redrivePermission, sourceQueueArns } = objectOf('RedriveAllowPolicy', text)
  if (redrivePermission === 'byQueue')
    return Array.isArray(sourceQueueArns) && sourceQueueArns.some((arn) => nameInArn(arn) === addressOf(source).name)
  return redrivePermission !== 'denyAll'
}

export function checkAllowPolicy(text: string | undefined): void {
  if (text === undefined || text === '') return
  const { redrivePermission, sourceQueueArns } = objectOf('RedriveAllowPolicy', text)
  const isByQueue = redrivePermission === 'byQueue'
  const areArns =
    Array.isArray(sourceQueueArns) && sourceQueueArns.length <= 10 && sourceQueueArns.every((arn) => nameInArn(arn))
  if (isByQueue ? !areArns : sourceQueueArns !== undefined || !['allowAll', 'denyAll'].includes(`${redrivePermission}`))
    throw new SqsError(
      'InvalidParameterValueException',
      'RedriveAllowPolicy takes a redrivePermission of allowAll, denyAll, or byQueue with 1 to 10 sourceQueueArns.',
    )
}

function objectOf(name: string, text: string): Readonly<Record<string, unknown>> {
  const value = jsonOf(text)
  if (isObject(value)) return value
  throw invalid(name, text, 'It is not a JSON object.')
}
